//! The steps of the model that a driver cannot take.
//!
//! The model allows more than a driver does, and forgets what affects only the frequency of
//! messages. These rules read only the path, never a driver. Every other step must succeed.

use std::collections::BTreeSet;
use std::mem::discriminant;

use kraftig_spec::model::quorum::{Action, MessageLabel, Node, Rpc, Snapshots, Successor, World};
use kraftig_spec::quorum::{Request, Role, VoterChange};
use kraftig_spec::types::{DirectoryId, NodeId, Offset};

use super::super::node::index;
use super::actions::{Phases, crash_inside, power_loss};

/// Why a step is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exclusion {
    PartialFlush,
    UnflushedSender,
    RepeatedRequest,
    SecondRefusal,
    AfterDecisivePreVote,
    PreVoteDuringDownload,
    VoteWithoutDirectory,
    ResponseBeforeCrash,
    SecondRpc,
    CrashWithRpc,
    ParkedWithCommit,
    WhileParked,
    TimerOfOnlyVoter,
    LaggingVoter,
    EarlierSnapshot,
    DeferredSnapshot,
    CrashAfterClean,
    CrashInsideUpgrade,
}

impl Exclusion {
    pub fn reason(self) -> &'static str {
        match self {
            Self::PartialFlush => "a driver flushes its whole log",
            Self::UnflushedSender => "a driver flushes its log before it sends requests",
            Self::RepeatedRequest => "a driver does not repeat a request that was answered",
            Self::SecondRefusal => "a driver counts refused pre-votes, which the model forgets",
            Self::AfterDecisivePreVote => "the model forgets who has sent the decisive pre-vote",
            Self::PreVoteDuringDownload => "a driver grants no pre-vote while it loads a snapshot",
            Self::VoteWithoutDirectory => {
                "quorum-state lacks the directory of a vote until the log names the voters"
            }
            Self::ResponseBeforeCrash => "a driver responds after all effects of a step",
            Self::SecondRpc => "these runs have one RPC at a time from one node to another",
            Self::CrashWithRpc => "these runs drop the RPCs of a node that crashes",
            Self::ParkedWithCommit => "a driver sends a new high watermark at once",
            Self::WhileParked => "a driver handles a parked fetch again in the step that wakes it",
            Self::TimerOfOnlyVoter => "the only voter has no timer while it leads",
            Self::LaggingVoter => "a driver adds only a voter that has caught up",
            Self::EarlierSnapshot => "a driver deletes a snapshot only when it cleans its log",
            Self::DeferredSnapshot => "a driver keeps a snapshot that the model forgets",
            Self::CrashAfterClean => "a restart finds cleaned records again in their segment",
            Self::CrashInsideUpgrade => {
                "the model has one offset for the two records of an upgrade"
            }
        }
    }
}

/// The part of the drivers' state after a path that the model's state lacks.
#[derive(Clone, Default)]
pub(super) struct Forgotten {
    /// Each node with the nodes that have responded to it, or fetched from it, in its current role
    /// and epoch.
    answered: BTreeSet<(NodeId, NodeId)>,
    /// The nodes that have cleaned their log.
    cleaned: BTreeSet<NodeId>,
    /// Whether a node has loaded a deferred snapshot.
    has_deferred_snapshot: bool,
    /// The fetch that the last step has parked.
    parked: Option<MessageLabel>,
}

impl Forgotten {
    pub(super) fn update(&mut self, before: &World, step: &Successor) {
        self.parked = None;
        match step.action {
            Action::Receive(label, None, None) => self.parked = Some(label),
            Action::Clean(id, ..) => {
                self.cleaned.insert(id);
            }
            Action::Load(..) => self.has_deferred_snapshot = true,
            _ => {}
        }
        if let Some(rpc) = Phases::of(step.action) {
            if rpc.is_answered {
                self.answered.insert((rpc.from, rpc.to));
            }
            if rpc.is_received && rpc.is_fetch() && node(before, rpc.to).state.is_leader() {
                self.answered.insert((rpc.to, rpc.from));
            }
        }
        let role = |it: &Node| (discriminant(it.state.role()), it.state.election().epoch);
        self.answered.retain(|(id, _)| role(node(before, *id)) == role(node(&step.world, *id)));
    }

