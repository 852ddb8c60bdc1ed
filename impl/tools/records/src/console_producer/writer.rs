//! Sends the records of an input to a topic, and reports those that fail or are changed.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::future::pending;
use std::io::{self, IsTerminal as _, Write as _};
use std::process::{ExitCode, exit};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use kraftig_client::{Client, Delivery, ProduceError, Producer, Properties, Uncommitted};
use kraftig_tools_common::logging;
use kraftig_tools_common::output::{Failure, fail};
use kraftig_tools_common::time::now_ms;
use kraftig_wire::ErrorCode;
use tokio::sync::OnceCell;
use tokio::time::timeout;
use tracing::Level;

use super::reader::{Line, Overrides, Reader};
use super::topic;
use crate::records::{Connection, check_delivered, client_options, interrupted, producer_options};

/// Younger timestamps are not compared with the retention of the topic, which takes a request.
const MIN_CHECKED_AGE_MS: i64 = 60_000;
/// The time after a signal at which the wait for the last records is reported.
const REPORT_WAIT_AFTER: Duration = Duration::from_millis(500);

/// How messages name a record.
#[derive(Clone, Copy)]
pub(super) enum Wording {
    /// By the sizes of its key and value, as Kafka's tool does.
    Kafka,
    /// By its number in the input, after this noun.
    Numbered(&'static str),
}

/// What a message says about a record.
#[derive(Clone, Copy)]
struct Tag {
    number: usize,
    key_bytes: Option<usize>,
    value_bytes: Option<usize>,
}

/// What the reader of lines shares with the producer's task and the handler of signals.
#[derive(Default)]
struct Progress {
    records: AtomicU64,
    acknowledged: AtomicU64,
    is_interrupted: AtomicBool,
}

impl Progress {
    /// Fails unless all records so far are acknowledged.
    fn check(&self) -> Result<(), Failure> {
        let acknowledged = self.acknowledged.load(Ordering::Relaxed);
        check_delivered(acknowledged, self.records.load(Ordering::Relaxed))
    }
}

/// The kinds of warnings. Each is written only for the first record to which it applies.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Warning {
    Aborted,
    UnknownOutcome,
    Expired,
    MissingPartition,
    NoText,
}

