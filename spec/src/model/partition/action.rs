//! Actions of the model, and their descriptions in reports.

use std::fmt;

/// An action. Brokers are numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "each variant explains its fields")]
pub enum Action {
    /// The controller fences a broker: its session has expired, or it requests to be fenced. A clean stop is part of a restart.
    Fence(u8),
    /// The controller unfences a broker.
    Unfence(u8),
    /// The controller elects a replica as requested.
    Elect(u8),
    /// An operator assigns these replicas, a bit for each.
    Reassign(u8),
    /// An operator cancels the reassignment in progress.
    Cancel,
    /// A broker replays the metadata to its end or, with `before`, to the state before the last change.
    Learn { by: u8, before: bool },
    /// A broker stops or crashes, registers again and replays the metadata. Its log keeps this number of records.
    Restart { by: u8, keeps: u8, cleanly: bool },
    /// A broker crashes. Its log keeps this number of records.
    Crash { by: u8, keeps: u8 },
    /// The next process of a crashed broker registers.
    Register(u8),
    /// A producer writes a record to a leader.
    Produce(u8),
    /// A broker flushes its log.
    Flush(u8),
    /// A follower fetches and receives this response. `None`: the response is lost.
    Fetch { by: u8, brings: Option<Brings> },
    /// A follower sends a fetch that will arrive late.
    DelayFetch(u8),
    /// The delayed fetch arrives.
    LateFetch,
    /// A response to a broker is delayed.
    DelayAnswer(u8),
    /// The delayed response arrives.
    LateAnswer(u8),
    /// A leader decides to add a replica to the ISR.
    Add { by: u8, who: u8 },
    /// A leader decides to remove a replica from the ISR.
    Drop { by: u8, who: u8 },
    /// A leader sends `AlterPartition` for the ISR that it decided on.
    Alter { by: u8, is_refused: bool },
    /// A leader sends `AlterPartition`, and the request is delayed.
    DelayAlter(u8),
    /// The delayed `AlterPartition` request arrives.
    LateAlter,
    /// The leader's `AlterPartition` request has timed out and can no longer arrive.
    Expire(u8),
    /// From now on, no faults occur.
    Calm,
}

impl Action {
    /// The number of faults: crashes, fenced brokers, and messages that are lost, late or refused.
    pub(in crate::model) fn faults(self) -> u8 {
        u8::from(matches!(
            self,
            Self::Fence(_)
                | Self::Restart { cleanly: false, .. }
                | Self::Crash { .. }
                | Self::Fetch { brings: None, .. }
                | Self::DelayFetch(_)
                | Self::Drop { .. }
                | Self::Alter { is_refused: true, .. }
                | Self::DelayAlter(_)
                | Self::Expire(_)
        ))
    }
}

/// The content of a response to a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Brings {
    /// The number of records.
    Records(u8),
    /// The offset where the logs diverge.
    Difference,
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |id: u8| id + 1;
        match *self {
            Self::Fence(who) => write!(f, "{} is fenced", name(who)),
            Self::Unfence(who) => write!(f, "{} is unfenced", name(who)),
            Self::Elect(who) => write!(f, "{} is elected", name(who)),
            Self::Reassign(to) => {
                write!(f, "the replicas are to be {}", super::set::Set(to).text())
            }
            Self::Cancel => f.write_str("the reassignment is cancelled"),
            Self::Learn { by, before: false } => write!(f, "{} replays the metadata", name(by)),
            Self::Learn { by, before: true } => {
                write!(f, "{} replays the metadata but for the last change", name(by))
            }
            Self::Restart { by, keeps, cleanly } => {
                let how = if cleanly { "stops" } else { "crashes" };
                write!(f, "{} {how} and starts again, {keeps} records are left", name(by))
            }
            Self::Crash { by, keeps } => {
                write!(f, "{} crashes, {keeps} records are left", name(by))
            }
            Self::Register(who) => write!(f, "{} registers", name(who)),
            Self::Produce(by) => write!(f, "{} takes a record", name(by)),
            Self::Flush(by) => write!(f, "{} flushes", name(by)),
            Self::Fetch { by, brings } => {
                write!(f, "{} fetches, ", name(by))?;
                match brings {
                    None => f.write_str("the answer is lost"),
                    Some(Brings::Records(count)) => write!(f, "gets {count} records"),
                    Some(Brings::Difference) => {
                        f.write_str("gets the offset at which the logs diverge")
                    }
                }
            }
            Self::DelayFetch(by) => write!(f, "{} fetches, which is delayed", name(by)),
            Self::LateFetch => f.write_str("the late fetch arrives"),
            Self::DelayAnswer(to) => write!(f, "an answer to {} is delayed", name(to)),
            Self::LateAnswer(to) => write!(f, "the late answer to {} arrives", name(to)),
            Self::Add { by, who } => write!(f, "{} wants {} in the ISR", name(by), name(who)),
            Self::Drop { by, who } => write!(f, "{} wants {} out of the ISR", name(by), name(who)),
            Self::Alter { by, is_refused } => {
                write!(f, "AlterPartition of {}", name(by))?;
                f.write_str(if is_refused { ", refused" } else { "" })
            }
            Self::DelayAlter(by) => write!(f, "AlterPartition of {}, which is delayed", name(by)),
            Self::LateAlter => f.write_str("the late AlterPartition arrives"),
            Self::Expire(by) => {
                write!(f, "no AlterPartition of {} is under way any more", name(by))
            }
            Self::Calm => f.write_str("nothing fails any more"),
        }
    }
}
