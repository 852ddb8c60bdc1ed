//! Steps in sequence diagrams.

use super::actions::{Action, ActionKind};
use super::display::Content;
use super::message::{Kind, Message};
use super::server::Role;
use super::state::State;
use crate::model::{Drawing, Transit};

/// Draws the message that a server handles or its own action, and the messages that it sends.
pub(super) fn step(before: &State, action: Action, after: &State) -> Drawing {
    let (drawing, server) = (Drawing::default(), lane(action.server));
    let drawing = match (action.message, action.what) {
        (Some(handled), _) => message(drawing, handled, Transit::Arrived),
        (None, ActionKind::Restart) => {
            drawing.crash(server, "crashes, restarts as a follower without a leader")
        }
        (None, ActionKind::RequestVote) => drawing.note(server, "times out"),
        (None, ActionKind::BecomeLeader) => drawing.note(server, "has a majority"),
        (None, ActionKind::ClientRequest) => {
            drawing.note(server, format!("appends v{}", action.value))
        }
        (None, _) => drawing,
    };
    let is_illegal = |state: &State| state.server(action.server).role() == Role::Illegal;
    let drawing = if is_illegal(after) && !is_illegal(before) {
        drawing.note(server, "KRaft.tla has no transition for this message in this state")
    } else {
        drawing
    };
    let copies_before = |it: Message| {
        let mut messages = before.messages().iter();
        messages.find(|old| old.content() == it.content()).map_or(0, |old| old.count())
    };
    let sent = after.messages().iter().copied().filter(|it| it.count() > copies_before(*it));
    sent.fold(drawing, |drawing, sent| message(drawing, sent, Transit::Sent))
}

fn message(drawing: Drawing, message: Message, transit: Transit) -> Drawing {
    let (from, to, kind) = (lane(message.from()), lane(message.to()), message.kind());
    let label = format!("{kind:?}, {}", Content(message));
    if matches!(kind, Kind::VoteRequest | Kind::BeginQuorumRequest | Kind::FetchRequest) {
        drawing.request(from, to, label, transit)
    } else {
        drawing.response(from, to, label, transit)
    }
}

fn lane(server: u8) -> usize {
    usize::from(server) - 1
}
