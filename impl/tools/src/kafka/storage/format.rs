//! `kraftig storage format`: formats the log directories of a node.

use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use kraftig_log::meta_properties::{
    DirState, Ensemble, METADATA_DIR_NAME, MetaProperties, Version, random_uuid,
};
use kraftig_log::snapshot::{self, SnapshotHeader, SnapshotId, SnapshotWriter};
use kraftig_log::{bootstrap, disk};
use kraftig_server::check_zookeeper;
use kraftig_server::config::Config;
use kraftig_spec::controller::{KRAFT_VERSION, METADATA_VERSION, MetadataVersion};
use kraftig_spec::types::{DirectoryId, NodeId};
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::messages::MetadataRecord;
use kraftig_wire::messages::voters_record::VotersRecord;

use super::voters::InitialVoters;
use super::{directories, features, load, scram, together, voters};

#[derive(Args)]
pub(crate) struct Format {
    /// The cluster id, the same for all nodes of the cluster. `kraftig storage random-uuid` creates
    /// one
    #[arg(short = 't', long, value_name = "ID", allow_hyphen_values = true, value_parser = cluster_id)]
    cluster_id: String,
    /// The node's server.properties. Several files stand for nodes of one cluster on this machine:
    /// their controllers form a dynamic quorum, unless controller.quorum.voters is set
    #[arg(short, long, value_name = "FILE", num_args = 1.., required = true)]
    config: Vec<PathBuf>,
    /// Format only the directories that are not formatted yet, instead of failing if one is
    #[arg(short = 'g', long)]
    ignore_formatted: bool,
    /// The release whose features the cluster starts with, from 3.3-IV3 to 4.4-IV2. Kafka 4.2
    /// cannot use a cluster of a later one [default: 4.2-IV1]
    #[arg(short, long, value_name = "VERSION")]
    release_version: Option<String>,
    /// The initial level of one feature. Can be repeated
    #[arg(short, long = "feature", value_name = "NAME=LEVEL")]
    features: Vec<String>,
    /// Create a dynamic quorum with this controller as its only voter. Other controllers are added
    /// later, and must be formatted without this flag
    #[arg(short, long, conflicts_with_all = ["initial_controllers", "no_initial_controllers"])]
    standalone: bool,
    /// Create a dynamic quorum with these controllers, id@host:port:directory,... Use the same
    /// value on each of them
    #[arg(
        short = 'I',
        long,
        value_name = "CONTROLLERS",
        conflicts_with = "no_initial_controllers"
    )]
    initial_controllers: Option<String>,
    /// Do not make this controller an initial voter of the dynamic quorum. It can join later
    #[arg(short = 'N', long)]
    no_initial_controllers: bool,
    /// Create a SCRAM credential with the cluster, SCRAM-SHA-512=[name=USER,password=PASSWORD].
    /// Optional: iterations, and salt with saltedpassword in Base64. Can be repeated. Brokers can
    /// then authenticate to each other from the start
    #[arg(short = 'S', long, value_name = "CREDENTIAL")]
    add_scram: Vec<String>,
}

/// Accepts any text except the flags of this command. Ids from before `KRaft` may start with a
/// hyphen.
fn cluster_id(text: &str) -> Result<String, String> {
    if text.is_empty() {
        return Err("the ID is empty; `kraftig storage random-uuid` makes one".to_owned());
    }
    let format = Format::augment_args(clap::Command::new("format"));
    let name = text.split_once('=').map_or(text, |(name, _)| name);
    let is_flag = format.get_arguments().any(|flag| {
        flag.get_long().is_some_and(|long| name.strip_prefix("--") == Some(long))
            || flag
                .get_short()
                .is_some_and(|short| name.strip_prefix('-') == Some(short.encode_utf8(&mut [0; 4])))
    });
    if is_flag {
        Err("this is the next flag, and the ID is missing".to_owned())
    } else {
        Ok(text.to_owned())
    }
}

/// Returns the error message for `--cluster-id $id --config FILE` if `$id` is empty: the flag
/// `--config` is then parsed as the id, and FILE as an unexpected argument.
pub(crate) fn missing_id(args: &[String]) -> Option<String> {
    let [_, storage, format, args @ ..] = args else { return None };
    let at = args.iter().position(|arg| arg == "--cluster-id" || arg == "-t")?;
    let id = args.get(at + 1).filter(|_| storage == "storage" && format == "format")?;
    let why = cluster_id(id).err()?;
    Some(format!("invalid value '{id}' for '--cluster-id <ID>': {why}"))
}

