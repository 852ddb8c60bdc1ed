//! The kernels of all machines: their listeners, their connections, and the links between them.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use super::Side;
use super::connection::{Connection, End, Outage, Segment, SocketId};
use super::interface::{Interface, Packet};
use crate::simulated::Process;

/// The ports of clients are the upper half of all ports.
const FIRST_CLIENT_PORT: u16 = 1 << 15;

thread_local! {
    static NETWORK: RefCell<Network> = RefCell::default();
}

pub(super) fn with_network<T>(change: impl FnOnce(&mut Network) -> T) -> T {
    NETWORK.with_borrow_mut(change)
}

/// Like [`with_network`], for destructors, which may run while the thread ends.
pub(super) fn with_network_if_exists(change: impl FnOnce(&mut Network)) {
    let _ = NETWORK.try_with(|network| change(&mut network.borrow_mut()));
}

#[derive(Default)]
pub(super) struct Network {
    machines: Vec<Machine>,
    /// By the indexes of the sending and the receiving machine.
    pub(super) links: BTreeMap<(usize, usize), Link>,
    /// The host that a name leads to, by the process that resolves it and the name.
    pub(super) outdated_names: BTreeMap<(String, String), String>,
    /// By machine and port.
    listeners: BTreeMap<(usize, u16), Backlog>,
    connections: BTreeMap<u64, Connection>,
    next_connection: u64,
}

struct Machine {
    name: Arc<str>,
    /// `None` until its first process uses the network.
    interface: Option<Interface>,
    has_power: bool,
}

/// The faults of one direction between two machines.
#[derive(Clone, Copy, Default)]
pub(super) struct Link {
    pub(super) is_cut: bool,
    pub(super) delay: Duration,
}

/// The connections that a listener's process has not accepted yet.
pub(super) struct Backlog {
    process: Process,
    pub(super) sockets: VecDeque<SocketId>,
    pub(super) waker: Option<Waker>,
}

/// Machines and their faults.
impl Network {
    /// Returns the index of a machine, which is created if it is new.
    fn machine(&mut self, name: &str) -> usize {
        self.machines.iter().position(|machine| *machine.name == *name).unwrap_or_else(|| {
            self.machines.push(Machine { name: name.into(), interface: None, has_power: false });
            self.machines.len() - 1
        })
    }

    pub(super) fn link(&mut self, from: &str, to: &str) -> &mut Link {
        let key = (self.machine(from), self.machine(to));
        self.links.entry(key).or_default()
    }

    /// Returns the index of the machine of a process, and starts it on the current host if it has
    /// no power.
    fn boot(&mut self, process: &Process) -> io::Result<usize> {
        if !process.is_alive() {
            return Err(io::ErrorKind::NetworkDown.into());
        }
        let index = self.machine(process.name());
        let machine = &mut self.machines[index];
        machine.interface.get_or_insert_with(|| Interface::start(interface_port(index)));
        if !std::mem::replace(&mut machine.has_power, true) {
            self.send_waiting();
            let has_vanished = |end: &End| end.outage == Some(Outage::Vanished);
            for id in self.sockets(|end, _| end.machine == index && has_vanished(end)) {
                self.end(id).outage = None;
                self.reset_peer(id);
            }
        }
        Ok(index)
    }

    pub(super) fn vanish(&mut self, name: &str) {
        let index = self.machine(name);
        self.machines[index].has_power = false;
        for id in self.sockets(|end, _| end.machine == index && end.is_established) {
            let end = self.end(id);
            end.discard_waiting();
            end.outage = Some(Outage::Vanished);
        }
    }

    pub(super) fn break_connections(&mut self, one: &str, other: &str) {
        let (one, other) = (self.machine(one), self.machine(other));
        // A reset during the handshake would look like a port without a listener.
        let sockets = self.sockets(|end, peer| {
            [(one, other), (other, one)].contains(&(end.machine, peer.machine))
                && end.is_established
                && peer.is_established
        });
        for id in sockets {
            self.reset_peer(id);
        }
    }

