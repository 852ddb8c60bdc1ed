//! Tests of `arguments`.

use std::ffi::OsString;

use clap::{CommandFactory, Parser};
use kraftig_checker::Cli;
use kraftig_checker::arguments::{duration, model_first};

fn moved(line: &str) -> String {
    let arguments = format!("kraftig-check {line}").split(' ').map(OsString::from).collect();
    let arguments = model_first(&Cli::command(), arguments);
    let words: Vec<&str> = arguments[1..].iter().map(|word| word.to_str().unwrap()).collect();
    words.join(" ")
}

#[test]
fn a_duration_has_a_unit() {
    let durations = ["250ms", "30s", "2m", "1h"].map(|it| duration(it).unwrap().as_millis());
    assert_eq!(durations, [250, 30_000, 120_000, 3_600_000]);
    assert!(["", "5", "0s", "-1s", "1.5m", "1d"].iter().all(|it| duration(it).is_err()));
}

#[test]
fn the_model_may_come_after_flags() {
    for (line, expected) in [
        ("live --json quorum", "live quorum --json"),
        ("live --mutants quorum --json", "live quorum --mutants --json"),
        ("live --faults 2 quorum --values 0", "live quorum --faults 2 --values 0"),
        ("explore --nodes 2 quorum", "explore quorum --nodes 2"),
        ("explore --nodes=2 --epochs 1 -- quorum", "explore quorum --nodes=2 --epochs 1 --"),
        ("explore --snapshots --voters 2 quorum", "explore quorum --snapshots --voters 2"),
        ("explore --static --members 1 group", "explore group --static --members 1"),
        ("check --servers 2 kraft-tla", "check kraft-tla --servers 2"),
    ] {
        assert_eq!(moved(line), expected);
        let parsed = Cli::try_parse_from(format!("kraftig-check {expected}").split(' '));
        assert!(parsed.is_ok(), "{expected}: {}", parsed.err().unwrap());
    }
}

#[test]
fn other_words_stay_where_they_are() {
    for line in [
        "live quorum --json",
        "check quorum --html group",
        "check --html group",
        "check --html quorum --json",
        "explore --address quorum",
        "live --json nothing",
        "live --json",
        "live",
        "mutants --json quorum",
        "crosscheck --rows quick quorum",
        "merge --json quorum",
        "replay --dir quorum group",
        "nothing --json quorum",
        "--version",
    ] {
        assert_eq!(moved(line), line);
    }
    assert_eq!(moved("check --html group quorum"), "check quorum --html group");
}
