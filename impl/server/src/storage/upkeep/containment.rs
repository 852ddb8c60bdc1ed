//! Repeats the decisions about damaged replicas.

use std::sync::{Arc, Weak};
use std::time::Duration;

use kraftig_host::task::spawn_blocking;
use tokio::time::sleep;

use super::Partitions;
use crate::storage::shared::Cluster;

/// Interval of the decisions about a damaged replica. A log that grows again causes none by itself.
const DECISION_INTERVAL: Duration = Duration::from_millis(500);

pub(in crate::storage) fn decide_all(partitions: &dyn Partitions, cluster: &Cluster) {
    let keys = cluster.damages.keys(|_| true).into_iter();
    keys.filter_map(|key| partitions.get(key)).for_each(|partition| partition.decide_containment());
}

/// Runs until the shutdown, which closes the verifier first.
pub(in crate::storage) async fn keep_containing(
    partitions: Weak<dyn Partitions>,
    cluster: Arc<Cluster>,
) {
    loop {
        if cluster.damages.keys(|_| true).is_empty() {
            cluster.damages.more.notified().await;
        } else {
            sleep(DECISION_INTERVAL).await;
        }
        let running = partitions.upgrade().filter(|_| !cluster.verifier.is_closed());
        let (Some(partitions), cluster) = (running, cluster.clone()) else { return };
        // An error is a panic, which has been logged.
        let _ = spawn_blocking(move || decide_all(&*partitions, &cluster)).await;
    }
}
