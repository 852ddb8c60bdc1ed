//! `replay`: compares traces of running nodes with the cores, and then with the models. `steps`
//! does the same for other implementations, with the proof alone.

mod files;
pub mod models;
mod steps;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use kraftig_replay::quorum::directory::{self, Compared, DirectoryError, RealFiles};
use kraftig_replay::quorum::{Replayed, Together, group, replay, replay_together};
use kraftig_replay::{
    Cases, Checked, Durability, ReplayError, Trace, Traces, broker_trace, controller,
};
use serde_json::json;

use super::{Status, print};
use crate::html;
use crate::recording::{self, Refusal};
use crate::report::{Verdict, singular};
use crate::runs::proof;

#[derive(clap::Args)]
pub(crate) struct ReplayArgs {
    /// Traces, the oldest of a node first: files, the directories that the nodes wrote, or a parent
    /// of these directories. Or files of steps, which any implementation can write.
    #[arg(required = true, value_name = "PATH")]
    files: Vec<PathBuf>,
    /// The paths are the logs of Apache Kafka's controllers, or their directories.
    #[arg(long, conflicts_with_all = ["dir", "losses", "require_paths"])]
    kafka: bool,
    /// Export the run of the quorum to this new file, in the format of steps.
    #[arg(long, value_name = "FILE")]
    write_steps: Option<PathBuf>,
    /// The metadata log of a single node after its last trace. Its content must match the trace.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Which partitions may have lost committed records, because the run had power losses.
    #[arg(long, value_enum, default_value_t = Losses::None)]
    losses: Losses,
    /// Require that the run is a path of the model `lifecycle`, and of the model `quorum` or its
    /// proof. A run that cannot be compared with them is partial.
    #[arg(long)]
    require_paths: bool,
    /// Print the verdict as one line of JSON at the end.
    #[arg(long)]
    json: bool,
    /// Write the verdict as an HTML page to this file, with sequence diagrams: the elections and
    /// the lifecycle of the brokers, or the steps before a deviation.
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Losses {
    /// No partition.
    None,
    /// Those that have had only one replica, as in a simulated cluster.
    Unreplicated,
    /// Those whose leader has begun alone in its ISR, as in a simulation beyond the guarantees.
    Unclean,
}

impl From<Losses> for Durability {
    fn from(losses: Losses) -> Self {
        match losses {
            Losses::None => Self::Guaranteed,
            Losses::Unreplicated => Self::IfReplicated,
            Losses::Unclean => Self::UnlessUnclean,
        }
    }
}

/// Why correct nodes may have a message in their traces that no other trace has sent.
const OTHER_CAUSES: &str = "note         this also happens if the sender's trace is cut short, or \
                            is from another run";

/// The result for accepted traces, as text and as JSON, or the reason for a rejection.
type Outcome = Result<(String, serde_json::Value), Rejection>;

/// The report for traces that are accepted.
struct Accepted {
    text: String,
    json: serde_json::Value,
    /// The sentence of the verdict.
    sentence: String,
}

/// Why traces are rejected.
#[derive(Debug)]
pub struct Rejection {
    pub why: String,
    /// The node, file, line and rule of the deviation, if it has them.
    place: serde_json::Value,
    /// The refused line, if there is one.
    refusal: Option<Refusal>,
    /// False if the run only lacks a mapping. That says nothing about the nodes.
    deviates: bool,
}

impl Rejection {
    fn verdict(&self) -> Verdict {
        let (name, status) = if self.deviates { ("refused", 1) } else { ("partial", 3) };
        Verdict::new(name, &self.why, status)
    }
}

impl From<&ReplayError> for Rejection {
    fn from(error: &ReplayError) -> Self {
        let first = match error {
            ReplayError::Waiting(all) => all.first(),
            error => Some(error),
        };
        let place = match first {
            Some(ReplayError::Deviates { file, line, node, deviation }) => {
                let file = file.display().to_string();
                json!({ "node": node.0, "file": file, "line": line, "rule": deviation.rule })
            }
            _ => json!({}),
        };
        let refusal = match first {
            Some(ReplayError::Deviates { file, line, deviation, .. }) => {
                Some(Refusal::of_rule(file, *line, deviation.rule))
            }
            Some(ReplayError::Refused { file, line, why }) => {
                Some(Refusal { file: file.clone(), line: *line, why: why.clone() })
            }
            _ => None,
        };
        let why = match error {
            ReplayError::Waiting(_) => format!("{error}\n{OTHER_CAUSES}"),
            _ => error.to_string(),
        };
        Self { why, place, refusal, deviates: true }
    }
}

/// Replays traces and reports the result. Unreadable traces are a usage error, rejected ones are a
/// verdict.
pub(super) fn run(args: &ReplayArgs) -> Status {
    let is_input =
        |page: PathBuf| args.files.iter().any(|it| it.canonicalize().is_ok_and(|it| it == page));
    if args.html.as_ref().is_some_and(|page| page.canonicalize().is_ok_and(is_input)) {
        return Err("--html would overwrite a file that is to be read: name another".to_owned());
    }
    if args.kafka {
        return steps::run(args, proof::kafka::read(&args.files));
    }
    if let Some(log) = args.files.iter().find(|path| proof::kafka::is_log_of_quorum(path)) {
        return Err(format!("{} is a log of Apache Kafka: add --kafka", log.display()));
    }
    if !proof::format::is_among(&args.files) {
        return of_traces(args);
    }
    if args.dir.is_some() || !matches!(args.losses, Losses::None) {
        return Err("--dir and --losses are for traces of kraftig, and these are steps".to_owned());
    }
    steps::run(args, proof::format::read(&args.files))
}

fn of_traces(args: &ReplayArgs) -> Status {
    let traces = Traces::find(&args.files).map_err(|error| match error {
        ReplayError::NoTraces(_) => format!("{error}\nFor logs of Apache Kafka, add --kafka."),
        error => error.to_string(),
    })?;
    if let Some(path) = &args.write_steps {
        let written =
            proof::traces::read(&args.files).and_then(|run| proof::format::write(&run, path));
        written.map_err(|error| format!("--write-steps: {error}"))?;
    }
    let (replayed, cases) = Cases::of(|| with_cores(&traces, args.dir.as_deref(), args.losses));
    let notes = files::notes(&traces);
    let with_notes = |text: String| notes.iter().fold(text, |text, note| format!("{text}\n{note}"));
    let (mut outcomes, checked) = replayed.map_err(with_notes)?;
    outcomes.push(Ok((cases.to_string(), json!({ "rules": cases }))));
    let counts = checked.counts();
    let text = counts.map(|(subject, count)| format!("{subject} {count}")).join(", ");
    let counts: serde_json::Map<_, _> =
        counts.into_iter().map(|(subject, count)| (subject.to_owned(), count.into())).collect();
    outcomes.push(Ok((format!("checked      {text}\n"), json!({ "checked": counts }))));
    let mut outcome = all(outcomes);
    if args.require_paths {
        outcome = outcome.map_err(|rejection| models::with_broken_rule(&args.files, rejection));
    }
    // A model is compared only with steps that the cores have accepted.
    let outcome = outcome.and_then(|(text, json)| {
        let models = models::follow(&args.files, args.require_paths)?;
        Ok(Accepted {
            text: with_notes(format!("{text}\n{}", models.text.trim_end())) + "\n",
            json: merged([json, models.json]),
            sentence: format!("the cores take every step, and {}", models.sentence),
        })
    });
    let outcome = outcome.map_err(|it| Rejection { why: with_notes(it.why), ..it });
    if let Some(path) = &args.html {
        let page = page(&traces, &outcome, &text)?;
        html::Page::create(path)?.write(&page)?;
    }
    report(outcome, args.json)
}

/// Fails with the reason if `replay` without flags does not accept these traces.
pub(super) fn require_accepted(files: &[PathBuf]) -> Result<(), String> {
    let traces = Traces::find(files).map_err(|error| error.to_string())?;
    let (outcomes, _) = with_cores(&traces, None, Losses::None)?;
    let Err(Rejection { why, .. }) = all(outcomes) else { return Ok(()) };
    let files: Vec<_> = files.iter().map(|file| file.display().to_string()).collect();
    Err(format!("{why}\n`kraftig-check replay {}` refuses these traces", files.join(" ")))
}

/// Replays each kind of traces with the cores. Returns the results, and what was checked.
fn with_cores(
    traces: &Traces,
    dir: Option<&Path>,
    losses: Losses,
) -> Result<(Vec<Outcome>, Checked), String> {
    let (mut outcomes, mut checked) = (Vec::new(), Checked::default());
    if !traces.quorum.is_empty() {
        outcomes.push(quorum(&traces.quorum, dir, &mut checked)?);
    } else if dir.is_some() {
        return Err("--dir is compared with a trace of the quorum: give that, too".to_owned());
    }
    if !traces.controllers.is_empty() {
        outcomes.push(all_controllers(&traces.controllers, &mut checked)?);
    }
    if !traces.brokers.is_empty() {
        outcomes.push(all_brokers(&traces.brokers, losses.into(), &mut checked)?);
    }
    Ok((outcomes, checked))
}

/// Returns the page with the verdict and the diagrams.
fn page(
    traces: &Traces,
    outcome: &Result<Accepted, Rejection>,
    checked: &str,
) -> Result<String, String> {
    let (verdict, refusal) = match outcome {
        Ok(Accepted { sentence, .. }) => {
            (Verdict::new("accepted", &format!("{sentence}; checked: {checked}"), 0), None)
        }
        Err(rejection) => (rejection.verdict(), rejection.refusal.as_ref()),
    };
    let (runs, lines) = match refusal {
        None => (recording::whole_run(traces)?, Vec::new()),
        Some(refusal) => {
            let lines = refusal.last_lines()?;
            (recording::before(traces, refusal, &lines)?.into_iter().collect(), lines)
        }
    };
    Ok(html::replay::of_replay(&verdict, &[], &runs, &lines))
}

/// Combines the results. If any trace is rejected, returns the first reason.
fn all(outcomes: Vec<Outcome>) -> Outcome {
    let (texts, lines): (Vec<_>, Vec<_>) =
        outcomes.into_iter().collect::<Result<Vec<_>, _>>()?.into_iter().unzip();
    Ok((texts.join("\n"), merged(lines)))
}

/// Returns an object with the fields of all these objects.
fn merged(objects: impl IntoIterator<Item = serde_json::Value>) -> serde_json::Value {
    let mut all = serde_json::Map::new();
    for object in objects {
        if let serde_json::Value::Object(fields) = object {
            all.extend(fields);
        }
    }
    all.into()
}

fn all_controllers(files: &[PathBuf], checked: &mut Checked) -> Result<Outcome, String> {
    let replayed = match controller::replay(files) {
        Err(error @ ReplayError::Read(..)) => return Err(error.to_string()),
        Err(error) => return Ok(Err((&error).into())),
        Ok(replayed) => replayed,
    };
    checked.controller = replayed.checked();
    let controller::Replayed {
        terms,
        handovers,
        decisions,
        believed,
        records,
        responses,
        images,
        ..
    } = replayed;
    let text = format!(
        "controllers  {terms} times active, {handovers} times with the metadata that the one before had committed
decisions    {decisions}, {believed} more whose requests are not in the trace, {records} records
responses    {responses} agree with their decisions, and {images} images with the committed log
"
    );
    let of_controllers = json!({
        "active": terms,
        "handovers": handovers,
        "decisions": decisions,
        "responses": responses,
        "images": images,
        "believed": believed,
        "records": records,
    });
    Ok(Ok((text, json!({ "verdict": "accepted", "controllers": of_controllers }))))
}

fn all_brokers(
    files: &[PathBuf],
    durability: Durability,
    checked: &mut Checked,
) -> Result<Outcome, String> {
    let replayed = match broker_trace::replay_with(files, durability) {
        Err(error @ (ReplayError::Read(..) | ReplayError::Empty(_))) => {
            return Err(error.to_string());
        }
        Err(error) => return Ok(Err((&error).into())),
        Ok(replayed) => replayed,
    };
    let broker_trace::Replayed { nodes, partitions, committed, .. } = &replayed;
    *checked =
        Checked { quorum: checked.quorum, controller: checked.controller, ..replayed.checked };
    let mut text = format!("partitions   {partitions}, with {committed} committed records\n");
    for (id, node) in nodes {
        let broker_trace::NodeReplayed { starts, events, effects, found, torn, gaps } = node;
        let starts = count(*starts, "starts");
        let _ = writeln!(
            text,
            "node {id:<7} {starts}, {found} logs found again, {events} events, {effects} effects, {torn} torn lines, {gaps} gaps"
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

fn quorum(files: &[PathBuf], dir: Option<&Path>, checked: &mut Checked) -> Result<Outcome, String> {
    let nodes = group(files).map_err(|error| error.to_string())?;
    if nodes.len() > 1 {
        return together(&nodes, dir, checked);
    }
    let outcome = match replay(files) {
        Err(error @ ReplayError::Read(..)) => return Err(error.to_string()),
        Err(error) => Err((&error).into()),
        Ok(replayed) => {
            match dir.map(|dir| directory::compare(&RealFiles, dir, &replayed.disks)).transpose() {
                Err(error @ DirectoryError::Read { .. }) => return Err(error.to_string()),
                Err(error) => Err(Rejection {
                    why: error.to_string(),
                    place: json!({}),
                    refusal: None,
                    deviates: true,
                }),
                Ok(compared) => {
                    checked.quorum = replayed.events;
                    Ok((replayed, compared))
                }
            }
        }
    };
    Ok(outcome
        .map(|(replayed, compared)| (accepted(&replayed, compared), as_json(&replayed, compared))))
}

/// Replays the traces of several nodes together.
fn together(
    nodes: &[Vec<PathBuf>],
    dir: Option<&Path>,
    checked: &mut Checked,
) -> Result<Outcome, String> {
    if dir.is_some() {
        return Err("--dir is one node's: replay its traces alone, too".to_owned());
    }
    let traces = nodes.iter().map(|files| Trace::files(files)).collect::<Result<Vec<_>, _>>();
    let together = traces.and_then(replay_together);
    checked.quorum = together.as_ref().map_or(0, Together::events);
    outcome_of(together)
}

/// Returns the result for the report. Unreadable traces and missing traces of voters are a usage
/// error.
pub fn outcome_of(outcome: Result<Together, ReplayError>) -> Result<Outcome, String> {
    match outcome {
        Err(error @ (ReplayError::Read(..) | ReplayError::Voters { .. })) => Err(error.to_string()),
        Err(error) => Ok(Err((&error).into())),
        Ok(together) => Ok(Ok((all_accepted(&together), all_as_json(&together)))),
    }
}

/// Prints the report. Its last line is the verdict, unless JSON follows.
fn report(outcome: Result<Accepted, Rejection>, as_json: bool) -> Status {
    let (text, line, code) = match outcome {
        Ok(Accepted { text, json, sentence }) => {
            (format!("{text}\nverdict      accepted: {sentence}\n"), json, 0)
        }
        Err(rejection) => {
            let Verdict { name, sentence: why, status, .. } = rejection.verdict();
            let line = merged([json!({ "verdict": name, "why": why }), rejection.place]);
            (format!("{why}\n\nverdict      {name}\n"), line, status)
        }
    };
    let text = if as_json { format!("{text}{line}\n") } else { text };
    print(&text)?;
    Ok(code)
}

fn count(number: u64, plural: &str) -> String {
    singular(&format!("{number} {plural}"))
}

fn all_accepted(together: &Together) -> String {
    let Together { nodes, committed, messages } = together;
    let mut text = format!(
        "messages     {messages}
committed    everything below {committed}\n"
    );
    for (id, Replayed { starts, events, effects, torn, .. }) in nodes {
        let starts = count(*starts, "starts");
        let _ = writeln!(
            text,
            "node {id:<7} {starts}, {events} events, {effects} effects, {torn} torn lines"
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
    let starts = count(*starts, "starts");
    let mut text = format!(
        "trace        {starts}, {events} events, {effects} effects, {torn} torn lines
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
