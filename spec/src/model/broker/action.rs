//! Actions of the model, and their descriptions in reports.

use std::fmt;

use super::world::{Late, Process};

/// An action. Brokers and machines are numbers; processes are named by their machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "each variant explains its fields")]
pub enum Action {
    /// A process starts.
    Start(u8),
    /// The process on a machine ends, if one runs there, and the next one registers.
    Restart { by: u8, cleanly: bool },
    /// A process sends a request to the controller. `is_answered`: whether the response arrives.
    Ask { by: u8, what: Request, is_answered: bool },
    /// A process sends a request that will arrive late, possibly more than once.
    Delay { by: u8, what: Request },
    /// A delayed request arrives. Its response is ignored.
    Late(Request),
    /// A process replays all metadata.
    Replay(u8),
    /// A process receives a signal to stop.
    Stop(u8),
    /// A process that waits for permission to stop times out without a response from a controller.
    GiveUp(u8),
    /// A process crashes.
    Crash(u8),
    /// A broker's session expires.
    Expire(u8),
    /// The active controller tries to connect to a broker.
    Probe { id: u8, finding: Finding },
    /// An operator unregisters a broker.
    Unregister(u8),
    /// The active controller fails, and another one takes over.
    Failover,
    /// A replica has caught up, and the leader adds it to the ISR.
    Join(u8),
    /// Another member of the ISR is elected as the leader.
    Elect(u8),
    /// From now on, no faults occur.
    Calm,
}

impl Action {
    /// The number of faults: crashes, expired sessions, failed controllers, and messages that are lost or late.
    pub(in crate::model) fn faults(self) -> u8 {
        u8::from(matches!(
            self,
            Self::Restart { cleanly: false, .. }
                | Self::Ask { is_answered: false, .. }
                | Self::Delay { .. }
                | Self::GiveUp(_)
                | Self::Crash(_)
                | Self::Expire(_)
                | Self::Failover
        ))
    }
}

/// The result of a probe of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Finding {
    /// The broker's listener refuses connections after it has accepted one, and its connection to
    /// the controller is closed.
    Refused,
    /// The broker's listener refuses connections, but its connection to the controller is open.
    RefusedWhileConnected,
    /// Like `Refused`, but a heartbeat has arrived since.
    RefusedBefore,
    /// Like `Refused`, but for the broker's former process.
    FormerRefused,
    /// The broker's listener does not respond.
    NoAnswer,
    /// Like `Refused`, but the address has never accepted a probe: it is for clients elsewhere.
    NeverAccepted,
    /// Like `Refused`, but the address has accepted its first probe only after this one began.
    AcceptedLater,
    /// Like `Refused`, but the address has accepted a probe only for the broker's former process.
    FormerAccepted,
    /// Like `Refused`, but another broker has the same address.
    SharedAddress,
}

impl Finding {
    pub(super) const ALL: [Self; 9] = [
        Self::Refused,
        Self::RefusedWhileConnected,
        Self::RefusedBefore,
        Self::FormerRefused,
        Self::NoAnswer,
        Self::NeverAccepted,
        Self::AcceptedLater,
        Self::FormerAccepted,
        Self::SharedAddress,
    ];

    fn text(self) -> &'static str {
        match self {
            Self::Refused => "refuses connections",
            Self::RefusedWhileConnected => "refuses connections, and has one to the controller",
            Self::RefusedBefore => "refused connections before its last heartbeat",
            Self::FormerRefused => "has a former process that refuses connections",
            Self::NoAnswer => "does not answer a probe",
            Self::NeverAccepted => "runs, but its address has refused every probe",
            Self::AcceptedLater => "refused a probe before its listener was open",
            Self::FormerAccepted => {
                "runs, but its address has accepted only for its former process"
            }
            Self::SharedAddress => {
                "runs, but an address that it shares with another broker refuses"
            }
        }
    }
}

/// The kind of a request to the controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Request {
    /// Registers the process.
    Registration,
    /// A heartbeat of a process that wants to serve.
    Heartbeat,
    /// A heartbeat of a process that wants to stop.
    Leave,
}

impl Request {
    pub(super) fn of(late: Late) -> Self {
        match late {
            Late::Registration { .. } => Self::Registration,
            Late::Heartbeat { stops: false, .. } => Self::Heartbeat,
            Late::Heartbeat { stops: true, .. } => Self::Leave,
        }
    }

    fn text(self) -> &'static str {
        match self {
            Self::Registration => "registers",
            Self::Heartbeat => "sends a heartbeat",
            Self::Leave => "asks whether it may stop",
        }
    }
}

/// The name of a machine: the number of its broker, or a letter for the rival.
pub(super) fn machine(machine: u8, brokers: u8) -> String {
    if machine < brokers { (machine + 1).to_string() } else { "1b".to_owned() }
}

pub(super) fn process(process: Process, brokers: u8) -> String {
    machine(process.machine, brokers)
}

/// An action in a cluster with this number of brokers, for display.
pub(super) struct Named(pub(super) Action, pub(super) u8);

impl fmt::Display for Named {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(action, brokers) = self;
        let name = |at: u8| machine(at, *brokers);
        match *action {
            Action::Start(by) => write!(f, "{} starts", name(by)),
            Action::Restart { by, cleanly } => {
                let how = if cleanly { "stops" } else { "crashes" };
                write!(f, "{} {how}, and its next process registers", name(by))
            }
            Action::Ask { by, what, is_answered } => {
                write!(f, "{} {}", name(by), what.text())?;
                f.write_str(if is_answered { "" } else { ", the answer is lost" })
            }
            Action::Delay { by, what } => {
                write!(f, "{} {}, which is delayed", name(by), what.text())
            }
            Action::Late(what) => {
                let what = match what {
                    Request::Registration => "registration",
                    Request::Heartbeat => "heartbeat",
                    Request::Leave => "wish to stop",
                };
                write!(f, "the late {what} arrives")
            }
            Action::Replay(by) => write!(f, "{} replays the metadata", name(by)),
            Action::Stop(by) => write!(f, "{} is asked to stop", name(by)),
            Action::GiveUp(by) => write!(f, "{} hears nothing, and stops", name(by)),
            Action::Crash(by) => write!(f, "{} crashes", name(by)),
            Action::Expire(id) => write!(f, "the session of {} is over", id + 1),
            Action::Probe { id, finding } => write!(f, "{} {}", id + 1, finding.text()),
            Action::Unregister(id) => write!(f, "{} is unregistered", id + 1),
            Action::Failover => f.write_str("another controller becomes active"),
            Action::Join(id) => write!(f, "{} joins the ISR", id + 1),
            Action::Elect(id) => write!(f, "{} is elected", id + 1),
            Action::Calm => f.write_str("nothing fails any more"),
        }
    }
}
