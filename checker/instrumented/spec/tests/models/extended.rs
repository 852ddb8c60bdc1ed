//! Tests of properties that another program adds to a model.

use kraftig_spec_instrumented::model::Extended;
use kraftig_spec_instrumented::model::quorum::{Bounds, QuorumModel};
use kraftig_spec_instrumented::quorum::mutant::{Mutant, Mutants};
use stateright::{Checker as _, Model as _};

/// Returns the properties for which the search of one election has a path.
fn discoveries(mutants: &[Mutant]) -> Vec<&'static str> {
    let quorum = QuorumModel::new(Bounds::of((3, 1, 0), Some(0))).unwrap();
    let model = Extended::new(quorum.with_mutants(Mutants::of(mutants)))
        .always("nothing is committed", |_, state| state.world().committed.is_empty())
        .always("nothing is proposed", |_, state| state.world().used == 0)
        .sometimes("there is a leader", |_, state| {
            state.world().nodes.iter().any(|node| node.state.is_leader())
        });
    let mut names: Vec<_> = model.checker().spawn_bfs().join().discoveries().into_keys().collect();
    names.sort_unstable();
    names
}

#[test]
fn added_and_built_in_properties_are_checked() {
    assert_eq!(discoveries(&[]), ["nothing is committed", "there is a leader"]);
    assert!(discoveries(&[Mutant::GrantsTwice]).contains(&Extended::<QuorumModel>::BUILT_IN));
}
