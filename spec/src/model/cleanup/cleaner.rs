//! Compaction and retention of a replica's log.

use std::convert::Infallible;

use super::actions::Step;
use super::bounds::MAX_KEYS;
use super::log::{Batch, Entry, Log, narrow, open_transaction, wide};
use crate::cleanup::{
    self, Content, Pass, Record, RecordFate, Retention, Segment, Transactions, compactable_end,
};
use crate::model::kit::set::number;
use crate::partition::Event;
use crate::producer::AbortedTransaction;
use crate::types::{Epoch, NodeId, Offset};

/// The producer of all transactions.
const PRODUCER: i64 = 1;
/// The time of each compaction, and each delete horizon.
const NOW: i64 = 0;

impl Step<'_> {
    pub(super) fn compact(&mut self, id: u8) {
        let (mut replica, epoch) = (self.replica(id), self.after.epoch);
        let own = self.after.node(id);
        let still_fetches = |id: NodeId| !self.after.node(number(id)).is_absent;
        let purge_limit = replica.purge_limit(&own.log.view(epoch), &still_fetches);
        let end = compactable_end(wide(own.log.last_stable(own.high_watermark)), wide(own.log.end));
        let log = &mut self.after.node_mut(id).log;
        let Some(purged) = compact(log, narrow(end), purge_limit) else { return };
        if let Some(stored) = replica.to_store_for_purge(purged, &log.view(epoch)) {
            log.store_purged(stored);
        }
        self.run_on(&mut replica, Event::Purged, None);
    }

    /// Applies the retention, for which only the first batch is too old.
    pub(super) fn expire(&mut self, id: u8) {
        let own = self.after.node_mut(id);
        let log = &own.log;
        let size = |offset: u8| log.batches.iter().any(|batch| batch.offset == offset).into();
        let segments = (log.start..log.end).map(|offset| Segment {
            end: wide(offset + 1),
            size: size(offset),
            is_active: offset + 1 == log.end,
        });
        let oldest = log.batches.first().map(|batch| usize::from(batch.offset - log.start));
        let age_ms = |index| Ok::<_, Infallible>(i64::from(Some(index) == oldest));
        let offsets = (wide(log.start), wide(own.high_watermark));
        let retention = Retention { ms: 0, bytes: -1 };
        let Ok(count) = retention.expired(segments, log.batches.len() as u64, offsets, age_ms);
        own.log.delete_before(own.log.start + count as u8);
    }
}

/// Compacts the batches below `end`. Returns the end of the last one that was purged.
fn compact(log: &mut Log, end: u8, purge_limit: Offset) -> Option<Offset> {
    let (batches, transactions) = (log.below(end), Transactions::new(aborted(&log.batches)));
    let latest = latest_offsets(batches, transactions.clone());
    let mut pass = Pass::new(transactions, wide(end), purge_limit, NOW);
    let (mut remaining, mut has_purged_marker) = (Vec::new(), false);
    for batch in batches {
        let header = header(*batch);
        // The last batch marks the end of the compacted segments.
        let fate = pass.batch(&header, Some(batch) == batches.last());
        let record = || Record {
            offset: wide(batch.offset),
            has_key: true,
            is_tombstone: batch.entry.is_tombstone(),
            latest: batch.entry.key().and_then(|key| latest[usize::from(key)]),
        };
        match fate.records.unwrap_or_else(|| pass.record(&header, record())) {
            RecordFate::Stays => remaining.push(*batch),
            RecordFate::StaysUntilHorizon => remaining.push(Batch { has_horizon: true, ..*batch }),
            RecordFate::Goes => {
                has_purged_marker |= batch.entry.is_marker();
                remaining.extend(fate.keeps_header.then(|| emptied(*batch)));
            }
        }
    }
    remaining.extend(log.since(end));
    log.batches = remaining;
    // The state of a producer outlives the marker that has ended its transaction.
    log.begins_in_transaction &= !has_purged_marker;
    pass.take_purged()
}

/// Returns the offset of the last record of each key, except for aborted records.
fn latest_offsets(
    batches: &[Batch],
    mut transactions: Transactions,
) -> [Option<Offset>; MAX_KEYS as usize] {
    let mut latest = [None; MAX_KEYS as usize];
    for batch in batches {
        if transactions.replaces_keys(&header(*batch))
            && let Some(key) = batch.entry.key()
        {
            latest[usize::from(key)] = Some(wide(batch.offset));
        }
    }
    latest
}

/// Returns the index of aborted transactions.
fn aborted(batches: &[Batch]) -> Vec<AbortedTransaction> {
    let markers = batches.iter().enumerate().filter(|(_, batch)| batch.entry == Entry::Abort);
    let transaction = |(index, marker): (usize, &Batch)| {
        Some(AbortedTransaction {
            producer_id: PRODUCER,
            first_offset: open_transaction(None, &batches[..index])?.into(),
            last_offset: marker.offset.into(),
            last_stable_offset: i64::from(marker.offset) + 1,
        })
    };
    markers.filter_map(transaction).collect()
}

fn header(batch: Batch) -> cleanup::Batch {
    let content = match batch.entry {
        Entry::Put(_) | Entry::Tombstone(_) | Entry::Empty => Content::Plain,
        Entry::Transactional(_) | Entry::EmptyTransactional => Content::Transactional,
        Entry::Commit => Content::Commit,
        Entry::Abort => Content::Abort,
    };
    cleanup::Batch {
        end: wide(batch.offset + 1),
        leader_epoch: Epoch(batch.epoch.into()),
        producer_id: if content == Content::Plain { -1 } else { PRODUCER },
        content,
        is_empty: batch.entry.is_empty(),
        delete_horizon: batch.has_horizon.then_some(NOW),
    }
}

fn emptied(batch: Batch) -> Batch {
    let entry =
        if batch.entry.is_transactional() { Entry::EmptyTransactional } else { Entry::Empty };
    Batch { entry, has_horizon: false, ..batch }
}
