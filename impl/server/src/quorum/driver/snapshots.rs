//! Snapshots: sends them to other nodes, publishes and deletes them, and completes received ones.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use kraftig_log::snapshot::SealedSnapshot;
use kraftig_spec::quorum::{
    self, Answer, Batch, Chunk, Error, Event, FetchSnapshot, ReadFrom, Request, Response, Role,
    SnapshotAnswer,
};
use kraftig_spec::types::{NodeId, Offset, SnapshotId};

use super::super::voters::named_by;
use super::{Driver, Environment, QuorumError, QuorumEvent, Retention};

/// The time for which a snapshot counts as intact. Its receivers check it, too.
const VERIFIED_FOR: Duration = Duration::from_secs(10);

impl<E: Environment> Driver<E> {
    /// Handles the request of another node for a chunk of a snapshot. The response contains at most
    /// `max_bytes` bytes.
    pub fn fetch_snapshot(
        &mut self,
        fetch: FetchSnapshot,
        max_bytes: usize,
        reply: E::Reply,
    ) -> Result<(), QuorumError> {
        let request = Request::FetchSnapshot(fetch);
        let outcome = self.step_alone(Event::Requested { request })?;
        if let Some(mut response) = outcome.response {
            let chunk = self.with_chunk(&mut response, max_bytes)?;
            self.respond(reply, response.map(|_| Bytes::new()), chunk)?;
        }
        if outcome.wake { self.wake() } else { Ok(()) }
    }

    /// Publishes a snapshot of committed metadata, unless a later one exists.
    pub fn snapshot(&mut self, snapshot: SealedSnapshot) -> Result<(), QuorumError> {
        let id = snapshot.id();
        if quorum::snapshot_id(&self.state, id.end) == Some(id) {
            snapshot.publish()?;
            self.step(Event::SnapshotTaken { snapshot: id })?;
        }
        self.damaged_before.map_or(Ok(()), |end| self.replace_damaged(end))
    }

    /// Handles damage before `end`, in committed records. The log then starts after a snapshot that
    /// has them. If there is none yet, the controller writes one from its memory.
    pub(super) fn replace_damaged(&mut self, end: Offset) -> Result<(), QuorumError> {
        let end = self.damaged_before.map_or(end, |known| known.max(end));
        if self.damaged_before.replace(end) != Some(end) {
            self.publish_status();
            self.env.notify_controller(QuorumEvent::Damaged);
        }
        let (start, latest) = (self.state.log().start, self.state.log().latest);
        if start.end < end && latest.end >= end && self.has_space_for(0)? {
            if self.snapshots.is_damaged(latest)? {
                return self.replace_damaged(latest.end.plus(1));
            }
            self.step(Event::Clean { to: latest })?;
        }
        if self.state.log().start.end >= end {
            self.damaged_before = None;
            self.publish_status();
        }
        Ok(())
    }

    /// Deletes the oldest snapshots, and the log before the next ones, while the retention limits
    /// are exceeded. On a full disk nothing is deleted, because a shorter log needs a new
    /// `leader-epoch-checkpoint`.
    pub fn clean(&mut self) -> Result<(), QuorumError> {
        if !self.has_space_for(0)? {
            return Ok(());
        }
        let Retention { bytes, ms } = self.retention;
        let now_ms = self.env.unix_ms();
        let mut all = match self.snapshots.all() {
            Ok(all) => VecDeque::from(all),
            // Continue with the old snapshots. Deletion only saves disk space.
            Err(error) => {
                tracing::warn!("Cannot delete old metadata segments and snapshots: {error}");
                return Ok(());
            }
        };
        while all.len() > 1 {
            let size = self.storage.size() + all.iter().map(|snapshot| snapshot.size).sum::<u64>();
            let is_old = |timestamp| {
                ms.is_some_and(|ms| now_ms.saturating_sub(timestamp) > ms.cast_signed())
            };
            if !(bytes.is_some_and(|bytes| size > bytes) || is_old(all[0].timestamp_ms)) {
                break;
            }
            if self.step(Event::Clean { to: all[1].id })?.refused {
                break;
            }
            all.pop_front();
        }
        Ok(())
    }

