//! Writes the known bugs into `docs/reference/known-bugs.md`, and the properties that they violate
//! into the rules in `docs/protocols`.

use std::fmt::Write as _;

use kraftig_checker::catalog::{self, Model};
use kraftig_checker::known_bugs::Sentence;

use super::documentation::{page, protocol_pages, update, with_parts};

/// An expected result in a table of known bugs.
struct Row {
    model: &'static str,
    mutant: &'static str,
    /// The flags of the command, as in the table.
    flags: &'static str,
    result: Sentence,
}

#[test]
fn pages_list_the_known_bugs() {
    let rows: Vec<Row> = catalog::ALL.iter().flat_map(rows_of).collect();
    let models = catalog::ALL.iter().filter(|model| model.has_known_bugs());
    let parts = models.map(|model| (model.name, tables(model.name, &rows)));
    update(&page("reference/known-bugs.md"), |text| with_parts(text, "Known bugs", parts));
    for path in protocol_pages() {
        update(&path, |text| with_properties(text, &rows));
    }
}

fn rows_of(of: &Model) -> Vec<Row> {
    let mut rows = Vec::new();
    for bug in (of.known_bugs)() {
        for line in bug.expected {
            let (result, command) = Sentence::parse(line).unwrap();
            let (_, arguments) = command.split_once(' ').unwrap();
            let (model, flags) = arguments.split_once(' ').unwrap_or((arguments, ""));
            if model == of.name {
                rows.push(Row { model, mutant: bug.name, flags, result });
            }
        }
    }
    rows
}

fn tables(model: &str, rows: &[Row]) -> String {
    let (mut found, mut violating, mut surviving) = (String::new(), String::new(), String::new());
    for Row { mutant, flags, result, .. } in rows.iter().filter(|row| row.model == model) {
        let flags = if flags.is_empty() { String::new() } else { format!("`{flags}`") };
        let _ = match result {
            Sentence::Found { is_only, property, steps } => {
                let star = if *is_only { " *" } else { "" };
                writeln!(found, "| `{mutant}` | {flags} | {property}{star} | {steps} |")
            }
            Sentence::Violates { properties } => {
                writeln!(violating, "| `{mutant}` | {flags} | {} |", properties.join(", "))
            }
            Sentence::Survives { reason } => writeln!(surviving, "| `{mutant}` | {reason} |"),
        };
    }
    let mut text = format!(
        "| mutant | `check {model}` | found by | steps |\n|---|---|---|---:|\n{found}\n\
         \\* Without this property, the search is complete and clean, so the property is necessary.\n"
    );
    if !violating.is_empty() {
        let _ =
            write!(text, "\n| mutant | `live {model}` | violates |\n|---|---|---|\n{violating}");
    }
    if !surviving.is_empty() {
        let _ = write!(text, "\n| mutant | not found, because |\n|---|---|\n{surviving}");
    }
    text
}

/// Fills the column `property` of the rules that name mutants in their last column.
fn with_properties(page: &str, rows: &[Row]) -> String {
    let mut text = String::new();
    let mut is_rule = false;
    for line in page.lines() {
        is_rule = line.starts_with('|') && (is_rule || line.ends_with("| property | mutant |"));
        let cells: Vec<&str> = line.rsplitn(4, '|').collect();
        let violated = if is_rule { violated(cells[1], rows) } else { Vec::new() };
        let _ = match cells[..] {
            [_, mutants, _, rule] if !violated.is_empty() => {
                writeln!(text, "{rule}| {} |{mutants}|", violated.join(", "))
            }
            _ => writeln!(text, "{line}"),
        };
    }
    text
}

/// Returns the properties that are violated by the mutants in a cell.
fn violated(cell: &str, rows: &[Row]) -> Vec<&'static str> {
    let mut properties: Vec<&str> = Vec::new();
    for name in cell.split('`').skip(1).step_by(2) {
        assert!(rows.iter().any(|row| row.mutant == name), "there is no mutant {name}");
        for row in rows.iter().filter(|row| row.mutant == name) {
            let names = match &row.result {
                Sentence::Found { property, .. } => std::slice::from_ref(property),
                Sentence::Violates { properties } => properties,
                Sentence::Survives { .. } => &[],
            };
            for property in names {
                if !properties.contains(property) {
                    properties.push(property);
                }
            }
        }
    }
    properties
}
