//! The sockets of a probe.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use kraftig_host::net::{TcpStream, is_local, lookup_host};
use kraftig_spec::controller::ProbeOutcome;
use kraftig_spec::controller::record::Endpoint;
use tokio::time::timeout;

/// Maximum number of probed addresses of a host name.
const MAX_ADDRESSES: usize = 16;

/// Returns the addresses of a listener, except those that reach the listeners `own` of this node.
/// A name that cannot be resolved in time has none.
pub(super) async fn resolve(
    end_point: &Endpoint,
    own: &[SocketAddr],
    limit: Duration,
) -> Vec<SocketAddr> {
    let found = timeout(limit, lookup_host(&end_point.host, end_point.port)).await;
    let Ok(Ok(addresses)) = found else { return Vec::new() };
    let is_own = |address: &SocketAddr| own.iter().any(|listener| reaches(*address, *listener));
    addresses.into_iter().take(MAX_ADDRESSES).filter(|address| !is_own(address)).collect()
}

/// Whether a connection to `address` arrives at a listener of this machine.
fn reaches(address: SocketAddr, listener: SocketAddr) -> bool {
    address.port() == listener.port()
        && (address.ip() == listener.ip()
            || listener.ip().is_unspecified() && is_local(address.ip()))
}

/// Opens a connection and closes it.
pub(super) async fn connect(address: SocketAddr, limit: Duration) -> ProbeOutcome {
    match timeout(limit, TcpStream::connect(address)).await {
        // TCP connects a socket to itself if it gets the unused port that it connects to.
        Ok(Ok(stream)) if stream.local_addr().ok() != Some(address) => ProbeOutcome::Accepted,
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => ProbeOutcome::Refused,
        _ => ProbeOutcome::NoAnswer,
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpSocket;

    use super::*;

    const LONG: Duration = Duration::from_mins(1);

    #[tokio::test]
    async fn only_refusing_listeners_count_as_refused() {
        let socket = || {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
            let address = socket.local_addr().unwrap();
            (socket, address)
        };
        // A bound socket that does not listen keeps its port free of others.
        let (_closed, refuses) = socket();
        let (open, accepts) = socket();
        let _open = open.listen(16).unwrap();
        assert_eq!(connect(refuses, LONG).await, ProbeOutcome::Refused);
        assert_eq!(connect(accepts, LONG).await, ProbeOutcome::Accepted);

        // The process is frozen, and its backlog full: the system takes one connection more than
        // that.
        let (frozen, address) = socket();
        let _frozen = frozen.listen(1).unwrap();
        let mut waiting = Vec::new();
        for _ in 0..2 {
            waiting.push(TcpStream::connect(address).await.unwrap());
        }
        assert_eq!(connect(address, Duration::from_millis(100)).await, ProbeOutcome::NoAnswer);
    }

    #[tokio::test]
    async fn listeners_of_this_node_are_not_probed() {
        let (name, host) = ("PLAINTEXT".to_owned(), "127.0.0.1".to_owned());
        let end_point = Endpoint { name, host, port: 9092, security_protocol: 0 };
        for (own, count) in
            [("127.0.0.1:9092", 0), ("[::]:9092", 0), ("[::]:9093", 1), ("127.0.0.2:9092", 1)]
        {
            let addresses = resolve(&end_point, &[own.parse().unwrap()], LONG).await;
            assert_eq!(addresses.len(), count, "{own}");
        }
    }
}
