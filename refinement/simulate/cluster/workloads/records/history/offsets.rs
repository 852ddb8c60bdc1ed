//! The ends of the log and the leader epochs that brokers report.
//!
//! A deposed leader serves its former state until it is notified. So a response is compared only
//! with earlier ones of the same broker, or of a leader epoch that is not later than its own.

use std::collections::BTreeMap;

use super::{Cleanup, Exchange, History, Rule};
use crate::cluster::anomaly::Anomaly;
use crate::cluster::cases::with_excuse;
use crate::cluster::workloads::cleanup::Deletions;

#[derive(Debug, Default)]
pub(super) struct Offsets {
    commits: Vec<Commit>,
    /// The leader of each epoch.
    leaders: BTreeMap<i32, (i32, Exchange)>,
    /// The first response of each broker in each epoch.
    served_epochs: BTreeMap<(i32, i32), Exchange>,
    /// The start offset of each epoch, according to its leader.
    epoch_starts: BTreeMap<i32, i64>,
    highest_log_start: i64,
    /// The highest offset in a `DeleteRecords` request.
    may_be_deleted: i64,
    deletions: Deletions,
}

/// A response that implies that the records before an offset are committed.
#[derive(Debug)]
struct Commit {
    end: i64,
    /// The leader epoch of the broker, if the request or the response has it.
    epoch: Option<i32>,
    /// What the offset is in the response.
    source: &'static str,
    at: Exchange,
}

impl Offsets {
    fn is_leader(&self, node: i32, epoch: i32) -> bool {
        self.leaders.get(&epoch).is_some_and(|(leader, _)| *leader == node)
    }

    /// Returns the highest of the selected commits that a request has followed.
    fn highest(&self, at: &Exchange, is_selected: impl Fn(&Commit) -> bool) -> Option<&Commit> {
        let earlier = self.commits.iter().filter(|it| it.at.precedes(at) && is_selected(it));
        earlier.max_by_key(|commit| commit.end)
    }

    /// Returns the highest commit that the broker has reported before, in this epoch.
    fn highest_in(&self, epoch: i32, at: &Exchange) -> Option<&Commit> {
        self.highest(at, |commit| commit.at.node == at.node && commit.epoch == Some(epoch))
    }
}

impl Commit {
    /// Fails if a leader reports a lower offset.
    fn require_reached(&self, name: &str, offset: i64, at: &Exchange) -> Result<(), Anomaly> {
        Rule::LatestOffsetIsCurrent.require(offset >= self.end, || {
            format!(
                "the {name} is {offset} {at}, after the {} {} {}",
                self.source, self.end, self.at
            )
        })
    }
}

impl History {
    /// Returns the highest commit that the leader of `epoch` must have when a request arrives.
    fn required_commit(&self, epoch: Option<i32>, at: &Exchange) -> Option<&Commit> {
        let is_earlier = |commit: &Commit| commit.epoch.zip(epoch).is_some_and(|(a, b)| a <= b);
        let commit = self.offsets.highest(at, |it| it.at.node == at.node || is_earlier(it));
        commit.filter(|_| self.guarantees.is_durable)
    }

    /// Returns the end of the records that the leader of `epoch` must have when a request arrives.
    pub(super) fn required_end(&self, epoch: Option<i32>, at: &Exchange) -> i64 {
        self.required_commit(epoch, at).map_or(0, |commit| commit.end)
    }

    fn add_commit(&mut self, end: i64, epoch: Option<i32>, source: &'static str, at: &Exchange) {
        self.offsets.commits.push(Commit { end, epoch, source, at: at.clone() });
    }

    pub(super) fn acknowledged_up_to(&mut self, end: i64, at: &Exchange) {
        self.add_commit(end, None, "acknowledgement up to", at);
    }

    /// Adds the high watermark in a Fetch response of a leader or a follower.
    pub(super) fn high_watermark(
        &mut self,
        offset: i64,
        epoch: Option<i32>,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        if let Some(epoch) = epoch {
            self.served_in(epoch, at)?;
            // That of a follower decreases with a restart, and that of a new leader may be lower
            // than that of its predecessor.
            let is_leader = self.offsets.is_leader(at.node, epoch);
            if is_leader && let Some(commit) = self.offsets.highest_in(epoch, at) {
                commit.require_reached("high watermark", offset, at)?;
            }
        }
        self.add_commit(offset, epoch, "high watermark", at);
        Ok(())
    }

    /// Adds the latest offset in a `ListOffsets` response to a consumer.
    pub fn latest_offset(
        &mut self,
        offset: i64,
        epoch: Option<i32>,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        if let Some(epoch) = epoch {
            self.served_as_leader(epoch, at)?;
        }
        let in_epoch = epoch.and_then(|epoch| self.offsets.highest_in(epoch, at));
        if let Some(commit) = self.required_commit(epoch, at).or(in_epoch) {
            commit.require_reached("latest offset", offset, at)?;
        }
        self.add_commit(offset, epoch, "latest offset", at);
        Ok(())
    }

