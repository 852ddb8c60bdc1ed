//! What the flags for a connection have in common in all commands: `-c`, and the address.
//!
//! The first of these names the cluster: the flag `-b`, its variable, `bootstrap.servers` in the
//! client's settings, and the default address.

use std::path::PathBuf;

use clap::builder::{ArgPredicate, Resettable};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use kraftig_tools_common::client::{address, read_config};
use kraftig_tools_common::environment::{BOOTSTRAP_SERVER, DEFAULT_ADDRESS, probe_default_address};

/// The flags with a client's file. Other commands have a `config` too, but it is no client's.
const FILE_FLAGS: [&str; 4] =
    ["command-config", "admin.config", "consumer.config", "producer.config"];
/// The flags with single settings of a client.
const PROPERTY_FLAGS: [&str; 3] = ["command-property", "consumer-property", "producer-property"];

/// Flags with which a command needs no `-b`. The first one that the command has applies.
const ALTERNATIVES: [&str; 4] = ["bootstrap_controller", "broker_list", "validate_regex", "config"];
/// Commands that delete something.
const DELETING_COMMANDS: [&str; 8] = [
    "abort",
    "delete-records",
    "disable",
    "downgrade",
    "forceTerminateTransaction",
    "remove-controller",
    "unregister",
    "unregister-controller",
];
/// Flags that delete something if their value contains the text.
const DELETING_FLAGS: [(&str, &str); 16] = [
    ("accept-loss", ""),
    ("add-config", "cleanup.policy"),
    ("add-config", "delete"),
    ("add-config", "retention"),
    ("add-config-file", ""),
    ("cancel", ""),
    ("delete", ""),
    ("delete-all-internal-topics", ""),
    ("delete-config", ""),
    ("delete-internal-topic", ""),
    ("delete-offsets", ""),
    ("election-type", "unclean"),
    // It replaces committed offsets, or replicas.
    ("execute", ""),
    ("expire", ""),
    ("remove", ""),
    // It removes the throttles of a reassignment.
    ("verify", ""),
];
/// Commands whose default address has no condition, because scripts for kraftig 0.1 rely on it.
/// None of them loses a record.
const UNCHECKED_COMMANDS: [&str; 7] =
    ["balance", "can-stop", "console", "drain", "replicate", "report", "status"];
/// Commands that report an unreachable node themselves, wait for it, or need none.
const COMMANDS_WITHOUT_PROBE: [&str; 4] =
    ["explain", "feature-dependencies", "version-mapping", "wait"];

/// Makes `-c` short for `--command-config`, except in a command where it has another meaning.
pub(super) fn with_short_config(command: Command) -> Command {
    let is_free = command.get_arguments().all(|flag| flag.get_short() != Some('c'));
    command.mut_subcommands(with_short_config).mut_args(|flag| {
        if is_free && flag.get_long() == Some("command-config") { flag.short('c') } else { flag }
    })
}

/// Gives `-b` its default. The tools themselves require an address, as Kafka's scripts do.
pub(super) fn with_default_address(command: Command) -> Command {
    let mut command = command.mut_subcommands(with_default_address);
    let Some(address) = address_flag(&command).cloned() else { return command };
    // `bootstrap.servers` has priority in that tool, so it applies the default itself.
    if !address.get_default_values().is_empty() || command.get_name() == "producer-perf-test" {
        return command;
    }
    let group = command.get_groups().find(|it| it.get_args().any(|id| id == address.get_id()));
    if let Some(group) = group.map(|group| group.get_id().clone()) {
        command = command.mut_group(group, |group| group.required(false));
    }
    let exists = |id: &&str| command.get_arguments().any(|flag| flag.get_id() == id);
    let alternative = ALTERNATIVES.into_iter().find(exists).filter(|_| !address.is_required_set());
    let mut optional = address
        .required(false)
        .required_unless_present(Resettable::Reset)
        .default_value(DEFAULT_ADDRESS)
        .hide_default_value(DELETING_COMMANDS.contains(&command.get_name()));
    if let Some(alternative) = alternative {
        optional = optional.default_value_if(alternative, ArgPredicate::IsPresent, None);
    }
    command.mut_args(|flag| if flag == optional { optional.clone() } else { flag })
}

