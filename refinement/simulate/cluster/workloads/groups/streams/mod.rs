//! A streams group with two subtopologies, whose coordinator creates two internal topics.
//!
//! The [`history`] checks it like a consumer group: an active task counts as the partition that it
//! reads. For this, each subtopology has the name of its input topic.

pub mod description;
mod member;

use std::cell::Cell;
use std::rc::Rc;

use kraftig_wire::Str;
use kraftig_wire::messages::streams_group_heartbeat_request::{
    KeyValue, Subtopology, TopicInfo, Topology,
};
use tokio::time::sleep;

use super::super::topics::{Topic, metadata};
use super::client::{Client, fetch_request};
use super::{PARTITIONS, POLL_INTERVAL, Rule, Shared, history, offsets_partitions, pause};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::context::Context;
use description::describe;
use member::Thread;

/// The purpose of the group, and the beginning of the names of all clients and topics.
const NAME: &str = "streams";
const INPUT: Str = Str::from_static("streams-input");
const REPARTITION: Str = Str::from_static("streams-repartition");
const CHANGELOG: Str = Str::from_static("streams-changelog");
/// The number of partitions of both internal topics, and so of the tasks with a state.
const STATEFUL_TASKS: i32 = 2;
const PROCESSES: u8 = 2;

/// Runs members while there are faults. Then waits until the group is stable.
pub(crate) async fn run(context: Context) {
    let mut random = context.random(NAME);
    let offsets_topic = Topic::create(&context, &INPUT, PARTITIONS, &[]).await;
    history::observe(&context, NAME, [(offsets_topic.id, INPUT)].into());
    let partition = random.i32(0..offsets_partitions(&context));
    let shared = Rc::new(Shared { context, offsets_topic, partition, last_offset: Cell::new(0) });
    let (context, group) = (&shared.context, shared.group(NAME));

    let start = |number: u8| {
        let name = format!("{NAME}-member-{number}");
        let thread = Thread::new(Client::new(&shared, &name), number % PROCESSES, &name);
        context.spawn(&name, thread.run()).process
    };
    let threads: Vec<_> = (1..=random.u8(PROCESSES..=PROCESSES + 1)).map(start).collect();
    let mut client = Client::new(&shared, NAME);
    let offsets = fetch_request(std::slice::from_ref(&group), Some(&shared.offsets_topic), false);
    while context.has_faults() {
        pause(context, &mut random, 300..1500).await;
        describe(&mut client, &group).await;
        client.fetch(10, &offsets).await;
    }
    loop {
        let description = describe(&mut client, &group).await;
        if description.as_ref().is_some_and(|it| it.is_stable_with(threads.len(), context)) {
            break;
        }
        context.waits_for(format!("{group} to be stable with all tasks: {description:?}"));
        sleep(POLL_INTERVAL).await;
    }
    for topic in [REPARTITION, CHANGELOG] {
        check_internal_topic(&mut client, topic).await;
    }
    for thread in threads {
        thread.kill();
    }
}

/// Waits until a broker lists the topic, and checks its partitions.
async fn check_internal_topic(client: &mut Client, name: Str) {
    let context = client.shared.context.clone();
    context.waits_for(format!("the internal topic {name}"));
    let partitions = loop {
        let node = client.any_broker();
        match metadata(&mut client.brokers, node, &name).await {
            Some((_, partitions)) => break partitions.len(),
            None => sleep(POLL_INTERVAL).await,
        }
    };
    context.check(check_partitions(&name, partitions));
}

pub fn check_partitions(topic: &str, partitions: usize) -> Result<(), Anomaly> {
    Rule::InternalTopicsAreCreated.require(partitions == STATEFUL_TASKS as usize, || {
        format!("{topic} has {partitions} partitions instead of {STATEFUL_TASKS}")
    })
}

/// Returns the topology of a count by another key.
fn topology() -> Topology {
    let repartition =
        TopicInfo { name: REPARTITION, partitions: STATEFUL_TASKS, ..TopicInfo::default() };
    let compacted = KeyValue { key: "cleanup.policy".into(), value: "compact".into() };
    let changelog =
        TopicInfo { name: CHANGELOG, topic_configs: vec![compacted], ..TopicInfo::default() };
    let selects = Subtopology {
        subtopology_id: INPUT,
        source_topics: vec![INPUT],
        repartition_sink_topics: vec![REPARTITION],
        ..Subtopology::default()
    };
    let counts = Subtopology {
        subtopology_id: REPARTITION,
        repartition_source_topics: vec![repartition],
        state_changelog_topics: vec![changelog],
        ..Subtopology::default()
    };
    Topology { epoch: 0, subtopologies: vec![selects, counts] }
}
