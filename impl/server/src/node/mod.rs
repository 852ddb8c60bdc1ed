//! A node with all of its parts, which start and stop in the same order as in Kafka.

mod announced;
mod bootstrap;
mod error;
mod host_name;
mod levels;
mod locks;
mod membership;
mod options;
mod static_voters;
mod stopped;

use std::future::{pending, ready};
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use kraftig_log::meta_properties::Ensemble;
use kraftig_log::{checkpoint, disk};
use kraftig_spec::broker::epoch_at_stop;
use kraftig_spec::controller::Image;
use kraftig_spec::controller::record::RegisterController;
use kraftig_spec::types::Offset;
use kraftig_wire::messages::broker_registration_request::BrokerRegistrationRequest;
use tokio::sync::mpsc::Receiver;
use tokio::task::{JoinHandle, block_in_place};

use crate::api::{Observer, Requests, Services};
use crate::broker::dynamic_config::DynamicConfig;
use crate::broker::{Broker, directories, lifecycle};
use crate::config::Config;
use crate::controller::probes::{OwnNode, Prober};
use crate::controller::{
    self, Apply, ControllerFailure, ControllerHandle, ControllerOptions, DecisionOptions,
    registration,
};
use crate::coordinator::{Coordinator, transactions};
use crate::metrics::{self, Metrics, Stage};
use crate::net::{BindError, Bound, Security};
use crate::quorum::{QuorumEvent, QuorumHandle};
use crate::replication;
use crate::storage::ReplicaManager;
use crate::trace::BrokerTrace;

use announced::registration;
pub use error::NodeError;
use levels::check_levels;
pub use locks::check_zookeeper;
use locks::{Locks, take_log_dirs};
use options::{decisions, quorum_options, settings, snapshot_options};
pub use stopped::{StoppedNode, check_unused};

/// Options of a node that are not in its configuration.
#[derive(Clone, Debug, Default)]
pub struct ServerOptions {
    /// The file for the trace of the metadata quorum.
    pub trace: Option<PathBuf>,
    /// The directory for the traces of the quorum, the controller and the broker.
    pub trace_dir: Option<PathBuf>,
}

/// The names of the trace files.
const QUORUM_TRACE: &str = "quorum.jsonl";
const CONTROLLER_TRACE: &str = "controller.jsonl";
const PARTITIONS_TRACE: &str = "partitions.jsonl";

/// Interval at which a start without enough disk space is retried.
const DISK_SPACE_RETRY: Duration = Duration::from_secs(1);
/// Time after which a stopping node logs what it waits for.
const SHUTDOWN_MESSAGE_DELAY: Duration = Duration::from_secs(1);
/// Free disk space, in bytes, at which the start is retried.
const MIN_START_BYTES: u64 = 1 << 20;

/// A running node.
pub struct Node {
    running: Running,
    locks: Locks,
}

struct Running {
    broker: Arc<Broker>,
    services: Arc<Services>,
    metrics: Metrics,
    quorum: QuorumHandle,
    controller: JoinHandle<Result<(), ControllerFailure>>,
    addresses: Vec<(String, SocketAddr)>,
    /// The tasks that serve clients.
    broker_tasks: Vec<JoinHandle<()>>,
    /// The tasks that serve other nodes.
    controller_tasks: Vec<JoinHandle<()>>,
    keeps_alive: Option<JoinHandle<()>>,
    /// The broker epoch of the last clean shutdown, or -1.
    previous_epoch: i64,
}

impl Node {
    /// Starts a node and returns when it serves requests. Needs a runtime with several threads,
    /// because recovery blocks.
    pub async fn start(config: Config, options: ServerOptions) -> Result<Self, NodeError> {
        Self::start_boxed(config, options).await
    }

    /// Boxed, so that the node is compiled with this crate, and not again with each caller.
    fn start_boxed(
        config: Config,
        options: ServerOptions,
    ) -> Pin<Box<dyn Future<Output = Result<Self, NodeError>> + Send>> {
        Box::pin(async move {
            match Self::start_until(config, options, pending::<()>()).await? {
                ControlFlow::Continue(node) => Ok(node),
                ControlFlow::Break(()) => unreachable!("a pending future never completes"),
            }
        })
    }

