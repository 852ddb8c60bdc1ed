//! A simulated run: processes scheduled events in the order of their times.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::disk::simulated;
use kraftig_server::quorum::{Driver, Environment as _, QuorumError, QuorumEvent};
use kraftig_spec::quorum::{Claim, Request, Response};
use kraftig_spec::types::{Epoch, NodeId};

use super::accidents::Accidents;
use super::invariants::CommittedLog;
use super::network::{self, Network};
use super::node::{Caller, Node, Settings, SharedClaim, SimulatedEnvironment, id, index};
use super::random::Random;
use super::{Counts, Failure, Fault, Options};

pub(super) enum ScheduledEvent {
    /// A request arrives at a node.
    Request { caller_id: Caller, to: usize, request: Request, claim: SharedClaim },
    /// A response arrives at a node.
    Answer {
        caller_id: Caller,
        from: usize,
        response: Response<Bytes>,
        chunk: Bytes,
        claim: SharedClaim,
    },
    /// The connection of a request is refused or closed.
    Refusal { caller_id: Caller, to: usize },
    /// A node has processed its input and flushes.
    Settle { node: usize, incarnation: u64 },
    /// The timer of a node expires.
    Fire { node: usize, incarnation: u64 },
    /// A stopped node starts.
    Start { node: usize },
    /// A client appends.
    Append,
    /// A node takes a snapshot.
    Snapshot,
    /// A fault is injected.
    InjectFault,
    /// An accident may happen, or the operator attends to one.
    Operate,
    /// All faults end.
    EndFaults,
}

pub(super) struct Cluster {
    pub(super) settings: Settings,
    pub(super) fault: Option<Fault>,
    pub(super) accidents: Accidents,
    pub(super) random: Random,
    pub(super) now: Duration,
    /// The scheduled events by time. A sequence number orders events with the same time.
    schedule: BTreeMap<(Duration, u64), ScheduledEvent>,
    sequence_number: u64,
    pub(super) nodes: Vec<Node>,
    pub(super) network: Network,
    pub(super) log: CommittedLog,
    /// The times at which appends were acknowledged.
    pub(super) acknowledged_at: Vec<Duration>,
    pub(super) counts: Counts,
    values: u64,
    pub(super) faults_ended: bool,
    /// The number of batches that every node must deliver: those that were committed when the first
    /// append after the faults was acknowledged.
    pub(super) goal: Option<usize>,
}

impl Cluster {
    pub(super) fn new(seed: u64, options: Options) -> Self {
        // Runs on several threads mount their disks at the same time.
        static RUNS: AtomicU64 = AtomicU64::new(0);
        let run = RUNS.fetch_add(1, Ordering::Relaxed);
        let root = PathBuf::from(format!("/simulation/{}/{run}", std::process::id()));
        let mut random = Random::new(seed);
        let settings = Settings::new(&mut random, options.nodes);
        let nodes: Vec<Node> = (0..options.nodes).map(|index| Node::new(index, &root)).collect();
        let fault = match options.fault {
            Some(Fault::FlushDoesNothing) => Some(simulated::Fault::FlushDoesNothing),
            Some(Fault::DirectorySyncLeftOut) => Some(simulated::Fault::DirectorySyncLeftOut),
            _ => None,
        };
        for node in &nodes {
            node.disk.set_fault(fault);
        }
        Self {
            settings,
            fault: options.fault,
            accidents: Accidents::new(seed, options.has_accidents),
            random,
            now: Duration::ZERO,
            schedule: BTreeMap::new(),
            sequence_number: 0,
            nodes,
            network: Network::good(),
            log: CommittedLog::default(),
            acknowledged_at: Vec::new(),
            counts: Counts::default(),
            values: 0,
            faults_ended: false,
            goal: None,
        }
    }

    pub(super) fn counts(&self) -> Counts {
        Counts {
            committed: self.log.committed() as u64,
            acknowledged: self.log.acknowledged,
            ..self.counts
        }
    }

