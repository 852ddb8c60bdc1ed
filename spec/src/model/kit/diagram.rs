//! Paths as sequence diagrams: what the lanes are, and what each step draws in them.
//!
//! The fields of a lane are in [`PathStep::lanes`]. They follow three conventions:
//!
//! * `role` is the state of a node in a word or two. If a lane has it, it is the first field.
//! * `epoch` belongs to the role if it directly follows it.
//! * A value in square brackets is a log ([`log_entries`]).

use super::explorable::{Path, PathStep};

/// A path, and what is needed to draw it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Diagram {
    /// The lanes. Those of nodes come first.
    pub lanes: Vec<Lane>,
    /// The initial state, and each step.
    pub steps: Vec<(PathStep, Drawing)>,
}

impl Diagram {
    /// Creates a diagram.
    pub fn new(lanes: Vec<Lane>, steps: Vec<(PathStep, Drawing)>) -> Self {
        Self { lanes, steps }
    }

    /// The path without its drawings.
    pub fn into_path(self) -> Path {
        Path {
            lanes: self.lanes.into_iter().map(|lane| lane.name).collect(),
            steps: self.steps.into_iter().map(|(step, _)| step).collect(),
        }
    }
}

/// A named group of fields.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lane {
    /// The name, such as `broker 1`.
    pub name: String,
    /// Whether this is a node or a client, which has a lifeline. Other lanes contain the state that
    /// belongs to no node, such as the messages in flight. No step draws in them.
    pub is_node: bool,
}

impl Lane {
    /// Creates the lane of a node or a client.
    pub fn node(name: impl Into<String>) -> Self {
        Self { name: name.into(), is_node: true }
    }

    /// Creates a lane for state that belongs to no node.
    pub fn other(name: impl Into<String>) -> Self {
        Self { name: name.into(), is_node: false }
    }
}

/// What a step draws.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Drawing {
    /// The marks, from top to bottom.
    pub marks: Vec<Mark>,
    /// Whether something fails in the step: a crash, a lost or late message, an expired session. A
    /// timeout without which the protocol makes no progress is an ordinary event.
    pub is_fault: bool,
    /// The fields of the step's messages, if the model shows them.
    pub content: String,
    /// The rules of the protocol that decide the step, as sentences, if the model names them.
    pub rules: Vec<&'static str>,
}

/// A part of a drawing. Lanes are indices.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mark {
    /// A message between two different lanes.
    Arrow(Arrow),
    /// Something that a node does by itself.
    Note {
        /// The node.
        lane: usize,
        /// A few words without a subject: `times out`.
        text: String,
    },
    /// A node crashes.
    Crash {
        /// The node.
        lane: usize,
        /// A few words without a subject: `crashes, restarts`.
        text: String,
    },
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrow {
    /// The lane of the sender.
    pub from: usize,
    /// The lane of the receiver.
    pub to: usize,
    /// The name of a request or the content of a response, in a few words. It may be empty.
    pub label: String,
    /// Whether the message is a response.
    pub is_response: bool,
    /// How far the message gets in this step.
    pub transit: Transit,
}

/// How far a message gets in a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transit {
    /// It is sent and received.
    Delivered,
    /// It is sent, and still in flight after the step.
    Sent,
    /// It was sent in an earlier step, and is received.
    Arrived,
    /// It is never received.
    Lost,
}

impl Transit {
    /// The transit of a message that is sent, and either received or lost in the same step.
    pub(crate) fn lost_if(is_lost: bool) -> Self {
        if is_lost { Self::Lost } else { Self::Delivered }
    }
}

impl Drawing {
    /// Adds a request.
    #[must_use]
    pub fn request(
        self,
        from: usize,
        to: usize,
        label: impl Into<String>,
        transit: Transit,
    ) -> Self {
        self.arrow(Arrow { from, to, label: label.into(), is_response: false, transit })
    }

    /// Adds a response.
    #[must_use]
    pub fn response(
        self,
        from: usize,
        to: usize,
        label: impl Into<String>,
        transit: Transit,
    ) -> Self {
        self.arrow(Arrow { from, to, label: label.into(), is_response: true, transit })
    }

    /// Adds something that a node does by itself.
    #[must_use]
    pub fn note(self, lane: usize, text: impl Into<String>) -> Self {
        self.with(Mark::Note { lane, text: text.into() })
    }

    /// Adds a crash, which makes the step a fault.
    #[must_use]
    pub fn crash(self, lane: usize, text: impl Into<String>) -> Self {
        self.with(Mark::Crash { lane, text: text.into() }).fault_if(true)
    }

    /// Makes the step a fault if `is_fault` is true.
    #[must_use]
    pub fn fault_if(mut self, is_fault: bool) -> Self {
        self.is_fault |= is_fault;
        self
    }

    /// With a bug, a node may send a message to itself.
    fn arrow(self, arrow: Arrow) -> Self {
        if arrow.from == arrow.to {
            return self.note(arrow.from, format!("to itself: {}", arrow.label));
        }
        self.with(Mark::Arrow(arrow))
    }

    fn with(mut self, mark: Mark) -> Self {
        self.marks.push(mark);
        self
    }
}

/// Returns whether the fields are those of a leader.
pub fn is_leader(fields: &[(&'static str, String)]) -> bool {
    fields.iter().any(|(_, value)| value == "Leader")
}

/// An entry of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogEntry<'a> {
    /// The epoch of the leader that appended the entry, if the model has epochs.
    pub epoch: Option<u32>,
    /// The entry as it is written, with its epoch: `2:v1`.
    pub text: &'a str,
    /// Whether the entry survives a power loss.
    pub is_flushed: bool,
}

/// Returns the entries of a field that is a log, such as `[1:L1 1:v1|2:L2]`. An entry may start
/// with its epoch, also as in `e2:a`, or consist of it as in `e2`. If there is a bar, the entries
/// after it are not flushed.
pub fn log_entries(value: &str) -> Option<Vec<LogEntry<'_>>> {
    let entries = value.strip_prefix('[')?.strip_suffix(']')?;
    let (flushed, unflushed) = entries.split_once('|').unwrap_or((entries, ""));
    let flushed = flushed.split_whitespace().map(|text| (text, true));
    let unflushed = unflushed.split_whitespace().map(|text| (text, false));
    let entries = flushed.chain(unflushed).map(|(text, is_flushed)| {
        let epoch = text.split_once(':').map(|(epoch, _)| epoch).or_else(|| text.strip_prefix('e'));
        let epoch = epoch.and_then(|epoch| epoch.trim_start_matches('e').parse().ok());
        LogEntry { epoch, text, is_flushed }
    });
    Some(entries.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_has_epochs_and_a_flushed_part() {
        let entries = |value: &str| -> Vec<_> {
            log_entries(value).unwrap().iter().map(|it| (it.epoch, it.is_flushed)).collect()
        };
        assert_eq!(
            entries("[1:L1 1:v1|2:L2]"),
            [(Some(1), true), (Some(1), true), (Some(2), false)]
        );
        assert_eq!(entries("[e0 e2:a]"), [(Some(0), true), (Some(2), true)]);
        assert_eq!(entries("[write1]"), [(None, true)]);
        assert_eq!(log_entries("[|]"), Some(Vec::new()));
        assert_eq!(log_entries("1+2"), None);
    }

    #[test]
    fn a_message_to_its_sender_is_a_note() {
        let drawing = Drawing::default().request(1, 1, "Fetch", Transit::Delivered);
        assert_eq!(drawing.marks, [Mark::Note { lane: 1, text: "to itself: Fetch".to_owned() }]);
    }
}
