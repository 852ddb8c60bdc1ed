//! The published format of steps: a header, and then a [`Step`] with its node in each line of JSON.
//! `docs/checking/other-implementations.md` describes it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use kraftig_spec::types::NodeId;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::lines::{Line, MAX_LINE, TextFile, files_at, unreadable};
use super::path::{Extent, MAX_REPLICAS};
use super::run::{Evidence, Replica, Run, Steps};
use super::step::Step;
use crate::runs::{NotFollowed, Place};

const FORMAT: &str = "kraftig-steps";
const VERSION: u64 = 1;
const HEADER: &str = r#"{"format":"kraftig-steps","version":1,"voters":[1,2,3]}"#;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Header {
    format: String,
    version: u64,
    voters: BTreeSet<NodeId>,
}

#[derive(Serialize)]
struct NodeStep {
    node: NodeId,
    #[serde(flatten)]
    step: Step,
}

enum Entry {
    Header(Header),
    Step(NodeStep),
}

/// Whether one of these files, or one in these directories, begins like a file of steps. So does
/// one that is no plain text, such as a pipe: [`read`] says what is wrong with it.
pub fn is_among(paths: &[PathBuf]) -> bool {
    paths.iter().filter(|path| path.exists()).any(|path| {
        files_at(path, is_jsonl).map_or(true, |files| files.iter().any(begins_like_steps))
    })
}

fn begins_like_steps(file: &TextFile) -> bool {
    let Ok(lines) = file.lines().take(10).collect::<Result<Vec<_>, _>>() else { return true };
    let mut texts = lines.into_iter().filter_map(|line| line.text).filter(|text| !text.is_empty());
    let first = texts.next().unwrap_or_default();
    let has_both =
        |fields: Map<String, Value>| fields.contains_key("node") && fields.contains_key("step");
    // A later line of a trace could have the name of the format as a topic.
    first.contains(FORMAT)
        || serde_json::from_str(&first)
            .map_or_else(|_| texts.any(|it| it.contains(FORMAT)), has_both)
}

fn is_jsonl(name: &str) -> bool {
    Path::new(name).extension().is_some_and(|extension| extension == "jsonl")
}

/// Reads files of steps. Those of one node must be in their order.
pub fn read(paths: &[PathBuf]) -> Result<Run, NotFollowed> {
    let (mut first_voters, mut extent) = (None, Extent::default());
    let mut files_of = BTreeMap::<NodeId, Vec<TextFile>>::new();
    let files = paths.iter().map(|path| files_at(path, is_jsonl)).collect::<Result<Vec<_>, _>>()?;
    for file in files.concat() {
        let (mut has_header, mut nodes) = (false, BTreeSet::new());
        for entry in entries(&file) {
            match entry? {
                (line, Entry::Header(Header { voters, .. })) => {
                    if *first_voters.get_or_insert_with(|| voters.clone()) != voters {
                        let why = "an earlier header has other voters; each names the first ones";
                        return Err(invalid(&file.path, line, why));
                    }
                    has_header = true;
                }
                (line, Entry::Step(_)) if !has_header => {
                    let why = format!("the first line must be a header, such as {HEADER}");
                    return Err(invalid(&file.path, line, &why));
                }
                (_, Entry::Step(NodeStep { node, step })) => {
                    extent.add(&step);
                    nodes.extend((nodes.len() <= MAX_REPLICAS).then_some(node));
                }
            }
        }
        for node in nodes {
            files_of.entry(node).or_default().push(file.clone());
        }
    }
    let Some(first_voters) = first_voters.filter(|_| !files_of.is_empty()) else {
        return Err(NotFollowed::Unmapped("the files have no step".to_owned()));
    };
    let replica = |(number, files): (NodeId, Vec<TextFile>)| Replica {
        number,
        steps: Box::new(move || steps_of(number, files.clone())),
    };
    let idle = first_voters.iter().filter(|voter| !files_of.contains_key(voter));
    let mut assumptions = vec!["the files have all steps of all nodes".to_owned()];
    assumptions.extend(idle.map(|voter| format!("voter {voter} has taken no step")));
    let replicas = files_of.into_iter().map(replica).collect();
    Ok(Run { first_voters, extent, replicas, evidence: Evidence::Complete, assumptions })
}

