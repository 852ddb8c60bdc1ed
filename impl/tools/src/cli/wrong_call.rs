//! The message for a wrong call of one of Kafka's tools.

use clap::error::ContextKind;

use super::successors;
use crate::common::secrets::may_contain_secret;
use crate::kafka;

/// Returns the message for a wrong call of a tool: what is wrong, and the example in the tool's
/// help that is most similar to the call. Returns `None` for other commands, and if the help was
/// requested.
pub(super) fn message(args: &[String], error: &clap::Error) -> Option<String> {
    let name = args.get(1).filter(|_| error.use_stderr())?;
    let tool = kafka::named(name)?;
    let text = error.to_string();
    let what = match successors::of_flag(args, error).or_else(|| invalid_secret(error)) {
        Some(why) => format!("error: {why}"),
        None => text.split("\n\nUsage:").next().unwrap_or(&text).trim_end().to_owned(),
    };
    // A subcommand with examples of its own has its own flags too.
    let subcommand = args.get(2).and_then(|word| tool.find_subcommand(word));
    let (command, name) = match subcommand.filter(|it| it.get_after_help().is_some()) {
        Some(subcommand) => (subcommand, format!("{name} {}", subcommand.get_name())),
        None => (&tool, name.clone()),
    };
    let help = command.get_after_help().map_or_default(ToString::to_string);
    let examples = help.lines().filter(|line| line.trim_start().starts_with("kraftig "));
    let common = |example: &&str| {
        let flags = args.iter().filter(|arg| arg.starts_with("--"));
        flags.filter(|flag| example.split(' ').any(|word| word == *flag)).count()
    };
    // Of equally similar examples, the first.
    let example = examples.rev().max_by_key(common).unwrap_or_default();
    Some(format!("{what}\n\nExample:\n{example}\n\nAll flags: kraftig {name} --help"))
}

/// Returns the message for an invalid value that may be a secret. That of `clap` shows the value.
fn invalid_secret(error: &clap::Error) -> Option<String> {
    let flag = error.get(ContextKind::InvalidArg)?;
    let value = error.get(ContextKind::InvalidValue)?;
    let why = std::error::Error::source(error)?;
    may_contain_secret(&format!("{flag} {value}"))
        .then(|| format!("invalid value for '{flag}': {why}"))
}
