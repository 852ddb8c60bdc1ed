//! Stateright searches the model of the quorum, with two properties of our own.
//!
//!     cargo run -p kraftig-spec --features model --example own_property
//!
//! The model tries every order of requests, timeouts and crashes. Its nodes run the server's core.

use kraftig_spec::model::Extended;
use kraftig_spec::model::quorum::{Bounds, QuorumModel, World};
use kraftig_spec::model::stateright::{Checker as _, HasDiscoveries, Model as _};

const MAJORITY_HAS_COMMITS: &str = "a majority has each committed entry";
const LEADER_IS_BEHIND: &str = "a leader has not yet learned of its commit";

/// A property sees all nodes: the state of each core, its log, and all that was ever committed.
fn majority_has_commits(world: &World) -> bool {
    let holders = world.nodes.iter().filter(|node| node.log.starts_with(&world.committed));
    2 * holders.count() > world.nodes.len()
}

/// A majority has the leader's log, and the leader knows of no commit. That is no fault, but we
/// want to see how it comes about.
fn leader_is_behind(world: &World) -> bool {
    let mut leaders = world.nodes.iter().filter(|node| node.state.is_leader());
    leaders.any(|leader| {
        let copies = world.nodes.iter().filter(|node| node.log == leader.log).count();
        2 * copies > world.nodes.len() && leader.state.high_watermark().is_none()
    })
}

fn main() {
    let (nodes, epochs, values, crashes) = (3, 1, 1, Some(1));
    let bounds = Bounds::of((nodes, epochs, values), crashes);
    let quorum = QuorumModel::new(bounds).expect("the model supports these bounds");

    // A state is packed into a few bytes, and `world` unpacks it. The search takes states that
    // differ only in the names of nodes for the same, so a property must not depend on an id.
    let model = Extended::new(quorum.clone())
        .always(MAJORITY_HAS_COMMITS, |_, state| majority_has_commits(&state.world()));
    let search = model.checker().spawn_bfs().join();
    // This panics with the path to a state that violates a property.
    search.assert_properties();
    println!("In all {} states, {MAJORITY_HAS_COMMITS}.", search.unique_state_count());

    let model = Extended::new(quorum)
        .sometimes(LEADER_IS_BEHIND, |_, state| leader_is_behind(&state.world()));
    let search = model.checker().finish_when(HasDiscoveries::Any).spawn_bfs().join();
    // After each step, the model may give the nodes other names.
    println!("After these steps, {LEADER_IS_BEHIND}:");
    for transition in search.assert_any_discovery(LEADER_IS_BEHIND).into_actions() {
        println!("  {}", transition.action);
    }
}
