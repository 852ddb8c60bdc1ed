//! `kraftig consume`: short flags for the console consumer.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, value_parser};
use kraftig_client::{Properties, Source, Start};
use kraftig_tools_common::logging::warn;
use kraftig_tools_common::output::{Failure, fail};
use tokio::time::sleep;

use super::lookup::{First, Lookup, names, unknown_topic};
use super::since::Since;
use super::stored::{Ranges, Stored};
use super::{MAX_LAST, reader};
use crate::consuming;
use crate::format_properties::separator;
use crate::printing::printer::Printer;
use crate::records::{Connection, block_on, client_options, merge};

const EXAMPLES: &str = "\
Examples:
  kraftig consume orders
  kraftig consume orders --last 3 -K :
  kraftig consume orders --since 10m --json
  kraftig consume orders --since 2026-01-31T08:00+01:00 --count 20 --committed
  kraftig consume orders --partition 2 --offset 4711 --count 1
  kraftig consume orders --last 0 --follow";

/// Interval at which `--follow` looks for a topic that does not exist yet.
const TOPIC_INTERVAL: Duration = Duration::from_millis(200);

/// Print the records of a topic, and exit
///
/// Partitions are merged by timestamp. The command creates no topic, joins no group and commits no
/// offset. console-consumer has more flags.
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
pub struct Consume {
    /// The topic
    topic: String,
    /// Print only this number of the newest records
    #[arg(long, value_name = "COUNT", value_parser = value_parser!(u32).range(0..=MAX_LAST))]
    last: Option<u32>,
    /// Start each partition at its first record of at most this age (30s, 10m, 1h30m, 7d), or from
    /// this date on (2026-01-31, 2026-01-31T08:00Z, or a timestamp of --json). Without a time
    /// zone, that is UTC
    #[arg(long, value_name = "AGE|DATE")]
    since: Option<Since>,
    /// Start each partition at this offset
    #[arg(short, long, value_parser = offset, conflicts_with = "since", allow_negative_numbers = true)]
    offset: Option<i64>,
    /// Exit after this number of records
    #[arg(short = 'n', long, value_parser = value_parser!(u64).range(1..), conflicts_with = "last")]
    count: Option<u64>,
    /// Omit aborted transactions, and stop each partition at its first open one
    #[arg(long)]
    committed: bool,
    /// Continue with new records, until Ctrl-C. Waits for a topic that does not exist yet
    #[arg(short, long)]
    follow: bool,
    /// The only partition to read
    #[arg(short, long, value_name = "INDEX", value_parser = value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Print the key and this text before each value. \t is a tab
    #[arg(short = 'K', long, value_name = "TEXT", value_parser = separator)]
    key_separator: Option<String>,
    /// Print the headers at the start of each line
    #[arg(short = 'H', long)]
    headers: bool,
    /// Print all fields of each record as a JSON object, which produce --json reads
    #[arg(long, conflicts_with_all = ["key_separator", "headers"])]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

impl Consume {
    /// Runs the command.
    pub fn run(self) -> Result<ExitCode, Failure> {
        let mut format = Properties::new();
        if let Some(separator) = &self.key_separator {
            format.insert("print.key".to_owned(), "true".to_owned());
            format.insert("key.separator".to_owned(), separator.clone());
        }
        if self.headers {
            format.insert("print.headers".to_owned(), "true".to_owned());
        }
        let mut printer = Printer::with_default_formatter(&format, self.json, self.count)?;
        block_on(Box::pin(self.print(&mut printer)))
    }

