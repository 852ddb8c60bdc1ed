//! One attempt to repair a replica: each donor in turn fills what it can.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kraftig_log::{end_of_batches, valid_prefix};
use kraftig_spec::repair::Remedy;
use kraftig_spec::types::NodeId;
use kraftig_wire::ErrorCode;

use super::donation::purged_end;
use super::donor::{Donor, Donors};
use super::{blocking, holes_of, offsets_text};
use crate::broker::Broker;
use crate::storage::Partition;
use crate::warnings::warn_occasionally;

/// Why a round has left holes, if it has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// No other replica provides the records.
    NoDonor,
    /// The log has changed, or cannot be written.
    OwnLog,
    /// The log has to be copied again, after a change of the ISR or of the leader.
    Roles,
}

pub(super) struct Round<'a> {
    broker: &'a Broker,
    partition: &'a Arc<Partition>,
    /// The offsets that a donor has, but whose batches must not be mixed with this log.
    unmixable: Vec<Range<i64>>,
}

impl<'a> Round<'a> {
    pub(super) fn new(broker: &'a Broker, partition: &'a Arc<Partition>) -> Self {
        Self { broker, partition, unmixable: Vec::new() }
    }

    pub(super) async fn run(mut self, donors: &mut Donors) -> Obstacle {
        for id in self.donor_ids() {
            let donor = donors.get(id);
            for hole in holes_of(self.partition) {
                if self.fill(donor, hole).await.is_err() {
                    return Obstacle::OwnLog;
                }
            }
        }
        let holes = holes_of(self.partition);
        let remains = |part: &Range<i64>| {
            holes.iter().any(|hole| hole.start < part.end && part.start < hole.end)
        };
        if self.unmixable.iter().any(remains) {
            self.copy_again(donors).await
        } else {
            Obstacle::NoDonor
        }
    }

    /// Returns the other replicas on unfenced brokers: the leader, the ISR, and then the others.
    fn donor_ids(&self) -> Vec<NodeId> {
        let image = self.broker.metadata.load();
        let topic = image.topics.get(&self.partition.topic_id);
        let Some(known) = topic.and_then(|topic| topic.partitions.get(&self.partition.index))
        else {
            return Vec::new();
        };
        let is_online = |id: &NodeId| image.brokers.get(id).is_some_and(|broker| !broker.fenced);
        let others = known.replicas.iter().copied().filter(|id| *id != self.broker.id());
        let mut ids: Vec<_> = others.filter(is_online).collect();
        ids.sort_by_key(|id| (known.leader != Some(*id), !known.isr.contains(id)));
        ids
    }

    /// Fills the parts of a hole that the donor has.
    async fn fill(&mut self, donor: &mut Donor, hole: Range<i64>) -> Result<(), ErrorCode> {
        let mut from = hole.start;
        while from < hole.end && donor.is_reachable() {
            from = self.fill_in_segment(donor, from..hole.end).await?;
        }
        Ok(())
    }

    /// Fills the beginning of `hole`. Returns a later offset at which to continue with this donor.
    async fn fill_in_segment(
        &mut self,
        donor: &mut Donor,
        hole: Range<i64>,
    ) -> Result<i64, ErrorCode> {
        let (partition, hole_end) = (self.partition, hole.end);
        let Some(mut patch) = blocking(partition, move |it| it.begin_patch(hole)).await? else {
            return Ok(hole_end);
        };
        let wanted = patch.offsets();
        let (mut donors_purged_end, mut bytes) = (Some(0), 0);
        while let Some(offset) = patch.next_offset() {
            let Ok(data) = donor.fetch(partition, offset).await else { break };
            // The donor may purge between two responses.
            donors_purged_end = donors_purged_end.zip(purged_end(&data)).map(|(a, b)| b.max(a));
            let (batches, high_watermark) = (data.records.unwrap_or_default(), data.high_watermark);
            bytes += batches.len() as u64;
            let offer = move |it: &Partition| match patch.offer(&batches, high_watermark) {
                Ok(has_advanced) => Ok((patch, has_advanced)),
                Err(error) => Err(it.patch_failed(&error)),
            };
            let has_advanced;
            (patch, has_advanced) = blocking(partition, offer).await?;
            if !has_advanced {
                break;
            }
        }
        let reached = patch.next_offset().unwrap_or(wanted.end);
        if reached == wanted.start {
            // Behind a hole of its own, the donor may have the rest of this one.
            let mut ends = donor.holes(partition).await.into_iter().map(|hole| hole.end);
            return Ok(ends.find(|end| *end > reached).map_or(wanted.end, |it| it.min(wanted.end)));
        }
        if let Some(offset) = patch.successor_offset() {
            match donor.fetch(partition, offset).await {
                Ok(data) => patch.compare_successor(&data.records.unwrap_or_default()),
                // The donor's log may end before that offset, or have a hole there.
                Err(_) if donor.is_reachable() => {}
                Err(_) => return Ok(hole_end),
            }
        }
        let leader = partition.leadership().leader;
        patch.set_other_leader(leader.is_some_and(|id| id != self.broker.id()));
        let id = donor.id();
        let rate = self.broker.config.repair.repair_bytes_per_second;
        match blocking(partition, move |it| it.splice(patch, id, donors_purged_end, rate)).await? {
            Ok(filled) => self.count_repair(&filled, id, bytes),
            Err(Remedy::CopyAgain) => self.unmixable.push(wanted.start..reached),
            Err(_) => {}
        }
        Ok(reached)
    }

