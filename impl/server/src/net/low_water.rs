//! The number of bytes that a socket has to receive before its reader is woken (`SO_RCVLOWAT`).
//!
//! A large request arrives in many parts. Waking a thread for each of them costs more than its
//! decryption.

use std::pin::Pin;
use std::task::Context;
use std::time::Duration;

use kraftig_host::net::{self, TcpStream};
use tokio::time::{Sleep, sleep};

/// The highest mark: the default size of the largest batch.
const MAX_BYTES: usize = 1 << 20;
/// Number of large requests for which a receive buffer has space. The client can send further ones
/// while the first is processed.
const BUFFERED_REQUESTS: usize = 4;
/// Time after which any byte wakes the reader. A slow client must not appear to stall, and a small
/// receive buffer may never hold enough.
const MAX_DELAY: Duration = Duration::from_millis(10);

/// The low-water mark of a socket.
#[derive(Debug, Default)]
pub(super) struct LowWater {
    /// The mark, or `None` for the default of one byte.
    bytes: Option<usize>,
    /// The size of requests for which the receive buffer has been enlarged.
    request_bytes: usize,
    /// The end of the current wait.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl LowWater {
    /// Delays the next wakeup of the task until there are `expected_bytes`, which the client has to
    /// send before it gets a response.
    pub(super) fn wait_for(
        &mut self,
        socket: &TcpStream,
        expected_bytes: usize,
        context: &mut Context<'_>,
    ) {
        let deadline = self.deadline.get_or_insert_with(|| Box::pin(sleep(MAX_DELAY)));
        let is_in_time = deadline.as_mut().poll(context).is_pending();
        let bytes = expected_bytes.min(MAX_BYTES);
        self.enlarge_buffer(socket, bytes);
        self.set(socket, is_in_time.then_some(bytes));
    }

    /// Linux enlarges the receive buffer to the highest mark so far, unless
    /// `socket.receive.buffer.bytes` has set its size. Setting the size here would end that growth,
    /// and is limited to 208 KiB on many systems.
    fn enlarge_buffer(&mut self, socket: &TcpStream, request_bytes: usize) {
        if request_bytes > self.request_bytes {
            self.request_bytes = request_bytes.next_power_of_two();
            self.set(socket, Some(BUFFERED_REQUESTS * self.request_bytes));
        }
    }

    /// Ends the current wait, because bytes have arrived.
    pub(super) fn received(&mut self) {
        self.deadline = None;
    }

    /// Lets any byte wake the task again.
    pub(super) fn reset(&mut self, socket: &TcpStream) {
        self.received();
        self.set(socket, None);
    }

    /// If the socket already has that many bytes, the system wakes the task.
    fn set(&mut self, socket: &TcpStream, bytes: Option<usize>) {
        if std::mem::replace(&mut self.bytes, bytes) != bytes {
            net::set_low_water(socket, bytes.unwrap_or(1));
        }
    }
}
