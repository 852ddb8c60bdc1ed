//! Faults of the object store.

use super::Repair;
use crate::cluster::nemesis::cluster::sleep;
use crate::cluster::nemesis::fault::{Fault, nodes, seconds};
use crate::cluster::world::{StoreFault, Symptom};

const SYMPTOMS: [(Symptom, &str); 5] = [
    (Symptom::Slow, "is slow"),
    (Symptom::Failing, "refuses most requests"),
    (Symptom::Late, "completes writes after their failure"),
    (Symptom::Hanging, "does not respond"),
    (Symptom::Flipping, "flips bits of downloaded batches"),
];

pub(super) async fn failing_store(fault: &Fault) -> Option<()> {
    let (symptom, description) = SYMPTOMS[fault.number(0..SYMPTOMS.len() as u64) as usize];
    let brokers = fault.cluster.settings().brokers();
    let node = if fault.one_in(2) { Some(fault.any_of(brokers.clone())?) } else { None };
    let (bucket, store_fault) = (fault.cluster.context.bucket(), StoreFault { symptom, node });
    bucket.add_fault(store_fault);
    let _repair = Repair(|| bucket.end_fault(store_fault));
    let affected = nodes(&node.map_or(brokers, |id| vec![id]));
    fault.note(format!("the store {description} for {affected}, for {}", seconds(fault.length())));
    sleep(fault.length()).await;
    Some(())
}
