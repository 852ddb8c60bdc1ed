//! Compares what the clients have received with the complete logs, after all transactions have
//! ended.

use std::collections::BTreeMap;

use kraftig_wire::Str;

use super::Rule;
use super::history::{History, Outcome, RecordId, Transaction};
use super::logs::{Content, Log};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::cases::with_excuse;

/// The transactions, and what the logs contain of them.
pub struct Outcomes<'a> {
    history: &'a History,
    logs: &'a BTreeMap<i32, Log>,
    /// The offset of each record in its partition, and the outcome in its marker.
    stored: BTreeMap<RecordId, (i64, Outcome)>,
}

impl<'a> Outcomes<'a> {
    /// Finds each record and its marker.
    pub fn new(history: &'a History, logs: &'a BTreeMap<i32, Log>) -> Result<Self, Anomaly> {
        let mut stored = BTreeMap::new();
        for (partition, log) in logs {
            for (offset, id) in log.records() {
                let at = || format!("record {id} is at offset {offset} of partition {partition}");
                Rule::NoHangingTransaction.checked();
                Rule::TransactionalRecordIsUnique.checked();
                let Some((_, outcome)) = log.marker_of(offset) else {
                    return Err(Rule::NoHangingTransaction.broken(at() + ", without a marker"));
                };
                if let Some((first, _)) = stored.insert(id, (offset, outcome)) {
                    let why = format!("{}, and also at {first}", at());
                    return Err(Rule::TransactionalRecordIsUnique.broken(why));
                }
            }
        }
        Ok(Self { history, logs, stored })
    }

    /// Checks the transactions, the copies, and the final `offsets` of the groups.
    pub fn check(&self, offsets: &BTreeMap<Str, Option<i64>>) -> Result<(), Anomaly> {
        for (number, transaction) in self.history.transactions.iter().enumerate() {
            self.check_acknowledged(number, transaction)?;
            with_excuse(transaction.ambiguity, || self.check_outcome(number, transaction))?;
        }
        for (partition, log) in self.logs {
            self.check_order(*partition, log)?;
        }
        self.check_copies()?;
        self.check_fetched_offsets()?;
        offsets.iter().try_for_each(|(group, offset)| self.check_final_offset(group, *offset))
    }

    /// Returns the first record of a transaction that is committed, or that is not.
    fn find_record(&self, number: usize, is_committed: bool) -> Option<RecordId> {
        let count = self.history.transactions[number].records.len();
        let mut ids = (0..count).map(|index| RecordId { transaction: number, index });
        ids.find(|id| matches!(self.stored.get(id), Some((_, Outcome::Committed))) == is_committed)
    }

    fn is_committed(&self, number: usize) -> bool {
        self.find_record(number, true).is_some()
    }

    fn check_acknowledged(&self, number: usize, transaction: &Transaction) -> Result<(), Anomaly> {
        for (index, record) in transaction.records.iter().enumerate() {
            let Some(offset) = record.offset else { continue };
            let id = RecordId { transaction: number, index };
            let found = self.stored.get(&id).map(|(offset, _)| *offset);
            Rule::TransactionalRecordSurvives.require(found == Some(offset), || {
                format!(
                    "record {id} of {transaction} was acknowledged at offset {offset} of partition \
                     {}, but is at {found:?}",
                    record.partition
                )
            })?;
        }
        Ok(())
    }

    fn check_outcome(&self, number: usize, transaction: &Transaction) -> Result<(), Anomaly> {
        let place = |id: RecordId| {
            format!("record {id} in partition {}", transaction.records[id.index].partition)
        };
        if transaction.records.len() > 1 {
            Rule::NoTornTransaction.checked();
        }
        match (self.find_record(number, true), self.find_record(number, false)) {
            (Some(committed), Some(other)) => Err(Rule::NoTornTransaction.broken(format!(
                "{transaction} has committed {}, but not {}",
                place(committed),
                place(other)
            ))),
            (Some(committed), None) => {
                Rule::OutcomeIsAsAcknowledged.require(transaction.may_be_committed(), || {
                    format!("{transaction} has committed {}", place(committed))
                })?;
                Rule::ReadEndsAtStableOffset.require(transaction.passed_by.is_none(), || {
                    let read = transaction.passed_by.as_deref().unwrap_or_default();
                    format!("{read}, beyond a record of the open {transaction}")
                })
            }
            (None, Some(other)) => Rule::OutcomeIsAsAcknowledged
                .require(transaction.outcome != Some(Outcome::Committed), || {
                    format!("{transaction} has not committed {}", place(other))
                }),
            (None, None) => Ok(()),
        }
    }

