//! Finds the outcome of the transaction that has written a batch.
//!
//! Below the last stable offset, all transactions have ended, and a `read_committed` fetch lists
//! the aborted ones. Beyond it, the broker only reports which transactions are open. The outcome of
//! another one is known if its marker is in the same Fetch response.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use kraftig_client::{Client, Partition, check};
use kraftig_wire::Str;
use kraftig_wire::batch::{Batch, BatchError, BatchHeader, StoredHeader};
use kraftig_wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use kraftig_wire::messages::describe_producers_response::DescribeProducersResponse;
use kraftig_wire::messages::fetch_response::PartitionData;
use serde::Serialize;

/// Maximum size of the records of a marker's batch in bytes.
const MAX_MARKER_BYTES: usize = 1 << 10;

/// The first offset of each open transaction of a partition, by producer id.
pub(super) type OpenTransactions = BTreeMap<i64, i64>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    Committed,
    Aborted,
    Open,
    Unknown,
}

/// The outcomes of the transactions in the Fetch response of a partition.
pub(super) struct Outcomes<'a> {
    /// The markers in the response, by producer id and offset.
    markers: BTreeMap<(i64, i64), Outcome>,
    /// The producer id and the first offset of each aborted transaction. `None` beyond the last
    /// stable offset.
    aborted: Option<BTreeSet<(i64, i64)>>,
    open: Option<&'a OpenTransactions>,
}

impl<'a> Outcomes<'a> {
    /// Reads the response to a `read_committed` fetch.
    pub(super) fn stable(data: &PartitionData) -> Self {
        let aborted = data.aborted_transactions.iter().flatten();
        let aborted = aborted.map(|it| (it.producer_id, it.first_offset)).collect();
        Self { markers: markers(data), aborted: Some(aborted), open: None }
    }

    /// Reads the response to a fetch beyond the last stable offset.
    pub(super) fn unstable(data: &PartitionData, open: Option<&'a OpenTransactions>) -> Self {
        Self { markers: markers(data), aborted: None, open }
    }

    /// Returns the outcome for a batch of the response, or `None` if it has no transaction.
    pub(super) fn of(&self, batch: &BatchHeader) -> Option<Outcome> {
        if !batch.is_transactional() {
            return None;
        }
        let (producer, offset) = (batch.producer_id, batch.base_offset);
        let (first, this, last) = ((producer, i64::MIN), (producer, offset), (producer, i64::MAX));
        if let Some(aborted) = &self.aborted {
            // A transaction that has started before the producer's previous marker is another one.
            let previous = self.markers.range(first..this).next_back().map_or(first, |it| *it.0);
            let is_aborted = aborted.range(previous..=this).next().is_some();
            return Some(if is_aborted { Outcome::Aborted } else { Outcome::Committed });
        }
        if let Some((_, outcome)) = self.markers.range(this..=last).next() {
            return Some(*outcome);
        }
        let start = self.open.and_then(|open| open.get(&producer));
        let is_open = start.is_some_and(|start| *start <= offset);
        Some(if is_open { Outcome::Open } else { Outcome::Unknown })
    }
}

fn markers(data: &PartitionData) -> BTreeMap<(i64, i64), Outcome> {
    let mut markers = BTreeMap::new();
    let mut rest = data.records.clone().unwrap_or_default();
    while let Some(header) = StoredHeader::parse(&rest).ok().filter(|it| it.size() <= rest.len()) {
        let bytes = rest.split_to(header.size());
        if let Some(batch) = header.batch().filter(|batch| batch.is_control()) {
            // The reader reports a damaged batch when it gets there.
            let Ok(outcome) = read_marker(&bytes) else { break };
            markers.extend(outcome.map(|it| ((batch.producer_id, batch.base_offset), it)));
        }
    }
    markers
}

/// Returns the outcome in a control batch. Compaction may have removed its record.
fn read_marker(bytes: &Bytes) -> Result<Option<Outcome>, BatchError> {
    let batch = Batch::parse(bytes)?;
    batch.verify_crc()?;
    let records = batch.records(MAX_MARKER_BYTES)?;
    let key = records.iter().next().transpose()?.and_then(|record| record.key);
    // The key has a version and a type.
    Ok(match key {
        Some([_, _, 0, 0, ..]) => Some(Outcome::Aborted),
        Some([_, _, 0, 1, ..]) => Some(Outcome::Committed),
        _ => None,
    })
}

