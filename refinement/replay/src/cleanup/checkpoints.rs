//! Checks the offsets in the checkpoint files against those of their replicas.

use std::collections::HashMap;

use kraftig_spec::partition::client_trace::{Partition, Topic};
use kraftig_spec::partition::trace::{Checkpoint, CheckpointEntry, CheckpointKind, TraceRecord};
use kraftig_spec::partition::{Effect, Event};
use kraftig_spec::types::Offset;

use super::{Rule, Watched};
use crate::Deviation;
use crate::partition::{Replicas, Running};

/// The recovery point of a replica. A start does not read the records below it, so it must not
/// cover those that replace truncated ones.
#[derive(Default)]
pub(super) struct RecoveryPoint {
    /// Its value in the file, if this process has changed it.
    written: Option<Offset>,
    /// The offset of the last truncation or restart, until the next append.
    truncated_to: Option<Offset>,
}

impl RecoveryPoint {
    pub(super) fn observe(
        &mut self,
        running: &Running,
        record: &TraceRecord,
    ) -> Result<(), Deviation> {
        match record {
            TraceRecord::Moved { .. } => self.written = None,
            TraceRecord::Step(step) if step.event == Event::NotAppended => self.truncated_to = None,
            TraceRecord::Step(step) => {
                for effect in &step.effects {
                    match effect {
                        Effect::Truncate(to)
                        | Effect::Restart(to)
                        | Effect::Bootstrap { start: to, .. } => self.truncated_to = Some(*to),
                        Effect::Append => self.check_lowered(running)?,
                        _ => {}
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn check_lowered(&mut self, running: &Running) -> Result<(), Deviation> {
        let (Some(to), Some(written), Some(log)) =
            (self.truncated_to.take(), self.written, &running.log)
        else {
            return Ok(());
        };
        Rule::CheckpointIsTrue.require(written <= to.max(log.flushed), || {
            format!("it appends after a truncation to {to}, and its recovery point is {written}")
        })
    }
}

/// Checks a write of a file. `numbers` has the numbers of the `watched` replicas by their names.
pub(super) fn check(
    replicas: &Replicas,
    checkpoint: &Checkpoint,
    numbers: &HashMap<Partition, Vec<u64>>,
    watched: &mut HashMap<u64, Watched>,
) -> Result<(), Deviation> {
    let Checkpoint { directory, kind, entries, has_failed } = checkpoint;
    let has_recovery_points = *kind == CheckpointKind::RecoveryPoint;
    if *has_failed && has_recovery_points {
        for one in watched.values_mut().filter(|it| it.directory == *directory) {
            one.recovery_point.written = None;
        }
    }
    for entry in entries {
        let name = (Topic::Name(entry.topic.clone()), entry.partition);
        let (mut reached, mut has_log) = (Offset::ZERO, false);
        for number in numbers.get(&name).into_iter().flatten() {
            let Some(one) = watched.get_mut(number).filter(|it| it.directory == *directory) else {
                continue;
            };
            has_log |= replicas.log_owner(one.key) == Some(*number);
            reached = reached.max(match kind {
                CheckpointKind::RecoveryPoint => one.reached.flushed,
                CheckpointKind::LogStart => one.reached.start,
                CheckpointKind::HighWatermark => one.reached.high_watermark,
            });
            if has_recovery_points {
                one.recovery_point.written = Some(entry.offset);
            }
        }
        check_entry(*kind, entry, has_log.then_some(reached))?;
    }
    Ok(())
}

/// `reached` is the highest such offset of the replica, if its log is in this directory.
fn check_entry(
    kind: CheckpointKind,
    entry: &CheckpointEntry,
    reached: Option<Offset>,
) -> Result<(), Deviation> {
    let CheckpointEntry { topic, partition, before, offset } = entry;
    match reached {
        _ if *offset == Offset::ZERO => {}
        // It is about to move here, or to be taken back as a stray.
        None => Rule::CheckpointIsTrue.excused("the log is not in this directory yet"),
        Some(reached) if reached < *offset && offset < before => {
            Rule::CheckpointIsTrue.excused("the offset of a former process is lowered");
        }
        Some(reached) => Rule::CheckpointIsTrue.require(*offset <= reached, || {
            format!("{topic}-{partition}: {kind:?} is {offset}, and it has reached {reached}")
        })?,
    }
    Ok(())
}
