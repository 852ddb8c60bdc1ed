//! The state of a connection in the kernels of its two machines.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::task::Waker;
use std::time::Duration;

use super::Side;

/// Identifies one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SocketId {
    pub(super) connection: u64,
    pub(super) side: Side,
}

impl SocketId {
    pub(super) fn peer(self) -> Self {
        let side = match self.side {
            Side::Client => Side::Server,
            Side::Server => Side::Client,
        };
        Self { side, ..self }
    }
}

/// What one end sends to the other. Segments are never lost, so there are no acknowledgements.
#[derive(Debug)]
pub(super) enum Segment {
    /// The first segment of each end, unless the server refuses the connection.
    Open,
    /// Without bytes, this is a keepalive probe.
    Data(Vec<u8>),
    /// The sender writes no more.
    Finish,
    Reset,
}

/// The two ends of a connection, indexed by [`Side`].
pub(super) type Connection = [End; 2];

/// One end of a connection.
pub(super) struct End {
    /// The index of its machine.
    pub(super) machine: usize,
    /// That of a client has no IP address until its first segment has arrived.
    pub(super) address: SocketAddr,
    /// Whether [`Segment::Open`] has arrived.
    pub(super) is_established: bool,
    /// Whether the process has dropped the socket.
    pub(super) is_closed: bool,
    pub(super) has_zero_linger: bool,
    pub(super) has_finished: bool,
    pub(super) has_peer_finished: bool,
    pub(super) is_reset: bool,
    pub(super) outage: Option<Outage>,
    /// The segments that wait for the end of a cut, with their additional delays.
    pub(super) waiting: VecDeque<(Segment, Duration)>,
    /// The bytes that the process has not read yet.
    pub(super) unread: VecDeque<u8>,
    /// The sequence number of the next segment that is sent.
    next_sent: u64,
    next_received: u64,
    /// The segments that have overtaken others, by their sequence numbers.
    early: BTreeMap<u64, Segment>,
    wakers: Vec<Waker>,
}

/// The reason why no further segment of an end reaches its peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    /// The peer is sent a reset instead.
    Broken,
    /// Its machine has no power.
    Vanished,
}

impl End {
    pub(super) fn new(machine: usize, address: SocketAddr) -> Self {
        Self {
            machine,
            address,
            is_established: false,
            is_closed: false,
            has_zero_linger: false,
            has_finished: false,
            has_peer_finished: false,
            is_reset: false,
            outage: None,
            waiting: VecDeque::new(),
            unread: VecDeque::new(),
            next_sent: 0,
            next_received: 0,
            early: BTreeMap::new(),
            wakers: Vec::new(),
        }
    }

    /// Returns whether no further bytes will arrive.
    pub(super) fn is_input_over(&self) -> bool {
        self.has_peer_finished || self.is_reset
    }

    pub(super) fn take_sequence(&mut self) -> u64 {
        self.next_sent += 1;
        self.next_sent - 1
    }

    /// Stores a segment for [`Self::next_in_order`].
    pub(super) fn arrive(&mut self, sequence: u64, segment: Segment) {
        self.early.insert(sequence, segment);
    }

    pub(super) fn next_in_order(&mut self) -> Option<Segment> {
        let segment = self.early.remove(&self.next_received)?;
        self.next_received += 1;
        Some(segment)
    }

    /// Discards the bytes that have not left the machine.
    pub(super) fn discard_waiting(&mut self) {
        self.waiting.retain(|(segment, _)| matches!(segment, Segment::Open | Segment::Reset));
    }

    /// Registers a task for the next call of [`Self::wake`].
    pub(super) fn register(&mut self, waker: &Waker) {
        if !self.wakers.iter().any(|known| known.will_wake(waker)) {
            self.wakers.push(waker.clone());
        }
    }

    pub(super) fn wake(&mut self) {
        self.wakers.drain(..).for_each(Waker::wake);
    }
}
