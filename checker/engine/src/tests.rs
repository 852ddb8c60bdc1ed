use std::time::Duration;

use kraftig_spec::model::StepProperty;
use kraftig_spec::model::quorum::{Bounds, QuorumModel};
use kraftig_spec::model::{FAULTS, Path, Witness};
use kraftig_spec::quorum::mutant::{Mutant, Mutants};
use stateright::{Checker, Model, Property};

use super::*;

fn quorum((nodes, epochs, values): (u8, u8, u8), crashes: Option<u8>) -> QuorumModel {
    QuorumModel::new(Bounds::of((nodes, epochs, values), crashes)).unwrap()
}

fn all(model: &impl Explorable, limits: &Limits) -> Found {
    search(model, limits, |_| {}).unwrap()
}

#[test]
fn nothing_depends_on_threads_or_memory() {
    let mutated = quorum((3, 2, 0), None).with_mutants(Mutants::of(&[Mutant::GrantsTwice]));
    for model in [quorum((3, 2, 0), None), quorum((2, 2, 1), Some(1)), mutated] {
        let one = all(&model, &Limits::of(1));
        assert_eq!(one.spilled, 0);
        let two = all(&model, &Limits::of(3));
        assert_eq!(one, two);
        // The memory suffices for the visited states, but only for a few of the waiting ones.
        let spilling = all(&model, &Limits { memory: one.seen_bytes, ..Limits::of(2) });
        assert!(spilling.spilled > 0);
        assert_eq!(Found { spilled: 0, ..spilling }, one);
        let paths = |found: &Found| {
            found.violations.iter().map(|violation| path(&model, violation)).collect::<Vec<_>>()
        };
        assert_eq!(paths(&one), paths(&two));
    }
}

#[test]
fn too_little_memory_is_reported() {
    let model = quorum((2, 2, 1), Some(1));
    let found = all(&model, &Limits { memory: 1 << 12, ..Limits::of(1) });
    assert_eq!((found.end, found.complete()), (End::Memory, false));
}

#[test]
#[ignore = "long: bash .ci/run --all optimized"]
fn stateright_sees_the_same() {
    for (bounds, crashes) in [((2, 2, 1), None), ((3, 1, 1), Some(1)), ((3, 2, 0), None)] {
        let ours = all(&quorum(bounds, crashes), &Limits::of(2));
        let theirs = quorum(bounds, crashes).checker().spawn_bfs().join();
        assert_eq!(ours.unique, theirs.unique_state_count() as u64);
        assert_eq!(ours.generated, theirs.state_count() as u64);
        assert!(theirs.discoveries().is_empty());
    }
}

#[test]
fn a_cut_search_is_not_complete() {
    let model = quorum((2, 1, 1), Some(0));
    let whole = all(&model, &Limits::of(1));
    assert!(whole.complete());
    let cut = |max_depth| all(&model, &Limits { max_depth: Some(max_depth), ..Limits::of(1) });
    assert!(cut(whole.depth()).complete());
    let less = cut(whole.depth() - 1);
    assert_eq!(less.end, End::MaxDepth);
    assert_eq!(less.levels, whole.levels[..whole.depth()]);
    assert_eq!(cut(0).unique, 1);
}

/// A ladder with `height` rungs. Each step leads up to the next rung or off the ladder.
struct Ladder {
    height: u32,
    /// From this rung on, steps down are possible.
    broken: u32,
}

impl Model for Ladder {
    type State = u32;
    type Action = i32;

    fn init_states(&self) -> Vec<u32> {
        vec![0]
    }

    fn actions(&self, state: &u32, actions: &mut Vec<i32>) {
        if *state < self.height {
            actions.push(1);
        }
        if *state == self.broken {
            actions.push(-1);
        }
    }

    fn next_state(&self, state: &u32, step: i32) -> Option<u32> {
        state.checked_add_signed(step)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("in reach", |ladder: &Self, state| *state <= ladder.height)]
    }
}

impl Explorable for Ladder {
    fn encode(&self, state: &u32, to: &mut Vec<u8>) {
        to.extend_from_slice(&state.to_le_bytes());
    }

