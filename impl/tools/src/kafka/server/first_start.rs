//! Formats the log directories on the first start of a node.

use std::path::{Path, PathBuf};

use kraftig_log::disk;
use kraftig_log::meta_properties::{
    DirState, Ensemble, FILE_NAME, METADATA_DIR_NAME, MetaProperties, random_uuid,
};
use kraftig_server::config::Config;
use kraftig_server::quorum::mark_blank;
use kraftig_spec::types::{DirectoryId, ReplicaKey};
use kraftig_tools_common::output::{Failure, Output, fail};

use crate::kafka::storage::{DynamicQuorum, NewNode, scram};

/// The settings of a first start that are not part of the node's configuration.
#[derive(Default)]
pub(crate) struct NewCluster {
    /// The cluster id if the user has set none.
    pub(crate) default_id: Option<&'static str>,
    /// Values of `--add-scram`.
    pub(crate) scram_users: Vec<String>,
    /// Required for a controller without static voters.
    pub(crate) quorum: Option<DynamicQuorum>,
}

/// Formats the log directories of a node that has never been started. If any directory is formatted
/// or damaged, none is formatted: an empty one may belong to a disk that is not mounted, and the
/// start rejects it. `cluster_id` must match the directories. Without it, the cluster id is
/// the default of `cluster`, or a new one if the node is a cluster by itself.
pub(crate) fn format_new(
    config: &Config,
    cluster_id: Option<&str>,
    cluster: &NewCluster,
    out: &mut Output,
) -> Result<(), Failure> {
    config.check_served()?;
    let metadata = &config.metadata_log_dir;
    let directories = unformatted(config, cluster_id)?;
    if directories.is_empty() {
        return Ok(());
    }
    let log = metadata.join(METADATA_DIR_NAME);
    if has_segments(&log)? {
        return fail(format!(
            "No `{FILE_NAME}` found in {}, although it has a metadata log. This node has run before, so it is not formatted again. Restore the file, or delete the log directories to start as a new node.",
            metadata.display()
        ));
    }
    if config.roles.controller && config.voters.is_empty() && cluster.quorum.is_none() {
        return fail(
            "The log directories are not formatted, and controller.quorum.voters is not set. Set it, or format the directories yourself: kraftig storage format --standalone begins a quorum whose voters can change. For kraftig container, set KAFKA_INITIAL_CONTROLLERS=ID@HOST:PORT:DIRECTORY,... to begin one, or KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE=true to join one.",
        );
    }
    let cluster_id = match cluster_id.or(cluster.default_id) {
        Some(id) => id.to_owned(),
        None if is_alone(config) => random_uuid()?.to_string(),
        None => {
            return fail(
                "This node is one of several: set CLUSTER_ID to the same id on all of them (kraftig storage random-uuid makes one).",
            );
        }
    };
    let mut node = NewNode::latest(cluster_id, config.node_id)?;
    node.credentials = scram::records(&cluster.scram_users, node.version)?;
    if let Some(quorum) = &cluster.quorum {
        node.set_dynamic_quorum(config, quorum)?;
    }
    tracing::info!(
        target: "kraftig::first_start",
        "No log directory is formatted, so node {} starts as a new node of cluster {}. If it has run before, stop it: its disk may not be mounted",
        config.node_id,
        node.cluster_id
    );
    node.format(&directories, metadata, false, out)?;
    if config.is_one_of_many_voters() || node.is_one_of_many_initial_voters() {
        let directory = MetaProperties::read(metadata)?.directory_id.unwrap_or(DirectoryId::ABSENT);
        mark_blank(&log, ReplicaKey { id: config.node_id, directory })?;
        tracing::info!(
            target: "kraftig::first_start",
            "This voter may replace one that has lost its disk, so it votes only after all other voters have responded. A new cluster elects its first leader when all of its voters run"
        );
    }
    Ok(())
}

/// Returns all log directories if none is formatted or damaged. Otherwise returns none, and checks
/// that they belong to this node and to `cluster_id`.
pub(crate) fn unformatted(
    config: &Config,
    cluster_id: Option<&str>,
) -> Result<Vec<PathBuf>, Failure> {
    let ensemble = Ensemble::load(&config.log_dirs, &config.metadata_log_dir);
    if ensemble.dirs.iter().all(|(_, state)| matches!(state, DirState::Unformatted)) {
        return Ok(ensemble.dirs.into_iter().map(|(directory, _)| directory).collect());
    }
    ensemble.verify(cluster_id, config.node_id)?;
    Ok(Vec::new())
}

/// Returns whether a node has ever opened this metadata log.
fn has_segments(log: &Path) -> Result<bool, Failure> {
    let is_segment = |name: &String| Path::new(name).extension().is_some_and(|end| end == "log");
    Ok(disk::exists(log)? && disk::list(log)?.iter().any(is_segment))
}

/// Returns whether the node can be a cluster by itself. A controller without a broker needs brokers
/// elsewhere.
fn is_alone(config: &Config) -> bool {
    config.roles.broker && config.roles.controller && config.voters.len() == 1
}

#[cfg(test)]
mod tests {
    use std::fs;

    use kraftig_server::config::parse_properties;

