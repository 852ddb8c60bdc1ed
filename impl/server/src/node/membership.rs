//! Keeps this controller's entry in the voter set up to date: a voter sends its endpoints to the
//! leader (KIP-853), and an observer adds itself if `controller.quorum.auto.join.enable` is set
//! (KIP-1186).

use std::sync::Arc;
use std::time::Duration;

use kraftig_spec::controller::record::Endpoint;
use kraftig_spec::types::{NodeId, ReplicaKey};
use kraftig_wire::messages::add_raft_voter_request::{self, AddRaftVoterRequest};
use kraftig_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use kraftig_wire::messages::update_raft_voter_request::{
    self, KRaftVersionFeature, UpdateRaftVoterRequest,
};
use kraftig_wire::{ErrorCode, Str};
use tokio::time::sleep;

use crate::broker::Broker;
use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::quorum::{
    Acknowledge, ChangeVoters, KRAFT_VERSIONS, Peer, QuorumStatus, Voter, Voters, WrongAddress,
    check_new_address,
};

/// Delay before a change is requested again.
const RETRY: Duration = Duration::from_secs(1);
/// Timeout of a request to the leader.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// A leader also refuses a new address while it changes another voter, but not this often.
const REFUSALS_BEFORE_WARNING: u32 = 10;

/// Why the voters were not changed.
#[derive(Debug, thiserror::Error)]
enum Unchanged {
    #[error("no leader is known")]
    NoLeader,
    #[error("the leader did not respond within {} ms", MAX_WAIT.as_millis())]
    NoAnswer,
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("its advertised.listeners may be wrong: {0}")]
    Address(#[from] WrongAddress),
    #[error("the leader responded with {error}{}", reason(.message))]
    Refused { error: ErrorCode, message: Str },
}

/// Formats the optional message of an error response.
fn reason(message: &str) -> String {
    if message.is_empty() { String::new() } else { format!(": {message}") }
}

/// Updates this controller's entry in the voter set until the node stops. `endpoints` are its
/// listeners.
pub(super) async fn maintain(broker: Arc<Broker>, endpoints: Vec<Endpoint>) {
    let quorum = &broker.quorum;
    let (mut voters, mut status) = (quorum.watch_voters(), quorum.watch());
    let (mut last_message, mut refusals) = (String::new(), 0);
    // The last epoch whose leader received this controller's endpoints while voters are static.
    let mut notified_epoch = None;
    loop {
        let known = status.wait_for(|status| status.local.is_some() && status.leader.is_some());
        let Ok(Some(replica)) = known.await.map(|status| status.local) else { return };
        let me = Voter {
            replica,
            endpoints: without_security_protocols(&endpoints),
            kraft_versions: KRAFT_VERSIONS,
        };
        // The voters in an old log may be outdated. The leader rejects a change that no longer
        // applies.
        let now = voters.borrow_and_update().clone();
        let may_join = broker.config.quorum.auto_join_enable && !quorum.status().was_voter;
        let QuorumStatus { epoch, leader, .. } = quorum.status();
        let is_notified = notified_epoch == Some(epoch) || leader == Some(replica.id);
        let Some(change) = needed(&now, me, is_notified, may_join) else {
            if let Some(leader) = leader.and_then(|id| quorum.address(id))
                && now.kraft_version > 0
                && now.get(replica.id).is_none()
            {
                let text = format!(
                    "This controller is not a voter. To add it: kraftig metadata-quorum --bootstrap-controller {}:{} \
                     --command-config FILE add-controller, with this node's configuration file",
                    leader.host, leader.port
                );
                if last_message != text {
                    tracing::info!("{text}");
                    last_message = text;
                }
            }
            let changed = tokio::select! {
                changed = voters.changed() => changed,
                changed = status.wait_for(|now| now.epoch != epoch) => changed.map(drop),
            };
            if changed.is_err() {
                return;
            }
            continue;
        };
        // A clone must not take the voter's entry from the process that runs at its address.
        quorum.own_check_passed().await;
        match request_change(&broker, &change).await {
            Ok(()) if now.kraft_version == 0 => notified_epoch = Some(epoch),
            Ok(()) => tracing::info!("{}", describe_completed(&change)),
            Err(why) => {
                let text = format!("{}. Waiting for the leader: {why}", describe_pending(&change));
                if last_message != text {
                    tracing::info!("{text}");
                    (last_message, refusals) = (text, 0);
                }
                let is_refused = matches!(why, Unchanged::Address(_) | Unchanged::Refused { .. });
                let is_refused = is_refused && matches!(change, ChangeVoters::Update(_));
                refusals += u32::from(is_refused);
                if is_refused && refusals == REFUSALS_BEFORE_WARNING {
                    tracing::warn!(
                        "The leader does not accept this controller's new address: {why}. It must \
                         be able to reach it there. Correct advertised.listeners, and restart"
                    );
                }
            }
        }
        sleep(RETRY).await;
    }
}

