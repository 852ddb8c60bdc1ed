//! Evaluates the properties. They are checked against the log and the history of each record.

use std::ops::Range;

use super::model::Bounds;
use super::state::{Batch, History, MAX_RECORDS, World};
use crate::sender::properties::Property;
use crate::sender::{Effect, Failure, Response};

impl World {
    /// Checks the properties of a state.
    pub(super) fn check_state(&mut self, bounds: Bounds) {
        let mut distinct = Vec::new();
        for record in self.leader.records() {
            self.require(Property::WrittenOnce, !distinct.contains(&record));
            if !distinct.contains(&record) {
                distinct.push(record);
            }
        }
        self.require(Property::WrittenInOrder, distinct.is_sorted());
        let added = &self.histories[..self.sender.next_position() as usize];
        let can_continue = added.iter().all(|history| history.is_reported)
            || !self.in_flight.is_empty()
            || self.next_request(bounds).is_some();
        self.require(Property::NothingIsStuck, can_continue);
    }

    /// Checks the report of a batch.
    pub(super) fn check_report(
        &mut self,
        bounds: Bounds,
        records: Range<usize>,
        result: Result<i64, Failure>,
    ) {
        let log = self.leader.records();
        for (index, record) in records.enumerate() {
            let history = self.histories[record];
            if let Ok(offset) = result {
                let is_written = log.get(offset as usize + index) == Some(&record);
                self.require(Property::DeliveredIsWritten, is_written || history.was_removed);
            } else {
                self.require(Property::FailsForCause, self.has_cause_to_fail(bounds, record, &log));
            }
            let may_fail = result.is_err();
            self.histories[record] = History { is_reported: true, may_fail, ..History::default() };
        }
    }

    fn has_cause_to_fail(&self, bounds: Bounds, record: usize, log: &[usize]) -> bool {
        let history = self.histories[record];
        let has_failure = self.histories.iter().any(|other| other.may_fail);
        if bounds.is_transactional && (has_failure || self.leader.has_lost_state) {
            // The transaction cannot be committed.
            return true;
        }
        // A new number could duplicate the record, or put it behind a later one. Whether a request
        // without a response has written a record remains open only after a failure or a split.
        let is_in_doubt = has_failure || self.leader.has_low_limit;
        let may_be_written = |other: usize| {
            let History { was_removed, lacks_response, .. } = self.histories[other];
            // Only a leader that has lost its state accepts a batch before its predecessor.
            let has_overtaken = self.leader.has_lost_state && log.contains(&other);
            has_overtaken || was_removed || lacks_response && is_in_doubt
        };
        history.may_fail || history.was_out_of_order && (record..MAX_RECORDS).any(may_be_written)
    }

    /// Records what the producer has learned from the end of a request.
    pub(super) fn note_response(&mut self, bounds: Bounds, batch: Batch, response: Response) {
        let (is_attempt, is_final) = match response {
            Response::Written(_) | Response::NotSent => (false, false),
            Response::Unknown | Response::Unavailable => (true, false),
            Response::OutOfOrder => (self.leader.has_lost_state, false),
            Response::TooLarge => (false, batch.count == 1),
            Response::Rejected => (false, true),
        };
        for history in &mut self.histories[batch.records()] {
            history.lacks_response |= response == Response::Unknown;
            history.was_out_of_order |= response == Response::OutOfOrder;
            history.requests += u8::from(is_attempt && !history.may_fail);
            history.may_fail |= is_final || history.requests > bounds.retries;
        }
    }

    /// Records that the time for the batch that begins with this record is up.
    pub(super) fn note_expiry(&mut self, first: u8) {
        let batch = self.sender.batches.iter().find(|batch| batch.position == u64::from(first));
        let count = batch.map_or(0, |batch| batch.records as usize);
        for history in &mut self.histories[first.into()..][..count] {
            history.may_fail = true;
        }
    }

    fn require(&mut self, property: Property, holds: bool) {
        if !holds {
            self.violations |= property.bit();
        }
    }
}

witnesses! {
    |bounds: Bounds|
    /// A record is reported as delivered.
    Delivered = "record delivered",
    /// A batch is sent while another one is in flight.
    Pipelined = "several batches in flight" if bounds.records >= 3,
    /// The leader acknowledges a batch that it has written before.
    DuplicateRecognized = "repeated batch recognized" if bounds.faults >= 1 && bounds.retries >= 1,
    /// The leader writes a batch whose request has timed out.
    LateRequestWritten = "late request written" if bounds.faults >= 1,
    /// A batch is split.
    Split = "batch split" if bounds.faults >= 1 && bounds.records >= 2,
    /// The producer starts a new epoch.
    NewEpoch = "new epoch"
        if bounds.faults >= 1 && bounds.records >= 2 && !bounds.is_transactional,
    /// A batch fails because it cannot be renumbered.
    FailedAfterGap = "batch failed after a gap"
        if bounds.faults >= 1 && bounds.records >= 3 && bounds.retries >= 1,
}

impl Witness {
    /// Returns the witness's bit if it is reached, or 0.
    pub(super) fn when(self, is_reached: bool) -> u64 {
        if is_reached { self.bit() } else { 0 }
    }

    pub(super) fn of(effect: Effect) -> u64 {
        match effect {
            Effect::Split { .. } => Self::Split.when(true),
            Effect::Report { result, .. } => {
                Self::Delivered.when(result.is_ok())
                    | Self::FailedAfterGap.when(result == Err(Failure::FollowsGap))
            }
            Effect::Send { .. } | Effect::BackOff | Effect::RequestProducerId => 0,
        }
    }
}