/// Writes all steps of a run, one node after the other.
pub fn write(run: &Run, path: &Path) -> Result<(), NotFollowed> {
    fn line(to: &mut BufWriter<File>, value: &impl Serialize) -> io::Result<()> {
        serde_json::to_writer(&mut *to, value)?;
        writeln!(to)
    }
    let failed = |error: io::Error| unreadable(path, &error);
    // The file could be one that is still to be read.
    let created = File::create_new(path).map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => unreadable(path, &"it exists; remove it, or name another"),
        _ => failed(error),
    });
    let mut file = BufWriter::new(created?);
    let (format, voters) = (FORMAT.to_owned(), run.first_voters.clone());
    line(&mut file, &Header { format, version: VERSION, voters }).map_err(failed)?;
    for Replica { number, steps } in &run.replicas {
        for step in steps() {
            line(&mut file, &NodeStep { node: *number, step: step?.1 }).map_err(failed)?;
        }
    }
    file.flush().map_err(failed)
}

fn steps_of(wanted: NodeId, files: Vec<TextFile>) -> Steps {
    Box::new(files.into_iter().flat_map(move |file| {
        entries(&file).filter_map(move |entry| match entry {
            Ok((line, Entry::Step(NodeStep { node, step }))) if node == wanted => {
                Some(Ok((Place { node, file: file.path.clone(), line }, step)))
            }
            other => other.err().map(Err),
        })
    }))
}

/// Returns what each line has that is not empty, with its number.
fn entries(file: &TextFile) -> impl Iterator<Item = Result<(u64, Entry), NotFollowed>> + use<> {
    let path = file.path.clone();
    let entry = move |Line { number, text }| {
        let parsed = match text {
            Some(text) if text.is_empty() => return Ok(None),
            Some(text) => parse(&text),
            None => Err(format!("a line may have at most {MAX_LINE} bytes")),
        };
        parsed.map(|entry| Some((number, entry))).map_err(|why| invalid(&path, number, &why))
    };
    file.lines().filter_map(move |line| line.and_then(&entry).transpose())
}

fn parse(text: &str) -> Result<Entry, String> {
    let mut fields: Map<String, Value> = serde_json::from_str(text).map_err(|error| {
        format!("a line must be one JSON object, and this one fails at column {}", error.column())
    })?;
    fields.remove("note");
    if fields.get("format").is_some_and(|format| format != FORMAT) {
        return Err(format!("`format` is {}, but must be \"{FORMAT}\"", fields["format"]));
    }
    if let Some(version) = fields.get("version").filter(|version| **version != VERSION) {
        return Err(format!("`version` is {version}, but this checker reads only {VERSION}"));
    }
    fields.iter().try_for_each(|(name, value)| check_numbers(name, value))?;
    let failed = |error: serde_json::Error| error.to_string();
    if fields.contains_key("format") {
        return serde_json::from_value(fields.into()).map(Entry::Header).map_err(failed);
    }
    let node = fields.remove("node").ok_or("missing field `node`")?;
    let node = serde_json::from_value(node).map_err(failed)?;
    let step = serde_json::from_value(fields.into()).map_err(failed)?;
    Ok(Entry::Step(NodeStep { node, step }))
}

/// Serde would accept negative numbers, and its errors do not name the field.
fn check_numbers(name: &str, value: &Value) -> Result<(), String> {
    let is_within =
        |value: &Value, max: i64| value.as_i64().is_some_and(|it| (0..=max).contains(&it));
    let small = i32::MAX.into();
    let (is_valid, kind, max) = match (name, value) {
        ("start" | "last_epoch" | "by" | "voters", Value::Null) => return Ok(()),
        ("node" | "candidate" | "epoch" | "last_epoch", _) => {
            (is_within(value, small), "a number", small)
        }
        ("start" | "end", _) => (is_within(value, i64::MAX), "a number", i64::MAX),
        ("by" | "voters", _) => {
            let nodes = value.as_array().filter(|nodes| name == "by" || !nodes.is_empty());
            let are_valid = nodes.is_some_and(|nodes| nodes.iter().all(|it| is_within(it, small)));
            (are_valid, "a list of numbers", small)
        }
        _ => return Ok(()),
    };
    if is_valid {
        Ok(())
    } else {
        Err(format!("`{name}` is {value}, but must be {kind} from 0 to {max}"))
    }
}

/// `why` may quote the line, so it is shortened, and has no control characters.
fn invalid(path: &Path, line: u64, why: &str) -> NotFollowed {
    let why: String = why.chars().filter(|it| !it.is_control()).take(300).collect();
    NotFollowed::Unreadable(format!("{}:{line}: {why}", path.display()))
}
