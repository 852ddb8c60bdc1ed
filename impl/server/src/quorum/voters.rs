//! The voters in the metadata log (KIP-853). The protocol in `kraftig-spec` knows only their keys.
//! This module adds their endpoints and supported versions.

use std::sync::Arc;

use kraftig_log::snapshot::SnapshotHeader;
use kraftig_spec::controller::record::Endpoint;
use kraftig_spec::quorum::{VoterChangeError, VoterSet, VotersAt};
use kraftig_spec::types::{DirectoryId, NodeId, Offset, ReplicaKey};
use kraftig_wire::DecodeError;
use kraftig_wire::batch::control::ControlRecord;
use kraftig_wire::batch::{Batch, BatchError};
use kraftig_wire::messages::voters_record::{self, KRaftVersionFeature, VotersRecord};

use super::links::Peer;

/// The supported range of `kraft.version`: 0 with static voters, 1 with voters in the log.
pub const KRAFT_VERSIONS: (i16, i16) = (0, 1);
/// The record type of a `VotersRecord`: the last two bytes of its key.
const VOTERS: [u8; 2] = [0, 6];
/// Maximum size of a control batch's records after decompression.
const MAX_CONTROL_BYTES: usize = 1 << 20;
/// Maximum size of a batch with a `VotersRecord` that a leader writes. It is far below the limit
/// for readers, because the first batch of an epoch contains further records.
pub(super) const MAX_VOTERS_BYTES: usize = 64 << 10;

/// A voter of the metadata quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// The node id and the directory id, which is absent for static voters.
    pub replica: ReplicaKey,
    /// The endpoints of its listeners.
    pub endpoints: Vec<Endpoint>,
    /// The lowest and the highest supported `kraft.version`.
    pub kraft_versions: (i16, i16),
}

impl Voter {
    /// Whether both are equal, except for the order of their endpoints.
    pub(crate) fn is_as(&self, other: &Self) -> bool {
        let Self { replica, endpoints, kraft_versions } = self;
        (replica, kraft_versions) == (&other.replica, &other.kraft_versions)
            && endpoints.len() == other.endpoints.len()
            && endpoints.iter().all(|at| other.endpoints.contains(at))
    }
}

/// The set of voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Voters {
    /// The finalized `kraft.version`: 1 if the voters are in the log, 0 if only the configuration
    /// names them.
    pub kraft_version: i16,
    /// The voters. Empty if they are unknown.
    pub voters: Vec<Voter>,
}

/// A change of a single voter, or the upgrade from static voters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeVoters {
    /// Adds a voter (`AddRaftVoter`).
    Add(Voter),
    /// Removes a voter (`RemoveRaftVoter`).
    Remove(ReplicaKey),
    /// Changes the endpoints or supported versions of a voter (`UpdateRaftVoter`).
    Update(Voter),
    /// Writes all static voters to the log (`kraft.version` 1).
    Upgrade(Vec<Voter>),
}

/// Why the voters were not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeError {
    /// The protocol rejected the change, or its result is unknown.
    Refused(VoterChangeError),
    /// `INVALID_REQUEST` (42): the `VotersRecord` would exceed its maximum size.
    TooLarge,
}

impl From<VoterChangeError> for ChangeError {
    fn from(error: VoterChangeError) -> Self {
        Self::Refused(error)
    }
}

/// When the response to a change of the voters is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acknowledge {
    /// When the change is in the leader's log.
    Appended,
    /// When the change is committed.
    Committed,
}

/// Why a batch or snapshot with voters cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum VotersFault {
    /// The batch is damaged.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// The record cannot be decoded.
    #[error(transparent)]
    Decode(#[from] DecodeError),
    /// The record names no voter, a duplicate, a negative id, or a voter without a directory.
    #[error("a VotersRecord is empty, or has a duplicate node, a negative id or no directory id")]
    Nonsense,
}

impl Voters {
    /// Returns static voters of which only the ids are known.
    pub(super) fn fixed(voters: &VoterSet) -> Self {
        let mut fixed = Self::default().with_keys(voters, &[]);
        fixed.kraft_version = 0;
        fixed
    }

    /// Returns static voters with their configured addresses.
    pub(super) fn at(peers: &[Peer], listener: &str) -> Self {
        let voter = |peer: &Peer| Voter {
            replica: ReplicaKey { id: peer.id, directory: DirectoryId::ABSENT },
            endpoints: vec![Endpoint {
                name: listener.to_owned(),
                host: peer.host.clone(),
                port: peer.port,
                security_protocol: 0,
            }],
            kraft_versions: KRAFT_VERSIONS,
        };
        // Bootstrap servers have negative ids.
        let voters = peers.iter().filter(|peer| peer.id.0 >= 0).map(voter).collect();
        Self { kraft_version: 0, voters }
    }

    /// Returns the voters in a record, or `None` if they are invalid.
    pub fn from_record(record: &VotersRecord) -> Option<Self> {
        let endpoint = |at: &voters_record::Endpoint| Endpoint {
            name: at.name.to_string(),
            host: at.host.to_string(),
            port: at.port,
            security_protocol: 0,
        };
        let voter = |voter: &voters_record::Voter| Voter {
            replica: ReplicaKey {
                id: NodeId(voter.voter_id),
                directory: DirectoryId(voter.voter_directory_id),
            },
            endpoints: voter.endpoints.iter().map(endpoint).collect(),
            kraft_versions: (
                voter.kraft_version_feature.min_supported_version,
                voter.kraft_version_feature.max_supported_version,
            ),
        };
        let voters = Self { kraft_version: 1, voters: record.voters.iter().map(voter).collect() };
        let is_sound = |key: ReplicaKey| key.id.0 >= 0 && key.directory != DirectoryId::ABSENT;
        let is_sound = voters.voters.iter().all(|voter| is_sound(voter.replica))
            && voters.set().len() == voters.voters.len()
            && !voters.voters.is_empty();
        is_sound.then_some(voters)
    }

