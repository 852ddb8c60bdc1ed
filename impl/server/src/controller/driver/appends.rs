//! The records and changes of the voters that an active controller appends, in order.

use bytes::Bytes;
use kraftig_mutable::mutable;
use kraftig_spec::controller::{
    ApiError, Decision, MAX_RECORDS_PER_BATCH, MetadataVersion, Record, ReplayError, Response,
};
use kraftig_spec::coordinator::{Event, Kind};
use kraftig_spec::types::Offset;
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::HEADER_SIZE;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::super::records::{self, RecordError};
use super::super::{ControllerError, Reply};
use super::leadership::When;
use super::{Active, Controller};
use crate::quorum::{Acknowledge, ChangeError, ChangeVoters, NotLeader};

/// Maximum size of a record in its batch without its value: three lengths of up to five, five and
/// three bytes, and four constant bytes.
const RECORD_OVERHEAD_BYTES: usize = 17;

/// A change of the voters with its acknowledgement and reply channel.
pub(super) type VotersChange =
    (ChangeVoters, Acknowledge, oneshot::Sender<Result<(), ChangeError>>);

/// An append in progress.
pub(super) enum InFlight {
    /// Records with their expected base offset.
    Records(Offset, oneshot::Receiver<Result<Offset, NotLeader>>),
    /// A change of the voters, which determines the next offset.
    Voters(oneshot::Receiver<Option<Offset>>),
}

/// The result of an append.
#[derive(Clone, Copy)]
pub(super) enum Appended {
    Records { expected: Offset, base: Result<Offset, NotLeader> },
    Voters { end: Option<Offset> },
}

