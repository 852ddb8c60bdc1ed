//! Translates the command lines that Kafka's tools accept into those that `clap` accepts.
//!
//! Kafka's tools use two parsers:
//!
//! | | jopt-simple | argparse4j |
//! |---|---|---|
//! | a word that belongs to no flag | ignored | an error |
//! | a flag with different values | an error | the last one applies |
//! | the start of a flag or command | an error | accepted if it is unique |
//!
//! Unlike Kafka, a call that deletes or overwrites something does not ignore a word that may have
//! been meant to limit it: `--add-config retention.ms=7 days` would delete all records.
//!
//! Everything else that is wrong remains as it is, so that `clap` reports it.

pub(crate) mod environment;

use std::collections::VecDeque;
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;

use clap::{Arg, ArgAction, Command};
use kraftig_tools_common::client::tidy_list;

use crate::cli::Cli;
use crate::cli::connection::with_short_config;
use crate::common::secrets::may_contain_secret;
use crate::common::text_file;
use crate::kafka;

/// The tools that use argparse4j in Kafka.
const ARGPARSE_TOOLS: [&str; 10] = [
    "cluster",
    "features",
    "metadata-quorum",
    "metadata-shell",
    "producer-perf-test",
    "storage",
    "transactions",
    "verifiable-consumer",
    "verifiable-producer",
    "verifiable-share-consumer",
];
/// The flags of `--reset-offsets` of which Kafka uses the first value.
const FIRST_VALUE_FLAGS: [&str; 3] = ["to-offset", "to-datetime", "from-file"];
/// Flags without a value that delete or overwrite something. Kafka executes `--execute false`.
const DESTRUCTIVE_FLAGS: [&str; 11] = [
    "all-groups",
    "all-input-topics",
    "all-topic-partitions",
    "all-topics",
    "cancel",
    "delete",
    "delete-all-internal-topics",
    "delete-offsets",
    "execute",
    "force",
    "remove",
];
/// The flags of the actions that delete or overwrite something.
const DESTRUCTIVE_ACTIONS: [&str; 7] =
    ["alter", "cancel", "delete", "delete-offsets", "election-type", "execute", "remove"];

/// A command line for `clap`.
#[derive(Debug, Default)]
pub(crate) struct Translated {
    pub(crate) args: Vec<OsString>,
    /// What has been ignored.
    pub(crate) warnings: Vec<String>,
    /// Whether a tool is called for its version, which is that of Kafka.
    pub(crate) requests_version: bool,
}

/// Translates the command line of one of Kafka's tools. Other commands remain as they are.
pub(crate) fn translate(mut args: Vec<OsString>) -> Result<Translated, String> {
    let name = args.get(1).and_then(|name| name.to_str()).unwrap_or_default().to_owned();
    let Some(tool) = definition(&name) else {
        return Ok(Translated { args, ..Translated::default() });
    };
    let mut input = args.split_off(2);
    if name == "storage" {
        input = expand_files(input)?;
    }
    let has_secret = input.iter().any(|arg| may_contain_secret(&arg.to_string_lossy()));
    let mut translator = Translator {
        command: &tool,
        is_argparse: ARGPARSE_TOOLS.contains(&name.as_str()),
        has_secret,
        input: input.into(),
        flags: Vec::new(),
        stray_words: Vec::new(),
        output: Translated { args, ..Translated::default() },
    };
    while let Some(arg) = translator.input.pop_front() {
        translator.argument(arg)?;
    }
    // Other arguments are already in the output only if `clap` is going to stop at one of them.
    if translator.output.args.len() == 2 {
        translator.check_stray_words()?;
    }
    translator.flush();
    Ok(translator.output)
}

/// Returns the definition of a command that Kafka has as a tool.
fn definition(name: &str) -> Option<Command> {
    if !["dump-log", "features", "metadata-quorum", "storage"].contains(&name) {
        return kafka::named(name).map(with_short_config);
    }
    let mut tool = Cli::definition().find_subcommand(name)?.clone();
    tool.build();
    Some(tool)
}

/// Replaces each `@FILE` by the lines of the file.
fn expand_files(args: Vec<OsString>) -> Result<Vec<OsString>, String> {
    let mut expanded = Vec::new();
    for arg in args {
        let Some(path) = arg.to_str().and_then(|arg| arg.strip_prefix('@')) else {
            expanded.push(arg);
            continue;
        };
        let text = text_file::read(path.as_ref()).map_err(|failure| failure.0)?;
        expanded.extend(text.lines().filter(|line| !line.is_empty()).map(OsString::from));
    }
    Ok(expanded)
}

/// A flag on the command line.
struct Flag<'a> {
    definition: &'a Arg,
    value: Option<OsString>,
}

/// A word that belongs to no flag, and whose omission may change the meaning of the call.
struct StrayWord {
    /// The word and its place, for a message.
    description: String,
    /// Whether it is the name of a flag, without the right hyphens.
    is_flag_name: bool,
}

struct Translator<'a> {
    /// The tool, or its subcommand once that has been read.
    command: &'a Command,
    is_argparse: bool,
    has_secret: bool,
    input: VecDeque<OsString>,
    /// The flags that are not yet in `output`.
    flags: Vec<Flag<'a>>,
    stray_words: Vec<StrayWord>,
    output: Translated,
}

