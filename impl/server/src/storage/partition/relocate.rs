//! The partition's part of a move to another log directory.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use kraftig_log::copy::{LogCopy, MAX_STEP_BYTES, MoveError};
use kraftig_log::disk::DiskError;
use kraftig_spec::partition::Event;

use super::{LazyLog, Partition};
use crate::storage::directories::{LogDirectory, Offsets};

/// The result of an attempt to switch to a copy.
#[derive(Debug)]
pub(in crate::storage) enum Switch {
    /// The partition uses the copy. The directory with the old files remains to be removed.
    Done(Option<PathBuf>),
    /// The log has changed too much since the last step, or is gone.
    NotYet,
}

impl Partition {
    /// Copies up to `max_bytes` without the lock. Returns their number, and whether they were the
    /// last ones. Blocks.
    pub(in crate::storage) fn copy_more(
        &self,
        copy: &mut LogCopy,
        max_bytes: u32,
    ) -> Result<(usize, bool), DiskError> {
        let (truncations, step) = {
            let mut state = self.lock();
            let Ok(log) = self.log(&mut state.log) else { return Ok((0, false)) };
            (log.truncations(), log.copy_step(copy, max_bytes)?)
        };
        let progress = (step.size(), step.is_last());
        match copy.run(&step) {
            Err(error)
                if error.source.kind() == ErrorKind::UnexpectedEof
                    && self.truncations() != Some(truncations) =>
            {
                Ok((0, false))
            }
            result => result.map(|()| progress),
        }
    }

    pub(in crate::storage) fn truncations(&self) -> Option<u64> {
        self.lock().log.as_ref().map(LazyLog::truncations)
    }

    /// Returns the number of truncations, and the offsets for the checkpoints of the target.
    pub(in crate::storage) fn plan_switch(&self) -> Option<(u64, Offsets)> {
        self.with_log(|log, high_watermark| {
            let (start, flushed) = (log.log_start(), log.end_offset());
            (log.truncations(), Offsets { start, high_watermark, flushed })
        })
    }

    /// Switches to `copy`, which is in `target`. The checkpoints of `target` must have the offsets
    /// of the [plan](Self::plan_switch) with these `truncations`. Requests for the partition wait
    /// while the last records are copied and the directories are renamed. Blocks.
    pub(in crate::storage) fn switch_to(
        &self,
        copy: &mut LogCopy,
        target: &Arc<LogDirectory>,
        truncations: u64,
    ) -> Result<Switch, MoveError> {
        let mut guard = self.lock();
        let state = &mut *guard;
        let Ok(log) = self.log(&mut state.log) else { return Ok(Switch::NotYet) };
        if log.truncations() != truncations || log.bytes_to_copy(copy) > MAX_STEP_BYTES.into() {
            return Ok(Switch::NotYet);
        }
        // The caller decides which of the two directories an error concerns.
        let moved = state.change_traced_log(self, |log, traced| {
            let moved = log.move_to(copy);
            match &moved {
                Ok(_) => self.directory.set(target),
                // Under the lock, so that no record is appended that the copy lacks.
                Err(MoveError::Interrupted(error)) => self.directory.take_offline(error),
                Err(MoveError::NotMoved(_)) => {}
            }
            if let Some(traced) = traced {
                traced.moved(log.truncations(), moved.is_ok().then_some(target.id));
            }
            Ok(moved)
        });
        let Ok(moved) = moved else { return Ok(Switch::NotYet) };
        let old = moved?;
        state.step(self, Event::Grown);
        Ok(Switch::Done(old))
    }
}
