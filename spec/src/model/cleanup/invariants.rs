//! The safety properties of cleanup, each with its sentence and its check.

use super::actions::{Action, Step};
use super::log::{Values, open_transaction, read_committed};
use super::state::{Node, State};

properties! {
    /// A property of a state or of a step.
    pub enum Property;

    checks {
        /// Checks a state.
        state(state: &State),
        /// Checks a step.
        step(step: &Step<'_>),
    }

    /// Whichever electable replica leads, a read_committed consumer ends with the values of the
    /// committed records from its log start offset on.
    ReadersAgree {
        state: |state| state.electable().all(|node| !misleads_reader(state, node)),
    }

    /// No electable replica has an open transaction whose marker is committed.
    TransactionsEnd {
        state: |state| state.electable().all(|node| !has_missed_marker(state, node)),
    }

    /// No electable replica has a record whose deletion was acknowledged.
    DeletedStaysDeleted {
        state: |state| state.electable().all(|node| node.log.start >= state.history.deleted),
    }

    /// Retention and DeleteRecords remove only committed records.
    OnlyCommittedIsRemoved {
        state: |state| state.nodes.iter().all(|node| node.log.start <= state.history.committed),
    }

    /// The log of an electable replica reaches the last committed record, so it never restarts for
    /// a copy.
    ElectableIsComplete {
        state: |state| state.electable().all(|node| node.log.end >= state.history.committed),
    }

    /// A leader purges nothing while a follower that still fetches ends below its purges.
    PurgeAwaitsFollowers {
        step: |Step { before, action, after, .. }| match *action {
            Action::Compact(id) if after.purges != before.purges => {
                let fetching = after.nodes.iter().filter(|node| !node.is_absent);
                let mut ends = fetching.filter_map(|node| Some(node.reported?.end));
                ends.all(|end| end >= after.node(id).log.purged_end())
            }
            _ => true,
        },
    }

    /// A consumer that fetches visible records gets some or an error, also while their segment is
    /// verified or downloaded. The response waits for that.
    FetchHasRecords {
        step: |step| step.changed_replicas().all(Node::sends_records_or_error),
    }

    /// A consumer gets the next visible batches with records, and no empty one. If there are only
    /// empty ones, it gets the last of them.
    ConsumersAdvance {
        step: |step| step.changed_replicas().all(Node::lets_consumers_advance),
    }
}

impl Step<'_> {
    /// Iterates over the replicas whose visible batches may have changed.
    fn changed_replicas(&self) -> impl Iterator<Item = &Node> {
        let pairs = self.before.nodes.iter().zip(&self.after.nodes);
        let changed = pairs
            .filter(|(old, new)| old.high_watermark != new.high_watermark || old.log != new.log);
        changed.map(|(_, new)| new)
    }
}

/// Returns the values that a consumer reads from a replica, and those that it should read.
pub(super) fn values(state: &State, node: &Node) -> (Values, Values) {
    let history = &state.history;
    let start = history.batches.partition_point(|batch| batch.offset < node.log.start);
    (read_committed(node.log.below(history.committed)), read_committed(&history.batches[start..]))
}

/// A log that is too short violates only [`Property::ElectableIsComplete`].
pub(super) fn misleads_reader(state: &State, node: &Node) -> bool {
    let (read, expected) = values(state, node);
    node.log.end >= state.history.committed && read != expected
}

pub(super) fn has_missed_marker(state: &State, node: &Node) -> bool {
    node.log.open_transaction(state.history.committed).is_some()
        && open_transaction(None, &state.history.batches).is_none()
}
