//! Adds the messages that write and read offsets to the history.

use std::collections::BTreeMap;

use kraftig_client::Partition;
use kraftig_wire::messages::delete_groups_request::DeleteGroupsRequest;
use kraftig_wire::messages::end_txn_request::EndTxnRequest;
use kraftig_wire::messages::offset_commit_request::OffsetCommitRequest;
use kraftig_wire::messages::offset_delete_request::OffsetDeleteRequest;
use kraftig_wire::messages::offset_fetch_request::OffsetFetchRequest;
use kraftig_wire::messages::offset_fetch_response::OffsetFetchResponse;
use kraftig_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use kraftig_wire::{ErrorCode, Str, Uuid};

use super::super::{OFFSETS_TOPIC, PARTITIONS};
use super::History;
use super::offsets::Value;
use super::view::View;
use crate::cluster::anomaly::Anomaly;
use crate::cluster::wire::Message;

/// The errors after which a commit has certainly not been written.
const REFUSALS: [ErrorCode; 9] = [
    ErrorCode::UNKNOWN_MEMBER_ID,
    ErrorCode::ILLEGAL_GENERATION,
    ErrorCode::STALE_MEMBER_EPOCH,
    ErrorCode::FENCED_INSTANCE_ID,
    ErrorCode::REBALANCE_IN_PROGRESS,
    ErrorCode::GROUP_ID_NOT_FOUND,
    ErrorCode::OFFSET_METADATA_TOO_LARGE,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode::UNKNOWN_TOPIC_ID,
];

/// The offsets of one group in a response, with the error code of each.
type Fetched = BTreeMap<Partition, (i16, Option<Value>)>;

impl History {
    pub(super) fn add_to_offsets(&mut self, view: &View, message: &Message) -> Result<(), Anomaly> {
        if let Some(request) = message.request::<OffsetCommitRequest>() {
            self.commit(view, message, &request)
        } else if let Some(request) = message.request::<TxnOffsetCommitRequest>() {
            self.commit_in_transaction(view, message, &request)
        } else if let Some(request) = message.request::<EndTxnRequest>() {
            self.end_transaction(message, &request)
        } else if let Some(request) = message.request::<OffsetDeleteRequest>() {
            self.delete_offsets(view, message, &request);
            Ok(())
        } else if let Some(request) = message.request::<DeleteGroupsRequest>() {
            self.delete_groups(view, message, &request);
            Ok(())
        } else if let Some(response) = message.response::<OffsetFetchRequest>()
            && let Some(request) = message.request::<OffsetFetchRequest>()
        {
            self.fetch(view, &request, &response)
        } else {
            Ok(())
        }
    }

    fn commit(
        &mut self,
        view: &View,
        message: &Message,
        request: &OffsetCommitRequest,
    ) -> Result<(), Anomaly> {
        let group = &request.group_id;
        if let Some(response) = message.response::<OffsetCommitRequest>() {
            for topic in &response.topics {
                for it in &topic.partitions {
                    let partition = self.partition(&topic.name, topic.topic_id, it.partition_index);
                    self.complete_commit(view, group, partition, it.error_code)?;
                }
            }
            return Ok(());
        }
        for topic in &request.topics {
            for it in &topic.partitions {
                let partition = self.partition(&topic.name, topic.topic_id, it.partition_index);
                let Some(key) = partition.map(|it| (group.clone(), it)) else { continue };
                let metadata = it.committed_metadata.as_ref();
                let value = value(it.committed_offset, it.committed_leader_epoch, metadata);
                self.offsets.requested(view, key.clone(), value, None);
                if request.retention_time_ms >= 0 {
                    // It expires by a clock that may jump.
                    self.offsets.requested(view, key, None, None);
                }
            }
        }
        Ok(())
    }

    fn commit_in_transaction(
        &mut self,
        view: &View,
        message: &Message,
        request: &TxnOffsetCommitRequest,
    ) -> Result<(), Anomaly> {
        let group = &request.group_id;
        if let Some(response) = message.response::<TxnOffsetCommitRequest>() {
            for topic in &response.topics {
                for it in &topic.partitions {
                    let partition = self.partition(&topic.name, Uuid::ZERO, it.partition_index);
                    self.complete_commit(view, group, partition, it.error_code)?;
                }
            }
            return Ok(());
        }
        let transaction = Some((request.producer_id, request.producer_epoch));
        for topic in &request.topics {
            for it in &topic.partitions {
                let partition = self.partition(&topic.name, Uuid::ZERO, it.partition_index);
                let Some(key) = partition.map(|it| (group.clone(), it)) else { continue };
                let metadata = it.committed_metadata.as_ref();
                let value = value(it.committed_offset, it.committed_leader_epoch, metadata);
                self.offsets.requested(view, key, value, transaction);
            }
        }
        Ok(())
    }