    /// Replaces all bytes that have not left the machine, and all later ones, by a reset.
    pub(super) fn reset_peer(&mut self, id: SocketId) {
        self.end(id).discard_waiting();
        self.send(id, Segment::Reset, Duration::ZERO);
        self.end(id).outage.get_or_insert(Outage::Broken);
    }

    /// Returns the sockets for which `filter` accepts their end and that of their peer.
    fn sockets(&self, filter: impl Fn(&End, &End) -> bool) -> Vec<SocketId> {
        let mut sockets = Vec::new();
        for (&connection, [client, server]) in &self.connections {
            for (side, end, peer) in
                [(Side::Client, client, server), (Side::Server, server, client)]
            {
                if filter(end, peer) {
                    sockets.push(SocketId { connection, side });
                }
            }
        }
        sockets
    }
}

/// System calls.
impl Network {
    pub(super) fn end(&mut self, id: SocketId) -> &mut End {
        let connection = self.connections.get_mut(&id.connection);
        &mut connection.expect("a connection exists until it is closed")[id.side as usize]
    }

    /// Returns the name of a socket's machine.
    pub(super) fn name(&mut self, id: SocketId) -> Arc<str> {
        let machine = self.end(id).machine;
        self.machines[machine].name.clone()
    }

    pub(super) fn listen(&mut self, process: &Process, port: u16) -> io::Result<()> {
        let machine = self.boot(process)?;
        if let Some(owner) = self.listeners.get(&(machine, port)).map(|it| it.process.clone()) {
            if owner.is_alive() {
                return Err(io::ErrorKind::AddrInUse.into());
            }
            // The tasks of a killed process are dropped later.
            self.close_listener(&owner, port);
        }
        let backlog = Backlog { process: process.clone(), sockets: VecDeque::new(), waker: None };
        self.listeners.insert((machine, port), backlog);
        Ok(())
    }

    /// Returns the backlog of a listener, unless a later process has its port.
    pub(super) fn backlog(&mut self, process: &Process, port: u16) -> Option<&mut Backlog> {
        let machine = self.machine(process.name());
        self.listeners.get_mut(&(machine, port)).filter(|backlog| backlog.process == *process)
    }

    pub(super) fn close_listener(&mut self, process: &Process, port: u16) {
        let Some(backlog) = self.backlog(process, port) else { return };
        for id in std::mem::take(&mut backlog.sockets) {
            self.reset_peer(id);
            self.close(id);
        }
        let machine = self.machine(process.name());
        self.listeners.remove(&(machine, port));
    }

    /// Begins the handshake with the machine `peer`, which has `address`.
    pub(super) fn connect(
        &mut self,
        process: &Process,
        peer: &str,
        address: SocketAddr,
    ) -> io::Result<SocketId> {
        let id = SocketId { connection: self.next_connection, side: Side::Client };
        let port = FIRST_CLIENT_PORT | id.connection as u16;
        let client = End::new(self.boot(process)?, (Ipv4Addr::UNSPECIFIED, port).into());
        let server = End::new(self.machine(peer), address);
        self.connections.insert(id.connection, [client, server]);
        self.next_connection += 1;
        self.send(id, Segment::Open, Duration::ZERO);
        Ok(id)
    }

    /// Closes the sending side.
    pub(super) fn finish(&mut self, id: SocketId) {
        if !std::mem::replace(&mut self.end(id).has_finished, true) {
            self.send(id, Segment::Finish, Duration::ZERO);
        }
    }

    pub(super) fn close(&mut self, id: SocketId) {
        let end = self.end(id);
        end.is_closed = true;
        if end.has_zero_linger || !end.is_established {
            self.reset_peer(id);
        } else if end.unread.is_empty() {
            self.finish(id);
        } else {
            self.send(id, Segment::Reset, Duration::ZERO);
        }
        let peer = self.end(id.peer());
        if peer.is_closed || id.side == Side::Client && !peer.is_established {
            self.connections.remove(&id.connection);
        }
    }
}

