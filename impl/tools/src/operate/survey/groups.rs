//! Queries the groups, their members and their lag.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use kraftig_client::HostPort;
use kraftig_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use kraftig_wire::messages::describe_groups_request::DescribeGroupsRequest;
use kraftig_wire::messages::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use kraftig_wire::messages::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponseGroup;
use kraftig_wire::messages::list_groups_request::ListGroupsRequest;
use kraftig_wire::messages::list_groups_response::ListedGroup;
use kraftig_wire::messages::offset_fetch_request::{OffsetFetchRequest, OffsetFetchRequestGroup};
use kraftig_wire::messages::offset_fetch_response::OffsetFetchResponseGroup;
use kraftig_wire::messages::share_group_describe_request::ShareGroupDescribeRequest;
use kraftig_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use kraftig_wire::{ErrorCode, Str};

use super::brokers::Cluster;
use super::gaps::{Gaps, Subject};
use super::nodes::{NoResult, Stage};
use super::partitions::{self, Key};
use super::{Group, GroupOffset};
use crate::common::group_admin::group::classic_assignment;
use crate::common::group_admin::streams::active_partitions;

/// Maximum number of groups in a request.
const MAX_REQUEST_GROUPS: usize = 500;
/// The lag that a group can have in a partition after it has read all records. Some clients do not
/// commit the offset of the marker that ends a transaction.
pub(super) const MARKER_LAG: i64 = 1;

/// The responses of a coordinator about a group.
#[derive(Default)]
pub(super) struct Reading {
    listed: ListedGroup,
    members: Option<usize>,
    /// The partitions of the members.
    assigned: BTreeSet<Key>,
    offsets: OffsetFetchResponseGroup,
    share_offsets: DescribeShareGroupOffsetsResponseGroup,
}

/// Queries each broker that is not fenced for the groups that the user may list.
pub(super) async fn query(
    stage: Stage<'_>,
    cluster: &Cluster,
) -> Vec<(i32, Result<Vec<Reading>, NoResult>)> {
    let brokers = cluster.brokers.iter().filter(|(_, broker)| !broker.is_fenced);
    let (ids, queries): (Vec<i32>, Vec<_>) =
        brokers.map(|(id, broker)| (*id, query_coordinator(stage, &broker.address))).unzip();
    let results = join_all(queries).await;
    ids.into_iter().zip(results).collect()
}

async fn query_coordinator(stage: Stage<'_>, broker: &HostPort) -> Result<Vec<Reading>, NoResult> {
    let response = stage.send(broker, &ListGroupsRequest::default()).await?;
    NoResult::check(response.error_code)?;
    let mut readings = Vec::new();
    for listed in response.groups.chunks(MAX_REQUEST_GROUPS) {
        let mut groups = BTreeMap::new();
        for listed in listed {
            let reading = Reading {
                members: (listed.group_state == "Empty").then_some(0),
                listed: listed.clone(),
                ..Reading::default()
            };
            groups.insert(listed.group_id.clone(), reading);
        }
        add_classic_members(stage, broker, &mut groups).await?;
        add_consumer_members(stage, broker, &mut groups).await?;
        add_share_members(stage, broker, &mut groups).await?;
        add_streams_members(stage, broker, &mut groups).await?;
        add_offsets(stage, broker, &mut groups).await?;
        add_share_offsets(stage, broker, &mut groups).await;
        readings.extend(groups.into_values());
    }
    Ok(readings)
}

/// Returns the groups of a type whose members are unknown.
fn to_describe(groups: &BTreeMap<Str, Reading>, group_type: &str) -> Vec<Str> {
    let has_type = |group: &&Reading| group.kind() == group_type;
    let groups = groups.values().filter(|group| group.members.is_none()).filter(has_type);
    groups.map(|group| group.listed.group_id.clone()).collect()
}

