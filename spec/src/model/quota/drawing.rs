//! Steps in sequence diagrams. The lanes are the connections, and the broker after them.

use super::actions::Action;
use super::bounds::Bounds;
use super::display::bytes;
use super::entities::text;
use super::state::State;
use crate::model::{Drawing, Transit};

/// Draws a step.
pub(super) fn step(bounds: Bounds, before: &State, action: Action, after: &State) -> Drawing {
    let (drawing, broker) = (Drawing::default(), usize::from(bounds.connections));
    let exchange = |by: u8, request: String, response: &str| {
        let response = match after.connections[usize::from(by)].paused_s {
            0 => format!("{response}, no pause"),
            seconds => format!("{response}, pause for {seconds} s"),
        };
        Drawing::default().request(by.into(), broker, request, Transit::Delivered).response(
            broker,
            by.into(),
            response,
            Transit::Delivered,
        )
    };
    match action {
        Action::Produce { by, bytes: count } => {
            exchange(by, format!("Produce {}", bytes(count)), "written")
        }
        Action::Consume { by, bytes: count } => {
            let received = after.ahead.saturating_sub(before.ahead);
            exchange(by, format!("Fetch {}", bytes(count)), &bytes(received))
        }
        Action::Change { entity } => {
            let verb = if after.entities >> entity & 1 == 1 { "sets" } else { "removes" };
            drawing.note(broker, format!("{verb} the quota of {}", text(entity)))
        }
        Action::Lower => drawing.note(broker, "lowers the limit"),
        Action::Wait { .. } => drawing.note(broker, action.to_string()),
    }
}
