//! Finds the transactions whose outcome Kafka's protocol does not guarantee.
//!
//! Before KIP-890, successive transactions have the same epoch. A transaction is then ambiguous
//! * if a marker of an earlier one may still arrive, which would end it in one partition,
//! * if its producer sends a late `EndTxn` request on purpose, which the writer notes itself,
//! * or if its end is acknowledged by another coordinator than its last partition. That may be a
//!   former coordinator, which takes the request for a repeated end of an earlier transaction.
//!
//! With any version, a former group coordinator responds to `OffsetFetch` with outdated offsets. So
//! a copier may start at the wrong input if it gets the offset from another coordinator than its
//! partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use kraftig_spec::transaction::Producer;
use kraftig_wire::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use kraftig_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnRequest;
use kraftig_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use kraftig_wire::messages::end_txn_request::EndTxnRequest;
use kraftig_wire::messages::offset_fetch_request::OffsetFetchRequest;
use kraftig_wire::messages::sync_group_request::SyncGroupRequest;
use kraftig_wire::messages::write_txn_markers_request::WriteTxnMarkersRequest;

use super::PREFIX;
use super::history::History;
use super::requests::{END_WITH_EPOCH, add_partitions_error};
use crate::cluster::wire::Message;

/// What the messages so far show.
#[derive(Debug, Default)]
pub(super) struct Ambiguity {
    /// The producers of the markers without a response, by connection.
    pending_markers: BTreeMap<u64, Vec<Producer>>,
    /// The client of each producer that has added a partition, and has sent no `EndTxn` since.
    open: BTreeMap<Producer, Arc<str>>,
    /// The node that has last added a partition to the transaction of each client.
    transaction_coordinators: BTreeMap<Arc<str>, Arc<str>>,
    /// The node that has last sent an assignment to each client.
    group_coordinators: BTreeMap<Arc<str>, Arc<str>>,
}

impl Ambiguity {
    /// Marks the transaction that a message makes ambiguous.
    pub(super) fn observe(&mut self, message: &Message, history: &mut History) {
        if message.is::<WriteTxnMarkersRequest>() {
            self.observe_markers(message, history);
        } else if message.is_request() && message.is::<EndTxnRequest>() {
            self.open.retain(|_, client| *client != message.from);
        }
        let (node, client) = (&message.from, &message.to);
        if !client.starts_with(PREFIX) {
            return;
        }
        if let Some(producer) = adding_producer(message) {
            self.open.insert(producer, client.clone());
            self.transaction_coordinators.insert(client.clone(), node.clone());
            if self.pending_markers.values().any(|pending| pending.contains(&producer)) {
                history.mark_ambiguous(client, "a marker of its epoch may still arrive");
            }
        } else if is_end_without_epoch(message) {
            if self.transaction_coordinators.get(client) != Some(node) {
                history.mark_ambiguous(client, "a former coordinator may have responded");
            }
        } else if is_assignment(message) {
            self.group_coordinators.insert(client.clone(), node.clone());
        } else if is_fetched_offset(message)
            && self.group_coordinators.get(client).is_some_and(|assigner| assigner != node)
        {
            history.mark_next_ambiguous(client, "its offset may be that of a former coordinator");
        }
    }

    /// A coordinator sends one request at a time on a connection.
    fn observe_markers(&mut self, message: &Message, history: &mut History) {
        if message.is_response() {
            self.pending_markers.remove(&message.connection);
        } else if let Some(request) = message.request::<WriteTxnMarkersRequest>() {
            let markers = request.markers.iter();
            let producers =
                markers.map(|it| Producer { id: it.producer_id, epoch: it.producer_epoch });
            let producers: Vec<Producer> = producers.collect();
            // A former coordinator still sends markers, and a request may wait for its connection.
            for client in producers.iter().filter_map(|producer| self.open.get(producer)) {
                history.mark_ambiguous(client, "a marker of its epoch is sent late");
            }
            self.pending_markers.insert(message.connection, producers);
        }
    }
}

/// Returns the producer of a successful response to `AddPartitionsToTxn` or `AddOffsetsToTxn`.
fn adding_producer(message: &Message) -> Option<Producer> {
    if let Some(response) = message.response::<AddPartitionsToTxnRequest>() {
        let request = message.request::<AddPartitionsToTxnRequest>()?;
        let (id, epoch) = (request.v3_and_below_producer_id, request.v3_and_below_producer_epoch);
        return (add_partitions_error(&response) == 0).then_some(Producer { id, epoch });
    }
    let response = message.response::<AddOffsetsToTxnRequest>()?;
    let request = message.request::<AddOffsetsToTxnRequest>()?;
    let (id, epoch) = (request.producer_id, request.producer_epoch);
    (response.error_code == 0).then_some(Producer { id, epoch })
}

fn is_end_without_epoch(message: &Message) -> bool {
    message.version < END_WITH_EPOCH
        && message.response::<EndTxnRequest>().is_some_and(|it| it.error_code == 0)
}

fn is_assignment(message: &Message) -> bool {
    let heartbeat = message.response::<ConsumerGroupHeartbeatRequest>();
    heartbeat.is_some_and(|it| it.error_code == 0 && it.assignment.is_some())
        || message.response::<SyncGroupRequest>().is_some_and(|it| it.error_code == 0)
}

fn is_fetched_offset(message: &Message) -> bool {
    let response = message.response::<OffsetFetchRequest>();
    response.is_some_and(|it| it.groups.iter().any(|group| group.error_code == 0))
}