    use super::*;

    const ID: Option<&str> = Some("4L6g3nShT-eMCtK--X86sw");

    fn controller(directory: &Path, voters: &str) -> Config {
        let text = format!(
            "process.roles=controller\nnode.id=1\nlisteners=C://:2\ncontroller.listener.names=C\n\
             listener.security.protocol.map=C:PLAINTEXT\ncontroller.quorum.voters={voters}\n\
             log.dirs={}",
            directory.display()
        );
        Config::from_properties(parse_properties(text.as_bytes()).unwrap()).unwrap()
    }

    #[test]
    fn only_one_of_three_or_more_voters_is_marked_as_blank() {
        for (voters, is_marked) in
            [("1@a:2", false), ("1@a:2,2@b:2", false), ("1@a:2,2@b:2,3@c:2", true)]
        {
            let base = tempfile::tempdir().unwrap();
            let config = controller(base.path(), voters);
            assert!(format_new(&config, ID, &NewCluster::default(), &mut Output::new()).is_ok());
            let marks = base.path().join(METADATA_DIR_NAME).join("kraftig-history");
            assert_eq!(marks.exists(), is_marked, "{voters}");
        }
    }

    #[test]
    fn only_one_of_three_or_more_initial_controllers_is_marked_as_blank() {
        for (ids, is_marked) in [(1..2, false), (1..3, false), (1..4, true), (2..5, false)] {
            let voters: Vec<String> =
                ids.map(|id| format!("{id}@a:{id}:{}", random_uuid().unwrap())).collect();
            let quorum = Some(DynamicQuorum::InitialControllers(voters.join(",")));
            let cluster = NewCluster { quorum, ..NewCluster::default() };
            let base = tempfile::tempdir().unwrap();
            let config = controller(base.path(), "\ncontroller.quorum.bootstrap.servers=a:1");
            assert!(format_new(&config, ID, &cluster, &mut Output::new()).is_ok());
            let marks = base.path().join(METADATA_DIR_NAME).join("kraftig-history");
            assert_eq!(marks.exists(), is_marked, "{voters:?}");
        }
    }

    #[test]
    fn a_directory_with_a_metadata_log_is_not_formatted() {
        let base = tempfile::tempdir().unwrap();
        let log = base.path().join(METADATA_DIR_NAME);
        fs::create_dir(&log).unwrap();
        fs::write(log.join("00000000000000000000.log"), "").unwrap();
        let config = controller(base.path(), "1@a:2");
        let Failure(why) =
            format_new(&config, ID, &NewCluster::default(), &mut Output::new()).unwrap_err();
        assert!(why.contains("has run before"), "{why}");
        assert!(!base.path().join(FILE_NAME).exists());
    }

    /// Formats the directories `a` and `b` of a node. Returns which of them are formatted.
    fn formatted(lines: &str, id: Option<&str>, damaged: bool) -> Result<[bool; 2], String> {
        let base = tempfile::tempdir().unwrap();
        let files = ["a", "b"].map(|name| base.path().join(name).join("meta.properties"));
        if damaged {
            fs::create_dir(base.path().join("b")).unwrap();
            fs::write(&files[1], "version=9").unwrap();
        }
        let dirs = format!("{0}/a,{0}/b", base.path().display());
        let text = format!("controller.listener.names=C\nlog.dirs={dirs}\n{lines}");
        let config = Config::from_properties(parse_properties(text.as_bytes()).unwrap()).unwrap();
        format_new(&config, id, &NewCluster::default(), &mut Output::new())
            .map_err(|Failure(why)| why)?;
        Ok(files.map(|file| file.exists()))
    }

    #[test]
    fn only_a_node_alone_makes_a_cluster() {
        let map = "listener.security.protocol.map=C:PLAINTEXT,PLAINTEXT:PLAINTEXT\n";
        let combined = format!(
            "{map}process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://:1,C://:2\n"
        );
        let controller = format!("{map}process.roles=controller\nnode.id=1\nlisteners=C://:2\n");
        let broker = format!("{map}process.roles=broker\nnode.id=4\nlisteners=PLAINTEXT://:1\n");
        let alone = format!("{combined}controller.quorum.voters=1@a:2");
        assert_eq!(formatted(&alone, None, false), Ok([true; 2]));
        assert_eq!(
            formatted(&alone, None, true),
            Ok([false, true]),
            "a damaged one is left to the start"
        );
        for several in [
            format!("{combined}controller.quorum.voters=1@a:2,2@b:2,3@c:2"),
            format!("{controller}controller.quorum.voters=1@a:2"),
            format!("{broker}controller.quorum.voters=1@a:2"),
            format!("{broker}controller.quorum.bootstrap.servers=a:2"),
        ] {
            let refused = formatted(&several, None, false).unwrap_err();
            assert!(refused.contains("set CLUSTER_ID"), "{several}: {refused}");
            assert_eq!(formatted(&several, ID, false), Ok([true; 2]), "{several}");
        }
        let dynamic = format!("{combined}controller.quorum.bootstrap.servers=a:2");
        assert!(formatted(&dynamic, ID, false).unwrap_err().contains("--standalone"));
    }
}
