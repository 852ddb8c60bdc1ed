//! What a workload knows of the run, and how it reports to it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use kraftig_client::{Bootstrap, Client, HostPort, Options};
use kraftig_host::simulated::Process;
use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_local};

use super::anomaly::Anomaly;
use super::plan::{self, Plan};
use super::settings::Settings;
use super::workloads::{Commits, Mishaps};
use super::world::{Bucket, Lifetime, broker_address};
use crate::lasting::Condition;

/// The run, as its workloads and its nemesis see it. Clones refer to the same run.
#[derive(Clone)]
pub(crate) struct Context(Rc<Shared>);

struct Shared {
    seed: u64,
    settings: Settings,
    bucket: Bucket,
    mishaps: Mishaps,
    commits: Commits,
    has_faults: watch::Sender<bool>,
    lifetimes: watch::Sender<Vec<Lifetime>>,
    /// The first one.
    anomaly: RefCell<Option<Anomaly>>,
    counts: RefCell<BTreeMap<&'static str, u64>>,
    /// How often random numbers were requested for each purpose.
    purposes: RefCell<BTreeMap<String, u64>>,
    /// What each workload waits for.
    waits: RefCell<BTreeMap<String, String>>,
}

impl Context {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self(Rc::new(Shared {
            seed: plan.seed,
            settings: plan.settings.clone(),
            bucket: Bucket::new(plan::random(plan.seed, "bucket")),
            mishaps: Mishaps::default(),
            commits: Commits::default(),
            has_faults: watch::Sender::new(true),
            lifetimes: watch::Sender::default(),
            anomaly: RefCell::default(),
            counts: RefCell::default(),
            purposes: RefCell::default(),
            waits: RefCell::default(),
        }))
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.0.settings
    }

    /// Returns the store. Only a seed with tiered storage uses it.
    pub(crate) fn bucket(&self) -> &Bucket {
        &self.0.bucket
    }

    pub(crate) fn mishaps(&self) -> &Mishaps {
        &self.0.mishaps
    }

    /// Returns the fault that lasts with its delays, if the seed has one.
    pub(crate) fn condition(&self) -> Option<Condition> {
        self.settings().scenario.map(|scenario| Condition::new(scenario, self.0.seed))
    }

    pub(crate) fn commits(&self) -> &Commits {
        &self.0.commits
    }

    /// Returns random numbers for a purpose, other ones with each call.
    pub(crate) fn random(&self, purpose: &str) -> Rng {
        let mut purposes = self.0.purposes.borrow_mut();
        let calls = purposes.entry(purpose.to_owned()).or_default();
        *calls += 1;
        plan::random(self.0.seed, &format!("{purpose} {calls}"))
    }

    /// Returns the addresses of all brokers.
    pub(crate) fn brokers(&self) -> Bootstrap {
        let addresses: Vec<HostPort> =
            self.settings().brokers().into_iter().map(broker_address).collect();
        Bootstrap::Brokers(addresses)
    }

    /// Returns a client of the brokers with [`options`].
    pub(crate) fn client(&self, client_id: &str) -> Client {
        Client::new(self.brokers(), options(client_id))
    }

    /// Starts a client in a process of its own. The network knows it by `name`.
    pub(crate) fn spawn<T: 'static>(
        &self,
        name: &str,
        client: impl Future<Output = T> + 'static,
    ) -> ClientProcess<T> {
        let process = Process::new(name, self.random(name).u64(..));
        let running = process.clone();
        let task = spawn_local(async move {
            let result = running.run(client).await;
            // Its other tasks and its connections end with it.
            running.kill();
            result
        });
        ClientProcess { process, task }
    }

    /// Returns whether faults may still strike.
    pub(crate) fn has_faults(&self) -> bool {
        *self.0.has_faults.borrow()
    }

    /// Waits until the faults have ended. The nodes may still have to start and to catch up.
    pub(crate) async fn faults_ended(&self) {
        // The sender lives as long as `self`.
        let _ = self.0.has_faults.subscribe().wait_for(|has_faults| !has_faults).await;
    }

    pub(super) fn end_faults(&self) {
        self.0.has_faults.send_replace(false);
    }

    /// Returns all processes of the nodes so far, in the order of their starts.
    pub(crate) fn lifetimes(&self) -> watch::Receiver<Vec<Lifetime>> {
        self.0.lifetimes.subscribe()
    }

    pub(super) fn change_lifetimes(&self, change: impl FnOnce(&mut Vec<Lifetime>)) {
        self.0.lifetimes.send_modify(change);
    }

    /// Ends the run with an anomaly, unless there is one already.
    pub(crate) fn report(&self, anomaly: Anomaly) {
        let mut first = self.0.anomaly.borrow_mut();
        if first.is_none() {
            tracing::error!("{anomaly}");
            *first = Some(anomaly);
        }
    }

    /// Reports the anomaly of a check, if it has found one.
    pub(crate) fn check(&self, result: Result<(), Anomaly>) {
        if let Err(anomaly) = result {
            self.report(anomaly);
        }
    }

    pub(super) fn anomaly(&self) -> Option<Anomaly> {
        self.0.anomaly.borrow().clone()
    }

    /// Adds to a figure of the run. Names are keys of the JSON output.
    pub(crate) fn count(&self, name: &'static str, more: u64) {
        *self.0.counts.borrow_mut().entry(name).or_default() += more;
    }

    pub(super) fn counts(&self) -> BTreeMap<String, u64> {
        self.0.counts.borrow().iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
    }

    /// Notes what the current process waits for, for the report if it never happens.
    pub(crate) fn waits_for(&self, what: impl Into<String>) {
        let name = Process::current().map(|process| process.name().to_owned());
        self.0.waits.borrow_mut().insert(name.unwrap_or_default(), what.into());
    }

    /// Returns what the process with this name has last waited for.
    pub(super) fn last_wait(&self, name: &str) -> Option<String> {
        self.0.waits.borrow().get(name).cloned()
    }
}

/// Returns the options of a client, with timeouts that match those of the nodes.
pub(crate) fn options(client_id: &str) -> Options {
    Options {
        client_id: client_id.to_owned(),
        connect_timeout: Duration::from_millis(500),
        request_timeout: Duration::from_millis(1500),
        timeout: Duration::from_secs(4),
        backoff: Duration::from_millis(50),
        max_backoff: Duration::from_millis(400),
        ..Options::default()
    }
}

/// A client that runs. It continues if this is dropped.
pub(crate) struct ClientProcess<T> {
    /// Pauses, resumes and kills it.
    pub(crate) process: Process,
    task: JoinHandle<Option<T>>,
}

impl<T> ClientProcess<T> {
    /// Waits for its end. Returns `None` if it was killed.
    pub(crate) async fn join(self) -> Option<T> {
        self.task.await.ok().flatten()
    }
}
