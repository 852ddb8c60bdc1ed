//! `kraftig replica-verification`: the flags and the output of `kafka-replica-verification.sh`, and
//! a mode that compares whole logs.
//!
//! | module | content |
//! |---|---|
//! | `follow` | Kafka's mode: compares new batches until it is interrupted |
//! | `once` | `--once`: reads the replicas of each partition, and passes them to the next three |
//! | `bounds` | which offsets are compared, and which log start offsets are differences |
//! | `batches` | compares logs that are not compacted |
//! | `keys` | compares compacted logs |
//! | `report`, `printing` | the findings of a partition; their text and JSON |
//! | `cluster`, `replica`, `page` | requests; reads of one replica; the batches of a response |

mod batches;
mod bounds;
mod cluster;
mod follow;
mod keys;
mod once;
mod page;
mod printing;
mod replica;
mod report;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, value_parser};
use kraftig_client::{Bootstrap, Client, HostPort, Options};
use kraftig_tools_common::client::{address, block_on, client};
use kraftig_tools_common::filter::TopicFilter;
use kraftig_tools_common::output::{Failure, Output, fail};

const EXAMPLES: &str = "\
Examples:
  kraftig replica-verification --bootstrap-server localhost:9092 --once
  kraftig replica-verification --bootstrap-server localhost:9092 --once --topics-include orders --json
  kraftig replica-verification --broker-list localhost:9092 --time -2 --report-interval-ms 5000";

/// Compare the replicas of partitions (kafka-replica-verification.sh)
///
/// Like Kafka's tool, it compares new batches until it is interrupted, and reports its lag.
///
/// With --once it compares the whole logs, also compacted ones, and exits. The status is 0 if all
/// replicas are equal, and 1 if some differ or cannot be read.
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
pub struct ReplicaVerification {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, required_unless_present = "broker_list")]
    bootstrap_server: Vec<HostPort>,
    /// The name of --bootstrap-server in Kafka's tool
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, conflicts_with = "bootstrap_server")]
    broker_list: Vec<HostPort>,
    /// A client's properties file, for example with security.protocol or default.api.timeout.ms
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// The names of topics with commas between them, or a regular expression [default: all topics]
    #[arg(long, value_name = "REGEX")]
    topics_include: Option<String>,
    /// Maximum size of a response for each partition in bytes
    #[arg(long, value_name = "BYTES", default_value_t = 1 << 20, value_parser = value_parser!(i32).range(1..))]
    fetch_size: i32,
    /// Start at the first offset with this timestamp in ms. Or at the latest (-1) or the earliest
    /// (-2) offset
    #[arg(long, value_name = "TIMESTAMP", default_value = "-1", value_parser = value_parser!(i64).range(-2..), allow_hyphen_values = true, conflicts_with = "once")]
    time: i64,
    /// Time to wait when there are no new batches
    #[arg(long, value_name = "MS", default_value_t = 1000, conflicts_with = "once")]
    max_wait_ms: u64,
    /// Interval at which the lag is printed
    #[arg(long, value_name = "MS", default_value_t = 30_000, conflicts_with = "once")]
    report_interval_ms: u64,
    /// Compare the logs from their start to the last committed record, and exit
    #[arg(long)]
    once: bool,
    /// With --once: compare all topics as compacted ones. For a topic that was compacted earlier
    #[arg(long, requires = "once")]
    by_key: bool,
    /// With --once: memory for the keys of a compacted partition, 32 bytes for each key and
    /// replica. A partition with more keys is read several times
    #[arg(long, value_name = "BYTES", default_value_t = 256 << 20, value_parser = value_parser!(u64).range(65_536..), requires = "once")]
    max_memory_bytes: u64,
    /// With --once: time in which an in-sync replica has to catch up with the others. A broker has
    /// the same time to respond, but at least 6 s
    #[arg(long, value_name = "MS", default_value_t = 30_000, requires = "once")]
    timeout_ms: u64,
    /// With --once: print JSON
    #[arg(long, requires = "once")]
    json: bool,
}

impl ReplicaVerification {
    /// Runs the tool.
    pub fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        block_on(self.execute(out))
    }

    async fn execute(&self, out: &mut Output) -> Result<ExitCode, Failure> {
        let filter = TopicFilter::parse(self.topics_include.as_deref().unwrap_or(".*"))?;
        let brokers =
            Bootstrap::Brokers([&self.bootstrap_server[..], &self.broker_list[..]].concat());
        let client = client(brokers.clone(), self.command_config.as_deref())?;
        let partitions = cluster::partitions(&client, None, Some(&filter)).await?;
        if partitions.is_empty() {
            return fail("No topics found. There is none, or --topics-include matches none.");
        }
        for name in filter.names().unwrap_or_default() {
            if !partitions.iter().any(|partition| *partition.topic == *name) {
                out.warn(format!(
                    "--topics-include names the topic '{name}', which does not exist"
                ));
            }
        }
        if self.once {
            let settings = once::Settings {
                fetch_bytes: self.fetch_size,
                timeout: Duration::from_millis(self.timeout_ms),
                by_key: self.by_key,
                max_key_bytes: usize::try_from(self.max_memory_bytes).unwrap_or(usize::MAX),
                json: self.json,
            };
            return Ok(Box::pin(once::run(&client, partitions, &settings, out)).await);
        }
        let settings = follow::Settings {
            fetch_bytes: self.fetch_size,
            max_wait: Duration::from_millis(self.max_wait_ms),
            report_interval: Duration::from_millis(self.report_interval_ms),
        };
        let positions = follow::positions(&client, partitions, self.time).await?;
        // Retries for a broker that is down would delay the partitions of the others.
        let client = Client::new(brokers, Options { retries: 0, ..client.options().clone() });
        Box::pin(follow::run(&client, positions, &settings, out)).await
    }
}
