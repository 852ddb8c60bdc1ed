//! Handlers for `AddRaftVoter`, `RemoveRaftVoter` and `UpdateRaftVoter`, and the upgrade from
//! static voters (KIP-853, KIP-1186). The protocol in `kraftig-spec` decides whether the voters
//! change. This module checks the other fields of the requests, in the same order as Apache Kafka,
//! and creates the error messages.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_spec::controller::KRAFT_VERSION;
use kraftig_spec::controller::record::Endpoint;
use kraftig_spec::quorum::VoterChangeError;
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, ReplicaKey};
use kraftig_wire::messages::add_raft_voter_request::{self, AddRaftVoterRequest};
use kraftig_wire::messages::add_raft_voter_response::AddRaftVoterResponse;
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use kraftig_wire::messages::remove_raft_voter_response::RemoveRaftVoterResponse;
use kraftig_wire::messages::update_raft_voter_request::{self, UpdateRaftVoterRequest};
use kraftig_wire::messages::update_raft_voter_response::{CurrentLeader, UpdateRaftVoterResponse};
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout_at};

use super::describe_quorum::NOT_LEADER;
use crate::config::Config;
use crate::controller::{
    CHANGE_RETRY, ControllerError, ControllerHandle, MIN_RETRY_TIME, TIMED_OUT,
};
use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::quorum::raft::{is_cluster, replica};
use crate::quorum::{
    Acknowledge, ChangeError, ChangeVoters, KRAFT_VERSIONS, QuorumHandle, QuorumStatus, Voter,
    WrongAddress, check_new_address,
};
use crate::warnings::warn_occasionally;

/// The error message for a `VotersRecord` that exceeds its maximum size.
const TOO_LARGE: &str =
    "Listeners of voters are too many or too long: no node could read the record that names them";
/// Maximum number of listeners of a voter.
const MAX_LISTENERS: usize = 32;
/// Maximum length of a listener name and of a host name. DNS names are not longer.
const MAX_NAME_BYTES: usize = 255;

/// Handles requests that change the voters of this node's quorum.
#[derive(Debug)]
pub struct VoterChanges {
    quorum: QuorumHandle,
    /// Orders the changes among the records that it appends.
    controller: ControllerHandle,
    cluster_id: Str,
    /// The name of the listener between controllers.
    listener: String,
    /// The options of connections to new voters.
    client: ClientOptions,
    /// Permits one addition or removal at a time.
    change_lock: Semaphore,
    received_updates: Mutex<ReceivedUpdates>,
}

/// The static voters that sent their endpoints. They send them to every new leader, so those of
/// earlier epochs may be outdated.
#[derive(Debug, Default)]
struct ReceivedUpdates {
    /// The epoch in which they were received.
    epoch: Epoch,
    voters: BTreeMap<NodeId, Voter>,
}

impl ReceivedUpdates {
    /// Returns the voters of an epoch, or `None` if a later epoch has begun.
    fn in_epoch(&mut self, epoch: Epoch) -> Option<&mut BTreeMap<NodeId, Voter>> {
        if self.epoch < epoch {
            *self = Self { epoch, voters: BTreeMap::new() };
        }
        (self.epoch == epoch).then_some(&mut self.voters)
    }
}

impl VoterChanges {
    /// Creates the handlers for the cluster `cluster_id` on the node with this configuration.
    pub fn new(
        quorum: QuorumHandle,
        controller: ControllerHandle,
        config: &Config,
        cluster_id: Str,
        client: ClientOptions,
    ) -> Self {
        Self {
            quorum,
            controller,
            cluster_id,
            listener: config.listeners.controller_names.first().cloned().unwrap_or_default(),
            client,
            change_lock: Semaphore::new(1),
            received_updates: Mutex::default(),
        }
    }

