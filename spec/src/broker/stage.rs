//! A coarse view of the lifecycle without logs, timers and metadata. It has no rules of its own,
//! but runs [`step`].

use super::event::{Event, HeartbeatResult, RegistrationResult};
use super::state::{Exchange, Metadata, Phase, State};
use super::step;
use crate::controller::{Heartbeat, HeartbeatReply};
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
    /// Returns the stage of a process in a phase.
    pub fn of(phase: Phase) -> Self {
        match phase {
            Phase::New | Phase::Starting | Phase::Registering => Self::Registering,
            Phase::CatchingUp | Phase::Fenced => Self::Joining,
            Phase::Unfenced | Phase::Serving => Self::Serving,
            Phase::ControlledShutdown => Self::Leaving,
            Phase::Flushing | Phase::Exited => Self::Stopping,
        }
    }

    /// Returns the stage after a response.
    #[must_use]
    pub fn after(self, answer: Answer) -> Self {
        let event = if self == Self::Registering {
            Event::Registration(match answer {
                Answer::Registered => RegistrationResult::Registered(0),
                Answer::SameId => RegistrationResult::DuplicateId,
                Answer::Refused | Answer::Heartbeat(_) => RegistrationResult::Refused,
                Answer::Silence => RegistrationResult::NoResponse,
            })
        } else {
            Event::Heartbeat(match answer {
                Answer::Heartbeat(reply) => HeartbeatResult::Accepted(reply),
                Answer::Registered | Answer::SameId | Answer::Refused => HeartbeatResult::Refused,
                Answer::Silence => HeartbeatResult::NoResponse,
            })
        };
        let mut state = self.awaiting_response(NodeId(0));
        step(&mut state, event);
        Self::of(state.phase)
    }

    /// Returns the heartbeat that a registered process sends in this stage.
    pub fn heartbeat(self, process: &Process) -> Heartbeat {
        let state = State {
            epoch: process.epoch,
            metadata: Metadata { end: process.metadata_end, ..Metadata::default() },
            failed_directories: process.offline_log_dirs.clone(),
            ..self.awaiting_response(process.id)
        };
        state.heartbeat_request()
    }

    /// Returns a process in this stage that has sent its request.
    fn awaiting_response(self, id: NodeId) -> State {
        let phase = match self {
            Self::Registering => Phase::Registering,
            Self::Joining => Phase::Fenced,
            Self::Serving => Phase::Serving,
            Self::Leaving => Phase::ControlledShutdown,
            Self::Stopping => Phase::Flushing,
        };
        let (registration, heartbeat) = (Exchange::Pending, Exchange::Pending);
        State { phase, registration, heartbeat, ..State::new(id, true) }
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