pub(super) struct Writer<'a> {
    topic: &'a str,
    properties: &'a Properties,
    overrides: Overrides,
    wording: Wording,
    /// Whether each record is acknowledged before the next line is read.
    pub(super) is_sync: bool,
    client: Arc<Client>,
    /// Opened for the first record. Without one, the topic is not created.
    producer: OnceCell<Arc<Producer<Tag>>>,
    retention_ms: OnceCell<Option<i64>>,
    progress: Arc<Progress>,
    warned: RefCell<BTreeSet<Warning>>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(
        connection: &Connection,
        topic: &'a str,
        properties: &'a Properties,
        overrides: Overrides,
        wording: Wording,
    ) -> Result<Self, Failure> {
        // An invalid property is an error even without records.
        producer_options(properties)?;
        Ok(Self {
            topic,
            properties,
            overrides,
            wording,
            is_sync: false,
            client: Arc::new(Client::new(connection.bootstrap(), client_options(properties)?)),
            producer: OnceCell::new(),
            retention_ms: OnceCell::new(),
            progress: Arc::default(),
            warned: RefCell::default(),
        })
    }

    /// Writes a record for each line. `read` replaces its argument by the next line with its end.
    pub(super) async fn write_lines(
        &self,
        format: &Reader,
        mut read: impl FnMut(&mut Vec<u8>) -> io::Result<()>,
    ) -> Result<(), Failure> {
        let has_prompt = io::stdin().is_terminal() && io::stdout().is_terminal();
        let mut line = Vec::new();
        for number in 1.. {
            if has_prompt {
                io::stdout().write_all(b">").and_then(|()| io::stdout().flush())?;
            }
            read(&mut line).map_err(|why| Failure(format!("Cannot read the input: {why}")))?;
            if line.is_empty() || self.progress.is_interrupted.load(Ordering::Relaxed) {
                break;
            }
            let text = line.strip_suffix(b"\n").unwrap_or(&line);
            let text = text.strip_suffix(b"\r").unwrap_or(text);
            if let Some(parsed) = format.parse(text, number)? {
                if !matches!((self.wording, format), (Wording::Kafka, _) | (_, Reader::Json(_))) {
                    self.check_text(text, number);
                }
                self.write(parsed, number).await?;
            }
        }
        Ok(())
    }

    /// Sends a record. Fails only if further records must not be sent.
    pub(super) async fn write(&self, line: Line<'_>, number: usize) -> Result<(), Failure> {
        let mut line = self.overrides.apply(line);
        if !self.is_to_write(&line, number) {
            return Ok(());
        }
        let producer = self.producer.get_or_try_init(|| self.open()).await?;
        if let Some(timestamp) = line.timestamp {
            self.check_age(timestamp, number).await;
        }
        let bytes = |field: &Option<_>| field.as_deref().map(<[u8]>::len);
        let tag = Tag { number, key_bytes: bytes(&line.key), value_bytes: bytes(&line.value) };
        self.progress.records.fetch_add(1, Ordering::Relaxed);
        let mut result = producer.send(&line.record(&line.headers()), tag).await;
        if let Err(ProduceError::NoPartition { partition, count }) = result {
            if self.overrides.partition.is_some() {
                return fail(format!("The topic {} has no partition {partition}.", self.topic));
            }
            if let Wording::Numbered(_) = self.wording {
                self.warn(Warning::MissingPartition, || {
                    let topic = self.topic;
                    format!(
                        "Line {number} names partition {partition}, but {topic} has only {count}. \
                         The key selects the partition of such records."
                    )
                });
                line.partition = None;
                result = producer.send(&line.record(&line.headers()), tag).await;
            }
        }
        if let Err(error) = result {
            report(self.topic, self.wording, tag, &error);
        }
        if self.is_sync {
            producer.flush().await;
            self.progress.check()?;
        }
        Ok(())
    }

    /// Waits for all records, also if reading the input has had an error as its `result`.
    pub(super) async fn finish(self, result: Result<(), Failure>) -> Result<ExitCode, Failure> {
        if let Some(producer) = self.producer.get() {
            producer.flush().await;
        }
        if self.progress.is_interrupted.load(Ordering::Relaxed) {
            // The task that has received the signal sets the exit status.
            pending::<()>().await;
        }
        let written = self.progress.acknowledged.load(Ordering::Relaxed);
        if result.is_err() && written > 0 && matches!(self.wording, Wording::Numbered(_)) {
            logging::warn(&format!("Records that were written before the error: {written}."));
        }
        result.and(self.progress.check()).map(|()| ExitCode::SUCCESS)
    }

    /// Warns if a tombstone may miss the records of its key.
    pub(super) async fn check_partition_of_key(&self) {
        if self.overrides.partition.is_none()
            && !self.properties.contains_key("partitioner.class")
            && Box::pin(topic::partition_count(&self.client, self.topic)).await > Some(1)
        {
            logging::warn(
                "The key selects the partition as in Java's client. If kcat or another client \
                 with librdkafka has written the key, name its partition with -p.",
            );
        }
    }

    fn check_text(&self, line: &[u8], number: usize) {
        if line.contains(&0) || line.contains(&b'\r') {
            self.warn(Warning::NoText, || {
                format!(
                    "Line {number} contains a zero byte or a carriage return. Only a line feed \
                     ends a record. For binary data, use --file -."
                )
            });
        }
    }

    /// The records are written without a transaction, so each of them counts as committed.
    fn is_to_write(&self, line: &Line<'_>, number: usize) -> bool {
        match line.transaction {
            Some(Uncommitted::Aborted) => self.warn(Warning::Aborted, || {
                format!("Skipping the records of aborted transactions, from line {number} on.")
            }),
            Some(Uncommitted::Unknown) => self.warn(Warning::UnknownOutcome, || {
                format!(
                    "The transaction of line {number} may be open or aborted, but such records are \
                     written as committed. Read them with consume --committed."
                )
            }),
            None => {}
        }
        line.transaction != Some(Uncommitted::Aborted)
    }

    async fn check_age(&self, timestamp: i64, number: usize) {
        let age_ms = now_ms().saturating_sub(timestamp);
        if age_ms < MIN_CHECKED_AGE_MS {
            return;
        }
        let query = || Box::pin(topic::retention_ms(&self.client, self.topic));
        if let Some(ms) = self.retention_ms.get_or_init(query).await.filter(|ms| age_ms > *ms) {
            self.warn(Warning::Expired, || {
                format!(
                    "Line {number} is older than retention.ms={ms} of {}, so it may be deleted \
                     within minutes. produce --ignore timestamp uses the current time.",
                    self.topic
                )
            });
        }
    }

    fn warn(&self, kind: Warning, text: impl FnOnce() -> String) {
        if self.warned.borrow_mut().insert(kind) {
            logging::warn(&text());
        }
    }

    /// Opens the producer. From then on, a first signal ends the process only after all records
    /// that were read are delivered or have failed.
    async fn open(&self) -> Result<Arc<Producer<Tag>>, Failure> {
        let (topic, wording, progress) =
            (self.topic.to_owned(), self.wording, self.progress.clone());
        let on_delivery = move |delivery: Delivery<Tag>| match delivery.result {
            Ok(_) => {
                progress.acknowledged.fetch_add(delivery.tags.len() as u64, Ordering::Relaxed);
            }
            Err(error) => {
                delivery.tags.iter().for_each(|tag| report(&topic, wording, *tag, &error));
            }
        };
        let (client, options) = (self.client.clone(), producer_options(self.properties)?);
        let producer = Box::pin(Producer::open(client, self.topic, options, on_delivery)).await?;
        let producer = Arc::new(producer.with_partitioner_of(self.properties));
        tokio::spawn(end_after_signal(producer.clone(), self.progress.clone()));
        Ok(producer)
    }
}

