//! States, actions and violations as text.

use std::fmt;

use super::actions::{Action, Brings};
use super::bounds::Bounds;
use super::invariants::{Check, Property};
use super::model::Replicas;
use super::node::Role;
use super::state::State;
use crate::model::set::Set;
use crate::model::system::Fields;
use crate::model::text::{id_text, name_brokers};

display_as_debug!(State);

/// The names of the lanes.
pub(super) fn lanes(bounds: Bounds) -> Vec<String> {
    let brokers = (1..=bounds.brokers).map(|id| format!("broker {id}"));
    brokers.chain(["controller", "committed", "under way"].map(str::to_owned)).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(bounds: Bounds, state: &State) -> Vec<Fields> {
    let brokers = 0..bounds.brokers;
    let mut lanes: Vec<_> = brokers.map(|id| state.replica_fields(id)).collect();
    let partition = &state.partition;
    lanes.push(vec![
        ("leader", id_text(partition.leader)),
        ("epoch", partition.epoch.to_string()),
        ("isr", partition.isr.text()),
        ("elr", partition.elr.text()),
        ("last leader", id_text(partition.last_known)),
        ("adding", partition.adding.text()),
        ("removing", partition.removing.text()),
        ("fenced", state.long.fenced.text()),
    ]);
    lanes.push(vec![("", state.committed_text())]);
    let fetch = state.late_fetch.map(|late| format!("fetch of {} at {}", late.by + 1, late.offset));
    let alter = state
        .late_alter
        .map(|late| format!("AlterPartition of {}: {}", late.leader + 1, late.isr.text()));
    let late = fetch.into_iter().chain(alter).collect::<Vec<_>>().join("; ");
    lanes.push(vec![("", late)]);
    lanes
}

impl State {
    /// The fields of a replica.
    pub(in crate::model) fn replica_fields(&self, id: u8) -> Fields {
        let node = self.node(id);
        let (mut role, mut leader, mut isr, mut requested, mut peers) =
            ("Idle", String::new(), String::new(), String::new(), String::new());
        match &node.role {
            _ if self.long.down.contains(id) => role = "down",
            Role::Idle => {}
            Role::Follower(of) => (role, leader) = ("Follower", (of + 1).to_string()),
            Role::Leader(leading) => {
                (role, isr) = ("Leader", leading.isr.text());
                requested =
                    leading.pending_isr.map_or_else(String::new, |pending| pending.isr.text());
                let known = leading.peers.iter().enumerate();
                let known = known
                    .filter_map(|(id, peer)| Some(format!("{}@{}", id + 1, peer.as_ref()?.end)));
                peers = known.collect::<Vec<_>>().join(" ");
            }
        }
        let epoch = if node.epoch < 0 { String::new() } else { node.epoch.to_string() };
        vec![
            ("role", role.to_owned()),
            ("epoch", epoch),
            ("leader", leader),
            ("log", node.log.text()),
            ("high watermark", node.high_watermark.to_string()),
            ("isr", isr),
            ("asks for", requested),
            ("", peers),
        ]
    }

    /// Describes the committed records.
    pub(in crate::model) fn committed_text(&self) -> String {
        self.committed.text()
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = |id: u8| id + 1;
        match *self {
            Self::Fence(who) => write!(f, "{} is fenced", name(who)),
            Self::Unfence(who) => write!(f, "{} is unfenced", name(who)),
            Self::Elect(who) => write!(f, "{} is elected", name(who)),
            Self::Reassign(to) => {
                write!(f, "the replicas are to be {}", Set(to).text())
            }
            Self::Cancel => f.write_str("the reassignment is cancelled"),
            Self::Learn { by, before: false } => write!(f, "{} replays the metadata", name(by)),
            Self::Learn { by, before: true } => {
                write!(f, "{} replays the metadata but for the last change", name(by))
            }
            Self::Restart { by, keeps, cleanly } => {
                let how = if cleanly { "stops" } else { "crashes" };
                write!(f, "{} {how} and starts again, {keeps} records are left", name(by))
            }
            Self::Crash { by, keeps } => {
                write!(f, "{} crashes, {keeps} records are left", name(by))
            }
            Self::Register(who) => write!(f, "{} registers", name(who)),
            Self::Produce(by) => write!(f, "{} takes a record", name(by)),
            Self::Flush(by) => write!(f, "{} flushes", name(by)),
            Self::Fetch { by, brings } => {
                write!(f, "{} fetches, ", name(by))?;
                match brings {
                    None => f.write_str("the answer is lost"),
                    Some(Brings::Records(count)) => write!(f, "gets {count} records"),
                    Some(Brings::Difference) => {
                        f.write_str("gets the offset at which the logs diverge")
                    }
                }
            }
            Self::DelayFetch(by) => write!(f, "{} fetches, which is delayed", name(by)),
            Self::LateFetch => f.write_str("the late fetch arrives"),
            Self::DelayAnswer(to) => write!(f, "an answer to {} is delayed", name(to)),
            Self::LateAnswer(to) => write!(f, "the late answer to {} arrives", name(to)),
            Self::Add { by, who } => write!(f, "{} wants {} in the ISR", name(by), name(who)),
            Self::Drop { by, who } => write!(f, "{} wants {} out of the ISR", name(by), name(who)),
            Self::Alter { by, is_refused } => {
                write!(f, "AlterPartition of {}", name(by))?;
                f.write_str(if is_refused { ", refused" } else { "" })
            }
            Self::DelayAlter(by) => write!(f, "AlterPartition of {}, which is delayed", name(by)),
            Self::LateAlter => f.write_str("the late AlterPartition arrives"),
            Self::Expire(by) => {
                write!(f, "no AlterPartition of {} is under way any more", name(by))
            }
            Self::Calm => f.write_str("nothing fails any more"),
        }
    }
}

impl Replicas {
    /// Names the brokers that violate a property after a step, and describes the violation.
    pub(in crate::model) fn violation(
        &self,
        property: Property,
        before: &State,
        action: Option<Action>,
        after: &State,
    ) -> String {
        let (all, check) = (Set::first(self.bounds.brokers), &Check::ALL[property as usize]);
        let mut found = all.filter(|id| !(check.broker)(after, self.controller.rules(), id));
        if found.is_empty() {
            found = match (property, action) {
                (Property::NothingCommittedIsGivenUp, _) => {
                    after.partition.leader.map_or(Set::NONE, Set::of)
                }
                (_, Some(Action::Fence(id))) => Set::of(id),
                _ => all.filter(|id| before.node(id) != after.node(id)),
            };
        }
        name_brokers(found, check.violation)
    }
}
