//! Bounds of the explored state space, and optional kinds of actions.

use crate::model::kit::set::MAX_BROKERS;
use crate::model::kit::switches::switches;

/// Maximum number of stops, and of starts. With more, an offset would not fit into a byte.
pub const MAX_EVENTS: u8 = 30;

/// The highest end offset of the metadata log within any bounds.
pub const MAX_LOG_END: i8 = i8::MAX - 1;

/// Bounds of the explored state space. Heartbeats and replays are unbounded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The number of brokers, each with a replica of the partition.
    pub brokers: u8,
    /// Maximum number of signals to stop.
    pub stops: u8,
    /// Maximum number of processes that start. The first one of each broker does not count.
    pub starts: u8,
    /// Maximum number of faults; see [`Action::is_fault`](super::Action::is_fault).
    pub faults: u8,
    /// Optional kinds of actions and variants of the model.
    pub with: Switches,
}

switches! { u16;
    /// The controller probes the listeners of brokers.
    Probes = "probes",
    /// An operator unregisters brokers.
    Unregister = "unregister",
    /// The short timers expire only if they are set, and brokers keep their names. For liveness
    /// properties.
    Timers = "timers",
    /// Brokers have `broker.self.fencing.enable=true`.
    SelfFencing = "self-fencing",
    /// The node of a broker finds that the quorum has another history of metadata.
    Contradictions = "contradictions",
    /// The cluster is new: its brokers are offline and not registered, and the partition is created
    /// later.
    Offline = "offline",
    /// Changes nothing: the model always has delays.
    Delays = "delays",
    /// Changes nothing: a broker may always lead partitions besides the one in the state.
    OtherPartitions = "other-partitions",
    /// The disk of a broker's metadata log fills up, and may have space again at any time.
    FullDisks = "full-disks",
    /// A broker reports any health at any time, and replays nothing while it is stuck. It may also
    /// find itself isolated.
    Stalls = "stalls",
    /// The controller compares logs if ISR and ELR are empty. Otherwise it waits for the last known
    /// leader, as Kafka's does.
    Comparisons = "comparisons",
}

/// Bounds that the model does not support.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BoundsError {
    /// The number of brokers is out of range.
    #[error("{0} brokers: there are 1 to {MAX_BROKERS}")]
    Brokers(u8),
    /// There are too many events of the named kind.
    #[error("{0} {1}: there are at most {MAX_EVENTS}")]
    Events(u8, &'static str),
}

impl Bounds {
    pub(super) fn check(self) -> Result<(), BoundsError> {
        if !(1..=MAX_BROKERS as u8).contains(&self.brokers) {
            return Err(BoundsError::Brokers(self.brokers));
        }
        // A real run may have many faults, and few of them write a record.
        let events = [(self.stops, "stops"), (self.starts, "starts")];
        let too_many = events.into_iter().find(|(count, _)| *count > MAX_EVENTS);
        too_many.map_or(Ok(()), |(count, name)| Err(BoundsError::Events(count, name)))
    }

    pub(super) fn has(self, switch: Switch) -> bool {
        self.with.has(switch)
    }

    /// Maximum number of changes of the metadata that a process has yet to replay, with the known
    /// bug `silence-is-refusal`. Each event causes only a few.
    pub(super) fn max_unreplayed(self) -> usize {
        let events = [self.brokers, self.stops, self.starts, self.faults].map(usize::from);
        (16 * events.iter().sum::<usize>()).min(u8::MAX.into())
    }

    /// The highest end offset of the metadata log. Each stop, start and fault leads to at most one
    /// record with an offset, so below [`MAX_LOG_END`] this only ends the search of a bug that
    /// writes records forever.
    pub(super) fn max_log_end(self) -> i8 {
        let [brokers, stops, starts, faults] =
            [self.brokers, self.stops, self.starts, self.faults].map(i32::from);
        let first_starts = if self.has(Switch::Offline) { brokers } else { 0 };
        // After a failover, each stopping broker may have another handover.
        let handovers = stops * faults;
        // Each event may end the need for a stuck broker, which is then fenced again.
        let dismissals = if self.has(Switch::Stalls) { 2 * (stops + starts + faults) } else { 0 };
        let records = first_starts + stops + starts + faults + handovers + dismissals;
        (1 + records).min(MAX_LOG_END.into()) as i8
    }
}
