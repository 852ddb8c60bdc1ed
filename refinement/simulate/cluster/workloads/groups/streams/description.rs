//! The description of the streams group.

use std::collections::BTreeSet;

use kraftig_client::Partition;
use kraftig_wire::Str;
use kraftig_wire::messages::streams_group_describe_request::StreamsGroupDescribeRequest;
use kraftig_wire::messages::streams_group_describe_response::TaskIds;

use super::super::client::{Client, To};
use super::super::descriptions::STABLE;
use super::super::{PARTITIONS, Rule};
use super::STATEFUL_TASKS;
use crate::cluster::anomaly::Anomaly;
use crate::cluster::context::Context;
use crate::cluster::settings::Mode;

/// The group as its coordinator describes it.
#[derive(Debug)]
pub struct Description {
    pub state: Str,
    pub members: usize,
    /// The tasks of all members, each with the process of its member.
    pub active: Vec<(Partition, Str)>,
    pub standby: Vec<(Partition, Str)>,
}

impl Description {
    pub fn check(&self) -> Result<(), Anomaly> {
        let mut seen = BTreeSet::new();
        Rule::OneOwner.require(self.active.iter().all(|(task, _)| seen.insert(task)), || {
            format!("two members have the same active task in {self:?}")
        })?;
        let (mut seen, mut all) = (BTreeSet::new(), self.active.iter().chain(&self.standby));
        Rule::OneRole.require(all.all(|it| seen.insert(it)), || {
            format!("a process has a task twice in {self:?}")
        })
    }

    /// Returns whether this many members have all tasks, and the configured standbys.
    pub(super) fn is_stable_with(&self, members: usize, context: &Context) -> bool {
        let standbys = context.settings().number("group.streams.num.standby.replicas");
        self.state == STABLE
            && self.members == members
            && self.active.len() == (PARTITIONS + STATEFUL_TASKS) as usize
            && self.standby.len() as i64 == standbys.unwrap_or(0) * i64::from(STATEFUL_TASKS)
    }
}

/// Describes the group, and checks the result. A group that does not exist has no members.
pub(super) async fn describe(client: &mut Client, group: &Str) -> Option<Description> {
    let request =
        StreamsGroupDescribeRequest { group_ids: vec![group.clone()], ..Default::default() };
    let version = client.random.i16(0..=1);
    let response = client
        .send(To::Groups, version, &request, |it| it.groups.first().map_or(0, |it| it.error_code));
    let described = response.await?.groups.pop()?;
    let (mut active, mut standby) = (Vec::new(), Vec::new());
    for member in &described.members {
        active.extend(of_process(&member.assignment.active_tasks, &member.process_id));
        standby.extend(of_process(&member.assignment.standby_tasks, &member.process_id));
    }
    let (members, state) = (described.members.len(), described.group_state);
    let description = Description { state, members, active, standby };
    let context = &client.shared.context;
    if context.settings().mode == Mode::Within {
        context.check(description.check());
    }
    Some(description)
}

fn of_process(tasks: &[TaskIds], process: &Str) -> impl Iterator<Item = (Partition, Str)> {
    tasks.iter().flat_map(move |it| {
        let partitions = it.partitions.iter();
        partitions.map(move |index| ((it.subtopology_id.clone(), *index), process.clone()))
    })
}