    /// Starts a node, unless `stop` completes first. In this case, the node shuts down again.
    pub async fn start_until<S>(
        config: Config,
        options: ServerOptions,
        stop: impl Future<Output = S>,
    ) -> Result<ControlFlow<S, Self>, NodeError> {
        config.check_served()?;
        let mut stop = pin!(stop);
        loop {
            let started = Self::start_once(config.clone(), options.clone(), stop.as_mut()).await;
            let Some(full) = started.as_ref().err().and_then(NodeError::out_of_disk_space) else {
                return started;
            };
            tracing::error!(
                "{full}. The node starts as soon as there is space: delete or move other files of the file system, or enlarge it"
            );
            let directory = full.path.parent().filter(|parent| !parent.as_os_str().is_empty());
            let directory = directory.unwrap_or(Path::new("."));
            loop {
                tokio::select! {
                    stopped = stop.as_mut() => return Ok(ControlFlow::Break(stopped)),
                    () = tokio::time::sleep(DISK_SPACE_RETRY) => {}
                }
                // If the free disk space is unknown, the next attempt reports the error.
                if disk::room(directory).map_or(true, |free| free >= MIN_START_BYTES) {
                    break;
                }
            }
        }
    }

    async fn start_once<S>(
        config: Config,
        options: ServerOptions,
        stop: impl Future<Output = S>,
    ) -> Result<ControlFlow<S, Self>, NodeError> {
        let mut locks = Locks::acquire(&config)?;
        let ensemble = locks.look(&config);
        // On the heap, because the callers' futures would be too large otherwise.
        match Box::pin(Running::start(config, ensemble, options, stop)).await {
            Ok(ControlFlow::Continue(running)) => {
                Ok(ControlFlow::Continue(Self { running, locks }))
            }
            Ok(ControlFlow::Break(stopped)) => {
                locks.release();
                Ok(ControlFlow::Break(stopped))
            }
            Err(error) => {
                locks.release();
                Err(error)
            }
        }
    }

    /// Returns the address of a listener. `http` is the one for metrics.
    pub fn address(&self, listener: &str) -> Option<SocketAddr> {
        let addresses = &self.running.addresses;
        addresses.iter().find(|(name, _)| name == listener).map(|(_, address)| *address)
    }

    /// Returns the request handlers. They exist while the node runs.
    pub(crate) fn services(&self) -> Weak<Services> {
        Arc::downgrade(&self.running.services)
    }

    /// Waits until the node fails, and returns the error.
    pub async fn failed(&mut self) -> NodeError {
        let running = &mut self.running;
        let is_broker = running.broker.config.roles.broker;
        tokio::select! {
            ended = &mut running.controller => why_it_ended(ended).into(),
            () = running.broker.replicas.all_directories_offline(), if is_broker => {
                NodeError::NoDirectoryLeft
            }
        }
    }

    /// Shuts the node down cleanly, so that its next start needs no recovery: moves leaderships to
    /// other brokers, closes connections and flushes the logs.
    pub async fn stop(self) {
        self.stop_boxed().await;
    }

    /// Boxed like [`start_boxed`](Self::start_boxed).
    fn stop_boxed(self) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(self.shut_down())
    }

    async fn shut_down(self) {
        let Self { mut running, locks } = self;
        running.metrics.set_stage(Stage::Stopping);
        let config = &running.broker.config;
        end(running.keeps_alive.take().into_iter().collect()).await;
        if config.roles.broker && config.broker.controlled_shutdown_enable {
            leave(&running.broker).await;
        }
        running.end().await;
        locks.release();
    }
}

/// Performs the controlled shutdown of the broker. Logs the reason if it takes long.
async fn leave(broker: &Broker) {
    let mut left = pin!(lifecycle::leave(broker));
    if tokio::time::timeout(SHUTDOWN_MESSAGE_DELAY, left.as_mut()).await.is_err() {
        tracing::info!(
            "Waiting for the active controller to move this broker's leaderships to other brokers. Without a response, the \
             broker stops after {} ms (broker.session.timeout.ms)",
            broker.config.broker.session_timeout_ms
        );
        left.await;
    }
}

/// Aborts tasks and waits until they have ended.
async fn end(tasks: Vec<JoinHandle<()>>) {
    for task in &tasks {
        task.abort();
    }
    for task in tasks {
        // The error is the requested abort.
        let _ = task.await;
    }
}

fn why_it_ended(
    ended: Result<Result<(), ControllerFailure>, tokio::task::JoinError>,
) -> ControllerFailure {
    match ended {
        Ok(Err(failure)) => failure,
        Ok(Ok(())) | Err(_) => ControllerFailure::Gone,
    }
}