async fn add_classic_members(
    stage: Stage<'_>,
    broker: &HostPort,
    groups: &mut BTreeMap<Str, Reading>,
) -> Result<(), NoResult> {
    let request =
        DescribeGroupsRequest { groups: to_describe(groups, "classic"), ..Default::default() };
    if request.groups.is_empty() {
        return Ok(());
    }
    let response = stage.send(broker, &request).await?;
    for described in response.groups.into_iter().filter(|it| it.error_code == 0) {
        let Some(group) = groups.get_mut(&described.group_id) else { continue };
        group.listed.group_state = described.group_state;
        group.members = Some(described.members.len());
        if described.protocol_type == "consumer" {
            let assignments = described.members.iter().filter_map(|it| classic_assignment(it).ok());
            group.assigned.extend(assignments.flatten());
        }
    }
    Ok(())
}

async fn add_consumer_members(
    stage: Stage<'_>,
    broker: &HostPort,
    groups: &mut BTreeMap<Str, Reading>,
) -> Result<(), NoResult> {
    let group_ids = to_describe(groups, "consumer");
    if group_ids.is_empty() {
        return Ok(());
    }
    let request = ConsumerGroupDescribeRequest { group_ids, ..Default::default() };
    let response = stage.send(broker, &request).await?;
    for described in response.groups.into_iter().filter(|it| it.error_code == 0) {
        let Some(group) = groups.get_mut(&described.group_id) else { continue };
        let topics = described.members.iter().flat_map(|it| &it.assignment.topic_partitions);
        let topics = topics.map(|topic| (&topic.topic_name, &topic.partitions[..]));
        group.set_members(described.group_state.clone(), described.members.len(), topics);
    }
    Ok(())
}

async fn add_share_members(
    stage: Stage<'_>,
    broker: &HostPort,
    groups: &mut BTreeMap<Str, Reading>,
) -> Result<(), NoResult> {
    let group_ids = to_describe(groups, "share");
    if group_ids.is_empty() {
        return Ok(());
    }
    let request = ShareGroupDescribeRequest { group_ids, ..Default::default() };
    let response = stage.send(broker, &request).await?;
    for described in response.groups.into_iter().filter(|it| it.error_code == 0) {
        let Some(group) = groups.get_mut(&described.group_id) else { continue };
        let topics = described.members.iter().flat_map(|it| &it.assignment.topic_partitions);
        let topics = topics.map(|topic| (&topic.topic_name, &topic.partitions[..]));
        group.set_members(described.group_state.clone(), described.members.len(), topics);
    }
    Ok(())
}

async fn add_streams_members(
    stage: Stage<'_>,
    broker: &HostPort,
    groups: &mut BTreeMap<Str, Reading>,
) -> Result<(), NoResult> {
    let group_ids = to_describe(groups, "streams");
    if group_ids.is_empty() {
        return Ok(());
    }
    let request = StreamsGroupDescribeRequest { group_ids, ..Default::default() };
    let response = stage.send(broker, &request).await?;
    for described in response.groups.iter().filter(|it| it.error_code == 0) {
        let Some(group) = groups.get_mut(&described.group_id) else { continue };
        group.listed.group_state = described.group_state.clone();
        group.members = Some(described.members.len());
        for member in &described.members {
            group.assigned.extend(active_partitions(described, &member.assignment));
        }
    }
    Ok(())
}

/// The coordinator queries other brokers for these. If one of them is slow, only the lag of share
/// groups is unknown.
async fn add_share_offsets(
    stage: Stage<'_>,
    broker: &HostPort,
    groups: &mut BTreeMap<Str, Reading>,
) {
    let shares = groups.iter().filter(|(_, group)| group.kind() == "share");
    let all_topics = shares.map(|(id, _)| DescribeShareGroupOffsetsRequestGroup {
        group_id: id.clone(),
        topics: None,
    });
    let request = DescribeShareGroupOffsetsRequest { groups: all_topics.collect() };
    if request.groups.is_empty() {
        return;
    }
    for group in groups.values_mut().filter(|group| group.kind() == "share") {
        group.share_offsets.error_code = ErrorCode::REQUEST_TIMED_OUT.0;
    }
    for offsets in stage.send(broker, &request).await.into_iter().flat_map(|it| it.groups) {
        if let Some(group) = groups.get_mut(&offsets.group_id) {
            group.share_offsets = offsets;
        }
    }
}

