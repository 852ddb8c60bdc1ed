//! Checks at startup whether a controller supports the feature levels in its metadata log, before
//! it takes part in an election, and logs when it does not.

use kraftig_spec::controller::{Metadata, activate};
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::record_frame::metadata_record_kind;

use super::NodeError;
use crate::config::Config;
use crate::controller::{ControllerFailure, DecisionOptions, records};
use crate::quorum::{QuorumError, QuorumHandle, Recovered};

/// The types of the records that determine the feature levels: `FeatureLevelRecord`, and the begin,
/// end and abort of a transaction.
const OF_LEVELS: [i16; 4] = [12, 23, 24, 25];
/// Maximum size of the frame, which contains the record type.
const MAX_FRAME_BYTES: usize = 16;

/// Returns why this node cannot lead with the feature levels in its log. With other voters it can
/// still follow. For the only voter it is an error: it would be elected and then fail.
pub(super) fn check_levels(
    config: &Config,
    recovered: &mut Recovered,
    decisions: &DecisionOptions,
) -> Result<Option<String>, NodeError> {
    if !config.roles.controller {
        return Ok(None);
    }
    let levels = levels(recovered)?;
    let Err(obstacle) = activate(&levels, &decisions.bootstrap, &decisions.settings) else {
        return Ok(None);
    };
    match &recovered.voters().voters[..] {
        [voter] if voter.replica.id == config.node_id => {
            Err(ControllerFailure::from(obstacle).into())
        }
        _ => Ok(Some(obstacle.to_string())),
    }
}

/// Logs each reason why this controller cannot lead once, until the node stops.
pub(super) async fn report_obstacles(quorum: QuorumHandle) {
    let mut obstacle = quorum.obstacle();
    let mut reported = None;
    loop {
        let now = obstacle.borrow_and_update().clone();
        match &now {
            _ if now == reported => {}
            Some(why) => tracing::error!("This controller votes, but does not lead: {why}"),
            None => tracing::info!("This controller can lead again"),
        }
        reported = now;
        if obstacle.changed().await.is_err() {
            return;
        }
    }
}

/// Returns the feature levels in the snapshot and the log.
fn levels(recovered: &mut Recovered) -> Result<Metadata, QuorumError> {
    let mut levels = Metadata::default();
    let mut from = Offset::ZERO;
    if let Some((id, file)) = recovered.snapshot()? {
        from = id.end;
        let (_, batches) = file.contents()?;
        'snapshot: for batch in batches {
            for record in &batch? {
                let value = record.ok().and_then(|record| record.value);
                // The feature levels are the first records of a snapshot.
                if !replay(&mut levels, value.unwrap_or_default(), from.plus(-1), id.epoch) {
                    break 'snapshot;
                }
            }
        }
    }
    loop {
        let batches = recovered.batches(from)?;
        let Some(last) = batches.last() else { return Ok(levels) };
        from = last.last_offset.plus(1);
        for batch in &batches {
            for (index, value) in batch.records.iter().flatten().enumerate() {
                replay(&mut levels, value, batch.base_offset.plus(index as i64), batch.epoch);
            }
        }
    }
}

/// Replays a record if it concerns feature levels, and returns whether it does. Errors are ignored
/// here. They are reported when the record is committed.
fn replay(levels: &mut Metadata, value: &[u8], offset: Offset, epoch: Epoch) -> bool {
    let kind = metadata_record_kind(&value[..value.len().min(MAX_FRAME_BYTES)]);
    let is_of_levels = kind.is_ok_and(|(key, _)| OF_LEVELS.contains(&key));
    if is_of_levels && let Ok(record) = records::decode(value) {
        let _ = levels.replay(&record, offset, epoch);
    }
    is_of_levels
}
