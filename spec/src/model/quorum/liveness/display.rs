//! Descriptions of actions and paths in reports.

use std::fmt;

use super::actions::LiveAction;
use super::state::{Entry, LiveWorld, Member, NodeSet, ValueStatus};
use crate::model::kit::text::{join, text};
use crate::model::quorum::display::{follower_ends, role_name};
use crate::model::quorum::drawing::crash_text;
use crate::model::quorum::state::{id, index};
use crate::model::{Diagram, Drawing, Lane, PathStep, Transit};
use crate::quorum::{Contact, Role, State};

impl fmt::Display for LiveAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rpc(from, to, kind) => write!(f, "{kind} {from} -> {to}, answered"),
            Self::Flush(node) => write!(f, "{node} has flushed"),
            Self::Timer(node, timer) => write!(f, "{node} times out ({timer:?})"),
            Self::Early(node, timer) => write!(f, "{node} times out too early ({timer:?})"),
            Self::Lose(from, to, kind) => write!(f, "{kind} {from} -> {to}, answer lost"),
            Self::Crash(node, keeps) => write!(f, "{node} {}", crash_text(*keeps)),
            Self::Cut(one, other) => write!(f, "the link {one} - {other} goes down"),
            Self::Isolate(node) => write!(f, "{node} is cut off"),
            Self::Mend(one, other) => write!(f, "the link {one} - {other} comes up"),
            Self::Unreachable(node, leader) => write!(f, "{node} cannot connect to {leader}"),
            Self::Propose(node) => write!(f, "{node} appends a value"),
            Self::Add(node, other) => write!(f, "{node} appends that {other} votes"),
            Self::Remove(node, other) => write!(f, "{node} appends that {other} votes no more"),
        }
    }
}

/// Draws a path: the initial world, and each action with the resulting world.
pub(super) fn diagram(path: &[(Option<LiveAction>, LiveWorld)]) -> Diagram {
    let nodes = path.first().map_or(0, |(_, start)| start.members.len());
    let nodes = (0..nodes).map(|node| Lane::node(format!("node {}", id(node))));
    let steps =
        path.iter().map(|(action, world)| (step(*action, world), action.map_or_default(drawing)));
    Diagram::new(nodes.chain([Lane::other("environment")]).collect(), steps.collect())
}

fn drawing(action: LiveAction) -> Drawing {
    let own = |node, text: String| Drawing::default().note(index(node), text);
    match action {
        LiveAction::Rpc(from, to, kind) | LiveAction::Lose(from, to, kind) => {
            let is_lost = matches!(action, LiveAction::Lose(..));
            Drawing::default()
                .request(index(from), index(to), kind, Transit::Delivered)
                .response(index(to), index(from), "", Transit::lost_if(is_lost))
                .fault_if(is_lost)
        }
        LiveAction::Crash(node, keeps) => Drawing::default().crash(index(node), crash_text(keeps)),
        LiveAction::Flush(node) => own(node, "has flushed".into()),
        LiveAction::Timer(node, _) => own(node, "times out".into()),
        LiveAction::Early(node, _) => own(node, "times out too early".into()).fault_if(true),
        LiveAction::Cut(node, other) => {
            own(node, format!("loses its link to {other}")).fault_if(true)
        }
        LiveAction::Isolate(node) => own(node, "is cut off".into()).fault_if(true),
        LiveAction::Mend(node, other) => own(node, format!("regains its link to {other}")),
        LiveAction::Unreachable(node, leader) => {
            Drawing::default().request(index(node), index(leader), "connect", Transit::Lost)
        }
        LiveAction::Propose(node) => own(node, "appends a value".into()),
        LiveAction::Add(node, other) => own(node, format!("adds {other} to the voters")),
        LiveAction::Remove(node, other) => own(node, format!("removes {other} from the voters")),
    }
}

fn step(action: Option<LiveAction>, world: &LiveWorld) -> PathStep {
    let message = match action {
        Some(LiveAction::Rpc(from, to, _) | LiveAction::Lose(from, to, _)) => {
            Some((index(from), index(to)))
        }
        _ => None,
    };
    let mut lanes: Vec<_> = world.members.iter().map(Member::fields).collect();
    let pairs = world.indices().flat_map(|one| world.indices().map(move |other| (one, other)));
    let down = pairs.filter(|(one, other)| one < other && !world.linked(*one, *other));
    let status = match world.status {
        ValueStatus::None => "",
        ValueStatus::Pending => "pending",
        ValueStatus::Decided => "decided",
    };
    lanes.push(vec![
        ("links down", join(down.map(|(one, other)| format!("{}-{}", id(one), id(other))), " ")),
        ("faults left", world.faults.to_string()),
        ("values left", text((world.values > 0).then_some(world.values))),
        ("value", status.to_owned()),
        ("voters", text((world.desired != NodeSet::NONE).then(|| ids(world.committed)))),
        ("timers fired", ids(NodeSet(world.fired))),
    ]);
    let action = action.map_or_else(|| "start".to_owned(), |action| action.to_string());
    PathStep { action, message, lanes }
}

fn ids(nodes: NodeSet) -> String {
    join(nodes.iter().map(id), "+")
}

fn entries(log: &[Entry]) -> String {
    let entry = |Entry { epoch, value, voters }: &Entry| match (*value, *voters == NodeSet::NONE) {
        (true, _) => format!("{epoch}:v"),
        (false, true) => format!("{epoch}:L"),
        (false, false) => format!("{epoch}:V{}", ids(*voters)),
    };
    join(log.iter().map(entry), " ")
}

impl Member {
    fn fields(&self) -> Vec<(&'static str, String)> {
        let State { election, role, log, high_watermark, .. } = &self.state;
        let contact = match role {
            Role::Follower { contact: Contact::Fetched, .. } => "established",
            Role::Follower { contact: Contact::Lost | Contact::Silent, .. } => "lost",
            _ => "",
        };
        let (granted, refused) = match role {
            Role::Prospective { granted, refused } | Role::Candidate { granted, refused } => {
                (join(granted, "+"), join(refused, "+"))
            }
            _ => Default::default(),
        };
        let acknowledged = match role {
            Role::Resigned { acknowledged, .. } => join(acknowledged, "+"),
            _ => String::new(),
        };
        let (flushed, unflushed) = self.log.split_at((log.flushed.0 as usize).min(self.log.len()));
        vec![
            ("role", role_name(role).to_owned()),
            ("epoch", election.epoch.to_string()),
            ("leader", text(election.leader.filter(|_| !self.state.is_leader()))),
            ("contact", contact.to_owned()),
            ("voted", text(election.voted.map(|voted| voted.id))),
            ("log", format!("[{}|{}]", entries(flushed), entries(unflushed))),
            ("high watermark", text(*high_watermark)),
            ("votes", granted),
            ("refused", refused),
            ("acknowledged", acknowledged),
            ("followers", follower_ends(role)),
        ]
    }
}
