//! Reads the metadata log of a stopped node, and recovers from the permanent loss of a majority by
//! making the node the only voter. [`kraftig_spec::quorum::recover`] determines the necessary
//! changes.

use std::fs::DirBuilder;
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use kraftig_host::clock::unix_ms;
use kraftig_log::meta_properties::random_uuid;
use kraftig_spec::quorum::{self, Effect, Recovery, RecoveryError, Restored, VoterSet};
use kraftig_spec::types::{Epoch, ReplicaKey};

use super::lost_voters::{self, LostVotersError};
use super::snapshots::Snapshots;
use super::storage::Storage;
use super::voters::{KRAFT_VERSIONS, Voter, Voters};
use super::{QuorumError, QuorumOptions, marks};

/// The changes of a recovery.
pub type Plan = Recovery<Bytes>;

/// The content of the directory of a metadata log.
pub struct Found {
    /// The state that the node would start with.
    pub restored: Restored,
    /// The last voters in the log, or the static voters.
    pub voters: Arc<Voters>,
    /// Number of damaged bytes at the end of the log. A start would truncate them.
    pub bytes_lost: u64,
    /// Whether the directory may lack records that it had flushed.
    pub has_loss: bool,
    /// The voters that an earlier recovery has given up.
    pub lost: Vec<ReplicaKey>,
}

impl Found {
    /// Whether this replica was recovered as the only voter, and still is.
    pub fn goes_on_alone(&self, replica: ReplicaKey) -> bool {
        !self.lost.is_empty() && self.voters.set() == VoterSet::of([replica])
    }
}

/// Why a directory was not recovered.
#[derive(Debug, thiserror::Error)]
pub enum NotRecovered {
    /// The protocol does not permit the recovery.
    #[error(transparent)]
    Refused(#[from] RecoveryError),
    /// The directory cannot be read or written.
    #[error(transparent)]
    Quorum(#[from] QuorumError),
    /// A write failed, so the recovery may be incomplete.
    #[error(
        "{0}. The recovery is incomplete: do not start this controller. Run the command again to complete it"
    )]
    HalfWay(QuorumError),
    /// The file with the lost voters cannot be read.
    #[error(transparent)]
    LostVoters(#[from] LostVotersError),
    /// The directory cannot be copied.
    #[error(
        "cannot copy {} to {} for the inspection: {source}. Set TMPDIR to use another directory",
        .from.display(),
        .to.display()
    )]
    Copy {
        /// The source.
        from: PathBuf,
        /// The destination.
        to: PathBuf,
        /// The error.
        source: std::io::Error,
    },
    /// The copy cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

/// Reads the directory of a metadata log like a node that starts. The directory does not change,
/// because a copy is opened.
pub fn look(
    options: &QuorumOptions,
    directory: &Path,
    replica: ReplicaKey,
) -> Result<Found, NotRecovered> {
    let lost = lost_voters::read(directory)?;
    let copy = Copied::of(directory)?;
    let opened = open(options, &copy.0, replica).and_then(|(mut storage, mut restored)| {
        let bytes_lost = storage.bytes_lost();
        let has_loss = storage.marks.written().loss(&restored.log).is_some();
        if let Some(snapshot) = quorum::replaces_log(&restored) {
            storage.restart_after(snapshot, unix_ms())?;
            storage.close(unix_ms())?;
            (storage, restored) = open(options, &copy.0, replica)?;
        }
        let voters = storage.voters().clone();
        storage.close(unix_ms())?;
        Ok(Found { restored, voters, bytes_lost, has_loss, lost })
    });
    let is_named = |found: &Found| found.voters.kraft_version > 0;
    match opened {
        Ok(found) if is_named(&found) => Ok(found),
        // The log does not contain the addresses of static voters.
        Ok(found) => {
            let voters = Arc::new(Voters::at(&options.peers, &options.listener));
            Ok(Found { voters, ..found })
        }
        Err(error) => {
            let (copy, directory) = (copy.0.display().to_string(), directory.display().to_string());
            Err(NotRecovered::Unreadable(error.to_string().replace(&copy, &directory)))
        }
    }
}

/// Returns the changes that [`recover`] would make. The directory does not change.
pub fn plan(
    options: &QuorumOptions,
    restored: Restored,
    highest_epoch: Epoch,
) -> Result<Plan, RecoveryError> {
    quorum::recover(options.config.clone(), restored, highest_epoch)
}

/// Makes the node of this directory the only voter, and flushes the changes. The caller must hold
/// the lock of the directory.
pub fn recover(options: &QuorumOptions, highest_epoch: Epoch) -> Result<Plan, NotRecovered> {
    let (directory, replica) = (&options.directory, options.config.local);
    let (storage, restored) = open(options, directory, replica)?;
    let recovery = plan(options, restored, highest_epoch)?;
    // This file must be written first: if a crash interrupts the recovery, the node must not accept
    // requests of the lost voters.
    lost_voters::write(directory, &recovery.outside).map_err(QuorumError::from)?;
    carry_out(options, &recovery, storage).map_err(NotRecovered::HalfWay)?;
    Ok(recovery)
}

