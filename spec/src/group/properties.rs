//! Safety properties of groups, their logs and members.

use std::collections::BTreeSet;

use super::state::{Group, Kind};
#[cfg(feature = "model")]
use super::{classic::Phase, event::Caller};

/// The state of a member that the properties refer to. Partitions are bits.
#[derive(Clone, Copy, Debug)]
pub struct MemberView {
    /// Whether the group has a member with this id.
    pub is_member: bool,
    /// The partitions that the member reads.
    pub reads: u64,
    /// The generation or member epoch of that assignment.
    pub since: i32,
    /// Whether a delayed request, which the client has abandoned, has joined in the member's name. The group may then assume that the
    /// member has revoked its partitions.
    pub is_spoken_for: bool,
}

/// A property of a state or of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Property {
    /// No partition has two owners in one generation.
    OneOwner,
    /// A member reads a partition only after the previous owner has revoked it or was removed.
    GivenUpFirst,
    /// Requests of removed members or of other generations change nothing and commit nothing.
    PastChangesNothing,
    /// After an offset commit is acknowledged, the log contains that offset or a later one.
    CommitsStay,
    /// The log contains the whole group: its members, their assignments and the committed offsets.
    LogIsGroup,
    /// Each request gets exactly one response.
    AnsweredOnce,
}

impl Property {
    /// All properties, in the order of reports.
    pub const ALL: [Self; 6] = [
        Self::OneOwner,
        Self::GivenUpFirst,
        Self::PastChangesNothing,
        Self::CommitsStay,
        Self::LogIsGroup,
        Self::AnsweredOnce,
    ];

    /// The property's name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::OneOwner => "OneOwner",
            Self::GivenUpFirst => "GivenUpFirst",
            Self::PastChangesNothing => "PastChangesNothing",
            Self::CommitsStay => "CommitsStay",
            Self::LogIsGroup => "LogIsGroup",
            Self::AnsweredOnce => "AnsweredOnce",
        }
    }

    /// The property as a sentence.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::OneOwner => "A partition has at most one owner in a generation.",
            Self::GivenUpFirst => {
                "A member reads a partition only after the previous owner revoked it or was removed."
            }
            Self::PastChangesNothing => {
                "A request from a removed member or from another generation changes nothing."
            }
            Self::CommitsStay => {
                "After an offset commit is acknowledged, the log contains that offset or a later one."
            }
            Self::LogIsGroup => "The log contains everything that the next coordinator needs.",
            Self::AnsweredOnce => "Each request gets exactly one response.",
        }
    }

    /// The property's bit in [`Violations`].
    pub const fn bit(self) -> Violations {
        1 << self as u8
    }
}

/// A set of violated properties, one bit each.
pub type Violations = u8;

/// Checks the assignments of members against each other.
pub fn owners(members: &[MemberView]) -> Violations {
    let mut found = 0;
    for (at, one) in members.iter().enumerate() {
        for other in members[at + 1..].iter().filter(|other| one.reads & other.reads != 0) {
            if one.since == other.since {
                found |= Property::OneOwner.bit();
            }
            let counts = |it: &MemberView| it.is_member && !it.is_spoken_for;
            if counts(one) && counts(other) {
                found |= Property::GivenUpFirst.bit();
            }
        }
    }
    found
}

/// Returns the group's generation or epoch, or 0 if it has none.
pub fn generation(group: &Group) -> i32 {
    match &group.kind {
        Kind::Classic(classic) => classic.generation,
        Kind::Consumer(consumer) => consumer.epoch,
        Kind::None | Kind::Other(_) => 0,
    }
}

/// Returns the callers of pending requests. They have no meaning to the group.
#[cfg(feature = "model")]
pub(crate) fn callers_mut(group: &mut Group) -> impl Iterator<Item = &mut Caller> {
    let classic = match &mut group.kind {
        Kind::Classic(classic) => Some(classic),
        _ => None,
    };
    let members = classic.into_iter().flat_map(|classic| classic.members.values_mut());
    members.filter_map(|member| match &mut member.phase {
        Phase::Joins { caller, .. } | Phase::Syncs(caller) => Some(caller),
        Phase::Idle | Phase::MustSync => None,
    })
}

/// Whether replaying the log yields the group. A classic rebalance is in no record, so the replayed group is the last complete
/// generation.
pub fn log_is_group(group: &Group, log: &Group) -> bool {
    if group.offsets != log.offsets {
        return false;
    }
    match (&group.kind, &log.kind) {
        (Kind::Consumer(group), Kind::Consumer(log)) => {
            (group.epoch, group.target_epoch, &group.members, &group.targets)
                == (log.epoch, log.target_epoch, &log.members, &log.targets)
        }
        (Kind::Classic(_), Kind::Classic(_)) => {
            let (Some(group), Some(log)) = (group.describe_classic(), log.describe_classic())
            else {
                return false;
            };
            let members = |it: &super::Description| {
                let members = it.members.iter();
                let about =
                    members.map(|it| (it.id.clone(), it.instance.clone(), it.assignment.clone()));
                about.collect::<BTreeSet<_>>()
            };
            !matches!(group.state, "Stable" | "Empty") || members(&group) == members(&log)
        }
        (group, log) => group == log,
    }
}
