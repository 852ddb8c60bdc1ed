//! The subscriptions and assignments that classic consumers embed in their messages.

use bytes::{BufMut, Bytes, BytesMut};
use kraftig_client::Partition;
use kraftig_wire::messages::consumer_protocol_assignment::{
    ConsumerProtocolAssignment, TopicPartition,
};
use kraftig_wire::messages::consumer_protocol_subscription::ConsumerProtocolSubscription;
use kraftig_wire::{Message, Reader, Str};

pub(super) fn subscription(topic: &str) -> Bytes {
    let topics = vec![Str::from(topic)];
    encode(&ConsumerProtocolSubscription { topics, ..ConsumerProtocolSubscription::default() })
}

pub(super) fn assignment(topic: &str, partitions: Vec<i32>) -> Bytes {
    let assigned_partitions = vec![TopicPartition { topic: Str::from(topic), partitions }];
    encode(&ConsumerProtocolAssignment { assigned_partitions, user_data: None })
}

/// Returns the partitions of an assignment. A member without one has no bytes.
pub(super) fn assigned(bytes: &Bytes) -> Vec<Partition> {
    let mut reader = Reader::new(bytes.slice(bytes.len().min(2)..));
    let assignment = ConsumerProtocolAssignment::decode(&mut reader, 0).unwrap_or_default();
    let partitions = assignment.assigned_partitions.into_iter().flat_map(|it| {
        let TopicPartition { topic, partitions } = it;
        partitions.into_iter().map(move |index| (topic.clone(), index))
    });
    partitions.collect()
}

fn encode(message: &impl Message) -> Bytes {
    let mut bytes = BytesMut::new();
    bytes.put_i16(0);
    message.encode(&mut bytes, 0).expect("version 0 has all fields that are set");
    bytes.freeze()
}