fn carry_out(
    options: &QuorumOptions,
    recovery: &Plan,
    mut storage: Storage,
) -> Result<(), QuorumError> {
    let (directory, replica) = (&options.directory, options.config.local);
    let endpoints = options.endpoints.clone();
    storage.set_changed(vec![Voter { replica, endpoints, kraft_versions: KRAFT_VERSIONS }]);
    let now = unix_ms();
    for effect in &recovery.effects {
        match effect {
            Effect::ReplaceLog { snapshot } => {
                storage.restart_after(*snapshot, now)?;
                Snapshots::new(directory).remove_before(*snapshot)?;
            }
            Effect::WriteElectionState { state } => storage.write_election_state(*state)?,
            Effect::Append { batches } => storage.append(batches, now)?,
            Effect::Flush => {
                storage.flush(now)?;
            }
            other => unreachable!("a recovery has no {other:?}"),
        }
    }
    storage.close(now)?;
    // The recovery has given up whatever this directory had lost.
    Ok(marks::remove(directory)?)
}

fn open(
    options: &QuorumOptions,
    directory: &Path,
    replica: ReplicaKey,
) -> Result<(Storage, Restored), QuorumError> {
    let fixed = Voters::fixed(&options.config.voters);
    Storage::open(directory, options.log.clone(), (replica, fixed), unix_ms())
}

/// A copy of a directory's files, which is deleted on drop.
struct Copied(PathBuf);

impl Copied {
    fn of(directory: &Path) -> Result<Self, NotRecovered> {
        let id = random_uuid().map_err(QuorumError::from)?;
        let copy = Self(std::env::temp_dir().join(format!("kraftig-recover-{id}")));
        let failed = |source| {
            let (from, to) = (directory.to_owned(), copy.0.clone());
            NotRecovered::Copy { from, to, source }
        };
        // The content must not be readable for other users.
        DirBuilder::new().mode(0o700).create(&copy.0).map_err(failed)?;
        // The directory does not exist before the first start of a node.
        let entries = match std::fs::read_dir(directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(copy),
            entries => entries.map_err(failed)?,
        };
        for entry in entries {
            let entry = entry.map_err(failed)?;
            // Files can be symbolic links.
            if !std::fs::metadata(entry.path()).map_err(failed)?.is_file() {
                let what = format!("{} is no file", entry.path().display());
                return Err(failed(std::io::Error::new(ErrorKind::InvalidInput, what)));
            }
            let to = copy.0.join(entry.file_name());
            std::fs::copy(entry.path(), to).map_err(failed)?;
        }
        Ok(copy)
    }
}

impl Drop for Copied {
    fn drop(&mut self) {
        // On an error, the cleanup of the operating system deletes it.
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use kraftig_log::LogConfig;
    use kraftig_spec::controller::record::Endpoint;
    use kraftig_spec::quorum::{Batch, Config, ElectionState, Payload, Timeouts};
    use kraftig_spec::types::{DirectoryId, NodeId, Offset, Uuid};
    use std::collections::BTreeMap;
    use std::time::Duration;

    use super::super::links::Peer;
    use super::*;
    use crate::net::client::SharedSecurity;
    use crate::quorum::storage::data_batch;

    fn options(directory: &Path) -> QuorumOptions {
        let ids = [1, 2, 3].map(NodeId);
        let peer = |id: NodeId| Peer { id, host: "h".to_owned(), port: 9090 + id.0 as u16 };
        QuorumOptions {
            fetch_limits: crate::quorum::FetchLimits::default(),
            config: Config {
                local: ReplicaKey { id: NodeId(1), directory: DirectoryId(Uuid([1; 16])) },
                voters: ids.into(),
                bootstrap: Vec::new(),
                outside: lost_voters::read(directory).unwrap(),
                timeouts: Timeouts::default(),
            },
            cluster_id: "4L6g3nShT-eMCtK--X86sw".to_owned(),
            peers: ids.map(peer).to_vec(),
            listener: "CONTROLLER".to_owned(),
            endpoints: vec![Endpoint {
                name: "CONTROLLER".to_owned(),
                host: "h".to_owned(),
                port: 9091,
                security_protocol: 0,
            }],
            directory: directory.to_owned(),
            log: LogConfig::metadata(1 << 30, i64::MAX),
            retention: super::super::Retention::default(),
            request_timeout: Duration::from_secs(2),
            retry_backoff: Duration::from_millis(20),
            security: SharedSecurity::default(),
            trace: None,
        }
    }

    fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
        entries.map(|path| (path.clone(), std::fs::read(path).unwrap())).collect()
    }