    fn count_repair(&self, offsets: &Range<i64>, donor: NodeId, bytes: u64) {
        let counters = self.broker.replicas.damage_counters();
        counters.repairs.fetch_add(1, Ordering::Relaxed);
        counters.repaired_bytes.fetch_add(bytes, Ordering::Relaxed);
        let (topic, index) = (&self.partition.topic, self.partition.index);
        let offsets = offsets_text(offsets);
        tracing::info!("Repaired offsets {offsets} of {topic}-{index} from broker {donor}");
    }

    /// Replaces the log by an empty one, if the leader's has no damage in its committed records.
    /// Replication then copies it. A member of the ISR resigns first, and a damaged leader does.
    async fn copy_again(&self, donors: &mut Donors) -> Obstacle {
        let partition = self.partition;
        let is_in_sync = |id: NodeId| partition.in_sync().contains(&id);
        if is_in_sync(self.broker.id()) && !self.broker.metadata.load().has_directory_assignment() {
            return Obstacle::NoDonor;
        }
        let leadership = partition.leadership();
        for id in self.donor_ids() {
            if !is_in_sync(id) {
                continue;
            }
            let start = match self.read_all(donors.get(id)).await {
                Ok(start) => start,
                Err(error) => {
                    let (topic, index) = (&partition.topic, partition.index);
                    warn_occasionally!("Cannot copy {topic}-{index} from broker {id}: {error}");
                    continue;
                }
            };
            if leadership.leader != Some(id) || is_in_sync(self.broker.id()) {
                partition.notice_needs_copy();
                return Obstacle::Roles;
            }
            if blocking(partition, move |it| it.copy_again(leadership, start)).await.is_ok() {
                self.broker.replicas.persist_starts(std::slice::from_ref(partition)).await;
                self.broker.replicas.damage_counters().repairs.fetch_add(1, Ordering::Relaxed);
            } else if is_in_sync(self.broker.id()) {
                partition.notice_needs_copy();
                return Obstacle::Roles;
            }
            return Obstacle::OwnLog;
        }
        Obstacle::NoDonor
    }

    /// Reads the records on the disk of `source` that either replica knows to be committed, with
    /// their checksums. Returns its log start offset.
    async fn read_all(&self, source: &mut Donor) -> Result<i64, ErrorCode> {
        let partition = self.partition;
        let own = partition.offsets().ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
        let is_tiered = partition.config().tiering.is_some();
        let local_start = if is_tiered { source.local_start(partition).await? } else { 0 };
        let first = source.fetch(partition, own.start.max(local_start)).await?;
        // Records that are committed in the meantime are on the ISR, which lacks this replica.
        let committed = own.high_watermark.max(first.high_watermark);
        let start = first.log_start_offset;
        let mut offset = start.max(local_start);
        while offset < committed {
            let batches = source.fetch(partition, offset).await?.records.unwrap_or_default();
            let end = end_of_batches(valid_prefix(&batches));
            offset = end.filter(|end| *end > offset).ok_or(ErrorCode::CORRUPT_MESSAGE)?;
        }
        Ok(start)
    }
}
