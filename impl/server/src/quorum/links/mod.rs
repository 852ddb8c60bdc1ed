//! Connections to the other controllers. Each controller has a [`link`] with a task and a
//! connection. The set of links follows the voters and the leader.

mod link;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use kraftig_host::task::spawn_on;
use kraftig_host::thread::channel;
use kraftig_spec::quorum::Request;
use kraftig_spec::types::{NodeId, ReplicaKey};
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::messages::Sender;
use super::recovery::LARGEST_BATCH;
use super::voters::{Voter, Voters};
use super::{Command, identity};
use crate::net::client::{ClientOptions, SharedSecurity};
use link::{Link, PendingRequest, Shared, lock};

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
    /// Whether the check of this node's own address has started.
    checks_own_address: bool,
}

impl Links {
    /// Starts links to `peers` on the current runtime.
    pub(super) fn start(options: LinksOptions, peers: Vec<Peer>) -> Self {
        let LinksOptions {
            local,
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
        let (voters, foreign, misplaced, lost) = Default::default();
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
            checks_own_address: false,
        };
        for peer in peers {
            links.reach(peer);
        }
        links
    }

    /// Updates the voters.
    pub(super) fn voters(&mut self, voters: &Arc<Voters>) {
        *lock(&self.shared.voters) = voters.clone();
        let here = |voter: &Voter| voters.address(voter.replica.id, &self.listener);
        for peer in voters.voters.iter().filter_map(here).collect::<Vec<_>>() {
            self.reach(peer);
        }
        self.close_useless();
    }

