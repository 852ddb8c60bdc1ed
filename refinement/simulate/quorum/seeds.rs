//! Runs many seeds on several threads.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use kraftig_host::sync::lock;

use super::{Counts, Options, Run, run};
use crate::lasting::Pause;

/// The result of several seeds. It does not depend on the number of threads.
pub struct Outcome {
    /// The number of events in all seeds before the failed one.
    pub counts: Counts,
    /// The number of these seeds.
    pub seeds: u64,
    /// The pauses of these seeds, if they have a lasting fault.
    pub pauses: Vec<Pause>,
    /// The lowest seed that failed, and its run.
    pub failed: Option<(u64, Run)>,
    /// The run, if there was only one seed and it did not fail.
    pub(super) only: Option<(u64, Run)>,
}

/// Runs `count` seeds from `first` on, until one fails. Calls `progress` with the number of
/// completed seeds.
pub fn seeds(
    first: u64,
    count: u64,
    options: Options,
    threads: usize,
    progress: impl Fn(u64) + Sync,
) -> Outcome {
    let end = first.saturating_add(count);
    let next = AtomicU64::new(first);
    // Seeds after a failed one are skipped.
    let stop = AtomicU64::new(end);
    let runs: Mutex<BTreeMap<u64, Run>> = Mutex::default();
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= stop.load(Ordering::Relaxed) {
                        return;
                    }
                    let mut run = run(seed, options);
                    if run.failure.is_some() {
                        stop.fetch_min(seed, Ordering::Relaxed);
                    } else if count > 1 {
                        run.traces.clear();
                    }
                    let mut runs = lock(&runs);
                    runs.insert(seed, run);
                    progress(runs.len() as u64);
                }
            });
        }
    });
    let mut outcome = Outcome {
        counts: Counts::default(),
        seeds: 0,
        pauses: Vec::new(),
        failed: None,
        only: None,
    };
    for (seed, run) in runs.into_inner().unwrap_or_else(PoisonError::into_inner) {
        if run.failure.is_some() {
            outcome.failed = Some((seed, run));
            break;
        }
        outcome.counts.add(&run.counts);
        outcome.seeds += 1;
        outcome.pauses.extend(run.pause);
        if count == 1 {
            outcome.only = Some((seed, run));
        }
    }
    outcome
}