impl Format {
    pub(crate) fn run(self, out: &mut Output) -> Result<(), Failure> {
        let configs: Vec<Config> = self
            .config
            .iter()
            .map(|file| {
                let config = load(file, out)?;
                config.check_served()?;
                Ok(config)
            })
            .collect::<Result<_, Failure>>()?;
        together::check_distinct(&configs)?;
        let founders = self.founders(&configs)?;
        let nodes: Vec<NewNode> = configs
            .iter()
            .map(|config| self.new_node(config, founders.as_ref()))
            .collect::<Result<_, Failure>>()?;
        // Everything is checked before anything is written.
        let mut unformatted = Vec::new();
        for (config, node) in configs.iter().zip(&nodes) {
            let (all, metadata) = (directories(config), &config.metadata_log_dir);
            check_zookeeper(config, &Ensemble::load(&all, metadata))?;
            unformatted.push(node.unformatted(&all, metadata, self.ignore_formatted, out)?);
        }
        for ((config, node), directories) in configs.iter().zip(&nodes).zip(&unformatted) {
            node.write_all(directories, &config.metadata_log_dir, out)?;
        }
        Ok(())
    }

    fn new_node(
        &self,
        config: &Config,
        founders: Option<&InitialVoters>,
    ) -> Result<NewNode, Failure> {
        let release = self.release_version.as_deref().map(features::parse_release).transpose()?;
        let requested = features::parse_levels(&self.features)?;
        let dynamic = self.dynamic(config, founders.is_some())?;
        let version = features::metadata_version(release, &requested)?;
        let levels = features::resolve(version, &requested, dynamic)?;
        Ok(NewNode {
            cluster_id: self.cluster_id.clone(),
            node_id: config.node_id,
            version,
            levels,
            credentials: scram::records(&self.add_scram, version)?,
            quorum: self.quorum(config, founders)?,
            is_controller: config.roles.controller,
        })
    }

    /// Returns the initial voters of a dynamic quorum, if several files define them.
    fn founders(&self, configs: &[Config]) -> Result<Option<InitialVoters>, Failure> {
        if configs.len() == 1 || self.initial_controllers.is_some() || self.no_initial_controllers {
            return Ok(None);
        }
        if self.standalone {
            return fail("--standalone begins a quorum of one controller: name its file alone.");
        }
        together::founders(configs, self.ignore_formatted)
    }

    /// Returns the dynamic quorum to create on this node, if any.
    fn quorum(
        &self,
        config: &Config,
        founders: Option<&InitialVoters>,
    ) -> Result<Option<Founding>, Failure> {
        let voters = match (&self.initial_controllers, founders) {
            (Some(text), _) => voters::parse(text)?,
            (None, Some(founders)) if founders.contains_key(&config.node_id) => founders.clone(),
            _ if self.standalone => voters::standalone(config, DirectoryId(random_uuid()?))?,
            _ => return Ok(None),
        };
        Founding::new(config, &voters).map(Some)
    }

    /// Returns whether the quorum is dynamic, or `None` for a broker whose configuration does not
    /// determine it.
    fn dynamic(&self, config: &Config, has_founders: bool) -> Result<Option<bool>, Failure> {
        let controller = config.roles.controller;
        let founds = self.standalone || self.initial_controllers.is_some();
        if !config.voters.is_empty() {
            if founds {
                return fail(
                    "You cannot specify controller.quorum.voters and format the node with --initial-controllers or --standalone. If you want to use dynamic quorum, please remove controller.quorum.voters and specify controller.quorum.bootstrap.servers instead.",
                );
            }
            return Ok(Some(false));
        }
        if self.standalone && !controller {
            return fail("You can only use --standalone on a controller.");
        }
        if founds || self.no_initial_controllers || has_founders {
            return Ok(Some(true));
        }
        if controller {
            return fail(
                "Because controller.quorum.voters is not set on this controller, you must specify one of the following: --standalone, --initial-controllers, or --no-initial-controllers.\n  \
                 do:   To join a cluster that exists: --no-initial-controllers. For the first controller of a new one: --standalone.\n        \
                 For all nodes of a new cluster on this machine, name their files together: --config FILE FILE FILE",
            );
        }
        Ok(None)
    }
}

/// The metadata to write into the directories of a node.
pub(crate) struct NewNode {
    pub(crate) cluster_id: String,
    pub(crate) node_id: NodeId,
    pub(crate) version: MetadataVersion,
    pub(crate) levels: features::Levels,
    /// Records of SCRAM credentials.
    pub(crate) credentials: Vec<MetadataRecord>,
    pub(crate) quorum: Option<Founding>,
    pub(crate) is_controller: bool,
}

/// A new dynamic quorum (KIP-853).
pub(crate) struct Founding {
    /// The initial voters.
    voters: VotersRecord,
    /// The id of the metadata directory among the voters, or `None` if this node is not a voter.
    directory_id: Option<DirectoryId>,
}

