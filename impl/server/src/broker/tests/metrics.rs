//! Metrics of partitions.

use std::io::{Seek, SeekFrom, Write};

use super::*;
use crate::storage::{Count, Extent};

#[tokio::test]
async fn requests_are_counted() {
    let node = Node::new();
    let size = batch(1).len() as u64;
    node.produce("t", batch(1)).await;
    node.produce("t", batch(1)).await;
    assert_eq!(found(&node.fetch_from("t", 1).await).len(), 1);
    let partition = node.replicas.find(TopicRef::Name("t"), 0).unwrap();
    let counts = |count: Count| partition.traffic.counts()[count as usize];
    assert_eq!((counts(Count::ProduceRequests), counts(Count::FailedProduceRequests)), (2, 0));
    assert_eq!((counts(Count::FetchRequests), counts(Count::FailedFetchRequests)), (1, 0));

    // The last batches are found without their headers.
    for _ in 0..30 {
        node.produce("t", batch(1)).await;
    }
    // The length of the second batch.
    let log = node.directory.path().join("t-0/00000000000000000000.log");
    let mut log = std::fs::OpenOptions::new().write(true).open(log).unwrap();
    log.seek(SeekFrom::Start(size + 8)).unwrap();
    log.write_all(&[0xff; 4]).unwrap();
    assert_eq!(node.fetch_from("t", 1).await.error_code, ErrorCode::KAFKA_STORAGE_ERROR.0);
    // Clients retry after this error. Damage has its own metrics.
    assert_eq!((counts(Count::FetchRequests), counts(Count::FailedFetchRequests)), (2, 0));
}

#[tokio::test]
async fn the_extent_of_a_log_in_use_is_the_last_known_one() {
    let node = Node::new();
    node.produce("t", batch(3)).await;
    let partition = node.replicas.find(TopicRef::Name("t"), 0).unwrap();
    let extent = Extent { bytes: batch(3).len() as u64, start_offset: 0, end_offset: 3 };
    let current = || partition.figures().map(|figures| figures.extent);
    assert_eq!(current(), Some(extent));
    node.produce("t", batch(1)).await;
    // This simulates an append that waits for a slow disk.
    assert_eq!(partition.with_log(|_, _| current()), Some(Some(extent)));
    assert_eq!(current().unwrap().end_offset, 4);
}
