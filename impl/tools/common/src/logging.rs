//! The log of a node on standard error: its levels and its format.
//!
//! Commands that run a node call [`Logging::prepare`] first. From then on, all output of the
//! process to standard error has the log's format. This includes output before the log starts:
//! configuration errors, panics, and the error that ends the command.
//!
//! Messages contain text of clients. It is escaped here, so that it cannot add or change lines.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::collections::HashMap;
use std::fmt::{self, Debug, Write as _};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, IsTerminal as _, Write as _};
use std::panic;
use std::str::FromStr;
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use kraftig_host::sync::lock;
use kraftig_server::loggers;
use kraftig_spec::types::NodeId;
use rustix::fs::fstat;
use serde_json::json;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields, MakeWriter};
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;

/// Flags of every command that runs a node.
#[derive(Args)]
pub struct Logging {
    /// Log levels: off, error, warn, info, debug or trace, or levels for parts of the program:
    /// `info,kraftig_server.net=debug` [default: the variable `RUST_LOG`, or info; for dev, warn]
    #[arg(long, value_name = "LEVELS")]
    log_level: Option<Levels>,
    /// The format of log lines
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t)]
    log_format: Format,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
enum Format {
    #[default]
    Text,
    /// One JSON object per line
    Json,
}

/// Levels of loggers.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Levels(Vec<(String, String)>);

impl FromStr for Levels {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        entries(text).map(level).collect::<Result<_, _>>().map(Self)
    }
}

fn entries(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

/// Parses `debug`, `kraftig_server::net=debug`, or a logger without a level, which enables all of
/// its messages.
fn level(entry: &str) -> Result<(String, String), String> {
    let known = |name: &str| match name.trim().to_ascii_uppercase().as_str() {
        "OFF" => Some("FATAL".to_owned()),
        name => loggers::is_level(name).then(|| name.to_owned()),
    };
    let (logger, level) = match (entry.split_once('='), known(entry)) {
        (Some((logger, level)), _) => {
            let wrong =
                || format!("{level} is no level: write off, error, warn, info, debug or trace");
            (logger, known(level).ok_or_else(wrong)?)
        }
        (None, Some(level)) => (loggers::ROOT, level),
        (None, None) => (entry, "TRACE".to_owned()),
    };
    let logger = logger.trim().replace("::", ".");
    if !loggers::exists(&logger) {
        let all: Vec<_> = loggers::all().map(|(name, _)| name).collect();
        return Err(format!(
            "{logger} is neither a level nor a logger; loggers are {}",
            all.join(", ")
        ));
    }
    Ok((logger, level))
}

/// The format of everything that this process writes to standard error.
#[derive(Clone, Copy, Debug, Default)]
struct Form {
    format: Format,
    /// Whether standard error is the systemd journal, which reads the priority at the beginning of
    /// each line (sd-daemon(3)).
    is_journal: bool,
}

/// Not set in commands that run no node: they write plain text.
static FORM: OnceLock<Form> = OnceLock::new();
static NODE: OnceLock<NodeId> = OnceLock::new();

/// Returns whether this process writes JSON.
pub fn is_json() -> bool {
    FORM.get().is_some_and(|form| form.format == Format::Json)
}

/// Returns whether the command line requests JSON. Works for invalid command lines, too.
pub fn wants_json(args: &[String]) -> bool {
    let pairs = args.windows(2).any(|pair| pair == ["--log-format", "json"]);
    pairs || args.iter().any(|arg| arg == "--log-format=json")
}

/// Sets the format of standard error for the whole process.
pub fn prepare(is_json: bool) {
    let format = if is_json { Format::Json } else { Format::Text };
    FORM.get_or_init(|| Form { format, is_journal: is_journal() });
    panic::set_hook(Box::new(|panic| {
        let backtrace = Backtrace::capture();
        let is_captured = backtrace.status() == BacktraceStatus::Captured;
        let backtrace = if is_captured { format!("\n{backtrace}") } else { String::new() };
        let thread = std::thread::current();
        let thread = thread.name().unwrap_or("<unnamed>");
        write(Level::ERROR, &format!("thread '{thread}' {panic}{backtrace}"));
    }));
}

/// Returns whether `JOURNAL_STREAM` contains the device and the inode of standard error.
fn is_journal() -> bool {
    let stream = std::env::var("JOURNAL_STREAM").unwrap_or_default();
    fstat(io::stderr()).is_ok_and(|stat| stream == format!("{}:{}", stat.st_dev, stat.st_ino))
}

/// Writes a message to standard error, regardless of the log levels.
pub fn write(level: Level, message: &str) {
    let form = FORM.get().copied().unwrap_or_default();
    let text = match form.format {
        Format::Text if NODE.get().is_some() => indented(message),
        Format::Text if io::stderr().is_terminal() => for_terminal(message),
        // Programs expect the text of Kafka's tools.
        Format::Text => message.to_owned(),
        Format::Json => {
            let mut time = String::new();
            // Writing to a String cannot fail.
            let _ = SystemTime.format_time(&mut Writer::new(&mut time));
            let mut line = json!({
                "timestamp": time,
                "level": level.as_str(),
                "message": message,
                "target": "kraftig",
            });
            if let Some(node) = NODE.get() {
                line["node"] = node.0.into();
            }
            escaped(&line.to_string())
        }
    };
    let text = if form.is_journal { with_priority(level, &text) } else { text };
    // There is no other channel to report this error.
    let _ = writeln!(io::stderr(), "{text}");
}

/// Writes the warning of a tool.
pub fn warn(text: &str) {
    write(Level::WARN, &format!("Warning: {text}"));
}

/// Escapes the characters that end a line, control a terminal or reorder text. The escapes are
/// those of JSON, so a JSON text keeps its meaning.
pub fn escaped(text: &str) -> String {
    let mut line = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' => line.push_str("\\n"),
            '\r' => line.push_str("\\r"),
            '\t' => line.push_str("\\t"),
            '\0'..='\u{1f}'
            | '\u{7f}'..='\u{9f}'
            | '\u{2028}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}' => {
                // Writing to a String cannot fail.
                let _ = write!(line, "\\u{:04x}", u32::from(character));
            }
            _ => line.push(character),
        }
    }
    line
}

