//! What a node does, as far as the proof is concerned. This is also a line of the published format.

use kraftig_spec::types::{Epoch, NodeId, Offset};
use serde::{Deserialize, Serialize};

/// A change of one node. A step without an epoch is in the node's present one. `end` is the offset
/// after the last record that the step is about, and `last_epoch` is the epoch of that record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "lowercase", deny_unknown_fields)]
#[expect(missing_docs, reason = "the fields mean the same in each variant")]
pub enum Step {
    /// It learns of a later epoch.
    Enter { epoch: Epoch },
    /// It enters a later epoch, and votes for itself.
    Campaign { epoch: Epoch },
    /// It has stored its vote for another node.
    Vote { epoch: Epoch, candidate: NodeId },
    /// It has won its election.
    Lead {
        /// The voters that it has counted, if that is known.
        #[serde(skip_serializing_if = "Option::is_none")]
        by: Option<Vec<NodeId>>,
    },
    /// As the leader, it adds a batch to its log.
    Append {
        end: Offset,
        /// The voters that the batch names.
        #[serde(skip_serializing_if = "Option::is_none")]
        voters: Option<Vec<NodeId>>,
    },
    /// It extends its log with batches of its leader.
    Fetch {
        /// The end of its log before this step, if that is known.
        #[serde(skip_serializing_if = "Option::is_none")]
        start: Option<Offset>,
        end: Offset,
        #[serde(skip_serializing_if = "Option::is_none")]
        last_epoch: Option<Epoch>,
    },
    /// It removes the later records.
    Truncate { end: Offset },
    /// It removes what conflicts with a snapshot, and then has all batches of that.
    Load { end: Offset, last_epoch: Epoch },
    /// It has these records on its disk.
    Flush { end: Offset },
    /// From now on, it may tell its leader that it has these records.
    Acknowledge { end: Offset },
    /// As the leader, it takes these records as committed.
    Commit {
        end: Offset,
        /// The nodes whose acknowledgements it has counted, if that is known.
        #[serde(skip_serializing_if = "Option::is_none")]
        by: Option<Vec<NodeId>>,
    },
    /// As a follower, or at a start, it takes these records as committed.
    Learn { end: Offset },
    /// It restarts with a log of this length.
    Crash { end: Offset },
}

impl Step {
    /// Returns the epoch that the node is in after this step, if the step names it.
    pub(super) fn epoch(&self) -> Option<Epoch> {
        match self {
            Self::Enter { epoch } | Self::Campaign { epoch } | Self::Vote { epoch, .. } => {
                Some(*epoch)
            }
            _ => None,
        }
    }
}