impl<'a> Translator<'a> {
    fn argument(&mut self, arg: OsString) -> Result<(), String> {
        let (name, value) = split_value(&arg);
        // `-h` prints less than `--help`.
        if let Some(definition) = self.find_flag(name).filter(|_| arg != "-h") {
            return self.flag(definition, value);
        }
        let is_word = !arg.as_bytes().starts_with(b"-") || arg == "-";
        let subcommands = self.command.get_subcommands().map(|it| (it.get_name(), it));
        let name = arg.to_string_lossy();
        // The prefixes of `unregister` mean it, as before Kafka 4.4 added `unregister-controller`.
        let subcommands =
            subcommands.filter(|(it, _)| !it.starts_with("unregister-") || name.contains('-'));
        // Kafka has no `verify`, so `ver` means `version-mapping`.
        let subcommands = subcommands.filter(|(it, _)| *it != "verify" || name.starts_with("veri"));
        if let Some(subcommand) = by_prefix(subcommands, &name) {
            self.flush();
            self.output.args.push(subcommand.get_name().into());
            self.command = subcommand;
        } else if self.is_version(&arg) {
            self.output.requests_version = true;
        } else if arg == "--" && !self.is_argparse {
            while let Some(word) = self.input.pop_front() {
                self.ignore(&word);
            }
        } else if is_word && !self.is_argparse {
            self.ignore(&arg);
        } else {
            self.flush();
            let is_end = arg == "--";
            self.output.args.push(arg);
            if is_end {
                self.output.args.extend(self.input.drain(..));
            }
        }
        Ok(())
    }

    fn is_version(&self, arg: &OsStr) -> bool {
        arg == "--version"
            || arg == "-version"
            || arg == "-v" && self.command.get_name() == "transactions"
    }

