//! Fetches records from the leader of partitions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use kraftig_spec::collect::CollectTree as _;
use kraftig_wire::batch::{
    Batch, BatchError, BatchHeader, Record, Records, StoredHeader, TimestampType,
};
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use kraftig_wire::messages::fetch_response::{AbortedTransaction, PartitionData};
use kraftig_wire::{ErrorCode, Str, Uuid};

use super::leader::{Leader, Outcome};
use super::partition::Target;
use super::{ConsumerOptions, by_topic};
use crate::{Error, Partition, check};

/// The type of an abort marker in the key of a control record.
const ABORT: [u8; 2] = [0, 0];

/// A batch of records from a partition.
#[derive(Clone, Debug)]
pub struct Fetched {
    /// The partition.
    pub partition: Partition,
    /// The source of the records' timestamps. `None` if they have none.
    pub timestamp_type: Option<TimestampType>,
    /// The epoch of the leader that appended the batch, or -1.
    pub leader_epoch: i32,
    /// The offset after the last record.
    pub next_offset: i64,
    /// The offset of the first record that is not consumed yet. The batch may start with others.
    first_offset: i64,
    /// `None` for the markers of transactions.
    records: Option<Records>,
    transaction: Option<Uncommitted>,
    /// Is set if a share consumer has acquired the records. The batch may then end with others.
    delivery_count: Option<i16>,
}

/// The transaction of records that are not known to be committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Uncommitted {
    /// It was aborted. See [`Consumer::include_aborted`](super::Consumer::include_aborted).
    Aborted,
    /// It may be open, committed or aborted. With `read_uncommitted`, a leader does not say which.
    Unknown,
}

impl Fetched {
    /// Returns `None` if the records are committed, or part of no transaction.
    pub fn uncommitted(&self) -> Option<Uncommitted> {
        self.transaction
    }

    /// Iterates over the records.
    pub fn records(&self) -> impl Iterator<Item = Result<Record<'_>, BatchError>> {
        let records = self.records.iter().flatten();
        let is_new = |record: &Record<'_>| record.offset >= self.first_offset;
        let end = self.delivery_count.map(|_| self.next_offset);
        let is_before_end = move |record: &Record<'_>| end.is_none_or(|end| record.offset < end);
        let records = records.take_while(move |it| it.as_ref().map_or(true, is_before_end));
        records.filter(move |record| record.as_ref().map_or(true, is_new))
    }

    /// Returns how often a share group has delivered the records, this time included.
    pub fn delivery_count(&self) -> Option<i16> {
        self.delivery_count
    }

    /// Returns a part of the batch that a share consumer has acquired.
    pub(super) fn acquired(&self, first_offset: i64, last_offset: i64, count: i16) -> Self {
        let next_offset = last_offset.saturating_add(1);
        Self { first_offset, next_offset, delivery_count: Some(count), ..self.clone() }
    }

    /// Returns the consumer's position before this batch.
    pub fn first_offset(&self) -> i64 {
        self.first_offset
    }

    pub(super) fn is_visible(&self, includes_aborted: bool) -> bool {
        self.records.is_some()
            && (includes_aborted || self.transaction != Some(Uncommitted::Aborted))
    }
}

/// Fetches partitions from their offsets. A throttled response may omit partitions.
pub(super) async fn fetch(
    leader: &mut Leader<'_>,
    offsets: &[(&Target, i64)],
    may_wait: bool,
) -> Result<BTreeMap<Partition, Result<Outcome, Error>>, Error> {
    let options = leader.options;
    let response = leader.send(&request(offsets, options, may_wait)).await?;
    leader.throttle = Duration::from_millis(response.throttle_time_ms.try_into().unwrap_or(0));
    check(response.error_code, None)?;
    let names: BTreeMap<Uuid, &Str> =
        offsets.iter().map(|(target, _)| (target.topic_id, &target.partition.0)).collect_tree();
    let offsets: BTreeMap<&Partition, i64> =
        offsets.iter().map(|(target, offset)| (&target.partition, *offset)).collect_tree();
    let limit = leader.client.options().max_response_bytes;
    let mut results = BTreeMap::new();
    for topic in response.responses {
        // Newer versions have no names, older ones no ids.
        let by_id = names.get(&topic.topic_id).copied().filter(|_| topic.topic.is_empty());
        let name = by_id.unwrap_or(&topic.topic);
        for data in topic.partitions {
            let requested = offsets.get_key_value(&(name.clone(), data.partition_index));
            let Some((&partition, &offset)) = requested else { continue };
            let end =
                if options.read_committed { data.last_stable_offset } else { data.high_watermark };
            let batches = check(data.error_code, None)
                .and_then(|()| read(data, partition, offset, options, limit));
            results.insert(partition.clone(), batches.map(|it| Outcome::Records(it, end)));
        }
    }
    Ok(results)
}