/// Escapes the output of a tool, except its line breaks and tabs. It contains names that other
/// clients have chosen, which must not control the terminal.
pub fn for_terminal(text: &str) -> String {
    let line = |line: &str| line.split('\t').map(escaped).collect::<Vec<_>>().join("\t");
    text.split('\n').map(line).collect::<Vec<_>>().join("\n")
}

/// Escapes a message of several lines, such as a panic. All lines but the first are indented, so
/// that none looks like an event.
fn indented(message: &str) -> String {
    let lines = message.split('\n').enumerate().map(|(index, line)| {
        let indentation = if index == 0 || line.starts_with(' ') { "" } else { "  " };
        format!("{indentation}{}", escaped(line))
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Adds the journal's priority to each line of a text.
fn with_priority(level: Level, text: &str) -> String {
    let priority = match level {
        Level::ERROR => 3,
        Level::WARN => 4,
        Level::INFO => 6,
        Level::DEBUG | Level::TRACE => 7,
    };
    let lines = text.lines().map(|line| format!("<{priority}>{line}"));
    lines.collect::<Vec<_>>().join("\n")
}

impl Logging {
    /// Sets the output format. Call it before anything that may fail.
    pub fn prepare(&self) {
        prepare(self.log_format == Format::Json);
    }

    /// Starts the log of this node. `by_default` applies if neither the flag nor `RUST_LOG` is set.
    pub fn start(&self, by_default: &str, node: NodeId) {
        let node = *NODE.get_or_init(|| node);
        let mut ignored = Vec::new();
        if let Some(Levels(levels)) = &self.log_level {
            set(levels);
        } else {
            let variable = std::env::var("RUST_LOG").unwrap_or_default();
            let text = if variable.trim().is_empty() { by_default } else { &variable };
            // The variable may contain entries for other programs.
            for entry in entries(text) {
                match level(entry) {
                    Ok(level) => set(&[level]),
                    Err(why) => ignored.push(why),
                }
            }
        }
        let lines = lines(FORM.get().copied().unwrap_or_default(), node, io::stderr);
        tracing_subscriber::registry().with(Enabled).with(Repeats::default()).with(lines).init();
        for why in ignored {
            tracing::warn!(target: "kraftig::logging", "a log level is ignored: {why}");
        }
    }
}

/// Returns the layer that writes a line for each event.
fn lines<S, W>(form: Form, node: NodeId, writer: W) -> Box<dyn Layer<S> + Send + Sync>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    // Log lines that cannot be written are dropped: the node continues without a reader of its log.
    let lines = tracing_subscriber::fmt::layer().with_writer(writer).log_internal_errors(false);
    match form.format {
        Format::Text => {
            let lines = lines.with_timer(TimeAndNode(node));
            lines.map_event_format(|format| OneLine(format, form)).boxed()
        }
        Format::Json => {
            let lines = lines.json().flatten_event(true);
            lines.map_event_format(|format| OneLine(JsonOfNode(format, node), form)).boxed()
        }
    }
}

/// Adds the node id after the time, because the logs of several nodes may be merged.
struct TimeAndNode(NodeId);

impl FormatTime for TimeAndNode {
    fn format_time(&self, line: &mut Writer<'_>) -> fmt::Result {
        SystemTime.format_time(line)?;
        write!(line, " node {}", self.0)
    }
}

/// Writes an event as one escaped line, with its priority for the journal.
struct OneLine<F>(F, Form);

impl<S, N, F> FormatEvent<S, N> for OneLine<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut out: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = String::new();
        self.0.format_event(context, Writer::new(&mut line), event)?;
        let mut line = escaped(line.strip_suffix('\n').unwrap_or(&line));
        if self.1.is_journal {
            line = with_priority(*event.metadata().level(), &line);
        }
        writeln!(out, "{line}")
    }
}

