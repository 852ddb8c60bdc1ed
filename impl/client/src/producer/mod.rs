//! Writes records to a topic.

mod batch;
mod buffers;
mod link;
mod options;
mod partitioner;
mod request;
mod sender;
mod transaction;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use kraftig_host::clock::{self, Instant};
use kraftig_host::sync::lock;
use kraftig_host::task::spawn;
use kraftig_wire::{ErrorCode, Str};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::timeout_at;

use crate::{Client, Error, GroupMetadata, Partition, Properties};
use buffers::Buffers;
pub use options::ProducerOptions;
use sender::Sender;
use transaction::Transactions;

/// Writes records to a topic. It sends batches in the background, several at a time, and repeats
/// those that fail for a moment.
///
/// Each record has a tag, which is returned when the record is delivered. [`Producer::flush`] waits
/// for that; records that are not delivered are lost when the producer is dropped. Several
/// producers can share a client.
#[derive(Debug)]
pub struct Producer<T> {
    shared: Arc<Shared<T>>,
    sender: JoinHandle<()>,
}

/// A record to write.
#[derive(Clone, Copy, Debug, Default)]
pub struct NewRecord<'a> {
    /// The partition. By default, Kafka's partitioner selects it.
    pub partition: Option<i32>,
    /// The timestamp in ms. By default, the current time.
    pub timestamp: Option<i64>,
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// The keys and values of the headers.
    pub headers: &'a [(&'a [u8], Option<&'a [u8]>)],
}

/// The result for a batch of records.
#[derive(Debug)]
pub struct Delivery<T> {
    /// The partition.
    pub partition: i32,
    /// The offset of the first record, or -1 if the broker no longer knows it. After an error, the
    /// records may be in the log nevertheless.
    pub result: Result<i64, ProduceError>,
    /// The tags of the records, in the order of their offsets.
    pub tags: Vec<T>,
}

/// The reason why a record is not delivered.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProduceError {
    /// The topic does not exist, or has no leader.
    #[error("Topic {topic} not present in metadata after {} ms.", .after.as_millis())]
    NoTopic {
        /// The topic.
        topic: Str,
        /// The time for which the producer has waited.
        after: Duration,
    },
    /// The topic has no such partition.
    #[error("Invalid partition given with record: {partition} is not in the range [0...{count}).")]
    NoPartition {
        /// The partition.
        partition: i32,
        /// The number of partitions.
        count: usize,
    },
    /// The record is larger than a request may be.
    #[error("The record is larger than max.request.size={0} bytes.")]
    TooLarge(usize),
    /// Earlier records are not delivered in time.
    #[error("No memory for the record within {} ms. Increase buffer.memory, or write more slowly.", .0.as_millis())]
    NoMemory(Duration),
    /// The record was not delivered in time.
    #[error("The record was not delivered within {} ms.{}", .after.as_millis(), reason(.last.as_ref()))]
    Expired {
        /// `delivery.timeout.ms`.
        after: Duration,
        /// The error of the last attempt.
        last: Option<Error>,
    },
    /// A request failed.
    #[error(transparent)]
    Request(#[from] Error),
}

fn reason(last: Option<&Error>) -> String {
    last.map_or_default(|error| format!(" Last error: {error}"))
}

/// The state that a producer shares with its sender.
struct Shared<T> {
    topic: Str,
    options: ProducerOptions,
    buffers: Mutex<Buffers<T>>,
    /// Notifies the sender of a new or a full batch.
    work: Notify,
    /// Notifies callers that records have been delivered.
    delivered: Notify,
    on_delivery: OnDelivery<T>,
    transactions: Option<Transactions>,
}

type OnDelivery<T> = Box<dyn Fn(Delivery<T>) + Send + Sync>;

