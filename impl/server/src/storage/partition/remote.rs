//! What a download needs from a replica: where an offset is in the store, and which transactions
//! were aborted there.

use std::ops::Range;

use kraftig_log::AbortedTransaction;
use kraftig_spec::partition::{Isolation, Reader};
use kraftig_spec::tiering::Piece;
use kraftig_spec::types::Offset;
use kraftig_wire::ErrorCode;

use super::{LazyLog, Partition, State};
use crate::storage::shared::{Download, Generation, Window};

/// A download serves consumers, also on a follower.
const DOWNLOADER: Reader = Reader { isolation: Isolation::Uncommitted, may_follow: true };

/// The place of an offset in the store.
#[derive(Debug)]
pub(crate) struct Located {
    /// The piece that begins at the offset.
    pub(crate) piece: Piece,
    pub(crate) generation: Generation,
    /// The log has the markers of all transactions that begin before this offset.
    pub(crate) last_stable_offset: i64,
}

/// The next part of a log that may have abort markers.
#[derive(Debug)]
pub(crate) enum Aborts {
    /// A piece with an index of aborted transactions, or a gap.
    Remote(Piece),
    /// The local segments, and the requested transactions whose markers they have.
    Local(Vec<AbortedTransaction>),
}

impl Partition {
    /// Returns `None` unless the offset is between the log start and the local start.
    pub(crate) fn locate(&self, offset: i64) -> Result<Option<Located>, ErrorCode> {
        let mut state = self.lock();
        let generation = state.generation();
        let (log, ends) = self.log_to_read(&mut state, DOWNLOADER, None)?;
        let Some(lineage) = log.lineage().filter(|it| it.start.0 <= offset) else {
            return Ok(None);
        };
        let Some(catalog) = self.cluster.catalogs.get(self.key()) else { return Ok(None) };
        let piece = catalog.pieces(lineage, Offset(offset)).next();
        let last_stable_offset = ends.last_stable_offset.0;
        Ok(piece.map(|piece| Located { piece, generation, last_stable_offset }))
    }

    /// Returns the first part from the offset `from` on that may have the markers of transactions
    /// in `offsets`. Blocks.
    pub(crate) fn aborts_from(&self, from: i64, offsets: &Range<i64>) -> Result<Aborts, ErrorCode> {
        // No segment has this timestamp, so this finds those that the manifest does not list. Their
        // indexes of aborted transactions may be incomplete.
        self.verify_while(&|log| log.unverified_for_time(Some(i64::MAX)))?;
        let mut state = self.lock();
        let (log, _) = self.log_to_read(&mut state, DOWNLOADER, None)?;
        let catalog = self.cluster.catalogs.get(self.key());
        let (log, catalog) = log.built_mut().zip(catalog).ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        let may_abort = |piece: &Piece| piece.segment.as_ref().is_none_or(|it| it.has_aborted);
        let piece = catalog.pieces(log.lineage(), Offset(from)).find(may_abort);
        match piece {
            Some(piece) => Ok(Aborts::Remote(piece)),
            None => {
                log.aborted_from_local_start(offsets).map(Aborts::Local).map_err(|e| self.failed(e))
            }
        }
    }

    /// Stores the result of a download, and notifies the waiting readers.
    pub(crate) fn downloaded(&self, download: Download, result: Result<Option<Window>, ErrorCode>) {
        self.cluster.remote_reads.finish(download, result);
        self.wake();
    }
}

impl State {
    pub(super) fn generation(&self) -> Generation {
        (self.epoch(), self.log.as_ref().map_or(0, LazyLog::truncations))
    }
}