    fn complete_commit(
        &mut self,
        view: &View,
        group: &Str,
        partition: Option<Partition>,
        code: i16,
    ) -> Result<(), Anomaly> {
        let Some(key) = partition.map(|it| (group.clone(), it)) else { return Ok(()) };
        match ErrorCode(code) {
            ErrorCode::NONE => {
                self.context.count("committed_offsets", 1);
                self.horizons.acknowledged(view);
                self.offsets.acknowledged(view, key);
                Ok(())
            }
            code if REFUSALS.contains(&code) => self.offsets.refused(view, key),
            _ => Ok(()),
        }
    }

    fn end_transaction(
        &mut self,
        message: &Message,
        request: &EndTxnRequest,
    ) -> Result<(), Anomaly> {
        let transaction = (request.producer_id, request.producer_epoch);
        if !request.committed {
            return Ok(());
        }
        self.offsets.commit_requested(transaction);
        match message.response::<EndTxnRequest>() {
            Some(response) if response.error_code == 0 => self.offsets.committed(transaction),
            _ => Ok(()),
        }
    }

    fn delete_offsets(&mut self, view: &View, message: &Message, request: &OffsetDeleteRequest) {
        let response = message.response::<OffsetDeleteRequest>();
        let is_acknowledged = response.is_some_and(|response| {
            let mut partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
            is_deleted(response.error_code) && partitions.all(|it| it.error_code == 0)
        });
        for topic in &request.topics {
            for it in &topic.partitions {
                let key = (request.group_id.clone(), (topic.name.clone(), it.partition_index));
                self.delete(view, message, key, is_acknowledged);
            }
        }
    }

    /// The workload deletes only groups whose offsets are those of [`OFFSETS_TOPIC`].
    fn delete_groups(&mut self, view: &View, message: &Message, request: &DeleteGroupsRequest) {
        let results = message.response::<DeleteGroupsRequest>().unwrap_or_default().results;
        for group in &request.groups_names {
            let is_acknowledged =
                results.iter().any(|it| it.group_id == *group && is_deleted(it.error_code));
            for index in 0..PARTITIONS {
                let key = (group.clone(), (Str::from_static(OFFSETS_TOPIC), index));
                self.delete(view, message, key, is_acknowledged);
            }
        }
    }

    fn delete(
        &mut self,
        view: &View,
        message: &Message,
        key: (Str, Partition),
        is_acknowledged: bool,
    ) {
        if message.is_request() {
            self.offsets.requested(view, key, None, None);
        } else if is_acknowledged {
            self.offsets.acknowledged(view, key);
        }
    }

    fn fetch(
        &mut self,
        view: &View,
        request: &OffsetFetchRequest,
        response: &OffsetFetchResponse,
    ) -> Result<(), Anomaly> {
        // Each group, whether all its offsets are requested, and the result.
        let mut groups: Vec<(&Str, bool, Fetched)> = Vec::new();
        if request.groups.is_empty() && response.error_code == 0 {
            let mut fetched = Fetched::new();
            for topic in &response.topics {
                fetched.extend(topic.partitions.iter().filter_map(|it| {
                    let partition = self.partition(&topic.name, Uuid::ZERO, it.partition_index)?;
                    let metadata = it.metadata.as_ref();
                    let value = value(it.committed_offset, it.committed_leader_epoch, metadata);
                    Some((partition, (it.error_code, value)))
                }));
            }
            groups.push((&request.group_id, request.topics.is_none(), fetched));
        }
        for group in response.groups.iter().filter(|group| group.error_code == 0) {
            let mut fetched = Fetched::new();
            for topic in &group.topics {
                fetched.extend(topic.partitions.iter().filter_map(|it| {
                    let partition =
                        self.partition(&topic.name, topic.topic_id, it.partition_index)?;
                    let metadata = it.metadata.as_ref();
                    let value = value(it.committed_offset, it.committed_leader_epoch, metadata);
                    Some((partition, (it.error_code, value)))
                }));
            }
            let mut requested = request.groups.iter().filter(|it| it.group_id == group.group_id);
            groups.push((&group.group_id, requested.any(|it| it.topics.is_none()), fetched));
        }
        for (group, has_all, fetched) in groups {
            let mut omitted = if has_all { self.offsets.partitions(group) } else { Vec::new() };
            omitted.retain(|partition| !fetched.contains_key(partition));
            for partition in omitted {
                // As in Kafka, a partition is omitted even if an open transaction has an offset.
                self.offsets.read(view, (group.clone(), partition), None, false)?;
            }
            for (partition, (_, value)) in fetched.into_iter().filter(|(_, (code, _))| *code == 0) {
                let key = (group.clone(), partition);
                self.offsets.read(view, key, value, request.require_stable)?;
            }
        }
        Ok(())
    }
}

fn value(offset: i64, leader_epoch: i32, metadata: Option<&Str>) -> Option<Value> {
    let metadata = metadata.map_or_default(Str::detach);
    (offset >= 0).then_some(Value { offset, leader_epoch, metadata })
}

/// Returns whether the offsets are absent after a deletion with this result.
fn is_deleted(code: i16) -> bool {
    matches!(ErrorCode(code), ErrorCode::NONE | ErrorCode::GROUP_ID_NOT_FOUND)
}
