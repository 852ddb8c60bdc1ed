//! Tests what `replay` reports about the models.

use std::fs;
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
