//! The usual run: a client appends while random faults strike, and then the quorum has to recover.

use std::time::Duration;

use kraftig_server::quorum::Driver;

use super::Failure;
use super::cluster::{Cluster, ScheduledEvent};
use super::network::Network;
use super::node::id;

/// The period in which faults are injected.
const FAULT_PERIOD: Duration = Duration::from_secs(20);
/// Maximum time for the quorum to recover afterwards. An election takes up to two election
/// timeouts, and a few may fail.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// The same with accidents. The operator may have to act first, and a stranger is remembered for
/// 10 s.
const ACCIDENT_TIMEOUT: Duration = Duration::from_mins(1);

impl Cluster {
    /// Runs until the quorum has recovered from all faults, and stops it.
    pub(super) fn run(&mut self) -> Result<(), Failure> {
        self.start_all();
        self.after(Duration::ZERO, ScheduledEvent::Append);
        self.after(Duration::from_secs(1), ScheduledEvent::Snapshot);
        self.after(Duration::from_secs(3), ScheduledEvent::InjectFault);
        self.after(FAULT_PERIOD, ScheduledEvent::EndFaults);
        if self.accidents.is_enabled {
            self.after(Duration::from_secs(2), ScheduledEvent::Operate);
        }
        let timeout = if self.accidents.is_enabled { ACCIDENT_TIMEOUT } else { RECOVERY_TIMEOUT };
        while self.run_next()? {
            if self.is_together() {
                return self.stop_all();
            }
            if self.now > FAULT_PERIOD + timeout {
                break;
            }
        }
        Err(match self.accidents.current {
            Some(accident) if self.goal.is_some() => Failure::Unresolved(id(accident.victim)),
            _ => Failure::NoProgress(timeout),
        })
    }

    fn is_together(&self) -> bool {
        self.accidents.current.is_none()
            && self.goal.is_some_and(|goal| self.nodes.iter().all(|node| node.delivered >= goal))
    }

    /// Appends as a client to a node that considers itself the leader.
    pub(super) fn append(&mut self) -> Result<(), Failure> {
        let delay = self.random.pick(&[2, 20, 100, 300]);
        let delay = self.random.millis(1..=delay);
        self.after(delay, ScheduledEvent::Append);
        let leaders: Vec<(usize, _)> =
            self.nodes.iter().filter_map(|node| Some((node.index, node.leads?))).collect();
        if leaders.is_empty() {
            return Ok(());
        }
        let (node, epoch) = self.random.pick(&leaders);
        self.append_to(node, epoch)
    }

    /// Returns the leader in most cases, otherwise a random node.
    pub(super) fn pick_node(&mut self) -> usize {
        let leader = self.nodes.iter().position(|node| node.leads.is_some());
        match leader {
            Some(leader) if self.random.percent(60) => leader,
            _ => self.random.below(self.nodes.len() as u64) as usize,
        }
    }

    pub(super) fn inject_fault(&mut self) -> Result<(), Failure> {
        if self.faults_ended {
            return Ok(());
        }
        let delay = self.random.millis(100..=3_000);
        self.after(delay, ScheduledEvent::InjectFault);
        let (node, nodes) = (self.pick_node(), self.nodes.len());
        match self.random.below(12) {
            0..=2 => {
                self.counts.cuts += 1;
                self.network.isolate(node, nodes);
            }
            3 => {
                self.counts.cuts += 1;
                self.network.split(&mut self.random, nodes);
            }
            4 => {
                self.counts.cuts += 1;
                let to = self.random.below(nodes as u64) as usize;
                self.network.cut_one_way(node, to);
            }
            5 | 6 => {
                self.counts.heals += u64::from(self.network.is_cut());
                self.network.reconnect();
            }
            7 | 8 if self.accidents.is_latent_on(node) => {}
            7 | 8 => {
                let changes = self.random.pick(&[3, 10, 50]);
                self.nodes[node].disk.power_off_after(self.random.below(changes));
            }
            9 => {
                // Either all nodes or a random subset.
                let percent = self.random.pick(&[50, 100]);
                for node in 0..nodes {
                    let may_lose_power =
                        self.nodes[node].driver.is_some() && !self.accidents.is_latent_on(node);
                    if self.random.percent(percent) && may_lose_power {
                        self.nodes[node].disk.power_off();
                        self.counts.power_losses += 1;
                        self.crashed(node);
                    }
                }
            }
            10 => match self.random.below(3) {
                0 => self.drive(node, Driver::resign)?,
                1 if self.nodes[node].driver.is_some() => {
                    self.counts.kills += 1;
                    self.crashed(node);
                }
                _ => {
                    self.counts.stops += u64::from(self.nodes[node].driver.is_some());
                    self.stop(node)?;
                    self.after(Duration::from_millis(500), ScheduledEvent::Start { node });
                }
            },
            _ => self.network.change(&mut self.random),
        }
        Ok(())
    }

    /// Ends all faults and starts all stopped nodes.
    pub(super) fn end_faults(&mut self) {
        self.faults_ended = true;
        self.network = Network::good();
        for node in 0..self.nodes.len() {
            self.nodes[node].pending.clear();
            if self.nodes[node].disk.is_on() {
                self.nodes[node].keep_power();
            }
            self.after(Duration::ZERO, ScheduledEvent::Start { node });
        }
    }
}
