//! `kraftig console-producer`: the flags and the output of `kafka-console-producer.sh`.

mod json;
mod lines;
mod reader;

use std::io::{self, BufRead, IsTerminal, Write};
use std::path::PathBuf;
use std::process::{ExitCode, exit};
use std::sync::{Arc, OnceLock};

use clap::Args;
use kraftig_client::{Client, Delivery, ProduceError, Producer, ProducerOptions, Properties};
use kraftig_server::config;
use tracing::Level;

use super::records::{
    Connection, block_on, client_options, interrupted, merge, producer_options, property,
    warn_of_old_flags,
};
use crate::logging;
use crate::output::{Failure, Output, fail};
use reader::Reader;

const EXAMPLES: &str = "\
Examples:
  kraftig console-producer --bootstrap-server localhost:9092 --topic orders
  kraftig console-producer --bootstrap-server localhost:9092 --topic orders --reader-property parse.key=true --reader-property key.separator=:
  kraftig console-producer --bootstrap-server localhost:9092 --topic orders --compression-codec zstd --command-property linger.ms=100

Lines have the format HEADER:VALUE,HEADER:VALUE<tab>KEY<tab>VALUE, with parse.headers=true and parse.key=true. Other properties of the
reader: headers.delimiter, headers.separator, headers.key.separator, null.marker, ignore.error

With --json, the key, value, headers and timestamp of each object are written. The reader's property parse.timestamp=false uses the
current time instead. The partition is selected as for any record, unless parse.partition=true.";

/// Write a record for each line of the standard input (kafka-console-producer.sh)
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ConsoleProducer {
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
    /// The replicas that have a record before it is acknowledged: all, or 1 for the leader only [default: -1]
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

/// The sizes of a record's key and value, for the message about an error.
type Sizes = (Option<usize>, Option<usize>);

impl ConsoleProducer {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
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
        block_on(self.write_lines(&format, &properties)).map(|()| ExitCode::SUCCESS)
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

    async fn write_lines(&self, format: &Reader, properties: &Properties) -> Result<(), Failure> {
        let options = producer_options(properties)?;
        let client = Client::new(self.connection.bootstrap(), client_options(properties)?);
        let client = Arc::new(client);
        let failure = Arc::new(OnceLock::new());
        let has_prompt = io::stdin().is_terminal() && io::stdout().is_terminal();
        let mut input = io::stdin().lock();
        let (mut line, mut number) = (Vec::new(), 0);
        // Without lines, the topic is not created.
        let mut producer: Option<Arc<Producer<Sizes>>> = None;
        let result = loop {
            if has_prompt {
                print!(">");
                io::stdout().flush()?;
            }
            line.clear();
            if input.read_until(b'\n', &mut line)? == 0 {
                break Ok(());
            }
            number += 1;
            let text = line.strip_suffix(b"\n").unwrap_or(&line);
            let text = text.strip_suffix(b"\r").unwrap_or(text);
            let parsed = match format.parse(text, number) {
                Ok(Some(parsed)) => parsed,
                Ok(None) => continue,
                Err(error) => break Err(error),
            };
            let producer = match &mut producer {
                Some(producer) => producer,
                none => none.insert(self.open(&client, &options, &failure).await?),
            };
            let headers = parsed.headers();
            let record = parsed.record(&headers);
            let sizes = (record.key.map(<[u8]>::len), record.value.map(<[u8]>::len));
            if let Err(error) = producer.send(&record, sizes).await {
                report(&self.topic, sizes, &error);
                let _ = failure.set(error);
            }
            if self.sync {
                producer.flush().await;
                if let Some(error) = failure.get() {
                    break Err(Failure(error.to_string()));
                }
            }
        };
        if let Some(producer) = producer {
            producer.flush().await;
        }
        result
    }

    /// Opens the producer. From then on, a signal ends the process only after all records are delivered.
    async fn open(
        &self,
        client: &Arc<Client>,
        options: &ProducerOptions,
        failure: &Arc<OnceLock<ProduceError>>,
    ) -> Result<Arc<Producer<Sizes>>, Failure> {
        let (topic, failure) = (self.topic.clone(), failure.clone());
        let on_delivery = move |delivery: Delivery<Sizes>| {
            if let Err(error) = delivery.result {
                delivery.tags.iter().for_each(|sizes| report(&topic, *sizes, &error));
                // With --sync, the first error ends the tool.
                let _ = failure.set(error);
            }
        };
        let producer =
            Producer::open(client.clone(), &self.topic, options.clone(), on_delivery).await?;
        let producer = Arc::new(producer);
        let on_signal = producer.clone();
        tokio::spawn(async move {
            let status = interrupted().await;
            on_signal.flush().await;
            exit(status.into());
        });
        Ok(producer)
    }
}

/// Writes a record's error to standard error.
fn report(topic: &str, (key, value): Sizes, error: &ProduceError) {
    let size = |size: Option<usize>| size.map_or("null".to_owned(), |size| format!("{size} bytes"));
    let (key, value) = (size(key), size(value));
    let text = format!(
        "Error when sending message to topic {topic} with key: {key}, value: {value} with error: {error}"
    );
    logging::write(Level::ERROR, &text);
}