    pub(super) fn traces(&mut self) -> Vec<(NodeId, Vec<u8>)> {
        let mut traces = Vec::new();
        for node in &mut self.nodes {
            let all = std::mem::take(&mut node.earlier_traces).into_iter();
            traces.extend(all.chain([node.trace.take()]).map(|trace| (id(node.index), trace)));
        }
        traces
    }

    pub(super) fn directory(&self, id: NodeId) -> PathBuf {
        self.nodes[index(id)].directory()
    }

    /// Schedules the start of all nodes.
    pub(super) fn start_all(&mut self) {
        for node in 0..self.nodes.len() {
            self.after(Duration::ZERO, ScheduledEvent::Start { node });
        }
    }

    /// Processes the next event. Returns whether there was one.
    pub(super) fn run_next(&mut self) -> Result<bool, Failure> {
        let Some(((at, _), scheduled_event)) = self.schedule.pop_first() else { return Ok(false) };
        self.now = at;
        self.process_event(scheduled_event).map(|()| true)
    }

    /// Processes the events of the next `duration`.
    pub(super) fn run_for(&mut self, duration: Duration) -> Result<(), Failure> {
        let end = self.now + duration;
        while self.schedule.first_key_value().is_some_and(|((at, _), _)| *at <= end) {
            self.run_next()?;
        }
        self.now = end;
        Ok(())
    }

    pub(super) fn after(&mut self, delay: Duration, scheduled_event: ScheduledEvent) {
        self.sequence_number += 1;
        self.schedule.insert((self.now + delay, self.sequence_number), scheduled_event);
    }

    /// Drops the requests on their way to a node whose claims match.
    pub(super) fn drop_requests(&mut self, node: usize, matches: impl Fn(Option<&Claim>) -> bool) {
        self.schedule.retain(|_, event| match event {
            ScheduledEvent::Request { to, claim, .. } => *to != node || !matches(claim.as_deref()),
            _ => true,
        });
    }

    pub(super) fn stop_all(&mut self) -> Result<(), Failure> {
        let counts = self.counts;
        for node in 0..self.nodes.len() {
            self.stop(node)?;
        }
        // The loss of the last leader at the end is not a fault.
        self.counts = counts;
        Ok(())
    }

    /// Returns the time for which an event has to wait, because the thread of its node is blocked.
    fn wait_of(&self, scheduled_event: &ScheduledEvent) -> Option<Duration> {
        let (node, is_timer) = match *scheduled_event {
            ScheduledEvent::Request { to: node, .. } | ScheduledEvent::Settle { node, .. } => {
                (node, false)
            }
            ScheduledEvent::Answer { caller_id, .. }
            | ScheduledEvent::Refusal { caller_id, .. } => (caller_id.node, false),
            ScheduledEvent::Fire { node, .. } => (node, true),
            _ => return None,
        };
        let wait = self.nodes[node].busy_until.saturating_sub(self.now);
        // The thread handles its queue before its timers.
        (!wait.is_zero()).then(|| wait + Duration::from_nanos(is_timer.into()))
    }

