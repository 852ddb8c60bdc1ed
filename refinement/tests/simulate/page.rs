//! Writes the faults and the rules of the simulation into `docs/reference/simulation-rules.md`.

use std::fmt::Write as _;
use std::path::Path;
use std::{env, fs};

use kraftig_refinement::cluster::{batch, nemesis, run, workloads, world};

/// The generated part of the page begins after this line.
const BEGIN: &str = "<!-- Generated from the code -->\n";

#[test]
fn the_page_lists_the_faults_and_the_rules() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/simulation-rules.md");
    let text = fs::read_to_string(&path).unwrap();
    let (before, _) = text.split_once(BEGIN).unwrap();
    let current = format!("{before}{BEGIN}{}", tables());
    if env::var_os("UPDATE_DOCS").is_some() {
        fs::write(path, current).unwrap();
        return;
    }
    assert!(
        text == current,
        "docs/reference/simulation-rules.md is out of date. This command writes it:\n    \
         UPDATE_DOCS=1 cargo test -p kraftig-refinement --test simulate the_page"
    );
}

fn tables() -> String {
    let mut text = String::new();
    let mut table = |title: &str, columns: &str, rows: &[(&str, &str)]| {
        writeln!(text, "\n## {title}\n\n| {columns} |\n|---|---|").unwrap();
        for (name, sentence) in rows {
            writeln!(text, "| {name} | {} |", sentence.trim()).unwrap();
        }
    };
    table("Faults", "fault | what happens", nemesis::KINDS);
    let of_every_run = [batch::RULES, world::RULES, run::RULES].concat();
    table("Panics and progress", "rule | requires", &of_every_run);
    for (subject, rules) in workloads::RULES {
        table(subject, "rule | requires", rules);
    }
    text
}