/// Adds the node id as the last field of a JSON object.
struct JsonOfNode<F>(F, NodeId);

impl<S, N, F> FormatEvent<S, N> for JsonOfNode<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut out: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let mut line = String::new();
        self.0.format_event(context, Writer::new(&mut line), event)?;
        let object = line.trim_end().strip_suffix('}').ok_or(fmt::Error)?;
        writeln!(out, "{object},\"node\":{}}}", self.1)
    }
}

fn set(levels: &[(String, String)]) {
    for (logger, level) in levels {
        loggers::set(logger, Some(level));
    }
}

/// Filters events by the current levels of the node's loggers.
struct Enabled;

impl<S: Subscriber> Layer<S> for Enabled {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if loggers::is_enabled(metadata) { Interest::always() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        loggers::is_enabled(metadata)
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(loggers::max_level())
    }
}

/// Suppresses lines that were repeated [`MAX_REPEATS`] times within [`REPEAT_PERIOD`], because
/// failing operations are retried. Debug messages are never suppressed.
#[derive(Default)]
struct Repeats(Mutex<HashMap<u64, (Instant, u32)>>);

const MAX_REPEATS: u32 = 3;
const REPEAT_PERIOD: Duration = Duration::from_secs(10);
/// Maximum number of remembered lines.
const MAX_LINES: usize = 1024;

impl Repeats {
    /// Counts a line. Returns whether to write it.
    fn count(&self, line: u64, now: Instant) -> bool {
        let mut seen = lock(&self.0);
        if seen.len() >= MAX_LINES {
            seen.retain(|_, (since, _)| now.duration_since(*since) < REPEAT_PERIOD);
        }
        if seen.len() >= MAX_LINES {
            seen.clear();
        }
        let (since, count) = seen.entry(line).or_insert((now, 0));
        if now.duration_since(*since) >= REPEAT_PERIOD {
            (*since, *count) = (now, 0);
        }
        *count += 1;
        *count <= MAX_REPEATS
    }
}

