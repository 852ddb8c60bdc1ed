//! Adds the variables for `--bootstrap-server` and `--command-config` to the command line.
//!
//! `clap` could read them, but it would report a conflict
//! with `--bootstrap-controller` and with the former names of `--command-config`.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use clap::{Arg, Command};
use kraftig_tools_common::client::address;
use kraftig_tools_common::environment::{BOOTSTRAP_SERVER, COMMAND_CONFIG, addresses, variable};

use super::{long, split_value};
use crate::cli::Cli;

/// Adds the flags of the variables to a translated command line, if the command has these flags
/// and the line lacks them. Returns the addresses, if it has added them.
pub(crate) fn add_flags(args: &mut Vec<OsString>) -> Result<Option<String>, String> {
    add_values(args, None, variable(COMMAND_CONFIG).as_deref())?;
    let (count, servers) = (args.len(), variable(BOOTSTRAP_SERVER));
    add_values(args, servers.as_deref(), None)?;
    servers.filter(|_| args.len() > count).as_deref().map(addresses).transpose()
}

/// Adds the flag for the value of `bootstrap.servers`.
pub(crate) fn add_configured(args: &mut Vec<OsString>, servers: &str) -> Result<(), String> {
    if let Some(why) = servers.split(',').find_map(|entry| address(entry).err()) {
        return Err(format!("bootstrap.servers: {why}."));
    }
    add_values(args, Some(servers.as_ref()), None)
}

pub(super) fn add_values(
    args: &mut Vec<OsString>,
    servers: Option<&OsStr>,
    config: Option<&OsStr>,
) -> Result<(), String> {
    let has = |words: &[&str]| args.iter().any(|arg| words.iter().any(|word| arg == word));
    if servers.is_none() && config.is_none() || has(&["-h", "--help"]) {
        return Ok(());
    }
    // Its `bootstrap.servers` has priority over the variable, so it reads the variable itself.
    let servers = servers.filter(|_| args.get(1).is_none_or(|it| it != "producer-perf-test"));
    // Its file is that of the new controller, not that of a client.
    let config = config.filter(|_| !(has(&["metadata-quorum"]) && has(&["add-controller"])));
    let program = Cli::definition();
    let mut command = &program;
    let mut index = 1;
    while let Some(word) = args.get(index) {
        index += 1;
        let Some(subcommand) = command.find_subcommand(word) else {
            // Only flags precede a subcommand, and the translation has joined them to their values.
            if word.as_bytes().starts_with(b"-") {
                continue;
            }
            break;
        };
        command = subcommand;
        let lacked = |is_flag: fn(&&Arg) -> bool| {
            command.get_arguments().find(is_flag).filter(|flag| !is_replaced(command, flag, args))
        };
        let servers = servers.zip(lacked(|flag| flag.get_short() == Some('b')));
        let config = config.zip(lacked(|flag| long(flag) == "command-config"));
        if let Some((value, flag)) = servers {
            args.insert(index, format!("--{}={}", long(flag), addresses(value)?).into());
        }
        if let Some((file, _)) = config {
            if !Path::new(file).exists() {
                return Err(format!("{COMMAND_CONFIG}: {} does not exist.", file.display()));
            }
            let mut flag = OsString::from("--command-config=");
            flag.push(file);
            args.insert(index, flag);
        }
    }
    Ok(())
}

/// Returns whether the command line has a flag, or another one that is used instead.
fn is_replaced(command: &Command, flag: &Arg, args: &[OsString]) -> bool {
    let is_given = |other: &Arg| {
        let names = other.get_long_and_visible_aliases().unwrap_or_default();
        args.iter().any(|arg| match split_value(arg).0.as_bytes() {
            [b'-', b'-', name @ ..] => names.iter().any(|it| it.as_bytes() == name),
            [b'-', letters @ ..] => short_flags(command, letters).contains(&other),
            _ => false,
        })
    };
    command.get_arguments().filter(|other| is_given(other)).any(|other| {
        other == flag
            || command.get_arg_conflicts_with(other).contains(&flag)
            || flag.get_short() == Some('b') && long(other) == "bootstrap-controller"
    })
}

/// Returns the flags in a word such as `-fb`. The letters after a flag with a value are that value.
fn short_flags<'c>(command: &'c Command, letters: &[u8]) -> Vec<&'c Arg> {
    let find =
        |it: &u8| command.get_arguments().find(|flag| flag.get_short() == Some((*it).into()));
    let mut flags = Vec::new();
    for flag in letters.iter().map_while(find) {
        flags.push(flag);
        if flag.get_action().takes_values() {
            break;
        }
    }
    flags
}
