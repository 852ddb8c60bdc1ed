//! `kraftig console-producer`: the flags and the output of `kafka-console-producer.sh`.

mod json;
mod lines;
mod produce;
mod reader;
mod topic;
mod writer;

use std::io::{self, BufRead as _};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use kraftig_client::Properties;
use kraftig_server::config;
use kraftig_tools_common::input::has_mark_of_utf_16;
use kraftig_tools_common::logging;
use kraftig_tools_common::output::{Failure, Output, fail};

use crate::records::{Connection, block_on, merge, property, warn_of_old_flags};
pub use produce::Produce;
use reader::{Overrides, Reader};
use writer::{Wording, Writer};

const EXAMPLES: &str = "\
Examples:
  kraftig console-producer --bootstrap-server localhost:9092 --topic orders
  kraftig console-producer --bootstrap-server localhost:9092 --topic orders --reader-property parse.key=true --reader-property key.separator=:
  kraftig console-producer --bootstrap-server localhost:9092 --topic orders --compression-codec zstd --command-property linger.ms=100

Lines have the format HEADER:VALUE,HEADER:VALUE<tab>KEY<tab>VALUE, with parse.headers=true and parse.key=true. Other properties of the
reader: headers.delimiter, headers.separator, headers.key.separator, null.marker, ignore.error

With --json, the key, value, headers and timestamp of each object are written. The reader's property parse.timestamp=false uses the
current time instead. The partition is selected as for any record, unless parse.partition=true. Aborted records are skipped.";

/// Write a record for each line of the standard input (kafka-console-producer.sh)
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
pub struct ConsoleProducer {
    #[command(flatten)]
    connection: Connection,
    /// The topic
    #[arg(long, value_name = "NAME")]
    topic: String,
    /// Wait for each record before the next line is read
    #[arg(long)]
    sync: bool,
    /// The codec: none, gzip, snappy, lz4 or zstd. Without a value, gzip [default: none]
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,
    /// Maximum size of a batch in bytes [default: 16384]
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<u32>,
    /// Maximum number of further attempts to send a batch [default: 3]
    #[arg(long, value_name = "COUNT")]
    message_send_max_retries: Option<u32>,
    /// Delay before the next attempt [default: 100]
    #[arg(long, value_name = "MS")]
    retry_backoff_ms: Option<u32>,
    /// Delay of a batch that is not full [default: 1000]
    #[arg(long, value_name = "MS")]
    timeout: Option<u32>,
    /// The replicas that have a record before it is acknowledged: all, or 1 for the leader only
    /// [default: -1]
    #[arg(long, value_name = "ACKS", allow_hyphen_values = true)]
    request_required_acks: Option<String>,
    /// Timeout for a response [default: 1500]
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<u32>,
    /// Interval at which new partitions are found [default: 300000]
    #[arg(long, value_name = "MS")]
    metadata_expiry_ms: Option<u32>,
    /// Maximum time to wait for the topic, and for memory [default: 60000]
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<u32>,
    /// Maximum size of all records that are not acknowledged yet in bytes [default: 33554432]
    #[arg(long, value_name = "BYTES")]
    max_memory_bytes: Option<u32>,
    /// The former name of --batch-size
    #[arg(long, value_name = "BYTES", hide = true)]
    max_partition_memory_bytes: Option<u32>,
    /// The class that reads lines. There is only one
    #[arg(long, value_name = "CLASS", hide = true)]
    line_reader: Option<String>,
    /// Has no effect: the system chooses the size
    #[arg(long, value_name = "BYTES", hide = true)]
    socket_buffer_size: Option<i32>,
    /// A property of the line's format, such as parse.key=true. Can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = property)]
    reader_property: Vec<(String, String)>,
    /// The former name of --reader-property
    #[arg(long, value_name = "KEY=VALUE", value_parser = property, hide = true, conflicts_with = "reader_property")]
    property: Vec<(String, String)>,
    /// A file with such properties
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,
    /// A property of the producer, such as linger.ms=100. Can be repeated
    #[arg(long, value_name = "KEY=VALUE", value_parser = property)]
    command_property: Vec<(String, String)>,
    /// The former name of --command-property
    #[arg(long, value_name = "KEY=VALUE", value_parser = property, hide = true, conflicts_with = "command_property")]
    producer_property: Vec<(String, String)>,
    /// The former name of --command-config
    #[arg(
        long = "producer.config",
        value_name = "FILE",
        hide = true,
        conflicts_with = "command_config"
    )]
    producer_config: Option<PathBuf>,
    /// Read a JSON object from each line, as console-consumer --json prints it
    #[arg(long)]
    json: bool,
}