    /// Checks that the records of each producer are in order, with a marker between transactions.
    fn check_order(&self, partition: i32, log: &Log) -> Result<(), Anomaly> {
        let ambiguity = |id: RecordId| self.history.transactions[id.transaction].ambiguity;
        // The last record of each producer, and whether a marker has followed it.
        let mut latest: BTreeMap<i64, (RecordId, bool)> = BTreeMap::new();
        for (offset, entry) in &log.0 {
            let Content::Record { id, .. } = entry.content else {
                latest.entry(entry.producer.id).and_modify(|(_, has_ended)| *has_ended = true);
                continue;
            };
            let Some((before, has_ended)) = latest.insert(entry.producer.id, (id, false)) else {
                continue;
            };
            let is_same = before.transaction == id.transaction;
            let is_right = if is_same { before < id && !has_ended } else { has_ended };
            let excuse = ambiguity(before).or(ambiguity(id));
            Rule::MarkersSeparateTransactions.require_unless(excuse, is_right, || {
                format!(
                    "record {id} at offset {offset} of partition {partition} follows {before} {} \
                     a marker. It belongs to {}",
                    if has_ended { "after" } else { "without" },
                    self.history.transactions[id.transaction]
                )
            })?;
        }
        Ok(())
    }

    /// Checks that the committed copies are those of the inputs 0, 1, 2 and so on, and that each
    /// partition has them in this order.
    fn check_copies(&self) -> Result<(), Anomaly> {
        // The inputs at which a copier may continue, and the highest that it ever could.
        let (mut expected, mut highest) = (0_i64..=0, 0_i64);
        let mut last_offsets = BTreeMap::new();
        for (number, transaction) in self.history.transactions.iter().enumerate() {
            if transaction.may_be_outdated {
                expected = 0..=highest;
            }
            for (index, record) in transaction.records.iter().enumerate() {
                let Some(input) = record.input else { continue };
                let next = input + 1;
                if let Some(why) = transaction.ambiguity {
                    // Its offset may be committed without its records, and vice versa.
                    Rule::CopiedExactlyOnce.excused(why);
                    expected = *expected.start()..=next.max(*expected.end());
                    highest = highest.max(next);
                    continue;
                }
                let id = RecordId { transaction: number, index };
                let Some((offset, Outcome::Committed)) = self.stored.get(&id) else { continue };
                let last_offset = last_offsets.insert(record.partition, *offset);
                let holds = expected.contains(&input) && last_offset < Some(*offset);
                let may_repeat = holds && expected.start() < expected.end();
                let excuse = may_repeat.then_some("the copier may have had an earlier offset");
                Rule::CopiedExactlyOnce.require_unless(excuse, holds, || {
                    format!(
                        "{transaction} has copied input {input} to offset {offset} of partition \
                         {}. The next input was in {expected:?}, and the previous copy is at \
                         {last_offset:?}",
                        record.partition
                    )
                })?;
                (expected, highest) = (next..=next, highest.max(next));
            }
        }
        Ok(())
    }

    fn check_fetched_offsets(&self) -> Result<(), Anomaly> {
        for (offset, at) in &self.history.fetched_offsets {
            let transactions = self.history.transactions.iter().enumerate();
            let mut senders = transactions.filter(|(_, it)| it.offset.as_ref() == Some(offset));
            let excuse = senders.clone().find_map(|(_, it)| it.ambiguity);
            let is_committed = senders.any(|(number, _)| self.is_committed(number));
            Rule::OffsetsMatchRecords.require_unless(excuse, is_committed, || {
                let (group, offset) = offset;
                format!("at {at:.3?}, group {group} had the offset {offset}, which was aborted")
            })?;
        }
        Ok(())
    }

    fn check_final_offset(&self, group: &Str, offset: Option<i64>) -> Result<(), Anomaly> {
        let last = self.history.transactions.iter().enumerate().rfind(|(number, it)| {
            it.offset.as_ref().is_some_and(|(of, _)| of == group)
                && (it.ambiguity.is_some() || self.is_committed(*number))
        });
        // Without such a transaction, `check_fetched_offsets` has refused any offset.
        let Some((_, last)) = last else { return Ok(()) };
        let expected = last.offset.as_ref().map(|(_, offset)| *offset);
        Rule::OffsetsMatchRecords.require_unless(last.ambiguity, offset == expected, || {
            format!(
                "group {group} has the offset {offset:?}, but {last} has committed {expected:?}"
            )
        })
    }
}
