//! Connections to the other controllers. Each controller has a [`link`] with a task and a
//! connection. The set of links follows the voters and the leader.
//!
//! A link to a dynamic voter begins with its address in the log. If that fails, the link changes to
//! a bootstrap server that is this voter, or to the address that other nodes report for the leader.
//! If that fails too, it returns to the address in the log.

mod link;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use kraftig_host::sync::lock;
use kraftig_host::task::spawn_on;
use kraftig_host::thread::channel;
use kraftig_spec::quorum::{Error, Request};
use kraftig_spec::types::{NodeId, Offset, ReplicaKey};
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::identity::OwnCheck;
use super::messages::Sender;
use super::recovery::LARGEST_BATCH;
use super::voters::Voters;
use super::{Command, QuorumStatus, identity};
use crate::net::client::{ClientOptions, SharedSecurity};
use link::{Link, PendingRequest, Shared};

/// Maximum size of a response without its records.
const MAX_OVERHEAD_BYTES: usize = 64 << 10;

/// The address of another controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The node id. Bootstrap servers have negative ids, as their real ones are unknown.
    pub id: NodeId,
    /// Its host.
    pub host: String,
    /// Its port.
    pub port: u16,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, host, port } = self;
        if id.0 < 0 { write!(f, "the controller") } else { write!(f, "node {id}") }?;
        write!(f, " at {host}:{port}")
    }
}

/// The addresses of the controllers by id.
pub(super) type Addresses = Arc<Mutex<BTreeMap<NodeId, Peer>>>;
/// The result of the last request to each controller: `None`, or why there was no response.
pub(super) type Outcomes = Arc<Mutex<BTreeMap<NodeId, Option<String>>>>;

/// The options of the links.
pub(super) struct LinksOptions {
    pub(super) local: ReplicaKey,
    /// Shared with the handle.
    pub(super) own_check: OwnCheck,
    /// The name of the listener between controllers.
    pub(super) listener: String,
    pub(super) sender: Sender,
    /// The timeout for connecting.
    pub(super) timeout: Duration,
    /// The security of the listener.
    pub(super) security: SharedSecurity,
    /// The receiver of responses.
    pub(super) commands: Weak<channel::Sender<Command>>,
    /// Shared with the handle.
    pub(super) addresses: Addresses,
    /// Shared with the handle.
    pub(super) outcomes: Outcomes,
}

/// The links to all other controllers. They end when this is dropped.
pub(super) struct Links {
    local: ReplicaKey,
    listener: String,
    runtime: Handle,
    addresses: Addresses,
    shared: Arc<Shared>,
    pending: BTreeMap<NodeId, watch::Sender<Option<PendingRequest>>>,
    /// The current or last known leader.
    leader: Option<NodeId>,
    /// A leader that is no voter in this node's log. Its address comes from other controllers.
    unlisted_leader: Option<NodeId>,
    own_check: OwnCheck,
}

impl Links {
    /// Starts links to `peers` on the current runtime.
    pub(super) fn start(options: LinksOptions, peers: Vec<Peer>) -> Self {
        let LinksOptions {
            local,
            own_check,
            listener,
            sender,
            timeout,
            security,
            commands,
            addresses,
            outcomes,
        } = options;
        let options = ClientOptions {
            client_id: format!("raft-client-{}", local.id),
            connect_timeout: timeout,
            max_response_bytes: LARGEST_BATCH + MAX_OVERHEAD_BYTES,
            resets: false,
            security,
        };
        let unnamed = peers.iter().filter(|peer| peer.id.0 < 0).count();
        let (voters, foreign, misplaced, lost, has_seen_leader, has_records) = Default::default();
        let shared = Shared {
            sender,
            options,
            commands,
            voters,
            unnamed,
            foreign,
            misplaced,
            lost,
            outcomes,
            has_seen_leader,
            has_records,
        };
        let mut links = Self {
            local,
            listener,
            runtime: Handle::current(),
            addresses,
            shared: Arc::new(shared),
            pending: BTreeMap::new(),
            leader: None,
            unlisted_leader: None,
            own_check,
        };
        for peer in peers {
            links.reach(peer);
        }
        links
    }