    /// Handles `UpdateRaftVoter`, with which followers send their listeners and supported versions
    /// to the leader. The response is sent when the change is in the log. The endpoints of static
    /// voters are stored in memory for the upgrade to `kraft.version` 1. `endpoint` returns the
    /// address of a node for the sender.
    pub async fn update_raft_voter(
        &self,
        request: &UpdateRaftVoterRequest,
        endpoint: impl Fn(NodeId) -> Option<Endpoint>,
    ) -> UpdateRaftVoterResponse {
        let error = self.update(request).await.err().unwrap_or(ErrorCode::NONE);
        let QuorumStatus { epoch, leader, .. } = self.quorum.status();
        let at = leader.and_then(endpoint);
        UpdateRaftVoterResponse {
            error_code: error.0,
            current_leader: CurrentLeader {
                leader_id: leader.map_or(-1, |id| id.0),
                leader_epoch: epoch.0,
                port: at.as_ref().map_or(0, |at| at.port.into()),
                host: at.map_or_else(Str::default, |at| Str::from(at.host)),
            },
            ..UpdateRaftVoterResponse::default()
        }
    }

    /// Handles `AddRaftVoter`: requests the supported versions of the new voter, checks that it has
    /// caught up, and adds it. As in Kafka, `controller.quorum.request.timeout.ms` limits the total
    /// time, whatever timeout the request has.
    pub async fn add_raft_voter(
        &self,
        request: &AddRaftVoterRequest,
    ) -> Result<AddRaftVoterResponse, ControllerError> {
        let key = (request.voter_id, request.voter_directory_id);
        let key = self.checked_voter(request.cluster_id.as_ref(), key, "Add").await?;
        let listeners = request.listeners.iter();
        let Some(endpoints) = endpoints(listeners.map(|at| (&at.name, &at.host, at.port))) else {
            return Err(ControllerError::new(ErrorCode::INVALID_REQUEST, TOO_LARGE));
        };
        let default = request.listeners.iter().find(|at| *at.name == *self.listener);
        let Some(default) = default else {
            let endpoint = |at: &add_raft_voter_request::Listener| {
                format!("ListenerName({})={}/<unresolved>:{}", at.name, at.host, at.port)
            };
            let endpoints: Vec<String> = request.listeners.iter().map(endpoint).collect();
            return Err(ControllerError::new(
                ErrorCode::INVALID_REQUEST,
                format!(
                    "Add voter request didn't include the endpoint (Endpoints(endpoints={{{}}})) for the default listener ListenerName({})",
                    endpoints.join(", "),
                    self.listener
                ),
            ));
        };
        let end = Instant::now() + self.change_timeout();
        let Ok(mut change_lock) = self.change_lock.try_acquire() else { return Err(overlapping()) };
        let mut voter = Voter { replica: key, endpoints, kraft_versions: KRAFT_VERSIONS };
        let change = ChangeVoters::Add(voter.clone());
        if let Err(error) = self.quorum.may_change_voters(&change).await {
            return Err(self.refused(error, "adding", key).await);
        }
        voter.kraft_versions = self.supported_versions(key, default).await?;
        let change = ChangeVoters::Add(voter);
        let acknowledge =
            if request.ack_when_committed { Acknowledge::Committed } else { Acknowledge::Appended };
        loop {
            let change = self.controller.change_voters(change.clone(), acknowledge, time_left(end));
            match change.await {
                Ok(()) => {
                    let error_message = None;
                    return Ok(AddRaftVoterResponse {
                        error_message,
                        ..AddRaftVoterResponse::default()
                    });
                }
                // Apache Kafka fails at once (KAFKA-17147). A new leader may not have received a
                // fetch from a replica that has caught up, so retry. Other changes can proceed in
                // the meantime.
                Err(ChangeError::Refused(VoterChangeError::Lagging))
                    if Instant::now() + MIN_RETRY_TIME < end =>
                {
                    drop(change_lock);
                    sleep(CHANGE_RETRY).await;
                    let next = timeout_at(end, self.change_lock.acquire()).await;
                    change_lock = next.ok().and_then(Result::ok).ok_or_else(overlapping)?;
                }
                Err(ChangeError::Refused(VoterChangeError::RequestTimedOut)) => {
                    return Err(ControllerError::new(ErrorCode::REQUEST_TIMED_OUT, TIMED_OUT));
                }
                Err(error) => return Err(self.refused(error, "adding", key).await),
            }
        }
    }

