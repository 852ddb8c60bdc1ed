//! The parts that several kinds of actions have in common.

use std::fmt::Write as _;

use kraftig_spec::model::quorum::{Action, CrashPoint, MessageLabel, Rpc};
use kraftig_spec::types::NodeId;

/// The phases of an RPC that happen in one action.
#[derive(Clone, Copy)]
pub(super) struct Phases {
    /// The requesting node.
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    /// The name of the request.
    pub(super) kind: &'static str,
    pub(super) is_sent: bool,
    pub(super) is_received: bool,
    /// Whether the response arrives.
    pub(super) is_answered: bool,
}

impl Phases {
    pub(super) fn of(action: Action) -> Option<Self> {
        let none = |MessageLabel { from, to, kind, .. }| Self {
            from,
            to,
            kind,
            is_sent: false,
            is_received: false,
            is_answered: false,
        };
        match action {
            Action::Rpc(Rpc { from, to, kind, arrives, .. }) => {
                let is_answered = arrives.is_some();
                Some(Self { from, to, kind, is_sent: true, is_received: true, is_answered })
            }
            Action::Send(label) => Some(Self { is_sent: true, ..none(label) }),
            Action::Receive(label, ..) => Some(Self { is_received: true, ..none(label) }),
            Action::Arrive(label, ..) => Some(Self { is_answered: true, ..none(label) }),
            Action::Lose(label) => Some(none(label)),
            _ => None,
        }
    }

    pub(super) fn is_fetch(self) -> bool {
        matches!(self.kind, "Fetch" | "FetchSnapshot")
    }
}

/// Returns the node that crashes between the effects of its step, and where.
pub(super) fn crash_inside(action: Action) -> Option<(NodeId, CrashPoint)> {
    let (node, crash) = match action {
        Action::Timeout(node, crash)
        | Action::Propose(node, crash)
        | Action::Flush(node, _, crash)
        | Action::Clean(node, _, crash)
        | Action::ChangeVoters(node, _, crash)
        | Action::UpgradeVoters(node, crash)
        | Action::Load(node, _, _, crash)
        | Action::Receive(MessageLabel { to: node, .. }, crash, _)
        | Action::Arrive(MessageLabel { from: node, .. }, crash, _) => (node, crash),
        Action::Rpc(rpc) if rpc.receiver.is_some() => (rpc.to, rpc.receiver),
        Action::Rpc(rpc) => (rpc.from, rpc.sender),
        _ => return None,
    };
    Some((node, crash?))
}

/// Returns the node that loses power, in a step or between two, and the number of entries that its
/// log keeps.
pub(super) fn power_loss(action: Action) -> Option<(NodeId, u8)> {
    match action {
        Action::Crash(node, keeps, _) => Some((node, keeps)),
        _ => crash_inside(action).map(|(node, crash)| (node, crash.keeps)),
    }
}

/// Whether an action only completes a flush or passes a message on, without a fault.
pub(super) fn is_routine(action: Action) -> bool {
    let is_delivery = match action {
        Action::Flush(..) | Action::Send(_) | Action::Receive(..) | Action::Arrive(..) => true,
        // The response to the decisive pre-vote arrives in a later step.
        Action::Rpc(rpc) => rpc.arrives.is_some() || rpc.kind == "PreVote",
        _ => false,
    };
    is_delivery && crash_inside(action).is_none()
}

/// Formats actions, each on a line with its number.
pub(super) fn numbered(actions: &[Action]) -> String {
    let mut text = String::new();
    for (index, action) in actions.iter().enumerate() {
        let _ = writeln!(text, "{:>4}  {action}", index + 1);
    }
    text
}
