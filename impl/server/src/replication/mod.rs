//! Replication: fetches partitions from their leaders, and reports ISR changes to the controller.

mod bounds;
mod fetcher;
mod isr;
mod session;
mod starts;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use kraftig_host::hash::HashMap;
use kraftig_host::task::spawn_in;
use kraftig_spec::types::NodeId;
use tokio::task::JoinSet;

use crate::broker::Broker;
use crate::storage::Partition;
use crate::tiering::Tiering;
use fetcher::{Bootstraps, Fetcher, Inbox, Lane, Lanes};

pub(crate) use bounds::Bound;

/// Runs all tasks of replication. Never returns.
pub(crate) async fn run(broker: Arc<Broker>, tiering: Option<Arc<Tiering>>) {
    tokio::join!(
        follow(&broker, tiering.map(Bootstraps::new)),
        isr::alter(&broker),
        isr::recheck_high_watermark(&broker),
        isr::drop_lagging(&broker)
    );
}

/// Assigns each partition to one of `num.replica.fetchers` pairs of fetchers for its leader. Each
/// fetcher has its own connection.
async fn follow(broker: &Arc<Broker>, bootstraps: Option<Arc<Bootstraps>>) {
    let mut tasks = JoinSet::new();
    let mut fetchers: HashMap<(NodeId, u64), Arc<Inbox>> = HashMap::default();
    loop {
        for partition in broker.replicas.next_to_follow().await {
            if broker.is_leaving() {
                // The controller removes this broker from all ISRs, so its fetches would only
                // burden the new leaders.
                continue;
            }
            let Some(leader) = partition.follows() else { continue };
            let place = place(&partition, broker.config.replication.fetchers);
            let inbox = fetchers.entry((leader, place)).or_insert_with(|| {
                let lanes = Arc::new(Lanes::default());
                for fetcher in Fetcher::pair(broker, leader, &lanes, bootstraps.as_ref()) {
                    spawn_in(&mut tasks, fetcher.run());
                }
                lanes.inbox(Lane::Main).clone()
            });
            inbox.add(partition);
        }
    }
}

/// Returns the index of the fetcher for a partition.
fn place(partition: &Partition, fetchers: u64) -> u64 {
    if fetchers <= 1 {
        return 0;
    }
    let mut hasher = DefaultHasher::new();
    partition.key().hash(&mut hasher);
    hasher.finish() % fetchers
}