/// The permission to send one segment.
pub(super) struct Departure {
    sequence: u64,
    delay: Duration,
}

/// The transfer of segments.
impl Network {
    /// Sends a segment `hold` later than usual, or lets it wait if the link is interrupted.
    pub(super) fn send(&mut self, id: SocketId, segment: Segment, hold: Duration) {
        if let Some(departure) = self.departure(id) {
            self.depart(id, &departure, segment, hold);
        } else if self.end(id).outage.is_none() {
            self.end(id).waiting.push_back((segment, hold));
        }
    }

    /// Reserves the next sequence number of a socket, if a segment can leave its machine now.
    pub(super) fn departure(&mut self, id: SocketId) -> Option<Departure> {
        if self.end(id).outage.is_some() { None } else { self.departure_by_link(id) }
    }

    fn departure_by_link(&mut self, id: SocketId) -> Option<Departure> {
        let (from, to) = (self.end(id).machine, self.end(id.peer()).machine);
        let link = self.links.get(&(from, to)).copied().unwrap_or_default();
        let is_open = !link.is_cut && self.machines[from].has_power && self.machines[to].has_power;
        is_open.then(|| Departure { sequence: self.end(id).take_sequence(), delay: link.delay })
    }

    pub(super) fn depart(
        &mut self,
        id: SocketId,
        departure: &Departure,
        segment: Segment,
        hold: Duration,
    ) {
        let peer = self.end(id.peer());
        let address = SocketAddr::new(peer.address.ip(), interface_port(peer.machine));
        let packet = Packet { to: id.peer(), sequence: departure.sequence, segment };
        let machine = self.end(id).machine;
        if let Some(interface) = &self.machines[machine].interface {
            interface.send(address, departure.delay.saturating_add(hold), packet);
        }
    }

    /// Sends the waiting segments of all links that are not interrupted any more.
    pub(super) fn send_waiting(&mut self) {
        for id in self.sockets(|end, _| !end.waiting.is_empty()) {
            for (segment, hold) in std::mem::take(&mut self.end(id).waiting) {
                match self.departure_by_link(id) {
                    Some(departure) => self.depart(id, &departure, segment, hold),
                    None => self.end(id).waiting.push_back((segment, hold)),
                }
            }
        }
    }

    pub(super) fn receive(&mut self, origin: IpAddr, packet: Packet) {
        let id = packet.to;
        if !self.connections.contains_key(&id.connection) {
            return;
        }
        let machine = self.end(id).machine;
        if !self.machines[machine].has_power {
            return;
        }
        self.end(id).arrive(packet.sequence, packet.segment);
        while let Some(segment) = self.end(id).next_in_order() {
            let end = self.end(id);
            match segment {
                _ if end.is_reset => {}
                Segment::Open if id.side == Side::Server => self.establish(id, origin),
                Segment::Open => end.is_established = true,
                Segment::Data(_) if end.is_closed => self.reset_peer(id),
                Segment::Data(bytes) => end.unread.extend(&bytes),
                Segment::Finish => end.has_peer_finished = true,
                Segment::Reset => {
                    end.is_reset = true;
                    end.discard_waiting();
                }
            }
            self.end(id).wake();
        }
    }

    /// Adds a connection to the backlog of its listener, or refuses it.
    fn establish(&mut self, id: SocketId, origin: IpAddr) {
        self.end(id.peer()).address.set_ip(origin);
        let end = self.end(id);
        end.is_established = true;
        let key = (end.machine, end.address.port());
        if let Some(backlog) = self.listeners.get_mut(&key).filter(|it| it.process.is_alive()) {
            backlog.sockets.push_back(id);
            if let Some(waker) = backlog.waker.take() {
                waker.wake();
            }
            self.send(id, Segment::Open, Duration::ZERO);
        } else {
            self.end(id).is_closed = true;
            self.reset_peer(id);
        }
    }
}

/// Returns the port of a machine's datagrams. Several machines may share a host.
fn interface_port(machine: usize) -> u16 {
    machine as u16 + 1
}
