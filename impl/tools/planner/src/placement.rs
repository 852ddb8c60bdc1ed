//! A placement that is being improved, with an index of the moves that are possible in it.

use std::collections::VecDeque;

use crate::racks::Racks;

/// The costs of a move: by how much it changes the number of replicas that the plan copies. A move
/// of a new replica costs 0, or -1 if it returns to an original broker.
pub(crate) const COSTS: [i64; 3] = [-1, 0, 1];

/// The replicas of a partition, or its preferred leader.
pub(crate) struct Item {
    /// The brokers before the plan.
    pub(crate) original: Vec<usize>,
    /// The brokers in the plan. They follow the rule for racks.
    pub(crate) current: Vec<usize>,
    /// The brokers that may have it. `None` stands for all.
    pub(crate) allowed: Option<Vec<usize>>,
}

impl Item {
    /// Returns the position of a move's cost in [`COSTS`].
    fn cost_class(&self, from: usize, to: usize) -> usize {
        usize::from(self.original.contains(&from)) + usize::from(!self.original.contains(&to))
    }
}

pub(crate) struct Placement<'a> {
    racks: &'a Racks,
    items: Vec<Item>,
    /// The number of items of each broker, including those that cannot move.
    loads: Vec<i64>,
    /// The items that each broker can give away, in the order in which they are tried.
    held: Vec<VecDeque<usize>>,
    /// For each pair of brokers and each cost, the number of items that can move.
    movable: Vec<[i32; 3]>,
}

impl<'a> Placement<'a> {
    /// `fixed` has the number of further items of each broker.
    pub(crate) fn new(racks: &'a Racks, items: Vec<Item>, fixed: &[i64]) -> Self {
        let mut loads = fixed.to_vec();
        let mut held = vec![VecDeque::new(); fixed.len()];
        for (index, item) in items.iter().enumerate() {
            for &broker in &item.current {
                loads[broker] += 1;
                held[broker].push_back(index);
            }
        }
        for (broker, held) in held.iter_mut().enumerate() {
            // In the order of the list, a new broker would receive only the first topics.
            held.make_contiguous().sort_unstable_by_key(|&item| scatter(item + broker));
        }
        let movable = vec![[0; 3]; fixed.len() * fixed.len()];
        let mut placement = Self { racks, items, loads, held, movable };
        for item in 0..placement.items.len() {
            placement.count_moves(item, 1);
        }
        placement
    }

    pub(crate) fn into_items(self) -> Vec<Item> {
        self.items
    }

    pub(crate) fn loads(&self) -> &[i64] {
        &self.loads
    }

    pub(crate) fn held(&self, broker: usize) -> impl Iterator<Item = usize> {
        self.held[broker].iter().copied()
    }

    pub(crate) fn factor(&self, item: usize) -> usize {
        self.items[item].current.len()
    }

    /// Returns the cost of moving an item off one of its brokers, if the move is possible.
    pub(crate) fn cost(&self, item: usize, from: usize, to: usize) -> Option<i64> {
        let item = &self.items[item];
        let is_possible = !item.current.contains(&to)
            && item.allowed.as_ref().is_none_or(|allowed| allowed.contains(&to))
            && self.racks.allows(&item.current, from, to);
        is_possible.then(|| COSTS[item.cost_class(from, to)])
    }

    /// Returns the lowest cost of a move between two brokers, if any is possible.
    pub(crate) fn lowest_cost(&self, from: usize, to: usize) -> Option<i64> {
        let movable = &self.movable[from * self.loads.len() + to];
        movable.iter().position(|&count| count > 0).map(|class| COSTS[class])
    }

    /// Returns an item whose move has the lowest cost. The next search begins at this item.
    pub(crate) fn cheapest(&mut self, from: usize, to: usize) -> Option<usize> {
        let lowest = self.lowest_cost(from, to)?;
        let position = self.held(from).position(|it| self.cost(it, from, to) == Some(lowest))?;
        self.held[from].rotate_left(position);
        self.held[from].front().copied()
    }

    pub(crate) fn move_item(&mut self, item: usize, from: usize, to: usize) {
        debug_assert!(self.cost(item, from, to).is_some());
        self.count_moves(item, -1);
        for broker in self.items[item].current.iter_mut().filter(|it| **it == from) {
            *broker = to;
        }
        self.count_moves(item, 1);
        if let Some(position) = self.held[from].iter().position(|&it| it == item) {
            self.held[from].remove(position);
        }
        self.held[to].push_back(item);
        self.loads[from] -= 1;
        self.loads[to] += 1;
    }

    /// Adds `change` to the index for each move that is possible for an item.
    fn count_moves(&mut self, item: usize, change: i32) {
        let (item, brokers, racks) = (&self.items[item], self.loads.len(), self.racks);
        for &from in &item.current {
            let row = &mut self.movable[from * brokers..][..brokers];
            let allows = |to: &usize| racks.allows(&item.current, from, *to);
            if item.allowed.is_none() {
                // Most of a plan's time is spent here. So every broker is first counted as one
                // that never had the item, and the few others are corrected.
                let class = usize::from(item.original.contains(&from)) + 1;
                for &to in racks.members().filter(|rack| allows(&rack[0])).flatten() {
                    row[to][class] += change;
                }
                let left = item.original.iter().filter(|it| !item.current.contains(it));
                for to in left.chain(&item.current).copied().filter(allows) {
                    row[to][class] -= change;
                }
            }
            for to in item.allowed.as_ref().unwrap_or(&item.original).iter().copied().filter(allows)
            {
                if !item.current.contains(&to) {
                    row[to][item.cost_class(from, to)] += change;
                }
            }
        }
    }
}

/// Fibonacci hashing: consecutive numbers get results that are far apart.
fn scatter(number: usize) -> u64 {
    (number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