impl<S: Subscriber> Layer<S> for Repeats {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        if *event.metadata().level() > Level::INFO {
            return true;
        }
        let mut line = Hashed(DefaultHasher::new());
        event.metadata().callsite().hash(&mut line.0);
        event.record(&mut line);
        self.count(line.0.finish(), Instant::now())
    }
}

/// Computes the hash of an event's text without formatting it into a buffer.
struct Hashed(DefaultHasher);

impl fmt::Write for Hashed {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.write(text.as_bytes());
        Ok(())
    }
}

impl Visit for Hashed {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        // Hashing cannot fail.
        let _ = write!(self, "{}={value:?} ", field.name());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_read_as_people_write_them() {
        let read = |text: &str| {
            text.parse::<Levels>().map(|Levels(levels)| {
                levels.iter().map(|(logger, level)| format!("{logger} {level}")).collect::<Vec<_>>()
            })
        };
        assert_eq!(read("info").unwrap(), ["root INFO"]);
        assert_eq!(
            read(" Warn, kraftig_server::net=debug,kraftig_server.quorum,").unwrap(),
            ["root WARN", "kraftig_server.net DEBUG", "kraftig_server.quorum TRACE"]
        );
        assert_eq!(read("off").unwrap(), ["root FATAL"]);
        assert!(read("kraftig_server=loud").unwrap_err().contains("loud is no level"));
        assert!(read("info,hyper=debug").unwrap_err().contains("kraftig_server.net"));
    }

    const FORGED: &str = "Zoë\nINFO a\r\u{1b}[2K\u{b}\u{85}\u{2028}\u{2029}\u{202e}\0\n";

    /// Returns the log of one event with [`FORGED`] in its message and in a field.
    fn logged(form: Form) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lines = lines(form, NodeId(1), file.reopen().unwrap());
        let subscriber = tracing_subscriber::registry().with(lines);
        tracing::subscriber::with_default(subscriber, || {
            tracing::info!(client = %FORGED, "{FORGED}");
        });
        std::fs::read_to_string(file.path()).unwrap()
    }

    #[test]
    fn text_of_clients_stays_in_its_line() {
        for format in [Format::Text, Format::Json] {
            for is_journal in [false, true] {
                let log = logged(Form { format, is_journal });
                let line = log.strip_suffix('\n').unwrap();
                assert!(line.chars().all(|c| matches!(c, ' '..='~' | 'ë')), "{line:?}");
                assert!(line.contains(r"Zoë\nINFO a\r"), "{line}");
                assert_eq!(line.starts_with("<6>"), is_journal);
            }
        }
        let log = logged(Form { format: Format::Json, is_journal: false });
        let object: serde_json::Value = serde_json::from_str(&log).unwrap();
        assert_eq!(object["message"], FORGED);
    }

    #[test]
    fn messages_of_several_lines_are_indented() {
        assert_eq!(indented("rule\n  do:   this"), "rule\n  do:   this");
        assert_eq!(indented("panicked:\nINFO a\rb"), "panicked:\n  INFO a\\rb");
    }

    #[test]
    fn names_cannot_control_a_terminal() {
        assert_eq!(for_terminal("\nZoë\t\u{1b}[2K\r\n"), "\nZoë\t\\u001b[2K\\r\n");
    }

    #[test]
    fn repeated_lines_are_limited() {
        let (repeats, start) = (Repeats::default(), Instant::now());
        let written = |line, from: Duration| {
            let times = (0..100).map(|tick| start + from + tick * REPEAT_PERIOD / 100);
            times.filter(|now| repeats.count(line, *now)).count()
        };
        assert_eq!(written(1, Duration::ZERO), MAX_REPEATS as usize);
        assert_eq!(written(2, Duration::ZERO), MAX_REPEATS as usize, "another line");
        assert_eq!(written(1, REPEAT_PERIOD), MAX_REPEATS as usize, "later");
        for line in 0..10 * MAX_LINES as u64 {
            repeats.count(line, start);
        }
        assert!(repeats.0.lock().unwrap().len() <= MAX_LINES);
    }
}
