//! What holds for the partitions after each committed batch.

use kraftig_spec::controller::{Partition, is_reassigned};
use kraftig_spec::types::NodeId;

use super::{Rule, State, ids};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::settings::Mode;

pub(super) fn check(before: &State, after: &State, mode: Mode) -> Result<(), Anomaly> {
    for (topic, index, partition) in after.image.partitions() {
        let Partition { replicas, isr, elr, leader, .. } = &**partition;
        let why = || {
            let (replicas, isr, elr) = (ids(replicas), ids(isr), ids(elr));
            format!(
                "at metadata offset {}, {}-{index} has the leader {}, the ISR {isr:?}, the ELR \
                 {elr:?} and the replicas {replicas:?}",
                after.end - 1,
                topic.name,
                leader.map_or(-1, |leader| leader.0),
            )
        };
        let is_consistent = isr.iter().chain(elr).all(|id| replicas.contains(id))
            && !elr.iter().any(|id| isr.contains(id))
            && leader.is_none_or(|leader| isr.contains(&leader));
        Rule::PartitionIsConsistent.require(is_consistent, why)?;

        // Without ELRs the last member stays in the ISR, and an only replica leads during a
        // restart.
        let may_be_offline = isr.len() == 1 && (leader.is_none() || replicas.len() == 1);
        if let Some(offline) = isr.iter().find(|id| !after.image.is_active(**id)) {
            let why = || format!("{}, but broker {offline} is fenced or shuts down", why());
            Rule::InSyncIsOnline.require(may_be_offline, why)?;
        }

        let former = before.image.topics.get(&topic.id).and_then(|it| it.partitions.get(&index));
        if let (Some(former), Some(leader), Mode::Within) = (former, leader, mode) {
            let why = || format!("{}, but was {former:?}", why());
            Rule::ElectionIsClean.require(may_lead(former, *leader), why)?;
        }
    }
    Ok(())
}

fn may_lead(partition: &Partition, id: NodeId) -> bool {
    let Partition { isr, elr, last_known_elr, .. } = partition;
    // The record that completes a reassignment adds a replica to the ISR, and may elect it.
    is_reassigned(partition) || isr.iter().chain(elr).chain(last_known_elr).any(|it| *it == id)
}
