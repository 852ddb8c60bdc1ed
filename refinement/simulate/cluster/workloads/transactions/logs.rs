//! The committed part of each partition, as Fetch responses show it, and the checks of these
//! responses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kraftig_host::simulated::now;
use kraftig_spec::transaction::Producer;
use kraftig_wire::batch::batches;
use kraftig_wire::messages::describe_producers_response::ProducerState;
use kraftig_wire::messages::fetch_response::{AbortedTransaction, PartitionData};

use super::Rule;
use super::history::{History, Outcome, RecordId};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::world::Lifetime;

/// Maximum size of the records of a batch in bytes.
pub(crate) const MAX_BATCH_BYTES: usize = 1 << 20;
/// The key of a marker that aborts a transaction: its version and its type.
pub(crate) const ABORT_KEY: &[u8] = &[0, 0, 0, 0];

/// A record or a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    pub producer: Producer,
    pub content: Content,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    Record { id: RecordId, sequence: i32 },
    Marker(Outcome),
}

/// Entries of a partition by offset.
#[derive(Clone, Debug, Default)]
pub struct Log(pub BTreeMap<i64, Entry>);

impl Log {
    /// Returns the offset after the last entry.
    pub fn end(&self) -> i64 {
        self.0.last_key_value().map_or(0, |(offset, _)| offset + 1)
    }

    /// Iterates over the records with their offsets.
    pub(super) fn records(&self) -> impl Iterator<Item = (i64, RecordId)> {
        self.0.iter().filter_map(|(offset, entry)| match entry.content {
            Content::Record { id, .. } => Some((*offset, id)),
            Content::Marker(_) => None,
        })
    }

    /// Returns the offset and the outcome of the marker that ends the record at `offset`.
    pub(super) fn marker_of(&self, offset: i64) -> Option<(i64, Outcome)> {
        let producer_id = self.0.get(&offset)?.producer.id;
        self.0.range(offset..).find_map(|(offset, entry)| match entry.content {
            Content::Marker(outcome) if entry.producer.id == producer_id => {
                Some((*offset, outcome))
            }
            _ => None,
        })
    }

    /// Iterates over the records that a consumer with `read_committed` has to return.
    pub(super) fn committed(&self) -> impl Iterator<Item = RecordId> {
        let is_committed = |offset| matches!(self.marker_of(offset), Some((_, Outcome::Committed)));
        self.records().filter(move |(offset, _)| is_committed(*offset)).map(|(_, id)| id)
    }

    /// Returns the last stable offset at a high watermark.
    fn stable_offset(&self, high_watermark: i64) -> i64 {
        let is_open =
            |offset: &i64| self.marker_of(*offset).is_none_or(|(at, _)| at >= high_watermark);
        let first_open = self.records().map(|(offset, _)| offset).find(is_open);
        first_open.unwrap_or(high_watermark).min(high_watermark)
    }

    /// Checks the state of a producer in a replica that has this whole log, and no open
    /// transaction.
    pub(super) fn check_producer(&self, state: &ProducerState, of: &str) -> Result<(), Anomaly> {
        let entries = || self.0.values().rev().filter(|it| it.producer.id == state.producer_id);
        let epoch = entries().next().map(|entry| entry.producer.epoch);
        let sequence = entries().find_map(|entry| match entry.content {
            Content::Record { sequence, .. } if Some(entry.producer.epoch) == epoch => {
                Some(sequence)
            }
            _ => None,
        });
        // A producer that has expired has no sequence number after a repeated marker.
        let is_true = epoch.map(i32::from) == Some(state.producer_epoch)
            && (state.last_sequence == -1 || Some(state.last_sequence) == sequence)
            && state.current_txn_start_offset == -1;
        Rule::ProducersMatchLog.require(is_true, || {
            format!("{of} has {state:?}, but the epoch {epoch:?} and sequence number {sequence:?}")
        })
    }
}

/// A Fetch response for a partition.
#[derive(Debug)]
pub(super) struct Read {
    /// Names the request in anomalies.
    pub(super) name: String,
    pub(super) partition: i32,
    log_start: i64,
    pub(super) high_watermark: i64,
    pub(super) stable_offset: i64,
    pub(super) entries: Log,
    /// With `read_committed`, the offsets of the records that a consumer has to skip.
    pub(super) aborted: Option<BTreeSet<i64>>,
    /// The list from which they result.
    listed: Vec<AbortedTransaction>,
}

