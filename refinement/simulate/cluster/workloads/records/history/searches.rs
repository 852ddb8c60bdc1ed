//! The offsets that leaders find for timestamps and for leader epochs.

use std::cmp::Reverse;

use super::{Cleanup, Exchange, History, Rule};
use crate::cluster::anomaly::Anomaly;

/// The timestamp in `ListOffsets` that means the largest one.
pub(in super::super) const MAX_TIMESTAMP: i64 = -3;

/// A successful search.
#[derive(Clone, Copy, Debug)]
pub enum Search {
    /// `ListOffsets` with a timestamp. It has found an offset and its timestamp.
    Time { wanted: i64, found: Option<(i64, i64)> },
    /// `OffsetForLeaderEpoch` with an epoch up to the current one. It has found an epoch and its
    /// end offset.
    Epoch { wanted: i32, found: (i32, i64) },
}

/// A search that is compared with the log at the end.
#[derive(Debug)]
pub(super) struct PendingSearch {
    search: Search,
    /// The end of the records that the leader must have had. Later leaders may have committed other
    /// records after it, even ones of earlier epochs.
    committed: i64,
    at: Exchange,
}

impl History {
    /// Adds a search. `epoch` is the current leader epoch in its request.
    pub fn searched(
        &mut self,
        search: Search,
        epoch: Option<i32>,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        if self.guarantees.is_durable {
            let committed = self.required_end(epoch, at);
            self.searches.push(PendingSearch { search, committed, at: at.clone() });
        }
        match search {
            Search::Time { found: Some((offset, _)), .. } => {
                self.check_not_deleted(offset, epoch, at)?;
            }
            Search::Epoch { wanted, found: (_, end) } if epoch == Some(wanted + 1) && end >= 0 => {
                self.epoch_starts_at(wanted + 1, end);
            }
            _ => {}
        }
        Ok(())
    }

    pub(super) fn check_search(&self, pending: &PendingSearch) -> Result<(), Anomaly> {
        let PendingSearch { search, committed, at } = pending;
        let cleanup = self.guarantees.cleanup;
        let is_read = |offset: i64| self.reads.keys().any(|(read, _)| *read == offset);
        let excuse = match *search {
            // Replicas that have missed deleted records may not know their epochs.
            Search::Epoch { .. } if cleanup.deletes() => return Ok(()),
            Search::Time { found: None, .. } if cleanup != Cleanup::Never => return Ok(()),
            Search::Time { found: None, wanted: MAX_TIMESTAMP } => {
                Some("the record with the largest timestamp may not be committed")
            }
            Search::Time { found: Some((offset, _)), .. }
                if cleanup != Cleanup::Never && !is_read(offset) =>
            {
                Some("the record was removed before it was read")
            }
            _ => None,
        };
        let contradiction = match *search {
            Search::Time { wanted, found } => self.better_time(wanted, found, *committed),
            Search::Epoch { wanted, found } => self.other_epoch(wanted, found, *committed),
        };
        Rule::SearchMatchesLog.require_unless(excuse, contradiction.is_none(), || {
            format!("{search:?} {at}, but {}", contradiction.unwrap_or_default())
        })
    }

    /// Describes the record that a search by time should have found, if it has found another one.
    fn better_time(
        &self,
        wanted: i64,
        found: Option<(i64, i64)>,
        committed: i64,
    ) -> Option<String> {
        let records = self.reads.iter().map(|((offset, _), (it, _))| (*offset, it.timestamp));
        let end = found.map_or(committed, |(offset, _)| committed.max(offset + 1));
        let mut records = records.filter(|(offset, _)| *offset < end);
        let expected = if self.guarantees.cleanup != Cleanup::Never {
            // Any better record may have been removed.
            let (offset, _) = found?;
            records.find(|it| it.0 == offset).filter(|(_, time)| *time >= wanted)
        } else if wanted == MAX_TIMESTAMP {
            records.min_by_key(|(_, time)| Reverse(*time))
        } else {
            records.find(|(_, time)| *time >= wanted)
        };
        (expected != found).then(|| format!("the log has {expected:?}"))
    }

    /// Describes a record that contradicts the end of an epoch.
    fn other_epoch(&self, wanted: i32, (found, end): (i32, i64), committed: i64) -> Option<String> {
        let is_wrong = |(offset, epoch): &&(i64, i32)| {
            if *epoch <= wanted { *offset >= end || *epoch > found } else { *offset < end }
        };
        let mut records = self.reads.keys().filter(|(offset, _)| *offset < committed);
        records.find(is_wrong).map(|(offset, epoch)| format!("offset {offset} has epoch {epoch}"))
    }
}
