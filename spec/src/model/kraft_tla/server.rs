//! A server, packed into a word.

use super::bounds::MAX_VALUES;
use super::field::Field;

/// A server: its election state, its log and its pending fetch.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Server(pub(super) u64);

/// The role of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// It knows no leader and has not voted.
    Unattached,
    /// It has voted for another server.
    Voted,
    /// It requests votes.
    Candidate,
    /// It leads the quorum in its epoch.
    Leader,
    /// It follows a leader.
    Follower,
    /// It observed an inconsistency that the protocol should exclude. Its epoch is then 0.
    Illegal,
}

impl Role {
    const ALL: [Self; 6] = [
        Self::Unattached,
        Self::Voted,
        Self::Candidate,
        Self::Leader,
        Self::Follower,
        Self::Illegal,
    ];
}

/// The part of a server's state that an election changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Election {
    pub(super) role: Role,
    pub(super) epoch: u8,
    /// Servers count from 1; 0 is none.
    pub(super) leader: u8,
}

pub(super) const ROLE: Field = Field::new(0, 3);
pub(super) const EPOCH: Field = Field::new(3, 3);
pub(super) const HIGH: Field = Field::new(6, 2);
pub(super) const LOG: Field = Field::new(8, 15);
/// The pending fetch, as [`super::message::FETCH`]; 0 if there is none.
pub(super) const FETCH: Field = Field::new(23, 8);
/// The server that the pending fetch was sent to.
pub(super) const FETCH_TARGET: Field = Field::new(31, 3);
pub(super) const VOTED: Field = Field::new(34, 3);
pub(super) const LEADER: Field = Field::new(37, 3);
/// The three fields that name servers.
pub(super) const NAMES: Field = Field::new(31, 9);
/// The servers that granted their vote, a bit for each.
pub(super) const VOTES: Field = Field::new(40, 5);
/// A leader's view of each server's log end offset.
pub(super) const ENDS: Field = Field::new(45, 10);

const ENTRY: u32 = 5;
const END: u32 = 2;

/// The field for the log end offset of the server at `place`.
pub(super) const fn end_of(place: usize) -> Field {
    Field::new(45 + END * place as u32, END)
}

/// The field for an entry's value. Values count from 1; 0 is no entry.
pub(super) const fn value_at(offset: usize) -> Field {
    Field::new(8 + ENTRY * (offset as u32 - 1), 2)
}

/// The field for an entry's epoch. Offsets count from 1.
pub(super) const fn epoch_at(offset: usize) -> Field {
    Field::new(8 + ENTRY * (offset as u32 - 1) + 2, 3)
}

impl Server {
    /// The initial state.
    pub(super) fn new() -> Self {
        Self(0).with(EPOCH, 1)
    }

    #[must_use]
    pub(super) fn with(self, field: Field, value: u64) -> Self {
        Self(field.set(self.0, value))
    }

    pub(super) fn get(self, field: Field) -> u64 {
        field.get(self.0)
    }

    /// The role of the server.
    pub fn role(self) -> Role {
        Role::ALL[self.get(ROLE) as usize]
    }

    /// The current epoch.
    pub fn epoch(self) -> u8 {
        self.get(EPOCH) as u8
    }

    /// The known leader; servers count from 1, and 0 is none.
    pub fn leader(self) -> u8 {
        self.get(LEADER) as u8
    }

    /// The high watermark: the number of entries that the server knows to be committed.
    pub fn high_watermark(self) -> usize {
        self.get(HIGH) as usize
    }

    /// The number of entries in the log.
    pub fn end(self) -> usize {
        (64 - self.get(LOG).leading_zeros()).div_ceil(ENTRY) as usize
    }

    /// The epoch and value of an entry. Offsets count from 1.
    pub fn entry(self, offset: usize) -> Option<(u8, u8)> {
        (1..=self.end())
            .contains(&offset)
            .then(|| (self.get(epoch_at(offset)) as u8, self.get(value_at(offset)) as u8))
    }

    /// The epoch of the last entry, or 0 if the log is empty.
    pub(super) fn last_epoch(self) -> u8 {
        self.entry(self.end()).map_or(0, |(epoch, _)| epoch)
    }

    pub(super) fn holds(self, value: u8) -> bool {
        (1..=self.end()).any(|offset| self.get(value_at(offset)) == u64::from(value))
    }

    #[must_use]
    pub(super) fn append(self, epoch: u64, value: u64) -> Self {
        let offset = self.end() + 1;
        assert!(offset <= usize::from(MAX_VALUES), "a log holds each value once");
        self.with(epoch_at(offset), epoch).with(value_at(offset), value)
    }

    #[must_use]
    pub(super) fn truncate(self, end: usize) -> Self {
        let kept = (1 << (ENTRY as usize * end)) - 1;
        self.with(LOG, self.get(LOG) & kept)
    }

    /// The offset and epoch of the last entry whose epoch is at most `epoch`, or zeros if there is
    /// none.
    pub(super) fn end_of_epoch(self, epoch: u64) -> (usize, u64) {
        let at = |offset: &usize| self.get(epoch_at(*offset)) <= epoch;
        let last = (1..=self.end()).rev().find(at);
        last.map_or((0, 0), |offset| (offset, self.get(epoch_at(offset))))
    }

    pub(super) fn election(self) -> Election {
        Election { role: self.role(), epoch: self.epoch(), leader: self.leader() }
    }

    #[must_use]
    pub(super) fn with_election(self, Election { role, epoch, leader }: Election) -> Self {
        self.with(ROLE, role as u64).with(EPOCH, u64::from(epoch)).with(LEADER, u64::from(leader))
    }

    #[must_use]
    pub(super) fn without_pending_fetch(self) -> Self {
        self.with(FETCH, 0).with(FETCH_TARGET, 0)
    }
}
