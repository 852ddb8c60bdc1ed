//! Follows a real run with the exported steps of the quorum's proof. The theorems then hold for the
//! run, whatever its voters, its snapshots and the length of its log are.
//!
//! This uses neither the core nor the messages, so the run may be of any implementation:
//!
//! ```text
//!  traces of kraftig ──traces.rs──┐
//!  logs of Kafka ──────kafka/─────┼─▶ steps of each node ──run.rs──▶ one order ──path.rs──▶ rules
//!  JSON lines ─────────format.rs──┘
//! ```

pub mod format;
pub mod kafka;
mod lines;
mod path;
mod records;
mod run;
mod step;
pub mod traces;

use std::path::PathBuf;

use super::{Followed, NotFollowed};
pub use path::View;
pub use run::{End, Observer, Run};
pub use step::Step;

/// Requires that the traces of all nodes are a path of the proved protocol. `traces` are files, the
/// directories of nodes, or their parents.
pub fn follow(traces: &[PathBuf]) -> Result<Followed, NotFollowed> {
    let (followed, end) = traces::read(traces)?.follow(None)?;
    end.map(|()| followed)
}
