//! The list of groups, and the members and offsets of a group.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use kraftig_http::Status;
use serde_json::{Value, json};

use super::http::HttpError;
use super::monitor::Snapshot;
use super::query::Query;
use super::topics::require_brokers;
use crate::common::group_admin::Lookup;
use crate::common::group_admin::group::{Group as Membership, Member};
use crate::operate::survey::{Group, GroupOffset, Survey};

/// Maximum number of members that are shown.
const MAX_MEMBERS: usize = 500;

/// Returns a page of the groups that match a filter.
pub(super) fn list(survey: &Survey, query: &Query) -> Result<Value, HttpError> {
    require_brokers(survey)?;
    let matches = query.filter();
    let mut groups: Vec<&Group> = survey.groups.iter().filter(|it| matches(&it.id)).collect();
    match query.get("sort") {
        Some("lag") => groups.sort_by_key(|group| Reverse(group.lag)),
        Some("members") => groups.sort_by_key(|group| Reverse(group.members)),
        _ => {}
    }
    let mut page = query.page(&groups)?.to_json(|group| summary(group));
    let unchecked = survey.unchecked.iter().find(|part| part.subject == "groups");
    page["unchecked"] = json!(unchecked.map(|part| &part.reason));
    Ok(page)
}

pub(super) fn summary(group: &Group) -> Value {
    json!({
        "id": group.id,
        "type": group.kind,
        "state": group.state,
        "behind": group.behind,
        "stuck": group.stuck,
        "coordinator": group.coordinator,
        "members": group.members,
        "lag": group.lag,
        "recordsPerSecond": group.records_per_second,
    })
}

/// A partition of which a group has a committed offset or an assignment.
#[derive(Default)]
struct Progress<'a> {
    offset: Option<&'a GroupOffset>,
    /// Only the members of a share group read the same partition.
    members: Vec<&'a Member>,
}

/// Returns the members of a group, and a page of its partitions.
pub(super) async fn describe(snapshot: &Snapshot, query: &Query) -> Result<Value, HttpError> {
    let Snapshot { survey, client } = snapshot;
    let id = query.required("group")?;
    require_brokers(survey)?;
    let group = survey.groups.iter().find(|group| group.id == id).ok_or_else(|| {
        HttpError::new(Status::NotFound, format!(
            "The group '{id}' does not exist, its coordinator does not respond, or this user may not see it."
        ))
    })?;
    let membership = match group.kind.as_str() {
        "share" => Membership::load_share(client, id).await.map(Lookup::optional),
        "streams" => Membership::load_streams(client, id).await,
        _ => Membership::load(client, id).await.map(Lookup::optional),
    };
    let (mut members, members_error) = match membership {
        Ok(membership) => (membership.map_or_default(|it| it.members), None),
        Err(failure) => (Vec::new(), Some(failure.0)),
    };
    // The topics of a task of a streams group may differ in their numbers of partitions.
    for member in members.iter_mut().filter(|_| group.kind == "streams") {
        member.assignment.retain(|(topic, index)| !lacks_partition(survey, topic, *index));
    }
    let mut partitions: BTreeMap<(&str, i32), Progress<'_>> = BTreeMap::new();
    for offset in &group.offsets {
        partitions.entry((&offset.topic, offset.partition)).or_default().offset = Some(offset);
    }
    for member in &members {
        for (topic, index) in &member.assignment {
            partitions.entry((topic.as_str(), *index)).or_default().members.push(member);
        }
    }
    let partitions: Vec<_> = partitions.into_iter().collect();
    let page = query.page(&partitions)?.to_json(|((topic, index), progress)| {
        json!({
            "topic": topic,
            "partition": index,
            "committed": progress.offset.map(|offset| offset.committed),
            "lag": progress.offset.and_then(|offset| offset.lag),
            "memberId": progress.members.first().map(|member| member.id.as_str()),
            "members": progress.members.len(),
        })
    });
    let shown: Vec<Value> = members.iter().take(MAX_MEMBERS).map(member_summary).collect();
    Ok(json!({
        "timeMs": survey.time_ms,
        "group": summary(group),
        "partitions": page,
        "members": { "total": members.len(), "rows": shown },
        "membersError": members_error,
    }))
}

fn lacks_partition(survey: &Survey, topic: &str, index: i32) -> bool {
    let found = survey.topics.binary_search_by(|it| it.name.as_str().cmp(topic));
    found.is_ok_and(|at| survey.topics[at].partitions.last().is_some_and(|it| it.index < index))
}

fn member_summary(member: &Member) -> Value {
    json!({
        "id": member.id.as_str(),
        "instanceId": member.instance_id.as_deref(),
        "clientId": member.client_id.as_str(),
        "host": member.host.as_str(),
        "partitions": member.assignment.len(),
    })
}
