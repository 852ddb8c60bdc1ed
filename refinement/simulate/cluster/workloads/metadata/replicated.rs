//! The batches of the metadata log that its leaders have sent to other nodes.
//!
//! A controller may delete records before a client has fetched them. Its followers have received
//! nearly all of them, so these batches fill the gap before a snapshot.

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use kraftig_spec::types::TopicId;
use kraftig_wire::batch::{Batch, batches};
use kraftig_wire::messages::fetch_request::FetchRequest;

use crate::cluster::wire::{self, Message, Verdict};
use crate::cluster::world::node_named;

/// The end offset of a log, and the epoch of its last batch. Logs with the same end are equal.
pub type End = (i64, i32);

thread_local! {
    /// Each batch by its end, with the end of the log before it.
    static BATCHES: RefCell<BTreeMap<End, (Batch, End)>> = const { RefCell::new(BTreeMap::new()) };
}

/// Stores the batches of all later responses to nodes.
pub(crate) fn observe_replication() {
    wire::observe(|message| {
        if let Some((from, records)) = replicated(message) {
            add(from, records);
        }
        Verdict::Deliver
    });
}

/// Returns the end of a node's metadata log, and the records that a leader sends to it.
fn replicated(message: &Message) -> Option<(End, Bytes)> {
    if message.is_request() || node_named(&message.to).is_none() {
        return None;
    }
    let request = message.request::<FetchRequest>()?;
    let topic = request.topics.first().filter(|topic| topic.topic_id == TopicId::METADATA.0)?;
    let position = topic.partitions.first()?;
    let fetched = message.response::<FetchRequest>()?.responses.pop()?.partitions.pop()?;
    Some(((position.fetch_offset, position.last_fetched_epoch), fetched.records?))
}

pub fn add(mut previous: End, records: Bytes) {
    for batch in batches(records).map_while(Result::ok) {
        let header = *batch.header();
        if header.base_offset != previous.0 || batch.verify_crc().is_err() {
            return;
        }
        let end = (header.next_offset(), header.leader_epoch);
        BATCHES.with_borrow_mut(|all| _ = all.insert(end, (batch, previous)));
        previous = end;
    }
}

/// Returns the batches that extend a log from one end to a later one, if all of them were sent.
pub fn between(from: End, mut to: End) -> Option<Vec<Batch>> {
    let mut found = Vec::new();
    // The first record is no metadata.
    while to.0 > from.0.max(1) {
        let (batch, previous) = BATCHES.with_borrow(|all| all.get(&to).cloned())?;
        found.push(batch);
        to = previous;
    }
    found.reverse();
    (!found.is_empty() && (from.0 == 0 || to == from)).then_some(found)
}
