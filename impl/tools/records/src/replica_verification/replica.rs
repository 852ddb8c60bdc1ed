//! Reads one replica with `read_committed`, while retention and compaction change it.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, Instant};

use kraftig_client::{Client, Error};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::fetch_response::PartitionData;
use tokio::time::error::Elapsed;
use tokio::time::{sleep, timeout};

use super::bounds::Offsets;
use super::cluster::{self, Partition};
use super::page::{self, Damage, Stored};

/// Delay before a replica is queried again.
const PAUSE: Duration = Duration::from_millis(20);
/// The size limit of a fetch that returns a single batch.
const ONE_BATCH: i32 = 1;

/// Why a replica cannot be read.
#[derive(Debug)]
pub(super) enum Trouble {
    /// Its broker does not respond.
    Unreachable(String),
    /// Its broker does not serve it.
    Unavailable(String),
    Damaged(Damage),
}

impl From<Damage> for Trouble {
    fn from(damage: Damage) -> Self {
        Self::Damaged(damage)
    }
}

/// A record without its value.
pub(super) struct Found {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) key: Option<Vec<u8>>,
}

#[derive(Clone, Copy)]
pub(super) struct Replica<'a> {
    pub(super) client: &'a Client,
    pub(super) partition: &'a Partition,
    /// The id of its broker.
    pub(super) id: i32,
    /// Time for which it may lag or respond with an error.
    pub(super) timeout: Duration,
    /// Timeout for a request to its broker, including the retries of the client.
    pub(super) response_timeout: Duration,
    pub(super) fetch_bytes: i32,
}

impl Replica<'_> {
    /// Returns its offsets as soon as they satisfy a condition, or after the timeout.
    pub(super) async fn offsets(
        self,
        is_awaited: &dyn Fn(Offsets) -> bool,
    ) -> Result<Offsets, Trouble> {
        let since = Instant::now();
        loop {
            let (_, data) = self.fetch(0, ONE_BATCH, i64::MIN).await?;
            let offsets = Offsets {
                start: data.log_start_offset,
                last_stable: data.last_stable_offset,
                high_watermark: data.high_watermark,
            };
            if is_awaited(offsets) || since.elapsed() >= self.timeout {
                return Ok(offsets);
            }
            sleep(PAUSE).await;
        }
    }

    /// Returns the first record within these offsets that a consumer receives.
    pub(super) async fn first_record(self, offsets: Range<i64>) -> Result<Option<Found>, Trouble> {
        let mut cursor = Cursor::new(self, offsets.clone());
        let mut found = None;
        while found.is_none() {
            let Some(stored) = cursor.take().await? else { break };
            let remaining = offsets.start.max(cursor.log_start)..offsets.end;
            stored.visit(&mut |record| {
                if found.is_none() && remaining.contains(&record.offset) {
                    let key = record.key.map(<[u8]>::to_vec);
                    found = Some(Found { offset: record.offset, timestamp: record.timestamp, key });
                }
            })?;
        }
        Ok(found)
    }

    /// Fetches from `offset`, or from the log start offset if that is higher. Returns the offset
    /// that it has used, and a response whose last stable offset is at least `end`. It has records
    /// if that offset is below `end`.
    async fn fetch(
        self,
        mut offset: i64,
        max_bytes: i32,
        end: i64,
    ) -> Result<(i64, PartitionData), Trouble> {
        let Self { client, partition, id, response_timeout, .. } = self;
        let no_response = |_: Elapsed| {
            let ms = response_timeout.as_millis();
            Trouble::Unreachable(format!("Its broker has not responded within {ms} ms."))
        };
        let since = Instant::now();
        loop {
            let offsets = [(partition, offset)];
            let mut results =
                timeout(response_timeout, cluster::fetch(client, id, &offsets, max_bytes, true))
                    .await
                    .map_err(no_response)?;
            let why = match results.swap_remove(0) {
                Ok(data) if data.last_stable_offset < end => {
                    "Its last stable offset has decreased.".to_owned()
                }
                Ok(data) if offset >= end || has_records(&data) => return Ok((offset, data)),
                // Kafka omits records while it downloads them, and so do earlier releases. That
                // looks like a gap up to the last stable offset, which no compaction leaves.
                Ok(_) if since.elapsed() < response_timeout => {
                    sleep(PAUSE).await;
                    continue;
                }
                Ok(_) => format!("It lacks the records from offset {offset} on, or verifies them."),
                Err(error) if cluster::is_out_of_range(&error) => {
                    let found =
                        timeout(response_timeout, cluster::log_start(client, id, partition)).await;
                    match found.map_err(no_response)? {
                        Ok(start) if start > offset => {
                            offset = start;
                            continue;
                        }
                        Ok(_) => format!("Its log ends before offset {offset}."),
                        Err(error) => retriable(&error)?,
                    }
                }
                Err(error) => retriable(&error)?,
            };
            if since.elapsed() >= self.timeout {
                return Err(Trouble::Unavailable(why));
            }
            sleep(PAUSE).await;
        }
    }
}

fn has_records(data: &PartitionData) -> bool {
    data.records.as_ref().is_some_and(|records| !records.is_empty())
}

/// Returns the message of an error if another attempt may succeed.
fn retriable(error: &Error) -> Result<String, Trouble> {
    match error {
        Error::Response { code: ErrorCode::TOPIC_AUTHORIZATION_FAILED, .. } => {
            Err(Trouble::Unavailable(error.to_string()))
        }
        Error::Response { .. } => Ok(error.to_string()),
        Error::UnknownNode(_) => {
            Err(Trouble::Unreachable("Its broker is not running, or is fenced.".to_owned()))
        }
        // The client has already retried.
        _ => Err(Trouble::Unreachable(error.to_string())),
    }
}

/// Reads the batches of a range of offsets. It skips those that are deleted meanwhile.
pub(super) struct Cursor<'a> {
    pub(super) replica: Replica<'a>,
    /// The offsets that are not fetched yet.
    unfetched: Range<i64>,
    /// The replica's log start offset at the last fetch.
    pub(super) log_start: i64,
    page: VecDeque<Stored>,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(replica: Replica<'a>, offsets: Range<i64>) -> Self {
        Self { replica, unfetched: offsets, log_start: 0, page: VecDeque::new() }
    }

    /// Returns the next batch without removing it.
    pub(super) async fn peek(&mut self) -> Result<Option<&Stored>, Trouble> {
        if self.page.is_empty() && !self.unfetched.is_empty() {
            let (start, end) = (self.unfetched.start, self.unfetched.end);
            let max_bytes = if start == end - 1 { ONE_BATCH } else { self.replica.fetch_bytes };
            let (offset, data) = self.replica.fetch(start, max_bytes, end).await?;
            self.log_start = data.log_start_offset;
            self.page = page::decode(data, offset)?;
            // Without batches, the log starts at `end` or later.
            self.unfetched.start = self.page.back().map_or(end, |last| last.header().next_offset());
            self.page.retain(|stored| stored.header().base_offset < end);
        }
        Ok(self.page.front())
    }

    /// Removes and returns the next batch.
    pub(super) async fn take(&mut self) -> Result<Option<Stored>, Trouble> {
        self.peek().await?;
        Ok(self.page.pop_front())
    }

    /// Removes the batch that [`Self::peek`] has returned, if this is its last offset.
    pub(super) fn skip(&mut self, last_offset: i64) {
        self.page.pop_front_if(|stored| stored.header().last_offset() == last_offset);
    }
}
