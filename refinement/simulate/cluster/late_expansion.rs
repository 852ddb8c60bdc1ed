//! Recognizes the one exception of the guarantees that the faults reach.
//!
//! With `min.insync.replicas=1`, a leader that is alone in the ISR requests to add a follower. One
//! copy of that request is late, and the controller refuses the others, because the follower is
//! fenced. After `request.timeout.ms` the leader assumes that no copy arrives, and commits without
//! the follower. If the controller then accepts the late copy, the ISR has a member that may lack
//! committed records. No rule holds from then on, so the run ends.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use kraftig_server::controller::records;
use kraftig_spec::controller::record::{PartitionChange, Record};
use kraftig_spec::types::TopicId;
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::batches;
use kraftig_wire::messages::alter_partition_request::AlterPartitionRequest;
use kraftig_wire::messages::fetch_request::FetchRequest;

use super::settings::Settings;
use super::wire::{self, Message, Verdict};
use super::world::node_named;

pub type Key = (TopicId, i32);

/// Whether the exception has occurred in a run.
#[derive(Clone, Default)]
pub(super) struct LateExpansion(Rc<Cell<bool>>);

impl LateExpansion {
    /// Watches all later messages.
    pub(super) fn observe(settings: &Settings) -> Self {
        let late = Self::default();
        if settings.min_insync_replicas() == 1 {
            let has_occurred = late.0.clone();
            let mut expansions = Expansions::new(settings.duration("request.timeout.ms"));
            wire::observe(move |message| {
                expansions.observe(message);
                has_occurred.set(expansions.has_late_one);
                Verdict::Deliver
            });
        }
        late
    }

    pub(super) fn has_occurred(&self) -> bool {
        self.0.get()
    }
}

/// The pending requests for an ISR of two replicas.
pub struct Expansions {
    timeout: Duration,
    /// By partition and follower.
    pending: BTreeMap<(Key, i32), Expansion>,
    pub has_late_one: bool,
}

#[derive(Default)]
struct Expansion {
    partition_epoch: i32,
    /// When each copy without a response was sent, by its connection.
    unanswered: BTreeMap<u64, Duration>,
    /// Whether the leader may have stopped to wait for the follower.
    is_abandoned: bool,
}

/// A copy of a request, as far as it concerns one partition.
#[derive(Clone, Copy)]
pub struct Sent {
    pub partition: Key,
    pub partition_epoch: i32,
    pub follower: i32,
    pub connection: u64,
    pub at: Duration,
}

impl Expansions {
    pub fn new(timeout: Duration) -> Self {
        Self { timeout, pending: BTreeMap::new(), has_late_one: false }
    }

    fn observe(&mut self, message: &Message) {
        for copy in copies(message) {
            if message.is_request() {
                self.sent(copy);
            } else {
                self.answered(copy, error_code(message, copy.partition));
            }
        }
        if self.pending.values().any(|it| it.is_abandoned) {
            // The response to a late copy is mostly not written, because its connection is closed.
            for change in replicated_changes(message) {
                let isr: Vec<i32> = change.isr.iter().flatten().map(|id| id.0).collect();
                self.changed((change.topic_id, change.partition_id), &isr);
            }
        }
    }

    pub fn sent(&mut self, Sent { partition, partition_epoch, follower, connection, at }: Sent) {
        let expansion = self.pending.entry((partition, follower)).or_default();
        if expansion.partition_epoch != partition_epoch {
            *expansion = Expansion { partition_epoch, ..Expansion::default() };
        }
        expansion.unanswered.insert(connection, at);
        expansion.is_abandoned = false;
    }

    pub fn answered(&mut self, copy: Sent, code: Option<ErrorCode>) {
        if code == Some(ErrorCode::NONE) {
            return self.changed(copy.partition, &[copy.follower]);
        }
        let Some(expansion) = self.pending.get_mut(&(copy.partition, copy.follower)) else {
            return;
        };
        expansion.unanswered.remove(&copy.connection);
        let has_expired = expansion.unanswered.values().any(|at| *at + self.timeout <= copy.at);
        expansion.is_abandoned |= has_expired && code == Some(ErrorCode::INELIGIBLE_REPLICA);
        expansion.is_abandoned &= !expansion.unanswered.is_empty();
    }

    /// Notes a change of a partition, which makes all copies outdated. If it sets the ISR, that
    /// has these `members`.
    pub fn changed(&mut self, partition: Key, members: &[i32]) {
        for ((_, follower), expansion) in self.pending.extract_if(.., |key, _| key.0 == partition) {
            self.has_late_one |= expansion.is_abandoned && members.contains(&follower);
        }
    }
}

/// Returns the parts of an `AlterPartition` request that ask for an ISR of two replicas. The
/// message may also be its response.
fn copies(message: &Message) -> Vec<Sent> {
    let Some(request) = message.request::<AlterPartitionRequest>() else { return Vec::new() };
    let mut copies = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let [one, other] = &partition.new_isr_with_epochs[..] else { continue };
            let follower = if one.broker_id == request.broker_id { other } else { one };
            copies.push(Sent {
                partition: (TopicId(topic.topic_id), partition.partition_index),
                partition_epoch: partition.partition_epoch,
                follower: follower.broker_id,
                connection: message.connection,
                at: message.requested_at,
            });
        }
    }
    copies
}

/// Returns the result of a partition in an `AlterPartition` response.
fn error_code(message: &Message, (topic_id, index): Key) -> Option<ErrorCode> {
    let topics = message.response::<AlterPartitionRequest>()?.topics;
    let topic = topics.into_iter().find(|topic| TopicId(topic.topic_id) == topic_id)?;
    let partition = topic.partitions.iter().find(|it| it.partition_index == index)?;
    Some(ErrorCode(partition.error_code))
}

/// Returns the changes of partitions in the metadata records that a message carries to a node.
fn replicated_changes(message: &Message) -> Vec<PartitionChange> {
    let response = node_named(&message.to).and_then(|_| message.response::<FetchRequest>());
    let topics = response.into_iter().flat_map(|it| it.responses);
    let topics = topics.filter(|topic| TopicId(topic.topic_id) == TopicId::METADATA);
    let fetched = topics.flat_map(|topic| topic.partitions).filter_map(|it| it.records);
    let all = fetched.flat_map(|bytes| batches(bytes).map_while(Result::ok));
    let mut changes = Vec::new();
    for batch in all.filter(|batch| !batch.header().is_control()) {
        let Ok(of_batch) = batch.records(usize::MAX) else { continue };
        for value in of_batch.iter().filter_map(|record| record.ok()?.value) {
            if let Ok(Record::PartitionChange(change)) = records::decode(value) {
                changes.push(change);
            }
        }
    }
    changes
}
