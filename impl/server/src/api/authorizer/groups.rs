//! Groups and their members.

use kraftig_spec::authorizer::Operation::{ClusterAction, Delete, Describe, Read};
use kraftig_spec::authorizer::ResourceType::{Group, Topic};
use kraftig_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use kraftig_wire::messages::consumer_group_describe_response::{
    self as consumer_group, ConsumerGroupDescribeResponse,
};
use kraftig_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use kraftig_wire::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use kraftig_wire::messages::delete_groups_request::DeleteGroupsRequest;
use kraftig_wire::messages::delete_groups_response::{DeletableGroupResult, DeleteGroupsResponse};
use kraftig_wire::messages::describe_groups_request::DescribeGroupsRequest;
use kraftig_wire::messages::describe_groups_response::{DescribeGroupsResponse, DescribedGroup};
use kraftig_wire::messages::find_coordinator_request::FindCoordinatorRequest;
use kraftig_wire::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
use kraftig_wire::messages::heartbeat_request::HeartbeatRequest;
use kraftig_wire::messages::heartbeat_response::HeartbeatResponse;
use kraftig_wire::messages::join_group_request::JoinGroupRequest;
use kraftig_wire::messages::join_group_response::JoinGroupResponse;
use kraftig_wire::messages::leave_group_request::LeaveGroupRequest;
use kraftig_wire::messages::leave_group_response::LeaveGroupResponse;
use kraftig_wire::messages::list_groups_request::ListGroupsRequest;
use kraftig_wire::messages::list_groups_response::ListGroupsResponse;
use kraftig_wire::messages::sync_group_request::SyncGroupRequest;
use kraftig_wire::messages::sync_group_response::SyncGroupResponse;
use kraftig_wire::{ErrorCode, Str};

use super::{Access, Authorize, Verdict, each, message, refused, whole, with};

/// The first version of `FindCoordinator` with several keys.
const BATCHED_SINCE: i16 = 4;
/// The first version of `FindCoordinator` for share groups.
const SHARE_SINCE: i16 = 6;
/// The first version of `JoinGroup` in which a missing protocol is null.
const NULL_PROTOCOL_SINCE: i16 = 7;
/// The message for a group whose members have a topic that the client may not describe.
pub(super) const HAS_HIDDEN_TOPIC: Str = Str::from_static(
    "The group has described topic(s) that the client is not authorized to describe.",
);

impl Authorize for FindCoordinatorRequest {
    const REQUIRES: &'static str =
        "group: Describe; transactional id: Describe. Share partitions, cluster: ClusterAction";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<FindCoordinatorResponse> {
        let key_type = self.key_type;
        let check = |key: &Str| match key_type {
            0 => access.group(Describe, key),
            1 => access.transactional_id(Describe, key),
            2 if access.version >= SHARE_SINCE => access.cluster(ClusterAction),
            // The handler rejects it.
            _ => Ok(()),
        };
        if access.version >= BATCHED_SINCE {
            return each(
                &mut self.coordinator_keys,
                check,
                |key, error| Coordinator {
                    key,
                    node_id: -1,
                    port: -1,
                    error_code: error.0,
                    ..Coordinator::default()
                },
                |response| &mut response.coordinators,
            );
        }
        whole(check(&self.key), |error| {
            with(|response: &mut FindCoordinatorResponse| {
                response.error_code = error.0;
                response.error_message = Some(message(error));
                response.node_id = -1;
                response.port = -1;
            })
        })
    }
}

impl Authorize for JoinGroupRequest {
    const REQUIRES: &'static str = "group: Read";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<JoinGroupResponse> {
        whole(access.group(Read, &self.group_id), |error| {
            with(|response: &mut JoinGroupResponse| {
                response.error_code = error.0;
                response.protocol_name = (access.version < NULL_PROTOCOL_SINCE).then(Str::default);
            })
        })
    }
}