    async fn print(&self, printer: &mut Printer) -> Result<ExitCode, Failure> {
        let properties = self.properties()?;
        let timeout =
            if self.follow { Duration::MAX } else { client_options(&properties)?.timeout };
        let stored = Stored::new(&self.connection, properties, timeout, "default.api.timeout.ms");
        let first = self.first();
        let (mut lookup, is_new_topic) = self.look_up(&stored, first).await?;
        // All records of such a topic were written after the start of the command.
        let last = self.last.filter(|_| !is_new_topic);
        // The position at which the consumer of new records can begin a partition by itself.
        let late_start = match (last, first) {
            _ if !self.follow => None,
            (Some(0), _) => Some(Start::Latest),
            (None, First::Earliest | First::Time(_)) => Some(Start::Earliest),
            (None, First::Offset(offset)) => Some(Start::At(offset)),
            _ => None,
        };

        let mut finished = Ranges::new();
        loop {
            let needs_all = last.is_some() && late_start.is_none();
            let logs = if needs_all { lookup.all().await? } else { lookup.next().await? };
            lookup.warn_of_pending("Reading the other partitions first.");
            let wants_more = match last {
                Some(count) => stored.print_last(&logs, count as usize, printer).await?,
                None => stored.print_all(&logs, printer).await?,
            };
            if !wants_more {
                return lookup.check().map(|()| ExitCode::SUCCESS);
            }
            finished.extend(logs);
            if lookup.pending.is_empty() || late_start.is_some() {
                break;
            }
        }
        lookup.check()?;
        if !self.follow {
            if !lookup.hidden_from.is_empty() {
                let names = names(lookup.hidden_from.keys());
                warn(&format!("An open transaction hides the last records of {names}."));
            }
            return Ok(ExitCode::SUCCESS);
        }

        let ends = finished.into_iter().map(|(partition, log)| (partition, Start::At(log.end)));
        let others = lookup.pending.iter().filter_map(|it| Some((it.clone(), late_start?)));
        let mut consumer = stored.consumer(Source::Partitions(ends.chain(others).collect()))?;
        let time = self.since.map(|since| since.time_ms);
        let times = lookup.pending.iter().filter_map(|it| Some((it.clone(), time?))).collect();
        drop(lookup);
        let result = reader::print(&mut consumer, times, printer).await;
        consuming::close(consumer, result).await
    }

    fn properties(&self) -> Result<Properties, Failure> {
        let mut properties = self.connection.properties(None, &[]).map_err(|Failure(why)| {
            // In kcat, -c is the number of records.
            let is_number = self.connection.file().is_some_and(|it| it.parse::<u64>().is_ok());
            Failure(why + if is_number { " For a number of records, use --count." } else { "" })
        })?;
        merge(&mut properties, "client.id", None::<String>, "console-consumer");
        let level = self.committed.then_some("read_committed");
        merge(&mut properties, "isolation.level", level, "read_uncommitted");
        Ok(properties)
    }

    fn first(&self) -> First {
        if self.since.is_some_and(|since| since.lacks_zone) {
            warn("--since has no time zone, so it is read as UTC. Add Z, or one such as +01:00.");
        }
        let time = self.since.map(|since| First::Time(since.time_ms.max(0)));
        time.or(self.offset.map(First::Offset)).unwrap_or(First::Earliest)
    }

    /// Also returns whether the topic was created meanwhile.
    async fn look_up(&self, stored: &Stored<'_>, first: First) -> Result<(Lookup, bool), Failure> {
        let (client, selection) = (stored.client()?, stored.selection(self.partition, first));
        let mut has_waited = false;
        loop {
            if let Some(lookup) = Lookup::begin(&client, &self.topic, selection).await? {
                return Ok((lookup, has_waited));
            }
            if !std::mem::replace(&mut has_waited, true) {
                let message = unknown_topic(&client, &self.topic).await;
                if !self.follow {
                    return fail(message);
                }
                warn(&format!("{}. Waiting.", message.trim_end_matches('.')));
            }
            sleep(TOPIC_INTERVAL).await;
        }
    }
}

fn offset(text: &str) -> Result<i64, &'static str> {
    text.parse().ok().filter(|offset| *offset >= 0).ok_or(
        "write a number from 0. Without this flag, consume starts at the beginning. --last N \
         counts from the end, and --since takes a time",
    )
}
