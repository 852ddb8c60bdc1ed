//! A run of the quorum with a [fault that lasts](crate::lasting). A client appends to each node
//! that acts as a leader.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_server::quorum::Driver;
use kraftig_spec::types::Epoch;

use super::cluster::Cluster;
use super::command::keep_traces;
use super::network::Network;
use super::node::Settings;
use super::{Failure, Options, Run, fault, seeds};
use crate::Cli;
use crate::lasting::{
    CHANGE_INTERVAL, Condition, FLAPS_MS, FOREVER, Failed, Link, OBSERVATION, Pause,
    SLOW_FOLLOWER_FLUSH_US, Scenario, Strike, WORST_CASE, link_to_centre,
};

/// The interval at which the client looks for a leader.
const TICK: Duration = Duration::from_millis(20);
/// The time for which a leader that shuts down waits for the other voters.
const RESIGNATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs the seeds of a command line with a scenario, until one fails.
pub(crate) fn pauses(
    cli: &Cli,
    scenario: Scenario,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<Result<Vec<Pause>, Failed>, String> {
    let fault = cli.fault.as_deref().and_then(fault);
    let options = Options { nodes: 0, fault, has_accidents: false, scenario: Some(scenario) };
    let outcome = seeds(cli.first_seed, cli.seeds, options, cli.threads as usize, progress);
    keep_traces(cli, &outcome)?;
    Ok(match outcome.failed {
        Some((seed, run)) => {
            Err(Failed { seed, report: describe_failure(cli, scenario, seed, &run) })
        }
        None => Ok(outcome.pauses),
    })
}

fn describe_failure(cli: &Cli, scenario: Scenario, seed: u64, run: &Run) -> String {
    let failure = run.failure.as_ref().map_or_default(ToString::to_string);
    let fault = cli.fault.as_ref().map_or(String::new(), |fault| format!(" --fault {fault}"));
    format!(
        "seed {seed}: {failure}\n{}\n\nThe same run again, with its traces:\n  \
         kraftig-simulate --lasting {scenario} --seeds 1 --first-seed {seed}{fault} --traces DIR",
        run.timeline.join("\n")
    )
}

/// Runs a new cluster under a condition, and stops it.
pub(super) fn run(cluster: &mut Cluster, condition: Condition) -> Result<Pause, Failure> {
    cluster.settings = Settings::usual(condition.voters);
    // This switches off the random faults.
    cluster.faults_ended = true;
    cluster.start_all();
    let mut trial = Trial { cluster, condition, appended_at: BTreeMap::new(), flapping: None };
    let leader = trial.prepare()?;
    let epoch = trial.epoch();
    let began = trial.strike(leader)?;
    let length = trial.observe(began)?;
    if condition.scenario.keeps_leader() && trial.epoch() != epoch {
        return Err(Failure::NeedlessElection);
    }
    cluster.stop_all()?;
    Ok(Pause { length, bound: condition.bound(false) })
}

/// A cluster with its client.
struct Trial<'a> {
    cluster: &'a mut Cluster,
    condition: Condition,
    /// The time of the last append to each node in each of its epochs.
    appended_at: BTreeMap<(usize, Epoch), Duration>,
    /// The links that come and go, and the time of their next change.
    flapping: Option<(Vec<Link>, Duration)>,
}