    fn decode(&self, bytes: &[u8]) -> u32 {
        u32::from_le_bytes(bytes.try_into().unwrap())
    }

    fn step_properties(&self) -> Vec<StepProperty<Self>> {
        // The second one always holds, which must not hide a violation of the first.
        vec![
            StepProperty { name: "never down", holds: |_, before, _, after| before <= after },
            StepProperty {
                name: "one rung",
                holds: |_, before, _, after| before.abs_diff(*after) == 1,
            },
        ]
    }

    fn witnesses(&self) -> Vec<Witness> {
        ["up", "down"].map(|name| Witness { name, required: true }).to_vec()
    }

    fn covered(&self, action: Option<&i32>, _: &u32) -> u64 {
        action.map_or(0, |step| if *step > 0 { 1 } else { 2 })
    }

    fn describe_path(&self, _: &[u32]) -> Path {
        Path { lanes: Vec::new(), steps: Vec::new() }
    }
}

#[test]
fn a_step_is_checked_though_its_state_is_known() {
    let found = all(&Ladder { height: 9, broken: 4 }, &Limits::of(2));
    assert_eq!(found.end, End::Violated);
    let [violation] = &found.violations[..] else { panic!("{found:?}") };
    assert_eq!((violation.property, violation.steps()), ("never down", 5));
    let model = Ladder { height: 9, broken: 4 };
    assert_eq!(path(&model, violation), [0, 1, 2, 3, 4, 3]);
    assert_eq!(found.covered, [5, 1]);
    let sound = all(&Ladder { height: 9, broken: 99 }, &Limits::of(2));
    assert_eq!((sound.end, sound.unique, sound.covered), (End::Complete, 10, vec![9, 0]));
}

#[test]
fn a_violating_step_beyond_the_maximum_depth_leaves_a_search_incomplete() {
    let limits = Limits { max_depth: Some(4), ..Limits::of(1) };
    assert_eq!(all(&Ladder { height: 4, broken: 4 }, &limits).end, End::MaxDepth);
}

/// Counts up. The state 2 violates both properties.
struct Counter;

impl Model for Counter {
    type State = u8;
    type Action = u8;

    fn init_states(&self) -> Vec<u8> {
        vec![0]
    }

    fn actions(&self, _: &u8, actions: &mut Vec<u8>) {
        actions.push(1);
    }

    fn next_state(&self, state: &u8, step: u8) -> Option<u8> {
        state.checked_add(step)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("below 2", |_: &Self, state| *state < 2),
            Property::always("not 2", |_: &Self, state| *state != 2),
        ]
    }
}

impl Explorable for Counter {
    fn encode(&self, state: &u8, to: &mut Vec<u8>) {
        to.push(*state);
    }

    fn decode(&self, bytes: &[u8]) -> u8 {
        bytes[0]
    }

    fn witnesses(&self) -> Vec<Witness> {
        vec![Witness { name: "zero", required: true }]
    }

    fn covered(&self, _: Option<&u8>, next: &u8) -> u64 {
        u64::from(*next == 0)
    }

    fn describe_path(&self, _: &[u8]) -> Path {
        Path { lanes: Vec::new(), steps: Vec::new() }
    }
}

#[test]
fn a_walk_reports_every_property_that_its_last_state_violates() {
    let walked = swarm(&Counter, 1, 9, 0..1, |_| {}).unwrap();
    let found: Vec<_> = walked.violations.iter().map(|(_, it)| (it.property, it.steps())).collect();
    assert_eq!(found, [("below 2", 2), ("not 2", 2)]);
}

#[test]
fn the_lowest_seed_is_reported_among_equally_short_walks() {
    let walked = swarm(&Counter, 2, 9, 3..7, |_| {}).unwrap();
    let seeds: Vec<_> = walked.violations.iter().map(|(seed, _)| *seed).collect();
    assert_eq!(seeds, [3, 3]);
}

