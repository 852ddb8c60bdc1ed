//! The network interface of a machine: exchanges segments as turmoil's datagrams.
//!
//! Its tasks belong to no process. So they continue during a pause and after a kill, like a kernel.

#![allow(clippy::disallowed_methods, reason = "these tasks must not belong to a process")]

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use turmoil::net::UdpSocket;

use super::Side;
use super::connection::{Segment, SocketId};
use super::state::with_network;

/// Maximum number of bytes in a segment.
pub(super) const MAX_SEGMENT_BYTES: usize = 16 << 10;
/// A datagram has the connection, the sequence number, the receiving side and the kind of segment,
/// and then the bytes.
const HEADER_BYTES: usize = 8 + 8 + 1 + 1;

/// A segment on its way to a socket.
pub(super) struct Packet {
    pub(super) to: SocketId,
    pub(super) sequence: u64,
    pub(super) segment: Segment,
}

/// The handle of a running interface.
pub(super) struct Interface(UnboundedSender<(SocketAddr, Duration, Packet)>);

impl Interface {
    /// Starts an interface at a port of the current host.
    pub(super) fn start(port: u16) -> Self {
        let (sender, queue) = unbounded_channel();
        tokio::spawn(async move {
            let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port)).await;
            let socket = Arc::new(socket.expect("each machine has its own port"));
            tokio::spawn(send_all(socket.clone(), queue));
            receive_all(&socket).await;
        });
        Self(sender)
    }

    /// Sends a packet to another interface after `delay`. Only a task of the host can do that, so
    /// the packet is queued.
    pub(super) fn send(&self, to: SocketAddr, delay: Duration, packet: Packet) {
        // This fails only after the end of the simulation.
        let _ = self.0.send((to, delay, packet));
    }
}

async fn send_all(
    socket: Arc<UdpSocket>,
    mut queue: UnboundedReceiver<(SocketAddr, Duration, Packet)>,
) {
    let send = |socket: &UdpSocket, to: SocketAddr, packet: &Packet| {
        socket.try_send_to(&packet.encode(), to).expect("all hosts are linked");
    };
    while let Some((to, delay, packet)) = queue.recv().await {
        if delay.is_zero() {
            send(&socket, to, &packet);
        } else {
            let socket = socket.clone();
            tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                send(&socket, to, &packet);
            });
        }
    }
}

async fn receive_all(socket: &UdpSocket) {
    let mut datagram = vec![0; HEADER_BYTES + MAX_SEGMENT_BYTES];
    while let Ok((length, origin)) = socket.recv_from(&mut datagram).await {
        let packet = Packet::decode(&datagram[..length]).expect("only interfaces send datagrams");
        with_network(|network| network.receive(origin.ip(), packet));
    }
}

impl Packet {
    fn encode(&self) -> Vec<u8> {
        let (kind, bytes): (u8, &[u8]) = match &self.segment {
            Segment::Open => (0, &[]),
            Segment::Data(bytes) => (1, bytes),
            Segment::Finish => (2, &[]),
            Segment::Reset => (3, &[]),
        };
        let (connection, sequence) =
            (self.to.connection.to_be_bytes(), self.sequence.to_be_bytes());
        [&connection[..], &sequence, &[self.to.side as u8, kind], bytes].concat()
    }

    fn decode(datagram: &[u8]) -> Option<Self> {
        let (connection, rest) = datagram.split_first_chunk()?;
        let (sequence, rest) = rest.split_first_chunk()?;
        let (&[side, kind], bytes) = rest.split_first_chunk::<2>()?;
        let side = *[Side::Client, Side::Server].get(usize::from(side))?;
        let segment = match kind {
            0 => Segment::Open,
            1 => Segment::Data(bytes.to_vec()),
            2 => Segment::Finish,
            3 => Segment::Reset,
            _ => return None,
        };
        let to = SocketId { connection: u64::from_be_bytes(*connection), side };
        Some(Self { to, sequence: u64::from_be_bytes(*sequence), segment })
    }
}
