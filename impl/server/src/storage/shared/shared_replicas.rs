//! Shares equal replication states in memory.
//!
//! Without records, the state of a replica follows from its metadata and from the broker epochs of
//! its followers. Many partitions have the same.

use std::sync::{Arc, Mutex};

use kraftig_host::hash::HashSet;
use kraftig_host::sync::lock;
use kraftig_spec::partition::Replica;

/// Minimum value of `prune_at`.
const MIN_PRUNE_AT: usize = 64;

/// The distinct states of the replicas without records.
#[derive(Debug, Default)]
pub(in crate::storage) struct SharedReplicas(Mutex<States>);

#[derive(Debug, Default)]
struct States {
    all: HashSet<Arc<Replica>>,
    /// The size of `all` at which the states that no partition has are removed.
    prune_at: usize,
}

impl SharedReplicas {
    /// Calls `change` with a copy of `replica`, and replaces `replica` by the shared result.
    pub(in crate::storage) fn update<T>(
        &self,
        replica: &mut Arc<Replica>,
        change: impl FnOnce(&mut Replica) -> T,
    ) -> T {
        let mut copy = Replica::clone(replica);
        let result = change(&mut copy);
        if copy != **replica {
            *replica = self.share(copy);
        }
        result
    }

    /// Returns the shared state that is equal to `replica`.
    fn share(&self, replica: Replica) -> Arc<Replica> {
        let mut states = lock(&self.0);
        if let Some(shared) = states.all.get(&replica) {
            return shared.clone();
        }
        if states.all.len() >= states.prune_at {
            states.all.retain(|state| Arc::strong_count(state) > 1);
            states.prune_at = (2 * states.all.len()).max(MIN_PRUNE_AT);
        }
        let shared = Arc::new(replica);
        states.all.insert(shared.clone());
        shared
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::types::{NodeId, Offset};

    use super::*;

    fn replica(id: i32) -> Replica {
        Replica::new(NodeId(id), Offset::ZERO)
    }

    #[test]
    fn a_change_affects_one_partition_and_its_result_is_shared() {
        let shared = SharedReplicas::default();
        let [mut first, mut second] = [1, 1].map(|id| shared.share(replica(id)));
        assert!(Arc::ptr_eq(&first, &second));
        shared.update(&mut first, |state| *state = replica(2));
        assert_eq!((first.id(), second.id()), (NodeId(2), NodeId(1)));
        shared.update(&mut second, |state| *state = replica(2));
        assert!(Arc::ptr_eq(&first, &second));
    }

    #[test]
    fn unused_states_are_removed() {
        let shared = SharedReplicas::default();
        let used = shared.share(replica(0));
        for id in 1..1000 {
            shared.share(replica(id));
        }
        assert!(lock(&shared.0).all.len() <= MIN_PRUNE_AT);
        assert!(Arc::ptr_eq(&used, &shared.share(replica(0))));
    }
}
