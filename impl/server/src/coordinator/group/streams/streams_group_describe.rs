//! `StreamsGroupDescribe` (key 89): describes streams groups, their topologies and their members.

use kraftig_formats::groups::streams_parts::{key_values, listed, topic_infos};
use kraftig_formats::groups::strs;
use kraftig_host::hash::HashSet;
use kraftig_spec::group::Group;
use kraftig_spec::group::streams::{ASSIGNOR, Error, Member, Streams, Task, Tasks, Topology};
use kraftig_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use kraftig_wire::messages::streams_group_describe_response::{
    self as response, DescribedGroup, StreamsGroupDescribeResponse,
};
use kraftig_wire::{ErrorCode, Str};

use super::super::{Coordinator, GROUP_OPERATIONS};
use super::texts;

/// The status of a topology's description that a client has requested. Only a plugin of Kafka
/// stores descriptions (KIP-1331).
const NOT_STORED: i8 = 1;

/// Describes each group, without duplicates. A group of another kind is reported as not found.
pub fn handle(
    coordinator: &Coordinator,
    request: &StreamsGroupDescribeRequest,
) -> StreamsGroupDescribeResponse {
    let image = coordinator.image();
    let describe = |id: &Str| {
        let read = |group: Option<&Group>| -> Result<_, Error> {
            let streams = group.ok_or(Error::GroupNotFound)?.streams()?;
            Ok((described(id, streams), streams.topology.clone()))
        };
        let result = if id.is_empty() {
            Err(ErrorCode::INVALID_GROUP_ID)
        } else {
            coordinator.read(id, read)
        };
        let (ErrorCode(error_code), error_message) = match result {
            Ok(Ok((mut group, stored))) => {
                // The numbers of partitions are computed without the lock of the groups.
                group.topology = stored.map(|stored| topology(&stored.described(&*image)));
                if request.include_authorized_operations {
                    group.authorized_operations = GROUP_OPERATIONS;
                }
                if request.include_topology_description {
                    group.topology_description_status = NOT_STORED;
                }
                return group;
            }
            Ok(Err(error)) => (ErrorCode::GROUP_ID_NOT_FOUND, Some(texts::not_found(id, &error))),
            Err(error) => (error, None),
        };
        DescribedGroup { group_id: id.clone(), error_code, error_message, ..Default::default() }
    };
    let mut seen = HashSet::default();
    let ids = request.group_ids.iter().filter(|id| seen.insert(id.as_str()));
    StreamsGroupDescribeResponse { groups: ids.map(describe).collect(), ..Default::default() }
}

/// Describes all but the topology.
pub(in super::super) fn described(id: &Str, group: &Streams) -> DescribedGroup {
    DescribedGroup {
        group_id: id.clone(),
        group_state: Str::from_static(group.state()),
        group_epoch: group.latest.epoch,
        assignment_epoch: group.target_epoch,
        members: group.members.iter().map(|(id, it)| member(group, id, it)).collect(),
        assignor_name: Some(Str::from_static(ASSIGNOR)),
        ..DescribedGroup::default()
    }
}

fn member(group: &Streams, id: &str, member: &Member) -> response::Member {
    let (about, current) = (&member.about, &member.current);
    let [task_offsets, task_end_offsets] = group.task_offsets(id).map(offsets);
    let endpoint = about.endpoint.as_ref();
    response::Member {
        member_id: Str::from(id),
        member_epoch: current.epoch,
        instance_id: about.instance.as_deref().map(Str::from),
        rack_id: about.rack.as_deref().map(Str::from),
        client_id: Str::from(&*about.client.id),
        client_host: Str::from(&*about.client.host),
        topology_epoch: about.topology_epoch,
        process_id: Str::from(&*about.process),
        user_endpoint: endpoint
            .map(|it| response::Endpoint { host: Str::from(&*it.host), port: it.port }),
        client_tags: key_values!(about.tags, response::KeyValue),
        task_offsets,
        task_end_offsets,
        assignment: assignment(&current.assigned),
        target_assignment: group.targets.get(id).map_or_default(assignment),
        is_classic: false,
    }
}

fn offsets(offsets: &[(Task, i64)]) -> Vec<response::TaskOffset> {
    let entries = offsets.iter().map(|(task, offset)| response::TaskOffset {
        subtopology_id: Str::from(&*task.subtopology),
        partition: task.partition,
        offset: *offset,
    });
    entries.collect()
}

fn assignment(tasks: &Tasks) -> response::Assignment {
    let entry = |_, subtopology_id, partitions| response::TaskIds { subtopology_id, partitions };
    let [active_tasks, standby_tasks, warmup_tasks] = listed(tasks, entry);
    response::Assignment { active_tasks, standby_tasks, warmup_tasks }
}

fn topology(topology: &Topology) -> response::Topology {
    let subtopologies = topology.subtopologies.iter().map(|it| response::Subtopology {
        subtopology_id: Str::from(&*it.id),
        source_topics: strs(&it.sources),
        repartition_sink_topics: strs(&it.repartition_sinks),
        state_changelog_topics: topic_infos!(it.changelogs, response::KeyValue),
        repartition_source_topics: topic_infos!(it.repartition_sources, response::KeyValue),
    });
    response::Topology { epoch: topology.epoch, subtopologies: Some(subtopologies.collect()) }
}
