//! What the properties read from a coordinator. It is computed once for each.

use super::group::{Coordinator, SOURCE};
use super::state::{Cluster, IDS, MEMBERS, Roles, TASKS};
use crate::group::properties::log_is_group;
use crate::group::streams::Streams;
use crate::group::{self, Commit, Committing, Group, TopicPartition};
use crate::types::{TopicId, Uuid};

#[derive(Debug)]
pub(super) struct View {
    /// The group's state, as it is described. Empty if there is no group.
    pub(super) state: &'static str,
    pub(super) epoch: i32,
    pub(super) target_epoch: i32,
    /// The members by the index of their id.
    pub(super) members: [Option<MemberView>; IDS.len()],
    /// The topics at the last heartbeat.
    pub(super) seen: Cluster,
    pub(super) commits: Vec<Probe>,
    /// Whether the whole log and the compacted log both replay to the group.
    pub(super) is_in_log: bool,
}

/// A member as the group has it.
#[derive(Clone, Copy, Debug)]
pub(super) struct MemberView {
    pub(super) epoch: i32,
    pub(super) assigned: Roles,
    pub(super) revoking: Roles,
    pub(super) target: Roles,
}

/// A commit of one member id for one task with one epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Probe {
    /// Whether the member has had the task as active from that epoch to its current one.
    pub(super) is_held: bool,
    pub(super) is_accepted: bool,
}

impl MemberView {
    pub(super) fn of(group: &Group, id: usize) -> Option<Self> {
        let streams = group.streams().ok()?;
        let current = &streams.members.get(IDS[id])?.current;
        Some(Self {
            epoch: current.epoch,
            assigned: Roles::of(&current.assigned),
            revoking: Roles::of(&current.revoking),
            target: streams.targets.get(IDS[id]).map_or_default(Roles::of),
        })
    }

    /// Returns the tasks that the member may have.
    pub(super) fn held(self) -> Roles {
        self.assigned.and(self.revoking)
    }
}

impl View {
    pub(super) fn of(coordinator: &Coordinator) -> Self {
        let Coordinator { group, log, loaded, unread, seen, held_since, .. } = coordinator;
        let streams = group.streams().ok();
        let epoch = streams.map_or(0, |it| it.latest.epoch);
        let members: [_; IDS.len()] = std::array::from_fn(|id| MemberView::of(group, id));
        let mut commits = Vec::new();
        for (id, member) in members.iter().enumerate() {
            let current = member.map_or(0, |it| it.epoch);
            for (task, since) in (0..TASKS).zip(held_since[id % MEMBERS]) {
                // The current epoch may commit for any task, so only its own tasks are asked for.
                let is_held = |at: i32| since.is_some_and(|since| (since..=current).contains(&at));
                let epochs = (1..=epoch).filter(|at| *at != current || is_held(*at));
                commits.extend(epochs.map(|at| Probe {
                    is_held: is_held(at),
                    is_accepted: accepts_commit(group, id, task, at),
                }));
            }
        }
        let mut compacted = loaded.clone();
        for record in unread {
            group::replay(&mut compacted, &group::Record::Streams(record.clone()));
        }
        Self {
            state: streams.map_or("", Streams::state),
            epoch,
            target_epoch: streams.map_or(0, |it| it.target_epoch),
            members,
            seen: *seen,
            commits,
            is_in_log: log_is_group(group, log)
                && (unread.is_empty() || log_is_group(group, &compacted)),
        }
    }

    /// Returns the members with the indexes of their ids.
    pub(super) fn present(&self) -> impl Iterator<Item = (usize, MemberView)> + Clone {
        self.members.into_iter().enumerate().filter_map(|(id, it)| Some((id, it?)))
    }

    /// Returns each pair of different members, in both orders.
    pub(super) fn pairs(&self) -> impl Iterator<Item = [(usize, MemberView); 2]> {
        let all = self.present().flat_map(|one| self.present().map(move |other| [one, other]));
        all.filter(|[one, other]| one.0 != other.0)
    }
}

fn accepts_commit(group: &Group, id: usize, task: u8, epoch: i32) -> bool {
    let offset = Committing {
        partition: TopicPartition { topic: SOURCE.into(), partition: task.into() },
        topic_id: TopicId(Uuid([0; 16])),
        offset: 0,
        leader_epoch: -1,
        metadata: "".into(),
    };
    let commit = Commit {
        member: IDS[id].into(),
        instance: None,
        epoch,
        knows_epochs: true,
        retention_ms: None,
        offsets: vec![offset],
    };
    Cluster::default()
        .with_context(|it| group::commit_in_transaction(group, it, commit).0 == [None])
}