async fn end_after_signal(producer: Arc<Producer<Tag>>, progress: Arc<Progress>) {
    let status = interrupted().await;
    progress.is_interrupted.store(true, Ordering::Relaxed);
    let delivered = async {
        if timeout(REPORT_WAIT_AFTER, producer.flush()).await.is_err() {
            logging::warn("Waiting for the records that were read. A second Ctrl-C ends the wait.");
            producer.flush().await;
        }
    };
    tokio::select! {
        () = delivered => {}
        _ = interrupted() => {}
    }
    if let Err(Failure(message)) = progress.check() {
        logging::write(Level::ERROR, &message);
    }
    exit(status.into());
}

/// Writes a record's error to standard error.
fn report(topic: &str, wording: Wording, tag: Tag, error: &ProduceError) {
    let size = |size: Option<usize>| size.map_or("null".to_owned(), |size| format!("{size} bytes"));
    let (key, value) = (size(tag.key_bytes), size(tag.value_bytes));
    let advice = match error {
        ProduceError::TooLarge(_) => {
            " Raise max.request.size in the file of -c, and max.message.bytes of the topic."
        }
        ProduceError::Request(it) if it.code() == Some(ErrorCode::MESSAGE_TOO_LARGE) => {
            " Raise max.message.bytes of the topic."
        }
        _ => "",
    };
    let text = match wording {
        Wording::Kafka => format!(
            "Error when sending message to topic {topic} with key: {key}, value: {value} with error: {error}"
        ),
        Wording::Numbered(noun) => {
            format!("{noun} {} (value: {value}) has failed: {error}{advice}", tag.number)
        }
    };
    logging::write(Level::ERROR, &text);
}
