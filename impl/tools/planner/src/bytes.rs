//! Evens out the bytes of the brokers: a fuller one exchanges a large replica for a small one.
//!
//! Whether a further exchange is made depends only on the placement, and not on the way to it.
//! A second plan therefore finds none. Each exchange lowers the sum of the squares of the brokers'
//! bytes, so the exchanges end.

use crate::counts::Priority;
use crate::placement::{COSTS, Placement};

/// Two brokers are even if they differ by at most this share of the average, or by
/// [`MIN_TOLERANCE_BYTES`]. Sizes change all the time, and that must not cause moves.
const TOLERANCE_PERCENT: i64 = 10;
const MIN_TOLERANCE_BYTES: i64 = 64 << 20;
/// An exchange must reduce a difference by this share of the bytes that it copies, and by
/// [`MIN_GAIN_BYTES`].
const MIN_GAIN_PERCENT: i64 = 20;
const MIN_GAIN_BYTES: i64 = 1 << 20;
/// Maximum number of brokers with which one broker tries to exchange. All pairs would be too slow.
const MAX_PARTNERS: usize = 3;
/// Number of rounds that only change which replicas move. Further rounds gain little.
const FREE_ROUNDS: usize = 2;

/// `sizes` has the size of each item, and `fixed` the further bytes of each broker.
pub(crate) fn even_out(
    placement: &mut Placement<'_>,
    sizes: &[i64],
    fixed: &[i64],
    priority: Priority,
) {
    let of_broker = |it: usize| fixed[it] + placement.held(it).map(|item| sizes[item]).sum::<i64>();
    let totals: Vec<i64> = (0..fixed.len()).map(of_broker).collect();
    let average = totals.iter().sum::<i64>() / totals.len().max(1) as i64;
    let tolerance = (average / 100 * TOLERANCE_PERCENT).max(MIN_TOLERANCE_BYTES);
    let mut exchanges = Exchanges { placement, sizes, totals, tolerance, max_cost: 0 };
    for _ in 0..FREE_ROUNDS {
        exchanges.round();
    }
    if priority == Priority::Evenness {
        exchanges.max_cost = 2;
        while exchanges.round() {}
    }
}

struct Exchanges<'a, 'b> {
    placement: &'a mut Placement<'b>,
    sizes: &'a [i64],
    /// The bytes of each broker.
    totals: Vec<i64>,
    tolerance: i64,
    /// Maximum number of moves that an exchange may add to the plan.
    max_cost: i64,
}

/// A replica that can move to the other broker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Offer {
    factor: usize,
    cost: i64,
    bytes: i64,
    item: usize,
}

impl Exchanges<'_, '_> {
    /// Lets each broker exchange with an emptier one. Returns whether any has.
    fn round(&mut self) -> bool {
        let mut has_changed = false;
        for fuller in self.emptiest_first().into_iter().rev() {
            let is_partner = |&other: &usize| {
                let there = self.placement.lowest_cost(fuller, other);
                let back = self.placement.lowest_cost(other, fuller);
                self.totals[fuller] - self.totals[other] > self.tolerance
                    && there.zip(back).is_some_and(|(there, back)| there + back <= self.max_cost)
            };
            let mut partners = self.emptiest_first();
            partners.retain(is_partner);
            partners.truncate(MAX_PARTNERS);
            has_changed |= partners.into_iter().any(|emptier| self.exchange(fuller, emptier));
        }
        has_changed
    }

    fn emptiest_first(&self) -> Vec<usize> {
        let mut brokers: Vec<usize> = (0..self.totals.len()).collect();
        brokers.sort_by_key(|&it| self.totals[it]);
        brokers
    }

    fn offers(&self, from: usize, to: usize) -> Vec<Offer> {
        let max_cost = self.max_cost - self.placement.lowest_cost(to, from).unwrap_or_default();
        let offer = |item: usize| {
            let cost = self.placement.cost(item, from, to).filter(|&cost| cost <= max_cost)?;
            Some(Offer { factor: self.placement.factor(item), cost, bytes: self.sizes[item], item })
        };
        self.placement.held(from).filter_map(offer).collect()
    }

    /// Exchanges replicas until two brokers are well within the tolerance, the largest first.
    /// Returns whether there was an exchange.
    fn exchange(&mut self, fuller: usize, emptier: usize) -> bool {
        let (mut large, mut small) = (self.offers(fuller, emptier), self.offers(emptier, fuller));
        large.sort_unstable_by_key(|it| (-it.bytes, it.item));
        small.sort_unstable();
        let mut has_changed = false;
        for given in large {
            let difference = self.totals[fuller] - self.totals[emptier];
            if difference <= self.tolerance / 2 {
                break;
            }
            let Some(position) = self.counterpart(given, &small, difference) else { continue };
            let received = small.remove(position);
            self.placement.move_item(given.item, fuller, emptier);
            self.placement.move_item(received.item, emptier, fuller);
            self.totals[fuller] -= given.bytes - received.bytes;
            self.totals[emptier] += given.bytes - received.bytes;
            has_changed = true;
        }
        has_changed
    }

    /// Returns the position of the best of the sorted offers in return for a replica. It has the
    /// same replication factor, so that both brokers can lead as many partitions as before.
    fn counterpart(&self, given: Offer, offers: &[Offer], difference: i64) -> Option<usize> {
        let gain = |it: &Offer| difference - (difference - 2 * (given.bytes - it.bytes)).abs();
        let is_worthwhile = |it: &Offer| {
            gain(it) >= ((given.bytes + it.bytes) / 100 * MIN_GAIN_PERCENT).max(MIN_GAIN_BYTES)
        };
        let mut costs = COSTS.into_iter().filter(|cost| given.cost + cost <= self.max_cost);
        costs.find_map(|cost| {
            let ideal = Offer { cost, bytes: given.bytes - difference / 2, item: 0, ..given };
            let next = offers.partition_point(|it| *it < ideal);
            let neighbours = next.saturating_sub(1)..offers.len().min(next + 1);
            let fits =
                |it: &Offer| (it.factor, it.cost) == (given.factor, cost) && is_worthwhile(it);
            neighbours.filter(|&it| fits(&offers[it])).max_by_key(|&it| gain(&offers[it]))
        })
    }
}
