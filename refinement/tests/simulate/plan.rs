//! Tests of `cluster::plan`.

use std::collections::BTreeSet;

use kraftig_refinement::cluster::plan::{Choices, Plan};
use kraftig_refinement::cluster::settings::Settings;
use kraftig_refinement::lasting::Scenario;

#[test]
fn seeds_begin_with_each_newer_level() {
    let all: Vec<_> = (1..=500).map(|seed| Plan::new(seed, &Choices::default())).collect();
    let has = |name: &str, level: i16| all.iter().any(|it| it.settings.feature(name) == level);
    assert!((29..=33).all(|level| has("metadata.version", level)));
    assert!(has("share.version", 1) && has("share.version", 2));
}

#[test]
fn tiering_is_in_some_seeds_and_only_adds_keys_and_faults() {
    let always = Choices { has_tiering: true, ..Choices::default() };
    let mut tiered = 0;
    for seed in 1..=500 {
        let (usual, with) = (Plan::new(seed, &Choices::default()), Plan::new(seed, &always));
        tiered += usize::from(usual.settings.has_tiering());
        assert!(with.settings.has_tiering() && with.faults.len() >= usual.faults.len());
        let properties = usual.settings.properties.clone();
        assert_eq!(Settings { properties, ..with.settings }, usual.settings);
    }
    assert!((60..140).contains(&tiered), "{tiered}");
}

#[test]
fn mishaps_strike_single_nodes_and_clusters() {
    let choices = Choices { has_mishaps: true, ..Choices::default() };
    let plans: Vec<_> = (1..=200).map(|seed| Plan::new(seed, &choices)).collect();
    for plan in &plans {
        assert_eq!(plan.check(), Ok(()));
        assert!(!plan.faults.is_empty() && !plan.settings.has_damage);
    }
    let single = plans.iter().filter(|plan| plan.settings.is_single_node()).count();
    assert!((120..180).contains(&single), "{single}");
}

#[test]
fn a_scenario_has_three_to_seven_voters_beside_the_brokers() {
    let choices = Choices { scenario: Some(Scenario::SlowDisks), ..Choices::default() };
    let mut plans: Vec<_> = (1..=50).map(|seed| Plan::new(seed, &choices)).collect();
    assert_eq!(plans.iter().find_map(|plan| plan.check().err()), None);
    let sizes: BTreeSet<usize> = plans.iter().map(|plan| plan.settings.nodes.len()).collect();
    assert_eq!(sizes, (6..=10).collect());
    plans[0].settings.nodes.pop();
    assert!(plans[0].check().unwrap_err().contains("the nodes of its seed"));
}

#[test]
fn the_plans_of_seeds_are_valid_and_wrong_edits_are_named() {
    let plans = || (1..=200).map(|seed| Plan::new(seed, &Choices::default()));
    assert_eq!(plans().find_map(|plan| plan.check().err()), None);
    let edited = |edit: fn(&mut Plan)| {
        let mut plan = plans().find(|plan| !plan.faults.is_empty()).unwrap();
        edit(&mut plan);
        plan.check().unwrap_err()
    };
    assert!(edited(|plan| plan.settings.step_ms = u64::MAX).starts_with("stepMs is"));
    assert!(edited(|plan| plan.faults[0].at_ms = 60_000).starts_with("atMs is 60000"));
    assert!(edited(|plan| plan.settings.nodes[0].disks = 0).contains("disks"));
    assert!(edited(|plan| plan.settings.workloads.extend_from_within(..1)).contains("twice"));
}
