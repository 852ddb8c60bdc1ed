//! Reads the metadata from one listener again and again.

use std::rc::Rc;
use std::time::Duration;

use kraftig_host::simulated::now;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use tokio::time::{sleep, timeout};

use super::history::Reading;
use super::lifecycle::OfflineDirectory;
use super::quorum::Sample;
use super::{Rule, Shared, configs};
use crate::cluster::settings::pick;
use crate::cluster::workloads::metadata::{Listener, Role, View};
use crate::cluster::world::Lifetime;

pub(super) const TIMEOUT: Duration = Duration::from_secs(1);
/// The pause after a failure. It is short, so that a node is observed from its first response on.
const RETRY: Duration = Duration::from_millis(150);
const CONFIGS: View = View::Configs(&configs::RESOURCES);

/// Never returns.
pub(super) async fn observe(shared: Rc<Shared>, listener: Listener) {
    let context = &shared.context;
    let (mut random, mut lifetimes) = (context.random("observer"), context.lifetimes());
    let mut views = vec![CONFIGS, CONFIGS, View::Credentials, View::Features];
    views.extend(context.settings().has_security().then_some(View::Acls));
    match listener.role {
        Role::Broker => {
            views.extend([View::Partitions; 3]);
            views.extend([View::Leaders, View::Brokers, View::Brokers, View::Quotas]);
        }
        // A broker would forward this request.
        Role::Controller => views.push(View::Reassignments),
    }
    let mut nodes = context.settings().nodes.iter();
    let has_several_disks = nodes.any(|node| node.id == listener.node && node.disks > 1);
    let mut was_leader = false;
    loop {
        let view = pick(&mut random, &views);
        if listener.role == Role::Broker {
            read_view(&shared, &listener, view).await;
            if has_several_disks && listener.is_connected() {
                read_directories(&shared, &listener).await;
            }
        } else if let Some(is_leader) = read_standing(&shared, &listener, was_leader).await {
            was_leader = is_leader;
            read_view(&shared, &listener, view).await;
        }
        let pause = Duration::from_millis(random.u64(200..1000));
        if !listener.is_connected() {
            sleep(RETRY).await;
        } else if listener.role == Role::Broker {
            sleep(pause).await;
        } else {
            // The end of the log at the exit of a broker shows which records were appended later.
            let exits = |all: &Vec<Lifetime>| all.iter().filter(|it| it.exited.is_some()).count();
            let known = exits(&lifetimes.borrow());
            let _ = timeout(pause, lifetimes.wait_for(|all| exits(all) > known)).await;
        }
    }
}

async fn read_view(shared: &Shared, listener: &Listener, view: View) {
    let began = now();
    if let Some(lines) = view.read(listener).await {
        let (node, role, connection) = (listener.node, listener.role, listener.opened());
        let reading = Reading { node, role, connection, began, view, lines };
        shared.history.borrow_mut().readings.push(reading);
    }
}

/// Returns whether the controller leads.
async fn read_standing(shared: &Shared, listener: &Listener, was_leader: bool) -> Option<bool> {
    let began = now();
    let standing = listener.standing().await?;
    let (epoch, role) = (standing.epoch, standing.role.to_string());
    let sample = Sample { node: listener.node, began, ended: now(), standing };
    let result = shared.history.borrow_mut().quorum.add(sample);
    shared.context.check(result);
    // Only a candidate can become the leader of its epoch.
    if was_leader && role != "Leader" && role != "Candidate" {
        let (mut response, after) = listener.send_with_standing(&configs::probe()).await?;
        let has_decided = response.responses.pop()?.error_code == 0 && after?.epoch == epoch;
        let why = || format!("{listener} is {role} in epoch {epoch}, and has accepted a request");
        shared.context.check(Rule::OnlyLeaderDecides.require(!has_decided, why));
    }
    Some(role == "Leader")
}

async fn read_directories(shared: &Shared, listener: &Listener) {
    let began = now();
    let Some(response) = listener.send(&DescribeLogDirsRequest { topics: None }).await else {
        return;
    };
    for (index, result) in response.results.iter().enumerate() {
        if ErrorCode(result.error_code) == ErrorCode::KAFKA_STORAGE_ERROR {
            let offline = OfflineDirectory { node: listener.node, index, began, ended: now() };
            shared.history.borrow_mut().offline_directories.push(offline);
        }
    }
}