    /// Handles `RemoveRaftVoter`. The response is sent when the change is committed.
    pub async fn remove_raft_voter(
        &self,
        request: &RemoveRaftVoterRequest,
    ) -> Result<RemoveRaftVoterResponse, ControllerError> {
        let key = (request.voter_id, request.voter_directory_id);
        let key = self.checked_voter(request.cluster_id.as_ref(), key, "Remove").await?;
        let end = Instant::now() + self.change_timeout();
        let Ok(_held_permit) = self.change_lock.try_acquire() else { return Err(overlapping()) };
        let change = ChangeVoters::Remove(key);
        if let Err(error) = self.quorum.may_change_voters(&change).await {
            return Err(self.refused(error, "removing", key).await);
        }
        match self.controller.change_voters(change, Acknowledge::Committed, time_left(end)).await {
            Ok(()) => Ok(RemoveRaftVoterResponse {
                error_message: None,
                ..RemoveRaftVoterResponse::default()
            }),
            Err(ChangeError::Refused(VoterChangeError::RequestTimedOut)) => {
                Err(ControllerError::new(ErrorCode::REQUEST_TIMED_OUT, TIMED_OUT))
            }
            Err(error) => Err(self.refused(error, "removing", key).await),
        }
    }

    async fn update(&self, request: &UpdateRaftVoterRequest) -> Result<(), ErrorCode> {
        if !is_cluster(request.cluster_id.as_ref(), &self.cluster_id) {
            return Err(ErrorCode::INCONSISTENT_CLUSTER_ID);
        }
        match request.current_leader_epoch.cmp(&self.quorum.status().epoch.0) {
            Ordering::Less => return Err(ErrorCode::FENCED_LEADER_EPOCH),
            Ordering::Greater => return Err(ErrorCode::UNKNOWN_LEADER_EPOCH),
            Ordering::Equal => {}
        }
        if self.quorum.describe().await.is_none() {
            return Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
        let supported_versions = &request.kraft_version_feature;
        let supported_versions =
            (supported_versions.min_supported_version, supported_versions.max_supported_version);
        let voters = self.quorum.voters();
        let is_default = |at: &update_raft_voter_request::Listener| *at.name == *self.listener;
        if !request.listeners.iter().any(is_default)
            || !includes(supported_versions, voters.kraft_version)
        {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        let listeners = request.listeners.iter();
        let endpoints = endpoints(listeners.map(|at| (&at.name, &at.host, at.port)));
        let voter = Voter {
            replica: replica(request.voter_id, request.voter_directory_id),
            endpoints: endpoints.ok_or(ErrorCode::INVALID_REQUEST)?,
            kraft_versions: supported_versions,
        };
        if voters.kraft_version == 0 {
            if voters.get(voter.replica.id).is_none() {
                return Err(ErrorCode::VOTER_NOT_FOUND);
            }
            let mut received_updates = lock(&self.received_updates);
            let received_updates = received_updates.in_epoch(Epoch(request.current_leader_epoch));
            received_updates.ok_or(ErrorCode::FENCED_LEADER_EPOCH)?.insert(voter.replica.id, voter);
            return Ok(());
        }
        if let Err(error) = check_new_address(&voter, &voters, &self.listener, &self.client).await {
            warn_occasionally!(
                "Refused the new address of a voter, whose advertised.listeners may be wrong: {error}"
            );
            return Err(ErrorCode::REQUEST_TIMED_OUT);
        }
        let change = ChangeVoters::Update(voter);
        let changed =
            self.controller.change_voters(change, Acknowledge::Appended, self.change_timeout());
        changed.await.map_err(code)
    }

    /// Writes the static voters, including this node (`own`), to the log: `kraft.version` 1. With
    /// `dry_run`, only checks whether that is possible.
    pub(crate) async fn upgrade(&self, own: Voter, dry_run: bool) -> Result<(), ControllerError> {
        let own_id = own.replica.id;
        let all: Vec<Voter> = {
            let mut received_updates = lock(&self.received_updates);
            let received_updates = received_updates.in_epoch(self.quorum.status().epoch);
            let received_updates = received_updates.ok_or_else(ControllerError::not_controller)?;
            received_updates.insert(own.replica.id, own);
            received_updates
                .values()
                .filter(|voter| includes(voter.kraft_versions, 1))
                .cloned()
                .collect()
        };
        let voters = self.quorum.voters();
        for voter in &all {
            let error = match check_new_address(voter, &voters, &self.listener, &self.client).await
            {
                Ok(()) => continue,
                // Behind NAT, no leader may be able to reach itself.
                Err(WrongAddress::Unreachable(..)) if voter.replica.id == own_id => continue,
                Err(error) => error,
            };
            let message = format!(
                "Invalid upgrade of {KRAFT_VERSION} to 1 because the advertised.listeners of a voter may be wrong: {error}"
            );
            return Err(ControllerError::new(ErrorCode::INVALID_UPDATE_VERSION, message));
        }
        let change = ChangeVoters::Upgrade(all);
        let outcome = if dry_run {
            self.quorum.may_change_voters(&change).await
        } else {
            let committed = Acknowledge::Committed;
            self.controller.change_voters(change, committed, self.change_timeout()).await
        };
        outcome.map_err(|error| match error {
            ChangeError::Refused(VoterChangeError::NotLeaderOrFollower) => {
                ControllerError::not_controller()
            }
            ChangeError::Refused(VoterChangeError::DirectoriesUnknown) => ControllerError::new(
                ErrorCode::INVALID_UPDATE_VERSION,
                format!(
                    "Invalid upgrade of {KRAFT_VERSION} to 1 because not all of the voters support it"
                ),
            ),
            ChangeError::TooLarge => ControllerError::new(ErrorCode::INVALID_REQUEST, TOO_LARGE),
            error @ ChangeError::Refused(_) => ControllerError { code: code(error), message: None },
        })
    }

    /// Checks the fields that additions and removals share, in the same order as Apache Kafka.
    /// Returns the voter.
    async fn checked_voter(
        &self,
        cluster_id: Option<&Str>,
        (id, directory): (i32, Uuid),
        what: &str,
    ) -> Result<ReplicaKey, ControllerError> {
        if let Some(other) = cluster_id.filter(|_| !is_cluster(cluster_id, &self.cluster_id)) {
            return Err(ControllerError::new(
                ErrorCode::INCONSISTENT_CLUSTER_ID,
                format!(
                    "The given id \"{other}\" doesn't match the cluster id \"{}\"",
                    self.cluster_id
                ),
            ));
        }
        if self.quorum.describe().await.is_none() {
            return Err(ControllerError::new(ErrorCode::NOT_LEADER_OR_FOLLOWER, NOT_LEADER));
        }
        if id < 0 || directory.is_zero() {
            return Err(ControllerError::new(
                ErrorCode::INVALID_REQUEST,
                format!("{what} voter request didn't include a valid voter"),
            ));
        }
        Ok(replica(id, directory))
    }

    /// Requests the `kraft.version` range that a new voter supports.
    async fn supported_versions(
        &self,
        key: ReplicaKey,
        at: &add_raft_voter_request::Listener,
    ) -> Result<(i16, i16), ControllerError> {
        let exchange = async {
            let connection = Connection::open(&at.host, at.port, &self.client).await?;
            let request = ApiVersionsRequest {
                client_software_name: Str::from_static("kraftig"),
                client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
                ..Default::default()
            };
            let answer = tokio::time::timeout(self.change_timeout(), connection.send(&request));
            answer.await.unwrap_or(Err(ClientError::ConnectTimeout(self.change_timeout())))
        };
        let answer = exchange.await;
        let answer = answer.and_then(|answer| match ErrorCode(answer.error_code) {
            ErrorCode::NONE => Ok(answer),
            error => Err(ClientError::ApiVersions(error)),
        });
        let answer = answer.map_err(|error| {
            tracing::info!("node {} at {}:{} does not vote: {error}", key.id, at.host, at.port);
            let error = match error {
                ClientError::ApiVersions(error) => error,
                ClientError::NotServed(_) => ErrorCode::UNSUPPORTED_VERSION,
                _ => ErrorCode::BROKER_NOT_AVAILABLE,
            };
            ControllerError::new(
                ErrorCode::REQUEST_TIMED_OUT,
                format!(
                    "Aborted add voter operation for since API_VERSIONS returned an error {error}"
                ),
            )
        })?;
        let mut features = answer.supported_features.iter();
        let supported_versions = features
            .find(|feature| *feature.name == *KRAFT_VERSION)
            .map_or((0, 0), |feature| (feature.min_version, feature.max_version));
        let finalized = self.quorum.voters().kraft_version;
        if includes(supported_versions, finalized) {
            return Ok(supported_versions);
        }
        Err(ControllerError::new(
            ErrorCode::INVALID_REQUEST,
            format!(
                "Aborted add voter operation for {} since the {KRAFT_VERSION} range (min: {}, max: {}) doesn't support the finalized version {finalized}",
                shown(key),
                supported_versions.0,
                supported_versions.1
            ),
        ))
    }

    async fn refused(&self, error: ChangeError, doing: &str, key: ReplicaKey) -> ControllerError {
        let voters = || {
            let voters = self.quorum.voters();
            let voters = voters.voters.iter().map(|voter| shown(voter.replica));
            voters.collect::<Vec<_>>().join(", ")
        };
        let reason = match error {
            ChangeError::TooLarge => return ControllerError::new(code(error), TOO_LARGE),
            ChangeError::Refused(reason) => reason,
        };
        let message = match reason {
            VoterChangeError::NotLeaderOrFollower => NOT_LEADER.to_owned(),
            VoterChangeError::HighWatermarkUnknown => {
                "Request timed out waiting for leader to establish HWM and fence previous voter changes"
                    .to_owned()
            }
            VoterChangeError::ChangeUncommitted => {
                let description = self.quorum.describe().await;
                let to = description.and_then(|description| description.high_watermark);
                format!(
                    "Request timed out waiting for voters to commit the latest voter change with HWM {}",
                    to.unwrap_or_default()
                )
            }
            VoterChangeError::Lagging => {
                format!("Aborted add voter operation for {} since it is lagging behind", shown(key))
            }
            VoterChangeError::RequestTimedOut => TIMED_OUT.to_owned(),
            VoterChangeError::DirectoriesUnknown => {
                "Not all voters have reported their directories yet".to_owned()
            }
            VoterChangeError::UnsupportedVersion => format!(
                "Cluster doesn't support {doing} voter because the {KRAFT_VERSION} feature is 0"
            ),
            VoterChangeError::DuplicateVoter => format!(
                "The voter id for {} is already part of the set of voters [{}].",
                shown(key),
                voters()
            ),
            VoterChangeError::LostVoter => format!(
                "{} was given up when the majority was lost (quorum recover): format its directory again",
                shown(key)
            ),
            VoterChangeError::VoterNotFound => {
                format!("Cannot remove voter {} from the set of voters [{}]", shown(key), voters())
            }
        };
        ControllerError::new(code(error), message)
    }

    /// The timeout of a change: `controller.quorum.request.timeout.ms`.
    fn change_timeout(&self) -> Duration {
        self.client.connect_timeout
    }
}

fn overlapping() -> ControllerError {
    ControllerError::new(
        ErrorCode::REQUEST_TIMED_OUT,
        "Request timed out waiting for leader to handle previous voter change request",
    )
}

/// Returns the `AddRaftVoter` response for an error.
pub(crate) fn refuse_add(error: &ControllerError) -> AddRaftVoterResponse {
    AddRaftVoterResponse {
        error_code: error.code.0,
        error_message: Some(error.text()),
        ..AddRaftVoterResponse::default()
    }
}

/// Returns the `RemoveRaftVoter` response for an error.
pub(crate) fn refuse_remove(error: &ControllerError) -> RemoveRaftVoterResponse {
    RemoveRaftVoterResponse {
        error_code: error.code.0,
        error_message: Some(error.text()),
        ..RemoveRaftVoterResponse::default()
    }
}

fn code(error: ChangeError) -> ErrorCode {
    let reason = match error {
        ChangeError::TooLarge => return ErrorCode::INVALID_REQUEST,
        ChangeError::Refused(reason) => reason,
    };
    match reason {
        VoterChangeError::NotLeaderOrFollower => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        VoterChangeError::HighWatermarkUnknown
        | VoterChangeError::ChangeUncommitted
        | VoterChangeError::Lagging
        | VoterChangeError::RequestTimedOut => ErrorCode::REQUEST_TIMED_OUT,
        VoterChangeError::DirectoriesUnknown => ErrorCode::INVALID_UPDATE_VERSION,
        VoterChangeError::UnsupportedVersion => ErrorCode::UNSUPPORTED_VERSION,
        VoterChangeError::DuplicateVoter => ErrorCode::DUPLICATE_VOTER,
        VoterChangeError::LostVoter => ErrorCode::INVALID_REQUEST,
        VoterChangeError::VoterNotFound => ErrorCode::VOTER_NOT_FOUND,
    }
}

fn time_left(end: Instant) -> Duration {
    end.saturating_duration_since(Instant::now())
}

/// Whether a node that supports these versions can join a cluster with the `finalized` version.
fn includes((min, max): (i16, i16), finalized: i16) -> bool {
    min >= 0 && (min..=max).contains(&finalized)
}

/// Formats a replica key as Apache Kafka does.
fn shown(key: ReplicaKey) -> String {
    let directory = match key.directory {
        DirectoryId::ABSENT => "<undefined>".to_owned(),
        directory => directory.to_string(),
    };
    format!("ReplicaKey(id={}, directoryId={directory})", key.id)
}

/// Returns the endpoints of a voter, or `None` if they exceed the limits of the log.
fn endpoints<'a>(
    listeners: impl ExactSizeIterator<Item = (&'a Str, &'a Str, u16)>,
) -> Option<Vec<Endpoint>> {
    if listeners.len() > MAX_LISTENERS {
        return None;
    }
    let endpoint = |(name, host, port): (&Str, &Str, u16)| {
        let fits = name.len().max(host.len()) <= MAX_NAME_BYTES;
        let (name, host) = (name.to_string(), host.to_string());
        fits.then_some(Endpoint { name, host, port, security_protocol: 0 })
    };
    listeners.map(endpoint).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_of_static_voters_are_valid_in_their_epoch() {
        let mut received_updates = ReceivedUpdates::default();
        let voter = Voter {
            replica: replica(1, Uuid([1; 16])),
            endpoints: Vec::new(),
            kraft_versions: KRAFT_VERSIONS,
        };
        received_updates.in_epoch(Epoch(3)).unwrap().insert(NodeId(1), voter);
        assert_eq!(received_updates.in_epoch(Epoch(3)).unwrap().len(), 1);
        assert_eq!(received_updates.in_epoch(Epoch(4)).unwrap().len(), 0);
        assert_eq!(received_updates.in_epoch(Epoch(3)), None, "who says so was late");
    }

    #[test]
    fn listeners_of_a_voter_are_limited() {
        let accepted = |count: usize, name: usize, host: usize| {
            let (name, host) = (Str::from("n".repeat(name)), Str::from("h".repeat(host)));
            endpoints(vec![(&name, &host, 9093); count].into_iter()).map(|all| all.len())
        };
        assert_eq!(accepted(32, 255, 255), Some(32));
        assert_eq!(accepted(33, 1, 1), None);
        assert_eq!(accepted(1, 256, 1), None);
        assert_eq!(accepted(1, 1, 256), None);
    }
}
