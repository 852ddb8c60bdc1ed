//! The lifecycle of a broker process: registration, unfencing, serving and controlled shutdown
//! (KIP-631).
//!
//! [`crate::controller`] decides on the requests of brokers. The driver provides timers and
//! connections.

#[cfg(feature = "mutants")]
pub mod mutant;
pub mod properties;
pub mod trace;

#[cfg(test)]
mod tests;

use crate::controller::{Heartbeat, HeartbeatReply, Image};
use crate::types::{DirectoryId, NodeId, Offset};

/// The stage of a process in its lifecycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Stage {
    /// The process requests its registration.
    Registering,
    /// The process is registered and waits to be unfenced.
    Joining,
    /// The controller has unfenced the process. If it is fenced again, its next heartbeat unfences
    /// it.
    Serving,
    /// The process requests a controlled shutdown.
    Leaving,
    /// The process shuts down.
    Stopping,
}

/// The result of a request to the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The process is registered.
    Registered,
    /// Another process has the same id. It may be the predecessor, whose session has not expired
    /// yet.
    SameId,
    /// The controller has refused the request for another reason.
    Refused,
    /// The controller has accepted the heartbeat.
    Heartbeat(HeartbeatReply),
    /// No controller has responded before the timeout.
    Silence,
}

impl Stage {
    /// Returns the stage after a response.
    #[must_use]
    pub fn after(self, answer: Answer) -> Self {
        match (self, answer) {
            (Self::Registering, Answer::Registered) => Self::Joining,
            (Self::Registering, Answer::SameId) => Self::Registering,
            (Self::Joining, Answer::Heartbeat(reply)) if reply.is_caught_up && !reply.is_fenced => {
                Self::Serving
            }
            (Self::Leaving, Answer::Heartbeat(reply)) if !reply.should_shut_down => Self::Leaving,
            // Without the controller's permission, the process shuts down after the timeout. Its
            // session then expires.
            (Self::Registering | Self::Leaving, _) => Self::Stopping,
            (stage, _) => stage,
        }
    }

    /// Returns the heartbeat that a registered process sends in this stage.
    pub fn heartbeat(self, process: &Process) -> Heartbeat {
        Heartbeat {
            broker_id: process.id,
            broker_epoch: process.epoch,
            current_metadata_offset: process.metadata_end.plus(-1),
            want_fence: false,
            want_shut_down: self == Self::Leaving,
            offline_log_dirs: process.offline_log_dirs.clone(),
        }
    }
}

/// The state of a process that its heartbeats report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Process {
    /// The broker's id.
    pub id: NodeId,
    /// The broker epoch of the registration.
    pub epoch: i64,
    /// The end offset of the metadata that the process has applied.
    pub metadata_end: Offset,
    /// The failed log directories.
    pub offline_log_dirs: Vec<DirectoryId>,
}

/// Whether the controlled shutdown of another broker waits until this one has applied the change of
/// leaders. An immediate heartbeat then saves it up to `broker.heartbeat.interval.ms`.
pub fn is_waited_for(image: &Image, id: NodeId) -> bool {
    let mut others = image.brokers.values().filter(|broker| broker.id != id);
    others.any(|broker| broker.in_controlled_shutdown && !broker.fenced)
}

/// Returns the broker epoch that a process stores during a clean shutdown. With it, its successor
/// proves that no records were lost (KIP-966). Returns `None` if there is no epoch to store.
///
/// `found` is the epoch that the predecessor has stored, and `registered` that of the process
/// itself; -1 for none. The controller remembers the predecessor until it has registered another
/// process.
pub fn epoch_at_stop(found: i64, registered: i64) -> Option<i64> {
    Some(registered.max(found)).filter(|epoch| *epoch >= 0)
}
