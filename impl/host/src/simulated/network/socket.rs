//! The sockets and the name resolution of a simulated process.

use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use tokio::io::ReadBuf;
use tokio::time::timeout;

use super::connection::{End, Segment, SocketId};
use super::interface::MAX_SEGMENT_BYTES;
use super::state::{with_network, with_network_if_exists};
use super::{TAP, Verdict, Write};
use crate::simulated::Process;

/// One of this many reads and writes transfers only a part of the bytes.
const PARTIAL_ONE_IN: u8 = 32;

/// Returns the address of a host of turmoil, as the current process finds it.
pub(crate) fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let key = Process::current().map(|process| (process.name().to_owned(), host.to_owned()));
    let other = with_network(|network| network.outdated_names.get(&key?).cloned());
    let host = other.as_deref().unwrap_or(host);
    let lookup = pin!(turmoil::net::lookup_host((host, port)));
    match lookup.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(addresses) => Ok(addresses?.collect()),
        Poll::Pending => unreachable!("turmoil resolves names at once"),
    }
}

/// Returns the name of the machine that `process` reaches at `ip`.
pub(crate) fn machine_at(process: &Process, ip: IpAddr) -> Option<String> {
    if ip.is_loopback() { Some(process.name().to_owned()) } else { turmoil::reverse_lookup(ip) }
}

/// A simulated listener. Its backlog has no limit.
#[derive(Debug)]
pub(crate) struct Listener {
    process: Process,
    address: SocketAddr,
}

impl Listener {
    /// Listens at the port of `address` on every interface.
    pub(crate) fn bind(process: Process, address: SocketAddr) -> io::Result<Self> {
        with_network(|network| network.listen(&process, address.port()))?;
        Ok(Self { process, address })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) async fn accept(&self) -> Stream {
        let id = poll_fn(|context| {
            with_network(|network| {
                let Some(backlog) = network.backlog(&self.process, self.address.port()) else {
                    return Poll::Pending;
                };
                backlog.waker = Some(context.waker().clone());
                backlog.sockets.pop_front().map_or(Poll::Pending, Poll::Ready)
            })
        });
        Stream { id: id.await, process: self.process.clone() }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        with_network_if_exists(|network| {
            network.close_listener(&self.process, self.address.port());
        });
    }
}

/// A simulated connection. Its buffers have no limit, so a write never waits.
#[derive(Debug)]
pub(crate) struct Stream {
    process: Process,
    id: SocketId,
}

impl Stream {
    pub(crate) async fn connect(process: Process, address: SocketAddr) -> io::Result<Self> {
        let peer = machine_at(&process, address.ip()).ok_or(io::ErrorKind::HostUnreachable)?;
        let id = with_network(|network| network.connect(&process, &peer, address))?;
        let stream = Self { process, id };
        stream.wait_until(|end| end.is_established || end.is_reset).await;
        if stream.with_end(|end| end.is_established) {
            Ok(stream)
        } else {
            Err(io::ErrorKind::ConnectionRefused.into())
        }
    }

    pub(crate) fn local_address(&self) -> SocketAddr {
        self.with_end(|end| end.address)
    }

    pub(crate) fn peer_address(&self) -> SocketAddr {
        with_network(|network| network.end(self.id.peer()).address)
    }

    pub(crate) fn set_zero_linger(&self) {
        self.with_end(|end| end.has_zero_linger = true);
    }

    pub(crate) fn unread_bytes(&self) -> usize {
        self.with_end(|end| end.unread.len())
    }

    /// As on Linux, bytes that arrived before a reset can still be read.
    pub(crate) fn poll_read(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_until(context, |end| !end.unread.is_empty() || end.is_input_over()));
        Poll::Ready(self.with_end(|end| {
            if end.unread.is_empty() && !end.has_peer_finished {
                return Err(io::ErrorKind::ConnectionReset.into());
            }
            let count = self.draw_count(end.unread.len().min(buffer.remaining()));
            buffer.put_slice(&end.unread.make_contiguous()[..count]);
            end.unread.drain(..count);
            Ok(())
        }))
    }

    pub(crate) fn write(&self, bytes: &[u8]) -> io::Result<usize> {
        let id = self.id;
        if !self.process.is_alive() || self.with_end(|end| end.is_reset || end.has_finished) {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        if bytes.is_empty() {
            return Ok(0);
        }
        let bytes = &bytes[..self.draw_count(bytes.len().min(MAX_SEGMENT_BYTES))];
        // The departure precedes the tap, whose faults must spare these bytes.
        let (departure, from, to) = with_network(|network| {
            (network.departure(id), network.name(id), network.name(id.peer()))
        });
        let write = Write { connection: id.connection, side: id.side, from: &from, to: &to, bytes };
        let tapped = TAP.with_borrow_mut(|tap| tap.as_mut().map(|tap| tap(&write)));
        let (count, verdict) = tapped.unwrap_or((bytes.len(), Verdict::Deliver));
        let (segment, hold) = match verdict {
            Verdict::Deliver => (Segment::Data(bytes[..count].to_vec()), Duration::ZERO),
            Verdict::Hold(hold) => (Segment::Data(bytes[..count].to_vec()), hold),
            Verdict::Lose => (Segment::Reset, Duration::ZERO),
        };
        with_network(|network| {
            match departure {
                Some(departure) => network.depart(id, &departure, segment, hold),
                None => network.send(id, segment, hold),
            }
            if verdict == Verdict::Lose {
                network.reset_peer(id);
                network.reset_peer(id.peer());
            }
        });
        Ok(count)
    }

    /// Closes the sending side.
    pub(crate) fn finish(&self) {
        with_network(|network| network.finish(self.id));
    }

    /// Closes both sides. The bytes that have arrived can still be read.
    pub(crate) fn shut_down(&self) {
        self.finish();
        self.with_end(|end| {
            end.has_peer_finished = true;
            end.wake();
        });
    }

    pub(crate) async fn finished_sending(&self) {
        self.wait_until(End::is_input_over).await;
    }

    pub(crate) async fn disconnected(&self, probe_interval: Duration) {
        while timeout(probe_interval, self.wait_until(|end| end.is_reset)).await.is_err() {
            let probe = Segment::Data(Vec::new());
            with_network(|network| network.send(self.id, probe, Duration::ZERO));
        }
    }

    /// Returns how many of `available` bytes a read or write transfers.
    fn draw_count(&self, available: usize) -> usize {
        self.process.random(|random| {
            let is_partial = available > 1 && random.u8(..PARTIAL_ONE_IN) == 0;
            if is_partial { random.usize(1..available) } else { available }
        })
    }

    async fn wait_until(&self, is_ready: fn(&End) -> bool) {
        poll_fn(|context| self.poll_until(context, is_ready)).await;
    }

    fn poll_until(&self, context: &Context<'_>, is_ready: fn(&End) -> bool) -> Poll<()> {
        self.with_end(|end| {
            if is_ready(end) {
                return Poll::Ready(());
            }
            end.register(context.waker());
            Poll::Pending
        })
    }

    fn with_end<T>(&self, change: impl FnOnce(&mut End) -> T) -> T {
        with_network(|network| change(network.end(self.id)))
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        with_network_if_exists(|network| network.close(self.id));
    }
}