/// Returns the open transactions of each of these partitions. After an error a partition has none,
/// so that its records are shown with an unknown outcome.
pub(super) async fn find_open(
    client: &Client,
    topic: &Str,
    indexes: &[i32],
) -> BTreeMap<i32, OpenTransactions> {
    let request = |partitions: &[Partition]| DescribeProducersRequest {
        topics: vec![TopicRequest {
            name: topic.clone(),
            partition_indexes: partitions.iter().map(|(_, index)| *index).collect(),
        }],
    };
    let results = |response: DescribeProducersResponse| {
        let partitions = response.topics.into_iter().flat_map(|it| it.partitions);
        let results = partitions.map(|partition| {
            let producers = partition.active_producers.iter();
            let starts = producers.map(|it| (it.producer_id, it.current_txn_start_offset));
            let open: OpenTransactions = starts.filter(|(_, start)| *start >= 0).collect();
            let result = check(partition.error_code, None).map(|()| open);
            ((topic.clone(), partition.partition_index), result)
        });
        results.collect::<Vec<_>>()
    };
    let partitions = indexes.iter().map(|index| (topic.clone(), *index));
    let mut found = client.send_to_leaders(partitions, request, results).await.unwrap_or_default();
    let open = |index: &i32| {
        let open = found.remove(&(topic.clone(), *index)).and_then(Result::ok);
        (*index, open.unwrap_or_default())
    };
    indexes.iter().map(open).collect()
}

#[cfg(test)]
mod tests {
    use kraftig_spec::producer::Marker;
    use kraftig_wire::batch::{BatchBuilder, marker_batch, set_base_offset_and_epoch};
    use kraftig_wire::messages::fetch_response::AbortedTransaction;

    use super::Outcome::{Aborted, Committed, Open, Unknown};
    use super::*;

    fn written(offset: i64, producer_id: i64) -> Vec<u8> {
        let mut batch = BatchBuilder::new_transactional(offset, 0, 5, producer_id, 0);
        batch.push(None, Some(b"value"));
        batch.build().to_vec()
    }

    fn marker(offset: i64, producer_id: i64, aborts: bool) -> Vec<u8> {
        let marker = Marker { producer_id, epoch: 0, aborts, coordinator_epoch: 0, timestamp: 5 };
        let mut batch = marker_batch(&marker).to_vec();
        set_base_offset_and_epoch(&mut batch, offset, 0).unwrap();
        batch
    }

    /// Producer 1 aborts a transaction and starts another one. Producer 2 commits one, and also
    /// starts another one.
    fn log() -> Vec<Vec<u8>> {
        vec![
            written(10, 1),
            written(11, 2),
            marker(12, 1, true),
            written(13, 1),
            marker(14, 2, false),
            written(15, 2),
        ]
    }

    fn response() -> PartitionData {
        PartitionData { records: Some(log().concat().into()), ..PartitionData::default() }
    }

    fn of_records(outcomes: &Outcomes<'_>) -> Vec<Outcome> {
        let headers = log().into_iter().map(|batch| BatchHeader::parse(&batch).unwrap());
        headers.filter(|it| !it.is_control()).filter_map(|it| outcomes.of(&it)).collect()
    }

    #[test]
    fn an_aborted_transaction_ends_at_its_marker() {
        let aborted = [(1, 4), (2, 15)]
            .map(|(producer_id, first_offset)| AbortedTransaction { producer_id, first_offset });
        let data = PartitionData { aborted_transactions: Some(aborted.to_vec()), ..response() };
        assert_eq!(of_records(&Outcomes::stable(&data)), [Aborted, Committed, Committed, Aborted]);
    }

    #[test]
    fn beyond_the_last_stable_offset_only_markers_show_an_outcome() {
        let open = OpenTransactions::from([(1, 13), (2, 20)]);
        let outcomes = Outcomes::unstable(&response(), Some(&open));
        assert_eq!(of_records(&outcomes), [Aborted, Committed, Open, Unknown]);
    }
}
