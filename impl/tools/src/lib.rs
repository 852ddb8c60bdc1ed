//! `kraftig`: a Kafka node and its tools in one binary.

mod arguments;
mod cli;
mod completions;
mod console;
mod container;
mod dev;
#[cfg(test)]
mod documentation;
mod features;
mod first_start;
mod install_tools;
mod metadata_quorum;
mod migration;
mod names;
mod playground;
mod quickstart;
mod quorum;
mod server;
mod status;
mod storage;
mod successors;
mod survey;
#[allow(clippy::doc_markdown, reason = "many comments are help texts, which are not Markdown")]
mod tools;

use std::process::ExitCode;

use kraftig_tools_common::{client, output};

/// Runs the command of this process's arguments.
pub fn main() -> ExitCode {
    kraftig_host::os::end_on_signals_as_first_process();
    client::report_delays();
    let mut out = output::Output::new();
    let result = cli::Cli::read().run(&mut out);
    out.finish(result)
}
