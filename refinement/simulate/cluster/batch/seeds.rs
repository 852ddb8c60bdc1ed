//! Runs a range of seeds, and adds up their results.

use std::collections::BTreeMap;
use std::time::Duration;

use super::failure::Failure;
use super::flags::Options;
use super::job::Run;
use super::parallel;
use super::rules::Rules;
use crate::cluster::workloads::lasting::PAUSE_MS;

/// The beginning of the counts of faults. The rest of such a name is the kind of the fault.
const FAULT_PREFIX: &str = "fault.";

/// The result of several seeds. All sums are those of the clean ones.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) clean_seeds: u64,
    pub(super) simulated: Duration,
    /// The faults that have struck, by kind.
    pub(super) faults: BTreeMap<String, u64>,
    pub(super) counts: BTreeMap<String, u64>,
    /// What the replay has checked, by subject.
    pub(super) checked: BTreeMap<String, u64>,
    pub(super) rules: Rules,
    /// The seeds with a fault that lasts, and their longest times without a commit.
    pub(super) pauses: Vec<(u64, Duration)>,
    /// The failed seeds, the lowest first.
    pub(super) failed: Vec<(u64, Failure)>,
}

impl Batch {
    pub(super) fn add(&mut self, seed: u64, run: &Run) {
        if let Some(failure) = run.failures.first() {
            self.failed.push((seed, failure.clone()));
            return;
        }
        self.clean_seeds += 1;
        self.simulated += run.simulated;
        self.rules.merge(&run.rules);
        self.pauses.extend(run.counts.get(PAUSE_MS).map(|ms| (seed, Duration::from_millis(*ms))));
        for (name, count) in &run.counts {
            let sum = match name.strip_prefix(FAULT_PREFIX) {
                Some(kind) => self.faults.entry(kind.to_owned()),
                None => self.counts.entry(name.clone()),
            };
            *sum.or_default() += count;
        }
        for (subject, count) in &run.checked {
            *self.checked.entry(subject.clone()).or_default() += count;
        }
    }

    pub(super) fn count(&self, name: &str) -> u64 {
        self.counts.get(name).copied().unwrap_or_default()
    }
}

/// Runs the seeds until one fails, or all of them if the batch keeps going. Calls `progress` with
/// the number of completed seeds.
pub(super) fn run(options: &Options, progress: impl Fn(u64)) -> Result<Batch, String> {
    let mut batch = Batch::default();
    parallel::in_order(
        options.seeds,
        options.threads,
        |index| options.job(options.plan(options.first_seed + index)).run(),
        |run| !options.keeps_going && !run.failures.is_empty(),
        |index, run| {
            batch.add(options.first_seed + index, &run);
            progress(index + 1);
        },
    )?;
    Ok(batch)
}
