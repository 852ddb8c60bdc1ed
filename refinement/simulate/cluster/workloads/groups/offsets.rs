//! Clients that commit, delete and fetch the offsets of groups without members.

use std::cell::Cell;
use std::rc::Rc;

use kraftig_wire::messages::offset_fetch_request::OffsetFetchRequest;
use kraftig_wire::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kraftig_wire::{ErrorCode, Str};
use tokio::time::sleep;

use super::client::{Client, To, commit_request, fetch_request};
use super::{PARTITIONS, POLL_INTERVAL, Shared, group_in, offsets_partitions, pause};
use crate::cluster::settings::{Mode, pick};
use crate::requests;

/// The purposes of the groups whose offsets are written in turn. The more there are, the longer a
/// lost write can be noticed.
pub(super) const REGISTERS: [&str; 4] = ["a", "b", "c", "d"];
/// The purposes of the other groups with offsets.
const OTHERS: [&str; 3] = ["expiring", "members", "consumers"];
/// More than `offset.metadata.max.bytes`.
const TOO_MANY_BYTES: usize = 4097;

/// Writes and reads while there are faults.
pub(super) async fn run(shared: &Rc<Shared>) {
    let context = &shared.context;
    let turns = Rc::new(Cell::new(0));
    let mut clients = Vec::new();
    // One may wait for a former coordinator while the other writes to the next one.
    for number in 1..=2 {
        let name = format!("groups-writer-{number}");
        clients.push(context.spawn(&name, write(Client::new(shared, &name), turns.clone())));
    }
    for node in context.settings().brokers() {
        let name = format!("groups-reader-{node}");
        clients.push(context.spawn(&name, read(Client::new(shared, &name), node)));
    }
    context.faults_ended().await;
    for client in clients {
        client.join().await;
    }
}

async fn write(mut client: Client, turns: Rc<Cell<usize>>) {
    let shared = client.shared.clone();
    // Of 20 writes.
    let deletions = pick(&mut client.random, &[3, 10]);
    while shared.context.has_faults() {
        let turn = turns.replace(turns.get() + 1);
        let group = shared.group(REGISTERS[turn % REGISTERS.len()]);
        let partition = (turn / REGISTERS.len()) as i32 % PARTITIONS;
        let has_response = match client.random.u8(..20) {
            // The offset before this one most likely exists.
            kind if kind >= 20 - deletions && turn >= REGISTERS.len() => {
                delete_offset(&mut client, group, (partition + 2) % PARTITIONS).await
            }
            0 => delete_group(&mut client, group).await,
            kind => {
                let mut request = commit_request(&shared, &group, &shared.offsets_topic, partition);
                match kind {
                    // Both are refused.
                    1 => request.generation_id_or_member_epoch = 1,
                    2 if turn.is_multiple_of(4) => {
                        let metadata = Some("m".repeat(TOO_MANY_BYTES).into());
                        request.topics[0].partitions[0].committed_metadata = metadata;
                    }
                    _ => {}
                }
                let version = pick(&mut client.random, &[5, 8, 9, 10, 10]);
                client.commit(version, &request).await.is_some()
            }
        };
        if has_response {
            pause(&shared.context, &mut client.random, 100..800).await;
        }
    }
}

/// Returns whether a coordinator has responded. A deletion is repeated, unlike a commit: the second
/// one may find the uncommitted result of the first.
async fn delete_offset(client: &mut Client, group_id: Str, partition_index: i32) -> bool {
    let name = client.shared.offsets_topic.name.clone();
    tracing::debug!("Deletes the offset of {name}-{partition_index} in {group_id}");
    let request = requests::delete_offsets(&group_id, &name, &[partition_index]);
    while client.shared.context.has_faults() {
        if client.send(To::Groups, 0, &request, |it| it.error_code).await.is_some() {
            return true;
        }
    }
    false
}

async fn delete_group(client: &mut Client, group: Str) -> bool {
    tracing::debug!("Deletes {group}");
    let request = requests::delete_group(&group);
    let response =
        client.send(To::Groups, 2, &request, |it| it.results.first().map_or(0, |it| it.error_code));
    response.await.is_some()
}

/// Fetches offsets from one broker, whether or not the others consider it the coordinator.
async fn read(mut client: Client, node: i32) {
    let shared = client.shared.clone();
    let groups = all_groups(&shared);
    while shared.context.has_faults() {
        let random = &mut client.random;
        let (version, request) = if random.u8(..8) == 0 {
            let group_id = groups[random.usize(..groups.len())].clone();
            let request = OffsetFetchRequest { group_id, topics: None, ..Default::default() };
            (pick(random, &[5, 7]), request)
        } else {
            // A stable read waits for pending commits, and the others must hide them.
            let is_stable = random.u8(..5) == 0;
            let topic = is_stable.then_some(&shared.offsets_topic);
            (pick(random, &[8, 9, 10]), fetch_request(&groups, topic, is_stable))
        };
        let response = client.brokers.send_version(node, version, &request).await;
        let is_coordinator = response.is_some_and(|response| {
            let code = response.groups.first().map_or(response.error_code, |it| it.error_code);
            ErrorCode(code) != ErrorCode::NOT_COORDINATOR
        });
        let ms = if is_coordinator { 100..400 } else { 400..900 };
        pause(&shared.context, &mut client.random, ms).await;
    }
}

/// Fetches all offsets after a commit, so that they must be the latest. Waits until they are
/// stable, and each partition of `__consumer_offsets` has one coordinator.
pub(super) async fn read_all(shared: &Rc<Shared>) {
    let context = &shared.context;
    let mut client = Client::new(shared, "groups");
    let commit = commit_request(shared, &shared.group("last"), &shared.offsets_topic, 0);
    context.waits_for("a commit of an offset");
    while client.commit(10, &commit).await != Some(ErrorCode::NONE) {
        sleep(POLL_INTERVAL).await;
    }
    let mut groups = all_groups(shared);
    groups.extend((0..offsets_partitions(context)).map(|index| group_in(context, "none", index)));
    // A transaction whose coordinator has lost its records never ends.
    let is_stable = context.settings().mode == Mode::Within;
    let request = fetch_request(&groups, Some(&shared.offsets_topic), is_stable);
    loop {
        let mut served = Vec::new();
        for node in context.settings().brokers() {
            let response = client.brokers.send(node, &request).await.unwrap_or_default();
            let groups = response.groups.into_iter().filter(|group| group.error_code == 0);
            served.extend(groups.map(|group| (node, group)));
        }
        let Some(what) = groups.iter().find_map(|id| missing(id, &served)) else { return };
        context.waits_for(what);
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns what a group still lacks, given the successful responses of all nodes.
fn missing(id: &Str, served: &[(i32, OffsetFetchResponseGroup)]) -> Option<String> {
    let own: Vec<_> = served.iter().filter(|(_, group)| group.group_id == *id).collect();
    let [(node, group)] = own[..] else {
        let nodes: Vec<_> = own.iter().map(|(node, _)| node).collect();
        return Some(format!("one coordinator of {id}, which is served by the nodes {nodes:?}"));
    };
    let mut partitions = group.topics.iter().flat_map(|topic| &topic.partitions);
    let failed = partitions.find(|it| it.error_code != 0)?;
    let (index, code) = (failed.partition_index, ErrorCode(failed.error_code));
    Some(format!("the offset of partition {index} in {id}, for which node {node} returns {code}"))
}

fn all_groups(shared: &Shared) -> Vec<Str> {
    REGISTERS.iter().chain(&OTHERS).map(|purpose| shared.group(purpose)).collect()
}
