//! `replay`: compares traces of running nodes with the model.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use kraftig_refinement::directory::{self, Compared, DirectoryError};
use kraftig_refinement::replay::{
    ReplayError, Replayed, Together, Trace, group, replay, replay_together,
};
use kraftig_refinement::{brokers, decisions};
use serde_json::json;

use super::{Status, print};

#[derive(clap::Args)]
pub(crate) struct ReplayArgs {
    /// Traces, the oldest of a node first: files, or the directories that the nodes wrote.
    #[arg(required = true, value_name = "PATH")]
    files: Vec<PathBuf>,
    /// The metadata log of a single node after its last trace. Its content must match the trace.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Print the verdict as one line of JSON at the end.
    #[arg(long)]
    json: bool,
}

/// The result for accepted traces, as text and as JSON, or the reason for a rejection.
type Outcome = Result<(String, serde_json::Value), String>;

/// The files that `kraftig server start --trace-dir` writes.
const TRACES: [&str; 3] = ["quorum.jsonl", "controller.jsonl", "partitions.jsonl"];

/// Replays traces and reports the result. Unreadable traces are a usage error, rejected ones are a
/// verdict.
pub(super) fn run(args: &ReplayArgs) -> Status {
    let dir = args.dir.as_deref();
    let [mut of_quorum, mut of_controllers, mut of_partitions] = [const { Vec::new() }; 3];
    for file in files(&args.files)? {
        let is_of = |kind: fn(&Path) -> Result<bool, ReplayError>| {
            kind(&file).map_err(|error| error.to_string())
        };
        let of = match (is_of(brokers::is_trace)?, is_of(decisions::is_trace)?) {
            (true, _) => &mut of_partitions,
            (_, true) => &mut of_controllers,
            _ => &mut of_quorum,
        };
        of.push(file);
    }
    let mut outcomes = Vec::new();
    if !of_quorum.is_empty() {
        outcomes.push(quorum(&of_quorum, dir)?);
    } else if dir.is_some() {
        return Err("--dir is compared with a trace of the quorum: give that, too".to_owned());
    }
    if !of_controllers.is_empty() {
        outcomes.push(all_controllers(&of_controllers)?);
    }
    if !of_partitions.is_empty() {
        outcomes.push(all_partitions(&of_partitions)?);
    }
    report(all(outcomes), args.json)
}

/// Returns the traces at these paths: files, or directories with traces.
fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut files = Vec::new();
    for path in paths {
        if !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        let known = files.len();
        files.extend(TRACES.iter().map(|name| path.join(name)).filter(|file| file.exists()));
        if files.len() == known {
            let path = path.display();
            return Err(format!(
                "{path} has none of {}: name a directory of kraftig server start --trace-dir, or traces",
                TRACES.join(", ")
            ));
        }
    }
    Ok(files)
}

/// Combines the results. If any trace is rejected, returns the first reason.
fn all(outcomes: Vec<Outcome>) -> Outcome {
    let (texts, lines): (Vec<_>, Vec<_>) =
        outcomes.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter().unzip();
    let mut all = serde_json::Map::new();
    for line in lines {
        if let serde_json::Value::Object(line) = line {
            all.extend(line);
        }
    }
    Ok((texts.join("\n"), all.into()))
}

fn all_controllers(files: &[PathBuf]) -> Result<Outcome, String> {
    let replayed = match decisions::replay(files) {
        Err(error @ ReplayError::Read(..)) => return Err(error.to_string()),
        Err(error) => return Ok(Err(error.to_string())),
        Ok(replayed) => replayed,
    };
    let decisions::Replayed { terms, handovers, decisions, believed, records } = replayed;
    let text = format!(
        "verdict      accepted: every decision whose request is in the trace is the model's
controllers  {terms} times active, {handovers} times with the metadata that the one before had committed
decisions    {decisions}, {believed} more whose requests are not in the trace, {records} records
"
    );
    let of_controllers = json!({
        "active": terms,
        "handovers": handovers,
        "decisions": decisions,
        "believed": believed,
        "records": records,
    });
    Ok(Ok((text, json!({ "verdict": "accepted", "controllers": of_controllers }))))
}

fn all_partitions(files: &[PathBuf]) -> Result<Outcome, String> {
    let replayed = match brokers::replay(files) {
        Err(error @ (ReplayError::Read(..) | ReplayError::Empty(_))) => {
            return Err(error.to_string());
        }
        Err(error) => return Ok(Err(error.to_string())),
        Ok(replayed) => replayed,
    };
    let brokers::Replayed { nodes, partitions, committed, .. } = &replayed;
    let mut text = format!(
        "verdict      accepted: every traced step of a replica is the model's, every log that a start found is one that was left, the properties hold over all nodes
partitions   {partitions}, with {committed} committed records
"
    );
    for (id, node) in nodes {
        let brokers::NodeReplayed { starts, events, effects, found, torn, gaps } = node;
        let _ = writeln!(
            text,
            "node {id:<7} {starts} starts, {found} logs found again, {events} events, {effects} effects, {torn} torn lines, {gaps} gaps"
        );
    }
    let nodes = nodes.iter().map(|(id, node)| {
        json!({
            "node": id.0,
            "starts": node.starts,
            "events": node.events,
            "effects": node.effects,
            "found": node.found,
            "torn": node.torn,
            "gaps": node.gaps,
        })
    });
    let nodes: Vec<_> = nodes.collect();
    let of_partitions = json!({ "count": partitions, "committed": committed, "nodes": nodes });
    Ok(Ok((text, json!({ "verdict": "accepted", "partitions": of_partitions }))))
}