/// A parsed command line: its command, and each subcommand of that.
pub(super) struct Call<'a>(Vec<(&'a Command, &'a ArgMatches)>);

impl<'a> Call<'a> {
    pub(super) fn new(program: &'a Command, matches: &'a ArgMatches) -> Self {
        let inner = |(command, matches): &(&'a Command, &'a ArgMatches)| {
            let (name, inner) = matches.subcommand()?;
            Some((command.find_subcommand(name)?, inner))
        };
        Self(std::iter::successors(Some((program, matches)), inner).skip(1).collect())
    }

    pub(super) fn has_default_address(&self) -> bool {
        self.0.iter().any(|(command, matches)| {
            let id = address_flag(command).map(|flag| flag.get_id().as_str());
            id.and_then(|id| matches.value_source(id)) == Some(ValueSource::DefaultValue)
        })
    }

    /// Returns the values of these flags.
    fn values<T: Clone + Send + Sync + 'static>(&self, flags: &[&str]) -> Vec<T> {
        let mut values = Vec::new();
        for (command, matches) in &self.0 {
            let is_wanted = |it: &&Arg| it.get_long().is_some_and(|long| flags.contains(&long));
            for flag in command.get_arguments().filter(is_wanted) {
                let found = matches.try_get_many::<T>(flag.get_id().as_str()).ok().flatten();
                values.extend(found.into_iter().flatten().cloned());
            }
        }
        values
    }

    /// Returns a setting of the client. If the settings are invalid, the command reports that.
    pub(super) fn setting(&self, key: &str) -> Option<String> {
        let is_cluster = self.0.first().is_some_and(|(it, _)| it.get_name() == "cluster");
        let mut files: Vec<PathBuf> = self.values(&FILE_FLAGS);
        files.extend(if is_cluster { self.values(&["config"]) } else { Vec::new() });
        let file = files.first().map(PathBuf::as_path);
        let (mut properties, _) = read_config(file, &self.values(&PROPERTY_FLAGS)).ok()?;
        properties.remove(key).filter(|value| !value.trim().is_empty())
    }

    /// Refuses the default address if the call deletes something, or if no broker is there.
    pub(super) fn check_default_address(&self) -> Result<(), String> {
        let Some((command, matches)) = self.0.last() else { return Ok(()) };
        if UNCHECKED_COMMANDS.contains(&command.get_name()) {
            return Ok(());
        }
        match deletion(command, matches) {
            Some(call) => Err(format!(
                "'{call}' can delete data or settings, so it has no default address. Name the \
                 cluster with --bootstrap-server, such as -b {DEFAULT_ADDRESS}, or set \
                 {BOOTSTRAP_SERVER}."
            )),
            None if COMMANDS_WITHOUT_PROBE.contains(&command.get_name()) => Ok(()),
            None => probe_default_address(),
        }
    }
}

/// Returns whether two lists of addresses have none in common.
pub(super) fn are_disjoint(one: &str, other: &str) -> bool {
    let parsed = |list: &str| {
        let list = list.replace("localhost:", "127.0.0.1:");
        list.split(',').filter_map(|it| address(it).ok()).collect::<Vec<_>>()
    };
    !parsed(one).iter().any(|it| parsed(other).contains(it))
}

fn address_flag(command: &Command) -> Option<&Arg> {
    command.get_arguments().find(|flag| flag.get_short() == Some('b'))
}

/// Returns the part of a call that deletes something.
fn deletion(command: &Command, matches: &ArgMatches) -> Option<String> {
    let name = command.get_name();
    if DELETING_COMMANDS.contains(&name) {
        return Some(name.to_owned());
    }
    DELETING_FLAGS.into_iter().find_map(|(long, text)| {
        let id = command.get_arguments().find(|it| it.get_long() == Some(long))?.get_id().as_str();
        let is_given = matches.value_source(id) == Some(ValueSource::CommandLine);
        let mut values = matches.get_raw(id)?.map(|value| value.to_string_lossy().to_lowercase());
        (is_given && values.any(|value| value.contains(text))).then(|| format!("{name} --{long}"))
    })
}
