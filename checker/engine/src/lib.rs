//! The searches of `kraftig-check`. [`liveness`] finds fair cycles, [`swarm()`] takes random walks,
//! and [`os`] has what differs between systems.
//!
//! [`search`] is a breadth-first search, level by level, over encoded states.
//!
//! * **Deterministic**: counterexamples have the minimum length, a depth limit is exact, and the
//!   counts, the depth and the counterexamples do not depend on the number of threads, the memory
//!   limit, or the number of interruptions.
//! * A visited state is identified by a 128-bit fingerprint, and takes at most 31 bytes of memory
//!   including its parent. A path is therefore reconstructed by repeating its steps from the
//!   initial state and comparing fingerprints.
//! * Among the shortest paths to a state, the engine selects one with the fewest faults, and the
//!   first of these. A counterexample therefore contains no unnecessary crashes.
//! * A level is explored in blocks. In the first phase of a block, the threads compute successors
//!   and drop visited ones. In the second phase, each thread adds the new states to its own shards,
//!   in the order of the level.

mod checkpoint;
mod encoded;
mod expand;
mod frontier;
pub mod liveness;
pub mod os;
mod pages;
mod places;
mod stop;
mod swarm;
mod verdict;
mod visited;

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use kraftig_spec::model::Explorable;

use checkpoint::Checkpoint;
pub use checkpoint::CheckpointError;
use encoded::{EncodedModel, Encoder, indexes};
use expand::{Fresh, Part};
use frontier::{Queue, Spill};
pub use stop::Stop;
pub use swarm::{Walked, swarm};
pub use verdict::{CheckpointAt, End, Found, Limits, Progress, SearchError, Violation};
pub use visited::{Fingerprint, Id, Visited, fingerprint};
use visited::{SHARDS, Shard};

/// Number of states that are explored in a block.
const BLOCK: usize = 16 * 1024;

/// Explores all states within the limits. Ends with the first level in which a property is
/// violated.
pub fn search<M: Explorable>(
    model: &M,
    limits: &Limits,
    mut progress: impl FnMut(&Progress),
) -> Result<Found, SearchError> {
    search_each(model, limits, &mut progress, &|_| {})
}

/// The same as [`search`], but calls `each` once for every state, in any order and from several
/// threads.
pub fn search_each<M: Explorable>(
    model: &M,
    limits: &Limits,
    progress: &mut dyn FnMut(&Progress),
    each: &(dyn Fn(&M::State) + Sync),
) -> Result<Found, SearchError> {
    search_encoded(&Encoder::new(model, each)?, limits, progress)
}

fn search_encoded(
    model: &dyn EncodedModel,
    limits: &Limits,
    progress: &mut dyn FnMut(&Progress),
) -> Result<Found, SearchError> {
    let mut search = Search::new(model, limits);
    let names: Vec<&'static str> = search.names().collect();
    let mut checkpoint = match &limits.checkpoint {
        Some(at) => Some(Checkpoint::open(at, &mut search.state, &names)?),
        None => None,
    };
    if search.state.levels.is_empty() {
        search.begin();
    }
    let end = loop {
        if search.state.now.states() == 0
            && let Some(end) = search.next_level()?
        {
            break end;
        }
        let SearchState { now, visited, levels, broken, .. } = &search.state;
        let is_full = visited.bytes() > limits.memory && broken.is_empty();
        if let Some(end) = limits.stop.reason().or(is_full.then_some(End::Memory)) {
            if !broken.is_empty() {
                break End::Violated;
            }
            if let Some(checkpoint) = &mut checkpoint {
                checkpoint.write_now(&mut search.state)?;
            }
            return Ok(search.found(end));
        }
        progress(&Progress {
            level: levels.len() - 1,
            unique: visited.len(),
            waiting: now.states(),
            levels,
            bytes: visited.bytes(),
        });
        let parts = search.expand_block()?;
        search.add_results(parts);
        search.reserve_memory()?;
        if let Some(checkpoint) = &mut checkpoint {
            checkpoint.write_if_due(&mut search.state)?;
        }
    };
    if let Some(checkpoint) = checkpoint {
        checkpoint.done()?;
    }
    Ok(search.found(end))
}

/// Returns the states of the path to a violation, starting with the initial state.
pub fn path<M: Explorable>(model: &M, violation: &Violation) -> Vec<M::State> {
    let mut bytes = Vec::new();
    let mut is = |state: &M::State, print: Fingerprint| {
        bytes.clear();
        model.encode(state, &mut bytes);
        fingerprint(&bytes) == print
    };
    let mut path: Vec<M::State> = Vec::new();
    for print in &violation.path {
        let states: Vec<M::State> = match path.last() {
            None => model.init_states(),
            Some(last) => {
                let mut found = Vec::new();
                model.successors(last, &mut found);
                found.into_iter().map(|(_, next)| next).collect()
            }
        };
        let next = states.into_iter().find(|state| is(state, *print));
        path.push(next.expect("a path that was found can be walked again"));
    }
    path
}