fn request(offsets: &[(&Target, i64)], options: &ConsumerOptions, may_wait: bool) -> FetchRequest {
    let partitions = offsets.iter().map(|&(target, fetch_offset)| {
        // The leader rejects another epoch than its own. So the position is validated after each
        // change of the leader, and the request needs no last fetched epoch.
        let partition = FetchPartition {
            partition: target.partition.1,
            current_leader_epoch: target.leader_epoch,
            fetch_offset,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            partition_max_bytes: options.max_partition_bytes,
            ..FetchPartition::default()
        };
        ((target.partition.0.clone(), target.topic_id), partition)
    });
    let topic = |(topic, topic_id), partitions| FetchTopic { topic, topic_id, partitions };
    FetchRequest {
        replica_id: -1,
        max_wait_ms: if may_wait { options.max_wait.as_millis() as i32 } else { 0 },
        min_bytes: options.min_bytes,
        max_bytes: options.max_bytes,
        isolation_level: options.read_committed.into(),
        session_id: 0,
        session_epoch: -1,
        topics: by_topic(partitions, topic),
        ..FetchRequest::default()
    }
}

/// Reads the batches of a partition. A damaged batch is an error only if it is the first one, so
/// that the records before it are returned.
fn read(
    data: PartitionData,
    partition: &Partition,
    mut offset: i64,
    options: &ConsumerOptions,
    limit: usize,
) -> Result<Vec<Fetched>, Error> {
    let mut aborted = Aborted::new(data.aborted_transactions.unwrap_or_default());
    let mut rest = data.records.unwrap_or_default();
    let mut fetched = Vec::new();
    let damage = loop {
        let (batch, mut next) = match decode(&mut rest, partition, options.checks_crc, limit) {
            Ok(Some(next)) => next,
            Ok(None) => return Ok(fetched),
            Err(why) => break why,
        };
        next.transaction = match &next.records {
            Some(records) if options.read_committed => {
                aborted.contain(batch.header(), records).then_some(Uncommitted::Aborted)
            }
            _ => batch.header().is_transactional().then_some(Uncommitted::Unknown),
        };
        next.records.take_if(|_| batch.header().is_control());
        // The first batch may start before the requested offset.
        (next.first_offset, next.next_offset) = (offset, next.next_offset.max(offset));
        offset = next.next_offset;
        fetched.push(next);
    };
    if fetched.is_empty() {
        let message = Some(format!("at offset {offset}: {damage}").into());
        return Err(Error::Response { code: ErrorCode::CORRUPT_MESSAGE, message });
    }
    Ok(fetched)
}

/// Removes the first batch, and returns it with all its records. The error describes the damage.
pub(super) fn decode(
    rest: &mut Bytes,
    partition: &Partition,
    checks_crc: bool,
    limit: usize,
) -> Result<Option<(Batch, Fetched)>, String> {
    if rest.is_empty() {
        return Ok(None);
    }
    let next = next_batch(rest, checks_crc, limit).map_err(|error| error.to_string())?;
    let (header, batch) = next.ok_or("the response has no complete batch")?;
    // Messages of magic 0 have no timestamp.
    let has_timestamp = header.batch().is_some() || header.max_timestamp() >= 0;
    let fetched = Fetched {
        partition: partition.clone(),
        timestamp_type: has_timestamp.then(|| batch.header().timestamp_type()),
        leader_epoch: batch.header().leader_epoch,
        next_offset: header.next_offset(),
        first_offset: 0,
        records: Some(batch.records(limit).map_err(|error| error.to_string())?),
        transaction: None,
        delivery_count: None,
    };
    Ok(Some((batch, fetched)))
}

/// Removes the first batch. Returns `None` if it is incomplete.
fn next_batch(
    rest: &mut Bytes,
    checks_crc: bool,
    limit: usize,
) -> Result<Option<(StoredHeader, Batch)>, BatchError> {
    let header = match StoredHeader::parse(rest) {
        Err(BatchError::Incomplete { .. }) => return Ok(None),
        header => header?,
    };
    if header.size() > rest.len() {
        return Ok(None);
    }
    let bytes = rest.split_to(header.size());
    if checks_crc {
        header.verify_crc(&bytes)?;
    }
    Ok(Some((header, header.to_batch(&bytes, limit)?)))
}

