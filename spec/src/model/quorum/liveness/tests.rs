use std::collections::{BTreeSet, VecDeque};

use super::*;
use crate::model::{Explorable, Live};
use crate::quorum::Role;
use crate::types::{Epoch, Offset};
use state::{Entry, NodeSet, summary};

fn model(nodes: u8, faults: u8, values: u8) -> LiveModel {
    LiveModel::new(LiveBounds { nodes, faults, values, voters: None }).unwrap()
}

fn with_voters(faults: u8, values: u8, (first, adds, removes): (u8, u8, u8)) -> LiveModel {
    let voters = Some(LiveVoters { first, adds, removes });
    LiveModel::new(LiveBounds { nodes: 3, faults, values, voters }).unwrap()
}

/// The first worlds of a breadth-first search, up to a maximum number.
fn worlds(model: &LiveModel, max: usize) -> Vec<LiveWorld> {
    let mut queue: VecDeque<_> = stateright::Model::init_states(model).into();
    let (mut seen, mut all) = (BTreeSet::new(), Vec::new());
    while let Some(world) = queue.pop_front() {
        for (_, next) in world.successors() {
            let mut bytes = Vec::new();
            model.encode(&next, &mut bytes);
            if seen.len() < max && seen.insert(bytes) {
                queue.push_back(next);
            }
        }
        all.push(world);
    }
    all
}

#[test]
fn encoding_is_reversible() {
    for model in [model(3, 1, 1), with_voters(1, 1, (2, 1, 1))] {
        let mut seen = BTreeSet::new();
        for world in worlds(&model, 20_000) {
            let mut bytes = Vec::new();
            model.encode(&world, &mut bytes);
            assert_eq!(model.decode(&bytes), world);
            let mut again = world.clone();
            again.normalize();
            assert_eq!(again, world, "normalization is idempotent");
            seen.insert(bytes);
        }
        assert!(seen.len() > 15_000, "{}", seen.len());
    }
}

#[test]
fn final_worlds_have_the_desired_voters() {
    for (changes, desired) in [((2, 1, 0), 0b111), ((3, 0, 1), 0b110), ((2, 1, 1), 0b110)] {
        let worlds = worlds(&with_voters(0, 0, changes), 100_000);
        let quiet: Vec<_> = worlds.iter().filter(|world| world.successors().is_empty()).collect();
        assert!(!quiet.is_empty());
        for world in quiet {
            assert_eq!(world.committed.0, desired, "{world:?}");
            for member in &world.members {
                assert_eq!(NodeSet::of(member.state.voters()).0, desired, "{world:?}");
            }
        }
    }
}

/// The equivalent world after further epochs, and with another entry at the start of the logs, if
/// this entry is one that is removed.
fn earlier(world: &LiveWorld) -> Option<LiveWorld> {
    let mut world = world.clone();
    let first = *world.members.iter().find_map(|member| member.log.first())?;
    for member in &mut world.members {
        let state = &mut member.state;
        if state.election.epoch == Epoch(0) {
            return None;
        }
        state.election.epoch = Epoch(state.election.epoch.0 + 3);
        // A node without the entry may become the leader. The other nodes then truncate one entry
        // or two: this makes no difference, but the worlds are not equal.
        let Entry { epoch, value, voters } = *member.log.first()?;
        if member.log[0] != first || value || state.log.flushed == Offset::ZERO {
            return None;
        }
        member.log.insert(0, Entry { epoch, value, voters });
        for entry in &mut member.log {
            entry.epoch = Epoch(entry.epoch.0 + 3);
        }
        let later = |offset: &mut Offset| *offset = offset.plus(1);
        if let Role::Leader { epoch_start, progress, .. } = &mut state.role {
            if *epoch_start == Offset::ZERO {
                return None;
            }
            later(epoch_start);
            for known in progress.values_mut() {
                later(&mut known.end);
            }
        }
        state.high_watermark.iter_mut().for_each(later);
        later(&mut state.log.flushed);
        state.log = summary(&member.log, state.log.flushed);
    }
    Some(world)
}

#[test]
fn normalization_preserves_successors() {
    let mut compared = 0;
    for world in worlds(&model(2, 2, 1), 30_000) {
        let Some(other) = earlier(&world) else { continue };
        let mut normalized = other.clone();
        normalized.normalize();
        assert_eq!(normalized, world);
        // Whether timers fire depends on whether other steps change the state, which is determined
        // on canonical worlds.
        let next = |world: &LiveWorld| {
            let mut next = world.successors();
            next.retain(|(action, next)| {
                let is_timer = matches!(action, LiveAction::Timer(..) | LiveAction::Early(..));
                !is_timer && *next != normalized
            });
            for (action, _) in &mut next {
                // With an additional entry, a crash keeps one entry more.
                if let LiveAction::Crash(_, keeps) = action {
                    *keeps = 0;
                }
            }
            next
        };
        assert!(next(&other) == next(&world), "{other:?}");
        compared += 1;
    }
    assert!(compared > 100, "{compared}");
}

#[test]
fn all_actions_but_faults_and_optional_ones_are_fair() {
    let model = with_voters(1, 1, (2, 1, 0));
    let groups = model.fair();
    assert_eq!(groups.len(), 18);
    for world in worlds(&model, 3_000) {
        for (action, next) in world.successors() {
            let fair_groups = model.fairness_of(&action);
            let is_optional = matches!(
                action,
                LiveAction::Mend(..) | LiveAction::Unreachable(..) | LiveAction::Propose(_)
            );
            assert_eq!(
                fair_groups.count_ones() == 0,
                is_optional || next.faults < world.faults,
                "{action}"
            );
        }
    }
}

#[test]
fn a_timer_that_is_reset_periodically_does_not_fire() {
    // Of three linked nodes one is the leader, and the others follow it: no step changes the state.
    let model = model(3, 0, 0);
    let quiet = worlds(&model, 10_000).into_iter().filter(|world| world.successors().is_empty());
    let mut count = 0;
    for world in quiet {
        count += 1;
        let leads = world.members.iter().filter(|member| member.state.is_leader()).count();
        assert_eq!(leads, 1, "{world:?}");
        // After the links are down, the leader waits for its check-quorum timer, and the followers
        // for their fetch timers.
        let leader = world.members.iter().position(|member| member.state.is_leader()).unwrap();
        let mut cut = LiveWorld { fired: 0, ..world.clone() };
        for other in (0..3).filter(|other| *other != leader) {
            cut.links &= !LiveWorld::link(leader, other);
        }
        let timers = cut.successors().into_iter();
        let timers = timers.filter(|(action, _)| matches!(action, LiveAction::Timer(..))).count();
        assert_eq!(timers, 3);
    }
    assert!(count >= 3, "{count}");
}
