//! A topic whose partitions mostly rest, so that the fetch sessions of followers and consumers skip
//! them.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use kraftig_host::clock::unix_ms;
use kraftig_host::simulated::now;
use kraftig_spec::types::{NodeId, TopicId};
use kraftig_wire::batch::{BatchBuilder, batches};
use kraftig_wire::messages::fetch_request::ForgottenTopic;
use tokio::time::sleep;

use super::brokers::Brokers;
use super::health::recovered;
use super::metadata::{MetadataLog, State};
use super::router::Router;
use super::topics::{Topic, position};
use super::transactions::produce;
use super::{Workload, pause};
use crate::cluster::context::Context;
use crate::cluster::settings::Mode;

anomalies! {
    /// After the faults, a consumer receives each acknowledged record from each replica, without
    /// listing its idle partitions again.
    SessionDeliversRecords,
    /// Without faults, damage and an administrator, a write does not shrink an ISR that has rested
    /// under one leader for longer than `replica.lag.time.max.ms`.
    RestedIsrStays,
}

pub(super) const NAME: &str = "idle";
const PARTITIONS: i32 = 24;
const MAX_WAIT_MS: i32 = 700;
const PAUSE: Duration = Duration::from_millis(200);
/// Maximum number of attempts for a write.
const ATTEMPTS: u32 = 3;
/// The time in which a follower replaces a connection that a fault has left silent.
const RECONNECT_DURATION: Duration = Duration::from_secs(2);
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);

/// A partition and an offset.
type Record = (i32, i64);
/// The records that the consumers have received, with their brokers.
type Received = Rc<RefCell<BTreeSet<(i32, Record)>>>;

/// Writes rarely during the faults, and then once to each partition.
pub(super) async fn run(context: Context) {
    let (settings, mut random) = (context.settings(), context.random(NAME));
    let topic = Topic::create(&context, NAME, PARTITIONS, &[]).await;
    let received = Received::default();
    for node in settings.brokers() {
        let consumer = consume(context.clone(), topic.clone(), node, received.clone());
        context.spawn("idle-consumer", consumer);
    }
    let (mut router, mut acknowledged) = (Router::new(&context, NAME), Vec::new());
    while context.has_faults() {
        acknowledged.extend(write(&mut router, random.i32(0..PARTITIONS)).await);
        pause(&context, &mut random, 200..1200).await;
    }

    let (id, mut log) = (TopicId(topic.id), MetadataLog::new(&context));
    // A deposed controller may lack the topic.
    while !log.latest().image.topics.contains_key(&id) {
        recovered(&context, &mut log).await;
    }
    let rest_from = log.states().len() - 1;
    sleep(settings.duration("replica.lag.time.max.ms") + RECONNECT_DURATION).await;
    recovered(&context, &mut log).await;
    let writes_from = log.states().len();
    // One after the other, so that a periodic check of the lag is likely to meet a pending write.
    for index in 0..PARTITIONS {
        acknowledged.extend(write(&mut router, index).await);
    }
    context.count("acknowledged_records", acknowledged.len() as u64);

    let deadline = now() + DELIVERY_TIMEOUT;
    let missing = loop {
        sleep(PAUSE).await;
        recovered(&context, &mut log).await;
        let partitions = &log.latest().image.topics[&id].partitions;
        let mut expected = acknowledged.iter().flat_map(|record| {
            partitions[&record.0].replicas.iter().map(move |node| (node.0, *record))
        });
        let missing = expected.find(|it| !received.borrow().contains(it));
        if missing.is_none() || settings.mode == Mode::Beyond || now() >= deadline {
            break missing;
        }
    };
    if settings.mode == Mode::Within {
        context.check(Rule::SessionDeliversRecords.require(missing.is_none(), || {
            let (node, (index, offset)) = missing.unwrap_or_default();
            format!("broker {node} has not sent offset {offset} of {NAME}-{index}")
        }));
    }
    if !settings.has_damage && !settings.workloads.contains(&Workload::Admin) {
        check_isrs(&context, id, &log.states()[rest_from..], writes_from - rest_from);
    }
}

/// Writes a record with `acks=all`. Returns it if it is acknowledged.
async fn write(router: &mut Router, index: i32) -> Option<Record> {
    let mut batch = BatchBuilder::new(0, -1, unix_ms());
    batch.push(None, Some(format!("{:?}", now()).as_bytes()));
    let mut response = router.call(&produce(NAME, index, batch.build()), ATTEMPTS).await.ok()?;
    Some((index, response.responses.pop()?.partition_responses.pop()?.base_offset))
}

/// Checks the metadata since the rest has begun. The first `writes_from` states precede the writes.
fn check_isrs(context: &Context, id: TopicId, states: &[State], writes_from: usize) {
    // A broker may still have been shutting down when the faults ended.
    let is_active = |node| states.iter().all(|it| it.image.is_active(NodeId(node)));
    if !context.settings().brokers().into_iter().all(is_active) {
        return;
    }
    for index in 0..PARTITIONS {
        let all: Vec<_> =
            states.iter().map(|it| &it.image.topics[&id].partitions[&index]).collect();
        let shrunk = all.iter().position(|it| it.isr.len() < it.replicas.len());
        let has_one_leader = all.iter().all(|it| it.leader == all[0].leader);
        if has_one_leader && shrunk.is_none_or(|at| at >= writes_from) {
            context.check(Rule::RestedIsrStays.require(shrunk.is_none(), || {
                format!("after a write, {NAME}-{index} is {:?}", all[shrunk.unwrap_or_default()])
            }));
        }
    }
}

/// Reads all partitions from one broker in a session, until the run ends. It forgets
/// those with an error and, during the faults, random ones. It adds them again later.
async fn consume(context: Context, topic: Topic, node: i32, received: Received) {
    let (mut brokers, mut random) = (Brokers::new(NAME), context.random(NAME));
    let mut offsets = [0; PARTITIONS as usize];
    // The offset of each partition in the session.
    let mut listed = [None; PARTITIONS as usize];
    let (mut session, mut failed) = ((0, 0), Vec::new());
    loop {
        let adds = session.0 == 0 || random.u8(..3) == 0;
        let (mut positions, mut forgotten) = (Vec::new(), Vec::new());
        for ((index, listed), offset) in (0..).zip(&mut listed).zip(offsets) {
            let forgets = failed.contains(&index) || context.has_faults() && random.u8(..40) == 0;
            if forgets && listed.take().is_some() {
                forgotten.push(index);
            } else if listed.map_or(adds, |it| it != offset) {
                *listed = Some(offset);
                positions.push(position(index, offset));
            }
        }
        let mut request = topic.fetch(positions);
        (request.session_id, request.session_epoch) = session;
        request.max_wait_ms = MAX_WAIT_MS;
        let (name, topic_id) = (topic.name.clone(), topic.id);
        request.forgotten_topics_data =
            vec![ForgottenTopic { topic: name, topic_id, partitions: forgotten }];
        let response = brokers.send(node, &request).await;
        failed.clear();
        if let Some(response) = response.filter(|it| it.error_code == 0 && it.session_id != 0) {
            session = (response.session_id, session.1 + 1);
            for data in response.responses.into_iter().flat_map(|it| it.partitions) {
                let index = data.partition_index;
                failed.extend((data.error_code != 0).then_some(index));
                for batch in batches(data.records.unwrap_or_default()).map_while(Result::ok) {
                    received.borrow_mut().insert((node, (index, batch.header().base_offset)));
                    offsets[index as usize] = batch.header().next_offset();
                }
            }
        } else {
            session = (0, 0);
            listed.fill(None);
        }
        sleep(PAUSE).await;
    }
}