    /// Returns why the drivers cannot take a step after `before`.
    pub(super) fn exclusion(&self, before: &World, step: &Successor) -> Option<Exclusion> {
        let action = step.action;
        let is_deferred = before.snapshots == Snapshots::Deferred;
        if self.has_deferred_snapshot || is_deferred && hides_snapshot(before, action) {
            return Some(Exclusion::DeferredSnapshot);
        }
        if let Some(parked) = self.parked {
            let responds =
                matches!(action, Action::Receive(label, None, Some(_)) if label == parked);
            return (!responds).then_some(Exclusion::WhileParked);
        }
        if let Some((id, _)) = power_loss(action) {
            if self.cleaned.contains(&id) {
                return Some(Exclusion::CrashAfterClean);
            }
            if step.world.messages.iter().any(|message| message.from == id) {
                return Some(Exclusion::CrashWithRpc);
            }
        }
        if let Some(Phases { from, to, is_sent: true, .. }) = Phases::of(action) {
            let mut held = before.messages.iter().filter(|message| message.from == from);
            if held.clone().any(|message| message.to == to) {
                return Some(Exclusion::SecondRpc);
            }
            if held.next().is_some() && node(&step.world, from).promised {
                return Some(Exclusion::AfterDecisivePreVote);
            }
        }
        match action {
            Action::Receive(label, None, None) => {
                let committed = node(&step.world, label.to).state.high_watermark();
                let Request::Fetch(fetch) = request(before, label)? else { return None };
                (committed > Some(fetch.high_watermark)).then_some(Exclusion::ParkedWithCommit)
            }
            Action::Flush(id, end, _) => {
                (end < node(before, id).state.log().end).then_some(Exclusion::PartialFlush)
            }
            Action::Timeout(id, _) => {
                let state = &node(before, id).state;
                let is_alone = state.is_voter() && state.voters().len() == 1;
                (state.is_leader() && is_alone).then_some(Exclusion::TimerOfOnlyVoter)
            }
            Action::ChangeVoters(leader, VoterChange::Add { key, .. }, _) => {
                let lags = !has_caught_up(node(before, key.id), node(before, leader));
                lags.then_some(Exclusion::LaggingVoter)
            }
            Action::UpgradeVoters(_, Some(_)) => Some(Exclusion::CrashInsideUpgrade),
            Action::Receive(_, Some(_), Some(_)) => Some(Exclusion::ResponseBeforeCrash),
            Action::Rpc(Rpc { from, receiver: Some(_), arrives, .. })
                if arrives.is_some() || node(&step.world, from).promised =>
            {
                Some(Exclusion::ResponseBeforeCrash)
            }
            _ => {
                let rpc = Phases::of(action)?;
                let (sender, receiver) = (node(before, rpc.from), node(before, rpc.to));
                self.of_sending(rpc, sender)
                    .or_else(|| of_receiving(rpc, sender, receiver))
                    .or_else(|| self.of_response(rpc, sender, node(&step.world, rpc.from)))
            }
        }
    }

    fn of_sending(&self, rpc: Phases, sender: &Node) -> Option<Exclusion> {
        if !rpc.is_sent {
            None
        } else if !is_flushed(sender) {
            Some(Exclusion::UnflushedSender)
        } else if sender.promised {
            Some(Exclusion::AfterDecisivePreVote)
        } else {
            let is_repeated = !rpc.is_fetch() && self.answered.contains(&(rpc.from, rpc.to));
            is_repeated.then_some(Exclusion::RepeatedRequest)
        }
    }

    /// `before` and `after` are the states of the requesting node.
    fn of_response(&self, rpc: Phases, before: &Node, after: &Node) -> Option<Exclusion> {
        let is_refusal = rpc.is_answered
            && matches!(after.state.role(), Role::Prospective { .. })
            && before.state.role() == after.state.role();
        let is_second = self.answered.iter().any(|(id, _)| *id == rpc.from);
        (is_refusal && is_second).then_some(Exclusion::SecondRefusal)
    }
}

fn of_receiving(rpc: Phases, sender: &Node, receiver: &Node) -> Option<Exclusion> {
    let (state, log) = (&receiver.state, receiver.state.log());
    match rpc.kind {
        _ if !rpc.is_received => None,
        "PreVote" => matches!(state.role(), Role::Follower { download: Some(_), .. })
            .then_some(Exclusion::PreVoteDuringDownload),
        // After a restart, the receiver would not recognize the candidate that has its vote.
        "Vote" => {
            let candidate = sender.state.config().local;
            let is_repeated = state.election().voted == Some(candidate);
            let lacks_directory =
                log.voters.is_empty() && candidate.directory != DirectoryId::ABSENT;
            (is_repeated && lacks_directory).then_some(Exclusion::VoteWithoutDirectory)
        }
        "FetchSnapshot" => {
            let Role::Follower { download: Some(download), .. } = sender.state.role() else {
                return None;
            };
            let is_earlier = (log.start.end..log.latest.end).contains(&download.snapshot.end);
            (state.is_leader() && is_earlier).then_some(Exclusion::EarlierSnapshot)
        }
        _ => None,
    }
}

/// Whether an action may depend on a deferred snapshot that it does not name, or that the node
/// cannot take in this state.
fn hides_snapshot(before: &World, action: Action) -> bool {
    match action {
        Action::Load(_, leader, end, _) => {
            let state = &node(before, leader).state;
            Some(end) > state.high_watermark() || end > state.log().flushed
        }
        Action::Crash(_, _, snapshot) => snapshot > Offset::ZERO,
        Action::Snapshot(..) | Action::Clean(..) => true,
        _ => crash_inside(action).is_some(),
    }
}

/// Whether the next fetch of a node shows its leader that it has the whole log.
fn has_caught_up(follower: &Node, leader: &Node) -> bool {
    matches!(follower.state.role(), Role::Follower { download: None, .. })
        && follower.state.election() == leader.state.election()
        && follower.log == leader.log
        && is_flushed(follower)
}

/// Returns the request of the RPC that is in flight between two nodes.
fn request(world: &World, label: MessageLabel) -> Option<&Request> {
    let found = world.messages.iter().find(|it| (it.from, it.to) == (label.from, label.to));
    found.map(|message| &message.request)
}

fn is_flushed(node: &Node) -> bool {
    node.state.log().flushed == node.state.log().end
}

fn node(world: &World, id: NodeId) -> &Node {
    &world.nodes[index(id)]
}
