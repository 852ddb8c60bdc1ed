//! Faults of links, connections and single messages.

use kraftig_host::simulated::network;

use super::{Repair, without};
use crate::cluster::nemesis::cluster::sleep;
use crate::cluster::nemesis::fault::{Fault, nodes, seconds};
use crate::cluster::nemesis::links::{Delay, Link, both_ways, names, one_way};
use crate::cluster::wire::Verdict;
use crate::cluster::world::name;

pub(super) async fn slow_links(fault: &Fault) -> Option<()> {
    let (links, description) = links_around(fault, fault.aim().await?);
    let delay = fault.millis(20..400);
    let _slow = Delay::new(links, delay);
    let (delay, length) = (seconds(delay), seconds(fault.length()));
    fault.note(format!("messages {description} take {delay} longer, for {length}"));
    sleep(fault.length()).await;
    Some(())
}

pub(super) async fn partition(fault: &Fault) -> Option<()> {
    let (links, description) = links_around(fault, fault.aim().await?);
    let _cut = fault.cluster.links.cut(links);
    fault.note(format!("no message passes {description} for {}", seconds(fault.length())));
    sleep(fault.length()).await;
    Some(())
}

pub(super) async fn broken_connections(fault: &Fault) -> Option<()> {
    let (links, description) = links_around(fault, fault.aim().await?);
    let times = fault.number(1..4) as u32;
    let length = seconds(fault.length());
    fault.note(format!("connections {description} are reset {times} times in {length}"));
    for _ in 0..times {
        for (from, to) in &links {
            network::break_connections(from, to);
        }
        sleep(fault.length() / times).await;
    }
    Some(())
}

pub(super) async fn lost_message(fault: &Fault) -> Option<()> {
    fault.moment_of(fault.cluster.ids(), fault.planned.moment?).await?;
    fault.cluster.links.decide_current(Verdict::Lose);
    fault.note("a message is lost with its connection");
    Some(())
}

pub(super) async fn late_message(fault: &Fault) -> Option<()> {
    fault.moment_of(fault.cluster.ids(), fault.planned.moment?).await?;
    fault.cluster.links.decide_current(Verdict::Hold(fault.length()));
    fault.note(format!("a message is delayed by {}", seconds(fault.length())));
    Some(())
}

pub(super) async fn swapped_addresses(fault: &Fault) -> Option<()> {
    let mut machines = fault.claim_all(fault.cluster.ids());
    machines.truncate(fault.number(2..4) as usize);
    let ids: Vec<i32> = machines.iter().map(|machine| machine.id).collect();
    if ids.len() < 2 {
        return None;
    }
    // A node that takes the address of the previous one is found under the name of that one.
    let shift_names = |by: usize| {
        for asker in names(&fault.cluster.ids()) {
            for (id, other) in ids.iter().zip(ids.iter().cycle().skip(by)) {
                network::misdirect(&asker, &name(*id), &name(*other));
            }
        }
    };
    for machine in machines {
        let _ = machine.crash();
    }
    shift_names(1);
    let _repair = Repair(|| shift_names(0));
    let (moved, length) = (nodes(&ids), seconds(fault.length()));
    fault.note(format!("for {length}, the name of each of {moved} leads to the next one"));
    sleep(fault.length()).await;
    Some(())
}

/// Selects links between a node, or a group with it, and other processes. Returns them with a
/// description.
fn links_around(fault: &Fault, id: i32) -> (Vec<Link>, String) {
    let mut others = fault.shuffled(without(fault.cluster.ids(), id));
    let mut group = vec![id];
    if others.len() > 2 && fault.one_in(3) {
        group.extend(others.pop());
    }
    let clients = fault.cluster.clients();
    let (peers, of_peers) = match fault.number(0..8) {
        0 => (clients, "the clients".to_owned()),
        1 | 2 => (vec![name(others[0])], nodes(&others[..1])),
        3 | 4 => ([names(&others), clients].concat(), "all others".to_owned()),
        _ => (names(&others), "the other nodes".to_owned()),
    };
    let (own, of_group) = (names(&group), nodes(&group));
    match fault.number(0..4) {
        0 => (one_way(&own, &peers), format!("from {of_group} to {of_peers}")),
        1 => (one_way(&peers, &own), format!("from {of_peers} to {of_group}")),
        _ => (both_ways(&own, &peers), format!("between {of_group} and {of_peers}")),
    }
}