fn quorum(files: &[PathBuf], dir: Option<&Path>) -> Result<Outcome, String> {
    let nodes = group(files).map_err(|error| error.to_string())?;
    if nodes.len() > 1 {
        return together(&nodes, dir);
    }
    let outcome = match replay(files) {
        Err(error @ ReplayError::Read(..)) => return Err(error.to_string()),
        Err(error) => Err(error.to_string()),
        Ok(replayed) => match dir.map(|dir| directory::compare(dir, &replayed.disks)).transpose() {
            Err(error @ DirectoryError::Read(_)) => return Err(error.to_string()),
            Err(error) => Err(error.to_string()),
            Ok(compared) => Ok((replayed, compared)),
        },
    };
    Ok(outcome
        .map(|(replayed, compared)| (accepted(&replayed, compared), as_json(&replayed, compared))))
}

/// Replays the traces of several nodes together.
fn together(nodes: &[Vec<PathBuf>], dir: Option<&Path>) -> Result<Outcome, String> {
    if dir.is_some() {
        return Err("--dir is one node's: replay its traces alone, too".to_owned());
    }
    let traces = nodes.iter().map(|files| Trace::files(files)).collect::<Result<Vec<_>, _>>();
    outcome_of(traces.and_then(replay_together))
}

/// Returns the result for the report. Unreadable traces and missing traces of voters are a usage
/// error.
fn outcome_of(outcome: Result<Together, ReplayError>) -> Result<Outcome, String> {
    match outcome {
        Err(error @ (ReplayError::Read(..) | ReplayError::Voters { .. })) => Err(error.to_string()),
        Err(error) => Ok(Err(error.to_string())),
        Ok(together) => Ok(Ok((all_accepted(&together), all_as_json(&together)))),
    }
}

fn report(outcome: Outcome, as_json: bool) -> Status {
    let (text, line, code) = match outcome {
        Ok((text, line)) => (text, line, 0),
        Err(why) => {
            let line = json!({ "verdict": "refused", "why": why });
            (format!("verdict      refused\n{why}\n"), line, 1)
        }
    };
    let text = if as_json { format!("{text}{line}\n") } else { text };
    print(&text)?;
    Ok(code)
}

fn all_accepted(together: &Together) -> String {
    let Together { nodes, committed, messages } = together;
    let mut text = format!(
        "verdict      accepted: every step is the model's, every message received is one that its sender had to say, the properties hold over all nodes
messages     {messages}
committed    everything below {committed}\n"
    );
    for (id, Replayed { starts, events, effects, torn, .. }) in nodes {
        let _ = writeln!(
            text,
            "node {id:<7} {starts} starts, {events} events, {effects} effects, {torn} torn lines"
        );
    }
    text
}

fn all_as_json(together: &Together) -> serde_json::Value {
    let nodes: Vec<serde_json::Value> = together
        .nodes
        .iter()
        .map(|(id, replayed)| {
            json!({
                "node": id.0,
                "starts": replayed.starts,
                "events": replayed.events,
                "effects": replayed.effects,
                "torn": replayed.torn,
            })
        })
        .collect();
    json!({
        "verdict": "accepted",
        "messages": together.messages,
        "committed": together.committed.0,
        "nodes": nodes,
    })
}

fn accepted(replayed: &Replayed, compared: Option<Compared>) -> String {
    let Replayed { starts, events, effects, torn, high_watermark, .. } = replayed;
    let end = high_watermark.map_or("nothing".to_owned(), |end| format!("everything below {end}"));
    let mut text = format!(
        "verdict      accepted: every step is the model's, every restart one that a crash can leave
trace        {starts} starts, {events} events, {effects} effects, {torn} torn lines
committed    {end}\n"
    );
    if let Some(Compared { batches, older, end }) = compared {
        let _ = writeln!(
            text,
            "directory    {batches} batches with the trace's epochs and CRCs, {older} older ones, end {end}"
        );
    }
    text
}

fn as_json(replayed: &Replayed, compared: Option<Compared>) -> serde_json::Value {
    json!({
        "verdict": "accepted",
        "starts": replayed.starts,
        "events": replayed.events,
        "effects": replayed.effects,
        "torn": replayed.torn,
        "high_watermark": replayed.high_watermark,
        "batches_compared": compared.map(|compared| compared.batches),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_trace_is_a_verdict_and_missing_voters_an_error_of_use() {
        let why = outcome_of(Err(ReplayError::Missing(vec![9]))).unwrap().unwrap_err();
        assert!(why.contains("the trace of node 9 is missing"), "{why}");
        let voters = ReplayError::Voters { found: vec![1], voters: vec![1, 2] };
        assert!(outcome_of(Err(voters)).is_err());
    }
}
