//! Ports for nodes whose port has to be known before they listen.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU16, Ordering};

/// Returns an unused port between 10000 and 29999, a different one for each call. Outgoing
/// connections usually get ports above 32767 from the kernel, and the scripts in `tests` use none
/// below 30000. Therefore the port remains free until the node listens, and during its restarts.
pub(crate) fn free_port() -> u16 {
    static TRIED: AtomicU16 = AtomicU16::new(0);
    loop {
        let other = TRIED.fetch_add(1, Ordering::Relaxed);
        let port = 10_000 + (std::process::id() as u16).wrapping_add(other) % 20_000;
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}
