//! `kraftig server prepare`: formats a new node in a step before its start.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use kraftig_log::disk;
use kraftig_server::config::Config;
use kraftig_tools_common::logging::Logging;
use kraftig_tools_common::output::{Failure, Output};

use super::cluster_id_variable;
use super::first_start::{NewCluster, format_new, unformatted};

#[derive(Args)]
pub(crate) struct Prepare {
    /// The node's server.properties
    file: PathBuf,
    /// Format only if this file exists. Keep it on another disk than the log directories, and
    /// delete it afterwards
    #[arg(long, value_name = "MARKER")]
    if_exists: PathBuf,
    #[command(flatten)]
    logging: Logging,
}

impl Prepare {
    pub(super) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        self.logging.prepare();
        let config = Config::load(&self.file, &[])?;
        self.logging.start("info", config.node_id);
        let is_temporary = |it: &&PathBuf| it.starts_with("/tmp") || it.starts_with("/var/tmp");
        if let Some(directory) = config.log_dirs.iter().find(is_temporary) {
            tracing::warn!(
                target: "kraftig::server::prepare",
                "The system deletes old files below {}. Set log.dirs to a lasting place, such as /var/lib/kraftig",
                directory.display()
            );
        }
        let cluster_id = cluster_id_variable();
        if disk::exists(&self.if_exists)? {
            format_new(&config, cluster_id.as_deref(), &NewCluster::default(), out)?;
        } else if !unformatted(&config, cluster_id.as_deref())?.is_empty() {
            // The start that follows reports the error.
            tracing::warn!(
                target: "kraftig::server::prepare",
                "No log directory is formatted, and this is not the first start. If a disk is not mounted, mount it. To start as a new node, create the file {}",
                self.if_exists.display()
            );
        }
        Ok(ExitCode::SUCCESS)
    }
}
