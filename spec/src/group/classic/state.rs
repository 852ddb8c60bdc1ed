//! The state of a classic group, and the checks of its members and their protocols.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use bytes::Bytes;
use kraftig_mutable::mutable;

use crate::group::{
    Caller, Client, Commit, EmbeddedProtocol, Error, Leave, MemberId, Protocol, Sync, Text,
};
use crate::trace::{Digest, Digester, digest_fields};

/// The protocol type of consumers. Kafka Connect and other applications have their own.
pub(in crate::group) const CONSUMER: &str = "consumer";

/// The state of a classic group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Classic {
    pub(super) state: State,
    pub(in crate::group) generation: i32,
    /// The start of the generation in milliseconds since 1970, or -1 if unknown.
    pub(super) since: i64,
    /// The protocol type of the members, or of the last ones.
    pub(super) protocol_type: Option<Text>,
    /// The protocol that the generation has selected.
    pub(in crate::group) protocol: Option<Text>,
    pub(super) leader: Option<MemberId>,
    pub(in crate::group) members: BTreeMap<MemberId, Member>,
    /// Member ids that the coordinator has assigned and whose clients have not joined yet
    /// (KIP-394).
    pub(super) pending: BTreeSet<MemberId>,
}

digest_fields!(Classic:
    state, generation, since, protocol_type, protocol, leader, members; except pending);

/// The state of a group in its rebalance. Kafka's state `Dead` corresponds to a group that does not
/// exist.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum State {
    /// The group has no members.
    #[default]
    Empty,
    /// Waits for members to join. `Some` if the group had none before.
    PreparingRebalance(Option<FirstRebalance>),
    /// All members have joined. Waits for the leader's assignment.
    CompletingRebalance,
    /// The generation is complete. Members have their assignment or can request it.
    Stable,
}

impl Digest for State {
    fn add_to(&self, digester: &mut Digester) {
        match self {
            Self::Empty => digester.variant(0),
            Self::PreparingRebalance(_) => digester.variant(1),
            Self::CompletingRebalance => digester.variant(2),
            Self::Stable => digester.variant(3),
        };
    }
}

/// The delayed first rebalance of a group without members (`group.initial.rebalance.delay.ms`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FirstRebalance {
    /// Maximum further delay.
    pub(super) remaining_ms: i32,
    /// Whether a member has joined during the current delay, which then is extended.
    pub(super) has_grown: bool,
}

/// A member of a classic group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::group) struct Member {
    pub(in crate::group) instance: Option<Text>,
    pub(in crate::group) client: Client,
    pub(in crate::group) session_ms: i32,
    pub(in crate::group) rebalance_ms: i32,
    /// The protocols in order of preference. After a replay, only the selected one is known.
    pub(in crate::group) protocols: Vec<Protocol>,
    /// The member's assignment, as the leader encoded it. During a rebalance, this is the previous
    /// one.
    pub(in crate::group) assignment: Bytes,
    pub(in crate::group) phase: Phase,
}

digest_fields!(Member:
    instance, client, session_ms, rebalance_ms, protocols, assignment; except phase);

/// The member's pending request, or the one that it has to send next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::group) enum Phase {
    /// No request is pending. In `PreparingRebalance`, the member still has to rejoin.
    #[default]
    Idle,
    /// `JoinGroup` is pending until the next generation.
    Joins {
        /// The pending request.
        caller: Caller,
        /// Whether the member was in no generation yet. The client may not even know its id.
        is_new: bool,
    },
    /// The member is in the generation and has to send `SyncGroup`.
    MustSync,
    /// `SyncGroup` is pending until the leader has assigned.
    Syncs(Caller),
}

impl Member {
    pub(in crate::group) fn metadata(&self, protocol: &str) -> Option<&Bytes> {
        self.protocols.iter().find(|known| *known.name == *protocol).map(|known| &known.metadata)
    }

    pub(super) fn has_joined(&self) -> bool {
        matches!(self.phase, Phase::Joins { .. })
    }
}

