//! The members of a group: their epochs, their partitions, and when they may be removed.
//!
//! An *epoch* is a member epoch or a classic generation. A generation counts only from its
//! `SyncGroup` responses on: until then it is not in the log, and the next coordinator may repeat
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kraftig_client::GroupProtocol;
use kraftig_wire::Str;

use super::super::Rule;
use super::Partition;
use super::view::{Evidence, RequestId, View};
use crate::cluster::anomaly::Anomaly;

/// Coordinators round their clocks, and the hosts of a step have different times.
const CLOCK_ERROR: Duration = Duration::from_millis(20);

pub type Partitions = BTreeSet<Partition>;

/// The member that a request names.
#[derive(Clone, Debug)]
pub struct Identity {
    pub id: Str,
    pub instance: Option<Str>,
}

impl Identity {
    /// Returns whether they have the same id, or one may replace the other.
    fn overlaps(&self, other: &Self) -> bool {
        self.id == other.id || self.instance.is_some() && self.instance == other.instance
    }
}

/// A request with which a member gives up partitions.
#[derive(Debug)]
pub struct Release {
    pub member: Identity,
    /// The partitions that it keeps. `None` if it joins or leaves, and so starts again.
    pub kept: Option<Partitions>,
}

/// What a member has received since it last joined or left.
#[derive(Debug, Default)]
struct Membership {
    /// The highest epoch.
    epoch: Option<(i32, Evidence)>,
    /// Its partitions, with the responses that have assigned them.
    owned: BTreeMap<Partition, Evidence>,
    /// The response that has assigned one of them to another member.
    displaced: Option<(Partition, Evidence)>,
    /// The time before which no coordinator may remove it, and the heartbeat that shows this.
    safe_until: Option<(Duration, Evidence)>,
    /// When it has sent its last classic heartbeat, if all of them were in time.
    last_heartbeat: Duration,
}

#[derive(Debug)]
struct Member {
    identity: Identity,
    /// The time of its last request to join or leave, or of the last response to one.
    restarted: Duration,
    membership: Membership,
    /// Each epoch and partition that it has ever received.
    received: BTreeSet<(i32, Partition)>,
}

/// The history of the members of a group.
#[derive(Debug)]
pub struct Members {
    group: Str,
    /// The session timeout of all members. No rebalance timeout is shorter.
    session: Duration,
    by_id: BTreeMap<Str, Member>,
    /// Requests without a response. A coordinator may still receive them.
    pending: BTreeMap<RequestId, Release>,
    /// A streams group counts as one of the consumer protocol.
    protocols: Vec<GroupProtocol>,
    /// Whether it is a streams group.
    has_tasks: bool,
    /// When the group got its first offset. Until then, it is deleted whenever it is empty.
    has_offsets_since: Option<Duration>,
    /// The owner of each partition in each epoch, and the first response that shows it.
    owners: BTreeMap<(i32, Partition), (Identity, Evidence)>,
    /// The first response with each epoch.
    epochs: BTreeMap<i32, Evidence>,
}

impl Members {
    pub fn new(group: Str, session: Duration) -> Self {
        Self {
            group,
            session,
            by_id: BTreeMap::new(),
            pending: BTreeMap::new(),
            protocols: Vec::new(),
            has_tasks: false,
            has_offsets_since: None,
            owners: BTreeMap::new(),
            epochs: BTreeMap::new(),
        }
    }

    pub fn uses(&mut self, protocol: GroupProtocol) {
        if !self.protocols.contains(&protocol) {
            self.protocols.push(protocol);
        }
    }

    pub fn uses_tasks(&mut self) {
        self.has_tasks = true;
    }

    /// Notes a request that gives up partitions.
    pub fn release_requested(&mut self, view: &View, release: Release) {
        self.release(view, &release);
        self.pending.insert(view.request(), release);
    }

    /// Notes the response to such a request, whatever it is. Returns whether the member has neither
    /// joined nor left with another request in the meantime.
    pub fn release_answered(&mut self, view: &View, identity: &Identity) -> bool {
        let release = self.pending.remove(&view.request());
        let is_undisturbed = self.is_undisturbed(view, identity);
        if let Some(release) = release {
            // A delayed request also gives up what the member has received after it.
            self.release(view, &release);
        }
        is_undisturbed
    }

    fn release(&mut self, view: &View, release: &Release) {
        self.member(&release.member);
        for member in self.by_id.values_mut() {
            match &release.kept {
                Some(kept) if member.identity.id == release.member.id => {
                    member.membership.owned.retain(|partition, _| kept.contains(partition));
                }
                None if member.identity.overlaps(&release.member) => {
                    (member.restarted, member.membership) = (view.now, Membership::default());
                }
                _ => {}
            }
        }
    }

    /// Returns whether no request to join or leave can have overlapped with this one.
    pub(super) fn is_undisturbed(&self, view: &View, identity: &Identity) -> bool {
        let restarts = |it: &Release| it.kept.is_none() && it.member.overlaps(identity);
        !self.pending.values().any(restarts)
            && self.by_id.get(&identity.id).is_none_or(|member| member.restarted <= view.sent)
    }

