//! The partition's part of a compaction: how far it may purge, and the replacement of segments.

use std::sync::Arc;

use kraftig_log::{Compacted, LogError, Replacement};
use kraftig_mutable::mutable;
use kraftig_spec::partition::Event;
use kraftig_spec::types::{NodeId, Offset};

use super::follower::Progress;
use super::observe::Replaced;
use super::{LazyLog, Partition};

/// Maximum time since its last fetch for which a follower on a live broker holds purges back. It
/// may have lost its log directory, and would then do so for ever.
const MAX_FETCH_PAUSE_MS: i64 = 10 * 60 * 1000;

#[mutable]
impl Partition {
    /// Returns the offset below which a compaction that begins now may purge.
    pub(in crate::storage) fn purge_limit(&self) -> Offset {
        let state = self.lock();
        let since_ms = self.cluster.clock() - MAX_FETCH_PAUSE_MS;
        // Each fetch of a session counts for all of its partitions, also for idle ones.
        let is_recent = |Progress { seen, .. }| seen.has_fetched() && seen.at_ms >= since_ms;
        let still_fetches =
            |id: NodeId| self.cluster.is_alive(id) && state.progress_of(id).is_some_and(is_recent);
        state.replica.purge_limit(&state.view(), &still_fetches)
    }

    /// Replaces segments by a compacted one. Returns `None` and discards it if the log was
    /// truncated, moved or deleted meanwhile, or if its `cleanup.policy` has changed. Blocks.
    pub(in crate::storage) fn replace_segments(
        &self,
        mut new: Compacted,
    ) -> Result<Option<Arc<Replacement>>, LogError> {
        let purged_end = new.purged_end();
        loop {
            let mut guard = self.lock();
            let state = &mut *guard;
            let to_store =
                purged_end.and_then(|end| state.replica.to_store_for_purge(end, &state.view()));
            let log = self.built_log(&mut state.log);
            let Some(log) = log.filter(|_| state.config.runs_compaction()) else {
                drop(guard);
                new.discard()?;
                return Ok(None);
            };
            if to_store == new.prepared_purged() {
                let replaced = state.traced.is_some().then(|| Replaced::read(log, new.offsets()));
                // The caller handles an error, and may have to skip only this log.
                let replacement = state.change_log(self, |log| Ok(log.replace(new)));
                let replacement = replacement.unwrap_or(Ok(None))?;
                let log = state.log.as_mut().and_then(LazyLog::built_mut);
                if let (Some(traced), Some(replaced), Some(log), Some(_)) =
                    (&state.traced, replaced, log, &replacement)
                {
                    traced.compacted(replaced, log);
                }
                if replacement.is_some() && purged_end.is_some() {
                    state.step(self, Event::Purged);
                }
                return Ok(replacement);
            }
            // The file is flushed without the lock. Meanwhile the leader epoch in it may end.
            drop(guard);
            if let Err(error) = new.prepare_purged(to_store) {
                // If the segment cannot be removed, the next compaction overwrites it.
                let _ = new.discard();
                return Err(error.into());
            }
        }
    }
}