/// Returns the endpoints as in a `VotersRecord`, which has no security protocols.
fn without_security_protocols(endpoints: &[Endpoint]) -> Vec<Endpoint> {
    endpoints.iter().map(|at| Endpoint { security_protocol: 0, ..at.clone() }).collect()
}

/// Returns the next change for this controller, if any. A removed voter does not add itself again.
/// A leader of static voters does not store endpoints, but needs those of all voters before the log
/// can name them. Each leader therefore receives them once, unless it already has them
/// (`is_notified`).
fn needed(voters: &Voters, me: Voter, is_notified: bool, may_join: bool) -> Option<ChangeVoters> {
    if voters.kraft_version == 0 {
        let needs_update = !is_notified && voters.get(me.replica.id).is_some();
        return needs_update.then_some(ChangeVoters::Update(me));
    }
    match voters.get(me.replica.id) {
        Some(known) if known.replica == me.replica => {
            (!known.is_as(&me)).then_some(ChangeVoters::Update(me))
        }
        // The voter has the former directory of this node, which is lost.
        Some(known) => may_join.then_some(ChangeVoters::Remove(known.replica)),
        None => may_join.then_some(ChangeVoters::Add(me)),
    }
}

/// Describes a completed change.
fn describe_completed(change: &ChangeVoters) -> String {
    match change {
        ChangeVoters::Add(me) => format!("{} has joined the voters", named(me.replica)),
        ChangeVoters::Remove(old) => format!("{} was removed from the voters", named(*old)),
        ChangeVoters::Upgrade(_) => "the metadata log names the voters now".to_owned(),
        ChangeVoters::Update(me) => {
            format!("{} has updated its address among the voters", named(me.replica))
        }
    }
}

/// Describes a pending change.
fn describe_pending(change: &ChangeVoters) -> String {
    match change {
        ChangeVoters::Add(me) => format!("{} is to join the voters", named(me.replica)),
        ChangeVoters::Remove(old) => format!("{} is to be removed from the voters", named(*old)),
        ChangeVoters::Upgrade(_) => "the metadata log is to name the voters".to_owned(),
        ChangeVoters::Update(me) => {
            format!("{} is to update its address among the voters", named(me.replica))
        }
    }
}

fn named(ReplicaKey { id, directory }: ReplicaKey) -> String {
    format!("controller {id} (directory.id {directory})")
}

/// Requests a change from the leader.
async fn request_change(broker: &Broker, change: &ChangeVoters) -> Result<(), Unchanged> {
    let leader = broker.quorum.status().leader.ok_or(Unchanged::NoLeader)?;
    if leader == broker.config.node_id {
        if let ChangeVoters::Update(me) = change
            && let Some(listener) = broker.config.listeners.controller_names.first()
        {
            let options = ClientOptions::of(&broker.config, broker.dynamic.security.controllers());
            check_new_address(me, &broker.quorum.voters(), listener, &options).await?;
        }
        let change =
            broker.controller.change_voters(change.clone(), Acknowledge::Appended, MAX_WAIT);
        return change.await.map_err(|_| Unchanged::NoLeader);
    }
    let change_done = tokio::time::timeout(MAX_WAIT, request_change_from(broker, leader, change));
    change_done.await.map_err(|_| Unchanged::NoAnswer)?
}

