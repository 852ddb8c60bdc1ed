//! Sets and permutations of brokers.

use crate::types::NodeId;

/// Maximum number of brokers.
pub(super) const MAX_BROKERS: usize = 5;

/// Maximum number of brokers in the models that store replicas with their logs.
pub(super) const BROKERS: usize = 3;

/// A set of brokers, a bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Set(pub(super) u8);

impl Set {
    pub(super) const NONE: Self = Self(0);
    pub(super) const ALL: Self = Self((1 << MAX_BROKERS) - 1);

    pub(super) fn first(brokers: u8) -> Self {
        Self((1 << brokers) - 1)
    }

    pub(super) fn of(id: u8) -> Self {
        Self(1 << id)
    }

    pub(super) fn contains(self, id: u8) -> bool {
        self.0 >> id & 1 == 1
    }

    pub(super) fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(super) fn len(self) -> u8 {
        self.0.count_ones() as u8
    }

    pub(super) fn iter(self) -> impl Iterator<Item = u8> {
        (0..MAX_BROKERS as u8).filter(move |id| self.contains(*id))
    }

    /// The members that satisfy `predicate`.
    pub(super) fn filter(self, predicate: impl Fn(u8) -> bool) -> Self {
        self.iter().filter(|id| predicate(*id)).fold(Self::NONE, |all, id| all.with(Self::of(id)))
    }

    /// All subsets.
    pub(super) fn subsets(self) -> impl Iterator<Item = Self> {
        (0..=self.0).filter(move |some| some & !self.0 == 0).map(Self)
    }

    pub(super) fn ids(self) -> Vec<NodeId> {
        self.iter().map(node).collect()
    }

    pub(super) fn text(self) -> String {
        self.iter().map(|id| (id + 1).to_string()).collect::<Vec<_>>().join("+")
    }
}

/// Whether a partition keeps its leader while that broker is down after a clean stop, because it
/// has no other replica.
pub(super) fn waits_for_leader(leader: Option<u8>, replicas: Set) -> bool {
    leader.is_some_and(|leader| Set::of(leader) == replicas)
}

impl FromIterator<NodeId> for Set {
    fn from_iter<T: IntoIterator<Item = NodeId>>(ids: T) -> Self {
        ids.into_iter().fold(Self::NONE, |all, id| all.with(Self::of(number(id))))
    }
}

pub(super) fn node(id: u8) -> NodeId {
    NodeId(id.into())
}

pub(super) fn number(id: NodeId) -> u8 {
    id.0 as u8
}

/// A permutation of the brokers: the new name of each.
pub(super) type Names = [u8; MAX_BROKERS];

/// A value that contains names of brokers.
pub(super) trait Renamed: Copy {
    fn renamed(self, names: Names) -> Self;
}

impl Renamed for Set {
    fn renamed(self, names: Names) -> Self {
        self.iter().fold(Self::NONE, |all, id| all.with(Self::of(names[usize::from(id)])))
    }
}

impl Renamed for Option<u8> {
    fn renamed(self, names: Names) -> Self {
        self.map(|id| names[usize::from(id)])
    }
}

/// Moves each broker's value to its new index.
pub(super) fn moved<T: Copy, const N: usize>(each: [T; N], names: Names) -> [T; N] {
    let mut moved = each;
    for (value, name) in each.into_iter().zip(names) {
        moved[usize::from(name)] = value;
    }
    moved
}
