//! The trace of a broker: everything that it does, in one order.
//!
//! A trace is a text file with a JSON object in each line. It has two kinds of lines. The steps of
//! the cores are written before their effects run. Observations are written where something enters
//! or leaves the node, by code that takes no part in the decision. A replay compares the two, so it
//! detects a driver that executes an effect too early, with another content, or not at all.
//!
//! The last line of a process may be incomplete. Format 1 has only [`Line::Partition`]. Format 2
//! lacks the settings, what is removed from the logs, and the checkpoints. Format 3 lacks damage
//! and its repair. Only a broker with tiered storage writes the lines about it.

pub(crate) mod base64;
mod digest;
pub mod settings;

pub(crate) use digest::digest_fields;
pub use digest::{Digest, Digester, digest};
use serde::{Deserialize, Serialize};

use crate::{broker, coordinator, group, partition, share, transaction};

/// The current format.
pub const FORMAT: u32 = 4;

/// A line of a broker's trace.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Line {
    /// The format of the lines until the next start. It follows each start since format 2.
    Format(u32),
    /// The lifecycle of the process.
    Lifecycle(broker::trace::Line),
    /// What clients write to partitions, and what they read.
    Client(partition::client_trace::Line),
    /// The life of a coordinator.
    Coordinator(coordinator::trace::Line),
    /// Consumer groups.
    Group(group::trace::Line),
    /// Transactions.
    Transaction(transaction::trace::Line),
    /// Share partitions.
    Share(share::trace::Line),
    /// The sources of the settings, and the settings of replicas.
    Settings(settings::Line),
    /// Replication, and the starts of the node. These lines have the key `record` instead of the
    /// name of this variant, and are read as [`TraceRecord`](partition::trace::TraceRecord).
    #[serde(untagged, skip_deserializing)]
    Partition(partition::trace::TraceRecord),
}
