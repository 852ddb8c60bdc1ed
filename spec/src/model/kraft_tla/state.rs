//! A state: servers, messages and counters.

use super::bounds::MAX_SERVERS;
use super::field::Field;
use super::message::{COUNT, Message};
use super::server::Server;

/// A state of the model.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    /// The servers, padded with zeros.
    pub(super) servers: [Server; MAX_SERVERS as usize],
    /// Two bits for each value: see [`Progress`].
    pub(super) values: u8,
    pub(super) elections: u8,
    pub(super) restarts: u8,
    /// All messages that were ever sent, in ascending order.
    pub(super) messages: Vec<Message>,
}

/// The progress of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// No client has proposed it.
    Unsent,
    /// It is in the log of the leader that received it.
    Proposed,
    /// It is committed and acknowledged to the client.
    Acknowledged,
}

const fn value_field(value: u8) -> Field {
    Field::new(2 * (value as u32 - 1), 2)
}

impl State {
    /// The server with this id, from 1.
    pub fn server(&self, id: u8) -> Server {
        self.servers[usize::from(id) - 1]
    }

    /// Copies another state into this one and reuses its allocation.
    pub(super) fn copy_from(&mut self, other: &Self) {
        let mut messages = std::mem::take(&mut self.messages);
        messages.clear();
        messages.extend_from_slice(&other.messages);
        *self = Self { messages, ..*other };
    }

    pub(super) fn set(&mut self, id: u8, server: Server) {
        self.servers[usize::from(id) - 1] = server;
    }

    /// The progress of a value; values count from 1.
    pub fn progress(&self, value: u8) -> Progress {
        match value_field(value).get(u64::from(self.values)) {
            0 => Progress::Unsent,
            1 => Progress::Proposed,
            _ => Progress::Acknowledged,
        }
    }

    pub(super) fn set_progress(&mut self, value: u8, progress: Progress) {
        self.values = value_field(value).set(u64::from(self.values), progress as u64) as u8;
    }

    /// All messages that were ever sent, in ascending order.
    pub fn messages(&self) -> &[Message] {
        &self.messages
    }

    /// The index of a message, or the index at which to insert it.
    fn find(&self, message: Message) -> Result<usize, usize> {
        let at = self.messages.partition_point(|other| other.content() < message.content());
        match self.messages.get(at) {
            Some(other) if other.content() == message.content() => Ok(at),
            _ => Err(at),
        }
    }

    /// Adds a copy of a message. With `once`, a message that was sent before is not sent again.
    /// Returns whether it was sent.
    pub(super) fn send(&mut self, message: Message, once: bool) -> bool {
        match self.find(message) {
            Ok(_) if once => return false,
            Ok(at) => {
                let count = self.messages[at].get(COUNT) + 1;
                assert!(count <= COUNT.mask(), "a message has at most {} copies", COUNT.mask());
                self.messages[at] = self.messages[at].with(COUNT, count);
            }
            Err(at) => self.messages.insert(at, message.with(COUNT, 1)),
        }
        true
    }

    /// Removes a copy.
    pub(super) fn deliver(&mut self, message: Message) {
        let at = self.find(message).expect("a delivered message was sent");
        let count = self.messages[at].get(COUNT);
        self.messages[at] = self.messages[at].with(COUNT, count - 1);
    }

    /// Whether a copy is in flight.
    pub(super) fn is_in_flight(&self, message: Message) -> bool {
        self.find(message).is_ok_and(|at| self.messages[at].get(COUNT) > 0)
    }

    pub(super) fn was_sent(&self, message: Message) -> bool {
        self.find(message).is_ok()
    }
}
