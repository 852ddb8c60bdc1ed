//! Removes the faults and workloads from a plan that its failure does not need.

use super::parallel;
use crate::cluster::plan::Plan;

/// Returns a part of a plan that still `fails`, and from which no single fault or workload can be
/// removed.
pub(super) fn shrink(
    mut plan: Plan,
    threads: u64,
    fails: impl Fn(&Plan) -> Result<bool, String> + Sync,
) -> Result<Plan, String> {
    loop {
        plan.faults = minimize(plan.faults.clone(), threads, |faults| {
            fails(&Plan { faults: faults.to_vec(), ..plan.clone() })
        })?;
        let workloads = minimize(plan.settings.workloads.clone(), threads, |workloads| {
            let mut smaller = plan.clone();
            smaller.settings.workloads = workloads.to_vec();
            fails(&smaller)
        })?;
        if workloads == plan.settings.workloads {
            return Ok(plan);
        }
        // Without these clients, the run may need fewer faults.
        plan.settings.workloads = workloads;
    }
}

/// Removes chunks of items as long as the rest `fails`: first all, then halves, at last single
/// ones.
pub fn minimize<T: Clone + Send + Sync>(
    mut items: Vec<T>,
    threads: u64,
    fails: impl Fn(&[T]) -> Result<bool, String> + Sync,
) -> Result<Vec<T>, String> {
    let mut size = items.len();
    while !items.is_empty() {
        let before = items.len();
        // From the end, because the run remains the same up to the first fault that is removed.
        let mut end = items.len();
        loop {
            let chunk = |index: u64| {
                let end = end - index as usize * size;
                end.saturating_sub(size)..end
            };
            let found = parallel::find_first(end.div_ceil(size) as u64, threads, |index| {
                let mut rest = items.clone();
                rest.drain(chunk(index));
                Ok(fails(&rest)?.then_some(rest))
            })?;
            let Some((index, rest)) = found else { break };
            (end, items) = (chunk(index).start, rest);
        }
        if size == 1 && items.len() == before {
            break;
        }
        size = size.min(items.len()).div_ceil(2);
    }
    Ok(items)
}
