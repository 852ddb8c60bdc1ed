//! Translates the actions of the model into calls of the drivers.
//!
//! The path decides only what the environment decides: the order of events, the values, the limits
//! of a fetch, and what is lost. Each message comes from a driver.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::disk::simulated::{Disk, Fault};
use kraftig_log::{disk, snapshot};
use kraftig_server::quorum::{Acknowledge, ChangeVoters, Driver, QuorumError};
use kraftig_spec::model::quorum::{Action, CrashPoint, Rpc, Successor, Value, World};
use kraftig_spec::quorum::properties::{self, Entry};
use kraftig_spec::quorum::{Claim, Contact, Request, Response, Role, VoterChange};
use kraftig_spec::types::{NodeId, Offset, ReplicaKey};
use kraftig_wire::batch::batches;
use tokio::sync::oneshot;

use super::super::disks;
use super::super::node::{id, index};
use super::super::random::Random;
use super::actions::power_loss;
use super::node::{Node, Outputs, clean, time_out};
use super::{Fallible, files};

/// An RPC in flight. The driver of `from` has it as its pending request to `to`.
pub(super) struct Flight {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    correlation: u32,
    pub(super) request: Request,
    /// The response, and its chunk of a snapshot.
    pub(super) response: Option<(Response<Bytes>, Bytes)>,
    /// The claim of the response, or of the request if there is none.
    claim: Option<Claim>,
    is_parked: bool,
}

pub(super) struct Cluster {
    pub(super) nodes: Vec<Node>,
    pub(super) flights: Vec<Flight>,
    /// The entries that any controller has received as committed.
    pub(super) committed: Vec<Entry<Value>>,
    /// The replicas that a recovery has given up.
    lost: Vec<ReplicaKey>,
    random: Random,
}

impl Cluster {
    /// Formats and starts the nodes of an initial world.
    pub(super) fn new(world: &World, seed: u64, fault: Option<Fault>) -> Fallible<Self> {
        // Runs on several threads mount their disks at the same time.
        static RUNS: AtomicU64 = AtomicU64::new(0);
        let root = PathBuf::from(format!("/paths/{}", RUNS.fetch_add(1, Ordering::Relaxed)));
        let mut cluster = Self {
            nodes: Vec::new(),
            flights: Vec::new(),
            committed: world.committed.clone(),
            lost: Vec::new(),
            random: Random::new(seed),
        };
        for (place, initial) in world.nodes.iter().enumerate() {
            let disk = Disk::mount(&root.join(id(place).to_string()));
            disk.set_fault(fault);
            let node = Node::new(disk);
            let first = world.committed.first().filter(|_| !initial.log.is_empty());
            files::format(&node.directory(), first)?;
            cluster.nodes.push(node);
            cluster.start(id(place), world)?;
        }
        Ok(cluster)
    }

    /// Takes the step that follows `before` in the model.
    pub(super) fn take(&mut self, before: &World, step: &Successor) -> Fallible<()> {
        let after = &step.world;
        self.act(before, step.action, after)?;
        if let Some((node, keeps)) = power_loss(step.action) {
            let directory = self.node(node).directory();
            // What the model has flushed must survive without help.
            if i64::from(keeps) > before.nodes[index(node)].state.log().flushed.0 {
                files::write_back(&directory)?;
            }
            let seed = self.random.next();
            self.node(node).lose_power(seed);
            // Otherwise this would repair a truncation that was not durable.
            if step.lost {
                files::cut(&directory, keeps)?;
            }
            self.start(node, after)?;
        }
        let is_lost = |flight: &mut Flight| {
            let mut ends = after.messages.iter().map(|message| (message.from, message.to));
            !after.nodes[index(flight.from)].promised
                && !ends.any(|ends| ends == (flight.from, flight.to))
        };
        for Flight { from, to, correlation, .. } in self.flights.extract_if(.., is_lost) {
            self.nodes[index(from)].driver().failed(to, correlation);
        }
        Ok(())
    }