/// Why the records of a decision cannot be appended.
#[derive(Debug, thiserror::Error)]
pub enum Unwritable {
    /// This controller is not active.
    #[error("the controller is not active")]
    NotActive,
    /// An atomic decision exceeds the maximum batch size.
    #[error("the records do not fit into one batch")]
    TooLarge,
    /// A record cannot be serialized.
    #[error(transparent)]
    Encode(#[from] RecordError),
    /// A record contradicts earlier ones.
    #[error(transparent)]
    Replay(#[from] ReplayError),
}

impl From<Unwritable> for ControllerError {
    fn from(why: Unwritable) -> Self {
        match why {
            Unwritable::NotActive => Self::not_controller(),
            Unwritable::TooLarge => Self::new(
                ErrorCode::POLICY_VIOLATION,
                "Unable to perform excessively large batch operation.",
            ),
            Unwritable::Encode(_) | Unwritable::Replay(_) => {
                tracing::error!("Cannot append the records of a decision: {why}");
                Self { code: ErrorCode::UNKNOWN_SERVER_ERROR, message: None }
            }
        }
    }
}

#[mutable]
impl Controller {
    /// Queues the records of a decision, and sends the response when they are committed.
    pub(super) fn append(
        &mut self,
        decision: Result<Decision<Response>, ApiError>,
        when: When,
        reply: Reply,
    ) {
        if let (Err(error), Some(active)) = (&decision, &self.active) {
            self.tracer.rejected(active.next_offset, error.code);
            tracing::debug!("Rejected a request: {error:?}");
        }
        let result = decision.map_err(ControllerError::from).and_then(|decision| {
            self.gather_decision(&decision)?;
            Ok(decision.response)
        });
        let (kind, when) = match result {
            Ok(_) => (Kind::Response, when),
            Err(_) => (Kind::Rejection, When::Immediately),
        };
        // The caller may have disconnected. The decision remains valid.
        self.output(kind, when, |released| drop(reply.send(released.and(result))));
    }

    /// Adds the records of a decision to the metadata and to the queue for the next append. On an
    /// error, nothing changes.
    pub(super) fn gather(&mut self, decided: &[Record], atomic: bool) -> Result<(), Unwritable> {
        let Some(active) = &mut self.active else {
            return Err(Unwritable::NotActive);
        };
        let batch_limit = self.options.max_batch_bytes;
        let mut metadata = active.metadata.clone();
        let mut offset = active.next_offset;
        let mut batches: Vec<Vec<Bytes>> = Vec::new();
        let mut free_bytes = 0;
        for record in decided {
            // The version of a record does not depend on records in the same batch.
            let version = metadata.image().metadata_version().unwrap_or(MetadataVersion::DEFAULT);
            let bytes = records::encode(record, version)?;
            metadata.replay(record, offset, active.epoch)?;
            offset = offset.plus(1);
            let size = bytes.len() + RECORD_OVERHEAD_BYTES;
            if size > free_bytes
                || batches.last().is_some_and(|it| it.len() == MAX_RECORDS_PER_BATCH)
            {
                free_bytes = batch_limit.saturating_sub(HEADER_SIZE);
                if size > free_bytes || atomic && !batches.is_empty() {
                    return Err(Unwritable::TooLarge);
                }
                batches.push(Vec::new());
            }
            free_bytes -= size;
            batches.last_mut().expect("a batch with free space").push(bytes);
        }
        self.tracer.decided(active.next_offset, batches.iter().flatten());
        tracing::debug!("Appending {} records at offset {}", decided.len(), active.next_offset);
        active.metadata = metadata;
        active.next_offset = offset;
        active.gathered.extend(batches);
        if !decided.is_empty() {
            self.advance(Event::Wrote);
        }
        Ok(())
    }

    /// Like [`gather`](Self::gather), with the error for a response.
    pub(super) fn gather_decision(
        &mut self,
        decision: &Decision<Response>,
    ) -> Result<(), ControllerError> {
        let gathered =
            self.gather(&decision.records, decision.atomic).map_err(ControllerError::from);
        gathered.inspect_err(|error| self.tracer.unwritable(error.code.0))
    }

    pub(super) fn append_gathered(&mut self) {
        let Some(active) = &mut self.active else {
            return;
        };
        if active.in_flight.is_some() {
            return;
        }
        if !active.gathered.is_empty() {
            let base = active.gathered_base;
            active.gathered_base = active.next_offset;
            let appended = self.quorum.append(active.epoch, std::mem::take(&mut active.gathered));
            active.in_flight = Some(InFlight::Records(base, appended));
        } else if let Some((change, when, reply)) = active.changes.pop_front() {
            let end = self.quorum.change_voters(change, when, reply);
            active.in_flight = Some(InFlight::Voters(end));
        }
    }

    /// Handles the result of an append of records, if it has arrived.
    pub(super) fn poll_append(&mut self) {
        let in_flight = self.active.as_mut().and_then(|active| active.in_flight.as_mut());
        let Some(InFlight::Records(expected, result)) = in_flight else { return };
        let base = match result.try_recv() {
            Ok(base) => base,
            Err(TryRecvError::Empty) => return,
            Err(TryRecvError::Closed) => Err(NotLeader),
        };
        let appended = Appended::Records { expected: *expected, base };
        self.appended(&appended);
    }

    pub(super) fn appended(&mut self, appended: &Appended) {
        let Some(active) = &mut self.active else { return };
        active.in_flight = None;
        match *appended {
            Appended::Voters { end: Some(end) } => {
                (active.next_offset, active.gathered_base) = (end, end);
                self.advance(Event::Appended { end });
            }
            Appended::Voters { end: None } => {}
            Appended::Records { expected, base: Ok(base) } if base == expected => {
                // No decision is made during an append.
                let end = active.next_offset;
                self.advance(Event::Appended { end });
            }
            Appended::Records { expected, base: Ok(base) } => {
                // Some records contain offsets (for example broker epochs), so they are invalid at
                // any other position.
                tracing::error!(
                    "Records for offset {expected} were appended at offset {base}. Resigning"
                );
                self.quorum.resign();
                self.advance(Event::AppendFailed);
            }
            // The quorum is about to report the loss of leadership.
            Appended::Records { base: Err(NotLeader), .. } => self.advance(Event::AppendFailed),
        }
    }
}

/// Waits for the result of the append in progress.
pub(super) async fn appended(active: &mut Option<Active>) -> Appended {
    match active.as_mut().and_then(|active| active.in_flight.as_mut()) {
        Some(InFlight::Records(expected, appended)) => {
            let base = appended.await.unwrap_or(Err(NotLeader));
            Appended::Records { expected: *expected, base }
        }
        Some(InFlight::Voters(end)) => Appended::Voters { end: end.await.ok().flatten() },
        None => std::future::pending().await,
    }
}
