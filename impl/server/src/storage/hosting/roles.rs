//! Logs how an image changes the roles of this broker's replicas.

use kraftig_spec::controller::{Partition, Topic};
use kraftig_spec::types::NodeId;

use crate::summary::Summary;

/// The partitions in which the role of this broker has changed.
#[derive(Default)]
pub(super) struct RoleChanges {
    leading: Summary,
    following: Summary,
    removed: Summary,
}

impl RoleChanges {
    /// Compares a partition with its previous state.
    pub(super) fn add(
        &mut self,
        topic: &str,
        before: Option<&Partition>,
        now: &Partition,
        broker: NodeId,
    ) {
        let is_here = |partition: &Partition| partition.replicas.contains(&broker);
        let leads = |partition: &Partition| partition.leader == Some(broker);
        let (was_here, led) = (before.is_some_and(is_here), before.is_some_and(leads));
        let changes = match (is_here(now), leads(now)) {
            (true, true) if !led => &mut self.leading,
            (true, false) if led || !was_here => &mut self.following,
            (false, _) if was_here => &mut self.removed,
            _ => return,
        };
        changes.add_partitions(topic, 1);
    }

    /// Adds a deleted topic.
    pub(super) fn remove(&mut self, topic: &Topic, broker: NodeId) {
        let here = topic.partitions.values().filter(|one| one.replicas.contains(&broker)).count();
        if here > 0 {
            self.removed.add_partitions(&topic.name, here);
        }
    }

    pub(super) fn log(&self) {
        for (text, changes) in [
            ("This broker now leads", &self.leading),
            ("This broker now follows the leaders of", &self.following),
            ("This broker no longer has replicas of", &self.removed),
        ] {
            if !changes.is_empty() {
                tracing::info!("{text}: {changes}");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_roles_are_logged() {
        let partition = |leader: i32, replicas: &[i32]| Partition {
            replicas: replicas.iter().copied().map(NodeId).collect(),
            directories: Vec::new(),
            isr: Vec::new(),
            removing_replicas: Vec::new(),
            adding_replicas: Vec::new(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            leader: Some(NodeId(leader)),
            recovering: false,
            leader_epoch: 0,
            partition_epoch: 0,
        };
        let changed = |before: Option<Partition>, now| {
            let mut changes = RoleChanges::default();
            changes.add("t", before.as_ref(), &now, NodeId(1));
            [changes.leading, changes.following, changes.removed].map(|one| !one.is_empty())
        };
        let (leads, follows) = (|| partition(1, &[1, 2]), || partition(2, &[1, 2]));
        let gone = || partition(2, &[2]);
        assert_eq!(changed(None, leads()), [true, false, false]);
        assert_eq!(changed(Some(leads()), leads()), [false; 3]);
        assert_eq!(changed(Some(leads()), follows()), [false, true, false]);
        assert_eq!(changed(Some(follows()), leads()), [true, false, false]);
        assert_eq!(changed(Some(gone()), follows()), [false, true, false]);
        assert_eq!(changed(Some(leads()), gone()), [false, false, true]);
        assert_eq!(changed(None, gone()), [false; 3]);
    }
}