#[test]
fn a_witness_of_an_initial_state_is_counted() {
    assert_eq!(all(&Counter, &Limits::of(1)).covered, [1]);
    assert_eq!(swarm(&Counter, 1, 9, 0..4, |_| {}).unwrap().covered, [4]);
}

#[test]
fn a_checkpoint_without_a_property_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, subject) = (directory.path().to_owned(), "a quorum".to_owned());
    let checkpoint = Some(CheckpointAt { directory, subject, every: Duration::ZERO });
    let limits = Limits { checkpoint, ..Limits::of(1) };
    let model = quorum((3, 1, 0), Some(0)).with_mutants(Mutants::of(&[Mutant::GrantsTwice]));
    let stopped = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        search(&model, &limits, |progress| assert!(progress.level < 3, "killed"))
    }));
    assert!(stopped.is_err());
    let other = search(&model.with_rules(), &limits, |_| {}).unwrap_err();
    assert!(other.to_string().contains("StepsAreProved"), "{other}");
}

/// Two paths to a violating state. The first one has a fault.
struct Fork;

impl Model for Fork {
    type State = u8;
    type Action = u8;

    fn init_states(&self) -> Vec<u8> {
        vec![0]
    }

    fn actions(&self, state: &u8, actions: &mut Vec<u8>) {
        actions.extend(match state {
            0 => vec![1, 2],
            1 | 2 => vec![3],
            _ => vec![],
        });
    }

    fn next_state(&self, _: &u8, to: u8) -> Option<u8> {
        Some(to)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("below 3", |_, state| *state < 3)]
    }
}

impl Explorable for Fork {
    fn encode(&self, state: &u8, to: &mut Vec<u8>) {
        to.push(*state);
    }

    fn decode(&self, bytes: &[u8]) -> u8 {
        bytes[0]
    }

    fn covered(&self, action: Option<&u8>, _: &u8) -> u64 {
        u64::from(action == Some(&1)) << FAULTS
    }

    fn describe_path(&self, _: &[u8]) -> Path {
        Path { lanes: Vec::new(), steps: Vec::new() }
    }
}

#[test]
fn a_counterexample_has_the_fewest_faults() {
    let found = all(&Fork, &Limits::of(2));
    assert_eq!(path(&Fork, &found.violations[0]), [0, 2, 3]);
}

/// Resumes from a checkpoint after a kill in the middle of a block, until the search is complete.
#[test]
fn interrupted_as_often_as_you_like() {
    let directory = tempfile::tempdir().unwrap();
    let mutated = quorum((3, 2, 0), None).with_mutants(Mutants::of(&[Mutant::GrantsTwice]));
    for model in [quorum((2, 2, 1), None), mutated] {
        let whole = all(&model, &Limits::of(2));
        let limits = Limits {
            checkpoint: Some(CheckpointAt {
                directory: directory.path().to_owned(),
                subject: "this".to_owned(),
                every: Duration::ZERO,
            }),
            ..Limits::of(2)
        };
        let mut runs = 0;
        let last = loop {
            runs += 1;
            let mut blocks = 0;
            let stopped = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
                search(&model, &limits, |_| {
                    blocks += 1;
                    assert!(blocks < 4, "killed");
                })
            }));
            match stopped {
                Ok(found) => break found.unwrap(),
                Err(_) => assert!(directory.path().join("state.json").exists()),
            }
        };
        assert!(runs > 3, "{runs}");
        assert_eq!(last.resumed, runs - 1);
        assert!(last.before > Duration::ZERO);
        let (resumed, before) = (0, Duration::ZERO);
        assert_eq!(Found { seen_bytes: whole.seen_bytes, resumed, before, ..last }, whole);
        assert!(!directory.path().join("state.json").exists());
    }
}

