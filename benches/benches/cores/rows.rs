//! The two ways to measure a core: one step on copies of a state, or repeated steps on one state.

use std::fmt::Debug;

use criterion::measurement::WallTime;
use criterion::{BatchSize, Bencher, BenchmarkGroup, Criterion};

/// Enough copies that reading the clock hardly counts, and few enough for the processor's caches.
const COPIES: BatchSize = BatchSize::NumIterations(32);

/// The benchmarks of one core.
pub(crate) struct Rows<'a>(BenchmarkGroup<'a, WallTime>);

impl<'a> Rows<'a> {
    pub(crate) fn new(c: &'a mut Criterion, core: &str) -> Self {
        Self(c.benchmark_group(core))
    }

    /// Measures `step` on copies of `state`, and returns the state after it. The time excludes
    /// copying, and dropping the state and the effects.
    pub(crate) fn step<S: Clone, E: Clone, O: Debug>(
        &mut self,
        name: &str,
        step: impl Fn(&mut S, E) -> O,
        state: &S,
        event: E,
        is_expected: fn(&O) -> bool,
    ) -> S {
        let mut after = state.clone();
        let effects = step(&mut after, event.clone());
        assert!(is_expected(&effects), "{name}: {effects:?}");
        self.add(name, &mut move |b| {
            b.iter_batched_ref(
                || (state.clone(), Some(event.clone())),
                |(state, event)| step(state, event.take().expect("each copy is used once")),
                COPIES,
            );
        });
        after
    }

    /// Measures a routine that keeps its state between calls. This suits queues, whose copies have
    /// no spare capacity. The result is checked before and after the measurement.
    pub(crate) fn repeat<O: Debug>(
        &mut self,
        name: &str,
        mut routine: impl FnMut() -> O,
        is_expected: fn(&O) -> bool,
    ) {
        let first = routine();
        assert!(is_expected(&first), "{name}: {first:?}");
        self.add(name, &mut |b| b.iter(&mut routine));
        let last = routine();
        assert!(is_expected(&last), "{name}, after the measurement: {last:?}");
    }

    /// Is not generic, so that Criterion's code is compiled once.
    fn add(&mut self, name: &str, routine: &mut dyn FnMut(&mut Bencher<'_>)) {
        self.0.bench_function(name, routine);
    }
}
