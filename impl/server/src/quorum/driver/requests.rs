//! Handles the requests of other nodes. The protocol responds immediately, except to fetches that
//! wait for new records.

use std::time::Duration;

use bytes::Bytes;
use kraftig_mutable::mutable;
use kraftig_spec::quorum::{
    self, Answer, Error, Event, Fetch, FetchAnswer, ReadFrom, Request, Response,
};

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
    /// Handles a request of another node. The response to a fetch can be delayed by up to half a
    /// second.
    pub fn request(
        &mut self,
        request: Request,
        wait: Duration,
        reply: E::Reply,
    ) -> Result<(), QuorumError> {
        match request {
            Request::FetchSnapshot(fetch) => self.fetch_snapshot(fetch, usize::MAX, reply),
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
                let response = self.with_records(&response)?;
                self.respond(reply, response, Bytes::new())?;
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

    /// Reads the records for a response.
    pub(super) fn with_records(
        &mut self,
        response: &Response<ReadFrom>,
    ) -> Result<Response<Bytes>, QuorumError> {
        let read = match &response.answer {
            Answer::Fetch(FetchAnswer { records: Some(read), .. }) => {
                self.storage.read(*read, self.fetch_bytes)?
            }
            _ => Bytes::new(),
        };
        Ok(response.map(|_| read))
    }

    pub(super) fn wake(&mut self) -> Result<(), QuorumError> {
        for parked in std::mem::take(&mut self.parked) {
            let left = parked.until.saturating_sub(self.env.now());
            self.step_request(Request::Fetch(parked.fetch), left, parked.reply)?;
        }
        Ok(())
    }
}