    fn process_event(&mut self, scheduled_event: ScheduledEvent) -> Result<(), Failure> {
        if let Some(wait) = self.wait_of(&scheduled_event) {
            self.after(wait, scheduled_event);
            return Ok(());
        }
        match scheduled_event {
            ScheduledEvent::Request { caller_id, to, request, claim } => {
                let passes = self.network.passes(caller_id.node, to);
                if passes && self.nodes[to].driver.is_some() {
                    self.counts.messages += 1;
                    let limits = (Duration::MAX, usize::MAX);
                    self.drive(to, |driver| {
                        driver.request_with(claim.as_deref(), request, limits, caller_id)
                    })?;
                } else if passes || !self.random.percent(50) {
                    // Half of the requests into a partition are lost without an error.
                    self.process_event(ScheduledEvent::Refusal { caller_id, to })?;
                }
            }
            ScheduledEvent::Refusal { caller_id, to } => {
                if self.nodes[caller_id.node].incarnation == caller_id.incarnation {
                    self.counts.hints += 1;
                    self.drive(caller_id.node, |driver| {
                        driver.failed(id(to), caller_id.correlation);
                        driver.unreachable(id(to))
                    })?;
                }
            }
            ScheduledEvent::Answer { caller_id, from, response, chunk, claim } => {
                let Caller { node, incarnation, correlation, .. } = caller_id;
                if self.network.passes(from, node) && self.nodes[node].incarnation == incarnation {
                    self.counts.messages += u64::from(self.nodes[node].driver.is_some());
                    let claim = claim.as_deref();
                    self.drive(node, |driver| {
                        driver.answered_with(claim, id(from), correlation, &response, chunk)
                    })?;
                }
            }
            ScheduledEvent::Settle { node, incarnation }
                if self.nodes[node].incarnation == incarnation =>
            {
                self.settle(node)?;
            }
            ScheduledEvent::Fire { node, incarnation }
                if self.nodes[node].incarnation == incarnation =>
            {
                // The deadline may have been extended, in which case the driver does nothing.
                self.nodes[node].fires_at = None;
                self.drive(node, Driver::fire)?;
            }
            ScheduledEvent::Settle { .. } | ScheduledEvent::Fire { .. } => {}
            ScheduledEvent::Start { node } => self.start(node)?,
            ScheduledEvent::Append => self.append()?,
            ScheduledEvent::Snapshot => {
                let delay = self.random.millis(100..=2_000);
                self.after(delay, ScheduledEvent::Snapshot);
                let node = self.random.below(self.nodes.len() as u64) as usize;
                self.take_snapshot(node)?;
            }
            ScheduledEvent::Operate => {
                let delay = self.random.millis(100..=1_000);
                self.after(delay, ScheduledEvent::Operate);
                self.operate()?;
            }
            ScheduledEvent::InjectFault => self.inject_fault()?,
            ScheduledEvent::EndFaults => self.end_faults(),
        }
        Ok(())
    }

    // ---------- nodes

    /// Calls a node's driver and processes its outputs. The disk may lose power in the call.
    pub(super) fn drive(
        &mut self,
        node: usize,
        act: impl FnOnce(&mut Driver<SimulatedEnvironment>) -> Result<(), QuorumError>,
    ) -> Result<(), Failure> {
        let Node { driver: Some(driver), flush_us, busy_until, .. } = &mut self.nodes[node] else {
            return Ok(());
        };
        let flush_time = flush_us.clone().map(|range| self.random.micros(range));
        driver.env().begin_call(self.now, flush_time.unwrap_or_default());
        let acted = act(driver);
        *busy_until = driver.env().now();
        self.process_outputs(node)?;
        match acted {
            Ok(()) => self.schedule_flush(node),
            Err(error) => self.handle_failure(node, error)?,
        }
        Ok(())
    }

    /// Handles a node that stopped because of an error. This is only allowed if its disk has no
    /// power, or if it has read damaged files. It then starts again.
    pub(super) fn handle_failure(
        &mut self,
        node: usize,
        error: QuorumError,
    ) -> Result<(), Failure> {
        self.check_error(node, error)?;
        self.crashed(node);
        Ok(())
    }

    fn check_error(&mut self, node: usize, error: QuorumError) -> Result<(), Failure> {
        let has_power = self.nodes[node].disk.is_on();
        if has_power && !self.accidents.excuses(node, &error) {
            return Err(Failure::Ended(id(node), error));
        }
        self.counts.power_losses += u64::from(!has_power);
        Ok(())
    }

    /// Kills or stops a running node, and schedules its start.
    pub(super) fn restart(&mut self, node: usize) -> Result<(), Failure> {
        if self.random.percent(50) {
            self.counts.kills += 1;
            self.crashed(node);
        } else {
            self.counts.stops += 1;
            self.stop(node)?;
            self.after(Duration::from_millis(500), ScheduledEvent::Start { node });
        }
        Ok(())
    }

