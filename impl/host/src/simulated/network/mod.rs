//! The simulated network and its faults.
//!
//! turmoil provides host names, addresses and datagrams with random latencies. Streams are a small
//! TCP on top of those, because turmoil's own differs from Linux where a node depends on it: there
//! a partition loses bytes and refuses connections, a reset overtakes data, and a paused process
//! completes no handshake.
//!
//! A machine is named like its [`Process`](super::Process), and outlives it. A process that listens
//! must be named like its host in turmoil. Others can share a host, which must never be crashed.
//!
//! The functions can be called inside and between steps. They affect what is written afterwards.

mod connection;
mod interface;
pub(crate) mod socket;
mod state;

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use state::with_network;

/// Maximum number of datagrams that a machine receives in one step. turmoil drops further ones, and
/// nothing is sent again.
const MAX_DATAGRAMS: usize = 1 << 20;

type Tap = Box<dyn FnMut(&Write<'_>) -> (usize, Verdict)>;

thread_local! {
    static TAP: RefCell<Option<Tap>> = const { RefCell::new(None) };
}

/// One of the two ends of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The end that has connected.
    Client,
    /// The end that has listened.
    Server,
}

/// Bytes that a process writes to a socket.
#[derive(Debug)]
pub struct Write<'a> {
    /// The number of the connection, which is unique in a run.
    pub connection: u64,
    /// The end that writes.
    pub side: Side,
    /// The name of the writing process.
    pub from: &'a Arc<str>,
    /// The name of its peer.
    pub to: &'a Arc<str>,
    /// At least one byte.
    pub bytes: &'a [u8],
}

/// What happens to written bytes, in ascending order of severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// They are sent as usual.
    Deliver,
    /// They arrive this much later, even if the sender resets the connection meanwhile. Further
    /// bytes in their direction wait behind them.
    Hold(Duration),
    /// They are dropped, and the connection breaks.
    Lose,
}

/// Prepares a simulation for this network.
pub fn configure(builder: &mut turmoil::Builder) {
    builder.udp_capacity(MAX_DATAGRAMS);
}

/// Calls `tap` within each write. It returns how many of the bytes the socket accepts, at least
/// one, and what happens to them. Faults that it causes begin after these bytes.
pub fn set_tap(tap: impl FnMut(&Write<'_>) -> (usize, Verdict) + 'static) {
    TAP.set(Some(Box::new(tap)));
}

/// Interrupts one direction. Bytes and connection attempts wait on the sender's machine, even if
/// its process closes the socket or ends. Only a reset of the connection discards them.
pub fn cut(from: &str, to: &str) {
    with_network(|network| network.link(from, to).is_cut = true);
}

/// Ends a [`cut`]. The waiting bytes arrive in order.
pub fn heal(from: &str, to: &str) {
    with_network(|network| {
        network.link(from, to).is_cut = false;
        network.send_waiting();
    });
}

/// Ends all cuts and delays.
pub fn heal_all() {
    with_network(|network| {
        network.links.clear();
        network.send_waiting();
    });
}

/// Sets the time that one direction takes in addition to turmoil's latency.
pub fn set_delay(from: &str, to: &str, delay: Duration) {
    with_network(|network| network.link(from, to).delay = delay);
}

/// Lets the host name `name` lead to the address of `other` when `from` resolves it, as with an
/// outdated record of DNS. If `other` is `name`, the record is right again.
pub fn misdirect(from: &str, name: &str, other: &str) {
    let key = (from.to_owned(), name.to_owned());
    with_network(|network| network.outdated_names.insert(key, other.to_owned()));
}

/// Resets both ends of all connections between two machines, as a firewall may do.
pub fn break_connections(one: &str, other: &str) {
    with_network(|network| network.break_connections(one, other));
}

/// Cuts the power of a machine, whose process has to be killed next. Its peers notice nothing but
/// silence. Their connections are reset when a process of this name listens or connects again.
pub fn vanish(name: &str) {
    with_network(|network| network.vanish(name));
}