/// The state of a search between two blocks.
struct SearchState {
    visited: Visited,
    /// The remaining states of this level.
    now: Queue,
    /// The states of the next level found so far, by shard.
    next: Vec<Queue>,
    generated: u64,
    levels: Vec<u64>,
    covered: Vec<u64>,
    /// The violations in the level that is being found, in its order.
    broken: Vec<Broken>,
    seen_bytes: usize,
    spilled: u64,
    resumed: u64,
    before: Duration,
}

struct Search<'a> {
    model: &'a dyn EncodedModel,
    limits: &'a Limits,
    state: SearchState,
    /// The temporary files for this level and the next one.
    spills: Option<[Spill; 2]>,
}

/// A violated property, by index, and the position of the violation.
#[derive(Clone, Copy)]
struct Broken {
    property: usize,
    /// The state that violates it, or the state before the step that does.
    id: Id,
    /// The state after the step, and the number of faults on the path.
    step: Option<(Fingerprint, u8)>,
}

impl<'a> Search<'a> {
    fn new(model: &'a dyn EncodedModel, limits: &'a Limits) -> Self {
        let state = SearchState {
            visited: Visited::default(),
            now: Queue::default(),
            next: (0..SHARDS).map(|_| Queue::default()).collect(),
            generated: 0,
            levels: Vec::new(),
            covered: vec![0; model.witnesses()],
            broken: Vec::new(),
            seen_bytes: 0,
            spilled: 0,
            resumed: 0,
            before: Duration::ZERO,
        };
        Self { model, limits, state, spills: None }
    }