impl Read {
    /// Decodes a response without an error.
    pub(super) fn decode(
        name: String,
        data: PartitionData,
        read_committed: bool,
    ) -> Result<Self, Anomaly> {
        let invalid = |offset: i64| {
            Rule::TransactionalLogsAgree
                .broken(format!("{name} has a record at offset {offset} that no client has sent"))
        };
        let listed = data.aborted_transactions.unwrap_or_default();
        let mut later = listed.clone();
        let (mut entries, mut aborted) = (Log::default(), BTreeSet::new());
        let mut aborting = BTreeSet::new();
        // The last batch may be incomplete.
        for batch in batches(data.records.unwrap_or_default()).map_while(Result::ok) {
            let header = *batch.header();
            let producer = Producer { id: header.producer_id, epoch: header.producer_epoch };
            let begun = later.extract_if(.., |it| it.first_offset <= header.last_offset());
            aborting.extend(begun.map(|it| it.producer_id));
            let records = batch.verify_crc().and_then(|()| batch.records(MAX_BATCH_BYTES));
            let records = records.map_err(|_| invalid(header.base_offset))?;
            for record in &records {
                let record = record.map_err(|_| invalid(header.base_offset))?;
                let content = if !header.is_control() {
                    let id = record.value.and_then(RecordId::parse);
                    let id = id.ok_or_else(|| invalid(record.offset))?;
                    aborted.extend(aborting.contains(&producer.id).then_some(record.offset));
                    Content::Record { id, sequence: header.base_sequence + record.offset_delta }
                } else if record.key == Some(ABORT_KEY) {
                    aborting.remove(&producer.id);
                    Content::Marker(Outcome::Aborted)
                } else {
                    Content::Marker(Outcome::Committed)
                };
                entries.0.insert(record.offset, Entry { producer, content });
            }
        }
        Ok(Self {
            name,
            partition: data.partition_index,
            log_start: data.log_start_offset,
            high_watermark: data.high_watermark,
            stable_offset: data.last_stable_offset,
            entries,
            aborted: read_committed.then_some(aborted),
            listed,
        })
    }

    /// Checks what holds for each replica, even if the cluster has lost records.
    pub(super) fn check_alone(&self) -> Result<(), Anomaly> {
        let Self { name, high_watermark, stable_offset, .. } = self;
        let limit = if self.aborted.is_some() { stable_offset } else { high_watermark };
        let end = self.entries.end();
        Rule::ReadEndsAtStableOffset.require(end <= *limit && limit <= high_watermark, || {
            format!(
                "{name} ends at {end}, with the last stable offset {stable_offset} and the high \
                 watermark {high_watermark}"
            )
        })?;
        let mut first_offsets = BTreeSet::new();
        for listed in self.listed.iter().filter(|it| it.first_offset < self.stable_offset) {
            Rule::AbortedAreSkipped.require(first_offsets.insert(listed.first_offset), || {
                format!("{name} lists {listed:?} twice")
            })?;
        }
        self.check_aborted(&self.entries)
    }

    /// Checks that a client has sent each record to this partition.
    pub(super) fn check_sent(&self, history: &History) -> Result<(), Anomaly> {
        self.entries.records().try_for_each(|(_, id)| {
            let is_sent = history.record(id).is_some_and(|it| it.partition == self.partition);
            Rule::TransactionalLogsAgree.require(is_sent, || {
                format!("{} has record {id}, which no client has sent to this partition", self.name)
            })
        })
    }

    /// Checks that each listed transaction begins at a record of its producer.
    fn check_listed(&self, log: &Log) -> Result<(), Anomaly> {
        for listed in self.listed.iter().filter(|it| it.first_offset < self.stable_offset) {
            let is_record = log.0.get(&listed.first_offset).is_some_and(|entry| {
                entry.producer.id == listed.producer_id
                    && matches!(entry.content, Content::Record { .. })
            });
            Rule::AbortedAreSkipped.require(is_record, || {
                format!("{} lists {listed:?} without such a record", self.name)
            })?;
        }
        Ok(())
    }

    /// Checks that a consumer skips exactly the records that are aborted in `log`.
    fn check_aborted(&self, log: &Log) -> Result<(), Anomaly> {
        let Some(aborted) = &self.aborted else { return Ok(()) };
        for (offset, id) in self.entries.records() {
            // A snapshot lacks expired producers, so a replica may use their uncommitted markers.
            let marker = log.marker_of(offset).filter(|(at, _)| *at < self.high_watermark);
            let Some((at, outcome)) = marker else { continue };
            let is_skipped = aborted.contains(&offset);
            Rule::AbortedAreSkipped.require(is_skipped == (outcome == Outcome::Aborted), || {
                format!(
                    "{} {} record {id} at offset {offset}, but its marker at {at} is {outcome:?}",
                    self.name,
                    if is_skipped { "hides" } else { "shows" },
                )
            })?;
        }
        Ok(())
    }
}

