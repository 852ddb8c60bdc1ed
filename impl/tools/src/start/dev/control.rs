//! The protocol between a test and its cluster: a command is a line of the standard input, and its
//! response is a line of JSON.

use std::future::pending;
use std::io::{self, IsTerminal as _, Write as _};
use std::thread;

use kraftig_tools_common::input::TextLines;
use kraftig_tools_common::output::{Failure, Output, fail};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::cluster::Cluster;
use super::settings::Settings;

/// Starts a cluster and executes commands. Returns only if the start fails, or the standard output
/// is closed.
pub(super) async fn serve(settings: &Settings<'_>, out: &Output) -> Result<(), Failure> {
    let mut cluster = match Cluster::start(settings, out).await {
        Ok(cluster) => cluster,
        Err(failure) => {
            // The reason is also written to standard error.
            let _ = respond(json!({}), Some(failure.0.as_str()));
            return Err(failure);
        }
    };
    respond(cluster.describe(), None)?;
    let mut commands = read_commands();
    while let Some(command) = commands.recv().await {
        let error = execute(&mut cluster, &command).await.err().map(|failure| failure.0);
        respond(cluster.describe(), error.as_deref())?;
    }
    // A test that needs no commands may have passed /dev/null.
    pending().await
}

async fn execute(cluster: &mut Cluster, command: &str) -> Result<(), Failure> {
    let words: Vec<&str> = command.split_whitespace().collect();
    match words[..] {
        ["kill", id] => cluster.node(id)?.kill(),
        ["stop", id] => cluster.stop(id).await?,
        ["pause", id] => cluster.node(id)?.pause()?,
        ["resume", id] => {
            let node = cluster.node(id)?;
            node.check_not_ended()?;
            node.signal(Signal::CONT);
        }
        ["restart", id] => cluster.restart(id).await?,
        ["wait"] => cluster.wait(&[]).await?,
        ["status"] => {}
        _ => {
            return fail(format!(
                "'{command}' is no command. Write kill ID, stop ID, pause ID, resume ID, restart ID, wait or status."
            ));
        }
    }
    Ok(())
}

/// Returns the lines of the standard input. A terminal is not read: its input is meant for the test
/// runner or its debugger, and reading it would stop a background process.
fn read_commands() -> mpsc::Receiver<String> {
    let (sender, commands) = mpsc::channel(1);
    if !io::stdin().is_terminal() {
        thread::spawn(move || {
            let (mut lines, mut line) = (TextLines::new(io::stdin().lock()), Vec::new());
            while lines.read(&mut line).is_ok() && !line.is_empty() {
                if sender.blocking_send(String::from_utf8_lossy(&line).trim().to_owned()).is_err() {
                    break;
                }
            }
        });
    }
    commands
}

fn respond(mut response: Value, error: Option<&str>) -> io::Result<()> {
    response["ok"] = Value::from(error.is_none());
    if let Some(error) = error {
        response["error"] = Value::from(error);
    }
    writeln!(io::stdout(), "{response}")
}