    /// Returns the names of all properties: those of states, then those of steps.
    fn names(&self) -> impl Iterator<Item = &'static str> {
        self.model.state_properties().iter().chain(self.model.step_properties()).copied()
    }

    fn begin(&mut self) {
        let mut part = Part::new(self.state.covered.len());
        self.model.each_start(&mut |start| {
            part.generated += 1;
            let faults = part.cover(start.covered);
            part.add(fingerprint(start.next), None, faults, start.next);
        });
        self.add_results(vec![part.sort()]);
    }

    /// Continues with the next level. Returns `Some` at the end of the search.
    fn next_level(&mut self) -> Result<Option<End>, SearchError> {
        let SearchState { now, next, levels, broken, visited, .. } = &mut self.state;
        visited.next_level();
        for queue in next {
            now.append(queue);
        }
        let new = now.states();
        if new > 0 {
            levels.push(new as u64);
        }
        if let Some(spills) = &mut self.spills {
            spills.swap(0, 1);
            spills[1].clear()?;
        }
        Ok(if !broken.is_empty() {
            Some(End::Violated)
        } else if new == 0 {
            Some(End::Complete)
        } else if self.limits.max_depth == Some(levels.len() - 1) {
            Some(if self.has_next_level()? { End::MaxDepth } else { End::Complete })
        } else {
            None
        })
    }

    /// Computes the successors of a block of the remaining states of this level.
    fn expand_block(&mut self) -> std::io::Result<Vec<Part>> {
        let chunks = self.state.now.take(BLOCK);
        let SearchState { visited, covered, .. } = &self.state;
        let expand =
            |chunk: &frontier::Chunk| expand::expand(self.model, visited, covered.len(), chunk);
        in_parallel(self.limits.threads, &chunks, &expand).into_iter().collect()
    }

    /// Adds the results of a block.
    fn add_results(&mut self, mut parts: Vec<Part>) {
        for part in &mut parts {
            self.state.generated += part.generated;
            for (all, more) in self.state.covered.iter_mut().zip(&part.covered) {
                *all += more;
            }
            for (step, id, next, faults) in std::mem::take(&mut part.broken_steps) {
                let property = self.model.state_properties().len() + step;
                self.state.broken.push(Broken { property, id, step: Some((next, faults)) });
            }
        }
        let take = |(shard, queue): &mut (&mut Shard, &mut Queue), number: usize| {
            let mut broken = Vec::new();
            for (part, found) in parts.iter().enumerate() {
                shard.prefetch(found.of(number).map(|(fresh, _)| fresh.fingerprint));
                for (fresh, bytes) in found.of(number) {
                    let Fresh { fingerprint, parent, faults, place, .. } = *fresh;
                    let Some(id) = shard.insert(fingerprint, parent, faults) else { continue };
                    queue.push(id, bytes);
                    let add = |property| ((part, place), Broken { property, id, step: None });
                    broken.extend(indexes(self.model.check(bytes)).map(add));
                }
            }
            broken
        };
        let SearchState { visited, next, .. } = &mut self.state;
        let mut shards: Vec<_> = visited.shards.iter_mut().zip(next.iter_mut()).collect();
        let mut broken = in_parallel_mut(self.limits.threads, &mut shards, &take);
        broken.sort_by_key(|(place, _)| *place);
        self.state.broken.extend(broken.into_iter().map(|(_, broken)| broken));
        self.state.seen_bytes = self.state.seen_bytes.max(self.state.visited.bytes());
    }

    /// Returns whether there are states beyond this level, or steps from it that violate a
    /// property.
    fn has_next_level(&mut self) -> Result<bool, SearchError> {
        while self.state.now.states() > 0 {
            let is_new = |part: &Part| !part.is_empty() || !part.broken_steps.is_empty();
            if self.expand_block()?.iter().any(is_new) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Moves waiting states to the disk if the memory limit is exceeded. The model may use the
    /// remaining memory.
    fn reserve_memory(&mut self) -> Result<(), SearchError> {
        let SearchState { visited, now, next, spilled, .. } = &mut self.state;
        let waiting = now.bytes() + next.iter().map(Queue::bytes).sum::<usize>();
        let taken = visited.bytes() + waiting;
        self.model.remember_at_most(self.limits.memory.saturating_sub(taken));
        if taken <= self.limits.memory {
            return Ok(());
        }
        let [this, following] = match &mut self.spills {
            Some(spills) => spills,
            none => none.insert([Spill::new()?, Spill::new()?]),
        };
        for queue in next {
            *spilled += following.take(queue)?;
        }
        *spilled += this.take(now)?;
        Ok(())
    }

    /// Returns the path with the fewest faults for each violated property, in the order in which
    /// they were found.
    fn violations(&self) -> Vec<Violation> {
        let SearchState { visited, broken, .. } = &self.state;
        let names: Vec<_> = self.names().collect();
        let mut fewest: Vec<(&Broken, u8)> = Vec::new();
        for it in broken {
            let faults = it.step.map_or_else(|| visited.faults(it.id), |(_, faults)| faults);
            match fewest.iter_mut().find(|(known, _)| known.property == it.property) {
                Some(known) if faults < known.1 => *known = (it, faults),
                Some(_) => {}
                None => fewest.push((it, faults)),
            }
        }
        let violation = |(it, _): (&Broken, u8)| {
            let mut path = visited.path(it.id);
            path.extend(it.step.map(|(next, _)| next));
            Violation { property: names[it.property], path }
        };
        fewest.into_iter().map(violation).collect()
    }

    fn found(self, end: End) -> Found {
        let violations = self.violations();
        let SearchState { visited, generated, levels, covered, seen_bytes, .. } = self.state;
        let SearchState { spilled, resumed, before, .. } = self.state;
        let unique = visited.len() as u64;
        Found {
            unique,
            generated,
            levels,
            end,
            violations,
            covered,
            seen_bytes,
            spilled,
            resumed,
            before,
        }
    }
}

/// Calls `work` for each item on several threads. Returns the results in the order of the items.
fn in_parallel<T: Sync, R: Send>(
    threads: usize,
    items: &[T],
    work: &(dyn Fn(&T) -> R + Sync),
) -> Vec<R> {
    use std::sync::atomic::{AtomicUsize, Ordering};
    if threads == 1 || items.len() <= 1 {
        return items.iter().map(work).collect();
    }
    let taken = AtomicUsize::new(0);
    let run = || {
        let mut done = Vec::new();
        loop {
            let index = taken.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(index) else { return done };
            done.push((index, work(item)));
        }
    };
    let mut done: Vec<(usize, R)> = std::thread::scope(|scope| {
        let others: Vec<_> = (1..threads.min(items.len())).map(|_| scope.spawn(run)).collect();
        let mut done = run();
        for other in others {
            done.extend(joined(other));
        }
        done
    });
    done.sort_unstable_by_key(|(index, _)| *index);
    done.into_iter().map(|(_, result)| result).collect()
}

/// Calls `work` for each item and its index on several threads. Returns the results in any order.
fn in_parallel_mut<T: Send, R: Send>(
    threads: usize,
    items: &mut [T],
    work: &(dyn Fn(&mut T, usize) -> Vec<R> + Sync),
) -> Vec<R> {
    let left = Mutex::new(items.iter_mut().enumerate());
    let run = || {
        let mut done = Vec::new();
        loop {
            let next = left.lock().unwrap_or_else(PoisonError::into_inner).next();
            let Some((number, item)) = next else { return done };
            done.extend(work(item, number));
        }
    };
    std::thread::scope(|scope| {
        let others: Vec<_> = (1..threads).map(|_| scope.spawn(run)).collect();
        let mut done = run();
        for other in others {
            done.extend(joined(other));
        }
        done
    })
}

fn joined<R>(thread: std::thread::ScopedJoinHandle<'_, R>) -> R {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

#[cfg(test)]
mod stateright_errors;
#[cfg(test)]
mod tests;
