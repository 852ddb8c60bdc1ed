//! The content of batches in the model, encoded as a number.

use super::bounds::MAX_NODES;
use super::directory::{generation, replica};
use crate::quorum::properties::Entry;
use crate::quorum::{Batch, Payload, ReadFrom, VoterSet};
use crate::types::{NodeId, Offset, ReplicaKey};

/// The content of a batch: 0 is the leader change record of an epoch, other values were proposed by
/// clients.
pub type Value = u16;

/// The flag of a voters record, which has two further bits for each node.
pub(super) const VOTERS: Value = 1 << 15;

/// The voters record with these voters.
pub fn encode_voters(voters: &VoterSet) -> Value {
    voters
        .keys()
        .fold(VOTERS, |value, key| value | Value::from(generation(key)) << (2 * (key.id.0 - 1)))
}

/// The voters in a voters record.
pub fn decode_voters(value: Value) -> Option<VoterSet> {
    voter_keys(value).map(VoterSet::of)
}

/// The same without building a set.
pub(super) fn voter_keys(value: Value) -> Option<impl Iterator<Item = ReplicaKey>> {
    let key = move |node: u8| {
        let generation = (value >> (2 * node)) as u8 & 3;
        (generation > 0).then(|| replica(node, generation))
    };
    (value & VOTERS != 0).then(|| (0..MAX_NODES).filter_map(key))
}

/// In messages, the leader change record of node `i` is the value `LEADER_CHANGE + i`.
pub(super) const LEADER_CHANGE: Value = 1 << 14;

/// The log entry for an appended batch.
pub(super) fn entry(batch: &Batch<Payload<Value>>) -> Entry<Value> {
    let (value, leader) = match batch.payload {
        Payload::LeaderChange { leader, .. } => (0, Some(leader)),
        Payload::Voters | Payload::Upgrade => {
            (batch.voters.as_ref().map_or(0, encode_voters), None)
        }
        // A follower receives the leader change record in the form that the leader sent.
        Payload::Records(value) if value >= LEADER_CHANGE && value & VOTERS == 0 => {
            (0, Some(NodeId(i32::from(value - LEADER_CHANGE))))
        }
        Payload::Records(value) => (value, None),
    };
    Entry { end: batch.end(), epoch: batch.epoch, value, leader }
}

/// The first `count` entries that a fetch reads, as batches.
pub(super) fn batches(log: &[Entry<Value>], read: ReadFrom, count: usize) -> Vec<Batch<Value>> {
    let following = log.iter().filter(|entry| entry.end > read.offset);
    following
        .take(count)
        .map(|entry| Batch {
            base_offset: Offset(entry.end.0 - 1),
            records: 1,
            epoch: entry.epoch,
            payload: entry.leader.map_or(entry.value, |leader| LEADER_CHANGE + leader.0 as Value),
            voters: decode_voters(entry.value),
        })
        .collect()
}

/// The length of the common prefix of two logs.
pub(super) fn common_prefix(one: &[Entry<Value>], other: &[Entry<Value>]) -> usize {
    one.iter().zip(other).take_while(|(a, b)| a == b).count()
}
