//! A node whose drivers can have a known bug.

use std::error::Error;
use std::io::Write as _;
use std::path::PathBuf;

use clap::Parser;
use kraftig_server::config::{self, Config};
use kraftig_server::{ServerOptions, run_then};

/// Runs a node like `kraftig server start`, optionally with a known bug of its drivers. Prints
/// "ready" when it serves requests.
#[derive(Parser)]
struct Arguments {
    /// The configuration of the node.
    #[arg(required_unless_present = "list")]
    config: Option<PathBuf>,
    /// The directory for its traces.
    #[arg(long, value_name = "DIR", required_unless_present = "list")]
    trace_dir: Option<PathBuf>,
    /// A known bug of the server, the log or the formats.
    #[arg(long, value_name = "NAME")]
    mutant: Option<String>,
    /// Print the names of the known bugs, and exit.
    #[arg(long, exclusive = true)]
    list: bool,
}

fn main() -> Result<(), Box<dyn Error>> {
    let Arguments { config, trace_dir, mutant, list } = Arguments::parse();
    let Some(config) = config.filter(|_| !list) else {
        for (name, ..) in kraftig_refinement::known_bugs::all() {
            writeln!(std::io::stdout(), "{name}")?;
        }
        return Ok(());
    };
    // A test that is killed must not leave its nodes behind.
    kraftig_host::os::end_with_parent()?;
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    if let Some(name) = mutant
        && !kraftig_refinement::known_bugs::enable(&name)
    {
        return Err(format!("--mutant {name}: no such bug in impl/*/src/*/known_bugs.txt").into());
    }
    let config = Config::from_properties(config::read(&config, &[], &mut Vec::new())?)?;
    let options = ServerOptions { trace_dir, ..ServerOptions::default() };
    run_then(config, options, |_| println!("ready"))?;
    Ok(())
}
