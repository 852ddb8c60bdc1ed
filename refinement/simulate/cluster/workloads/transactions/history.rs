//! What the producers have requested and received, and the checks that need nothing else.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use kraftig_host::simulated::now;
use kraftig_wire::Str;

use super::Rule;
use crate::cluster::anomaly::Anomaly;

/// The transactions of all producers.
#[derive(Debug, Default)]
pub struct History {
    /// In the order in which they have begun. The index is the number of a transaction.
    pub(super) transactions: Vec<Transaction>,
    producers: Vec<Producer>,
    /// The copiers that may begin their next transaction at an outdated offset.
    outdated_clients: BTreeSet<String>,
    /// The offsets of groups that `OffsetFetch` has returned, with its time.
    pub(super) fetched_offsets: Vec<(GroupOffset, Duration)>,
}

/// A group, and its offset in the input partition.
pub(super) type GroupOffset = (Str, i64);

/// One of the successive producers of a transactional id.
#[derive(Debug)]
struct Producer {
    transactional_id: Str,
    /// The first `InitProducerId` request, and the response.
    requested_at: Duration,
    initialized_at: Duration,
}

/// The index of a producer in the history.
#[derive(Clone, Copy, Debug)]
pub struct ProducerIndex(usize);

/// A transaction, as its client sees it.
#[derive(Debug)]
pub(super) struct Transaction {
    number: usize,
    client: String,
    producer: ProducerIndex,
    begun_at: Duration,
    pub(super) records: Vec<Record>,
    pub(super) offset: Option<GroupOffset>,
    /// A client commits only after all records and the offset were acknowledged.
    pub(super) commit_requested_at: Option<Duration>,
    /// The result that the coordinator has acknowledged.
    pub(super) outcome: Option<Outcome>,
    /// Why the protocol does not guarantee its outcome, if it does not: see [`super::ambiguity`].
    pub(super) ambiguity: Option<&'static str>,
    /// Whether the offset of its first input may be that of a former group coordinator.
    pub(super) may_be_outdated: bool,
    /// Describes a last stable offset that was beyond a record before the commit was requested. The
    /// coordinator must have aborted the transaction by then.
    pub(super) passed_by: Option<String>,
}

/// How a transaction has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Committed,
    Aborted,
}

/// A record that a client has tried to write.
#[derive(Debug)]
pub(super) struct Record {
    pub(super) partition: i32,
    /// The offset of the input record, if this is a copy.
    pub(super) input: Option<i64>,
    sent_at: Duration,
    /// The acknowledged offset.
    pub(super) offset: Option<i64>,
}

/// Identifies a record. Its text is the value of the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordId {
    pub transaction: usize,
    pub index: usize,
}

impl RecordId {
    pub(crate) fn parse(value: &[u8]) -> Option<Self> {
        let (transaction, index) = std::str::from_utf8(value).ok()?.split_once('.')?;
        Some(Self { transaction: transaction.parse().ok()?, index: index.parse().ok()? })
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.transaction, self.index)
    }
}

impl fmt::Display for Transaction {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, client, begun_at, .. } = self;
        write!(formatter, "transaction {number} of {client} (begun at {begun_at:.3?}, ")?;
        match self.commit_requested_at {
            Some(at) => write!(formatter, "commit requested at {at:.3?}, ")?,
            None => write!(formatter, "no commit requested, ")?,
        }
        match self.outcome {
            Some(outcome) => write!(formatter, "acknowledged as {outcome:?})"),
            None => write!(formatter, "no end acknowledged)"),
        }
    }
}

impl Transaction {
    /// Returns whether its records and its offset may be visible by now, unless it is ambiguous.
    pub(super) fn may_be_committed(&self) -> bool {
        self.commit_requested_at.is_some() && self.outcome != Some(Outcome::Aborted)
    }
}

impl History {
    /// Adds a producer that has just received its id and epoch.
    pub fn add_producer(&mut self, id: &Str, requested_at: Duration) -> ProducerIndex {
        let transactional_id = id.clone();
        self.producers.push(Producer { transactional_id, requested_at, initialized_at: now() });
        ProducerIndex(self.producers.len() - 1)
    }

    /// Returns the transactional ids that have had a producer.
    pub(super) fn transactional_ids(&self) -> BTreeSet<Str> {
        self.producers.iter().map(|producer| producer.transactional_id.clone()).collect()
    }

    /// Returns the groups for which offsets were sent.
    pub(super) fn groups(&self) -> BTreeSet<Str> {
        self.transactions.iter().filter_map(|it| Some(it.offset.as_ref()?.0.clone())).collect()
    }

    /// Adds a transaction, and returns its number.
    pub fn begin(&mut self, client: &str, producer: ProducerIndex) -> usize {
        let number = self.transactions.len();
        tracing::debug!("Transaction {number} begins");
        self.transactions.push(Transaction {
            number,
            client: client.to_owned(),
            producer,
            begun_at: now(),
            records: Vec::new(),
            offset: None,
            commit_requested_at: None,
            outcome: None,
            ambiguity: None,
            may_be_outdated: self.outdated_clients.remove(client),
            passed_by: None,
        });
        number
    }