    /// Kills a node for good. Its connections close, which the others notice after `delay`.
    pub(super) fn kill(&mut self, node: usize, delay: Duration) {
        drop(self.nodes[node].end());
        self.nodes[node].busy_until = self.now;
        for other in 0..self.nodes.len() {
            if let Some(&caller_id) = self.nodes[other].last_requests.get(&node) {
                self.after(delay, ScheduledEvent::Refusal { caller_id, to: node });
            }
        }
    }

    pub(super) fn crashed(&mut self, node: usize) {
        self.counts.leaders_lost += u64::from(self.nodes[node].leads.is_some());
        drop(self.nodes[node].end());
        let delay = if self.faults_ended { Duration::ZERO } else { self.random.millis(10..=4_000) };
        self.after(delay, ScheduledEvent::Start { node });
    }

    fn start(&mut self, node: usize) -> Result<(), Failure> {
        if self.nodes[node].driver.is_some() {
            return Ok(());
        }
        self.end_latent_damage(node)?;
        if !self.nodes[node].disk.is_on() {
            let seed = self.random.next();
            self.nodes[node].disk.power_on(seed);
        }
        if !self.faults_ended && self.random.percent(5) {
            self.nodes[node].disk.power_off_after(self.random.below(30));
        }
        let random = Random::new(self.random.next());
        match self.nodes[node].start(&self.settings, self.now, random) {
            Ok(()) => self.drive(node, Driver::begin),
            Err(error) => self.handle_failure(node, error),
        }
    }

    pub(super) fn stop(&mut self, node: usize) -> Result<(), Failure> {
        self.drive(node, Driver::settle)?;
        let led = self.nodes[node].leads.is_some();
        let Some(mut driver) = self.nodes[node].end() else { return Ok(()) };
        driver.env().begin_call(self.now, Duration::ZERO);
        match driver.close() {
            Ok(()) => self.counts.leaders_lost += u64::from(led),
            Err(error) => self.check_error(node, error)?,
        }
        Ok(())
    }

    /// Schedules the flush after new input, like the node's thread. Until then its timer is not
    /// updated.
    fn schedule_flush(&mut self, node: usize) {
        let Node { driver: Some(_), incarnation, flush_scheduled: flush_scheduled @ false, .. } =
            &mut self.nodes[node]
        else {
            return;
        };
        *flush_scheduled = true;
        let incarnation = *incarnation;
        // The latency of the disk and the thread.
        let most = if self.random.percent(2) { 100_000 } else { 3_000 };
        let delay = self.random.micros(50..=most);
        self.after(delay, ScheduledEvent::Settle { node, incarnation });
    }

    fn settle(&mut self, node: usize) -> Result<(), Failure> {
        self.drive(node, Driver::settle)?;
        let Node { driver: Some(driver), incarnation, flush_scheduled, fires_at, .. } =
            &mut self.nodes[node]
        else {
            return Ok(());
        };
        *flush_scheduled = false;
        let incarnation = *incarnation;
        if let Some(at) = driver.deadline().filter(|at| Some(*at) != *fires_at) {
            *fires_at = Some(at);
            self.after(at.saturating_sub(self.now), ScheduledEvent::Fire { node, incarnation });
        }
        Ok(())
    }