impl<T: Send + 'static> Producer<T> {
    /// Waits until the topic exists and returns a producer. `on_delivery` is called for each batch,
    /// on another task.
    pub async fn open(
        client: Arc<Client>,
        topic: &str,
        options: ProducerOptions,
        on_delivery: impl Fn(Delivery<T>) + Send + Sync + 'static,
    ) -> Result<Self, ProduceError> {
        let transactions = match &options.transactional_id {
            Some(id) => {
                let init =
                    Transactions::init(client.clone(), id.into(), options.transaction_timeout);
                Some(init.await?)
            }
            None => None,
        };
        let shared = Arc::new(Shared {
            topic: topic.into(),
            options,
            buffers: Mutex::new(Buffers::new()),
            work: Notify::new(),
            delivered: Notify::new(),
            on_delivery: Box::new(on_delivery),
            transactions,
        });
        let sender = Sender::start(client, shared.clone()).await?;
        Ok(Self { shared, sender: spawn(sender.run()) })
    }

    /// Applies `partitioner.class`, which [`ProducerOptions::from_properties`] only validates.
    #[must_use]
    pub fn with_partitioner_of(self, properties: &Properties) -> Self {
        let class = properties.get("partitioner.class");
        if class.is_some_and(|class| class.trim() == options::ROUND_ROBIN) {
            self.shared.buffers().round_robin = Some(0);
        }
        self
    }

    /// Adds a record to a batch. Waits for memory if too many records are not delivered yet.
    pub async fn send(&self, record: &NewRecord<'_>, tag: T) -> Result<(), ProduceError> {
        self.add_when_possible(record, tag).await.inspect_err(|error| self.shared.fail(error))
    }

    async fn add_when_possible(&self, record: &NewRecord<'_>, tag: T) -> Result<(), ProduceError> {
        let Shared { options, transactions, .. } = &*self.shared;
        if let Some(transactions) = transactions {
            transactions.check()?;
        }
        let size = batch::max_size(record);
        if batch::payload_size(record) > options.max_request_size {
            return Err(ProduceError::TooLarge(options.max_request_size));
        }
        let Some(mut tag) = self.add(record, size, tag)? else { return Ok(()) };
        let deadline = Instant::now() + options.max_block;
        loop {
            let delivered = self.shared.delivered.notified();
            tokio::pin!(delivered);
            // From now on, a notification is not missed.
            delivered.as_mut().enable();
            tag = match self.add(record, size, tag)? {
                None => return Ok(()),
                Some(tag) => tag,
            };
            if timeout_at(deadline, delivered).await.is_err() {
                return Err(ProduceError::NoMemory(options.max_block));
            }
        }
    }

    /// Adds a record to a batch. Returns the tag if there is no memory.
    fn add(&self, record: &NewRecord<'_>, size: usize, tag: T) -> Result<Option<T>, ProduceError> {
        let timestamp = record.timestamp.unwrap_or_else(clock::unix_ms);
        let mut buffers = self.shared.buffers();
        if !buffers.has_memory(size, &self.shared.options) {
            return Ok(Some(tag));
        }
        let partition = buffers.select_partition(record, size, &self.shared.options)?;
        let has_work =
            buffers.push(partition, record, timestamp, size, tag, self.shared.options.batch_size);
        drop(buffers);
        if has_work {
            self.shared.work.notify_one();
        }
        Ok(None)
    }

    /// Sends all batches without further delay, and waits until they are delivered or have failed.
    pub async fn flush(&self) {
        let _flush = Flush::begin(&self.shared);
        self.shared.work.notify_one();
        loop {
            let delivered = self.shared.delivered.notified();
            tokio::pin!(delivered);
            delivered.as_mut().enable();
            if self.shared.buffers().is_empty() {
                return;
            }
            delivered.await;
        }
    }

    /// Delivers all records, and commits their transaction if the producer has a transactional id.
    /// The next record begins a new one.
    ///
    /// If a record is not delivered, the transaction is aborted, and the producer accepts no
    /// further records until [`Producer::abort`] has succeeded. If the coordinator does not confirm
    /// the commit, its outcome is unknown, and the producer cannot be used any more.
    pub async fn commit(&self) -> Result<(), ProduceError> {
        self.flush().await;
        match &self.shared.transactions {
            Some(transactions) => transactions.commit().await,
            None => Ok(()),
        }
    }

    /// Waits until all records are delivered or have failed, and aborts their transaction. The next
    /// record begins a new one, also if records of this one have failed.
    ///
    /// After an error, the transaction is not committed unless [`Producer::commit`] was called for
    /// it. A new producer with the same transactional id ends it.
    pub async fn abort(&self) -> Result<(), ProduceError> {
        let transactions = self.transactions()?;
        self.flush().await;
        transactions.abort().await
    }

    /// Adds offsets of a consumer group to the transaction. They are committed with its records, or
    /// not at all. Each offset is that of the next record to read.
    ///
    /// After an error, the transaction can only be aborted. The group's coordinator refuses the
    /// offsets of a member that it has removed, since another one may read the same records.
    pub async fn send_offsets(
        &self,
        offsets: &BTreeMap<Partition, i64>,
        group: &GroupMetadata,
    ) -> Result<(), ProduceError> {
        self.transactions()?.send_offsets(offsets, group).await
    }

    fn transactions(&self) -> Result<&Transactions, Error> {
        self.shared.transactions.as_ref().ok_or(Error::Response {
            code: ErrorCode::INVALID_TXN_STATE,
            message: Some(Str::from_static("The producer has no transactional.id.")),
        })
    }
}

/// A call of [`Producer::flush`] that has neither returned nor been cancelled.
struct Flush<'a, T>(&'a Shared<T>);

impl<'a, T> Flush<'a, T> {
    fn begin(shared: &'a Shared<T>) -> Self {
        shared.buffers().flushes += 1;
        Self(shared)
    }
}

impl<T> Drop for Flush<'_, T> {
    fn drop(&mut self) {
        self.0.buffers().flushes -= 1;
    }
}

impl<T> Drop for Producer<T> {
    fn drop(&mut self) {
        self.sender.abort();
    }
}

impl<T> Shared<T> {
    fn buffers(&self) -> MutexGuard<'_, Buffers<T>> {
        lock(&self.buffers)
    }

    /// Prevents the commit of a transaction that lacks a record.
    fn fail(&self, error: &ProduceError) {
        if let Some(transactions) = &self.transactions {
            transactions.fail(error);
        }
    }

    /// Reports the result for a batch and releases its memory.
    fn deliver(
        &self,
        partition: usize,
        tags: Vec<T>,
        reserved: usize,
        result: Result<i64, ProduceError>,
    ) {
        if let Err(error) = &result {
            self.fail(error);
        }
        (self.on_delivery)(Delivery { partition: partition as i32, result, tags });
        self.buffers().release(reserved);
        self.delivered.notify_waiters();
    }
}

impl<T> std::fmt::Debug for Shared<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared").field("topic", &self.topic).finish_non_exhaustive()
    }
}