    /// Adds a record that is about to be sent.
    pub fn write(&mut self, number: usize, partition: i32, input: Option<i64>) -> RecordId {
        let records = &mut self.transactions[number].records;
        records.push(Record { partition, input, sent_at: now(), offset: None });
        RecordId { transaction: number, index: records.len() - 1 }
    }

    /// Returns a record, unless no client has written it.
    pub(super) fn record(&self, id: RecordId) -> Option<&Record> {
        self.transactions.get(id.transaction)?.records.get(id.index)
    }

    /// Adds the acknowledgement of a record, which may be that of a repeated request.
    pub fn acknowledge(&mut self, id: RecordId, offset: i64) -> Result<(), Anomaly> {
        tracing::debug!("Record {id} is acknowledged at offset {offset}");
        let record = &mut self.transactions[id.transaction].records[id.index];
        let (first, sent_at) = (*record.offset.get_or_insert(offset), record.sent_at);
        Rule::TransactionalRecordIsUnique.require(first == offset, || {
            format!("record {id} was acknowledged at the offsets {first} and {offset}")
        })?;
        self.check_fencing(id.transaction, sent_at, "a record", None)
    }

    /// Adds the offset of a group that is about to be sent.
    pub fn send_offset(&mut self, number: usize, offset: GroupOffset) {
        self.transactions[number].offset = Some(offset);
    }

    /// Notes that the client is about to commit.
    pub fn request_commit(&mut self, number: usize) {
        tracing::debug!("Transaction {number} is to be committed");
        self.transactions[number].commit_requested_at = Some(now());
    }

    /// Adds the acknowledgement of a commit or an abort.
    pub fn end(&mut self, number: usize, outcome: Outcome) -> Result<(), Anomaly> {
        tracing::debug!("Transaction {number} is acknowledged as {outcome:?}");
        let transaction = &mut self.transactions[number];
        transaction.outcome = Some(outcome);
        match transaction.commit_requested_at {
            Some(sent_at) if outcome == Outcome::Committed => {
                let excuse = transaction.ambiguity;
                self.check_fencing(number, sent_at, "the commit", excuse)
            }
            _ => Ok(()),
        }
    }

    /// Checks that the producer had no successor when it first sent a successful request.
    fn check_fencing(
        &self,
        number: usize,
        sent_at: Duration,
        what: &str,
        excuse: Option<&'static str>,
    ) -> Result<(), Anomaly> {
        let transaction = &self.transactions[number];
        let producer = &self.producers[transaction.producer.0];
        let successor = self.producers[transaction.producer.0 + 1..].iter().find(|other| {
            other.transactional_id == producer.transactional_id
                && other.requested_at > producer.initialized_at
                && other.initialized_at <= sent_at
        });
        let Some(Producer { transactional_id, initialized_at, .. }) = successor else {
            return Ok(());
        };
        Rule::FencedProducerFails.require_unless(excuse, false, || {
            format!(
                "{what} of {transaction} was sent at {sent_at:.3?} and acknowledged, but \
                 {transactional_id} has had another producer since {initialized_at:.3?}"
            )
        })
    }

    /// Exempts the latest transaction of a client from the checks of its outcome.
    pub fn mark_ambiguous(&mut self, client: &str, why: &'static str) {
        if let Some(transaction) = self.transactions.iter_mut().rfind(|it| it.client == client) {
            tracing::debug!("Transaction {} is ambiguous: {why}", transaction.number);
            transaction.ambiguity = Some(why);
        }
    }

    /// Lets the next transaction of a copier begin at an earlier input.
    pub fn mark_outdated(&mut self, client: &str) {
        tracing::debug!("The offset of {client} may be that of a former coordinator");
        self.outdated_clients.insert(client.to_owned());
    }

    /// Checks a record that a reader with `read_committed` has just received.
    pub(super) fn check_visible(&self, id: RecordId, read: &str) -> Result<(), Anomaly> {
        let Some(transaction) = self.transactions.get(id.transaction) else { return Ok(()) };
        let holds = transaction.may_be_committed();
        Rule::OnlyCommittedIsRead.require_unless(transaction.ambiguity, holds, || {
            format!("{read} has returned record {id} of {transaction}")
        })
    }

    /// Adds a last stable offset that a reader has just received.
    pub(super) fn add_stable_offset(&mut self, partition: i32, stable: i64, read: &str) {
        let is_passed = |record: &Record| {
            record.partition == partition && record.offset.is_some_and(|offset| offset < stable)
        };
        for transaction in &mut self.transactions {
            if transaction.commit_requested_at.is_none()
                && transaction.passed_by.is_none()
                && transaction.records.iter().any(is_passed)
            {
                transaction.passed_by = Some(format!("{read} has the last stable offset {stable}"));
            }
        }
    }

    /// Adds an offset that `OffsetFetch` has just returned.
    pub(super) fn add_fetched_offset(&mut self, offset: GroupOffset) -> Result<(), Anomaly> {
        let mut senders = self.transactions.iter().filter(|it| it.offset.as_ref() == Some(&offset));
        let excuse = senders.clone().find_map(|it| it.ambiguity);
        let holds = senders.any(Transaction::may_be_committed);
        Rule::OffsetsMatchRecords.require_unless(excuse, holds, || {
            format!("group {} has the offset {}, which no client has committed", offset.0, offset.1)
        })?;
        self.fetched_offsets.push((offset, now()));
        Ok(())
    }
}