    /// Runs an action up to its power loss, if it has one.
    fn act(&mut self, before: &World, action: Action, after: &World) -> Fallible<()> {
        match action {
            Action::Timeout(node, crash) => self.drive(node, crash, time_out),
            Action::Resign(node) => self.drive(node, None, Driver::resign),
            Action::Propose(node, crash) => {
                // The value makes no difference if a crash loses it at once.
                let place = before.nodes[index(node)].log.len();
                let value = after.nodes[index(node)].log.get(place).map_or(0, |entry| entry.value);
                let records = vec![Bytes::copy_from_slice(&value.to_be_bytes())];
                let epoch = self.node(node).state().election().epoch;
                self.drive(node, crash, |driver| driver.append(epoch, &[records]).map(drop))
            }
            Action::Flush(node, _, crash) => self.settle(node, crash, None),
            Action::Snapshot(node, end) => self.snapshot(node, end),
            Action::Clean(node, _, crash) => self.drive(node, crash, clean),
            Action::Load(node, leader, end, crash) => {
                self.snapshot(leader, end)?;
                self.drive(leader, None, clean)?;
                // The fetch, and the two chunks.
                for crash in [None, None, crash] {
                    self.send(node, leader)?;
                    self.receive(node, leader, None, None)?;
                    self.arrive(node, leader, crash)?;
                }
                Ok(())
            }
            Action::ChangeVoters(node, change, crash) => {
                let change = match change {
                    VoterChange::Add { key, .. } => {
                        // The leader needs a fetch to see that the node has caught up.
                        self.send(key.id, node)?;
                        self.receive(key.id, node, None, None)?;
                        ChangeVoters::Add(files::voter(key))
                    }
                    VoterChange::Remove(key) => ChangeVoters::Remove(key),
                    VoterChange::Update(key) => ChangeVoters::Update(files::voter(key)),
                };
                self.change_voters(node, change, crash)
            }
            Action::UpgradeVoters(node, crash) => {
                let voters = self.nodes.iter().map(|it| files::voter(it.state().config().local));
                let change = ChangeVoters::Upgrade(voters.collect());
                self.change_voters(node, change, crash)
            }
            Action::Wipe(node) => {
                let directory = self.node(node).directory();
                self.node(node).kill();
                disks::wipe(&directory)?;
                files::format(&directory, None)?;
                self.start(node, after)
            }
            Action::Recover(node) => {
                let log = files::read_log(&self.node(node).directory())?;
                let common = self.committed.iter().zip(&log).take_while(|(a, b)| a == b).count();
                self.committed.truncate(common);
                self.lost.clone_from(&after.nodes[index(node)].state.config().outside);
                self.node(node).recover_alone()?;
                self.start(node, after)
            }
            Action::Rpc(Rpc { from, to, receiver, arrives, sender, .. }) => {
                self.send(from, to)?;
                self.receive(from, to, receiver, arrives)?;
                if arrives.is_some() { self.arrive(from, to, sender) } else { Ok(()) }
            }
            Action::Send(label) => self.send(label.from, label.to),
            Action::Receive(label, None, None) => self.park(label.from, label.to),
            Action::Receive(label, crash, entries) => {
                self.receive(label.from, label.to, crash, entries)
            }
            Action::Arrive(label, crash, _) => {
                // The decisive pre-vote is no message of the model, which forgets its sender.
                let held = self.flights.iter().find(|flight| flight.from == label.from);
                let held = held.filter(|_| before.messages.len() == after.messages.len());
                let to = held.map_or(label.to, |flight| flight.to);
                self.arrive(label.from, to, crash)
            }
            Action::Crash(..) | Action::Lose(_) => Ok(()),
        }
    }

    fn node(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[index(node)]
    }

    /// Starts a node with the configuration that it has in `world`.
    fn start(&mut self, node: NodeId, world: &World) -> Fallible<()> {
        self.flights.retain(|flight| flight.from != node);
        let started = self.node(node).start(world.nodes[index(node)].state.config());
        started.map_err(|error| format!("node {node} cannot start: {error}"))?;
        self.check_delivery(node)?;
        self.note_commit(node)
    }

