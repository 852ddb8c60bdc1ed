//! Checks a voter's new address before the leader writes it to the log (KAFKA-20661). A voter that
//! no node can reach still fetches, so the quorum would work until its next election.

use std::net::IpAddr;
use std::time::Duration;

use kraftig_host::net::{is_local, lookup_host};
use kraftig_spec::types::ReplicaKey;
use tokio::time::timeout;

use super::node;
use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::quorum::{Peer, Voter, Voters};

/// Why an address is not that of the voter.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WrongAddress {
    #[error("cannot reach {0}: {1}")]
    Unreachable(Peer, ClientError),
    #[error("cannot reach {0}: node {id} with directory.id {directory} answers there", id = .1.id, directory = .1.directory)]
    OtherNode(Peer, ReplicaKey),
    #[error("{0} has a loopback address, which {1} cannot reach from another machine")]
    Loopback(Peer, Peer),
}

/// Checks that a voter responds at the address of its `listener`, unless `voters` have this address
/// already. A node that does not say who it is, as Kafka's, counts as the voter.
pub(crate) async fn check_new_address(
    voter: &Voter,
    voters: &Voters,
    listener: &str,
    options: &ClientOptions,
) -> Result<(), WrongAddress> {
    let id = voter.replica.id;
    let Some(at) = voter.endpoints.iter().find(|at| at.name == listener) else { return Ok(()) };
    let new = Peer { id, host: at.host.clone(), port: at.port };
    let is_static = voters.kraft_version == 0;
    let is_voter = voters.get(id).is_some_and(|known| is_static || known.replica == voter.replica);
    // The protocol refuses the update of another replica. Nothing connects to its address.
    if !is_voter || voters.address(id, listener).as_ref() == Some(&new) {
        return Ok(());
    }
    // A leader reaches itself at such an address, and no other machine does.
    let limit = options.connect_timeout;
    if has_only(&new, limit, |ip| ip.is_loopback()).await {
        let others = voters.voters.iter().map(|it| it.replica.id).filter(|other| *other != id);
        for other in others.filter_map(|other| voters.address(other, listener)) {
            if has_only(&other, limit, |ip| !is_local(ip)).await {
                return Err(WrongAddress::Loopback(new, other));
            }
        }
    }
    let connection = match Connection::open(&new.host, new.port, options).await {
        Ok(connection) => connection,
        // Behind NAT, a node may be unable to reach itself. No other voter could ever check for it.
        Err(_) if voters.voters.len() == 1 => return Ok(()),
        Err(error) => return Err(WrongAddress::Unreachable(new, error)),
    };
    match node(&connection, limit).await {
        Some(found) if found != voter.replica => Err(WrongAddress::OtherNode(new, found)),
        _ => Ok(()),
    }
}

/// Whether a host is known, and all its addresses are of a kind.
async fn has_only(peer: &Peer, limit: Duration, is_of_kind: fn(IpAddr) -> bool) -> bool {
    let found = timeout(limit, lookup_host(&peer.host, peer.port)).await;
    matches!(found, Ok(Ok(addresses)) if addresses.iter().all(|it| is_of_kind(it.ip())))
}