    /// Updates the voters. The links of unchanged voters keep their addresses: after a move, the
    /// log receives the new addresses one at a time, and each commit needs those links.
    pub(super) fn voters(&mut self, voters: &Arc<Voters>) {
        let before = std::mem::replace(&mut *lock(&self.shared.voters), voters.clone());
        for voter in &voters.voters {
            let id = voter.replica.id;
            let Some(logged) = voters.address(id, &self.listener) else { continue };
            let is_unchanged = before.get(id).is_some_and(|known| known.replica == voter.replica)
                && before.address(id, &self.listener).as_ref() == Some(&logged);
            if !is_unchanged {
                self.reach(logged);
            }
        }
        self.close_useless();
    }

    /// Updates what the links know of this node's quorum.
    pub(super) fn status(&mut self, status: &QuorumStatus) {
        self.shared.has_seen_leader.fetch_or(status.is_following, Ordering::Relaxed);
        self.shared.has_records.fetch_or(status.end > Offset::ZERO, Ordering::Relaxed);
        self.leads(status.leader);
    }

    /// Updates the leader. Without one, the link to the former leader stays open.
    fn leads(&mut self, leader: Option<NodeId>) {
        if leader.is_none() || leader == self.leader {
            return;
        }
        let before = std::mem::replace(&mut self.leader, leader);
        if before == self.unlisted_leader {
            self.unlisted_leader = None;
        }
        self.close_useless();
    }

    /// Closes links to nodes that are neither voters nor leaders. A removed voter may lead until
    /// its removal is committed.
    fn close_useless(&mut self) {
        let voters = lock(&self.shared.voters).clone();
        let leads = [self.leader, self.unlisted_leader];
        // The links to bootstrap servers stay open.
        let is_useless =
            |id: &NodeId| id.0 >= 0 && voters.get(*id).is_none() && !leads.contains(&Some(*id));
        for id in self.pending.keys().copied().filter(is_useless).collect::<Vec<_>>() {
            self.close(id);
        }
    }

    fn close(&mut self, id: NodeId) {
        lock(&self.addresses).remove(&id);
        self.shared.forget(id);
        if let Some(pending) = self.pending.remove(&id) {
            self.end(id, &pending);
        }
    }

    /// Fails the pending request of a closed link.
    fn end(&self, id: NodeId, pending: &watch::Sender<Option<PendingRequest>>) {
        let pending = pending.borrow().as_ref().map(|(correlation, _)| *correlation);
        if let (Some(correlation), Some(commands)) = (pending, self.shared.commands.upgrade()) {
            // With a full queue, the request ends by its timeout.
            let _ = commands.try_send(Command::Failed { to: id, correlation });
        }
    }

    /// Handles the address of the leader in a message. The addresses in the log have priority, also
    /// over the leader's own claim, which no node has checked. But the leader may have moved, so
    /// this one is tried if it cannot be reached there.
    pub(super) fn located(&mut self, leader: Peer) {
        let voters = lock(&self.shared.voters).clone();
        let logged = voters.address(leader.id, &self.listener);
        if leader.id.0 < 0 || logged.is_some() && voters.kraft_version == 0 {
            return;
        }
        if let Some(logged) = logged {
            if let Some(failed) = self.failed_address(leader.id) {
                // The other node may know less than the log, so the two addresses are tried
                // alternately.
                let next = if failed == leader { logged } else { leader };
                self.try_instead(failed, next);
            }
            return;
        }
        if let Some(other) = self.unlisted_leader.replace(leader.id)
            && other != leader.id
            && voters.get(other).is_none()
        {
            // Responses may name many wrong leaders, so only one link is kept for them.
            self.close(other);
        }
        self.reach(leader);
    }