async fn add_offsets(
    stage: Stage<'_>,
    broker: &HostPort,
    groups: &mut BTreeMap<Str, Reading>,
) -> Result<(), NoResult> {
    let others = groups.iter().filter(|(_, group)| group.kind() != "share");
    let all_topics = others.map(|(id, _)| OffsetFetchRequestGroup {
        group_id: id.clone(),
        topics: None,
        ..OffsetFetchRequestGroup::default()
    });
    let request = OffsetFetchRequest { groups: all_topics.collect(), ..Default::default() };
    if request.groups.is_empty() {
        return Ok(());
    }
    for offsets in stage.send(broker, &request).await?.groups {
        if let Some(group) = groups.get_mut(&offsets.group_id) {
            group.offsets = offsets;
        }
    }
    Ok(())
}

/// A group, and the partitions in which it should make progress.
pub(super) struct Candidate {
    pub(super) group: Group,
    /// The partitions with lag that its members read.
    pub(super) lagging: Vec<Lagging>,
    /// Those of them that have had lag at the same offset in all surveys within the maximum lag.
    pub(super) stalled: BTreeSet<Key>,
    /// The partitions of its topics that have received records, but have no offset.
    pub(super) without_offset: Vec<Key>,
}

pub(super) struct Lagging {
    pub(super) key: Key,
    pub(super) committed: i64,
    /// The committed offset plus the later records that a share group has finished.
    pub(super) finished: i64,
}

/// Returns the groups with their lag, sorted by id.
pub(super) fn with_lag(
    readings: Vec<(i32, Result<Vec<Reading>, NoResult>)>,
    partitions: &partitions::Reading,
    gaps: &mut Gaps,
) -> Vec<Candidate> {
    // A group that moves to another coordinator may be listed twice.
    let mut groups = BTreeMap::new();
    for (id, result) in readings {
        for reading in gaps.accept(Subject::Groups, Some(id), result).unwrap_or_default() {
            for code in [reading.offsets.error_code, reading.share_offsets.error_code] {
                if let Some(why) = NoResult::check(code).err().filter(NoResult::is_denied) {
                    gaps.add(Subject::Groups, Some(id), why);
                }
            }
            groups.insert(reading.listed.group_id.clone(), reading.candidate(id, partitions));
        }
    }
    groups.into_values().collect()
}

impl Reading {
    /// Returns the type. Brokers before Kafka 3.8 have only classic groups, and return no type.
    fn kind(&self) -> String {
        let listed = &self.listed.group_type;
        if listed.is_empty() { "classic".to_owned() } else { listed.to_lowercase() }
    }

