//! The driver's events for the controller, and its status.

use std::sync::Arc;

use kraftig_log::snapshot::SnapshotFile;
use kraftig_spec::quorum::{Contact, Effect, LogSummary, Role};
use kraftig_spec::types::{NodeId, Offset, SnapshotId};

use super::super::replicas::{QuorumDescription, ReplicaDescription};
use super::super::{CommittedBatch, role_name};
use super::{Driver, Environment, QuorumError, QuorumEvent, QuorumStatus};

/// Approximate maximum size of the batches in one event.
const COMMITTED_BYTES: usize = 1 << 20;
/// This many failed elections in a row are logged. A single split vote is normal.
const LOGGED_FAILED_ELECTIONS: u32 = 2;

impl<E: Environment> Driver<E> {
    /// Returns the state of all replicas if this node is the leader.
    pub fn describe(&mut self) -> Option<QuorumDescription> {
        if !self.state.is_leader() {
            return None;
        }
        let now_ms = self.env.unix_ms();
        let local = self.state.config().local;
        let itself = ReplicaDescription {
            replica: local,
            end: Some(self.state.log().end),
            last_fetch_ms: Some(now_ms),
            last_caught_up_ms: Some(now_ms),
        };
        let (voters, observers) = self.replicas.describe(&itself, self.state.voters(), now_ms);
        Some(QuorumDescription {
            leader: local.id,
            epoch: self.state.election().epoch,
            high_watermark: self.state.high_watermark(),
            names_voters: self.state.names_voters(),
            voters,
            observers,
        })
    }

    /// Returns the latest snapshot, if any.
    pub(crate) fn latest_snapshot(
        &self,
    ) -> Result<Option<(SnapshotId, SnapshotFile)>, QuorumError> {
        let id = self.state.log().latest;
        if id.is_none() { Ok(None) } else { Ok(Some((id, self.snapshots.open(id)?))) }
    }

    /// Returns some batches from an offset on, committed or not. Returns none at the end of the
    /// log.
    pub(crate) fn batches(&mut self, from: Offset) -> Result<Vec<CommittedBatch>, QuorumError> {
        let end = self.state.log().end;
        // A stored log that does not reach the snapshot is replaced only by `begin`.
        let is_obsolete = self.first.iter().any(|it| matches!(it, Effect::ReplaceLog { .. }));
        if is_obsolete || from >= end {
            return Ok(Vec::new());
        }
        self.storage.committed(from, end, COMMITTED_BYTES)
    }

    /// Sends a snapshot on disk to the controller.
    pub(super) fn send_snapshot(
        &mut self,
        id: SnapshotId,
        at_start: bool,
    ) -> Result<(), QuorumError> {
        let file = self.snapshots.open(id)?;
        self.delivered = id.end;
        self.env.notify_controller(QuorumEvent::Snapshot { id, file, at_start });
        Ok(())
    }

    /// Sends new committed batches to the controller.
    pub(super) fn send_committed(&mut self, to: Offset) -> Result<(), QuorumError> {
        // The status must be up to date when the controller receives the batches, so that it can
        // detect the last one. Readers of a high watermark rely on the voters below it.
        self.publish_voters();
        self.publish_status();
        let LogSummary { start, latest, .. } = *self.state.log();
        if self.delivered < start.end {
            self.send_snapshot(latest, false)?;
        }
        while self.delivered < to {
            let batches = self.storage.committed(self.delivered, to, COMMITTED_BYTES)?;
            let last = batches.last().ok_or(QuorumError::Unreadable(self.delivered))?;
            self.delivered = last.last_offset.plus(1);
            self.env.notify_controller(QuorumEvent::Committed(batches));
        }
        Ok(())
    }

    /// Publishes the voters if they have changed.
    pub fn publish_voters(&mut self) {
        let voters = self.storage.voters();
        if !self.shown_voters.as_ref().is_some_and(|shown| Arc::ptr_eq(shown, voters)) {
            let (voters, was_voter) = (voters.clone(), self.storage.was_voter());
            // A controller that saw its removal before `was_voter` would join again.
            if let Some(shown) = self.shown_status {
                self.env.status(QuorumStatus { was_voter, ..shown });
            }
            self.env.voters(&voters);
            self.shown_voters = Some(voters);
        }
    }

    /// Notes whether a response was refused. The core counts such a response as contact, too.
    pub(super) fn note_response(&mut self, from: NodeId, is_refused: bool) {
        if self.state.election().leader == Some(from) && self.refuses_leader != is_refused {
            self.refuses_leader = is_refused;
            self.publish_status();
        }
    }

    /// Counts and logs an election that the last step has found to have failed. `before` is the
    /// number of failed elections in a row before this step.
    pub(super) fn note_failed_elections(&mut self, before: u32) {
        let (failed, epoch) = (self.state.failed_elections(), self.state.election().epoch);
        self.failed_elections += u64::from(failed > before);
        if failed > before && failed >= LOGGED_FAILED_ELECTIONS {
            tracing::warn!(
                "{failed} elections of the quorum in a row have failed. The one in epoch {epoch} gets \
                 more time. Check the controllers for slow disks and a slow network"
            );
        } else if failed == 0 && before >= LOGGED_FAILED_ELECTIONS {
            tracing::info!("The quorum commits again in epoch {epoch}");
        }
    }

    /// Publishes the status.
    pub(super) fn publish_status(&mut self) {
        let trouble = self.trouble();
        self.report(trouble);
        let state = &self.state;
        let has_contact = matches!(state.role(), Role::Follower { contact: Contact::Fetched, .. });
        let status = QuorumStatus {
            epoch: state.election().epoch,
            leader: state.election().leader.filter(|_| !state.is_contradicted()),
            high_watermark: state.high_watermark(),
            start: state.log().start.end,
            end: state.log().end,
            refused: self.refused,
            failed_elections: self.failed_elections,
            role: role_name(state.role()),
            local: Some(state.config().local),
            voted: state.election().voted,
            flushed: state.log().flushed,
            disk_full: state.is_disk_full(),
            was_voter: self.storage.was_voter(),
            trouble,
            is_repairing: state.loss().is_some(),
            needs_snapshot: self.damaged_before.is_some(),
            is_following: state.is_leader() || has_contact && !self.refuses_leader,
        };
        self.shown_status = Some(status);
        self.env.status(status);
    }
}