/// The aborted transactions of a response.
struct Aborted {
    /// By first offset.
    later: VecDeque<AbortedTransaction>,
    /// The producers whose transaction has started before the current batch, and ends after it.
    producers: BTreeSet<i64>,
}

impl Aborted {
    fn new(mut transactions: Vec<AbortedTransaction>) -> Self {
        transactions.sort_unstable_by_key(|transaction| transaction.first_offset);
        Self { later: transactions.into(), producers: BTreeSet::new() }
    }

    /// Returns whether the next batch is part of an aborted transaction.
    fn contain(&mut self, header: &BatchHeader, records: &Records) -> bool {
        while let Some(next) = self.later.pop_front_if(|it| it.first_offset <= header.last_offset())
        {
            self.producers.insert(next.producer_id);
        }
        if !header.is_control() {
            return header.is_transactional() && self.producers.contains(&header.producer_id);
        }
        let marker = records.iter().next().and_then(Result::ok).and_then(|record| record.key);
        if marker.is_some_and(|key| key.get(2..4) == Some(&ABORT)) {
            self.producers.remove(&header.producer_id);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use kraftig_spec::producer::Marker;
    use kraftig_wire::batch::{BatchBuilder, marker_batch, set_base_offset_and_epoch};

    use super::*;

    /// Two producers write in turn. The first one aborts its transaction and commits the next one.
    #[test]
    fn records_of_aborted_transactions_are_omitted() {
        let batch = |producer_id: i64, value: &str| {
            let mut batch = BatchBuilder::new_transactional(0, 0, 5, producer_id, 0);
            batch.push(None, Some(value.as_bytes()));
            batch.build()
        };
        let marker = |producer_id: i64, aborts: bool| {
            let (epoch, coordinator_epoch, timestamp) = (0, 0, 5);
            marker_batch(&Marker { producer_id, epoch, aborts, coordinator_epoch, timestamp })
        };
        let batches = [
            batch(1, "aborted"),
            batch(2, "a"),
            marker(1, true),
            batch(1, "b"),
            marker(1, false),
            batch(2, "c"),
            marker(2, false),
        ];
        let mut records = BytesMut::new();
        for (offset, batch) in batches.into_iter().enumerate() {
            let mut batch = BytesMut::from(batch);
            set_base_offset_and_epoch(&mut batch, offset as i64, 0).unwrap();
            records.extend_from_slice(&batch);
        }
        // The last batch of a response may be incomplete.
        records.extend_from_slice(&batch(1, "incomplete")[..70]);
        let records = records.freeze();
        for (read_committed, first_offset, expected) in [
            (true, 0, &["a", "b", "c"][..]),
            (false, 0, &["aborted", "a", "b", "c"]),
            (true, 5, &["c"]),
        ] {
            let aborted = AbortedTransaction { producer_id: 1, first_offset: 0 };
            let data = PartitionData {
                aborted_transactions: read_committed.then(|| vec![aborted]),
                records: Some(records.clone()),
                ..PartitionData::default()
            };
            let partition = (Str::from_static("t"), 0);
            let options = ConsumerOptions { read_committed, ..ConsumerOptions::default() };
            let fetched = read(data, &partition, first_offset, &options, 1000).unwrap();
            let values =
                fetched.iter().filter(|it| it.is_visible(false)).flat_map(Fetched::records);
            let values: Vec<_> = values.map(|it| it.unwrap().value.unwrap()).collect();
            let expected: Vec<_> = expected.iter().map(|value| value.as_bytes()).collect();
            assert_eq!((values, fetched.last().unwrap().next_offset), (expected, 7));
        }
    }

    #[test]
    fn the_records_before_a_damaged_batch_are_returned() {
        let mut batch = BatchBuilder::new(0, 0, 5);
        batch.push(None, Some(b"value"));
        let batch = batch.build();
        let mut damaged = batch.to_vec();
        damaged[66] ^= 1;
        let count = |records: &[&[u8]]| {
            let data = PartitionData {
                records: Some(records.concat().into()),
                ..PartitionData::default()
            };
            let fetched = read(data, &("t".into(), 0), 0, &ConsumerOptions::default(), 1000);
            fetched.map(|fetched| fetched.len()).map_err(|error| error.code())
        };
        assert_eq!(count(&[]), Ok(0));
        assert_eq!(count(&[&batch[..], &damaged[..]]), Ok(1));
        assert_eq!(count(&[&damaged[..], &batch[..]]), Err(Some(ErrorCode::CORRUPT_MESSAGE)));
        assert_eq!(count(&[&batch[..65]]), Err(Some(ErrorCode::CORRUPT_MESSAGE)));
    }
}
