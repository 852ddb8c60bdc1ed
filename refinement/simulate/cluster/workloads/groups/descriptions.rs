//! The descriptions of groups of both protocols.

use std::collections::BTreeSet;

use kraftig_client::Partition;
use kraftig_wire::messages::consumer_group_describe_request::ConsumerGroupDescribeRequest;
use kraftig_wire::messages::describe_groups_request::DescribeGroupsRequest;
use kraftig_wire::messages::list_groups_request::ListGroupsRequest;
use kraftig_wire::{ErrorCode, Str};

use super::client::{Client, To};
use super::{Rule, embedded};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::settings::Mode;

pub(super) const STABLE: &str = "Stable";

/// A group as its coordinator describes it.
#[derive(Debug)]
pub(super) struct Description {
    pub(super) state: Str,
    /// The client id and the partitions of each member.
    pub(super) members: Vec<(Str, Vec<Partition>)>,
}

impl Description {
    fn check(&self, group: &str) -> Result<(), Anomaly> {
        let mut seen = BTreeSet::new();
        let mut partitions = self.members.iter().flat_map(|(_, partitions)| partitions);
        Rule::OneOwner.require(partitions.all(|partition| seen.insert(partition)), || {
            format!("two members of {group} have the same partition in {self:?}")
        })
    }
}

/// Describes a group, and checks the result. A group that does not exist has no members.
pub(super) async fn describe(client: &mut Client, group: &Str) -> Option<Description> {
    let description = describe_any(client, group).await?;
    let context = &client.shared.context;
    if context.settings().mode == Mode::Within {
        context.check(description.check(group));
    }
    Some(description)
}

async fn describe_any(client: &mut Client, group: &Str) -> Option<Description> {
    let request = ConsumerGroupDescribeRequest {
        group_ids: vec![group.clone()],
        include_authorized_operations: true,
    };
    let response =
        client.send(To::Groups, 1, &request, |it| it.groups.first().map_or(0, |it| it.error_code));
    let described = response.await?.groups.pop()?;
    if ErrorCode(described.error_code) == ErrorCode::GROUP_ID_NOT_FOUND {
        return describe_classic(client, group).await;
    }
    let members = described.members.into_iter().map(|member| {
        let partitions = member.assignment.topic_partitions.iter().flat_map(|topic| {
            topic.partitions.iter().map(|index| (topic.topic_name.clone(), *index))
        });
        (member.client_id.clone(), partitions.collect())
    });
    Some(Description { state: described.group_state, members: members.collect() })
}

async fn describe_classic(client: &mut Client, group: &Str) -> Option<Description> {
    let request =
        DescribeGroupsRequest { groups: vec![group.clone()], include_authorized_operations: true };
    let version = client.random.i16(5..=6);
    let response = client
        .send(To::Groups, version, &request, |it| it.groups.first().map_or(0, |it| it.error_code));
    let described = response.await?.groups.pop()?;
    let members = described.members.iter();
    let members =
        members.map(|it| (it.client_id.clone(), embedded::assigned(&it.member_assignment)));
    Some(Description { members: members.collect(), state: described.group_state.clone() })
}

/// Returns whether the coordinator lists the group among its stable ones.
pub(super) async fn is_listed_as_stable(client: &mut Client, group: &Str) -> bool {
    let request =
        ListGroupsRequest { states_filter: vec![STABLE.into()], types_filter: Vec::new() };
    let response = client.send(To::Groups, 5, &request, |it| it.error_code).await;
    response.is_some_and(|response| response.groups.iter().any(|it| it.group_id == *group))
}
