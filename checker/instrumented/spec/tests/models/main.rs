//! Small searches of each model, through the public items of `spec::model`. Tests that need
//! private items are beside their model, and run only with `--lib`.

mod authorizer;
mod broker;
mod cleanup;
mod client;
mod cluster;
mod connection;
mod coordinator;
mod extended;
mod fetch_session;
mod group;
mod levels;
mod lifecycle;
mod moves;
mod partition;
mod proof;
mod quorum;
mod quorum_accidents;
mod quota;
mod repair;
mod sasl;
mod sender;
mod share;
mod share_group;
mod streams_group;
mod tiering;
mod transaction;

use std::collections::HashSet;

use kraftig_spec_instrumented::model::{Checked, Explorable, System};
use stateright::Model;

/// Returns the number of states, and checks that none violates a property and that their encoding
/// is reversible.
fn count<S: System>(bounds: S::Bounds) -> usize {
    let model: Checked<S> = Checked::new(bounds).unwrap();
    let mut waiting = model.init_states();
    let mut seen: HashSet<S::World> = waiting.iter().cloned().collect();
    let (mut bytes, mut successors) = (Vec::new(), Vec::new());
    while let Some(state) = waiting.pop() {
        assert_eq!(model.broken(&state), Some(0), "{state:?}");
        bytes.clear();
        model.encode(&state, &mut bytes);
        assert_eq!(model.decode(&bytes), state);
        model.successors(&state, &mut successors);
        let following = successors.drain(..).map(|(_, next)| next);
        waiting.extend(following.filter(|next| seen.insert(next.clone())));
    }
    seen.len()
}