    #[test]
    fn a_directory_becomes_that_of_the_only_voter() {
        let directory = tempfile::tempdir().unwrap();
        let options = || options(directory.path());
        let local = options().config.local;
        let (mut storage, _) = open(&options(), directory.path(), local).unwrap();
        let payload = data_batch(&[Bytes::from_static(b"a")], 1);
        let batch = Batch {
            base_offset: Offset(0),
            records: 1,
            epoch: Epoch(4),
            payload: Payload::Records(payload),
            voters: None,
        };
        storage.append(&[batch], 1).unwrap();
        let state = ElectionState { epoch: Epoch(5), ..ElectionState::default() };
        storage.write_election_state(state).unwrap();
        storage.close(1).unwrap();

        let before = files(directory.path());
        let found = look(&options(), directory.path(), local).unwrap();
        assert_eq!(files(directory.path()), before, "it is just looked at");
        assert_eq!((found.restored.log.end, found.restored.election.epoch), (Offset(1), Epoch(5)));
        assert_eq!((found.voters.kraft_version, found.voters.voters.len()), (0, 3));
        assert_eq!(found.voters.address(NodeId(2), "CONTROLLER").unwrap().port, 9092);
        let planned = plan(&options(), found.restored, Epoch(1004)).unwrap();

        let done = recover(&options(), Epoch(1004)).unwrap();
        assert_eq!((&done, done.epoch), (&planned, Epoch(1005)));
        let lost = [2, 3].map(|id| ReplicaKey { id: NodeId(id), directory: DirectoryId::ABSENT });
        assert_eq!((&done.outside[..], &options().config.outside[..]), (&lost[..], &lost[..]));
        let found = look(&options(), directory.path(), local).unwrap();
        let endpoints = options().endpoints;
        let voters = &found.voters.voters[..];
        assert_eq!(voters, [Voter { replica: local, endpoints, kraft_versions: KRAFT_VERSIONS }]);
        let log = &found.restored.log;
        assert_eq!(
            (found.voters.kraft_version, log.end, log.last_epoch()),
            (1, Offset(3), Epoch(1005))
        );
        assert_eq!((&found.lost[..], found.bytes_lost), (&lost[..], 0));
        assert!(found.goes_on_alone(local));
        let again = recover(&options(), Epoch(1004)).unwrap_err();
        assert!(matches!(again, NotRecovered::Refused(RecoveryError::Alone(key)) if key == local));
    }

    fn one_record(directory: &Path) {
        let options = options(directory);
        let (mut storage, _) = open(&options, directory, options.config.local).unwrap();
        let payload = Payload::Records(data_batch(&[Bytes::from_static(b"a")], 1));
        let batch =
            Batch { base_offset: Offset(0), records: 1, epoch: Epoch(4), payload, voters: None };
        storage.append(&[batch], 1).unwrap();
        storage.close(1).unwrap();
    }

    #[test]
    fn damaged_bytes_are_reported() {
        let directory = tempfile::tempdir().unwrap();
        one_record(directory.path());
        let log = directory.path().join("00000000000000000000.log");
        let mut file = std::fs::OpenOptions::new().append(true).open(log).unwrap();
        std::io::Write::write_all(&mut file, &[1; 70]).unwrap();
        let options = options(directory.path());
        let found = look(&options, directory.path(), options.config.local).unwrap();
        assert_eq!((found.restored.log.end, found.bytes_lost), (Offset(1), 70));
        assert!(!found.goes_on_alone(options.config.local));
    }

    #[test]
    fn symbolic_links_are_followed_and_directories_rejected() {
        let [directory, linked] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        one_record(directory.path());
        for file in files(directory.path()).keys() {
            let at = linked.path().join(file.file_name().unwrap());
            std::os::unix::fs::symlink(file, at).unwrap();
        }
        let options = options(linked.path());
        let look = || look(&options, linked.path(), options.config.local);
        assert_eq!(look().unwrap().restored.log.end, Offset(1));
        std::fs::create_dir(linked.path().join("other")).unwrap();
        assert!(look().err().unwrap().to_string().contains("other is no file"));
    }

    #[test]
    fn errors_name_the_directory_instead_of_its_copy() {
        let directory = tempfile::tempdir().unwrap();
        let options = options(directory.path());
        let file = directory.path().join("quorum-state");
        std::fs::write(&file, r#"{"data_version":9}"#).unwrap();
        let error = look(&options, directory.path(), options.config.local).err().unwrap();
        assert!(error.to_string().contains(file.to_str().unwrap()), "{error}");
    }

    #[test]
    fn damaged_election_state_is_reported_as_a_loss() {
        let directory = tempfile::tempdir().unwrap();
        one_record(directory.path());
        let options = options(directory.path());
        let has_loss = || look(&options, directory.path(), options.config.local).unwrap().has_loss;
        assert!(!has_loss());
        std::fs::write(directory.path().join("quorum-state"), "{").unwrap();
        let before = files(directory.path());
        assert!(has_loss());
        assert_eq!(files(directory.path()), before, "only the copy is repaired");
    }
}