    /// Updates the leader. Without one, the link to the former leader stays open.
    pub(super) fn leads(&mut self, leader: Option<NodeId>) {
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

    /// Handles the address of the leader in a response. The addresses in the log have priority,
    /// unless the leader cannot be reached there: the log of a node that was down may have a former
    /// address.
    pub(super) fn located(&mut self, leader: Peer, itself: bool) {
        let voters = lock(&self.shared.voters).clone();
        let logged = voters.address(leader.id, &self.listener);
        if leader.id.0 < 0 || logged.is_some() && voters.kraft_version == 0 {
            return;
        }
        if let Some(logged) = logged.clone().filter(|_| !itself) {
            let tried = lock(&self.addresses).get(&leader.id).cloned();
            if tried.is_some() && lock(&self.shared.lost).get(&leader.id) == tried.as_ref() {
                // The other node may know less than the log, so the two addresses are tried
                // alternately.
                let next = if tried.as_ref() == Some(&leader) { logged } else { leader };
                self.reach(next);
            }
            return;
        }
        if logged.is_none()
            && let Some(other) = self.unlisted_leader.replace(leader.id)
            && other != leader.id
            && voters.get(other).is_none()
        {
            // Responses may name many wrong leaders, so only one link is kept for them.
            self.close(other);
        }
        self.reach(leader);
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

    /// Checks once whether another node listens at this node's address in the voter set.
    fn check_own_address(&mut self, own: Peer) {
        if !std::mem::replace(&mut self.checks_own_address, true) {
            let Shared { sender, options, commands, .. } = &*self.shared;
            let (cluster_id, options) = (sender.cluster_id.clone(), options.clone());
            let (retry, commands) = (identity::RETRY, commands.clone());
            let watch = identity::watch(own, self.local, cluster_id, options, retry, commands);
            spawn_on(&self.runtime, watch);
        }
    }

    /// Sends a request. It replaces a pending one to the same node.
    pub(super) fn send(&self, to: NodeId, correlation: u32, request: Request) {
        if let Some(pending) = self.pending.get(&to) {
            pending.send_replace(Some((correlation, request)));
        } else if let Some(commands) = self.shared.commands.upgrade() {
            // The address is unknown. With a full queue, the request ends by its timeout.
            let _ = commands.try_send(Command::Failed { to, correlation });
        }
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::controller::record::Endpoint;
    use kraftig_spec::quorum::Fetch;
    use kraftig_spec::types::{DirectoryId, Epoch, Offset};

    use super::*;
    use crate::quorum::KRAFT_VERSIONS;

    const LISTENER: &str = "CONTROLLER";

    fn peer(port: u16) -> Peer {
        Peer { id: NodeId(2), host: "127.0.0.1".to_owned(), port }
    }

    /// An unused port.
    const CLOSED: u16 = 1;

    const LOCAL: ReplicaKey = ReplicaKey { id: NodeId(1), directory: DirectoryId::ABSENT };

    /// Voters in the log, with their ports.
    fn logged<const N: usize>(nodes: [(i32, u16); N]) -> Arc<Voters> {
        let voter = |(id, port)| {
            let endpoint = Endpoint {
                name: LISTENER.to_owned(),
                host: "127.0.0.1".to_owned(),
                port,
                security_protocol: 0,
            };
            let directory = DirectoryId(kraftig_wire::Uuid([2; 16]));
            let replica = ReplicaKey { id: NodeId(id), directory };
            Voter { replica, endpoints: vec![endpoint], kraft_versions: KRAFT_VERSIONS }
        };
        Arc::new(Voters { kraft_version: 1, voters: nodes.map(voter).into() })
    }

    /// Node 1 without any links.
    fn links(commands: &Arc<channel::Sender<Command>>) -> Links {
        let options = LinksOptions {
            local: LOCAL,
            listener: LISTENER.to_owned(),
            sender: Sender {
                cluster_id: "cluster".into(),
                endpoints: Vec::new(),
                limits: crate::quorum::FetchLimits::default(),
            },
            timeout: Duration::from_secs(2),
            security: SharedSecurity::default(),
            commands: Arc::downgrade(commands),
            addresses: Addresses::default(),
            outcomes: Outcomes::default(),
        };
        Links::start(options, Vec::new())
    }

    fn fetch() -> Fetch {
        Fetch {
            epoch: Epoch(1),
            replica: LOCAL,
            offset: Offset(0),
            last_fetched_epoch: Epoch(0),
            high_watermark: Offset(0),
            may_park: false,
        }
    }

    #[tokio::test]
    async fn a_leader_that_moved_is_found_by_the_addresses_in_responses() {
        let (commands, mut received) = channel::to_thread(16);
        let commands = Arc::new(commands);
        let mut links = links(&commands);
        links.voters(&logged([(2, CLOSED)]));
        let addresses = links.addresses.clone();
        let at = || lock(&addresses)[&NodeId(2)].port;
        links.located(peer(9002), false);
        assert_eq!(at(), CLOSED, "it may be there");

        links.send(NodeId(2), 7, Request::Fetch(fetch()));
        let first_two = tokio::task::spawn_blocking(move || {
            let mut next = || kraftig_host::thread::block_on(received.recv(None)).unwrap();
            let first_two = (next(), next());
            (received, first_two)
        });
        let (mut received, first_two) = first_two.await.unwrap();
        assert!(matches!(first_two.0, Command::Unreachable { node: NodeId(2) }));
        assert!(matches!(first_two.1, Command::Failed { to: NodeId(2), correlation: 7 }));
        links.located(peer(9002), false);
        assert_eq!(at(), 9002);
        let ended = received.try_recv().unwrap();
        assert!(matches!(ended, Command::Failed { to: NodeId(2), correlation: 7 }));
        links.located(peer(9003), false);
        assert_eq!(at(), 9002, "it may be there");
        // The leader is not there either, so the address in the log is tried again.
        lock(&links.shared.lost).insert(NodeId(2), peer(9002));
        links.located(peer(9002), false);
        assert_eq!(at(), CLOSED);
        // The leader's own announcement has priority, until the log has new voters.
        links.located(peer(9004), true);
        assert_eq!(at(), 9004);
        links.voters(&logged([(2, 9005)]));
        assert_eq!(at(), 9005);
    }

    #[tokio::test]
    async fn links_to_former_voters_are_closed() {
        let (commands, mut received) = channel::to_thread(16);
        let commands = Arc::new(commands);
        let mut links = links(&commands);
        links.reach(Peer { id: NodeId(-2), ..peer(9000) });
        let known = |links: &Links| links.pending.keys().map(|id| id.0).collect::<Vec<_>>();
        links.voters(&logged([(2, 9002), (3, 9003), (4, 9004)]));
        links.leads(Some(NodeId(3)));
        links.voters(&logged([(2, 9002)]));
        assert_eq!(known(&links), [-2, 2, 3], "node 3 leads until it hears that it is removed");
        links.leads(None);
        assert_eq!(known(&links), [-2, 2, 3], "no other leader");
        links.leads(Some(NodeId(2)));
        assert_eq!(known(&links), [-2, 2]);
        assert_eq!(lock(&links.addresses).keys().map(|id| id.0).collect::<Vec<_>>(), [-2, 2]);

        // A leader that is not in the log, then another one.
        links.located(Peer { id: NodeId(5), ..peer(9005) }, false);
        links.leads(Some(NodeId(4)));
        assert_eq!(known(&links), [-2, 2, 5], "it may not be known yet that it leads");
        links.leads(Some(NodeId(5)));
        links.send(NodeId(5), 7, Request::Fetch(fetch()));
        links.leads(Some(NodeId(2)));
        assert_eq!(known(&links), [-2, 2]);
        let ended = received.try_recv().unwrap();
        assert!(matches!(ended, Command::Failed { to: NodeId(5), correlation: 7 }));
        // A task for each that is left.
        while Arc::strong_count(&links.shared) > 3 {
            tokio::task::yield_now().await;
        }
    }
}
