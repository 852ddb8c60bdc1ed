//! Tests that the drivers follow the paths of the model, and that a deviation is detected.

use kraftig_log::disk::simulated::Fault;
use kraftig_refinement::quorum::paths::coverage::Coverage;
use kraftig_refinement::quorum::paths::exclusions::Exclusion;
use kraftig_refinement::quorum::paths::known_bugs::Expected;
use kraftig_refinement::quorum::paths::path::Path;
use kraftig_refinement::quorum::paths::routes::ROUTES;
use kraftig_refinement::quorum::paths::{Run, cover};
use kraftig_spec::model::quorum::{Action, Bounds, QuorumModel};
use kraftig_spec::quorum::mutant::{Mutant, Mutants, within};
use kraftig_spec::quorum::properties::Property;

#[test]
fn drivers_follow_paths_with_every_kind_of_action_and_every_witness() {
    let mut coverage = Coverage::default();
    if let Err(deviation) = cover(0..3 * ROUTES.len() as u64, None, &mut coverage) {
        panic!("{deviation}");
    }
    assert!(coverage.missed_goals.is_empty(), "{:#?}", coverage.missed_goals);
    assert!(coverage.missing().is_empty(), "{:#?}", coverage.missing());
}

#[test]
fn counterexamples_break_their_properties_on_the_drivers() {
    for (mutant, property) in [
        (Mutant::GrantsTwice, Property::ElectionSafety),
        (Mutant::RestartForgetsVote, Property::ElectionSafety),
        (Mutant::CountsUnflushed, Property::Durability),
    ] {
        let expected = Expected::of(mutant).unwrap();
        assert_eq!(expected.property, property);
        let actions = expected.run().unwrap_or_else(|deviation| panic!("{mutant:?}: {deviation}"));
        assert!(actions.is_some(), "{mutant:?} has no counterexample");
    }
    assert!(Expected::of(Mutant::HalfIsMajority).is_none(), "its property is one of steps");
}

#[test]
fn a_driver_with_another_rule_deviates() {
    let model = ROUTES[0].model();
    let (path, _) = ROUTES[0].path(&model);
    let run = Run { name: "failover", skipped: 0, seed: 0, fault: None };
    let deviation = within(Mutants::of(&[Mutant::OneIsMajority]), || run.along(&path)).unwrap_err();
    assert!(matches!(deviation.actions.last(), Some(Action::Flush(..))), "{deviation}");
    assert!(deviation.why.contains("node 1, high watermark"), "{deviation}");
}

#[test]
fn lost_flushes_are_detected() {
    for fault in [Fault::FlushDoesNothing, Fault::DirectorySyncLeftOut] {
        assert!(cover(0..0, Some(fault), &mut Coverage::default()).is_err(), "{fault:?}");
    }
}

#[test]
fn what_is_not_covered_has_a_reason() {
    let model = QuorumModel::new(Bounds::of((1, 1, 0), None)).unwrap();
    let mut coverage = Coverage::default();
    let choices = Path::new(model.initial_world()).choices(&model);
    coverage.add_excluded(&choices.excluded);
    let missing = coverage.missing();
    assert!(missing.contains(&("action: timeout", Exclusion::TimerOfOnlyVoter.reason())));
    assert!(missing.contains(&("action: Fetch", "no path has reached it")));
}