    /// Calls a driver. With a crash, its step ends at that point, and it must not be called again.
    fn drive(
        &mut self,
        node: NodeId,
        crash: Option<CrashPoint>,
        call: impl FnOnce(&mut Driver<Outputs>) -> Result<(), QuorumError>,
    ) -> Fallible<()> {
        self.node(node).interrupt_after(crash.map(|crash| crash.effects));
        match (call(self.node(node).driver()), crash) {
            (Ok(()), None) => self.check_delivery(node).and_then(|()| self.note_commit(node)),
            (Err(QuorumError::Trace(_)), Some(_)) => self.note_commit(node),
            (Ok(()), Some(_)) => {
                Err(format!("the step of node {node} has ended before the crash").into())
            }
            (Err(error), _) => Err(format!("node {node} has stopped: {error}").into()),
        }
    }

    /// Requires that a node's controller has received each entry up to its high watermark, once and
    /// in order.
    fn check_delivery(&mut self, node: NodeId) -> Fallible<()> {
        let high_watermark = self.node(node).state().high_watermark();
        let checked = self.node(node).driver().env().delivery.check(high_watermark);
        checked.map_err(|why| format!("the controller of node {node} {why}").into())
    }

    /// Adds the entries that a node has passed to its controller to the committed ones.
    fn note_commit(&mut self, node: NodeId) -> Fallible<()> {
        let node = &mut self.nodes[index(node)];
        if let Some(end) = node.driver().env().committed.take()
            && !self.lost.contains(&node.state().config().local)
        {
            // The comparison with the model shows an entry that differs.
            let log = files::read_log(&node.directory())?;
            let _ = properties::commit(&mut self.committed, &log, end);
        }
        Ok(())
    }

    fn snapshot(&mut self, node: NodeId, end: Offset) -> Fallible<()> {
        let directory = self.node(node).directory();
        let mut entries = files::read_log(&directory)?;
        entries.retain(|entry| entry.end <= end);
        let sealed = files::seal_snapshot(&directory, &entries)?;
        self.drive(node, None, |driver| driver.snapshot(sealed))
    }

    fn change_voters(
        &mut self,
        node: NodeId,
        change: ChangeVoters,
        crash: Option<CrashPoint>,
    ) -> Fallible<()> {
        let (reply, mut result) = oneshot::channel();
        self.drive(node, crash, |driver| {
            driver.change_voters(change, Acknowledge::Appended, reply).map(drop)
        })?;
        if let Ok(Err(error)) = result.try_recv() {
            return Err(format!("node {node} refuses the change of voters: {error:?}").into());
        }
        Ok(())
    }

    /// Lets a node flush its log and send its requests. All of them fail at once, except the one to
    /// `receiver`, so the node sends them again at the next call.
    fn settle(
        &mut self,
        from: NodeId,
        crash: Option<CrashPoint>,
        receiver: Option<NodeId>,
    ) -> Fallible<()> {
        self.drive(from, crash, Driver::settle)?;
        let driver = self.nodes[index(from)].driver();
        let requests = std::mem::take(&mut driver.env().requests);
        for (to, correlation, request) in requests {
            if Some(to) == receiver {
                let (response, claim, is_parked) = (None, driver.env().claim.clone(), false);
                let flight = Flight { from, to, correlation, request, response, claim, is_parked };
                self.flights.push(flight);
            } else {
                driver.failed(to, correlation);
            }
        }
        Ok(())
    }

    fn send(&mut self, from: NodeId, to: NodeId) -> Fallible<()> {
        self.settle(from, None, Some(to))?;
        self.place(from, to).map(drop)
    }

    /// Returns the index of an RPC in flight.
    fn place(&self, from: NodeId, to: NodeId) -> Fallible<usize> {
        let place = self.flights.iter().position(|flight| (flight.from, flight.to) == (from, to));
        place.ok_or_else(|| format!("node {from} has sent no request to node {to}").into())
    }

