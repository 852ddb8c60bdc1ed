//! Decides which replicas move to which brokers, for `kraftig cluster balance`, `drain` and
//! `replicate`. [`plan`] is a pure function with these steps:
//!
//! 1. `racks`: gives each partition its number of replicas, spread over the racks.
//! 2. `counts`: evens out the numbers of replicas, with the fewest moves.
//! 3. `bytes`: exchanges large replicas for small ones, which keeps these numbers.
//! 4. `counts` again: evens out the preferred leaders, with the fewest changes.
//!
//! Steps 2 and 4 find an optimum. Step 3 is a heuristic, because its problem is NP-hard.

mod bytes;
mod counts;
mod placement;
mod racks;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use counts::Priority;
use placement::{Item, Placement};
use racks::Racks;

/// A registered broker.
#[derive(Clone, Debug)]
pub struct Broker {
    /// Its node id.
    pub id: i32,
    /// The brokers without a rack count as one rack.
    pub rack: Option<String>,
    /// Whether it runs and is not cordoned.
    pub is_usable: bool,
    /// The disk space for new replicas, if it is known.
    pub free_bytes: Option<i64>,
}

/// A partition as it is now.
#[derive(Clone, Debug)]
pub struct Partition {
    /// The ids of different brokers, the preferred leader first. An unknown broker is not usable.
    pub replicas: Vec<i32>,
    /// The size of one replica.
    pub bytes: i64,
}

/// The purpose of a plan.
///
/// A partition that changes ends on usable brokers only. Controllers refuse an assignment with a
/// cordoned broker, and one with a stopped broker does not complete.
#[derive(Clone, Debug)]
pub enum Goal {
    /// Evens out the usable brokers. A partition with a replica on another broker does not change.
    Balance,
    /// Moves all replicas off a broker. Only its partitions change.
    Drain {
        /// The id of the broker.
        broker: i32,
        /// Whether a partition may end in fewer racks than it has now.
        allows_fewer_racks: bool,
    },
    /// Changes the number of replicas of some partitions.
    Replicate {
        /// Their positions in the list of partitions.
        partitions: Range<usize>,
        /// The new number of replicas, at least 1.
        factor: usize,
    },
}

/// The new replicas of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// Its position in the list of partitions.
    pub partition: usize,
    /// The ids of the brokers, the preferred leader first.
    pub replicas: Vec<i32>,
}

/// The reason why there is no plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impossible {
    /// A partition needs more brokers than are usable.
    Brokers {
        /// Its position in the list of partitions.
        partition: usize,
        /// Its number of replicas.
        needed: usize,
        /// The number of usable brokers.
        usable: usize,
    },
    /// A partition would end in fewer racks than it has now.
    Racks {
        /// Its position in the list of partitions.
        partition: usize,
        /// The number of racks that it should keep.
        needed: usize,
        /// The number of racks with a usable broker.
        usable: usize,
    },
    /// The new replicas of a broker do not fit on its disks.
    Space {
        /// The id of the broker.
        broker: i32,
        /// The size of its new replicas.
        needed_bytes: i64,
        /// Its disk space for them.
        free_bytes: i64,
    },
}

/// Returns the changes that reach a goal, in the order of the partitions.
pub fn plan(
    brokers: &[Broker],
    partitions: &[Partition],
    goal: &Goal,
) -> Result<Vec<Change>, Impossible> {
    let problem = Problem::new(brokers, partitions, goal);
    problem.check_brokers_and_racks(brokers)?;
    let replicas = problem.place_replicas();
    problem.check_space(&replicas)?;
    let leaders = problem.place_leaders(&replicas);
    let mut changes = Vec::new();
    for ((&partition, item), leader) in problem.selected.iter().zip(&replicas).zip(leaders) {
        let before = &partitions[partition].replicas;
        let mut replicas: Vec<i32> = item.current.iter().map(|&it| problem.usable[it].id).collect();
        let leader = problem.usable[leader].id;
        let old_position = |id: i32| before.iter().position(|&it| it == id).unwrap_or(usize::MAX);
        replicas.sort_by_key(|&id| (id != leader, old_position(id)));
        if replicas != *before {
            changes.push(Change { partition, replicas });
        }
    }
    Ok(changes)
}

/// The input of a plan. From here on, a broker is its position in `usable`.
struct Problem<'a> {
    goal: &'a Goal,
    partitions: &'a [Partition],
    usable: Vec<&'a Broker>,
    /// The position of each id in `usable`.
    positions: BTreeMap<i32, usize>,
    racks: Racks,
    /// The positions of the partitions that may change.
    selected: Vec<usize>,
    /// What each broker has of the other partitions.
    fixed: Loads,
}

/// Sums for each usable broker.
struct Loads {
    replicas: Vec<i64>,
    leaders: Vec<i64>,
    bytes: Vec<i64>,
}

