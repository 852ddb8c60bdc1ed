//! Handles the requests of other nodes. The protocol responds immediately, except to fetches that
//! wait for new records.

use std::time::Duration;

use bytes::Bytes;
use kraftig_mutable::mutable;
use kraftig_spec::quorum::{
    self, Answer, Claim, Error, Event, Fetch, FetchAnswer, ReadFrom, Request, Response,
};
use kraftig_spec::types::NodeId;

use super::{Driver, Environment, QuorumError};

/// Maximum time that a fetch waits for new records. The sender then repeats it.
const MAX_FETCH_WAIT: Duration = Duration::from_millis(500);
/// Maximum number of waiting fetches. Further ones get a response immediately.
const MAX_PARKED: usize = 1024;

/// A fetch that waits for new records.
pub(super) struct Parked<R> {
    pub(super) fetch: Fetch,
    pub(super) until: Duration,
    pub(super) reply: R,
}

#[mutable]
impl<E: Environment> Driver<E> {
    /// Handles a request without a claim, as Kafka sends it.
    pub fn request(
        &mut self,
        request: Request,
        wait: Duration,
        reply: E::Reply,
    ) -> Result<(), QuorumError> {
        self.request_with(None, request, (wait, usize::MAX), reply)
    }

    /// Handles a request of another node. The response to a fetch can be delayed by up to `wait`,
    /// but at most half a second. A chunk of a snapshot has at most `max_bytes` bytes.
    pub fn request_with(
        &mut self,
        claim: Option<&Claim>,
        request: Request,
        (wait, max_bytes): (Duration, usize),
        reply: E::Reply,
    ) -> Result<(), QuorumError> {
        let verdict = self.history.judge(&self.state, claim);
        if !self.admits(verdict, claim.map_or(NodeId(-1), |claim| claim.replica.id))? {
            // A new node of Kafka would end at a rejection. It gets the error of a stopped node.
            if claim.is_none() {
                return Ok(());
            }
            let Some(response) = self.step(Event::Rejected { request })?.response else {
                return Ok(());
            };
            return self.respond(reply, response.map(|_| Bytes::new()), Bytes::new());
        }
        match request {
            Request::FetchSnapshot(fetch) => self.fetch_snapshot(fetch, max_bytes, reply),
            request => self.step_request(request, wait.min(MAX_FETCH_WAIT), reply),
        }
    }

    pub(super) fn step_request(
        &mut self,
        mut request: Request,
        wait: Duration,
        reply: E::Reply,
    ) -> Result<(), QuorumError> {
        if let Request::Fetch(fetch) = &mut request {
            fetch.may_park &= self.parked.len() < MAX_PARKED;
        }
        let outcome = self.step_alone(Event::Requested { request: request.clone() })?;
        // As in Kafka, a negative id is that of a client, which is not listed as an observer.
        if let Request::Fetch(fetch) = &request
            && fetch.replica.id.0 >= 0
            && outcome.response.as_ref().is_none_or(|response| response.error == Error::None)
            && let before = self.replicas.get(fetch.replica)
            && let Some(progress) = quorum::fetched(&self.state, before, fetch)
        {
            self.replicas.fetched(fetch.replica, progress, self.env.unix_ms());
        }
        match (outcome.response, request) {
            (Some(response), _) => {
                // Without a response, the sender gets an error and repeats its request.
                if let Some(response) = self.with_records(&response)? {
                    self.respond(reply, response, Bytes::new())?;
                }
            }
            (None, Request::Fetch(fetch)) if outcome.parked => {
                let until = self.env.now() + wait;
                self.parked.push_back(Parked { fetch, until, reply });
            }
            // The protocol responds to every request or parks it. A dropped reply would close the
            // connection.
            (None, _) => {}
        }
        if outcome.wake { self.wake() } else { Ok(()) }
    }

    /// Reads the records for a response. Returns `None` if they are damaged.
    fn with_records(
        &mut self,
        response: &Response<ReadFrom>,
    ) -> Result<Option<Response<Bytes>>, QuorumError> {
        let Answer::Fetch(FetchAnswer { records: Some(read), .. }) = response.answer else {
            return Ok(Some(response.map(|_| Bytes::new())));
        };
        let records = self.storage.read(read, self.fetch_bytes)?;
        if records.is_none() {
            // The controller has no copy of later records. The next start fetches them.
            if read.offset >= self.delivered {
                return Err(QuorumError::Unreadable(read.offset));
            }
            self.replace_damaged(read.offset.plus(1))?;
        }
        Ok(records.map(|records| response.map(|_| records)))
    }

    pub(super) fn wake(&mut self) -> Result<(), QuorumError> {
        for parked in std::mem::take(&mut self.parked) {
            let left = parked.until.saturating_sub(self.env.now());
            self.step_request(Request::Fetch(parked.fetch), left, parked.reply)?;
        }
        Ok(())
    }
}