    /// Handles a response of `replica` on the link `from`. If a bootstrap server is a voter whose
    /// link has failed, that voter has moved there.
    pub(super) fn responded(&mut self, from: NodeId, replica: ReplicaKey, error: Error) {
        // A node with another history rejects all requests with this error.
        if from.0 >= 0 || error == Error::InvalidRequest {
            return;
        }
        let Some(failed) = lock(&self.shared.lost).get(&replica.id).cloned() else { return };
        let Some(server) = lock(&self.addresses).get(&from).cloned() else { return };
        let moved = Peer { id: replica.id, ..server };
        let voters = lock(&self.shared.voters).clone();
        let is_voter = voters.kraft_version > 0
            && voters.get(replica.id).is_some_and(|voter| voter.replica == replica);
        let is_linked = lock(&self.addresses).get(&replica.id) == Some(&moved);
        // A load balancer may lead one connection to the voter, and the next one elsewhere.
        if is_voter && !is_linked && moved != failed {
            tracing::info!("quorum: cannot reach {failed}. Using {moved}, a bootstrap server");
            self.reach(moved);
        }
    }

    /// Returns the address of a link if its last request has failed there.
    fn failed_address(&self, id: NodeId) -> Option<Peer> {
        let failed = lock(&self.shared.lost).get(&id).cloned()?;
        let is_current = lock(&self.addresses).get(&id) == Some(&failed);
        is_current.then_some(failed)
    }

    /// Changes a link to an address that may be outdated as well. The voter counts as lost until it
    /// responds, so a bootstrap server can still replace that address.
    fn try_instead(&mut self, failed: Peer, next: Peer) {
        if next != failed {
            self.reach(next);
            lock(&self.shared.lost).insert(failed.id, failed);
        }
    }

    /// Opens a link to a peer, unless there is one to the same address.
    fn reach(&mut self, peer: Peer) {
        let known = lock(&self.addresses).insert(peer.id, peer.clone());
        if peer.id == self.local.id {
            return self.check_own_address(peer);
        }
        if known.as_ref() == Some(&peer) {
            return;
        }
        let (to, pending) = watch::channel(None);
        let id = peer.id;
        // Earlier results are about the former address.
        self.shared.forget(id);
        let link = Link::new(peer, self.shared.clone(), pending);
        spawn_on(&self.runtime, link.run());
        // Close the link to the former address.
        if let Some(before) = self.pending.insert(id, to) {
            self.end(id, &before);
        }
    }

    /// Checks whether another process listens at this node's address in the voter set.
    fn check_own_address(&self, own: Peer) {
        if self.own_check.set_address(&own) {
            let Shared { sender, options, commands, .. } = &*self.shared;
            let (cluster_id, options) = (sender.cluster_id.clone(), options.clone());
            let (retry, commands) = (identity::RETRY, commands.clone());
            let check = self.own_check.clone().run(own, cluster_id, options, retry, commands);
            spawn_on(&self.runtime, check);
        }
    }

    /// Sends a request. It replaces a pending one to the same node.
    pub(super) fn send(&mut self, to: NodeId, correlation: u32, request: Request) {
        if let Some(failed) = self.failed_address(to) {
            let logged = lock(&self.shared.voters).address(to, &self.listener);
            if let Some(logged) = logged {
                self.try_instead(failed, logged);
            }
        }
        if let Some(pending) = self.pending.get(&to).filter(|_| !self.own_check.is_blocking()) {
            pending.send_replace(Some((correlation, request)));
        } else if let Some(commands) = self.shared.commands.upgrade() {
            // The address is unknown, or this node may be a clone. With a full queue, the request
            // ends by its timeout.
            let _ = commands.try_send(Command::Failed { to, correlation });
        }
    }
}

#[cfg(test)]
mod tests;
