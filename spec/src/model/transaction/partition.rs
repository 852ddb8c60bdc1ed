//! A partition's state of a producer id: the parts of [`crate::producer::State`] that vary in the
//! model.

use super::client::Mark;
use crate::producer::{
    Batch, Guard, Marker, Origin, ProducedBatch, Producer as Known, REMEMBERED_BATCHES, State, Turn,
};

/// The producer id in each log. A log belongs to one id, so that its value does not matter.
const ID: i64 = 1;

/// The variable part of the producer state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Log {
    /// The latest epoch; -1: none.
    pub(super) epoch: i16,
    /// The next sequence number in this epoch.
    pub(super) next: u8,
    /// Whether the partition has an open transaction.
    pub(super) is_open: bool,
    /// The epoch of the coordinator that ended the last transaction.
    pub(super) coordinator: Option<u8>,
    /// The attempts that have records and no marker yet, a bit for each.
    pub(super) open: u8,
    /// The epoch of a batch that the coordinator has verified and that is not appended yet.
    pub(super) verified: Option<i16>,
}

impl Default for Log {
    fn default() -> Self {
        Self { epoch: -1, next: 0, is_open: false, coordinator: None, open: 0, verified: None }
    }
}

/// The partition rejects a batch or a marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Refused;

/// The result of verifying a batch with the coordinator (KIP-890).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verified {
    /// The coordinator has confirmed that the partition is part of the transaction.
    Yes,
    /// The batch needs no verification, or the verification is no longer valid.
    No,
    /// This protocol version does not verify batches.
    Never,
}

impl Log {
    fn state(self) -> State {
        let mut state = State::default();
        if self.epoch >= 0 {
            let batch = |last_sequence| ProducedBatch {
                last_sequence,
                last_offset: 0,
                offset_delta: 0,
                timestamp: 0,
            };
            let next = i32::from(self.next);
            let first = (next - REMEMBERED_BATCHES as i32).max(0);
            let known = Known {
                epoch: self.epoch,
                batches: (first..next).map(batch).collect(),
                last_timestamp: 0,
                coordinator_epoch: self.coordinator.map_or(-1, i32::from),
                current_transaction_first_offset: if self.is_open { 0 } else { -1 },
            };
            state.restart([(ID, known)].into());
        }
        state
    }

    /// Stores the producer state after a change.
    fn keep(&mut self, state: &State) {
        if let Some(known) = state.producers().get(&ID) {
            self.epoch = known.epoch;
            self.next = known.batches.back().map_or(0, |last| last.last_sequence as u8 + 1);
            self.is_open = known.current_transaction_first_offset >= 0;
            self.coordinator = u8::try_from(known.coordinator_epoch).ok();
        }
    }

    /// Whether the leader has to verify a batch with the coordinator before it appends it.
    pub(super) fn needs_verification(self, epoch: i16, sequence: u8) -> Result<bool, Refused> {
        let verified = self.state().verify(ID, epoch, sequence.into(), true, 0);
        verified.map(|guard| guard.is_some()).map_err(|_| Refused)
    }

    /// Appends a batch of an attempt. A duplicate is acknowledged again.
    pub(super) fn write(
        &mut self,
        epoch: i16,
        sequence: u8,
        attempt: u8,
        verified: Verified,
    ) -> Result<(), Refused> {
        let batch = Batch {
            producer_id: ID,
            epoch,
            first_sequence: sequence.into(),
            offset_delta: 0,
            timestamp: 0,
            is_transactional: true,
        };
        let mut state = self.state();
        let guard = match verified {
            Verified::Yes => state.verify(ID, epoch, sequence.into(), true, 0).ok().flatten(),
            Verified::No => None,
            Verified::Never => Some(Guard::UNVERIFIED),
        };
        if state.check(&batch, Origin::Producer, guard).map_err(|_| Refused)? == Turn::Next {
            state.append(&batch, 0);
            self.keep(&state);
            self.open |= 1 << attempt;
            self.verified = None;
        }
        Ok(())
    }

    /// Appends a marker, and returns the attempts that it ends.
    pub(super) fn mark(&mut self, mark: Mark) -> Result<u8, Refused> {
        let marker = Marker {
            producer_id: ID,
            epoch: mark.producer.epoch,
            aborts: !mark.commits,
            coordinator_epoch: mark.coordinator.into(),
            timestamp: 0,
        };
        let mut state = self.state();
        let verify = |state: &mut State, epoch| state.verify(ID, epoch, 0, true, 0).ok().flatten();
        let guard = self.verified.and_then(|epoch| verify(&mut state, epoch));
        state.take_marker(&marker, mark.version as i8).map_err(|_| Refused)?;
        state.end(&marker, 0);
        self.keep(&state);
        // A marker invalidates earlier verifications.
        self.verified =
            self.verified.filter(|epoch| guard.is_some() && verify(&mut state, *epoch) == guard);
        Ok(std::mem::take(&mut self.open))
    }
}
