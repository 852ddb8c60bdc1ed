//! Properties of plans for random clusters.

use std::collections::BTreeSet;

use kraftig_planner::{Goal, Impossible};

use crate::case::{Assignment, Case, range, squares};
use crate::random::Random;

/// Returns clusters whose partitions have between 1 MiB and 8 GiB.
fn cases() -> impl Iterator<Item = (u64, Case)> {
    (0..600).map(|seed| {
        let mut random = Random(seed);
        let mut case = Case::random(&mut random, 12, 60);
        for partition in &mut case.partitions {
            partition.bytes = (1 + random.below(1024) as i64) << (20 + random.below(4));
        }
        (seed, case)
    })
}

#[test]
fn racks_cordons_and_replication_factors_hold() {
    for (seed, case) in cases() {
        let Ok(after) = case.after() else { continue };
        let targets = case.targets();
        for (partition, replicas) in after.iter().enumerate() {
            let Some(factor) = case.factor(partition) else {
                assert_eq!(*replicas, case.partitions[partition].replicas, "seed {seed}");
                continue;
            };
            let different = replicas.iter().collect::<BTreeSet<_>>().len();
            assert_eq!((replicas.len(), different), (factor, factor), "seed {seed}");
            assert!(replicas.iter().all(|id| targets.contains(id)), "seed {seed}");
            assert!(case.is_spread(replicas), "seed {seed}");
        }
    }
}

#[test]
fn a_second_plan_is_empty() {
    for (seed, case) in cases() {
        let Ok(after) = case.after() else { continue };
        assert_eq!(case.with(&after).after(), Ok(after), "seed {seed}");
    }
}

#[test]
fn sizes_cost_no_evenness_of_replicas_and_only_balance_adds_moves_for_them() {
    for (seed, case) in cases() {
        let mut empty = case.clone();
        for partition in &mut empty.partitions {
            partition.bytes = 0;
        }
        let (Ok(after), Ok(without_sizes)) = (case.after(), empty.after()) else { continue };
        assert_eq!(case.replicas(&after), case.replicas(&without_sizes), "seed {seed}");
        let mebibytes = |of| case.bytes(of).iter().map(|it| it >> 20).collect::<Vec<_>>();
        assert!(squares(&mebibytes(&after)) <= squares(&mebibytes(&without_sizes)), "seed {seed}");
        if !matches!(case.goal, Goal::Balance) {
            assert_eq!(case.moves(&after), case.moves(&without_sizes), "seed {seed}");
        }
    }
}

/// Returns the sizes of the replicas that can move between two brokers.
fn movable_sizes(case: &Case, assignment: &Assignment, from: i32, to: i32) -> Vec<i64> {
    let can_move = |replicas: &[i32]| {
        let moved: Vec<i32> = replicas.iter().map(|&id| if id == from { to } else { id }).collect();
        replicas.contains(&from) && !replicas.contains(&to) && case.is_spread(&moved)
    };
    let partitions = case.partitions.iter().zip(assignment);
    partitions.filter(|(_, replicas)| can_move(replicas)).map(|(it, _)| it.bytes).collect()
}

#[test]
fn replicas_leaders_and_bytes_end_even_in_equal_racks() {
    for seed in 0..200 {
        let mut random = Random(seed);
        let racks = ["a", "ab", "abc", "abcd"][random.below(4)].repeat(3 + random.below(2));
        let (factor, filled) = (1 + random.below(3), 3 + random.below(racks.len() - 2));
        let replicas = (0..20 * racks.len()).map(|_| random.ids(factor, filled)).collect();
        let mut case = Case::new(&racks, replicas, Goal::Balance);
        for partition in &mut case.partitions {
            // The first broker begins with the largest partitions.
            let shift = if partition.replicas.contains(&0) { 23 } else { 20 };
            partition.bytes = (random.below(1024) as i64) << shift;
        }
        let after = case.after().unwrap();
        assert!(range(&case.replicas(&after)) <= 1, "seed {seed}");
        assert!(range(&case.leaders(&after)) <= 1, "seed {seed}");
        let bytes = case.bytes(&after);
        let average = bytes.iter().sum::<i64>() / bytes.len() as i64;
        // With a replica of each partition in every rack, there are no exchanges between racks.
        let groups = case.count_racks(&case.targets());
        let groups = if factor.is_multiple_of(groups) { groups } else { 1 };
        for first in 0..groups {
            let group: Vec<i64> = bytes.iter().copied().skip(first).step_by(groups).collect();
            assert!(range(&group) <= average / 5, "seed {seed}: {bytes:?}");
        }
        // Beyond the tolerance, only exchanges that copy too much for their gain may remain.
        let emptiest = (0..bytes.len()).min_by_key(|&it| bytes[it]).unwrap();
        for fuller in (0..bytes.len()).filter(|&it| bytes[it] - bytes[emptiest] > average / 10) {
            let difference = bytes[fuller] - bytes[emptiest];
            for large in movable_sizes(&case, &after, fuller as i32, emptiest as i32) {
                for small in movable_sizes(&case, &after, emptiest as i32, fuller as i32) {
                    let gain = difference - (difference - 2 * (large - small)).abs();
                    assert!(gain <= (large + small) / 5, "seed {seed}: {bytes:?}");
                }
            }
        }
    }
}

#[test]
fn a_plan_is_refused_exactly_if_brokers_or_racks_are_missing() {
    let mut reasons = BTreeSet::new();
    for (seed, case) in cases() {
        let targets = case.targets();
        let may_lose_racks = matches!(case.goal, Goal::Drain { allows_fewer_racks: true, .. });
        let lacks_brokers = |it: usize| case.factor(it) > Some(targets.len());
        let lacks_racks = |it: usize| {
            let racks = case.count_racks(&case.partitions[it].replicas);
            let needed = case.factor(it).map(|factor| factor.min(racks));
            !may_lose_racks && needed > Some(case.count_racks(&targets))
        };
        let (reason, is_right) = match case.after() {
            Err(Impossible::Brokers { partition, .. }) => ("brokers", lacks_brokers(partition)),
            Err(Impossible::Racks { partition, .. }) => ("racks", lacks_racks(partition)),
            Err(Impossible::Space { .. }) => ("space", false),
            Ok(after) => ("", !(0..after.len()).any(|it| lacks_brokers(it) || lacks_racks(it))),
        };
        assert!(is_right, "seed {seed}: {reason}");
        reasons.insert(reason);
    }
    assert_eq!(reasons, BTreeSet::from(["", "brokers", "racks"]));
}