    /// Checks a successful heartbeat or commit of an undisturbed member. `epoch` is the one that
    /// the member has afterwards.
    pub fn accepted(
        &self,
        view: &View,
        what: &str,
        identity: &Identity,
        epoch: i32,
    ) -> Result<(), Anomaly> {
        let Some((evidence, shown)) = self.fenced_by(view, what, identity, Some(epoch)) else {
            return Ok(());
        };
        Rule::FencedMemberFails.require_unless(view.excuse(evidence), false, || {
            format!(
                "the {what} of {view} for {} in {} succeeds with the epoch {epoch}, although \
                 {evidence} has {shown}",
                identity.id, self.group
            )
        })
    }

    /// Counts a refused heartbeat or commit if its member is fenced. Only the `epoch` of a commit
    /// can show that.
    pub(super) fn refused(&self, view: &View, what: &str, identity: &Identity, epoch: Option<i32>) {
        if let Some((evidence, _)) = self.fenced_by(view, what, identity, epoch) {
            Rule::FencedMemberFails.case(view.excuse(evidence));
        }
    }

    /// Returns an earlier response that fences a member with this epoch, and what it has shown.
    fn fenced_by(
        &self,
        view: &View,
        what: &str,
        identity: &Identity,
        epoch: Option<i32>,
    ) -> Option<(&Evidence, String)> {
        let membership = &self.by_id.get(&identity.id)?.membership;
        // The consumer protocol accepts an older epoch for the partitions that a member has kept
        // (KIP-1251). Replay checks which ones these are.
        let may_be_older = what == "commit" && self.protocols.contains(&GroupProtocol::Consumer);
        let mut found = Vec::new();
        if let Some((highest, evidence)) = &membership.epoch
            && epoch.is_some_and(|epoch| epoch < *highest && !may_be_older)
        {
            found.push((evidence, format!("returned the epoch {highest}")));
        }
        if let Some(((topic, index), evidence)) = &membership.displaced {
            found.push((evidence, format!("reassigned its {topic}-{index}")));
        }
        found.retain(|(evidence, _)| view.follows(evidence));
        found.into_iter().max_by_key(|(evidence, _)| view.includes(evidence))
    }

    /// Checks the result of a commit for the partition of a task. A static member is exempt,
    /// because its tasks begin with the epoch 0 when it returns.
    pub fn check_task(
        &self,
        view: &View,
        identity: &Identity,
        epoch: i32,
        partition: &Partition,
        is_refused: bool,
    ) -> Result<(), Anomaly> {
        // Otherwise the epoch may be one of a group that was deleted.
        let owner = self.owners.get(&(epoch, partition.clone()));
        let has_owned = owner.is_some_and(|(owner, _)| owner.id == identity.id);
        if !self.has_tasks || !has_owned || identity.instance.is_some() {
            return Ok(());
        }
        let moves = self.owners.iter().filter(|((later, moved), (owner, evidence))| {
            let has_moved = *later > epoch && moved == partition && owner.id != identity.id;
            has_moved && view.follows(evidence)
        });
        let found = moves.max_by_key(|(_, (_, evidence))| view.includes(evidence));
        let Some(((later, _), (owner, evidence))) = found else { return Ok(()) };
        Rule::MovedTaskIsFenced.require_unless(view.excuse(evidence), is_refused, || {
            format!(
                "the commit of {view} for {} and {}-{} succeeds with the epoch {epoch}, although \
                 {evidence} has assigned its task to {} in the epoch {later}",
                identity.id, partition.0, partition.1, owner.id
            )
        })
    }

    pub fn committed(&mut self, view: &View) {
        self.has_offsets_since.get_or_insert(view.now);
    }

    /// Notes a successful heartbeat of an undisturbed member that has nothing to revoke and need
    /// not rejoin. Its session restarts, and any later coordinator starts after the horizon.
    pub fn confirmed(&mut self, view: &View, identity: &Identity, epoch: i32) {
        if let Some((_, evidence)) = self.guaranteed_session(view, identity) {
            Rule::LiveMemberStays.case(view.excuse(evidence));
        }
        let until = (view.horizon + self.session).saturating_sub(CLOCK_ERROR);
        let membership = &mut self.member(identity).membership;
        if membership.epoch.as_ref().is_some_and(|(highest, _)| *highest == epoch)
            && membership.safe_until.as_ref().is_none_or(|(before, _)| *before < until)
        {
            membership.safe_until = Some((until, view.evidence()));
        }
    }

    /// As [`confirmed`](Self::confirmed), for the classic protocol. A coordinator that is loading
    /// accepts any heartbeat, as in Kafka, so one after the end of a session shows nothing.
    pub fn confirmed_classic(&mut self, view: &View, identity: &Identity, epoch: i32) {
        let session = self.session.saturating_sub(CLOCK_ERROR);
        let membership = &mut self.member(identity).membership;
        let Some((_, joined)) = &membership.epoch else { return };
        if view.now < membership.last_heartbeat.max(joined.at) + session {
            membership.last_heartbeat = view.sent;
            self.confirmed(view, identity, epoch);
        }
    }