#[mutable]
impl Classic {
    /// Creates the group from the members of a consumer group. Returns `None` if they have no
    /// protocol in common. It has no leader until its next generation: that is how its record shows
    /// a later coordinator that the rebalance is still due.
    pub(in crate::group) fn of_consumers(
        epoch: i32,
        now: i64,
        members: BTreeMap<MemberId, Member>,
    ) -> Option<Self> {
        let mut group = Self {
            state: State::Stable,
            generation: epoch,
            since: now,
            protocol_type: Some(CONSUMER.into()),
            protocol: None,
            leader: None,
            members,
            pending: BTreeSet::new(),
        };
        group.protocol = Some(group.choose_protocol()?);
        Some(group)
    }

    /// Whether the group has no members and no rebalance in progress.
    pub(in crate::group) fn is_empty(&self) -> bool {
        self.state == State::Empty
    }

    /// Whether the group [was a consumer group](Self::of_consumers), and has had no generation
    /// since. Members may not know their assignments, and some partitions may be in none.
    pub(in crate::group) fn is_downgraded(&self) -> bool {
        self.leader.is_none() && !self.members.is_empty()
    }

    /// Whether the generation is complete.
    pub(in crate::group) fn is_stable(&self) -> bool {
        self.state == State::Stable
    }

    /// Whether this is the leader's request that completes the generation.
    pub(in crate::group) fn is_assigned_by(&self, sync: &Sync) -> bool {
        !self.is_stable() && self.leader.as_ref() == Some(&sync.member)
    }

    /// Whether members certainly remain after this request.
    pub(in crate::group) fn outlasts(&self, leave: &Leave) -> bool {
        self.members.len() > leave.members.len()
    }

    /// Returns the time since when the group has had no members. Returns `None` if it has members,
    /// or the time is unknown.
    pub(in crate::group) fn empty_since(&self) -> Option<i64> {
        (self.is_empty() && self.since >= 0).then_some(self.since)
    }

    /// Whether the group ever had members. Otherwise it consists of committed offsets only.
    pub(in crate::group) fn had_members(&self) -> bool {
        self.protocol_type.is_some()
    }

    /// Whether the members are consumers, which subscribe to topics.
    pub(in crate::group) fn has_consumers(&self) -> bool {
        self.protocol_type.as_deref() == Some(CONSUMER)
    }

