//! Steps in sequence diagrams. The server's lane is between those of the client and the attacker.

use super::actions::{Action, CLIENT_NONCE, Frame, nonce_of};
use super::connection::Connection;
use super::impostor;
use super::model::Authentication;
use super::state::State;
use crate::model::{Drawing, Transit};
use crate::sasl::{Action as Decision, Response};

const CLIENT: usize = 0;
pub(super) const SERVER: usize = 1;
const ATTACKER: usize = 2;

/// Draws a step.
pub(super) fn step(model: &Authentication, before: &State, action: Action) -> Drawing {
    let drawing = Drawing::default();
    match action {
        Action::Send { connection: number, frame } => {
            let sender = if number == 0 { CLIENT } else { ATTACKER };
            let stored = model.connections.get(before.connections[usize::from(number)]);
            let mut connection = Connection::clone(&stored);
            let event = model.event(&connection, frame, &model.proofs.get(before.proofs));
            let (decision, _) = model.decide(before, &mut connection, event);
            let label = match frame {
                Frame::First { .. } => format!("{frame}, with the nonce {CLIENT_NONCE}"),
                _ => frame.to_string(),
            };
            drawing.request(sender, SERVER, label, Transit::Delivered).response(
                SERVER,
                sender,
                response_text(frame, &decision),
                Transit::Delivered,
            )
        }
        Action::MeetImpostor => {
            let verb = if impostor::is_accepted() { "accepts" } else { "rejects" };
            drawing
                .request(CLIENT, ATTACKER, "a proof of alice's password", Transit::Delivered)
                .response(
                    ATTACKER,
                    CLIENT,
                    "the same proof as the server's signature",
                    Transit::Delivered,
                )
                .note(CLIENT, format!("{verb} the server"))
        }
        Action::Wait => drawing.note(SERVER, "a second passes"),
    }
}

fn response_text(frame: Frame, decision: &Decision) -> String {
    let text = match decision {
        Decision::Accept(user, _) => return format!("authenticated as {}", user.name),
        Decision::Respond(Response::Token { token, .. }) => match (frame, nonce_of(&token.0)) {
            (Frame::First { .. }, Some(nonce)) => {
                let remark = if nonce == CLIENT_NONCE { ", nothing added" } else { "" };
                return format!("challenge with the nonce {nonce}{remark}");
            }
            _ => "an error to acknowledge",
        },
        Decision::Serve => "served",
        Decision::Respond(Response::Handshake) => "mechanism accepted",
        Decision::Respond(_) | Decision::LookUp(_) => "error",
        Decision::Refuse { .. } => "rejected, connection closed",
        Decision::Expire => "session expired, connection closed",
    };
    text.to_owned()
}