impl Founding {
    fn new(config: &Config, voters: &InitialVoters) -> Result<Self, Failure> {
        let Some(listener) = config.listeners.controller_names.first() else {
            return fail("No controller listener has a name: set controller.listener.names.");
        };
        Ok(Self {
            directory_id: voters.get(&config.node_id).map(|voter| voter.directory_id),
            voters: voters::record(voters, listener),
        })
    }
}

/// How a controller that formats itself becomes a member of a dynamic quorum.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DynamicQuorum {
    /// As with `--standalone`.
    Standalone,
    /// As with `--initial-controllers` and this value. A controller that is not listed joins.
    InitialControllers(String),
    /// As with `--no-initial-controllers`.
    Join,
}

/// The first level whose directories have the bootstrap records in their first snapshot, and no
/// `bootstrap.checkpoint` (KIP-1170). Kafka 4.3 would not read them there.
const BOOTSTRAP_SNAPSHOT_FROM: MetadataVersion = MetadataVersion(31);

impl NewNode {
    /// Returns the metadata for a node of a new cluster with static voters, at the default release.
    pub(crate) fn latest(cluster_id: String, node_id: NodeId) -> Result<Self, Failure> {
        let version = MetadataVersion::DEFAULT;
        let levels = features::resolve(version, &features::Levels::new(), Some(false))?;
        let credentials = Vec::new();
        Ok(Self {
            cluster_id,
            node_id,
            version,
            levels,
            credentials,
            quorum: None,
            is_controller: true,
        })
    }

    /// Makes the node a controller of a dynamic quorum.
    pub(crate) fn set_dynamic_quorum(
        &mut self,
        config: &Config,
        quorum: &DynamicQuorum,
    ) -> Result<(), Failure> {
        let voters = match quorum {
            DynamicQuorum::Standalone => voters::standalone(config, DirectoryId(random_uuid()?))?,
            DynamicQuorum::InitialControllers(text) => voters::parse(text).map_err(|Failure(why)| {
                Failure(format!(
                    "{why} The initial controllers are {text}. Write them as ID@HOST:PORT:DIRECTORY,... with directory ids from kraftig storage random-uuid."
                ))
            })?,
            DynamicQuorum::Join => InitialVoters::new(),
        };
        self.levels = features::resolve(self.version, &features::Levels::new(), Some(true))?;
        if voters.contains_key(&self.node_id) {
            self.quorum = Some(Founding::new(config, &voters)?);
        }
        Ok(())
    }

    /// Returns whether the node is an initial voter of a dynamic quorum in which a majority can
    /// elect a leader without the other voters.
    pub(crate) fn is_one_of_many_initial_voters(&self) -> bool {
        self.quorum
            .as_ref()
            .is_some_and(|quorum| quorum.directory_id.is_some() && quorum.voters.voters.len() > 2)
    }

    /// Formats those of `directories` that are not formatted.
    pub(crate) fn format(
        &self,
        directories: &[PathBuf],
        metadata_dir: &Path,
        ignore_formatted: bool,
        out: &mut Output,
    ) -> Result<(), Failure> {
        let unformatted = self.unformatted(directories, metadata_dir, ignore_formatted, out)?;
        self.write_all(&unformatted, metadata_dir, out)
    }

    /// Returns those of `directories` that are not formatted, or an error if one must not be
    /// formatted.
    fn unformatted(
        &self,
        directories: &[PathBuf],
        metadata_dir: &Path,
        ignore_formatted: bool,
        out: &mut Output,
    ) -> Result<Vec<PathBuf>, Failure> {
        let ensemble = Ensemble::load(directories, metadata_dir);
        ensemble.verify(Some(&self.cluster_id), self.node_id)?;
        if let Some((directory, _)) = ensemble.formatted().next()
            && !ignore_formatted
        {
            return fail(format!(
                "Log directory {} is already formatted. Use --ignore-formatted to ignore this directory and format the others.",
                directory.display()
            ));
        }
        let mut unformatted = Vec::new();
        for (directory, state) in &ensemble.dirs {
            match state {
                DirState::Formatted(_) => {}
                DirState::Unformatted => unformatted.push(directory.clone()),
                DirState::Unreadable(why) => {
                    out.line(format!(
                        "I/O error trying to read log directory {}. Ignoring...",
                        directory.display()
                    ));
                    out.warn(format!("{}: {why}", directory.join("meta.properties").display()));
                    // Start scripts use the flag, and a broker can start with a failed disk.
                    if !ignore_formatted {
                        out.set_failed();
                    }
                }
            }
        }
        if unformatted.is_empty() && ensemble.formatted().next().is_none() {
            return fail("No available log directories to format.");
        }
        Ok(unformatted)
    }

