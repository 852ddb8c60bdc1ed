//! Messages, packed into words.

use super::field::Field;

/// A message, and the number of its copies in flight. A message stays in the state after its last
/// copy is delivered, because some messages are sent only once.
///
/// A response contains the fields of its request. The lowest bits are the count and then the names
/// of servers, so that renaming servers reorders only messages that differ in nothing else.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Message(pub(super) u32);

/// The kind of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// A candidate requests a vote, with the end of its log.
    VoteRequest,
    /// Whether the vote is granted.
    VoteResponse,
    /// A leader announces itself.
    BeginQuorumRequest,
    /// The response to `BeginQuorumRequest`. Servers ignore it.
    BeginQuorumResponse,
    /// A follower fetches the entry after its last.
    FetchRequest,
    /// The next entry, or none if there is none yet.
    Fetched,
    /// The logs diverge: where the follower has to truncate its log.
    Diverging,
    /// The fetch was sent to a server that does not lead in that epoch.
    Refused,
}

impl Kind {
    pub(super) const ALL: [Self; 8] = [
        Self::VoteRequest,
        Self::VoteResponse,
        Self::BeginQuorumRequest,
        Self::BeginQuorumResponse,
        Self::FetchRequest,
        Self::Fetched,
        Self::Diverging,
        Self::Refused,
    ];

    /// Whether the message is a response to a fetch.
    pub(super) fn is_fetch_response(self) -> bool {
        self >= Self::Fetched
    }

    /// Whether the message names a leader other than its sender.
    pub(super) fn names_leader(self) -> bool {
        matches!(self, Self::VoteResponse | Self::Refused)
    }
}

pub(super) const COUNT: Field = Field::new(0, 4);
/// The known leader. Servers count from 1; 0 is none.
pub(super) const LEADER: Field = Field::new(4, 3);
pub(super) const TO: Field = Field::new(7, 3);
pub(super) const FROM: Field = Field::new(10, 3);
/// The three fields that name servers.
pub(super) const NAMES: Field = Field::new(4, 9);
/// The high watermark of the server that responds to a fetch.
pub(super) const HIGH: Field = Field::new(13, 2);
/// The value of an entry, the offset where logs diverge, an error, or whether a vote is granted.
pub(super) const DETAIL: Field = Field::new(15, 2);
/// The epoch that belongs to [`DETAIL`], or the epoch of the server that refuses a fetch.
pub(super) const DETAIL_EPOCH: Field = Field::new(17, 3);
/// The epoch of the last entry of the requesting server.
pub(super) const LAST: Field = Field::new(20, 3);
/// The number of entries in the log of the requesting server.
pub(super) const OFFSET: Field = Field::new(23, 2);
/// The epoch of a request. The response to a fetch contains it too; any other response has its
/// sender's epoch here.
pub(super) const EPOCH: Field = Field::new(25, 3);
pub(super) const KIND: Field = Field::new(28, 3);
/// Epoch, offset and last epoch: the content of a fetch.
pub(super) const FETCH: Field = Field::new(20, 8);

/// Values of [`DETAIL`] in responses to `VoteRequest` and `BeginQuorumRequest`.
pub(super) const GRANTED: u64 = 1;
pub(super) const FENCED: u64 = 2;

/// Values of [`DETAIL`] in a refused fetch.
pub(super) const NOT_LEADER: u64 = 1;
pub(super) const FENCED_LEADER_EPOCH: u64 = 2;
pub(super) const UNKNOWN_LEADER_EPOCH: u64 = 3;

impl Message {
    /// Creates a message with no other fields set and no copy in flight.
    pub(super) fn new(kind: Kind, from: u8, to: u8) -> Self {
        Self(0).with(KIND, kind as u64).with(FROM, u64::from(from)).with(TO, u64::from(to))
    }

    #[must_use]
    pub(super) fn with(self, field: Field, value: u64) -> Self {
        Self(field.set(u64::from(self.0), value) as u32)
    }

    pub(super) fn get(self, field: Field) -> u64 {
        field.get(u64::from(self.0))
    }

    /// The message without the number of its copies.
    #[must_use]
    pub(super) fn content(self) -> Self {
        self.with(COUNT, 0)
    }

    /// All fields except names of servers.
    pub(super) fn nameless(self) -> u32 {
        self.0 & !(NAMES.mask() as u32)
    }

    /// The kind of the message.
    pub fn kind(self) -> Kind {
        Kind::ALL[self.get(KIND) as usize]
    }

    /// The sender; servers count from 1.
    pub fn from(self) -> u8 {
        self.get(FROM) as u8
    }

    /// The receiver.
    pub fn to(self) -> u8 {
        self.get(TO) as u8
    }

    /// The number of copies in flight.
    pub fn count(self) -> u8 {
        self.get(COUNT) as u8
    }

    /// The epoch of a request, or of the fetch that a response belongs to; otherwise the epoch of
    /// the responding server.
    pub fn epoch(self) -> u8 {
        self.get(EPOCH) as u8
    }

    /// The epoch of the server that sent this response.
    pub(super) fn responder_epoch(self) -> u8 {
        if self.kind() == Kind::Refused { self.get(DETAIL_EPOCH) as u8 } else { self.epoch() }
    }

    /// The leader named by this response, or 0 if its sender knows none.
    pub(super) fn leader(self) -> u8 {
        match self.kind() {
            Kind::Fetched | Kind::Diverging => self.from(),
            _ => self.get(LEADER) as u8,
        }
    }

    /// Whether this response reports an error.
    pub(super) fn is_error(self) -> bool {
        match self.kind() {
            Kind::VoteResponse | Kind::BeginQuorumResponse => self.get(DETAIL) == FENCED,
            kind => kind == Kind::Refused,
        }
    }
}
