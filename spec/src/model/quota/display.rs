//! States and actions as text.

use std::fmt;

use super::actions::Action;
use super::bounds::Bounds;
use super::entities::{ENTITIES, text};
use super::state::State;
use crate::model::system::Fields;

display_as_debug!(State);

/// The names of the lanes.
pub(super) fn lanes(bounds: Bounds) -> Vec<String> {
    let connections = (1..=bounds.connections).map(|number| format!("connection {number}"));
    connections.chain(["limit", "quotas"].map(str::to_owned)).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(bounds: Bounds, state: &State) -> Vec<Fields> {
    let number = |number: u8| if number == 0 { String::new() } else { number.to_string() };
    let connections = state.connections.iter().take(bounds.connections.into());
    let mut lanes: Vec<_> = connections
        .map(|it| vec![("paused for", number(it.paused_s)), ("last bytes", number(it.last))])
        .collect();
    lanes.push(vec![
        ("bytes per second", number(state.limit())),
        ("bytes ahead", number(state.ahead)),
    ]);
    let entities = (0..ENTITIES).filter(|entity| state.entities >> entity & 1 == 1);
    lanes.push(vec![("", entities.map(text).collect::<Vec<_>>().join("; "))]);
    lanes
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Change { entity } => write!(f, "the quota of {} is changed", text(entity)),
            Self::Produce { by, bytes } => write!(f, "{} sends {bytes} byte(s)", by + 1),
            Self::Consume { by, bytes } => write!(f, "{} fetches {bytes} byte(s)", by + 1),
            Self::Lower => f.write_str("the limit is lowered"),
            Self::Wait { seconds } => write!(f, "{seconds} s pass"),
        }
    }
}
