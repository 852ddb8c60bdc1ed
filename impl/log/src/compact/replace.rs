//! Replaces segments by the compacted one.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kraftig_spec::cleanup::Purged;
use kraftig_spec::types::Offset;

use super::run::Compacted;
use super::write::{CLEANED, NewSegment};
use crate::disk::{self, DiskError};
use crate::error::LogError;
use crate::files::names::{log_path, marked};
use crate::files::producers;
use crate::files::purged::{self, PREPARED, PURGED};
use crate::log::Log;
use crate::log::manifest::ManifestWrite;
use crate::log::replacement::{Replacement, Step};
use crate::segment::files;

/// The suffix of complete new segments.
const SWAP: &str = ".swap";

/// `snapshots` contains the offsets of the producer snapshots that are not needed any more.
fn replacement(
    directory: &Path,
    new: &Compacted,
    snapshots: &[i64],
    unlist: Option<ManifestWrite>,
) -> Replacement {
    let base = new.segment.base;
    let mut names: Vec<PathBuf> = files(directory, base).into();
    if new.aborted.is_empty() {
        names.pop();
    }
    let flush = || Step::Flush(directory.to_owned());
    let mut steps: VecDeque<_> = unlist.map(Step::Unlist).into_iter().collect();
    if new.prepared.is_some() {
        // No power loss may leave the new segment beside the former `kraftig-purged`.
        steps.push_back(flush());
    }
    steps.extend(names.iter().map(|name| Step::Rename(marked(name, CLEANED), marked(name, SWAP))));
    // From here on, recovery completes the replacement.
    steps.push_back(flush());
    for old in &new.sources {
        // A recovery removes the old segments only up to the last batch of the new one. Later
        // ones must go in their order, or a record could outlive its tombstone.
        if old.base > base && old.base >= new.segment.summary.end {
            steps.push_back(flush());
        }
        let [records, indexes @ ..] = files(directory, old.base);
        steps.push_back(Step::MarkDeleted(records, old.size));
        steps.extend(indexes.map(Step::Remove));
    }
    let snapshot = |base: &i64| Step::Remove(directory.join(producers::snapshot_name(*base)));
    steps.extend(snapshots.iter().map(snapshot));
    steps.push_back(flush());
    steps.extend(new.sources.iter().map(|old| Step::RemoveDeleted(log_path(directory, old.base))));
    // The log is renamed first: an index without the suffix beside a log with it would be
    // mistaken for an old one.
    let mut places = names.iter().map(|name| Step::Rename(marked(name, SWAP), name.clone()));
    steps.extend(places.next());
    steps.push_back(flush());
    steps.extend(places);
    steps.push_back(flush());
    Replacement::new(base, steps)
}

impl Compacted {
    /// Returns the offsets of the segments that it replaces.
    pub fn offsets(&self) -> Range<i64> {
        let base = self.segment.base;
        base..self.sources.last().map_or(base, |source| source.end)
    }

    /// Returns the end of the last batch that has lost a tombstone or marker in this segment.
    pub fn purged_end(&self) -> Option<Offset> {
        self.purged_end
    }

    /// Returns the argument of the last successful [`prepare_purged`](Self::prepare_purged).
    pub fn prepared_purged(&self) -> Option<Purged> {
        self.prepared
    }

    /// Makes [`Log::replace`] also set [`Log::purged`] to this value, or leave it with `None`. That
    /// is durable before the replacement is. This writes and flushes a file, and needs no lock on
    /// the log.
    pub fn prepare_purged(&mut self, purged: Option<Purged>) -> Result<(), DiskError> {
        let path = self.directory.join(PREPARED);
        if self.prepared.take().is_some() {
            disk::remove(&path)?;
        }
        if let Some(purged) = purged {
            let file = disk::create(&path)?;
            file.write_at(purged::text(purged).as_bytes(), 0)?;
            file.sync()?;
        }
        self.prepared = purged;
        Ok(())
    }

    /// Removes the files of a new segment whose log was deleted.
    pub fn discard(mut self) -> Result<(), DiskError> {
        self.prepare_purged(None)?;
        NewSegment::remove(&self.directory, self.segment.base)
    }
}

impl Log {
    /// Replaces segments by a new one for all readers. Existing slices of the old segments remain
    /// readable. [`Replacement::finish`] renames the files. Returns `None` and drops the new
    /// segment if the log was truncated in the meantime, or has turned out to be damaged.
    pub fn replace(&mut self, new: Compacted) -> Result<Option<Arc<Replacement>>, LogError> {
        self.settle()?;
        let base = new.segment.base;
        let at = self.segments.partition_point(|segment| segment.base < base);
        let end = at + new.sources.len();
        let is_there = new.truncations == self.truncations()
            && new.patches == self.repairs.applied
            && self.is_compactable()
            && end < self.segments.len()
            && self.segments[at..end]
                .iter()
                .zip(&new.sources)
                .all(|(segment, old)| (segment.base, segment.size) == (old.base, old.size));
        if !is_there {
            new.discard()?;
            return Ok(None);
        }
        if let Some(purged) = new.prepared {
            let [from, to] = [PREPARED, PURGED].map(|name| self.directory.join(name));
            if let Err(error) = disk::rename(&from, &to) {
                new.discard()?;
                return Err(error.into());
            }
            self.purged = purged;
        }
        let snapshots: Vec<i64> = new.sources[1..]
            .iter()
            .map(|old| old.base)
            .filter(|base| self.producers.snapshot() != Some(*base))
            .collect();
        let next = self.segments[end].base;
        let unlist = self.unlist_later(&(base..next));
        let replacement = Arc::new(replacement(&self.directory, &new, &snapshots, unlist));
        self.transactions.replace(base..next, new.aborted);
        self.segments.replace(at..end, new.segment);
        self.replacement = Some(replacement.clone());
        Ok(Some(replacement))
    }
}
