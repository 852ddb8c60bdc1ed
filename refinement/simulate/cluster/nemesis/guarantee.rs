//! Keeps the faults within the guarantees of `docs/protocols/partition.md`, and lets them reach
//! that limit.
//!
//! Any number of brokers may crash. Fewer than `min.insync.replicas` may have lost records, with
//! their power or with a disk, and a broker counts until it is in each ISR again. That is decided
//! when a fault strikes, so it holds for every plan.
//!
//! Each broker and each partition is damaged by at most one fault, while no broker counts. No disk
//! is replaced afterwards, because it may have the only intact copy.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use super::cluster::{Cluster, sleep};
use super::damage::Cost;
use crate::cluster::settings::{Mode, Settings};
use crate::cluster::workloads::Workload;

/// The time between two requests for the ISRs of a broker that counts.
const INTERVAL: Duration = Duration::from_millis(400);

/// The brokers that count.
#[derive(Debug)]
pub struct Guarantee {
    /// The brokers for which a power loss counts.
    pub at_risk: Vec<i32>,
    /// The brokers that may get a new disk.
    pub replaceable: Vec<i32>,
    /// Maximum number of brokers that have lost records.
    pub limit: usize,
    pub harmed: BTreeSet<i32>,
    /// The brokers with a damaged file, and the names of these replicas.
    pub damaged: Vec<(i32, String)>,
    /// The broker whose damage may cost it records at any later start. It counts until the end.
    pub unreliable: Option<i32>,
}

impl Guarantee {
    pub(super) fn new(settings: &Settings) -> Self {
        let limit = if settings.feature("eligible.leader.replicas.version") == 0 {
            0
        } else {
            settings.min_insync_replicas().min(settings.replication_factor() as usize) - 1
        };
        let flushes_all = settings.number("log.flush.interval.messages") == Some(1);
        let is_unlimited = settings.mode == Mode::Beyond || flushes_all;
        let at_risk = if is_unlimited { Vec::new() } else { settings.brokers() };
        // A partition whose only candidate gets a new disk waits for an operator. Only the limit
        // prevents that, and not for an administrator's topic that begins with one replica.
        let has_admin = settings.workloads.contains(&Workload::Admin);
        let may_replace = limit > 0 && settings.mode == Mode::Within && !has_admin;
        // The metadata log of a controller stays.
        let replaceable = settings.nodes.iter().filter(|node| {
            may_replace && node.is_broker && (!node.is_controller || node.disks > 1)
        });
        let replaceable = replaceable.map(|node| node.id).collect();
        let (harmed, damaged) = (BTreeSet::new(), Vec::new());
        Self { at_risk, replaceable, limit, harmed, damaged, unreliable: None }
    }

    /// Returns whether this node may lose its unflushed records now. If so, it counts.
    pub fn admit_loss(&mut self, id: i32) -> bool {
        !self.at_risk.contains(&id) || self.admit(id)
    }

    /// Returns whether any broker may ever lose its unflushed records.
    pub(super) fn admits_losses(&self) -> bool {
        self.at_risk.is_empty() || self.limit > 0
    }

    pub(super) fn replaceable(&self) -> Vec<i32> {
        self.replaceable.clone()
    }

    /// Returns whether this node may get a new disk now. If so, it counts.
    pub fn admit_replacement(&mut self, id: i32) -> bool {
        self.replaceable.contains(&id) && self.admit(id)
    }

    /// Lets a broker that moves replicas keep its disks. After an interrupted switch, its trace
    /// does not show which disk has a replica, and so whether it may be gone.
    pub(super) fn keep_disks(&mut self, id: i32) {
        self.replaceable.retain(|other| *other != id);
    }

    /// Returns whether a replica of this broker may be damaged now.
    pub fn covers_damage(&self, id: i32, replica: &str) -> bool {
        self.harmed.is_empty() && self.damaged.iter().all(|it| it.0 != id && it.1 != replica)
    }

    /// Returns whether any broker may ever lose records that it has acknowledged.
    pub(super) fn covers_a_loss(&self) -> bool {
        self.limit > 0
    }

    pub fn add_damage(&mut self, id: i32, replica: String, cost: Cost) {
        self.damaged.push((id, replica));
        self.replaceable.clear();
        if cost == Cost::LaterRecords {
            self.harmed.insert(id);
            self.unreliable = Some(id);
        }
    }

    pub fn recover(&mut self, id: i32) {
        if self.unreliable != Some(id) {
            self.harmed.remove(&id);
        }
    }

    fn admit(&mut self, id: i32) -> bool {
        let is_admitted = self.harmed.contains(&id) || self.harmed.len() < self.limit;
        if is_admitted {
            self.harmed.insert(id);
        }
        is_admitted
    }
}

/// Removes each broker that is in all its ISRs again from the count. Runs as long as the faults.
pub(super) async fn watch_recoveries(cluster: Rc<Cluster>) {
    loop {
        sleep(INTERVAL).await;
        let harmed: Vec<i32> = cluster.guarantee.borrow().harmed.iter().copied().collect();
        for id in harmed {
            let serving = || cluster.node(id).serving().filter(|_| !cluster.is_claimed(id));
            let Some(process) = serving() else { continue };
            // A broker serves only once its own metadata has its registration, so the ISRs in its
            // response are not those from before its crash.
            let Some(partitions) = cluster.operator.partitions(id).await else { continue };
            let mut own = partitions.iter().filter(|partition| partition.replicas.contains(&id));
            if own.all(|partition| partition.isr.contains(&id)) && serving() == Some(process) {
                cluster.guarantee.borrow_mut().recover(id);
            }
        }
    }
}
