//! One run: the start of the cluster, the faults, and the progress after them.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use kraftig_host::simulated::Process;
use kraftig_log::disk::simulated::Fault;
use kraftig_replay::Cases;
use serde::{Deserialize, Serialize};

use super::anomaly::Anomaly;
use super::context::Context;
use super::late_expansion::LateExpansion;
use super::nemesis::Nemesis;
use super::plan::Plan;
use super::world::{Stage, World};
use super::{cases, wire, workloads};

/// The time that a new cluster has to start. It needs a few seconds.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// The time that a cluster without faults has to recover.
const RECOVERY_TIMEOUT: Duration = Duration::from_mins(1);
/// Far more requests than a recovery needs. Nodes that spin would make a run expensive.
const MAX_RECOVERY_REQUESTS: u64 = 20_000;

anomalies! {
    /// A new cluster starts.
    Starts,
    /// After the faults, all nodes recover, all damage is repaired, and old and new clients finish
    /// their work. A run ends early if a late `AlterPartition` request expands an ISR of one
    /// replica.
    Progress,
}

/// The result of a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// The simulated time at its end.
    pub(crate) simulated: Duration,
    pub(crate) anomaly: Option<Anomaly>,
    pub(crate) counts: BTreeMap<String, u64>,
    pub(crate) cases: Cases,
    /// The faults that have struck, with their times.
    pub(crate) faults: Vec<(Duration, String)>,
}

/// Runs a plan until its end or its first anomaly. The nodes write their traces below `traces`. All
/// disks have `disk_bug`, once they are formatted. A process can run only one plan.
pub(crate) fn run(plan: &Plan, traces: Option<&Path>, disk_bug: Option<Fault>) -> Outcome {
    wire::start();
    workloads::observe_replication();
    let context = Context::new(plan);
    let mut world = World::new(&context, traces);
    for disk in world.ids().flat_map(|id| world.node(id).disks()) {
        disk.set_fault(disk_bug);
    }
    let mut faults = Vec::new();
    let result = start(&mut world).and_then(|()| prepare(&context, &mut world)).and_then(|()| {
        let workloads = start_workloads(&context, &world);
        let nemesis = Nemesis::new(plan, &context, &world);
        let late = LateExpansion::observe(context.settings());
        let result = inject_faults(&context, &mut world, &nemesis, &late);
        faults = nemesis.struck();
        result.and_then(|()| await_progress(&context, &mut world, &workloads, &late))
    });
    tracing::debug!("Requests of the run: {:?}", wire::request_counts());
    context.check(result);
    let (simulated, anomaly) = (world.now(), context.anomaly());
    world.abandon();
    Outcome { simulated, anomaly, counts: context.counts(), cases: cases::take(), faults }
}

fn start(world: &mut World) -> Result<(), Anomaly> {
    for id in world.ids() {
        world.node(id).start();
    }
    let is_ready =
        world.step_until(START_TIMEOUT, |world| world.others_than(Stage::Ready).is_empty())?;
    Rule::Starts
        .require(is_ready, || format!("nodes {:?} are not ready", world.others_than(Stage::Ready)))
}

fn prepare(context: &Context, world: &mut World) -> Result<(), Anomaly> {
    let process = Rc::new(OnceCell::new());
    let (context, started) = (context.clone(), process.clone());
    world.clients_host().spawn(async move { _ = started.set(workloads::prepare(&context)) });
    let is_done =
        world.step_until(START_TIMEOUT, |_| process.get().is_some_and(|it| !it.is_alive()))?;
    Rule::Starts.require(is_done, || "the topics of the coordinators are not created".to_owned())
}

/// The processes of the workloads, from the next step on.
type Workloads = Rc<RefCell<Vec<Process>>>;

fn start_workloads(context: &Context, world: &World) -> Workloads {
    let processes = Workloads::default();
    let (context, started) = (context.clone(), processes.clone());
    world.clients_host().spawn(async move { *started.borrow_mut() = workloads::start(&context) });
    processes
}

fn inject_faults(
    context: &Context,
    world: &mut World,
    nemesis: &Nemesis,
    late: &LateExpansion,
) -> Result<(), Anomaly> {
    let end = world.now() + Duration::from_millis(context.settings().faults_ms);
    loop {
        world.step()?;
        if world.now() >= end || late.has_occurred() || !context.has_faults() {
            break;
        }
        nemesis.step();
    }
    nemesis.end();
    tracing::info!("The faults have ended");
    context.end_faults();
    Ok(())
}

fn await_progress(
    context: &Context,
    world: &mut World,
    workloads: &Workloads,
    late: &LateExpansion,
) -> Result<(), Anomaly> {
    let (begin, requests_before) = (world.now(), wire::requests());
    let requests = || wire::requests() - requests_before;
    let is_done = || !workloads.borrow().iter().any(Process::is_alive);
    if !late.has_occurred() {
        world.step_until(RECOVERY_TIMEOUT, |world| {
            // A node may still have been shutting down when the faults ended.
            for id in world.ids() {
                world.node(id).start();
            }
            is_done() || requests() >= MAX_RECOVERY_REQUESTS || late.has_occurred()
        })?;
    }
    let excuse = late.has_occurred().then_some("a late request has expanded an ISR of one");
    Rule::Progress.require_unless(excuse, is_done(), || {
        let waits = |process: &Process| {
            let what = context.last_wait(process.name());
            format!("{} waits for {}", process.name(), what.as_deref().unwrap_or("its clients"))
        };
        let waits: Vec<_> =
            workloads.borrow().iter().filter(|it| it.is_alive()).map(waits).collect();
        let seconds = world.now().saturating_sub(begin).as_secs();
        format!("{seconds} s and {} requests after the faults, {}", requests(), waits.join("; "))
    })
}
