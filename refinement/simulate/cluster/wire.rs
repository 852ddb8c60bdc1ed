//! The Kafka requests and responses of all processes, at the moment when they are written.
//!
//! Faults are aimed at these moments, and workloads check here what any client receives.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
pub(crate) use kraftig_host::simulated::network::Verdict;
use kraftig_host::simulated::network::{self, Side, Write};
use kraftig_host::simulated::now;
use kraftig_wire::messages::envelope_request::EnvelopeRequest;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::response_header::ResponseHeader;
use kraftig_wire::{
    Api, Message as _, Reader, Request, decode_request_header, header_version_response,
};

type Observer = Box<dyn FnMut(&Message) -> Verdict>;
type Selector = Box<dyn Fn(&Message) -> bool>;

/// The replica id with which a broker fetches the records for a hole.
const REPAIRER: i32 = -2;
/// The last version of Fetch with the field `ReplicaId`.
const LAST_WITH_REPLICA_ID: i16 = 14;

thread_local! {
    static OBSERVERS: RefCell<Vec<Observer>> = const { RefCell::new(Vec::new()) };
    static INTERCEPTED: RefCell<Vec<Selector>> = const { RefCell::new(Vec::new()) };
    static REQUEST_COUNTS: RefCell<BTreeMap<i16, u64>> = const { RefCell::new(BTreeMap::new()) };
}

/// A complete request or response.
#[derive(Clone, Debug)]
pub struct Message {
    /// The name of the sending process.
    pub(crate) from: Arc<str>,
    /// The name of the receiving process.
    pub(crate) to: Arc<str>,
    /// The number of the connection, which is unique in a run.
    pub(crate) connection: u64,
    /// The API. For a response this is its request's, like the next two fields.
    pub(crate) api_key: i16,
    pub(crate) version: i16,
    /// When the request was written, since the start of the run.
    pub(crate) requested_at: Duration,
    /// The request with its header, but without the length.
    request: Bytes,
    /// The same of the response, if the message is one.
    response: Option<Bytes>,
}

impl Message {
    pub(crate) fn is_request(&self) -> bool {
        self.response.is_none()
    }

    pub(crate) fn is_response(&self) -> bool {
        self.response.is_some()
    }

    /// Returns whether it is a request or a response of the API of `R`.
    pub(crate) fn is<R: Request>(&self) -> bool {
        self.api_key == R::KEY
    }

    /// Returns whether it belongs to a fetch for the repair of a damaged replica.
    pub(crate) fn is_of_repair(&self) -> bool {
        self.version <= LAST_WITH_REPLICA_ID
            && self.request::<FetchRequest>().is_some_and(|it| it.replica_id == REPAIRER)
    }

    /// Returns the correlation id, which a response shares with its request.
    pub(crate) fn correlation_id(&self) -> Option<i32> {
        self.request.get(4..)?.first_chunk().copied().map(i32::from_be_bytes)
    }

    /// Returns the message with its header, but without the length.
    pub(crate) fn bytes(&self) -> &Bytes {
        self.response.as_ref().unwrap_or(&self.request)
    }

    /// Decodes the request if it is an `R`. For a response, this is the request that it belongs to.
    pub(crate) fn request<R: Request>(&self) -> Option<R> {
        let mut reader = Reader::new(self.is::<R>().then(|| self.request.clone())?);
        decode_request_header(&mut reader).ok()?;
        R::decode(&mut reader, self.version).ok()
    }

    /// Decodes the message if it is the response to an `R`.
    pub(crate) fn response<R: Request>(&self) -> Option<R::Response> {
        let mut reader = Reader::new(self.response.as_ref().filter(|_| self.is::<R>())?.clone());
        ResponseHeader::decode(&mut reader, header_version_response(R::KEY, self.version)?).ok()?;
        R::Response::decode(&mut reader, self.version).ok()
    }

    /// Returns the message inside, if this is an envelope that contains one.
    pub(crate) fn enveloped(&self) -> Option<Self> {
        let request = self.request::<EnvelopeRequest>()?.request_data;
        let (api_key, version) = api_and_version(&request)?;
        let response = match self.response {
            Some(_) => Some(self.response::<EnvelopeRequest>()?.response_data?),
            None => None,
        };
        Some(Self { api_key, version, request, response, ..self.clone() })
    }
}

/// Starts to watch the network. This has to precede the first connection.
pub(crate) fn start() {
    let mut connections = BTreeMap::<u64, Connection>::new();
    network::set_tap(move |write| {
        let (count, message) = connections.entry(write.connection).or_default().take(write);
        (count, message.map_or(Verdict::Deliver, |message| notify(&message)))
    });
}