impl ConsoleProducer {
    /// Runs the tool.
    pub fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        let old = [
            (!self.producer_property.is_empty(), "--producer-property", "--command-property"),
            (self.producer_config.is_some(), "--producer.config", "--command-config"),
            (!self.property.is_empty(), "--property", "--reader-property"),
        ];
        warn_of_old_flags(out, "Warning:", &old);
        if self.max_partition_memory_bytes.is_some() {
            out.line("Warning: --max-partition-memory-bytes is deprecated and will be removed in Apache Kafka 5.0. Use --batch-size instead.");
        }
        if let Some(class) = &self.line_reader
            && !class.ends_with(".LineMessageReader")
        {
            return fail(format!("--line-reader {class}: Java classes cannot be loaded. Omit it."));
        }
        let format = Reader::new(&self.reader_properties()?, self.json)?;
        let properties = self.producer_properties()?;
        let (mut input, mut is_first) = (io::stdin().lock(), true);
        // Kafka's tool also sends a byte order mark.
        let read = |line: &mut Vec<u8>| {
            line.clear();
            input.read_until(b'\n', line)?;
            if std::mem::take(&mut is_first) && has_mark_of_utf_16(line) {
                logging::warn("The input seems to be UTF-16. Only kraftig produce converts that.");
            }
            Ok(())
        };
        block_on(async {
            let (overrides, wording) = (Overrides::default(), Wording::Kafka);
            let mut writer =
                Writer::new(&self.connection, &self.topic, &properties, overrides, wording)?;
            writer.is_sync = self.sync;
            let result = writer.write_lines(&format, read).await;
            writer.finish(result).await
        })
    }

    fn reader_properties(&self) -> Result<Properties, Failure> {
        let file = self.reader_config.as_ref();
        let file = file.map(|file| config::read(file, &[], &mut Vec::new())).transpose()?;
        let mut properties = file.unwrap_or_default();
        properties.extend(self.reader_property.iter().chain(&self.property).cloned());
        Ok(properties)
    }

    fn producer_properties(&self) -> Result<Properties, Failure> {
        let set = [&*self.command_property, &self.producer_property].concat();
        let mut properties = self.connection.properties(self.producer_config.as_deref(), &set)?;
        merge(&mut properties, "compression.type", self.compression_codec.clone(), "none");
        merge(&mut properties, "client.id", None::<String>, "console-producer");
        merge(&mut properties, "acks", self.request_required_acks.clone(), "-1");
        let batch_size = self.max_partition_memory_bytes.or(self.batch_size);
        for (key, flag, default) in [
            ("linger.ms", self.timeout, "1000"),
            ("request.timeout.ms", self.request_timeout_ms, "1500"),
            ("retries", self.message_send_max_retries, "3"),
            ("retry.backoff.ms", self.retry_backoff_ms, "100"),
            ("buffer.memory", self.max_memory_bytes, "33554432"),
            ("batch.size", batch_size, "16384"),
            ("metadata.max.age.ms", self.metadata_expiry_ms, "300000"),
            ("max.block.ms", self.max_block_ms, "60000"),
        ] {
            merge(&mut properties, key, flag, default);
        }
        Ok(properties)
    }
}
