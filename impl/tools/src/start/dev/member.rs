//! Runs one node of a cluster, in a process that the supervisor has started.

use std::path::Path;
use std::process::{self, ExitCode};
use std::{io, thread};

use kraftig_host::os;
use kraftig_server::ServerOptions;
use kraftig_server::dev::{DevDirectory, configure};
use kraftig_tools_common::logging::Logging;
use kraftig_tools_common::output::Failure;
use rustix::process::getppid;

use crate::kafka::server;

/// Runs the node until a signal stops it, or the supervisor ends.
pub(super) fn run(
    log_dir: &Path,
    properties: &[(&str, &str)],
    logging: &Logging,
) -> Result<ExitCode, Failure> {
    let supervisor = getppid();
    // A paused node could not detect the end of the supervisor.
    os::continue_when_parent_ends();
    let config = configure(log_dir, properties)?;
    logging.start("warn", config.node_id);
    let directory = log_dir.parent().unwrap_or(log_dir).to_owned();
    let watcher = thread::spawn(move || end_with_supervisor(&directory));
    let result = server::run(config, ServerOptions::default(), |_| {});
    if getppid() != supervisor {
        // The node has stopped for the SIGHUP of an orphaned process group, or because its files
        // are being deleted. The deletion must complete.
        let _ = watcher.join();
    }
    result
}

/// Deletes the directory of the cluster and ends this process if the supervisor is killed. Only the
/// supervisor has the other end of the standard input.
fn end_with_supervisor(directory: &Path) {
    let _ = io::copy(&mut io::stdin(), &mut io::sink());
    DevDirectory::remove(directory);
    process::exit(1);
}
