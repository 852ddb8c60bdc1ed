//! The responses to the fetches of all consumers, as the least tolerant clients need them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use kraftig_spec::partition::Isolation;
use kraftig_spec::types::TopicId;
use kraftig_wire::Uuid;
use kraftig_wire::batch::{BatchHeader, batches};
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_response::PartitionData;

use crate::cluster::anomaly::Anomaly;
use crate::cluster::context::Context;
use crate::cluster::wire::{self, Message, Verdict};

anomalies! {
    /// If a response has no records and no error, its broker has no record between the requested
    /// offset and the end for this consumer. Some clients skip these offsets.
    EmptyResponseIsGap,
    /// A consumer gets an empty batch only as the single batch of a partition, and never as a
    /// control batch.
    NoEmptyBatch,
}

/// A broker, a topic as the version of Fetch names it, and a partition.
type Replica = (Arc<str>, (String, Uuid), i32);

/// The offsets in which each replica has last claimed to have no records.
#[derive(Default)]
struct Gaps(BTreeMap<Replica, Range<i64>>);

/// Checks all later responses.
pub(super) fn observe(context: Context) {
    let mut gaps = Gaps::default();
    wire::observe(move |message| {
        if message.is_response() {
            context.check(gaps.observe(message));
        }
        Verdict::Deliver
    });
}

impl Gaps {
    fn observe(&mut self, message: &Message) -> Result<(), Anomaly> {
        let is_of_consumer = |it: &FetchRequest| {
            (it.replica_id, it.replica_state.replica_id) == (-1, -1)
                && it.topics.iter().all(|topic| TopicId(topic.topic_id) != TopicId::METADATA)
        };
        let request = message.request::<FetchRequest>().filter(is_of_consumer);
        let Some(request) = request else { return Ok(()) };
        let Some(response) = message.response::<FetchRequest>() else { return Ok(()) };
        let all = || response.responses.iter().flat_map(|topic| &topic.partitions);
        // A response with a batch may be full. Only a lone empty batch shows a gap then.
        let has_results = all()
            .any(|data| data.error_code != 0 || data.preferred_read_replica >= 0)
            || all().any(|data| !headers(data).is_empty());
        for topic in &response.responses {
            let mut requested = request.topics.iter();
            let requested =
                requested.find(|it| (&it.topic, it.topic_id) == (&topic.topic, topic.topic_id));
            for data in &topic.partitions {
                let name = (topic.topic.to_string(), topic.topic_id);
                let replica = (message.from.clone(), name, data.partition_index);
                let headers = headers(data);
                self.check(&replica, &headers)?;
                let mut positions = requested.iter().flat_map(|it| &it.partitions);
                let position = positions.find(|it| it.partition == data.partition_index);
                let end = match Isolation::of_consumer(request.isolation_level) {
                    Isolation::Committed => data.last_stable_offset,
                    _ => data.high_watermark,
                };
                let is_gap = headers.first().map_or(!has_results, BatchHeader::is_empty);
                if let Some(position) = position.filter(|_| is_gap)
                    && position.fetch_offset < end
                {
                    self.0.insert(replica, position.fetch_offset..end);
                }
            }
        }
        Ok(())
    }

    fn check(&self, replica: &Replica, headers: &[BatchHeader]) -> Result<(), Anomaly> {
        let Some(first) = headers.first() else { return Ok(()) };
        let empty = headers.iter().find(|header| header.is_empty());
        let is_allowed = empty.is_none_or(|it| headers.len() == 1 && !it.is_control());
        Rule::NoEmptyBatch.require(is_allowed, || {
            format!("{replica:?} sends {empty:?} among {} batches", headers.len())
        })?;
        let gap = self.0.get(replica);
        let is_in_gap = |it: &BatchHeader| {
            !it.is_empty() && gap.is_some_and(|gap| gap.contains(&it.last_offset()))
        };
        Rule::EmptyResponseIsGap.require(!headers.iter().any(is_in_gap), || {
            let offset = first.base_offset;
            format!("{replica:?} had no records for {gap:?}, and now sends some from {offset} on")
        })
    }
}

/// Returns the headers of the complete batches.
fn headers(data: &PartitionData) -> Vec<BatchHeader> {
    let complete = batches(data.records.clone().unwrap_or_default()).map_while(Result::ok);
    complete.map(|batch| *batch.header()).collect()
}