/// The last stable offset in a `ListOffsets` response.
#[derive(Debug)]
struct Listed {
    partition: i32,
    leader_epoch: i32,
    offset: i64,
    received_at: Duration,
}

/// What all readers have received.
#[derive(Debug, Default)]
pub(super) struct Logs {
    pub(super) partitions: BTreeMap<i32, Log>,
    /// The highest leader epoch of each partition after the faults.
    pub(super) leader_epochs: BTreeMap<i32, i32>,
    /// The responses, each with its broker.
    reads: Vec<(i32, Read)>,
    listed: Vec<Listed>,
}

impl Logs {
    /// Adds a response that has just arrived.
    pub(super) fn add(
        &mut self,
        broker: i32,
        read: Read,
        history: &mut History,
    ) -> Result<(), Anomaly> {
        let (name, log) = (&read.name, self.partitions.entry(read.partition).or_default());
        for (offset, entry) in &read.entries.0 {
            let known = log.0.entry(*offset).or_insert(*entry);
            Rule::TransactionalLogsAgree.require(*known == *entry, || {
                format!("{name} has {entry:?} at offset {offset}, but an earlier one {known:?}")
            })?;
        }
        for (offset, id) in read.entries.records() {
            if read.aborted.as_ref().is_some_and(|aborted| !aborted.contains(&offset)) {
                history.check_visible(id, name)?;
            }
        }
        history.add_stable_offset(read.partition, read.stable_offset, name);
        self.reads.push((broker, read));
        Ok(())
    }

    /// Adds the last stable offset that a leader has just returned. A former leader may return an
    /// earlier one.
    pub(super) fn add_listed(
        &mut self,
        name: &str,
        partition: i32,
        leader_epoch: i32,
        offset: i64,
    ) -> Result<(), Anomaly> {
        let higher = self.listed.iter().find(|it| {
            it.partition == partition && it.leader_epoch <= leader_epoch && it.offset > offset
        });
        Rule::StableOffsetIncreases.checked();
        if let Some(higher) = higher {
            return Err(Rule::StableOffsetIncreases.broken(format!(
                "{name} has the last stable offset {offset} in epoch {leader_epoch}, but it was {} \
                 at {:.3?} in epoch {}",
                higher.offset, higher.received_at, higher.leader_epoch
            )));
        }
        self.listed.push(Listed { partition, leader_epoch, offset, received_at: now() });
        Ok(())
    }

    /// Returns why a broker can have loaded a snapshot of a partition's producers, if it can.
    fn snapshot_excuse(
        &self,
        broker: i32,
        partition: i32,
        lifetimes: &[Lifetime],
    ) -> Option<&'static str> {
        if lifetimes.iter().filter(|it| it.node == broker).count() > 1 {
            return Some("the broker has restarted, and may wait for a snapshot");
        }
        let has_later_epoch = self.leader_epochs.get(&partition).is_some_and(|epoch| *epoch > 0);
        has_later_epoch.then_some("the broker can have truncated, and may wait for a snapshot")
    }

    /// Checks all responses against the complete logs. The cluster must be at rest.
    pub(super) fn check_reads(&self, lifetimes: &[Lifetime]) -> Result<(), Anomaly> {
        let mut last_reads = BTreeMap::new();
        for (index, (broker, read)) in self.reads.iter().enumerate() {
            last_reads.insert((*broker, read.partition), index);
        }
        for (index, (broker, read)) in self.reads.iter().enumerate() {
            let Read { name, high_watermark, stable_offset, .. } = read;
            let log = &self.partitions[&read.partition];
            read.check_aborted(log)?;
            read.check_listed(log)?;
            // It may be higher, for the same reason as in `check_aborted`.
            let least = log.stable_offset(*high_watermark);
            // A response does not show whether its replica has just loaded a snapshot.
            let holds = *stable_offset >= least;
            let is_final = last_reads[&(*broker, read.partition)] == index;
            let may_wait = !holds && !is_final && *stable_offset == read.log_start;
            let excuse =
                self.snapshot_excuse(*broker, read.partition, lifetimes).filter(|_| may_wait);
            Rule::NoHangingTransaction.require_unless(excuse, holds, || {
                format!(
                    "{name} has the last stable offset {stable_offset}, but all transactions \
                     before {least} have ended below its high watermark {high_watermark}"
                )
            })?;
        }
        Ok(())
    }
}
