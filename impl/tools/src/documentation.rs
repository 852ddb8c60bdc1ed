//! The test that compares the reference pages with the tables and commands that they describe.
//!
//! A page consists of generated parts between two markers, and of handwritten text between these
//! parts.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::path::Path;
use std::{env, fs};

use clap::{Arg, Command};
use kraftig_server::documentation;

use crate::cli::Cli;

/// If this variable is set, the test writes outdated pages instead of failing.
const UPDATE: &str = "UPDATE_DOCS";

const BEGIN: &str = "<!-- generated: ";
const END: &str = "<!-- end -->";

#[test]
fn pages_are_up_to_date() {
    let named = |(name, text): (&str, String)| (name.to_owned(), text);
    let mut outdated = Vec::new();
    for (name, parts) in [
        ("configuration.md", documentation::configuration().into_iter().map(named).collect()),
        ("apis.md", vec![named(("APIs", documentation::apis()))]),
        ("commands.md", commands()),
    ] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference").join(name);
        let page = fs::read_to_string(&path).unwrap();
        let updated = update(&page, &parts);
        if updated == page {
            continue;
        }
        if env::var_os(UPDATE).is_some() {
            fs::write(&path, updated).unwrap();
        } else {
            outdated.push(format!("docs/reference/{name}"));
        }
    }
    assert!(
        outdated.is_empty(),
        "{} must be generated again: {UPDATE}=1 cargo test -p kraftig documentation",
        outdated.join(", ")
    );
}

/// Replaces the generated parts of a page, given by their names. The handwritten text after a part
/// stays with it.
fn update(page: &str, parts: &[(String, String)]) -> String {
    let mut pieces = page.split(BEGIN);
    let mut updated = pieces.next().unwrap_or_default().trim_end().to_owned();
    let handwritten: HashMap<&str, &str> = pieces
        .filter_map(|piece| {
            let (name, rest) = piece.split_once(" -->")?;
            Some((name, rest.split_once(END)?.1.trim()))
        })
        .collect();
    for (name, text) in parts {
        // Writing to a string cannot fail.
        let _ = write!(updated, "\n\n{BEGIN}{name} -->\n\n{}\n\n{END}", text.trim());
        if let Some(text) = handwritten.get(name.as_str()).filter(|text| !text.is_empty()) {
            let _ = write!(updated, "\n\n{text}");
        }
    }
    updated + "\n"
}

/// Returns a list of the commands, and a part for each of them.
fn commands() -> Vec<(String, String)> {
    let mut cli = Cli::definition();
    cli.build();
    let mut list = "| command | purpose |\n|---|---|\n".to_owned();
    let mut parts = Vec::new();
    for command in subcommands(&cli) {
        let (name, about) = (command.get_name(), command.get_about().unwrap_or_default());
        let _ = writeln!(list, "| [`{name}`](#{name}) | {about} |");
        describe(command, name, 2, &mut parts);
    }
    let examples = cli.get_after_help().unwrap_or_default().to_string();
    parts.insert(0, ("commands".to_owned(), format!("{list}\n{}", with_code_blocks(&examples))));
    parts
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command
        .get_subcommands()
        .filter(|command| command.get_name() != "help" && !command.is_hide_set())
}

/// Adds the descriptions of a command and its subcommands, with headings of this level.
fn describe(command: &Command, name: &str, level: usize, parts: &mut Vec<(String, String)>) {
    let about = command.get_long_about().or(command.get_about()).unwrap_or_default();
    let mut text = format!("{} {name}\n\n{}\n", "#".repeat(level), sentences(&about.to_string()));
    let is_group = command.has_subcommands();
    if !is_group {
        let usage = command.clone().render_usage().to_string();
        let _ = write!(text, "\n    {}\n", usage.trim_start_matches("Usage: "));
    }
    let arguments = command.get_arguments().filter(|argument| {
        !argument.is_hide_set() && !["help", "version"].contains(&argument.get_id().as_str())
    });
    let rows: String = arguments.map(row).collect();
    if !rows.is_empty() {
        let _ = write!(text, "\n| argument | default | meaning |\n|---|---|---|\n{rows}");
    }
    if let Some(examples) = command.get_after_long_help().or(command.get_after_help()) {
        let _ = write!(text, "\n{}\n", with_code_blocks(&examples.to_string()));
    }
    parts.push((name.to_owned(), text));
    for command in subcommands(command) {
        describe(command, &format!("{name} {}", command.get_name()), level + 1, parts);
    }
}

