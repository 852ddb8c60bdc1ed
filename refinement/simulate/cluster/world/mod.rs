//! The machines of a run: a host of turmoil for each node, one for all clients, and the store.

pub mod bucket;
mod format;
mod lifetime;
mod node;

use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, UNIX_EPOCH};

use kraftig_client::HostPort;
use kraftig_host::simulated;
use tokio::sync::mpsc;
use tokio::task::spawn_local;
use turmoil::{Builder, Sim};

use super::anomaly::Anomaly;
use super::context::Context;
use super::settings::NodeSettings;
pub(crate) use bucket::{Bucket, MAX_STORE_DELAY, StoreFault, Symptom};
pub(crate) use format::{CLUSTER_ID, CONTROLLER_LISTENER, directory_id};
pub(crate) use lifetime::Lifetime;
pub use node::RULES;
pub(crate) use node::{Node, Stage};

const BROKER_PORT: u16 = 9092;
const CONTROLLER_PORT: u16 = 9093;
/// The port of a broker's listener with SASL, if the settings have one.
pub(crate) const SASL_PORT: u16 = 9094;

static STEPS: AtomicU64 = AtomicU64::new(0);

/// Returns the number of steps that the run has completed. Any thread may call it.
pub(crate) fn steps() -> u64 {
    STEPS.load(Relaxed)
}

/// Returns the name of a node's host, and of its processes.
pub(crate) fn name(id: i32) -> String {
    format!("node-{id}")
}

/// Returns the node with this [`name`].
pub(crate) fn node_named(name: &str) -> Option<i32> {
    name.strip_prefix("node-")?.parse().ok()
}

/// Returns the paths at which the disks of a node are mounted.
pub(crate) fn log_directories(node: NodeSettings) -> impl Iterator<Item = PathBuf> {
    (1..=node.disks).map(move |number| PathBuf::from(format!("/{}/disk-{number}", name(node.id))))
}

/// Returns the address of a broker.
pub(crate) fn broker_address(id: i32) -> HostPort {
    HostPort { host: name(id), port: BROKER_PORT }
}

/// Returns the address of a controller.
pub(crate) fn controller_address(id: i32) -> HostPort {
    HostPort { host: name(id), port: CONTROLLER_PORT }
}

/// The host that all clients share.
#[derive(Clone)]
pub(crate) struct ClientsHost(mpsc::UnboundedSender<Pin<Box<dyn Future<Output = ()>>>>);

impl ClientsHost {
    fn new(sim: &mut Sim<'static>) -> Self {
        let (sender, mut tasks) = mpsc::unbounded_channel();
        sim.client("clients", async move {
            while let Some(task) = tasks.recv().await {
                spawn_local(task);
            }
            Ok(())
        });
        Self(sender)
    }

    /// Starts a task when the host runs next.
    pub(crate) fn spawn(&self, task: impl Future + 'static) {
        // The host runs as long as there is a sender.
        let _ = self.0.send(Box::pin(async { drop(task.await) }));
    }
}

/// The simulation, and the nodes in it.
pub(crate) struct World {
    sim: Sim<'static>,
    context: Context,
    /// In the order of their ids.
    nodes: Vec<Node>,
    clients_host: ClientsHost,
}

impl World {
    /// Creates formatted nodes that do not run yet.
    pub(crate) fn new(context: &Context, traces: Option<&Path>) -> Self {
        let settings = context.settings();
        let mut builder = Builder::new();
        simulated::network::configure(&mut builder);
        let mut sim = builder
            .rng_seed(context.random("network").u64(..))
            .epoch(UNIX_EPOCH)
            .simulation_duration(Duration::from_hours(24))
            .tick_duration(Duration::from_millis(settings.step_ms))
            // The hosts run one after the other through the same interval. A message that arrived
            // within its step could arrive before it was sent.
            .min_message_latency(Duration::from_millis(1))
            .max_message_latency(Duration::from_millis(settings.latency_ms.max(1)))
            .enable_random_order()
            .build();
        let nodes = settings.nodes.iter().map(|node| Node::new(context, *node, traces, &mut sim));
        let nodes: Vec<Node> = nodes.collect();
        format::format(context, &nodes);
        let clients_host = ClientsHost::new(&mut sim);
        Self { sim, context: context.clone(), nodes, clients_host }
    }

    pub(crate) fn clients_host(&self) -> ClientsHost {
        self.clients_host.clone()
    }

    pub(crate) fn now(&self) -> Duration {
        self.sim.elapsed()
    }

    /// Runs every host for one step. Fails if there is an anomaly.
    pub(crate) fn step(&mut self) -> Result<(), Anomaly> {
        self.sim.step().expect("no host ends, and no run takes a day");
        simulated::set_now(self.now());
        STEPS.fetch_add(1, Relaxed);
        self.context.anomaly().map_or(Ok(()), Err)
    }

    /// Steps until `is_done`, at most for `limit`. Returns whether it is done.
    pub(crate) fn step_until(
        &mut self,
        limit: Duration,
        mut is_done: impl FnMut(&mut Self) -> bool,
    ) -> Result<bool, Anomaly> {
        let end = self.now() + limit;
        while self.now() < end {
            self.step()?;
            if is_done(self) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the ids of all nodes.
    pub(crate) fn ids(&self) -> std::ops::RangeInclusive<i32> {
        1..=self.nodes.len() as i32
    }

    pub(crate) fn node(&self, id: i32) -> &Node {
        &self.nodes[id as usize - 1]
    }

    /// Returns the ids of the nodes that are not in this stage.
    pub(crate) fn others_than(&self, stage: Stage) -> Vec<i32> {
        self.ids().filter(|id| self.node(*id).stage() != stage).collect()
    }

    /// Ends the run as it is. The destructors of the nodes must not add to their traces.
    pub(crate) fn abandon(self) {
        std::mem::forget(self);
    }
}