    fn process_outputs(&mut self, node: usize) -> Result<(), Failure> {
        let Node { driver: Some(driver), incarnation, status, claim, .. } = &mut self.nodes[node]
        else {
            return Ok(());
        };
        let incarnation = *incarnation;
        let env = driver.env();
        let requests = std::mem::take(&mut env.requests);
        let answers = std::mem::take(&mut env.answers);
        let delivered = std::mem::take(&mut env.delivered);
        let alarms = std::mem::take(&mut env.alarms);
        *status = env.status;
        claim.clone_from(&env.claim);
        for (trouble, description) in alarms {
            self.check_alarm(node, trouble, description)?;
        }
        for (blocked, (to, correlation, request, claim)) in requests {
            let log = claim.as_ref().map_or_default(|claim| claim.log);
            let (caller_id, to) = (Caller { node, incarnation, correlation, log }, index(to));
            self.nodes[node].last_requests.insert(to, caller_id);
            if self.network.closed == Some(to) {
                continue;
            }
            for delay in self.network.delays(&mut self.random, node, to) {
                let forge = self.fault == Some(Fault::ForgedMessages) && self.random.percent(2);
                let request = request.clone();
                let request = if forge { network::forged(request) } else { request };
                let claim = claim.clone();
                self.after(
                    blocked + delay,
                    ScheduledEvent::Request { caller_id, to, request, claim },
                );
            }
        }
        for (blocked, (caller_id, response, chunk, claim)) in answers {
            self.check_response(node, caller_id, &response)?;
            for delay in self.network.delays(&mut self.random, node, caller_id.node) {
                let sent = self.network.damage_some(&mut self.random, response.clone());
                self.counts.damaged += u64::from(sent != response);
                self.after(
                    blocked + delay,
                    ScheduledEvent::Answer {
                        caller_id,
                        from: node,
                        response: sent,
                        chunk: chunk.clone(),
                        claim: claim.clone(),
                    },
                );
            }
        }
        delivered.into_iter().try_for_each(|event| self.delivered(node, event))
    }

    fn delivered(&mut self, node: usize, event: QuorumEvent) -> Result<(), Failure> {
        match event {
            QuorumEvent::BecameLeader { epoch, .. } => self.nodes[node].leads = Some(epoch),
            QuorumEvent::LostLeader { .. } => {
                self.counts.leaders_lost += 1;
                self.nodes[node].leads = None;
                self.nodes[node].pending.clear();
            }
            // What this node commits alone is not part of the quorum's history.
            QuorumEvent::Committed(_) | QuorumEvent::Snapshot { .. }
                if self.nodes[node].is_misconfigured =>
            {
                self.nodes[node].pending.clear();
            }
            QuorumEvent::Committed(batches) => {
                let Node { delivered, pending, busy_until, .. } = &mut self.nodes[node];
                self.log.delivered(id(node), *delivered, &batches)?;
                *delivered += batches.len();
                let Some(last) = batches.last() else { return Ok(()) };
                for (base, records) in pending.extract_if(.., |(base, _)| *base <= last.last_offset)
                {
                    self.log.acknowledge(base, &records)?;
                    self.acknowledged_at.push(*busy_until);
                    if self.faults_ended && self.goal.is_none() {
                        self.goal = Some(self.log.committed());
                    }
                }
            }
            QuorumEvent::Snapshot { id: snapshot, file, .. } => {
                self.begin_with(node, snapshot, &file)?;
            }
            // The status shows it, too.
            QuorumEvent::Damaged => {}
            // Only the thread of a real node sends this event.
            QuorumEvent::Stopped(error) => return Err(Failure::Ended(id(node), error)),
        }
        Ok(())
    }

    /// Appends a few batches to a node that leads `epoch`.
    pub(super) fn append_to(&mut self, node: usize, epoch: Epoch) -> Result<(), Failure> {
        let mut batches = Vec::new();
        for _ in 0..self.random.within(1..=3) {
            let mut records = Vec::new();
            for _ in 0..self.random.within(1..=3) {
                self.values += 1;
                let length = self.random.pick(&[8, 20, 150]);
                records.push(Bytes::from(format!("{:>length$}", self.values)));
            }
            batches.push(records);
        }
        let mut pending = Vec::new();
        self.drive(node, |driver| {
            if let Ok(mut base) = driver.append(epoch, &batches)? {
                for records in batches {
                    let count = records.len() as i64;
                    pending.push((base, records));
                    base = base.plus(count);
                }
            }
            Ok(())
        })?;
        self.nodes[node].pending.append(&mut pending);
        Ok(())
    }
}