/// Returns the row of an argument. A default that the help text describes is moved to its column.
fn row(argument: &Arg) -> String {
    let names = argument.get_value_names().unwrap_or_default();
    let takes_values = argument.get_action().takes_values();
    let value = names.iter().map(|name| format!("<{name}>")).collect::<Vec<_>>().join(" ");
    let flag = match argument.get_long() {
        Some(long) if takes_values => format!("`--{long} {value}`"),
        Some(long) => format!("`--{long}`"),
        None => format!("`{value}`"),
    };
    let short = argument.get_short().map_or_default(|short| format!("`-{short}`, "));
    let help = argument.get_long_help().or(argument.get_help()).unwrap_or_default().to_string();
    let (help, described) = help.split_once(" [default: ").unwrap_or((&help, ""));
    let defaults = argument.get_default_values().iter().map(|value| value.to_string_lossy());
    let default = match described.strip_suffix(']') {
        Some(described) => described.to_owned(),
        None if takes_values && !argument.is_hide_default_value_set() => {
            defaults.map(|value| format!("`{value}`")).collect::<Vec<_>>().join(", ")
        }
        None => String::new(),
    };
    let mut help = sentences(help);
    let values: Vec<_> = argument.get_possible_values();
    if takes_values && !values.is_empty() {
        let values: Vec<_> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
        let _ = write!(help, " Values: {}.", values.join(", "));
    }
    format!("| {short}{flag} | {default} | {} |\n", help.replace('\n', " "))
}

/// Adds the full stops that clap removes at the end of paragraphs.
fn sentences(text: &str) -> String {
    let paragraph =
        |text: &str| if text.ends_with('.') { text.to_owned() } else { format!("{text}.") };
    text.trim_end().split("\n\n").map(paragraph).collect::<Vec<_>>().join("\n\n")
}

/// Converts a text of clap to Markdown: its indented lines are code.
fn with_code_blocks(text: &str) -> String {
    let mut markdown = String::new();
    let mut was_code = false;
    for line in text.lines() {
        let is_code = line.starts_with("  ");
        if is_code != was_code && !line.is_empty() && !markdown.ends_with("\n\n") {
            markdown.push('\n');
        }
        // Code needs four spaces, of which the text has two.
        let _ = writeln!(markdown, "{}{line}", if is_code { "  " } else { "" });
        was_code = is_code;
    }
    markdown.trim_end().to_owned()
}

#[test]
fn examples_are_valid() {
    fn check(command: &Command) {
        let examples = command.get_after_help().unwrap_or_default().to_string();
        let code = examples.lines().filter_map(|line| line.strip_prefix("  "));
        let lines = code.flat_map(|it| it.split(" | ")).filter(|it| it.starts_with("kraftig "));
        // A variable or a command substitution has a value only in a shell.
        for line in lines.filter(|line| !line.contains('$')) {
            if let Err(error) = Cli::definition().try_get_matches_from(line.split_whitespace()) {
                panic!("{line}: {error}");
            }
        }
        subcommands(command).for_each(check);
    }
    check(&Cli::definition());
}

#[test]
fn handwritten_text_stays_in_its_place() {
    let part = |name: &str, text: &str| (name.to_owned(), text.to_owned());
    let page = update("# Title\n", &[part("a", "1"), part("c", "3")]);
    let page = page.replace("1\n\n<!-- end -->", "1\n\n<!-- end -->\n\nMore about a.");
    let updated = update(&page, &[part("a", "4"), part("b", "2")]);
    assert_eq!(
        updated,
        "# Title\n\n<!-- generated: a -->\n\n4\n\n<!-- end -->\n\nMore about a.\n\n\
         <!-- generated: b -->\n\n2\n\n<!-- end -->\n"
    );
    assert_eq!(update(&updated, &[part("a", "4"), part("b", "2")]), updated);
}