    /// Returns the topics that the members have subscribed to, or `None` if they are unknown.
    pub(in crate::group) fn topics(
        &self,
        embedded: &dyn EmbeddedProtocol,
    ) -> Option<BTreeSet<Text>> {
        if !self.has_consumers() {
            return None;
        }
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            let metadata = member.metadata(self.protocol.as_deref()?)?;
            topics.extend(embedded.topics(metadata)?);
        }
        Some(topics)
    }

    /// Validates a commit of offsets. The rules are less strict for commits in a transaction.
    pub(in crate::group) fn may_commit(
        &self,
        commit: &Commit,
        in_transaction: bool,
    ) -> Result<(), Error> {
        let is_outsider = commit.epoch < 0 && commit.member.is_empty() && commit.instance.is_none();
        if commit.epoch < 0 && self.is_empty() || is_outsider && in_transaction {
            return Ok(());
        }
        self.check(&commit.member, commit.instance.as_ref())?;
        if commit.epoch != self.generation {
            return Err(Error::IllegalGeneration);
        }
        if self.state == State::CompletingRebalance && !in_transaction {
            // The member has joined the generation but has no assignment yet. The offsets belong to
            // its previous one.
            return Err(Error::RebalanceInProgress);
        }
        Ok(())
    }

    /// Checks that the member exists, and that it is the current one with its `group.instance.id`
    /// (KIP-345).
    pub(super) fn check(&self, member: &MemberId, instance: Option<&Text>) -> Result<(), Error> {
        self.check_instance(member, instance, |instance| self.static_member(instance).is_some())
    }

    /// Like [`Self::check`], for callers with an index of the static members.
    pub(super) fn check_instance(
        &self,
        member: &MemberId,
        instance: Option<&Text>,
        is_taken: impl FnOnce(&Text) -> bool,
    ) -> Result<(), Error> {
        match (self.members.get(member), instance) {
            (Some(_), None) => Ok(()),
            (Some(known), Some(_)) if known.instance.as_ref() == instance => Ok(()),
            (_, Some(instance)) if is_taken(instance) => Err(Error::FencedInstanceId),
            _ => Err(Error::UnknownMemberId),
        }
    }

    pub(super) fn static_member(&self, instance: &Text) -> Option<&MemberId> {
        let of_instance = |member: &Member| member.instance.as_ref() == Some(instance);
        self.members.iter().find(|(_, member)| of_instance(member)).map(|(id, _)| id)
    }

    /// Returns the longest rebalance timeout of the members.
    pub(super) fn rebalance_ms(&self) -> i32 {
        self.members.values().map(|member| member.rebalance_ms).max().unwrap_or(0)
    }

    /// Whether all members and all clients with a pending member id have joined.
    pub(super) fn all_joined(&self) -> bool {
        self.pending.is_empty() && self.members.values().all(Member::has_joined)
    }

    pub(super) fn supports(&self, protocol_type: &str, protocols: &[Protocol]) -> bool {
        if self.is_empty() {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        self.protocol_type.as_deref() == Some(protocol_type)
            && !self.known_to_all(protocols).is_empty()
    }

    /// Like [`Self::supports`]. A member that still supports its former protocols is not compared
    /// with all others, as all members of a large group rejoin at once.
    pub(super) fn supports_member(
        &self,
        id: &MemberId,
        protocol_type: &str,
        protocols: &[Protocol],
    ) -> bool {
        let supports_former = self.members.get(id).is_some_and(|member| {
            let names: HashSet<&Text> = protocols.iter().map(|protocol| &protocol.name).collect();
            member.protocols.iter().all(|before| names.contains(&before.name))
        });
        supports_former && self.protocol_type.as_deref() == Some(protocol_type)
            || self.supports(protocol_type, protocols)
    }

    fn known_to_all<'a>(&self, protocols: &'a [Protocol]) -> Vec<&'a Text> {
        known_to_all(protocols, self.members.values().map(|member| &member.protocols[..]))
    }

    /// Selects the protocol with the most votes. Each member votes for its preferred one among
    /// those that all support.
    pub(super) fn choose_protocol(&self) -> Option<Text> {
        let known = &self.members.values().next()?.protocols;
        let candidates: HashSet<&Text> = self.known_to_all(known).into_iter().collect();
        let mut votes: BTreeMap<&Text, usize> = BTreeMap::new();
        for member in self.members.values() {
            let mut names = member.protocols.iter().map(|protocol| &protocol.name);
            if let Some(name) = names.find(|name| candidates.contains(name)) {
                *votes.entry(name).or_default() += 1;
            }
        }
        let most = votes.values().max()?;
        votes.iter().find(|(_, count)| *count == most).map(|(name, _)| (*name).clone())
    }
}

/// Returns the protocols that all `others` support too. Each name is read once, as a request may
/// contain a hundred thousand.
pub(in crate::group) fn known_to_all<'a, 'b>(
    protocols: &'a [Protocol],
    others: impl Iterator<Item = &'b [Protocol]>,
) -> Vec<&'a Text> {
    let names = protocols.iter().map(|protocol| &protocol.name);
    let mut known_by: HashMap<&Text, usize> = names.clone().map(|name| (name, 0)).collect();
    let mut count = 0;
    for other in others {
        for protocol in other {
            // Duplicate names count once.
            if let Some(by) = known_by.get_mut(&protocol.name)
                && *by == count
            {
                *by += 1;
            }
        }
        count += 1;
    }
    names.filter(|name| known_by.get(name) == Some(&count)).collect()
}