/// Calls `observer` with each later message, while its sender writes the last byte. The most severe
/// verdict of all observers applies.
///
/// An observer may kill or pause processes and change the network. That does not affect the current
/// message: it is still sent, unless the verdict is [`Verdict::Lose`].
pub(crate) fn observe(observer: impl FnMut(&Message) -> Verdict + 'static) {
    OBSERVERS.with_borrow_mut(|observers| observers.push(Box::new(observer)));
}

/// Loses each later message that is selected, with its connection. No observer sees it.
pub(crate) fn intercept(selects: impl Fn(&Message) -> bool + 'static) {
    INTERCEPTED.with_borrow_mut(|selectors| selectors.push(Box::new(selects)));
}

/// Returns the number of requests so far, by the name of their API.
pub(crate) fn request_counts() -> BTreeMap<&'static str, u64> {
    REQUEST_COUNTS
        .with_borrow(|counts| counts.iter().map(|(key, count)| (api_name(*key), *count)).collect())
}

/// Returns the number of all requests so far.
pub(crate) fn requests() -> u64 {
    REQUEST_COUNTS.with_borrow(|counts| counts.values().sum())
}

fn notify(message: &Message) -> Verdict {
    if message.is_request() {
        REQUEST_COUNTS.with_borrow_mut(|counts| *counts.entry(message.api_key).or_default() += 1);
    }
    if INTERCEPTED.with_borrow(|selectors| selectors.iter().any(|selects| selects(message))) {
        tracing::debug!("A message from {} to {} is intercepted", message.from, message.to);
        return Verdict::Lose;
    }
    // Not borrowed during the calls, because an observer may add another one.
    let mut observers = OBSERVERS.take();
    let verdict = observers.iter_mut().map(|observer| observer(message)).max();
    let verdict = verdict.unwrap_or(Verdict::Deliver);
    observers.append(&mut OBSERVERS.take());
    OBSERVERS.set(observers);
    tracing::debug!(
        "{} {} from {} to {} on connection {}, {} bytes: {verdict:?}",
        message.enveloped().map_or_else(
            || api_name(message.api_key).to_owned(),
            |inner| format!("Envelope with {}", api_name(inner.api_key))
        ),
        if message.is_request() { "request" } else { "response" },
        message.from,
        message.to,
        message.connection,
        message.bytes().len()
    );
    verdict
}

fn api_name(key: i16) -> &'static str {
    Api::by_key(key).map_or("Unknown", |api| api.name)
}

fn api_and_version(mut request: &[u8]) -> Option<(i16, i16)> {
    Some((request.try_get_i16().ok()?, request.try_get_i16().ok()?))
}

/// The incomplete frames and the pending requests of a connection.
#[derive(Default)]
struct Connection {
    request: PartialFrame,
    response: PartialFrame,
    pending: VecDeque<Message>,
}

impl Connection {
    /// Takes the bytes of a write up to the end of a frame. Returns their number, and the message
    /// that they complete.
    fn take(&mut self, write: &Write<'_>) -> (usize, Option<Message>) {
        match write.side {
            Side::Client => {
                let (count, frame) = self.request.take(write.bytes);
                (count, frame.and_then(|frame| self.add_request(write, frame)))
            }
            Side::Server => {
                let (count, frame) = self.response.take(write.bytes);
                (count, frame.and_then(|frame| self.add_response(frame)))
            }
        }
    }

    fn add_request(&mut self, write: &Write<'_>, request: Bytes) -> Option<Message> {
        let (api_key, version) = api_and_version(&request)?;
        let message = Message {
            from: write.from.clone(),
            to: write.to.clone(),
            connection: write.connection,
            api_key,
            version,
            requested_at: now(),
            request,
            response: None,
        };
        self.pending.push_back(message.clone());
        Some(message)
    }

    fn add_response(&mut self, response: Bytes) -> Option<Message> {
        let correlation_id = response.get(..4);
        // A produce request with `acks=0` has no response.
        let request = std::iter::from_fn(|| self.pending.pop_front())
            .find(|pending| pending.request.get(4..8) == correlation_id)?;
        Some(Message { from: request.to, to: request.from, response: Some(response), ..request })
    }
}

/// The beginning of a frame.
#[derive(Default)]
pub struct PartialFrame(BytesMut);

impl PartialFrame {
    /// Takes bytes up to the end of the frame. Returns their number, and the frame without its
    /// length if it is complete.
    pub fn take(&mut self, bytes: &[u8]) -> (usize, Option<Bytes>) {
        let before = self.0.len();
        self.0.extend_from_slice(bytes);
        let end = self.0.first_chunk().map(|length| 4 + u32::from_be_bytes(*length) as usize);
        match end.filter(|end| *end <= self.0.len()) {
            Some(end) => (end - before, Some(std::mem::take(&mut self.0).freeze().slice(4..end))),
            None => (bytes.len(), None),
        }
    }
}
