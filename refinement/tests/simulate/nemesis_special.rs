//! Tests of `cluster::nemesis::special`.

use kraftig_refinement::cluster::nemesis::plan::Kind;
use kraftig_refinement::cluster::plan::{Choices, Plan};
use kraftig_refinement::cluster::settings::Mode;

#[test]
fn some_seeds_have_each_special_fault() {
    let plans = (1..=1000).map(|seed| Plan::new(seed, &Choices::default()));
    let kinds: Vec<Kind> = plans.flat_map(|plan| plan.faults).map(|fault| fault.kind).collect();
    for kind in [
        Kind::OvertakenIsrChange,
        Kind::MovedReplicas,
        Kind::ReplacedDisk,
        Kind::MissedPurge,
        Kind::HiddenDivergence,
        Kind::MissedDeletion,
        Kind::DeletionWithoutFollowers,
        Kind::InterruptedFlush,
        Kind::InterruptedCompaction,
        Kind::DamagedFile,
        Kind::DamagedPair,
        Kind::DamagedLeader,
        Kind::FailingStore,
        Kind::SwappedAddresses,
    ] {
        assert!(kinds.contains(&kind), "{kind:?}");
    }
}

#[test]
fn about_a_third_of_the_seeds_have_damage_unless_the_user_chooses() {
    let count = |choices: Choices| {
        let has_damage = |plan: &Plan| plan.faults.iter().any(|it| it.kind == Kind::DamagedFile);
        (1..=600).map(|seed| Plan::new(seed, &choices)).filter(has_damage).count()
    };
    assert!((130..270).contains(&count(Choices::default())));
    assert_eq!(count(Choices { has_damage: true, ..Choices::default() }), 600);
    assert_eq!(count(Choices { mode: Mode::Beyond, ..Choices::default() }), 0);
}
