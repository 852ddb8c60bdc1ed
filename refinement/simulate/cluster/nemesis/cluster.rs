//! The state that all scripts share.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::future::poll_fn;
use std::io;
use std::path::Path;
use std::rc::Weak;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use kraftig_host::simulated::{Process, now};
use kraftig_log::disk::simulated::Access;
use kraftig_wire::messages::begin_quorum_epoch_request::BeginQuorumEpochRequest;
use kraftig_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;

use super::NAME;
use super::guarantee::Guarantee;
use super::links::Links;
use super::machine::DiskErrors;
use super::operator::Operator;
use super::slowness::Slowness;
use crate::cluster::context::Context;
use crate::cluster::settings::Settings;
use crate::cluster::wire::Message;
use crate::cluster::world::{Node, World, node_named};

/// The cluster, as the nemesis sees it.
pub(super) struct Cluster {
    pub(super) context: Context,
    pub(super) process: Process,
    pub(super) operator: Operator,
    pub(super) links: Links,
    pub(super) slowness: RefCell<Slowness>,
    pub(super) guarantee: RefCell<Guarantee>,
    /// The nodes whose processes and disks a script controls.
    pub(super) claimed: RefCell<BTreeSet<i32>>,
    pub(super) disk_errors: RefCell<Vec<Weak<DiskErrors>>>,
    pub(super) struck: RefCell<Vec<(Duration, String)>>,
    nodes: Vec<Node>,
    /// The names of the clients that have sent a request.
    clients: RefCell<BTreeSet<Arc<str>>>,
    active_controller: Cell<Option<i32>>,
}

impl Cluster {
    pub(super) fn new(context: &Context, world: &World) -> Self {
        let settings = context.settings();
        let process = Process::new(NAME, context.random(NAME).u64(..));
        Self {
            context: context.clone(),
            operator: Operator::new(settings, process.clone(), world.clients_host()),
            process,
            links: Links::new(now() + Duration::from_millis(settings.faults_ms)),
            slowness: RefCell::new(Slowness::new(context.random("slowness").u64(..))),
            guarantee: RefCell::new(Guarantee::new(settings)),
            claimed: RefCell::default(),
            disk_errors: RefCell::default(),
            struck: RefCell::default(),
            nodes: world.ids().map(|id| world.node(id).clone()).collect(),
            clients: RefCell::default(),
            active_controller: Cell::default(),
        }
    }

    pub(super) fn settings(&self) -> &Settings {
        self.context.settings()
    }

    pub(super) fn ids(&self) -> Vec<i32> {
        self.nodes.iter().map(|node| node.settings().id).collect()
    }

    pub(super) fn node(&self, id: i32) -> &Node {
        &self.nodes[id as usize - 1]
    }

    pub(super) fn is_claimed(&self, id: i32) -> bool {
        self.claimed.borrow().contains(&id)
    }

    pub(super) fn clients(&self) -> Vec<String> {
        self.clients.borrow().iter().map(ToString::to_string).collect()
    }

    /// Returns the controller that has last acted as the active one.
    pub(super) fn active_controller(&self) -> Option<i32> {
        self.active_controller.get()
    }

    /// Learns the clients and the active controller from a message.
    pub(super) fn learn(&self, message: &Message) {
        let Some(sender) = node_named(&message.from) else {
            if &*message.from != NAME {
                self.clients.borrow_mut().insert(message.from.clone());
            }
            return;
        };
        let is_active = message.is_request() && message.is::<BeginQuorumEpochRequest>()
            || message.response::<BrokerHeartbeatRequest>().is_some_and(|it| it.error_code == 0);
        if is_active {
            self.active_controller.set(Some(sender));
        }
    }

    /// Returns the error of an access to a disk, if it fails.
    pub(super) fn disk_error(&self, access: Access, path: &Path) -> Option<io::Error> {
        let errors = self.disk_errors.borrow();
        errors.iter().filter_map(Weak::upgrade).find_map(|errors| errors.of(access, path))
    }

    /// Starts the nodes that are down, unless a script has claimed them.
    pub(super) fn start_unclaimed(&self) {
        for node in self.nodes.iter().filter(|node| !self.is_claimed(node.settings().id)) {
            node.start();
        }
    }
}

/// Waits until `holds`, at most for `limit`. Returns whether it holds.
///
/// It needs no waker, because the nemesis polls every script after each step.
pub(super) async fn until(limit: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let end = now().saturating_add(limit);
    poll_fn(|_| match holds() {
        false if now() < end => Poll::Pending,
        holds => Poll::Ready(holds),
    })
    .await
}

pub(super) async fn sleep(duration: Duration) {
    until(duration, || false).await;
}