    /// Checks the response that an undisturbed member is unknown.
    pub fn unknown(&self, view: &View, identity: &Identity) -> Result<(), Anomaly> {
        let Some((until, evidence)) = self.guaranteed_session(view, identity) else {
            return Ok(());
        };
        Rule::LiveMemberStays.require_unless(view.excuse(evidence), false, || {
            format!(
                "{} is unknown in {} for {view}, although {evidence} has extended its session \
                 beyond {until:.3?}",
                identity.id, self.group
            )
        })
    }

    /// Returns the time before which a member may not be removed, if that has not passed, and the
    /// heartbeat that shows it.
    fn guaranteed_session(&self, view: &View, of: &Identity) -> Option<&(Duration, Evidence)> {
        let safe_until = self.by_id.get(&of.id)?.membership.safe_until.as_ref();
        safe_until.filter(|(until, evidence)| view.now < *until && view.follows(evidence))
    }

    /// Checks the epoch with which a member joins.
    pub fn joined(&self, view: &View, epoch: i32) -> Result<(), Anomaly> {
        let earlier = self.epochs.iter().filter(|(_, evidence)| view.follows(evidence));
        let highest =
            earlier.max_by_key(|(earlier, evidence)| (view.includes(evidence), **earlier));
        let Some((highest, evidence)) = highest.filter(|_| self.has_one_protocol()) else {
            return Ok(());
        };
        Rule::EpochsIncrease.require_unless(view.excuse(evidence), epoch >= *highest, || {
            format!(
                "{view} joins {} with the epoch {epoch}, although {evidence} has returned the \
                 epoch {highest}",
                self.group
            )
        })
    }

    /// Checks the assignment of an undisturbed member.
    pub fn assigned(
        &mut self,
        view: &View,
        identity: &Identity,
        epoch: i32,
        partitions: &Partitions,
    ) -> Result<(), Anomaly> {
        if self.has_one_protocol() && self.has_offsets_since.is_some_and(|at| at < view.sent) {
            self.check_owners(view, identity, epoch, partitions)?;
        }
        let member = self.member(identity);
        match &member.membership.epoch {
            // A former coordinator repeats an old assignment.
            Some((highest, _)) if *highest > epoch => return Ok(()),
            Some((highest, _)) if *highest == epoch => {}
            _ => member.membership.epoch = Some((epoch, view.evidence())),
        }
        let mut new = partitions.clone();
        new.retain(|partition| member.received.insert((epoch, partition.clone())));
        for partition in &new {
            member.membership.owned.entry(partition.clone()).or_insert_with(|| view.evidence());
        }
        new.iter().try_for_each(|partition| self.displace(view, identity, partition))
    }

    fn check_owners(
        &mut self,
        view: &View,
        identity: &Identity,
        epoch: i32,
        partitions: &Partitions,
    ) -> Result<(), Anomaly> {
        self.epochs.entry(epoch).or_insert_with(|| view.evidence());
        for partition @ (topic, index) in partitions {
            let owner = self.owners.entry((epoch, partition.clone()));
            let (owner, _) = owner.or_insert_with(|| (identity.clone(), view.evidence()));
            Rule::OneOwner.require(owner.overlaps(identity), || {
                format!(
                    "{view} receives {topic}-{index} for {} in the epoch {epoch} of {}, in which \
                     {} has received it",
                    identity.id, self.group, owner.id
                )
            })?;
        }
        Ok(())
    }

    /// Notes that the other owners of a partition must have been removed, and checks that they may
    /// have been.
    fn displace(
        &mut self,
        view: &View,
        new_owner: &Identity,
        partition: &Partition,
    ) -> Result<(), Anomaly> {
        let has_one_protocol = self.has_one_protocol();
        for (id, Member { identity, membership, .. }) in &mut self.by_id {
            let may_release = |release: &Release| {
                release.member.overlaps(identity)
                    && release.kept.as_ref().is_none_or(|kept| !kept.contains(partition))
            };
            let is_owner = membership.owned.get(partition).is_some_and(|it| view.includes(it));
            if *id == new_owner.id || !is_owner || self.pending.values().any(may_release) {
                continue;
            }
            if has_one_protocol && let Some((until, evidence)) = &membership.safe_until {
                Rule::OneOwner.require(view.now >= *until, || {
                    format!(
                        "{view} receives {}-{} in {}, although {id} owns it and {evidence} has \
                         extended its session beyond {until:.3?}",
                        partition.0, partition.1, self.group
                    )
                })?;
            }
            membership.displaced.get_or_insert_with(|| (partition.clone(), view.evidence()));
        }
        Ok(())
    }

    /// An empty group that changes its protocol begins with the first epoch again. One that becomes
    /// a classic group has its target assignment at once, and only the generation fences the former
    /// owners.
    fn has_one_protocol(&self) -> bool {
        self.protocols.len() == 1
    }

    fn member(&mut self, identity: &Identity) -> &mut Member {
        self.by_id.entry(identity.id.clone()).or_insert_with(|| Member {
            identity: identity.clone(),
            restarted: Duration::ZERO,
            membership: Membership::default(),
            received: BTreeSet::new(),
        })
    }
}