impl Running {
    async fn start<S>(
        mut config: Config,
        mut ensemble: Ensemble,
        options: ServerOptions,
        stop: impl Future<Output = S>,
    ) -> Result<ControlFlow<S, Self>, NodeError> {
        let begun = Instant::now();
        locks::verify(&config, &ensemble)?;
        let security = Arc::new(block_in_place(|| Security::new(&config))?);
        let settings = Arc::new(settings(&config, &ensemble));
        let first_records = bootstrap::records(&config, &settings)?;
        let bound = bind(&config)?;
        let listener = metrics::bind(&config)?;
        ensemble.assign_directory_ids()?;
        let voters = block_in_place(|| {
            static_voters::former(&config, &ensemble, &bound, security.controllers())
        })?;
        config.voters.extend(voters);

        let decisions = decisions(&config, &bound, settings.clone(), first_records)?;
        let is_traced = options.trace_dir.is_some();
        let (trace, of_controller) = open_tracers(&config, options.trace_dir.as_deref())?;
        let options = quorum_options(&config, &ensemble, &bound, security.controllers(), options)?;
        let (quorum, events) = block_in_place(|| {
            let mut recovered = crate::quorum::recover(options)?;
            check_levels(&config, &mut recovered, &decisions)?;
            Ok::<_, NodeError>(recovered.start()?)
        })?;
        let is_broker = config.roles.broker;
        // A controller without the broker role has no partitions. It ignores other files in its
        // directories.
        let (log_dirs, previous_epoch) =
            if is_broker { take_log_dirs(&config, &ensemble) } else { (Vec::new(), -1) };
        if is_broker && log_dirs.iter().all(|dir| dir.id.is_none()) {
            return Err(NodeError::NoDirectoryLeft);
        }
        let metadata = Arc::new(ArcSwap::from_pointee(Image::default()));
        let replicas = ReplicaManager::new(&config, settings.clone(), metadata.clone(), &log_dirs);
        if trace.is_enabled() {
            replicas.enable_trace(trace);
        }
        let announced = decisions.registration.clone();
        let dynamic = Arc::new(DynamicConfig::new(config.clone(), replicas.clone(), security));
        let apply = apply(&config, &dynamic, &replicas);
        let (handle, controller) = start_controller(
            &config,
            decisions,
            &metadata,
            apply,
            (&quorum, events),
            of_controller,
        );
        let registration = if is_broker {
            Some(registration(&config, &bound, &settings, &log_dirs, previous_epoch)?)
        } else {
            None
        };
        let broker =
            Broker::new(config, dynamic, settings, metadata, replicas, handle, quorum.clone());
        let broker = Arc::new(broker);
        let services = services(&broker, listener.is_some(), is_traced);
        let mut running = Self {
            metrics: Metrics::serve(listener, services.clone())?,
            services,
            broker,
            quorum,
            controller,
            addresses: Vec::new(),
            broker_tasks: Vec::new(),
            controller_tasks: Vec::new(),
            keeps_alive: None,
            previous_epoch,
        };
        let aborted = tokio::select! {
            joined = running.join_and_serve(bound, registration, announced) => joined.err().map(Err),
            stopped = stop => Some(Ok(stopped)),
        };
        if let Some(aborted) = aborted {
            running.end().await;
            return aborted.map(ControlFlow::Break);
        }
        running.report_ready(begun);
        Ok(ControlFlow::Continue(running))
    }

    fn report_ready(&mut self, begun: Instant) {
        self.metrics.set_stage(Stage::Running);
        self.addresses.extend(self.metrics.address().map(|at| ("http".to_owned(), at)));
        let listeners: Vec<String> =
            self.addresses.iter().map(|(name, address)| format!("{name}://{address}")).collect();
        tracing::info!(
            "Node {} is ready after {} ms: {}",
            self.broker.id(),
            begun.elapsed().as_millis(),
            listeners.join(", ")
        );
    }