    /// Returns the flag for `--name`, `-name` or `-n`.
    fn find_flag(&self, text: &OsStr) -> Option<&'a Arg> {
        let text = text.to_str()?.strip_prefix('-')?;
        let mut flags = self.command.get_arguments().filter_map(|it| Some((it.get_long()?, it)));
        let found = match text.strip_prefix('-') {
            Some(name) if self.is_argparse => return by_prefix(flags, name),
            Some(name) => flags.find(|(long, _)| *long == name),
            None => flags.find(|(long, flag)| {
                *long == text || flag.get_short().is_some_and(|short| text.chars().eq([short]))
            }),
        };
        found.map(|(_, flag)| flag)
    }

    fn flag(&mut self, definition: &'a Arg, value: Option<&OsStr>) -> Result<(), String> {
        let name = long(definition);
        let counts = definition.get_num_args().unwrap_or_default();
        if !counts.takes_values() {
            return self.switch(definition, value);
        }
        let value = value.map(OsStr::to_owned).or_else(|| self.next_value(definition));
        if value.is_none() && counts.min_values() > 0 {
            self.flush();
            self.output.args.push(format!("--{name}").into());
            self.output.args.extend(self.input.drain(..));
            return Ok(());
        }
        self.add(definition, value)?;
        while counts.max_values() > 1
            && let Some(value) = self.input.pop_front_if(|it| !it.as_bytes().starts_with(b"-"))
        {
            self.add(definition, Some(value))?;
        }
        Ok(())
    }

    /// Adds a flag that has no value.
    fn switch(&mut self, definition: &'a Arg, value: Option<&OsStr>) -> Result<(), String> {
        let name = long(definition);
        if self.is_argparse {
            return self.add(definition, value.map(OsStr::to_owned));
        }
        let is_one_of =
            |word: &OsStr, words: &[&str]| words.iter().any(|it| word.eq_ignore_ascii_case(it));
        let is_false = |word: &OsStr| is_one_of(word, &["false", "no", "off", "0"]);
        let value = value.map(OsStr::to_owned);
        self.add(definition, None)?;
        match value.or_else(|| self.input.pop_front_if(|word| is_false(word))) {
            Some(value) if is_false(&value) && DESTRUCTIVE_FLAGS.contains(&name) => {
                return Err(format!(
                    "--{name} takes no value, so '{}' would not turn it off. Omit the flag.",
                    value.display()
                ));
            }
            Some(value) => {
                self.note_stray_word(&value);
                self.warn(format!(
                    "--{name} takes no value. It applies, and its value is ignored."
                ));
            }
            None => {}
        }
        Ok(())
    }

    /// Removes the next argument if it is a value, such as `orders` or `-1`. If it is a flag, the
    /// value is missing: a variable of a script may be empty.
    fn next_value(&mut self, definition: &Arg) -> Option<OsString> {
        let next = self.input.front()?;
        let is_optional = definition.get_num_args().is_some_and(|it| it.min_values() == 0);
        let is_value = match next.as_bytes() {
            _ if self.find_flag(split_value(next).0).is_some() => false,
            [b'-', b'-', ..] => definition.is_allow_hyphen_values_set(),
            [b'-', ..] => !is_optional,
            _ => true,
        };
        self.input.pop_front_if(|_| is_value)
    }

    fn add(&mut self, definition: &'a Arg, value: Option<OsString>) -> Result<(), String> {
        let name = long(definition);
        let is_list = definition.get_value_delimiter().is_some();
        let value = value.map(|value| match value.to_str() {
            Some(list) if is_list => tidy_list(list).into(),
            _ => value,
        });
        let is_repeatable =
            matches!(definition.get_action(), ArgAction::Append) && !(is_list && self.is_argparse);
        let is_same = |flag: &Flag| flag.definition.get_id() == definition.get_id();
        match self.flags.iter().position(is_same).filter(|_| !is_repeatable) {
            None => self.flags.push(Flag { definition, value }),
            Some(index) if self.flags[index].value == value => {}
            Some(index) if self.is_argparse => {
                self.flags[index].value = value;
                self.warn(format!("--{name} is given more than once. The last value applies."));
            }
            Some(_) if FIRST_VALUE_FLAGS.contains(&name) => {
                self.warn(format!("--{name} is given more than once. The first value applies."));
            }
            Some(_) => {
                return Err(format!(
                    "--{name} is given more than once, with different values. It takes only one."
                ));
            }
        }
        Ok(())
    }

    fn ignore(&mut self, word: &OsStr) {
        self.note_stray_word(word);
        let meant = self.command.get_arguments().map(long).find(|it| word == *it && !it.is_empty());
        let advice = meant.map_or_default(|flag| format!(" Did you mean --{flag}?"));
        let word = self.describe(word);
        self.warn(format!("Ignoring {word}: it is no flag, and no value of a flag.{advice}"));
    }

    /// Stores a word that belongs to no flag, unless it is empty or confirms the flag before it.
    fn note_stray_word(&mut self, word: &OsStr) {
        let text = word.to_string_lossy().trim().to_lowercase();
        let switch = self.flags.last().filter(|flag| flag.value.is_none());
        let switch = switch.map(|flag| long(flag.definition));
        // Word processors replace hyphens by dashes.
        let name = text.trim_start_matches(['-', '–', '—', '−']).split('=').next();
        let is_flag_name =
            name != switch && self.command.get_arguments().any(|flag| flag.get_long() == name);
        let is_harmless = match switch {
            _ if text.is_empty() => true,
            // The name of the cluster, but not a principal.
            Some("cluster") => !is_flag_name && !text.contains(':'),
            Some(_) => text == "true" || text == "yes",
            None => false,
        };
        if !is_harmless {
            self.stray_words.push(StrayWord { description: self.describe(word), is_flag_name });
        }
    }

    /// Refuses a stray word if the call may destroy more or permit more without it.
    fn check_stray_words(&self) -> Result<(), String> {
        let has = |name: &str| self.flags.iter().any(|flag| long(flag.definition) == name);
        let is_destructive = DESTRUCTIVE_ACTIONS.into_iter().any(has);
        let is_refused = |word: &&StrayWord| is_destructive || word.is_flag_name && has("add");
        let Some(word) = self.stray_words.iter().find(is_refused) else { return Ok(()) };
        let advice = if word.is_flag_name {
            "A flag starts with two hyphens."
        } else {
            "Write its flag before it, or put a value with spaces in quotation marks."
        };
        Err(format!(
            "Nothing is changed, because {} is no flag, and no value of a flag. {advice}",
            word.description
        ))
    }

    /// Returns a word and the flag before it, for a message.
    fn describe(&self, word: &OsStr) -> String {
        let shown = if self.has_secret {
            "a word".to_owned()
        } else {
            format!("'{}'", word.to_string_lossy().escape_debug())
        };
        let place = self.flags.last().map(|flag| format!(" after --{}", long(flag.definition)));
        shown + &place.unwrap_or_default()
    }

    fn warn(&mut self, warning: String) {
        if !self.output.warnings.contains(&warning) {
            self.output.warnings.push(warning);
        }
    }

    fn flush(&mut self) {
        for Flag { definition, value } in self.flags.drain(..) {
            let mut arg = OsString::from(format!("--{}", long(definition)));
            if let Some(value) = value {
                arg.push("=");
                arg.push(value);
            }
            self.output.args.push(arg);
        }
    }
}

fn long(flag: &Arg) -> &str {
    flag.get_long().unwrap_or_default()
}

/// Splits `--name=value`.
fn split_value(arg: &OsStr) -> (&OsStr, Option<&OsStr>) {
    let mut parts = arg.as_bytes().splitn(2, |byte| *byte == b'=').map(OsStr::from_bytes);
    (parts.next().unwrap_or_default(), parts.next())
}

/// Returns the item with this name, or else the only one whose name starts with it.
fn by_prefix<'a, T: Copy>(items: impl Iterator<Item = (&'a str, T)>, name: &str) -> Option<T> {
    let found: Vec<_> = items.filter(|(it, _)| !name.is_empty() && it.starts_with(name)).collect();
    let exact = found.iter().find(|(it, _)| *it == name);
    exact.or(found.first().filter(|_| found.len() == 1)).map(|(_, item)| *item)
}

#[cfg(test)]
mod tests;
