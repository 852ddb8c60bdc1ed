//! The list of commands in `kraftig --help`. It has groups, which `clap` has only for flags.

use std::fmt::Write as _;

use clap::Command;

/// The heading of each group, and its commands.
const GROUPS: [(&str, &[&str]); 10] = [
    (
        "First steps",
        &["quickstart", "produce", "consume", "topics", "status", "console", "playground"],
    ),
    (
        "Records, with Kafka's flags",
        &["console-producer", "console-consumer", "console-share-consumer"],
    ),
    ("Running nodes", &["storage", "server", "container", "dev"]),
    (
        "Administering a cluster",
        &[
            "troubleshoot",
            "cluster",
            "configs",
            "features",
            "migration",
            "broker-api-versions",
            "client-metrics",
        ],
    ),
    ("The metadata quorum", &["metadata-quorum", "quorum", "metadata-shell"]),
    (
        "Partitions and their logs",
        &[
            "reassign-partitions",
            "leader-election",
            "log-dirs",
            "get-offsets",
            "delete-records",
            "replica-verification",
            "dump-log",
        ],
    ),
    (
        "Groups and transactions",
        &["groups", "consumer-groups", "share-groups", "streams-groups", "transactions"],
    ),
    ("Security", &["acls", "delegation-tokens"]),
    (
        "Measuring and testing",
        &[
            "producer-perf-test",
            "consumer-perf-test",
            "share-consumer-perf-test",
            "verifiable-producer",
            "verifiable-consumer",
            "verifiable-share-consumer",
        ],
    ),
    ("This program", &["install-tools", "completions", "help"]),
];

/// The description of `help`, which `clap` adds only when it parses the command line.
const HELP_ABOUT: &str = "Print this message, or the help of a command";

/// Replaces the list of commands in the help of the program by one with groups.
pub(super) fn with_groups(program: Command) -> Command {
    let styles = program.get_styles();
    let (header, literal) = (*styles.get_header(), *styles.get_literal());
    let width = program.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or_default();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        // Writing to a string cannot fail.
        let _ = writeln!(template, "\n{header}{heading}:{header:#}");
        for name in names {
            let about = program.find_subcommand(name).and_then(Command::get_about);
            let about = about.map_or_else(|| HELP_ABOUT.to_owned(), ToString::to_string);
            let _ = writeln!(template, "  {literal}{name:width$}{literal:#}  {about}");
        }
    }
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    program.help_template(template)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    /// Returns the help that a call prints.
    fn help_for(call: &str) -> String {
        with_groups(Cli::command()).try_get_matches_from(call.split(' ')).unwrap_err().to_string()
    }

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let mut program = Cli::command();
        program.build();
        let mut commands: Vec<&str> = program.get_subcommands().map(Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands);
    }

    #[test]
    fn the_help_describes_every_command_and_begins_with_the_first_steps() {
        for call in ["kraftig", "kraftig -h", "kraftig --help", "kraftig help"] {
            let help = help_for(call);
            assert!(help.contains("<COMMAND>\n\nFirst steps:\n  quickstart "), "{help}");
            for command in Cli::command().get_subcommands() {
                let start = format!("  {} ", command.get_name());
                let line = help.lines().find(|line| line.starts_with(&start)).unwrap();
                assert!(line.ends_with(&command.get_about().unwrap().to_string()), "{line}");
            }
            assert!(help.contains("--version") && help.contains("From nothing to a node"));
        }
    }

    #[test]
    fn a_command_keeps_its_own_help() {
        let help = help_for("kraftig help storage");
        assert!(help.contains("Commands:\n") && help.contains("random-uuid"), "{help}");
    }
}
