//! The trace of a controller: what it receives from the quorum, what it decides, and what it
//! responds and publishes.
//!
//! A trace is a text file with one JSON object per line. A controller that becomes active writes
//! its initial metadata, and then each decision before it appends the records. Heartbeats depend on
//! [`Sessions`], which are in no record, so each decision contains the sessions that it used.
//!
//! The decisions of a process are numbered from 1, in the order of their lines
//! ([`TraceRecord::Decision`] and [`TraceRecord::Unwritable`]). Responses are traced by their
//! receivers, which do not have that number. They state how many decisions preceded the request.

use std::fmt;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

pub use super::Event as Request;
pub use super::outcomes::Outcome;
use super::{ApiError, Context, Metadata, Now, Probe, Record, Sessions, Settings, step};
use crate::coordinator;
use crate::types::{Epoch, NodeId, Offset, SnapshotId};

/// The current format. Format 2 had only activations and decisions. Format 1 also lacked open
/// transactions, and all client requests except those for topics.
pub const FORMAT: u32 = 3;

/// A line of a trace.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum TraceRecord {
    /// The first line of every trace.
    Controller {
        /// [`FORMAT`].
        format: u32,
        /// Whether the trace is complete. Writes to the disk may have failed.
        whole: bool,
    },
    /// Lines are missing at this position.
    Gap,
    /// The controller became active.
    Active(Box<Active>),
    /// A decision of the controller.
    Decision(Box<Taken>),
    /// A process starts. It writes the following kinds of lines, too.
    Start {
        /// The controller.
        node: NodeId,
        /// `broker.session.timeout.ms`.
        session_timeout_ms: i64,
    },
    /// The controller has received a notification from the quorum.
    Quorum(Notification),
    /// A step of [`coordinator`]. An output is the number of its decision.
    Step(coordinator::Event<u64>),
    /// A decision whose records cannot be appended, for example because they are too large.
    Unwritable {
        /// The event.
        asked: Box<Question>,
        /// Kafka's error code of the response.
        error: i16,
    },
    /// A probe is passed to [`Sessions::probed`].
    Probed(Probe),
    /// The end of a broker's process is passed to [`Sessions::ended`].
    Ended {
        /// The broker.
        broker: NodeId,
        /// The epoch of its registration.
        epoch: i64,
    },
    /// The trace's own clock in milliseconds. It precedes an election and the expiry of a session.
    Clock(i64),
    /// The handler of a request has received a response other than `NOT_CONTROLLER`.
    Replied {
        /// The number of decisions before the request.
        after: u64,
        /// The content of the response.
        outcomes: Vec<Outcome>,
        /// The quorum's epoch and high watermark at that time.
        high_watermark: Option<(Epoch, Offset)>,
    },
    /// A response leaves the controller, on a socket or to the broker of the same node.
    Sent {
        /// The number of decisions before the request.
        after: u64,
        /// The trace's own clock when the request arrived.
        received_ms: i64,
        /// The header and the body of the request.
        request: Stored,
        /// The header and the body of the response.
        response: Stored,
    },
    /// The node has published an image.
    Published {
        /// The offset after its last record.
        end: Offset,
        /// The [`digest`] of its snapshot. Large images have one only from time to time.
        digest: Option<u64>,
    },
}

/// What the quorum reports to the controller.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Notification {
    /// This node is the leader.
    BecameLeader {
        /// The epoch.
        epoch: Epoch,
        /// The log end offset before the epoch.
        epoch_start: Offset,
    },
    /// This node is no longer the leader.
    LostLeader,
    /// A snapshot replaces all earlier records.
    Snapshot {
        /// The snapshot.
        id: SnapshotId,
        /// Its records.
        records: Vec<Stored>,
    },
    /// Further batches are committed.
    Committed {
        /// The batches.
        batches: Vec<Batch>,
        /// The quorum's epoch and high watermark when they arrived.
        high_watermark: Option<(Epoch, Offset)>,
    },
}

/// A committed batch.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Batch {
    /// The offset of its first record.
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// The epoch of the leader that appended it.
    pub epoch: Epoch,
    /// Its records. A control batch has none.
    pub records: Vec<Stored>,
}

/// Returns a hash of records that is the same in all releases.
pub fn digest(records: &[Stored]) -> u64 {
    records.iter().fold(0, |seed, record| XxHash3_64::oneshot_with_seed(seed, &record.0))
}

/// The initial state of an active controller.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Active {
    /// The controller.
    pub node: NodeId,
    /// The epoch in which it leads.
    pub epoch: Epoch,
    /// The start offset of the epoch. Earlier records are from previous controllers.
    pub epoch_start: Offset,
    /// The end of the committed records, and the offset of the controller's first record.
    pub offset: Offset,
    /// The settings for decisions, without secrets.
    pub settings: Settings,
    /// The records of a snapshot of the metadata.
    pub image: Vec<Stored>,
    /// The offset of each broker's registration record, which a snapshot does not contain.
    pub registrations: Vec<(NodeId, Offset)>,
    /// The offset after the last record that changed features.
    pub features_end: Offset,
    /// The start offset of a transaction that the previous controller left open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transaction: Option<Offset>,
}

/// A decision.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Taken {
    /// The offset of the first record.
    pub offset: Offset,
    /// The event. `None` for the bootstrap records of a new cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub asked: Option<Question>,
    /// The records.
    pub records: Vec<Stored>,
    /// Kafka's error code, if the request was rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<i16>,
}

/// An event, and the state beside the metadata that its decision depends on.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Question {
    /// The event.
    pub request: Request,
    /// The broker sessions.
    pub sessions: Sessions,
    /// The time in milliseconds of the controller's clock.
    pub now_ms: i64,
}

impl Question {
    /// Returns the records of the decision. `is_regex` returns whether a text is a regular
    /// expression.
    pub fn decide(
        &self,
        metadata: &Metadata,
        next_offset: Offset,
        settings: &Settings,
        is_regex: &dyn Fn(&str) -> bool,
    ) -> Result<Vec<Record>, ApiError> {
        let now = Now { ms: self.now_ms, next_offset };
        // An existing cluster needs no bootstrap records, and those of a new one are in the trace
        // without an event.
        let context = Context { metadata, settings, bootstrap: &[], now, is_regex };
        Ok(step(&mut self.sessions.clone(), context, &self.request)?.records)
    }
}

/// A record in the binary format of the metadata log, or a message in that of the protocol.
#[derive(Clone, PartialEq, Eq)]
pub struct Stored(pub Vec<u8>);

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Serialize for Stored {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Stored {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = <std::borrow::Cow<'_, str>>::deserialize(deserializer)?;
        let digit =
            |byte: &u8| char::from(*byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
        let byte = |pair: &[u8]| match pair {
            [high, low] => Some(digit(high)? << 4 | digit(low)?),
            _ => None,
        };
        let bytes = text.as_bytes().chunks(2).map(byte).collect::<Option<_>>();
        bytes.map(Self).ok_or_else(|| {
            serde::de::Error::custom("bytes are written as pairs of hexadecimal digits")
        })
    }
}
