//! Fetches the records of several partitions, and merges them by their timestamps.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use kraftig_client::{Client, Error, Partition, Results, check};
use kraftig_wire::batch::{BatchError, Record, StoredHeader};
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::messages::fetch_response::{FetchResponse, PartitionData};
use kraftig_wire::{Str, Uuid};
use serde_json::{Value, json};
use tokio::task::yield_now;
use tokio::time::sleep;

use super::scan::{Row, Scan};
use super::search::Search;
use super::transactions::{self, OpenTransactions, Outcome, Outcomes};
use super::{Cursor, Errors};
use crate::operate::console::topics;

/// No further Fetch request is sent for a response of the console after this many bytes.
const MAX_FETCHED_BYTES: usize = 64 << 20;
/// The same after this time.
const MAX_DURATION: Duration = Duration::from_secs(5);
/// Delay before the next request for records that a broker has omitted.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// The requested size of a Fetch response in bytes. A first batch that is larger is still returned.
const FETCH_BYTES: usize = 4 << 20;
const MIN_PARTITION_BYTES: usize = 16 << 10;
const MAX_PARTITION_BYTES: usize = 256 << 10;
/// Maximum size of a decompressed batch in bytes.
const MAX_BATCH_BYTES: usize = 64 << 20;
/// Number of bytes that are returned of the key and of the value of a header.
const MAX_HEADER_BYTES: usize = 4 << 10;

/// How much of a record is returned.
#[derive(Clone, Copy)]
pub(super) struct Detail {
    max_field_bytes: usize,
    max_headers: usize,
}

impl Detail {
    pub(super) const PREVIEW: Self = Self { max_field_bytes: 256, max_headers: 0 };
    pub(super) const WHOLE: Self = Self { max_field_bytes: 16 << 20, max_headers: 100 };

    fn to_json(self, partition: i32, record: &Record<'_>, outcome: Option<Outcome>) -> Value {
        let headers = record.headers.iter().take(self.max_headers).map(|header| {
            json!({
                "key": field(Some(header.key), MAX_HEADER_BYTES),
                "value": field(header.value, MAX_HEADER_BYTES),
            })
        });
        let headers: Vec<Value> = headers.collect();
        json!({
            "partition": partition,
            "offset": record.offset,
            "timestamp": record.timestamp,
            "key": field(record.key, self.max_field_bytes),
            "value": field(record.value, self.max_field_bytes),
            "headers": { "total": record.headers.len(), "rows": headers },
            "transaction": outcome,
        })
    }
}

/// Returns the size and the first bytes of a key or a value.
fn field(bytes: Option<&[u8]>, max_bytes: usize) -> Value {
    bytes.map_or(Value::Null, |bytes| {
        let start = &bytes[..bytes.len().min(max_bytes)];
        json!({ "size": bytes.len(), "base64": BASE64.encode(start) })
    })
}

/// Whether a response lacks records that exist. A broker omits them while it verifies their
/// segment.
fn omits_records(data: &PartitionData, offset: i64, read_committed: bool) -> bool {
    let end = if read_committed { data.last_stable_offset } else { data.high_watermark };
    offset < end && data.records.as_ref().is_none_or(Bytes::is_empty)
}

/// The result of [`Reader::read`].
#[derive(Default)]
pub(super) struct Listing {
    pub(super) records: Vec<Value>,
    /// The position after these records.
    pub(super) next: Cursor,
    pub(super) has_more: bool,
    /// Whether a limit was reached, so that records of some partitions may belong among these.
    pub(super) is_cut_short: bool,
    pub(super) errors: Errors,
    /// Number of offsets by which the position has moved, in all partitions.
    pub(super) read_offsets: i64,
    /// Number of offsets beyond the position.
    pub(super) remaining_offsets: i64,
    pub(super) fetched_bytes: usize,
}

pub(super) struct Reader<'a> {
    client: &'a Client,
    topic: Str,
    topic_id: Uuid,
    detail: Detail,
    search: Option<&'a Search>,
    /// The partitions without an error.
    scans: BTreeMap<i32, Scan<Value>>,
    /// The last stable offsets, from the responses to `read_committed` fetches.
    last_stable: Cursor,
    /// For the partitions that are read beyond their last stable offset.
    open_transactions: BTreeMap<i32, OpenTransactions>,
    deadline: Instant,
    listing: Listing,
}

