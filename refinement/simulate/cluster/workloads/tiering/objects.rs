//! Compares the objects in the store with the records of `__remote_log_metadata`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kraftig_formats::remote_log::Entry;
use kraftig_host::simulated::now;
use kraftig_spec::tiering::{Catalog, METADATA_TOPIC, RemoteSegment, SegmentState};
use kraftig_spec::types::TopicId;
use kraftig_wire::Str;
use tokio::time::sleep;

use super::{NAME, RETRY, Rule};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::context::Context;
use crate::cluster::settings::pick;
use crate::cluster::workloads::brokers::Brokers;
use crate::cluster::workloads::topics::{EARLIEST, Topic, metadata};
use crate::cluster::world::MAX_STORE_DELAY;

const SUFFIXES: [&str; 3] = ["log", "indexes", "rsm-manifest"];
/// The time for which store and records may differ. They are not read at the same moment, and a new
/// leader may not have committed all records yet.
const CONVERGENCE: Duration = Duration::from_secs(10);

/// The name and the id of a topic, and the index of a partition.
type Partition = (Str, TopicId, i32);

/// A segment whose deletion has not finished.
struct Segment {
    partition: Partition,
    remote: Arc<RemoteSegment>,
}

/// The segments by the keys of their objects, without the suffix.
type Segments = BTreeMap<String, Segment>;

/// Returns when store and records agree, and no unneeded object is left.
pub(super) async fn check(context: &Context) {
    // The last writes from the time of the faults take effect.
    sleep(MAX_STORE_DELAY).await;
    let (mut brokers, mut random) = (Brokers::new(NAME), context.random(NAME));
    let mut differs_since = None;
    loop {
        let node = pick(&mut random, &context.settings().brokers());
        context.waits_for(format!("the records of {METADATA_TOPIC}"));
        let segments = read_segments(&mut brokers, node).await;
        let keys = context.bucket().keys();
        match segments.map(|segments| (compare(&segments, &keys), segments)) {
            // The only tiered topic may have ended before a broker has created that topic.
            None if keys.is_empty() => return,
            None => {}
            Some((Err(anomaly), _)) => {
                let since = *differs_since.get_or_insert(now());
                if now() >= since + CONVERGENCE {
                    return context.report(anomaly);
                }
            }
            Some((Ok(()), segments)) => {
                differs_since = None;
                let Some(key) = unneeded(&mut brokers, node, &segments, &keys).await else {
                    return;
                };
                context.waits_for(format!("the removal of {key}"));
            }
        }
        sleep(2 * RETRY).await;
    }
}

/// Returns the committed segments, or `None` after any error.
async fn read_segments(brokers: &mut Brokers, node: i32) -> Option<Segments> {
    let (id, partitions) = metadata(brokers, node, METADATA_TOPIC).await?;
    let topic = Topic { name: METADATA_TOPIC.into(), id };
    let mut catalogs = BTreeMap::<Partition, Catalog>::new();
    for partition in partitions {
        let leader = Some(partition.leader_id).filter(|id| *id >= 0)?;
        let log = topic.read_replica(brokers, leader, partition.partition_index).await?;
        for value in log.values().into_values() {
            let entry = Entry::decode(&value).ok().flatten().expect("a record of a broker");
            let (topic_id, index) = entry.key;
            catalogs.entry((entry.topic, topic_id, index)).or_default().apply(entry.record);
        }
    }
    let mut segments = Segments::new();
    for (partition @ (name, topic_id, index), catalog) in &catalogs {
        for remote in catalog.segments() {
            let (base, id) = (remote.offsets.start.0, remote.id.0);
            let segment = Segment { partition: partition.clone(), remote: remote.clone() };
            segments.insert(format!("{name}-{topic_id}/{index}/{base:020}-{id}"), segment);
        }
    }
    Some(segments)
}

fn segment_of<'a>(segments: &'a Segments, key: &str) -> Option<&'a Segment> {
    segments.get(key.rsplit_once('.')?.0)
}

fn compare(segments: &Segments, keys: &[String]) -> Result<(), Anomaly> {
    for key in keys {
        let why = || format!("no record leads to the deletion of {key}");
        Rule::ObjectHasSegment.require(segment_of(segments, key).is_some(), why)?;
    }
    for (path, segment) in segments.iter().filter(|(_, it)| it.remote.is_finished()) {
        let lacked = SUFFIXES.iter().find(|suffix| !keys.contains(&format!("{path}.{suffix}")));
        Rule::SegmentHasObjects.require(lacked.is_none(), || {
            format!("{path} lacks the object {lacked:?}, and is {:?}", segment.remote)
        })?;
    }
    Ok(())
}

/// Returns an object that has to be removed, or whose leader does not respond.
async fn unneeded<'a>(
    brokers: &mut Brokers,
    node: i32,
    segments: &Segments,
    keys: &'a [String],
) -> Option<&'a str> {
    let mut starts = BTreeMap::<&Partition, Option<i64>>::new();
    for key in keys {
        let Some(Segment { partition, remote }) = segment_of(segments, key) else { continue };
        if *partition.0 == *NAME || remote.state == SegmentState::DeleteStarted {
            return Some(key.as_str());
        }
        let start = match starts.get(partition) {
            Some(start) => *start,
            None => log_start(brokers, node, partition).await,
        };
        starts.insert(partition, start);
        if start.is_none_or(|start| remote.offsets.end.0 <= start) {
            return Some(key.as_str());
        }
    }
    None
}

/// Returns the log start offset of a partition's leader.
async fn log_start(brokers: &mut Brokers, node: i32, partition: &Partition) -> Option<i64> {
    let (name, id, index) = partition;
    let topic = Topic { name: name.clone(), id: id.0 };
    let leader = topic.partitions(brokers, node).await?.get(*index as usize)?.leader_id;
    let leader = Some(leader).filter(|id| *id >= 0)?;
    topic.log_offset(brokers, leader, *index, EARLIEST).await
}