#[test]
fn a_stopped_search_continues_from_its_checkpoint() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, subject) = (directory.path().to_owned(), "nine rungs".to_owned());
    let checkpoint = Some(CheckpointAt { directory, subject, every: Duration::from_hours(1) });
    let limits = || Limits { checkpoint: checkpoint.clone(), ..Limits::of(1) };
    let (model, interrupted) = (Ladder { height: 9, broken: 99 }, limits());
    let first = search(&model, &interrupted, |progress| {
        if progress.level == 3 {
            interrupted.stop.interrupt();
        }
    });
    assert_eq!(first.map(|it| (it.end, it.depth())).unwrap(), (End::Interrupted, 4));
    let stop = Stop::default().within(Duration::ZERO);
    assert_eq!(all(&model, &Limits { stop, ..limits() }).end, End::Time);
    assert_eq!(all(&model, &Limits { memory: 0, ..limits() }).end, End::Memory);
    let last = all(&model, &limits());
    assert_eq!((last.end, last.unique, last.resumed), (End::Complete, 10, 3));
}

#[test]
fn a_checkpoint_of_something_else_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let at = |subject: &str, path: &std::path::Path| Limits {
        checkpoint: Some(CheckpointAt {
            directory: path.to_owned(),
            subject: subject.to_owned(),
            every: Duration::ZERO,
        }),
        ..Limits::of(1)
    };
    let model = Ladder { height: 9, broken: 99 };
    let stop = |limits: &Limits| {
        let stopped = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            search(&model, limits, |progress| assert!(progress.level < 5, "killed"))
        }));
        assert!(stopped.is_err());
    };
    stop(&at("nine rungs", directory.path()));
    let other = search(&model, &at("ten rungs", directory.path()), |_| {}).unwrap_err();
    assert!(other.to_string().contains("holds a search of nine rungs, and not of ten rungs"));
    let state = directory.path().join("state.json");
    let text = std::fs::read_to_string(&state).unwrap();
    std::fs::write(&state, text.replace("\"build\":\"", "\"build\":\"0")).unwrap();
    let build = search(&model, &at("nine rungs", directory.path()), |_| {}).unwrap_err();
    assert!(build.to_string().contains("another build"), "{build}");
    std::fs::write(&state, &text[..text.len() / 2]).unwrap();
    let damaged = search(&model, &at("nine rungs", directory.path()), |_| {}).unwrap_err();
    assert!(damaged.to_string().contains("is damaged"), "{damaged}");
    std::fs::write(&state, &text).unwrap();
    let seen = std::fs::read(directory.path().join("seen")).unwrap();
    std::fs::write(directory.path().join("seen"), &seen[..seen.len() - 1]).unwrap();
    let cut = search(&model, &at("nine rungs", directory.path()), |_| {}).unwrap_err();
    assert!(cut.to_string().contains("is damaged (seen)"), "{cut}");
}

/// Any changed bit of a checkpoint must be detected.
#[test]
fn a_flipped_bit_is_noticed() {
    let directory = tempfile::tempdir().unwrap();
    let limits = Limits {
        checkpoint: Some(CheckpointAt {
            directory: directory.path().to_owned(),
            subject: "nine rungs".to_owned(),
            every: Duration::ZERO,
        }),
        ..Limits::of(1)
    };
    let model = Ladder { height: 9, broken: 99 };
    let run = || search(&model, &limits, |progress| assert!(progress.level < 5, "killed"));
    std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)).unwrap_err();
    let files: Vec<_> = ["seen", "state.json"].map(|name| directory.path().join(name)).into();
    let waiting = std::fs::read_dir(directory.path()).unwrap().map(|entry| entry.unwrap().path());
    let waiting = waiting.filter(|path| path.to_string_lossy().contains("waiting-"));
    let files: Vec<_> = files.into_iter().chain(waiting).collect();
    assert_eq!(files.len(), 3);
    for file in &files {
        let whole = std::fs::read(file).unwrap();
        for bit in (0..whole.len() * 8).step_by(whole.len() / 2 + 1) {
            let mut damaged = whole.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            std::fs::write(file, damaged).unwrap();
            let found = search(&model, &limits, |_| {});
            assert!(found.is_err(), "bit {bit} of {}", file.display());
        }
        std::fs::write(file, whole).unwrap();
    }
    assert_eq!(search(&model, &limits, |_| {}).unwrap().unique, 10);
}