    /// Removes an RPC from the network for its delivery.
    fn remove(&mut self, from: NodeId, to: NodeId) -> Fallible<Flight> {
        let place = self.place(from, to)?;
        let mut flight = self.flights.swap_remove(place);
        // Claims recognize a recovery by the epochs that it skips, and the model skips none.
        if !self.lost.is_empty() {
            flight.claim = None;
        }
        Ok(flight)
    }

    /// Delivers a request. Its response is in flight afterwards, with at most `entries` batches.
    fn receive(
        &mut self,
        from: NodeId,
        to: NodeId,
        crash: Option<CrashPoint>,
        entries: Option<u8>,
    ) -> Fallible<()> {
        let mut flight = self.remove(from, to)?;
        if std::mem::take(&mut flight.is_parked) {
            // Its maximum wait time is zero.
            self.drive(to, crash, Driver::fire)?;
        } else {
            self.submit(&flight, false, crash)?;
        }
        let outputs = self.node(to).driver().env();
        (flight.response, flight.claim) = (outputs.response.take(), outputs.claim.clone());
        if flight.response.is_none() && crash.is_none() {
            return Err(format!("node {to} does not respond to node {from}").into());
        }
        if let (Some((response, _)), Some(entries)) = (&mut flight.response, entries) {
            *response = response.map(|records| first_batches(records, entries));
        }
        self.flights.push(flight);
        Ok(())
    }

    /// Delivers a fetch to which the leader must not respond yet.
    fn park(&mut self, from: NodeId, to: NodeId) -> Fallible<()> {
        let flight = self.remove(from, to)?;
        self.submit(&flight, true, None)?;
        if self.node(to).driver().env().response.is_some() {
            return Err(format!("node {to} does not park the fetch of node {from}").into());
        }
        self.flights.push(Flight { is_parked: true, ..flight });
        Ok(())
    }

    /// Passes a request to the driver of its receiver.
    fn submit(
        &mut self,
        flight: &Flight,
        may_park: bool,
        crash: Option<CrashPoint>,
    ) -> Fallible<()> {
        let (mut request, mut max_bytes) = (flight.request.clone(), usize::MAX);
        match &mut request {
            Request::Vote(vote) if vote.pre_vote => self.lose_contact(flight.to)?,
            Request::Fetch(fetch) => fetch.may_park = may_park,
            Request::FetchSnapshot(fetch) => {
                // A snapshot of the model has two chunks.
                let path = snapshot::path(&self.node(flight.to).directory(), fetch.snapshot);
                max_bytes = disk::len(&path).map_or(usize::MAX, |size| size.div_ceil(2) as usize);
            }
            _ => {}
        }
        self.drive(flight.to, crash, |driver| {
            driver.request_with(flight.claim.as_ref(), request, (Duration::ZERO, max_bytes), ())
        })
    }

    /// Closes a follower's connection to its leader. In the model no follower refuses a pre-vote
    /// because of a recent contact.
    fn lose_contact(&mut self, node: NodeId) -> Fallible<()> {
        let state = self.node(node).state();
        let has_contact = matches!(state.role(), Role::Follower { contact: Contact::Fetched, .. });
        let Some(leader) = state.election().leader.filter(|_| has_contact) else { return Ok(()) };
        self.drive(node, None, |driver| driver.unreachable(leader))
    }

    /// Delivers the response to a request of `from`.
    fn arrive(&mut self, from: NodeId, to: NodeId, crash: Option<CrashPoint>) -> Fallible<()> {
        let Flight { correlation, response, claim, .. } = self.remove(from, to)?;
        let (response, chunk) =
            response.ok_or_else(|| format!("node {to} has not responded to node {from}"))?;
        self.drive(from, crash, |driver| {
            driver.answered_with(claim.as_ref(), to, correlation, &response, chunk)
        })
    }
}

/// Returns the first `count` batches, and at least one, like a fetch with a lower limit.
fn first_batches(records: &Bytes, count: u8) -> Bytes {
    let first = batches(records.clone()).map_while(Result::ok).take(count.max(1).into());
    records.slice(..first.map(|batch| batch.bytes().len()).sum::<usize>())
}
