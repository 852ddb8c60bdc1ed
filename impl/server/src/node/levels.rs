//! Checks at startup whether a controller supports the feature levels in its metadata log, before
//! it takes part in an election, and logs when it does not.

use kraftig_spec::controller::{Metadata, activate};

use super::NodeError;
use super::stored_metadata::visit;
use crate::config::Config;
use crate::controller::{ControllerFailure, DecisionOptions};
use crate::quorum::{QuorumError, QuorumHandle, Recovered};

/// The types of the records that determine the feature levels: `FeatureLevelRecord`, and the begin,
/// end and abort of a transaction.
const OF_LEVELS: [i16; 4] = [12, 23, 24, 25];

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
    // The feature levels are the first records of a snapshot.
    visit(recovered, &mut |record| record.replay_if(&OF_LEVELS, &mut levels))?;
    Ok(levels)
}
