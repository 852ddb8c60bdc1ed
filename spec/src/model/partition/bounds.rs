//! Bounds of the explored state space, and optional kinds of actions.

use super::records::LONGEST;
use crate::model::kit::set::BROKERS;
use crate::model::kit::switches::switches;

/// Bounds of the explored state space. Leader epochs, crashes, and changes of the ISR and of the
/// metadata are unbounded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of brokers, each with a replica.
    pub brokers: u8,
    /// Maximum number of records in a log.
    pub length: u8,
    /// `min.insync.replicas`.
    pub min_isr: u8,
    /// The records that restarts may lose.
    pub faults: Faults,
    /// Optional kinds of actions and variants of the model.
    pub with: Switches,
    /// Maximum number of leader epochs. `None`: unbounded, and only the order of epochs is part of
    /// the state.
    pub epochs: Option<u8>,
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of brokers is out of range.
    #[error("{0} brokers: there are 1 to {BROKERS}")]
    Brokers(u8),
    /// The length of logs is out of range.
    #[error("logs of {0} records: they have at most {LONGEST}")]
    Length(u8),
    /// `min.insync.replicas` is out of range.
    #[error("min.insync.replicas of {0}: it is at least 1 and at most the number of brokers")]
    MinIsr(u8),
    /// The number of leader epochs is out of range.
    #[error("{0} leader epochs: there are 1 to 100")]
    Epochs(u8),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        let Self { brokers, length, min_isr, epochs, .. } = self;
        if !(1..=BROKERS as u8).contains(&brokers) {
            return Err(BoundsError::Brokers(brokers));
        }
        if usize::from(length) > LONGEST {
            return Err(BoundsError::Length(length));
        }
        if !(1..=brokers).contains(&min_isr) {
            return Err(BoundsError::MinIsr(min_isr));
        }
        match epochs {
            Some(epochs) if !(1..=100).contains(&epochs) => Err(BoundsError::Epochs(epochs)),
            _ => Ok(()),
        }
    }

    pub(super) fn has(self, switch: Switch) -> bool {
        self.with.has(switch)
    }

    /// Whether the brokers take part in comparisons of logs.
    pub(super) fn compares_logs(self) -> bool {
        use Switch::{ComparisonTimeout, Comparisons, LateReports, OldReports};
        [Comparisons, ComparisonTimeout, LateReports, OldReports].into_iter().any(|it| self.has(it))
    }
}

/// The records that restarts may lose. An affected broker counts until it is in the ISR again;
/// `min` is `min.insync.replicas`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Faults {
    /// None: processes are killed any number of times, but no machine loses power.
    Kills,
    /// Any records, but fewer than `min` brokers at a time were killed or lost power.
    Unclean,
    /// Any records, but fewer than `min` brokers at a time have lost some. Processes are killed any
    /// number of times.
    Lossy,
    /// Any records, on any number of brokers.
    Any,
}

impl Faults {
    /// All variants.
    pub const ALL: [Self; 4] = [Self::Kills, Self::Unclean, Self::Lossy, Self::Any];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kills => "kills",
            Self::Unclean => "unclean",
            Self::Lossy => "lossy",
            Self::Any => "any",
        }
    }
}

/// The name on the command line.
impl serde::Serialize for Faults {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

switches! { u32;
    /// Any member of the ISR can become the leader at any time.
    Elections = "elections",
    /// Brokers can stop cleanly and restart.
    Stops = "stops",
    /// Replicas are reassigned, and reassignments cancelled, as long as enough replicas remain in
    /// sync.
    Reassignments = "reassignments",
    /// Like `reassignments`, but fewer than `min.insync.replicas` may remain in sync.
    SmallReassignments = "small-reassignments",
    /// A fetch can be delayed.
    LateFetch = "late-fetch",
    /// An `AlterPartition` request can be delayed or duplicated.
    LateAlter = "late-alter",
    /// The response to a fetch or to an `AlterPartition` request can be delayed.
    LateAnswers = "late-answers",
    /// A broker whose process was killed while its machine kept running registers as cleanly
    /// stopped.
    SameBoot = "same-boot",
    /// Followers fetch from the end of their flushed records, and leaders count only these
    /// (`flush.messages=1`).
    Flushes = "flushes",
    /// Disables eligible leader replicas.
    NoElr = "no-elr",
    /// No leader is elected while ISR and ELR are empty.
    NoLastKnown = "no-last-known",
    /// A long form: a crash, the next registration and the first replay are three steps.
    Restarts = "restarts",
    /// A long form: the state contains the fenced brokers.
    Fencing = "fencing",
    /// A long form: a broker may also replay only up to the state before the last change.
    Replays = "replays",
    /// A long form: former leaders and their followers keep their whole state.
    Formers = "formers",
    /// From some time on, no faults occur. For liveness properties.
    Heals = "heals",
    /// The controller compares the logs of the former candidates if ISR and ELR are empty.
    Comparisons = "comparisons",
    /// Like `comparisons`, but the wait for the former candidates can time out.
    ComparisonTimeout = "comparison-timeout",
    /// Like `comparisons`, and the report of a log can be delayed.
    LateReports = "late-reports",
    /// A long form of `comparisons`: stored reports remain after their leader epoch, until the
    /// controller discards them.
    OldReports = "old-reports",
}