/// Implements the rule of members for requests whose response has an error code.
macro_rules! of_members {
    ($($request:ty => $response:ty,)*) => {
        $(impl Authorize for $request {
            const REQUIRES: &'static str = "group: Read";

            fn authorize(&mut self, access: &Access<'_>) -> Verdict<$response> {
                whole(access.group(Read, &self.group_id), |error| {
                    with(|response: &mut $response| response.error_code = error.0)
                })
            }
        })*
    };
}

of_members! {
    HeartbeatRequest => HeartbeatResponse,
    LeaveGroupRequest => LeaveGroupResponse,
    SyncGroupRequest => SyncGroupResponse,
}

impl Authorize for ConsumerGroupHeartbeatRequest {
    const REQUIRES: &'static str = "group: Read; topic: Describe";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<ConsumerGroupHeartbeatResponse> {
        let mut topics = self.subscribed_topic_names.iter().flatten();
        let checked = access
            .group(Read, &self.group_id)
            .and_then(|()| topics.try_for_each(|topic| access.topic(Describe, topic)));
        whole(checked, |error| {
            with(|response: &mut ConsumerGroupHeartbeatResponse| response.error_code = error.0)
        })
    }
}

impl Authorize for DescribeGroupsRequest {
    const REQUIRES: &'static str = "group: Describe";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<DescribeGroupsResponse> {
        let refused = refused(
            &mut self.groups,
            |group| access.group(Describe, group),
            |group_id, error| DescribedGroup {
                group_id,
                error_code: error.0,
                ..DescribedGroup::default()
            },
        );
        if refused.is_empty() && !self.include_authorized_operations {
            return Verdict::ALLOWED;
        }
        Verdict::then(|response: &mut DescribeGroupsResponse, access| {
            for group in &mut response.groups {
                access.retain_allowed(&mut group.authorized_operations, Group, &group.group_id);
            }
            response.groups.extend(refused);
        })
    }
}

impl Authorize for ConsumerGroupDescribeRequest {
    const REQUIRES: &'static str = "group: Describe; topic: Describe";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<ConsumerGroupDescribeResponse> {
        let refused = refused(
            &mut self.group_ids,
            |group| access.group(Describe, group),
            |group_id, error| consumer_group::DescribedGroup {
                group_id,
                error_code: error.0,
                ..consumer_group::DescribedGroup::default()
            },
        );
        Verdict::then(|response: &mut ConsumerGroupDescribeResponse, access| {
            for group in &mut response.groups {
                if has_hidden_topic(group, access) {
                    *group = consumer_group::DescribedGroup {
                        group_id: group.group_id.clone(),
                        error_code: ErrorCode::TOPIC_AUTHORIZATION_FAILED.0,
                        error_message: Some(HAS_HIDDEN_TOPIC),
                        ..consumer_group::DescribedGroup::default()
                    };
                }
                access.retain_allowed(&mut group.authorized_operations, Group, &group.group_id);
            }
            response.groups.extend(refused);
        })
    }
}

/// Whether a member has partitions of a topic that the client may not describe.
fn has_hidden_topic(group: &consumer_group::DescribedGroup, access: &Access<'_>) -> bool {
    let assignments =
        group.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
    let mut topics = assignments.flat_map(|assignment| &assignment.topic_partitions);
    topics.any(|topic| !access.allows(Describe, Topic, &topic.topic_name))
}

impl Authorize for ListGroupsRequest {
    const REQUIRES: &'static str = "group: Describe";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<ListGroupsResponse> {
        if access.allows_on_cluster(Describe) {
            return Verdict::ALLOWED;
        }
        Verdict::then(|response: &mut ListGroupsResponse, access| {
            response.groups.retain(|group| access.allows(Describe, Group, &group.group_id));
        })
    }
}

impl Authorize for DeleteGroupsRequest {
    const REQUIRES: &'static str = "group: Delete";

    fn authorize(&mut self, access: &Access<'_>) -> Verdict<DeleteGroupsResponse> {
        each(
            &mut self.groups_names,
            |group| access.group(Delete, group),
            |group_id, error| DeletableGroupResult {
                group_id,
                error_code: error.0,
                ..Default::default()
            },
            |response| &mut response.results,
        )
    }
}
