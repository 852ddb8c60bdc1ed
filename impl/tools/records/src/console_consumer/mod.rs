//! `kraftig console-consumer`: the flags and the output of `kafka-console-consumer.sh`.

mod consume;
mod last;
mod lookup;
mod reader;
mod since;
mod stored;

use std::process::ExitCode;
use std::str::FromStr;

use clap::{Args, value_parser};
use kraftig_client::{Properties, Source, Start};
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::Str;

use crate::consuming::{self, Undecided};
use crate::printing::flags::ConsoleFlags;
use crate::printing::printer::SkipFlag;
use crate::records::{Connection, block_on, merge};
pub use consume::Consume;
use lookup::{First, Lookup, unknown_topic};
use stored::Stored;

const EXAMPLES: &str = "\
Examples:
  kraftig console-consumer --bootstrap-server localhost:9092 --topic orders --from-beginning
  kraftig console-consumer --bootstrap-server localhost:9092 --topic orders --last 10
  kraftig console-consumer --bootstrap-server localhost:9092 --topic orders --group readers --max-messages 10
  kraftig console-consumer --bootstrap-server localhost:9092 --topic orders --partition 0 --offset 42
  kraftig console-consumer --bootstrap-server localhost:9092 --topic orders --formatter-property print.key=true
  kraftig console-consumer --bootstrap-server localhost:9092 --topic orders --command-property auto.offset.reset=by_duration:PT1H
  kraftig console-consumer --bootstrap-server localhost:9092 --topic __consumer_offsets --formatter OffsetsMessageFormatter

Properties of the format: print.timestamp, print.partition, print.offset, print.epoch, print.headers, print.key, print.value, key.separator,
line.separator, headers.separator, null.literal, key.deserializer, value.deserializer, headers.deserializer";

/// Maximum value of `--last`. The offsets of that many records of each partition are in memory.
const MAX_LAST: i64 = 1_000_000;

/// Print the records of topics (kafka-console-consumer.sh)
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
pub struct ConsoleConsumer {
    #[command(flatten)]
    connection: Connection,
    /// The topic
    #[arg(
        long,
        value_name = "NAME",
        required_unless_present = "include",
        conflicts_with = "include"
    )]
    topic: Option<String>,
    /// A regular expression for the names of the topics
    #[arg(long, value_name = "REGEX")]
    include: Option<String>,
    /// The only partition to read. Without --offset or --from-beginning, new records are read
    #[arg(long, value_name = "INDEX", requires = "topic", conflicts_with = "group")]
    partition: Option<i32>,
    /// The first offset to read: earliest, latest or a number
    #[arg(
        long,
        value_name = "OFFSET",
        requires = "partition",
        conflicts_with = "from_beginning",
        allow_hyphen_values = true
    )]
    offset: Option<Offset>,
    /// Start with the first record, unless the group has committed offsets
    #[arg(long)]
    from_beginning: bool,
    /// Print this number of the newest records, and exit. Partitions are merged by timestamp
    #[arg(
        long,
        value_name = "COUNT",
        value_parser = value_parser!(u32).range(1..=MAX_LAST),
        conflicts_with_all = ["include", "offset", "from_beginning", "group", "max_messages"]
    )]
    last: Option<u32>,
    /// The consumer group. It continues at its committed offsets
    #[arg(long, value_name = "ID")]
    group: Option<String>,
    /// Exit after this number of records
    #[arg(long, value_name = "COUNT", allow_hyphen_values = true)]
    max_messages: Option<i32>,
    /// Exit if no record arrives for this time. The status is 1 unless all partitions are read to
    /// their end
    #[arg(long, value_name = "MS", allow_hyphen_values = true)]
    timeout_ms: Option<i64>,
    /// Continue if a record cannot be printed
    #[arg(long)]
    skip_message_on_error: bool,
    /// `read_committed` omits the records of open and aborted transactions [default:
    /// `read_uncommitted`]
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,
    #[command(flatten)]
    console: ConsoleFlags,
}

/// The value of --offset.
#[derive(Clone, Copy, Debug)]
struct Offset(Start);

impl FromStr for Offset {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = || text.parse::<i64>().ok().filter(|offset| *offset >= 0);
        let start = match text.to_ascii_lowercase().as_str() {
            "earliest" => Some(Start::Earliest),
            "latest" => Some(Start::Latest),
            _ => number().map(Start::At),
        };
        start.map(Self).ok_or_else(|| {
            format!("The provided offset value '{text}' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long.")
        })
    }
}

impl ConsoleConsumer {
    /// Runs the tool.
    pub fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        self.console.warn_of_old_flags("--consumer.config", out);
        let skip = SkipFlag { name: "--skip-message-on-error", is_set: self.skip_message_on_error };
        let mut printer = self.console.printer(self.max_messages, self.timeout_ms, skip)?;
        let properties = self.consumer_properties()?;
        let undecided = Undecided::default();
        let result = block_on(async {
            if let Some(count) = self.last {
                let stored = Stored::new(
                    &self.connection,
                    properties.clone(),
                    printer.timeout,
                    "--timeout-ms",
                );
                let topic = self.topic.as_deref().unwrap_or_default();
                let (client, selection) =
                    (stored.client()?, stored.selection(self.partition, First::Earliest));
                let Some(mut lookup) = Box::pin(Lookup::begin(&client, topic, selection)).await?
                else {
                    return fail(Box::pin(unknown_topic(&client, topic)).await);
                };
                let logs = lookup.all().await?;
                Box::pin(stored.print_last(&logs, count as usize, &mut printer)).await?;
                return lookup.check().map(|()| ExitCode::SUCCESS);
            }
            let source = self.source(&undecided)?;
            let mut consumer = consuming::open(&self.connection, &properties, source)?;
            let result =
                reader::print(&mut consumer, reader::FirstTimes::new(), &mut printer).await;
            consuming::close(consumer, result).await
        });
        self.console.print_end(&printer, out);
        result.and_then(|status| undecided.check().map(|()| status))
    }

    fn consumer_properties(&self) -> Result<Properties, Failure> {
        let mut properties = self.console.properties(&self.connection, self.group.as_deref())?;
        if self.partition.is_some() && self.last.is_none() && properties.contains_key("group.id") {
            return fail("A group assigns the partitions: omit --partition, or group.id.");
        }
        if self.from_beginning {
            let reset = properties.insert("auto.offset.reset".to_owned(), "earliest".to_owned());
            if let Some(reset) = reset.filter(|reset| reset != "earliest") {
                return fail(format!(
                    "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', please remove one option"
                ));
            }
        }
        if let Some(Offset(Start::Earliest)) = self.offset {
            // The oldest records may be deleted before they are fetched.
            merge(&mut properties, "auto.offset.reset", None::<String>, "earliest");
        }
        merge(&mut properties, "client.id", None::<String>, "console-consumer");
        let isolation_level = self.isolation_level.clone();
        merge(&mut properties, "isolation.level", isolation_level, "read_uncommitted");
        Ok(properties)
    }

    fn source(&self, undecided: &Undecided) -> Result<Source, Failure> {
        let topic = Str::from(self.topic.as_deref().unwrap_or_default());
        if let Some(include) = &self.include {
            return undecided.source(include);
        }
        let Some(partition) = self.partition else { return Ok(Source::Topics(vec![topic])) };
        let start = match self.offset {
            Some(Offset(start)) => start,
            None if self.from_beginning => Start::Earliest,
            None => Start::Latest,
        };
        Ok(Source::Partitions(vec![((topic, partition), start)]))
    }
}