impl<'a> Reader<'a> {
    pub(super) async fn new(
        client: &'a Client,
        topic: Str,
        detail: Detail,
        search: Option<&'a Search>,
        scans: BTreeMap<i32, Scan<Value>>,
    ) -> Result<Self, Error> {
        let ids = topics::names_by_id(client, Some(&topic)).await?;
        Ok(Self {
            client,
            topic,
            topic_id: ids.into_keys().next().unwrap_or_default(),
            detail,
            search,
            scans,
            last_stable: Cursor::new(),
            open_transactions: BTreeMap::new(),
            deadline: Instant::now() + MAX_DURATION,
            listing: Listing::default(),
        })
    }

    /// Reads up to `count` records.
    pub(super) async fn read(mut self, count: usize) -> Result<Listing, Error> {
        let total_offsets = self.remaining_offsets();
        while self.listing.records.len() < count {
            let needed = count - self.listing.records.len();
            let scans = self.scans.iter_mut();
            let offsets: Cursor = scans
                .filter_map(|(index, scan)| Some((*index, scan.next_fetch(needed)?)))
                .collect();
            if !offsets.is_empty() {
                if self.listing.fetched_bytes < MAX_FETCHED_BYTES && Instant::now() < self.deadline
                {
                    self.fetch(offsets, needed).await?;
                    continue;
                }
                self.listing.is_cut_short = true;
            }
            let known = self.scans.values_mut().filter(|scan| scan.rank().is_some());
            let Some(first) = known.min_by_key(|scan| scan.rank()) else { break };
            self.listing.records.extend(first.take());
        }
        self.listing.next.extend(self.scans.iter().map(|(index, scan)| (*index, scan.position())));
        self.listing.has_more = self.scans.values().any(Scan::has_more);
        self.listing.remaining_offsets += self.remaining_offsets();
        self.listing.read_offsets = total_offsets - self.listing.remaining_offsets;
        Ok(self.listing)
    }

    fn remaining_offsets(&self) -> i64 {
        self.scans.values().map(Scan::remaining).fold(0, i64::saturating_add)
    }

    /// Fetches some of these partitions from their offsets, and adds the records to their scans.
    ///
    /// Only a `read_committed` fetch lists the aborted transactions, but it ends at the last stable
    /// offset. The partitions beyond that offset are fetched when no others remain.
    async fn fetch(&mut self, mut offsets: Cursor, needed: usize) -> Result<(), Error> {
        let is_stable =
            |index: &i32, offset: i64| self.last_stable.get(index).is_none_or(|end| offset < *end);
        let read_committed = offsets.iter().any(|(index, offset)| is_stable(index, *offset));
        if read_committed {
            offsets.retain(|index, offset| is_stable(index, *offset));
        } else {
            self.find_open_transactions(&offsets).await;
        }
        let (mut has_progress, mut omitted) = (false, BTreeSet::new());
        for ((_, index), result) in self.send(&offsets, read_committed).await? {
            if has_progress && Instant::now() >= self.deadline {
                break;
            }
            let Some(mut scan) = self.scans.remove(&index) else { continue };
            let before = scan.wanted(needed);
            let added = match result {
                Ok(data) => {
                    self.listing.fetched_bytes += data.records.as_ref().map_or(0, Bytes::len);
                    if omits_records(&data, offsets[&index], read_committed) {
                        omitted.insert(index);
                    }
                    let outcomes = if read_committed {
                        self.last_stable.insert(index, data.last_stable_offset);
                        Outcomes::stable(&data)
                    } else {
                        Outcomes::unstable(&data, self.open_transactions.get(&index))
                    };
                    let bytes = data.records.unwrap_or_default();
                    let added = self.add_batches(index, &mut scan, bytes, &outcomes, needed).await;
                    added.map_err(|error| {
                        format!("Cannot read a batch after offset {}: {error}", before.start)
                    })
                }
                Err(error) => Err(error.to_string()),
            };
            has_progress |= added.is_err() || scan.wanted(needed) != before;
            if let Err(message) = added {
                self.listing.next.insert(index, scan.position());
                self.listing.remaining_offsets += scan.remaining();
                self.listing.errors.insert(index, message);
            } else {
                self.scans.insert(index, scan);
            }
        }
        // A response has at least one batch if any of its partitions can be read.
        if !has_progress {
            for (index, scan) in &mut self.scans {
                if offsets.contains_key(index) && !omitted.contains(index) {
                    let end = self.last_stable.get(index).filter(|_| read_committed);
                    scan.skip_to(end.copied().unwrap_or(i64::MAX));
                }
            }
            if !omitted.is_empty() {
                sleep(RETRY_DELAY).await;
            }
        }
        Ok(())
    }