    fn set_members<'a>(
        &mut self,
        state: Str,
        count: usize,
        assigned: impl Iterator<Item = (&'a Str, &'a [i32])>,
    ) {
        (self.listed.group_state, self.members) = (state, Some(count));
        for (topic, indexes) in assigned {
            self.assigned.extend(indexes.iter().map(|index| (topic.clone(), *index)));
        }
    }

    /// Returns the offset and the lag in each existing partition.
    fn positions(&self, partitions: &partitions::Reading) -> BTreeMap<Key, (i64, Option<i64>)> {
        let mut committed = BTreeMap::new();
        for topic in &self.offsets.topics {
            // Newer versions have no names, older ones no ids.
            let by_id = partitions.names.get(&topic.topic_id).filter(|_| topic.name.is_empty());
            for it in topic.partitions.iter().filter(|it| it.committed_offset >= 0) {
                let key = (by_id.unwrap_or(&topic.name).clone(), it.partition_index);
                let offset = it.committed_offset;
                let lag = partitions.end(&key).map(|end| end.saturating_sub(offset).max(0));
                committed.insert(key, (offset, lag));
            }
        }
        for topic in &self.share_offsets.topics {
            for it in
                topic.partitions.iter().filter(|it| it.error_code == 0 && it.start_offset >= 0)
            {
                let key = (topic.topic_name.clone(), it.partition_index);
                committed.insert(key, (it.start_offset, Some(it.lag).filter(|lag| *lag >= 0)));
            }
        }
        committed.retain(|key, _| partitions.exists(key));
        committed
    }

    /// Returns the partitions that have received records, but have no position, in the topics that
    /// the group reads or has read.
    fn without_offset<T>(
        &self,
        positions: &BTreeMap<Key, T>,
        partitions: &partitions::Reading,
    ) -> Vec<Key> {
        let topics: BTreeSet<&Str> =
            positions.keys().chain(&self.assigned).map(|key| &key.0).collect();
        let of_topic =
            |topic: &Str| partitions.leaders.range((topic.clone(), 0)..=(topic.clone(), i32::MAX));
        let keys = topics.into_iter().flat_map(of_topic).map(|(key, _)| key);
        let keys = keys.filter(|key| !positions.contains_key(key) && partitions.end(key) > Some(0));
        keys.cloned().collect()
    }

    fn candidate(&self, coordinator: i32, partitions: &partitions::Reading) -> Candidate {
        // A group keeps the offsets of topics that it has left. During a rebalance, the partitions
        // that it is going to read are unknown.
        let is_stable = self.listed.group_state == "Stable";
        let has_members = self.members.is_some_and(|count| count > 0);
        let (mut offsets, mut lagging) = (Vec::new(), Vec::new());
        let positions = self.positions(partitions);
        let without_offset = self.without_offset(&positions, partitions);
        for (key, (committed, lag)) in positions {
            offsets.push(GroupOffset {
                topic: key.0.to_string(),
                partition: key.1,
                committed,
                lag,
                outside_log: false,
                missed: 0,
            });
            let is_read = has_members && (!is_stable || self.assigned.contains(&key));
            if is_read && lag > Some(MARKER_LAG) {
                let finished =
                    partitions.end(&key).zip(lag).map(|(end, lag)| end.saturating_sub(lag));
                lagging.push(Lagging { key, committed, finished: finished.unwrap_or(committed) });
            }
        }
        let lag = offsets.iter().try_fold(0, |sum: i64, it| Some(sum.saturating_add(it.lag?)));
        // The sum would lack the partitions whose share coordinator is not available.
        let mut shared = self.share_offsets.topics.iter().flat_map(|topic| &topic.partitions);
        let is_complete = shared.all(|it| it.error_code == 0);
        let codes = [self.offsets.error_code, self.share_offsets.error_code];
        let group = Group {
            id: self.listed.group_id.to_string(),
            kind: self.kind(),
            state: self.listed.group_state.to_string(),
            coordinator,
            members: self.members,
            lag: lag.filter(|_| is_complete && !offsets.is_empty()),
            has_no_offsets: is_complete && offsets.is_empty() && codes == [0; 2],
            partitions_without_offset: without_offset.len(),
            behind: false,
            stuck: false,
            records_per_second: None,
            offsets,
        };
        Candidate { group, lagging, stalled: BTreeSet::new(), without_offset }
    }
}

#[cfg(test)]
mod tests {
    use kraftig_wire::messages::describe_share_group_offsets_response::{
        DescribeShareGroupOffsetsResponsePartition as Partition,
        DescribeShareGroupOffsetsResponseTopic as Topic,
    };

    use super::*;

    #[test]
    fn a_share_group_has_no_lag_while_that_of_a_partition_is_unknown() {
        let mut existing = partitions::Reading::default();
        existing.leaders.extend([(("t".into(), 0), 1), (("t".into(), 1), 1)]);
        let lag = |code: ErrorCode| {
            let first = Partition { start_offset: 3, lag: 5, ..Partition::default() };
            let second = Partition { partition_index: 1, error_code: code.0, ..first.clone() };
            let partitions = vec![first, second];
            let topic = Topic { topic_name: "t".into(), partitions, ..Topic::default() };
            let mut reading = Reading::default();
            reading.share_offsets.topics.push(topic);
            reading.candidate(1, &existing).group.lag
        };
        assert_eq!(lag(ErrorCode::NONE), Some(10));
        assert_eq!(lag(ErrorCode::COORDINATOR_NOT_AVAILABLE), None);
    }
}