    /// Shuts everything down so that the next start needs no recovery.
    async fn end(self) {
        end(self.keeps_alive.into_iter().collect()).await;
        end(self.broker_tasks).await;
        self.services.coordinator.close();
        self.services.transactions.close();
        // The controller must stop before the partitions are closed, because it could create or
        // change them.
        self.broker.controller.stop();
        // The task may have failed before.
        if !self.controller.is_finished() {
            let _ = self.controller.await;
        }
        // From now on another controller can lead, so the cluster does not wait for the rest of the
        // shutdown.
        self.quorum.leave().await;
        end(self.controller_tasks).await;
        let clean = block_in_place(|| self.broker.replicas.close());
        self.quorum.stop().await;
        let Some(epoch) = epoch_at_stop(self.previous_epoch, self.broker.epoch()) else { return };
        for dir in clean {
            if let Err(error) = checkpoint::write_clean_shutdown(&dir, epoch) {
                tracing::warn!("{error}. The next start recovers as after a crash");
            }
        }
    }

    /// Serves other controllers, joins the cluster, and then serves clients.
    async fn join_and_serve(
        &mut self,
        bound: Vec<Bound>,
        registration: Option<BrokerRegistrationRequest>,
        announced: RegisterController,
    ) -> Result<(), NodeError> {
        let limits = self.broker.dynamic.limits(true);
        let addresses = bound.iter().map(Bound::address).collect();
        let (of_controllers, mut of_brokers): (Vec<Bound>, Vec<Bound>) =
            bound.into_iter().partition(Bound::is_controller);
        for listener in of_controllers {
            self.addresses.push((listener.name().to_owned(), listener.address()));
            let security = self.broker.dynamic.security.listener(listener.name());
            let start = may_respond(self.broker.clone(), listener.name().to_owned());
            self.controller_tasks.push(listener.serve(
                start,
                security,
                self.services.clone(),
                limits.clone(),
            )?);
        }
        let config = &self.broker.config;
        if config.roles.controller {
            let task = membership::maintain(self.broker.clone(), announced.end_points.clone());
            self.controller_tasks.push(tokio::spawn(task));
            let Broker { controller, metadata, .. } = &*self.broker;
            let listener = config.listeners.inter_broker_name.clone();
            let own = OwnNode { id: config.node_id, addresses };
            let prober = Prober::new(controller.clone(), metadata.clone(), listener, own);
            self.controller_tasks.push(tokio::spawn(prober.run()));
            let broker = self.broker.clone();
            self.controller_tasks.push(tokio::spawn(async move {
                let Broker { controller, metadata, to_controller_alone, .. } = &*broker;
                registration::maintain(controller, metadata, to_controller_alone, announced).await;
            }));
        }
        // One of several controllers must serve requests before a leader can be elected.
        let leads_alone = match &self.quorum.voters().voters[..] {
            [voter] => config.roles.controller && voter.replica.id == config.node_id,
            _ => false,
        };
        let replicas = &self.broker.replicas;
        let register_again = registration
            .clone()
            .map(|registration| directories::register_again(self.broker.clone(), registration));
        tokio::select! {
            ended = &mut self.controller => return Err(why_it_ended(ended).into()),
            () = replicas.all_directories_offline(), if config.roles.broker => {
                return Err(NodeError::NoDirectoryLeft);
            }
            joined = join(&self.broker, registration, leads_alone, &mut of_brokers) => joined?,
        }
        if config.roles.broker {
            self.broker.replicas.start_housekeeping();
            self.keeps_alive = Some(tokio::spawn(lifecycle::keep_alive(self.broker.clone())));
            let assign = directories::assign(self.broker.clone());
            self.broker_tasks.push(tokio::spawn(assign));
            self.broker_tasks.extend(register_again.map(tokio::spawn));
            self.broker_tasks.push(tokio::spawn(replication::run(self.broker.clone())));
            self.broker_tasks.push(tokio::spawn(self.services.coordinator.clone().run()));
            self.broker_tasks.push(tokio::spawn(self.services.transactions.clone().run()));
        }
        let limits = self.broker.dynamic.limits(false);
        for listener in of_brokers {
            self.addresses.push((listener.name().to_owned(), listener.address()));
            let security = self.broker.dynamic.security.listener(listener.name());
            self.broker_tasks.push(listener.serve(
                // The broker has joined the cluster, so it has the ACLs.
                ready(()),
                security,
                self.services.clone(),
                limits.clone(),
            )?);
        }
        Ok(())
    }
}

/// Returns when a controller listener may respond: before the ACLs are loaded only if it is in
/// `early.start.listeners`.
async fn may_respond(broker: Arc<Broker>, listener: String) {
    let security = &broker.config.security;
    if security.authorizer.is_none() || security.early_start_listeners.contains(&listener) {
        return;
    }
    tracing::info!(
        "Listener {listener} is not in early.start.listeners, and responds after the ACLs are loaded"
    );
    if broker.controller.shown().wait_for(|end| *end > Offset::ZERO).await.is_err() {
        // The node is shutting down, and drops this task.
        pending::<()>().await;
    }
}