async fn request_change_from(
    broker: &Broker,
    leader: NodeId,
    change: &ChangeVoters,
) -> Result<(), Unchanged> {
    let Peer { host, port, .. } = broker.quorum.address(leader).ok_or(Unchanged::NoLeader)?;
    let options = ClientOptions::of(&broker.config, broker.dynamic.security.controllers());
    let connection = Connection::open(&host, port, &options).await?;
    let cluster_id = Some(broker.cluster_id.clone());
    let (code, message) = match change {
        ChangeVoters::Add(me) => {
            let answer = connection
                .send(&AddRaftVoterRequest {
                    cluster_id,
                    timeout_ms: MAX_WAIT.as_millis() as i32,
                    voter_id: me.replica.id.0,
                    voter_directory_id: me.replica.directory.0,
                    listeners: me
                        .endpoints
                        .iter()
                        .map(|at| add_raft_voter_request::Listener {
                            name: Str::from(&at.name),
                            host: Str::from(&at.host),
                            port: at.port,
                        })
                        .collect(),
                    // The commit may depend on this node's own fetches.
                    ack_when_committed: false,
                })
                .await?;
            (answer.error_code, answer.error_message)
        }
        ChangeVoters::Remove(old) => {
            let answer = connection
                .send(&RemoveRaftVoterRequest {
                    cluster_id,
                    voter_id: old.id.0,
                    voter_directory_id: old.directory.0,
                })
                .await?;
            (answer.error_code, answer.error_message)
        }
        ChangeVoters::Update(me) => {
            let answer = connection
                .send(&UpdateRaftVoterRequest {
                    cluster_id,
                    current_leader_epoch: broker.quorum.status().epoch.0,
                    voter_id: me.replica.id.0,
                    voter_directory_id: me.replica.directory.0,
                    listeners: me
                        .endpoints
                        .iter()
                        .map(|at| update_raft_voter_request::Listener {
                            name: Str::from(&at.name),
                            host: Str::from(&at.host),
                            port: at.port,
                        })
                        .collect(),
                    kraft_version_feature: KRaftVersionFeature {
                        min_supported_version: me.kraft_versions.0,
                        max_supported_version: me.kraft_versions.1,
                    },
                })
                .await?;
            (answer.error_code, None)
        }
        // This change is part of `UpdateFeatures`.
        ChangeVoters::Upgrade(_) => return Ok(()),
    };
    match ErrorCode(code) {
        ErrorCode::NONE => Ok(()),
        error => Err(Unchanged::Refused { error, message: message.unwrap_or_default() }),
    }
}

#[cfg(test)]
mod tests {
    use kraftig_spec::types::{DirectoryId, Uuid};

    use super::*;

    fn voter(id: i32, directory: u8, port: u16) -> Voter {
        let directory = DirectoryId(Uuid([directory; 16]));
        let endpoint = |name: &str| Endpoint {
            name: name.to_owned(),
            host: "localhost".to_owned(),
            port,
            security_protocol: 0,
        };
        Voter {
            replica: ReplicaKey { id: NodeId(id), directory },
            endpoints: vec![endpoint("CONTROLLER")],
            kraft_versions: KRAFT_VERSIONS,
        }
    }

    #[test]
    fn an_answer_without_a_message() {
        let error = ErrorCode::FENCED_LEADER_EPOCH;
        let refused = |message| Unchanged::Refused { error, message };
        let text = "the leader responded with FENCED_LEADER_EPOCH";
        assert_eq!(refused(Str::default()).to_string(), text);
        assert_eq!(refused(Str::from("why")).to_string(), format!("{text}: why"));
    }

    #[test]
    fn needed_changes_of_a_controller() {
        let voters =
            Voters { kraft_version: 1, voters: vec![voter(1, 1, 9093), voter(2, 2, 9094)] };
        let needed = |voters: &Voters, me, may_join| super::needed(voters, me, false, may_join);
        assert_eq!(needed(&voters, voter(1, 1, 9093), true), None, "all is as it should be");
        let moved = voter(1, 1, 9999);
        for may_join in [false, true] {
            let change = Some(ChangeVoters::Update(moved.clone()));
            assert_eq!(needed(&voters, moved.clone(), may_join), change);
        }
        let newer = Voter { kraft_versions: (0, 2), ..voter(1, 1, 9093) };
        assert_eq!(needed(&voters, newer.clone(), false), Some(ChangeVoters::Update(newer)));

        let new = voter(3, 3, 9095);
        assert_eq!(
            needed(&voters, new.clone(), false),
            None,
            "it is not configured to join, or was removed"
        );
        assert_eq!(needed(&voters, new.clone(), true), Some(ChangeVoters::Add(new)));
        let (lost, reformatted) = (voter(2, 2, 9094).replica, voter(2, 4, 9094));
        assert_eq!(needed(&voters, reformatted.clone(), false), None);
        assert_eq!(needed(&voters, reformatted, true), Some(ChangeVoters::Remove(lost)));

        // With static voters, each leader receives one update.
        let fixed = Voters { kraft_version: 0, ..voters };
        let change = Some(ChangeVoters::Update(moved.clone()));
        assert_eq!(needed(&fixed, moved.clone(), true), change);
        assert_eq!(super::needed(&fixed, moved, true, true), None);
        assert_eq!(needed(&fixed, voter(3, 3, 9095), true), None);
    }
}
