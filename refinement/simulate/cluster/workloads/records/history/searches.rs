//! The offsets that leaders find for timestamps and for leader epochs.

use std::cmp::Reverse;

use super::{Cleanup, Exchange, History, Rule};
use crate::cluster::anomaly::Anomaly;

/// The timestamp in `ListOffsets` that means the largest one.
pub(in super::super) const MAX_TIMESTAMP: i64 = -3;

/// A successful search.
#[derive(Clone, Copy, Debug)]
pub(in super::super) enum Search {
    /// `ListOffsets`.
    Time {
        /// The timestamp in the request.
        wanted: i64,
        /// The offset and the timestamp in the response.
        found: Option<(i64, i64)>,
        /// The end of the records that the leader must have had.
        searched: i64,
    },
    /// `OffsetForLeaderEpoch` with the current epoch of the leader.
    Epoch {
        wanted: i32,
        current: i32,
        /// The epoch and its end offset in the response.
        found: (i32, i64),
    },
}

impl History {
    /// Adds a search. It is compared with the log at the end.
    pub(in super::super) fn searched(
        &mut self,
        search: Search,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        self.searches.push((search, at.clone()));
        match search {
            Search::Time { found: Some((offset, _)), .. } => self.check_not_deleted(offset, at),
            Search::Time { found: None, .. } => Ok(()),
            Search::Epoch { wanted, current, found: (_, end) } => {
                if wanted + 1 == current && end >= 0 {
                    self.epoch_starts_at(current, end);
                }
                self.served_as_leader(current, at)
            }
        }
    }

    pub(super) fn check_search(&self, search: Search, at: &Exchange) -> Result<(), Anomaly> {
        if !self.guarantees.is_durable {
            return Ok(());
        }
        let contradiction = match search {
            Search::Time { wanted, found, searched } => self.better_time(wanted, found, searched),
            Search::Epoch { wanted, current, found } => self.other_epoch(wanted, current, found),
        };
        contradiction.map_or(Ok(()), |log| {
            Err(Rule::SearchMatchesLog.broken(format!("{search:?} {at}, but {log}")))
        })
    }

    /// Describes the record that a search by time should have found, if it has found another one.
    fn better_time(&self, wanted: i64, found: Option<(i64, i64)>, searched: i64) -> Option<String> {
        let records = self.reads.iter().map(|((offset, _), (it, _))| (*offset, it.timestamp));
        let end = found.map_or(searched, |(offset, _)| searched.max(offset + 1));
        let mut records = records.filter(|(offset, _)| *offset < end);
        let expected = if self.guarantees.cleanup != Cleanup::Never {
            // Any better record may have been removed.
            let (offset, _) = found?;
            Some(records.find(|it| it.0 == offset)?).filter(|(_, time)| *time >= wanted)
        } else if wanted == MAX_TIMESTAMP {
            // A leader finds nothing if the record with the largest timestamp is not committed.
            found?;
            records.min_by_key(|(_, time)| Reverse(*time))
        } else {
            records.find(|(_, time)| *time >= wanted)
        };
        (expected != found).then(|| format!("the log has {expected:?}"))
    }

    /// Describes a record that contradicts the end of an epoch.
    fn other_epoch(&self, wanted: i32, current: i32, (found, end): (i32, i64)) -> Option<String> {
        // Replicas that have missed removed records may not know their epochs.
        if self.guarantees.cleanup != Cleanup::Never || wanted >= current {
            return None;
        }
        let is_wrong = |(offset, epoch): &&(i64, i32)| {
            if *epoch <= wanted { *offset >= end || *epoch > found } else { *offset < end }
        };
        // Later leaders may have replaced the uncommitted records of this one.
        let mut records = self.reads.keys().filter(|(_, epoch)| *epoch <= current);
        records.find(is_wrong).map(|(offset, epoch)| format!("offset {offset} has epoch {epoch}"))
    }
}