    /// Adds the refusal of the leader of `epoch` to return the latest offset (KIP-207).
    pub(in super::super) fn latest_offset_withheld(
        &self,
        epoch: i32,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        let start = self.offsets.epoch_starts.get(&epoch);
        let Some((start, commit)) = start.zip(self.offsets.highest_in(epoch, at)) else {
            return Ok(());
        };
        Rule::LatestOffsetIsAvailable.require(commit.end < *start, || {
            format!(
                "the latest offset is not available {at}, after the {} {} {}, although epoch \
                 {epoch} starts at {start}",
                commit.source, commit.end, commit.at
            )
        })
    }

    pub(super) fn epoch_starts_at(&mut self, epoch: i32, start: i64) {
        self.offsets.epoch_starts.insert(epoch, start);
    }

    /// Adds the leader of an epoch.
    pub(in super::super) fn leader(
        &mut self,
        leader: i32,
        epoch: i32,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        let (first, first_at) =
            self.offsets.leaders.entry(epoch).or_insert_with(|| (leader, at.clone()));
        Rule::OneLeaderPerEpoch.require(*first == leader, || {
            format!("node {first} leads epoch {epoch} {first_at}, and so does node {leader} {at}")
        })
    }

    /// Adds a success of a request with a leader epoch that only a leader serves.
    pub(in super::super) fn served_as_leader(
        &mut self,
        epoch: i32,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        self.served_in(epoch, at)?;
        self.leader(at.node, epoch, at)
    }

    fn served_in(&mut self, epoch: i32, at: &Exchange) -> Result<(), Anomaly> {
        let served = &mut self.offsets.served_epochs;
        for ((_, later), later_at) in served.range((at.node, epoch + 1)..=(at.node, i32::MAX)) {
            Rule::EpochsAreFenced.require(!later_at.precedes(at), || {
                format!("epoch {epoch} is served {at}, after epoch {later} {later_at}")
            })?;
        }
        served.entry((at.node, epoch)).or_insert_with(|| at.clone());
        self.offsets.deletions.served_in(epoch, at.node, at.requested_at);
        Ok(())
    }

    /// Adds a `DeleteRecords` request.
    pub(in super::super) fn deletion_requested(&mut self, offset: i64) {
        self.offsets.may_be_deleted = self.offsets.may_be_deleted.max(offset);
    }

    /// Adds the offset of a `DeleteRecords` request that has succeeded.
    pub(in super::super) fn deleted(&mut self, offset: i64, at: &Exchange) -> Result<(), Anomaly> {
        self.offsets.deletions.add(offset, at.node, at.responded_at);
        self.log_starts_at(offset, at)
    }

    /// Adds the log start offset of a replica.
    pub(in super::super) fn log_starts_at(
        &mut self,
        start: i64,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        self.offsets.highest_log_start = self.offsets.highest_log_start.max(start);
        let limit = self.offsets.may_be_deleted;
        if matches!(self.guarantees.cleanup, Cleanup::Retention | Cleanup::Expiry { .. }) {
            return Ok(());
        }
        Rule::OnlyDeletedAreMissing.require_unless(self.loss_excuse(), start <= limit, || {
            format!("the log starts at {start} {at}, but records from {limit} on were not deleted")
        })
    }

    /// Checks that retention has deleted only old records.
    pub(super) fn check_expired(&self) -> Result<(), Anomaly> {
        let Cleanup::Expiry { before } = self.guarantees.cleanup else { return Ok(()) };
        let start = self.offsets.highest_log_start;
        for (offset, (id, _)) in self.committed.range(..start) {
            let record = &self.writes[id].record;
            Rule::OnlyDeletedAreMissing.require(record.timestamp < before, || {
                format!("a log starts at {start}, but {record} at offset {offset} has not expired")
            })?;
        }
        Ok(())
    }

    pub(super) fn highest_log_start(&self) -> i64 {
        self.offsets.highest_log_start
    }

    /// Checks an offset that a broker serves, or at which its log starts. `epoch` is the current
    /// leader epoch in the request.
    pub(in super::super) fn check_not_deleted(
        &self,
        offset: i64,
        epoch: Option<i32>,
        at: &Exchange,
    ) -> Result<(), Anomaly> {
        let leads = epoch.filter(|epoch| self.offsets.is_leader(at.node, *epoch));
        let check = || self.offsets.deletions.check(offset, at.node, leads, at.requested_at);
        with_excuse(self.loss_excuse(), check)
    }
}
