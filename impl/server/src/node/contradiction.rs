//! Whether the other nodes have contradicted this node's metadata. That lasts until it stops.

use std::future::pending;

use crate::quorum::{QuorumHandle, QuorumStatus, Trouble};

fn shows_contradiction(status: &QuorumStatus) -> bool {
    status.trouble == Some(Trouble::Contradicted)
}

pub(super) fn is_contradicted(quorum: &QuorumHandle) -> bool {
    shows_contradiction(&quorum.status())
}

/// Waits until the node is contradicted.
pub(super) async fn contradicted(quorum: &QuorumHandle) {
    let mut status = quorum.watch();
    let has_stopped = status.wait_for(shows_contradiction).await.is_err();
    if has_stopped {
        pending::<()>().await;
    }
}