    /// Returns the voters as a record.
    pub fn to_record(&self) -> VotersRecord {
        let endpoint = |at: &Endpoint| voters_record::Endpoint {
            name: at.name.as_str().into(),
            host: at.host.as_str().into(),
            port: at.port,
        };
        let voter = |voter: &Voter| voters_record::Voter {
            voter_id: voter.replica.id.0,
            voter_directory_id: voter.replica.directory.0,
            endpoints: voter.endpoints.iter().map(endpoint).collect(),
            kraft_version_feature: KRaftVersionFeature {
                min_supported_version: voter.kraft_versions.0,
                max_supported_version: voter.kraft_versions.1,
            },
        };
        VotersRecord { version: 0, voters: self.voters.iter().map(voter).collect() }
    }

    /// Returns the keys of the voters.
    pub fn set(&self) -> VoterSet {
        VoterSet::of(self.voters.iter().map(|voter| voter.replica))
    }

    /// Returns the voter with this id, regardless of its directory.
    pub fn get(&self, id: NodeId) -> Option<&Voter> {
        self.voters.iter().find(|voter| voter.replica.id == id)
    }

    /// Returns the address of a voter's listener.
    pub fn address(&self, id: NodeId, listener: &str) -> Option<Peer> {
        let at = self.get(id)?.endpoints.iter().find(|endpoint| endpoint.name == listener)?;
        Some(Peer { id, host: at.host.clone(), port: at.port })
    }

    /// Returns the voters with these keys. The details come from `changed`, then from `self`.
    fn with_keys(&self, keys: &VoterSet, changed: &[Voter]) -> Self {
        let known = |key: ReplicaKey| {
            let mut all = changed.iter().chain(&self.voters);
            all.find(|voter| voter.replica == key).cloned()
        };
        let unknown =
            |replica| Voter { replica, endpoints: Vec::new(), kraft_versions: KRAFT_VERSIONS };
        let voter = |key| known(key).unwrap_or_else(|| unknown(key));
        Self { kraft_version: 1, voters: keys.keys().map(voter).collect() }
    }
}

/// Returns the last voters in a batch of the log, if any.
pub(super) fn named_in(batch: &Batch) -> Result<Option<Voters>, VotersFault> {
    if !batch.header().is_control() {
        return Ok(None);
    }
    let mut named = None;
    for record in &batch.records(MAX_CONTROL_BYTES)? {
        let record = record?;
        let key = record.key.unwrap_or_default();
        // The protocol handles the other control records.
        if key.get(2..4) != Some(&VOTERS) {
            continue;
        }
        if let ControlRecord::Voters(record) =
            ControlRecord::decode(key, record.value.unwrap_or_default())?
        {
            named = Some(Voters::from_record(&record).ok_or(VotersFault::Nonsense)?);
        }
    }
    Ok(named)
}

/// Returns the voters in the header of a snapshot, if any.
pub(super) fn named_by(header: &SnapshotHeader) -> Result<Option<Voters>, VotersFault> {
    let sound = |record| Voters::from_record(record).ok_or(VotersFault::Nonsense);
    header.voters.as_ref().map(sound).transpose()
}

/// The voters in the log by the offsets from which they apply, with the details that the protocol
/// does not have.
pub(super) struct Named {
    /// The static voters. They apply while the log names none.
    fixed: Arc<Voters>,
    /// In ascending order of the offsets.
    places: Vec<(Offset, Arc<Voters>)>,
}

impl Named {
    pub(super) fn new(fixed: Voters) -> Self {
        Self { fixed: Arc::new(fixed), places: Vec::new() }
    }

    /// Returns the current voters.
    pub(super) fn latest(&self) -> &Arc<Voters> {
        self.places.last().map_or(&self.fixed, |(_, voters)| voters)
    }

    /// Returns the history of the voters for the protocol.
    pub(super) fn history(&self) -> Vec<VotersAt> {
        let at =
            |(end, voters): &(Offset, Arc<Voters>)| VotersAt { end: *end, voters: voters.set() };
        self.places.iter().map(at).collect()
    }

    /// Returns the voters with these keys. The details come from `changed`, then from the latest
    /// voters.
    pub(super) fn with_keys(&self, keys: &VoterSet, changed: &[Voter]) -> Voters {
        self.latest().with_keys(keys, changed)
    }

    /// Whether the log before `to` names the replica as a voter.
    pub(super) fn was_voter(&self, key: ReplicaKey, to: Offset) -> bool {
        let mut before = self.places.iter().take_while(|(end, _)| *end <= to);
        before.any(|(_, voters)| voters.voters.iter().any(|voter| voter.replica == key))
    }

    /// Adds voters that apply from `end` on.
    pub(super) fn append(&mut self, end: Offset, voters: Voters) {
        self.places.push((end, Arc::new(voters)));
    }

    /// Removes the voters after the new end of the log.
    pub(super) fn truncate(&mut self, to: Offset) {
        self.places.retain(|(end, _)| *end <= to);
    }

    /// Removes outdated voters before the new start of the log.
    pub(super) fn clean(&mut self, to: Offset) {
        let later = self.places.partition_point(|(end, _)| *end <= to);
        self.places.drain(..later.saturating_sub(1));
    }

    /// Replaces the history by the voters of a snapshot that ends at `end`.
    pub(super) fn replace(&mut self, end: Offset, voters: Option<Voters>) {
        self.places.clear();
        if let Some(voters) = voters {
            self.append(end, voters);
        }
    }
}
