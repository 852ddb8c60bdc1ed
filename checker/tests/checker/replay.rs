//! Tests what `replay` reports about the models.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

const TRACES: &str = "../refinement/replay/tests/traces/cluster";

/// Returns the exit status, the lines of the report, and its JSON.
fn replay(arguments: &str) -> (Option<i32>, Vec<String>, Value) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kraftig-check"));
    let output = command.args(["replay", "--json"]).args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let json = serde_json::from_str(&lines.pop().unwrap()).unwrap();
    let verdicts = lines.iter().filter(|line| line.starts_with("verdict "));
    assert!(verdicts.eq(lines.last()), "one verdict comes last:\n{text}");
    (output.status.code(), lines, json)
}

#[test]
fn a_whole_run_is_a_path_of_both_models() {
    let (status, lines, json) = replay(&format!("{TRACES} --require-paths"));
    assert_eq!((status, json["verdict"].as_str()), (Some(0), Some("accepted")), "{lines:#?}");
    for model in ["proof", "quorum", "lifecycle"] {
        assert_eq!(json["models"][model]["path"], true, "{json}");
    }
}

#[test]
fn traces_without_a_mapping_are_partial_only_if_paths_are_required() {
    let (status, lines, json) = replay(&format!("{TRACES}/1/quorum.jsonl"));
    assert_eq!((status, json["verdict"].as_str()), (Some(0), Some("accepted")), "{lines:#?}");
    assert_eq!(json["models"]["quorum"].get("path"), Some(&Value::Null), "{json}");
    assert!(lines.last().unwrap().contains("not compared with the model quorum"), "{lines:#?}");

    let (status, _, json) = replay(&format!("{TRACES}/1/quorum.jsonl --require-paths"));
    assert_eq!((status, json["rule"].as_str()), (Some(3), Some("RunIsPathOfModel")), "{json}");
    assert_eq!(json["verdict"], "partial");
}

#[test]
fn the_proof_names_the_rule_that_a_refused_run_breaks() {
    let directory = tempfile::tempdir().unwrap();
    for node in ["1", "2", "3"] {
        let text = fs::read_to_string(format!("{TRACES}/{node}/quorum.jsonl")).unwrap();
        let lines = text.split_inclusive('\n').filter(|it| !it.contains(r#""event":"flushed""#));
        let copy = directory.path().join(node);
        fs::create_dir(&copy).unwrap();
        fs::write(copy.join("quorum.jsonl"), lines.collect::<String>()).unwrap();
    }
    let (status, _, json) = replay(&format!("{} --require-paths", directory.path().display()));
    assert_eq!((status, json["verdict"].as_str()), (Some(1), Some("refused")), "{json}");
    assert_eq!(json["proof"]["rule"], "a majority has acknowledged it", "{json}");
}

/// Replays a copy of the traces after a change. Returns the exit status and all output.
fn replay_changed(change: impl Fn(&Path)) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    for node in ["1", "2", "3"] {
        copy_node(&Path::new(TRACES).join(node), &directory.path().join(node));
    }
    change(directory.path());
    let mut command = Command::new(env!("CARGO_BIN_EXE_kraftig-check"));
    let output = command.args(["replay", "."]).current_dir(&directory).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn copy_node(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for name in ["quorum.jsonl", "controller.jsonl", "partitions.jsonl"] {
        fs::copy(from.join(name), to.join(name)).unwrap();
    }
}

#[test]
fn a_trace_that_is_cut_is_named() {
    for (kept, note) in [
        (0..0, "2/quorum.jsonl is empty"),
        (20..usize::MAX, "2/quorum.jsonl does not begin with the start of a node"),
        (0..20, "the sender's trace is cut short"),
    ] {
        let (status, text) = replay_changed(|traces| {
            let file = traces.join("2/quorum.jsonl");
            let text = fs::read_to_string(&file).unwrap();
            let lines = text.split_inclusive('\n').take(kept.end).skip(kept.start);
            fs::write(file, lines.collect::<String>()).unwrap();
        });
        assert!(status != Some(0) && text.contains(note), "{text}");
    }
}

#[test]
fn a_trace_that_is_doubled_or_absent_is_named() {
    let (_, text) = replay_changed(|traces| copy_node(&traces.join("1"), &traces.join("4")));
    assert!(text.contains("./4/quorum.jsonl is a copy of ./1/quorum.jsonl"), "{text}");
    let (_, text) = replay_changed(|it| fs::remove_file(it.join("2/controller.jsonl")).unwrap());
    assert!(text.contains("2/quorum.jsonl is of a voter, but no controller.jsonl"), "{text}");
    let (status, text) = replay_changed(|_| ());
    assert!(status == Some(0) && !text.contains("\nnote "), "{text}");
}

#[test]
fn a_byte_that_is_no_text_is_refused() {
    let (status, text) = replay_changed(|traces| {
        let file = traces.join("2/quorum.jsonl");
        let mut bytes = fs::read(&file).unwrap();
        // Without this key, the line would have the same meaning.
        let key = br#""leader":null"#;
        let position = bytes.windows(key.len()).rposition(|it| it == key).unwrap();
        bytes[position + 1] = 0xff;
        fs::write(file, bytes).unwrap();
    });
    assert!(status == Some(1) && text.contains("no trace record"), "{text}");
}