impl<'a> Problem<'a> {
    fn new(brokers: &'a [Broker], partitions: &'a [Partition], goal: &'a Goal) -> Self {
        let is_drained = |id: i32| matches!(goal, Goal::Drain { broker, .. } if *broker == id);
        let usable: Vec<&Broker> =
            brokers.iter().filter(|it| it.is_usable && !is_drained(it.id)).collect();
        let positions: BTreeMap<i32, usize> = usable.iter().map(|it| it.id).zip(0..).collect();
        let zeros = vec![0; usable.len()];
        let mut fixed = Loads { replicas: zeros.clone(), leaders: zeros.clone(), bytes: zeros };
        let mut selected = Vec::new();
        for (index, Partition { replicas, bytes }) in partitions.iter().enumerate() {
            let is_selected = match goal {
                Goal::Balance => replicas.iter().all(|id| positions.contains_key(id)),
                Goal::Drain { broker, .. } => replicas.contains(broker),
                Goal::Replicate { partitions, factor } => {
                    partitions.contains(&index) && replicas.len() != *factor
                }
            };
            if is_selected && !replicas.is_empty() {
                selected.push(index);
                continue;
            }
            for (rank, id) in replicas.iter().enumerate() {
                let Some(&broker) = positions.get(id) else { continue };
                fixed.replicas[broker] += 1;
                fixed.leaders[broker] += i64::from(rank == 0);
                fixed.bytes[broker] += bytes;
            }
        }
        let racks = Racks::new(&usable);
        Self { goal, partitions, usable, positions, racks, selected, fixed }
    }

    fn factor(&self, partition: usize) -> usize {
        match self.goal {
            Goal::Replicate { factor, .. } => *factor,
            Goal::Balance | Goal::Drain { .. } => self.partitions[partition].replicas.len(),
        }
    }

    /// Returns the positions of those brokers that are usable.
    fn positions_of(&self, ids: &[i32]) -> Vec<usize> {
        ids.iter().filter_map(|id| self.positions.get(id).copied()).collect()
    }

    fn check_brokers_and_racks(&self, brokers: &[Broker]) -> Result<(), Impossible> {
        let usable = self.usable.len();
        if let Some(&partition) = self.selected.iter().find(|&&it| self.factor(it) > usable) {
            return Err(Impossible::Brokers { partition, needed: self.factor(partition), usable });
        }
        if matches!(self.goal, Goal::Balance | Goal::Drain { allows_fewer_racks: true, .. }) {
            return Ok(());
        }
        let rack_of: BTreeMap<i32, Option<&str>> =
            brokers.iter().map(|it| (it.id, it.rack.as_deref())).collect();
        let usable = self.racks.count();
        for &partition in &self.selected {
            let replicas = self.partitions[partition].replicas.iter();
            let racks: BTreeSet<_> = replicas.filter_map(|id| rack_of.get(id)).collect();
            let needed = racks.len().min(self.factor(partition));
            if needed > usable {
                return Err(Impossible::Racks { partition, needed, usable });
            }
        }
        Ok(())
    }

    /// Returns the replicas of each selected partition.
    fn place_replicas(&self) -> Vec<Item> {
        let originals: Vec<Vec<usize>> = (self.selected.iter())
            .map(|&partition| self.positions_of(&self.partitions[partition].replicas))
            .collect();
        let mut loads = self.fixed.replicas.clone();
        for &broker in originals.iter().flatten() {
            loads[broker] += 1;
        }
        let mut items = Vec::new();
        for (&partition, original) in self.selected.iter().zip(originals) {
            let current = self.racks.spread(&original, self.factor(partition), &mut loads);
            items.push(Item { original, current, allowed: None });
        }
        let priority = match self.goal {
            Goal::Balance => Priority::Evenness,
            Goal::Drain { .. } | Goal::Replicate { .. } => Priority::FewestMoves,
        };
        let mut placement = Placement::new(&self.racks, items, &self.fixed.replicas);
        counts::even_out(&mut placement, priority);
        let sizes: Vec<i64> = self.selected.iter().map(|&it| self.partitions[it].bytes).collect();
        bytes::even_out(&mut placement, &sizes, &self.fixed.bytes, priority);
        placement.into_items()
    }

    /// The space of the replicas that leave a broker does not count: they may be deleted last.
    fn check_space(&self, replicas: &[Item]) -> Result<(), Impossible> {
        let mut needed = vec![0; self.usable.len()];
        for (&partition, item) in self.selected.iter().zip(replicas) {
            for &broker in item.current.iter().filter(|it| !item.original.contains(it)) {
                needed[broker] += self.partitions[partition].bytes;
            }
        }
        for (broker, needed_bytes) in self.usable.iter().zip(needed) {
            if let Some(free_bytes) = broker.free_bytes.filter(|&free| free < needed_bytes) {
                return Err(Impossible::Space { broker: broker.id, needed_bytes, free_bytes });
            }
        }
        Ok(())
    }

    /// Returns the preferred leader of each selected partition. It is placed like a single replica
    /// that only the brokers of the partition may have.
    fn place_leaders(&self, replicas: &[Item]) -> Vec<usize> {
        let mut items = Vec::new();
        for (&partition, Item { current: allowed, .. }) in self.selected.iter().zip(replicas) {
            let original = self.positions_of(&self.partitions[partition].replicas[..1]);
            let leader = original.iter().find(|it| allowed.contains(it)).unwrap_or(&allowed[0]);
            let current = vec![*leader];
            items.push(Item { original, current, allowed: Some(allowed.clone()) });
        }
        let mut placement = Placement::new(&self.racks, items, &self.fixed.leaders);
        counts::even_out(&mut placement, Priority::Evenness);
        placement.into_items().iter().map(|item| item.current[0]).collect()
    }
}