impl Trial<'_> {
    /// Lets the nodes elect a leader, and makes them slow. Returns the leader a moment later.
    fn prepare(&mut self) -> Result<usize, Failure> {
        self.await_commit(self.cluster.now)?;
        self.pass(Duration::from_secs(1))?;
        self.cluster.network =
            Network::steady(self.condition.message_us(), self.condition.packet_loss());
        for node in &mut self.cluster.nodes {
            node.flush_us = Some(self.condition.flush_us());
        }
        loop {
            self.await_commit(self.cluster.now)?;
            let delay = self.cluster.random.millis(0..=1000);
            self.pass(delay)?;
            if let Some(leader) = self.cluster.nodes.iter().position(|node| node.leads.is_some()) {
                return Ok(leader);
            }
        }
    }

    /// Begins the fault. Returns the time from which the bound counts.
    fn strike(&mut self, leader: usize) -> Result<Duration, Failure> {
        let is_outdated = self.condition.scenario == Scenario::OutdatedCentre;
        if is_outdated {
            self.cluster.network.cut_links(&link_to_centre(leader));
            self.pass(3 * CHANGE_INTERVAL)?;
        }
        let Cluster { network, random, nodes, now, .. } = &mut *self.cluster;
        let mut began = *now;
        // Records that were sent before the fault prove nothing.
        nodes[leader].pending.clear();
        match Strike::new(self.condition, leader, nodes.len(), random) {
            Strike::Kill => self.cluster.kill(leader, self.condition.trip()),
            Strike::Stop => {
                self.resign(leader)?;
                self.cluster.kill(leader, self.condition.trip());
            }
            Strike::Freeze => nodes[leader].busy_until = began + FOREVER,
            Strike::StallDisk => {
                let forever_us = FOREVER.as_micros() as u64;
                nodes[leader].flush_us = Some(forever_us..=forever_us);
                // The fault begins with the next flush. Until then, the followers can still commit.
                while self.cluster.nodes[leader].busy_until < FOREVER {
                    self.tick()?;
                }
                began = self.cluster.now;
            }
            Strike::Deafen => network.closed = Some(leader),
            Strike::Cut(links) => network.cut_links(&links),
            Strike::Flap(links) => self.flapping = Some((links, began)),
            Strike::SlowDown(followers) => {
                for node in followers {
                    nodes[node].flush_us = Some(SLOW_FOLLOWER_FLUSH_US);
                }
            }
        }
        if is_outdated {
            // Only the centre reaches a majority, and no node votes for its short log.
            self.pass(OBSERVATION)?;
            self.cluster.network.reconnect();
            began = self.cluster.now;
        }
        Ok(began)
    }

    /// Lets a leader resign after its current flush, and waits until it has told the voters.
    fn resign(&mut self, leader: usize) -> Result<(), Failure> {
        while self.is_busy(leader) {
            self.cluster.run_for(TICK)?;
        }
        self.cluster.drive(leader, Driver::resign)?;
        let end = self.cluster.now + RESIGNATION_TIMEOUT;
        while self.cluster.now < end
            && self.cluster.nodes[leader].driver.as_ref().is_some_and(Driver::is_leaving)
        {
            self.tick()?;
        }
        Ok(())
    }

    /// Returns the longest time until a commit, from `began` until a while after the first one.
    fn observe(&mut self, began: Duration) -> Result<Duration, Failure> {
        let mut longest = self.await_commit(began)?;
        let end = self.cluster.now + OBSERVATION;
        while self.cluster.now < end {
            // The next append is then due at once.
            self.cluster.run_for(CHANGE_INTERVAL)?;
            longest = longest.max(self.await_commit(self.cluster.now)?);
        }
        Ok(longest)
    }

    /// Runs until an append is acknowledged after `began`, and returns the time from then on.
    fn await_commit(&mut self, began: Duration) -> Result<Duration, Failure> {
        let (bound, epoch) = (self.condition.bound(false), self.epoch());
        // A flush that had begun before the fault may end after it.
        let known = self.cluster.acknowledged_at.len();
        loop {
            self.tick()?;
            let Cluster { acknowledged_at, now, .. } = &*self.cluster;
            if let Some(at) = acknowledged_at[known..].iter().filter(|at| *at <= now).min() {
                return Ok(at.saturating_sub(began));
            }
            if *now > began + bound * WORST_CASE {
                return Err(Failure::Stalled { bound, epochs: self.epoch().0 - epoch.0 });
            }
        }
    }

    fn pass(&mut self, duration: Duration) -> Result<(), Failure> {
        let end = self.cluster.now + duration;
        while self.cluster.now < end {
            self.tick()?;
        }
        Ok(())
    }

    /// Appends to each leader whose last append is acknowledged and not recent, and lets time pass.
    fn tick(&mut self) -> Result<(), Failure> {
        for node in 0..self.condition.voters {
            let Some(epoch) = self.cluster.nodes[node].leads else { continue };
            let now = self.cluster.now;
            let last = self.appended_at.get(&(node, epoch));
            let is_due = last.is_none_or(|at| now >= *at + CHANGE_INTERVAL);
            if is_due && self.cluster.nodes[node].pending.is_empty() && !self.is_busy(node) {
                self.appended_at.insert((node, epoch), now);
                self.cluster.append_to(node, epoch)?;
            }
        }
        self.flap();
        self.cluster.run_for(TICK)
    }

    /// Cuts or repairs the links that come and go, if their time has come.
    fn flap(&mut self) {
        let Cluster { network, random, now, .. } = &mut *self.cluster;
        let Some((links, at)) = self.flapping.as_mut().filter(|(_, at)| at <= now) else { return };
        *at = *now + random.millis(FLAPS_MS);
        if network.is_cut() { network.reconnect() } else { network.cut_links(links) }
    }

    fn is_busy(&self, node: usize) -> bool {
        self.cluster.nodes[node].busy_until > self.cluster.now
    }

    /// Returns the latest epoch of any node.
    fn epoch(&self) -> Epoch {
        self.cluster.nodes.iter().map(|node| node.status.epoch).max().unwrap_or_default()
    }
}