    fn write_all(
        &self,
        directories: &[PathBuf],
        metadata_dir: &Path,
        out: &mut Output,
    ) -> Result<(), Failure> {
        if directories.is_empty() {
            out.line("All of the log directories are already formatted.");
            return Ok(());
        }
        out.line_for_programs(self.describe());
        for directory in directories {
            let quorum = self.quorum.as_ref().filter(|_| directory == metadata_dir);
            let kind = match quorum {
                Some(Founding { directory_id: Some(_), .. }) => "dynamic metadata voter directory",
                Some(_) => "dynamic metadata directory",
                None if directory == metadata_dir => "metadata directory",
                None => "data directory",
            };
            let (shown, version) = (directory.display(), self.version.name().unwrap_or_default());
            out.line(if Output::is_terminal() {
                // Documents about Kafka show this beginning, which is that of its releases before
                // 3.9.
                format!("Formatting {shown} with metadata.version {version} ({kind}).")
            } else {
                format!("Formatting {kind} {shown} with metadata.version {version}.")
            });
            self.write(directory, directory == metadata_dir)?;
        }
        Ok(())
    }

    /// Formats a directory, and creates the dynamic quorum if it contains the metadata log.
    /// `meta.properties` is written last, so a directory that contains it is complete.
    pub(crate) fn write(&self, directory: &Path, has_metadata_log: bool) -> Result<(), Failure> {
        let quorum = self.quorum.as_ref().filter(|_| has_metadata_log);
        let now =
            SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as i64);
        disk::create_dir_durably(directory)?;
        let mut records = bootstrap::feature_records(self.records());
        records.extend_from_slice(&self.credentials);
        // An interrupted format may have left other levels, or a directory id that was never used.
        let log = directory.join(METADATA_DIR_NAME);
        if disk::exists(&log)? {
            disk::remove(&snapshot::path(&log, SnapshotId::NONE))?;
        }
        if self.version < BOOTSTRAP_SNAPSHOT_FROM {
            bootstrap::write(directory, &records, now)?;
            if quorum.is_some() {
                self.write_first_snapshot(directory, &[], now)?;
            }
        } else if has_metadata_log && self.is_controller {
            self.write_first_snapshot(directory, &records, now)?;
        }
        let directory_id = match quorum.and_then(|quorum| quorum.directory_id) {
            Some(voter) => voter,
            None => DirectoryId(random_uuid()?),
        };
        let properties = MetaProperties {
            version: Version::V1,
            cluster_id: Some(self.cluster_id.clone()),
            node_id: Some(self.node_id),
            directory_id: Some(directory_id),
        };
        Ok(properties.write(directory)?)
    }

    /// Writes the snapshot of an empty log, with `records` and the first dynamic voters.
    fn write_first_snapshot(
        &self,
        directory: &Path,
        records: &[MetadataRecord],
        now: i64,
    ) -> Result<(), Failure> {
        let directory = directory.join(METADATA_DIR_NAME);
        disk::create_dir_durably(&directory)?;
        let header = SnapshotHeader {
            last_contained_log_timestamp: now,
            kraft_version: self.levels.get(KRAFT_VERSION).copied().unwrap_or_default(),
            voters: self.quorum.as_ref().map(|quorum| quorum.voters.clone()),
        };
        if let Some(mut writer) =
            SnapshotWriter::create(&directory, SnapshotId::NONE, &header, now)?
        {
            for record in records {
                writer.append(&record.encode(0)?, now)?;
            }
            writer.freeze(now)?;
        }
        Ok(())
    }

    /// Returns the features that have a record. `kraft.version` is stored by the quorum instead.
    fn records(&self) -> impl Iterator<Item = (&str, i16)> {
        let features = self.levels.iter().map(|(name, level)| (name.as_str(), *level));
        features.filter(|(name, _)| *name != KRAFT_VERSION)
    }

    fn describe(&self) -> String {
        let version = [(METADATA_VERSION, self.version.0)];
        let others =
            self.records().filter(|(name, level)| *name != METADATA_VERSION && *level != 0);
        let records: Vec<String> = version
            .into_iter()
            .chain(others)
            .map(|(name, level)| {
                format!("ApiMessageAndVersion(FeatureLevelRecord(name='{name}', featureLevel={level}) at version 0)")
            })
            .chain(self.credentials.iter().filter_map(scram::describe))
            .collect();
        format!(
            "Bootstrap metadata: BootstrapMetadata(records=[{}], metadataVersionLevel={}, source=format command)",
            records.join(", "),
            self.version.0
        )
    }
}