    /// Requests the open transactions of these partitions, once for each.
    async fn find_open_transactions(&mut self, offsets: &Cursor) {
        let is_new = |index: &i32| !self.open_transactions.contains_key(index);
        let indexes: Vec<i32> = offsets.keys().copied().filter(is_new).collect();
        let found = transactions::find_open(self.client, &self.topic, &indexes).await;
        self.open_transactions.extend(found);
    }

    async fn send(
        &self,
        offsets: &Cursor,
        read_committed: bool,
    ) -> Result<Results<PartitionData>, Error> {
        let share = (FETCH_BYTES / offsets.len()).clamp(MIN_PARTITION_BYTES, MAX_PARTITION_BYTES);
        let partition = |(_, index): &Partition| FetchPartition {
            partition: *index,
            fetch_offset: offsets[index],
            partition_max_bytes: share as i32,
            ..FetchPartition::default()
        };
        let request = |partitions: &[Partition]| FetchRequest {
            max_bytes: FETCH_BYTES as i32,
            isolation_level: read_committed.into(),
            topics: vec![FetchTopic {
                topic: self.topic.clone(),
                topic_id: self.topic_id,
                partitions: partitions.iter().map(partition).collect(),
            }],
            ..FetchRequest::default()
        };
        let results = |response: FetchResponse| {
            let partitions = response.responses.into_iter().flat_map(|topic| topic.partitions);
            let results = partitions.map(|data| {
                let partition = (self.topic.clone(), data.partition_index);
                (partition, check(data.error_code, None).map(|()| data))
            });
            results.collect::<Vec<_>>()
        };
        let partitions = offsets.keys().map(|index| (self.topic.clone(), *index));
        self.client.send_to_leaders(partitions, request, results).await
    }

    async fn add_batches(
        &self,
        index: i32,
        scan: &mut Scan<Value>,
        mut rest: Bytes,
        outcomes: &Outcomes<'_>,
        needed: usize,
    ) -> Result<(), BatchError> {
        let mut is_first = true;
        while !scan.wanted(needed).is_empty() {
            let header = match StoredHeader::parse(&rest) {
                Ok(header) if header.size() <= rest.len() => header,
                // The size limit of a response may cut its last batch.
                Ok(_) | Err(BatchError::Incomplete { .. }) => break,
                Err(error) => return Err(error),
            };
            let bytes = rest.split_to(header.size());
            header.verify_crc(&bytes)?;
            let batch = header.to_batch(&bytes, MAX_BATCH_BYTES)?;
            if is_first && self.search.is_some() {
                scan.fit_window(batch.header().base_offset);
            }
            is_first = false;
            if !batch.header().is_control() {
                let outcome = outcomes.of(batch.header());
                for record in &batch.records(MAX_BATCH_BYTES)? {
                    let record = record?;
                    let Record { offset, timestamp, .. } = record;
                    if scan.wanted(needed).contains(&offset)
                        && self.search.is_none_or(|search| search.matches(&record))
                    {
                        let record = self.detail.to_json(index, &record, outcome);
                        scan.add(Row { offset, timestamp, record }, needed);
                    }
                }
            }
            if !scan.wanted(needed).is_empty() {
                scan.skip_to(header.next_offset());
            }
            // A few compressed bytes can take long to read. The survey runs on this thread, and
            // would report brokers as silent if it had to wait.
            yield_now().await;
            if Instant::now() >= self.deadline {
                break;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_response_is_the_end_only_from_the_last_visible_offset_on() {
        let empty =
            PartitionData { last_stable_offset: 5, high_watermark: 8, ..PartitionData::default() };
        assert!(omits_records(&empty, 4, true) && !omits_records(&empty, 5, true));
        assert!(omits_records(&empty, 7, false) && !omits_records(&empty, 8, false));
        let full = PartitionData { records: Some(Bytes::from_static(b"batch")), ..empty };
        assert!(!omits_records(&full, 4, true));
    }
}