/// Waits until a single controller is active, then registers and unfences the broker, if the node
/// is one. Its partitions are opened at the same time, as this may take long and must not block the
/// quorum or the controller.
async fn join(
    broker: &Broker,
    registration: Option<BrokerRegistrationRequest>,
    leads_alone: bool,
    listeners: &mut [Bound],
) -> Result<(), NodeError> {
    if leads_alone && !broker.controller.wait_until_active().await {
        // The controller has failed. The caller awaits its task and reports the error.
        pending::<()>().await;
    }
    if let Some(registration) = registration {
        let replicas = broker.replicas.clone();
        let opened = async {
            let opened = tokio::task::spawn_blocking(move || replicas.open()).await;
            opened.map_err(|panic| NodeError::Io(panic.into()))?.map_err(NodeError::from)
        };
        let registered = async {
            // The controller sees that the previous process has ended only if its address refuses.
            let on_same_id = || listeners.iter_mut().for_each(Bound::close);
            let epoch = lifecycle::register(broker, registration, on_same_id).await?;
            for listener in listeners {
                listener.reopen(&broker.config.sockets)?;
            }
            Ok::<_, NodeError>(epoch)
        };
        let (epoch, ()) = tokio::try_join!(registered, opened)?;
        lifecycle::serve(broker, epoch).await;
    }
    Ok(())
}

fn bind(config: &Config) -> Result<Vec<Bound>, BindError> {
    let listeners = &config.listeners;
    listeners
        .all
        .iter()
        .map(|listener| Bound::bind(listener, listeners.is_controller(listener), &config.sockets))
        .collect()
}

/// Opens the traces of the broker and of the controller, if there is a directory for them.
fn open_tracers(
    config: &Config,
    directory: Option<&Path>,
) -> Result<(BrokerTrace, controller::Tracer), NodeError> {
    let (mut of_broker, mut of_controller) =
        (BrokerTrace::default(), controller::Tracer::default());
    if let Some(directory) = directory {
        disk::create_dir(directory)?;
        if config.roles.controller {
            of_controller = controller::Tracer::open(&directory.join(CONTROLLER_TRACE))?;
        }
        if config.roles.broker {
            of_broker = BrokerTrace::open(&directory.join(PARTITIONS_TRACE), config.node_id)?;
        }
    }
    Ok((of_broker, of_controller))
}

/// Creates the coordinators, and connects them to the broker.
fn services(broker: &Arc<Broker>, has_metrics: bool, is_traced: bool) -> Arc<Services> {
    let coordinator = Arc::new(Coordinator::new(broker.clone()));
    let transactions = Arc::new(transactions::Coordinator::new(broker.clone()));
    broker.transactions.set_coordinator(transactions.for_own_partitions());
    broker.transactions.set_offsets(&coordinator);
    let requests = Requests::new(has_metrics);
    let observer = is_traced.then(Observer::default);
    Arc::new(Services { broker: broker.clone(), coordinator, transactions, requests, observer })
}

/// Returns the function that applies a new metadata image on this node.
fn apply(config: &Config, dynamic: &Arc<DynamicConfig>, replicas: &Arc<ReplicaManager>) -> Apply {
    let (dynamic, replicas) = (dynamic.clone(), replicas.clone());
    let is_broker = config.roles.broker;
    Box::new(move |old, new| {
        dynamic.apply(old, new);
        // A controller without the broker role hosts no partitions, even if it was a broker before
        // and is still listed as a replica.
        if is_broker {
            replicas.apply(old, new);
        }
    })
}

fn start_controller(
    config: &Config,
    decisions: DecisionOptions,
    published: &Arc<ArcSwap<Image>>,
    apply: Apply,
    (quorum, events): (&QuorumHandle, Receiver<QuorumEvent>),
    tracer: controller::Tracer,
) -> (ControllerHandle, JoinHandle<Result<(), ControllerFailure>>) {
    let options = ControllerOptions {
        decisions,
        published: published.clone(),
        apply,
        snapshots: snapshot_options(config),
        is_broker: config.roles.broker,
        tracer,
    };
    controller::start(options, quorum.clone(), events)
}
