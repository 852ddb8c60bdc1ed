//! Keeps the faults within the guarantees of `docs/replication.md`, and lets them reach that limit.
//!
//! Any number of brokers may crash. Once one has lost records, fewer than `min.insync.replicas` may
//! have crashed or lost records, and a broker counts until it is in each ISR again. That is decided
//! when a fault strikes, so it holds for every plan.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use super::cluster::{Cluster, sleep};
use crate::cluster::settings::{Mode, Settings};

/// The time between two requests for the ISRs of a broker that counts.
const INTERVAL: Duration = Duration::from_millis(400);

/// What a fault may do to a broker, in ascending order of severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Harm {
    /// Its next process cannot prove a clean shutdown, and is no longer an eligible leader.
    Crash,
    /// It also loses unflushed records.
    LostRecords,
}

/// The brokers that count.
#[derive(Debug)]
pub(super) struct Guarantee {
    brokers: Vec<i32>,
    /// Maximum number of harmed brokers while one of them has lost records, if there is a limit.
    limit: Option<usize>,
    harmed: BTreeMap<i32, Harm>,
}

impl Guarantee {
    pub(super) fn new(settings: &Settings) -> Self {
        let flushes_all = settings.number("log.flush.interval.messages") == Some(1);
        let limit = if settings.mode == Mode::Beyond || flushes_all {
            None
        } else if settings.feature("eligible.leader.replicas.version") == 0 {
            Some(0)
        } else {
            Some(settings.min_insync_replicas().min(settings.replication_factor() as usize) - 1)
        };
        Self { brokers: settings.brokers(), limit, harmed: BTreeMap::new() }
    }

    /// Returns whether all these nodes may be harmed now. If so, they count.
    pub(super) fn admit(&mut self, ids: &[i32], harm: Harm) -> bool {
        let Some(limit) = self.limit else { return true };
        let mut harmed = self.harmed.clone();
        for id in ids.iter().filter(|id| self.brokers.contains(id)) {
            harmed.entry(*id).and_modify(|before| *before = harm.max(*before)).or_insert(harm);
        }
        if harmed.len() > limit && harmed.values().any(|harm| *harm == Harm::LostRecords) {
            return false;
        }
        self.harmed = harmed;
        true
    }
}

/// Removes each broker that is in all its ISRs again from the count. Runs as long as the faults.
pub(super) async fn watch_recoveries(cluster: Rc<Cluster>) {
    if cluster.guarantee.borrow().limit.is_none_or(|limit| limit == 0) {
        return;
    }
    loop {
        sleep(INTERVAL).await;
        let harmed: Vec<i32> = cluster.guarantee.borrow().harmed.keys().copied().collect();
        for id in harmed {
            let serving = || cluster.node(id).serving().filter(|_| !cluster.is_claimed(id));
            let Some(process) = serving() else { continue };
            // A broker serves only once its own metadata has its registration, so the ISRs in its
            // response are not those from before its crash.
            let Some(partitions) = cluster.operator.partitions(id).await else { continue };
            let mut own = partitions.iter().filter(|partition| partition.replicas.contains(&id));
            if own.all(|partition| partition.isr.contains(&id)) && serving() == Some(process) {
                cluster.guarantee.borrow_mut().harmed.remove(&id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_limit(limit: usize) -> Guarantee {
        Guarantee { brokers: vec![1, 2, 3], limit: Some(limit), harmed: BTreeMap::new() }
    }

    #[test]
    fn all_brokers_may_crash_while_none_has_lost_records() {
        let mut guarantee = with_limit(1);
        assert!(guarantee.admit(&[1, 2, 3], Harm::Crash));
        assert!(!guarantee.admit(&[1], Harm::LostRecords));
    }

    #[test]
    fn crashed_brokers_count_beside_one_that_has_lost_records() {
        let mut guarantee = with_limit(2);
        assert!(!guarantee.admit(&[1, 2, 3], Harm::LostRecords));
        assert!(guarantee.admit(&[1], Harm::LostRecords));
        assert!(guarantee.admit(&[1, 2], Harm::Crash));
        assert!(!guarantee.admit(&[3], Harm::Crash));
        guarantee.harmed.remove(&1);
        assert!(guarantee.admit(&[3], Harm::LostRecords));
    }

    #[test]
    fn controllers_do_not_count() {
        assert!(with_limit(0).admit(&[4, 5], Harm::LostRecords));
    }
}