    /// Reads a snapshot before a download, unless it was intact a moment ago. Many brokers may
    /// start at once, and commits wait meanwhile.
    fn finds_damage_in(&mut self, id: SnapshotId) -> Result<bool, QuorumError> {
        let now = self.env.now();
        if self.verified.is_some_and(|(known, at)| known == id && now < at + VERIFIED_FOR) {
            return Ok(false);
        }
        let is_damaged = self.snapshots.is_damaged(id)?;
        self.verified = (!is_damaged).then_some((id, now));
        Ok(is_damaged)
    }

    /// Adds a chunk of the snapshot to a response of the protocol. Returns its bytes.
    fn with_chunk(
        &mut self,
        response: &mut Response<ReadFrom>,
        max_bytes: usize,
    ) -> Result<Bytes, QuorumError> {
        let max_bytes = max_bytes.min(self.fetch_bytes);
        let Answer::FetchSnapshot(answer) = &mut response.answer else { return Ok(Bytes::new()) };
        if response.error != Error::None {
            return Ok(Bytes::new());
        }
        let position = answer.position.unsigned_abs();
        // A download begins with a check, so that no damaged bytes are sent.
        let is_known = self.damaged_before.is_some_and(|end| answer.snapshot.end.plus(1) == end);
        if position == 0 && (is_known || self.finds_damage_in(answer.snapshot)?) {
            response.error = Error::SnapshotNotFound;
            self.replace_damaged(answer.snapshot.end.plus(1))?;
            return Ok(Bytes::new());
        }
        match self.snapshots.serve(answer.snapshot)? {
            None => response.error = Error::SnapshotNotFound,
            Some(file) if position >= file.len() => response.error = Error::PositionOutOfRange,
            Some(file) => {
                let chunk = file.read(position, max_bytes)?;
                let (size, bytes) = (file.len().cast_signed(), chunk.len() as i64);
                answer.chunk = Some(Chunk { size, bytes });
                return Ok(chunk);
            }
        }
        Ok(Bytes::new())
    }

    /// Handles the last chunk of the snapshot that is being received. If the snapshot is damaged,
    /// replaces the response by an error of the current epoch, so that the protocol ends the
    /// download. Returns whether it did so.
    pub(super) fn is_damaged_end(
        &mut self,
        from: NodeId,
        request: &Request,
        response: &mut Response<Vec<Batch<Bytes>>>,
        last: &Bytes,
    ) -> Result<bool, QuorumError> {
        let Role::Follower { download: Some(download), .. } = self.state.role() else {
            return Ok(false);
        };
        let Answer::FetchSnapshot(answer) = &mut response.answer else { return Ok(false) };
        let SnapshotAnswer { snapshot, position, chunk, .. } = *answer;
        let is_pending = quorum::requests(&self.state)
            .iter()
            .any(|(to, pending)| *to == from && pending == request);
        let is_end = is_pending
            && response.error == Error::None
            && (snapshot, position) == (download.snapshot, download.position)
            && chunk.is_some_and(|Chunk { size, bytes }| bytes > 0 && position + bytes == size);
        if !is_end {
            return Ok(false);
        }
        if let Some(header) = self.snapshots.complete(snapshot, position.unsigned_abs(), last)?
            && let Ok(voters) = named_by(&header)
        {
            answer.voters = voters.map(|voters| voters.set());
            return Ok(false);
        }
        answer.chunk = None;
        response.error = Error::SnapshotNotFound;
        (response.epoch, response.leader) = (self.state.election().epoch, None);
        Ok(true)
    }

    /// Delays requests to a leader whose snapshot is damaged, to avoid fetching it in a loop. Half
    /// of the fetch timeout is short enough not to start an election.
    pub(super) fn back_off_after_damaged_end(&mut self, leader: NodeId) {
        let half = Duration::from_millis(self.state.config().timeouts.fetch_ms / 2);
        self.peers.back_off_until(leader, self.env.now() + half);
    }
}
