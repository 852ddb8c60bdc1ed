//! Finds hanging transactions, by the rule of `transactions find-hanging`.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use kraftig_client::HostPort;
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest};
use kraftig_wire::messages::describe_transactions_request::DescribeTransactionsRequest;
use kraftig_wire::messages::list_transactions_request::ListTransactionsRequest;

use super::HangingTransaction;
use super::brokers::Cluster;
use super::nodes::{NoResult, Stage};
use super::partitions::{self, Share};

/// The default of `transaction.max.timeout.ms`.
const MAX_DURATION_MS: i64 = 15 * 60_000;

/// Returns the transactions that have been idle for too long, and that no coordinator has, or the
/// first broker without a result.
///
/// A coordinator silently omits the transactional ids that a user may not describe, so the result
/// is only reliable for an administrator.
pub(super) async fn find_hanging(
    stage: Stage<'_>,
    cluster: &Cluster,
    partitions: &partitions::Reading,
    is_administrator: bool,
    now_ms: i64,
) -> Result<Vec<HangingTransaction>, (i32, NoResult)> {
    let shares = partitions.by_leader(cluster, &partitions.unstable);
    let limit_ms = now_ms.saturating_sub(MAX_DURATION_MS);
    let mut idle = idle_since(stage, &shares, limit_ms).await?;
    if idle.is_empty() {
        return Ok(idle);
    }
    if !is_administrator {
        let denied = NoResult::Response(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
        return Err((shares[0].leader, denied));
    }
    let producers: Vec<i64> = idle.iter().map(|it| it.producer_id).collect();
    let brokers = cluster.brokers.iter().filter(|(_, broker)| !broker.is_fenced);
    let (ids, queries): (Vec<i32>, Vec<_>) =
        brokers.map(|(id, it)| (*id, coordinated(stage, &it.address, &producers))).unzip();
    let results = join_all(queries).await;
    for (id, result) in ids.into_iter().zip(results) {
        let known = result.map_err(|why| (id, why))?;
        idle.retain(|it| !known.contains(&(it.producer_id, it.topic.clone(), it.partition)));
    }
    if !idle.is_empty() {
        // A transaction whose records have old timestamps may have ended meanwhile.
        let remaining = idle_since(stage, &shares, limit_ms).await?;
        idle.retain(|it| remaining.contains(it));
    }
    Ok(idle)
}

/// Returns the open transactions whose last record is from before `limit_ms`.
async fn idle_since(
    stage: Stage<'_>,
    shares: &[Share],
    limit_ms: i64,
) -> Result<Vec<HangingTransaction>, (i32, NoResult)> {
    let queries: Vec<_> = shares.iter().map(|share| open(stage, share)).collect();
    let results = join_all(queries).await;
    let mut idle = Vec::new();
    for (share, result) in shares.iter().zip(results) {
        idle.extend(result.map_err(|why| (share.leader, why))?);
    }
    idle.retain(|it| it.last_timestamp_ms < limit_ms);
    Ok(idle)
}

/// Returns the open transactions in the partitions of a leader.
async fn open(stage: Stage<'_>, share: &Share) -> Result<Vec<HangingTransaction>, NoResult> {
    let topic = |(name, partition_indexes)| TopicRequest { name, partition_indexes };
    let request =
        DescribeProducersRequest { topics: share.topics().into_iter().map(topic).collect() };
    let mut open = Vec::new();
    for topic in stage.send(&share.address, &request).await?.topics {
        for partition in topic.partitions {
            NoResult::check(partition.error_code)?;
            let producers = partition.active_producers.iter();
            open.extend(producers.filter(|it| it.current_txn_start_offset >= 0).map(|it| {
                HangingTransaction {
                    topic: topic.name.to_string(),
                    partition: partition.partition_index,
                    producer_id: it.producer_id,
                    start_offset: it.current_txn_start_offset,
                    last_timestamp_ms: it.last_timestamp,
                }
            }));
        }
    }
    Ok(open)
}

/// Returns the producer, topic and partition of each marker that a coordinator has yet to write
/// for these producers.
async fn coordinated(
    stage: Stage<'_>,
    broker: &HostPort,
    producers: &[i64],
) -> Result<BTreeSet<(i64, String, i32)>, NoResult> {
    let request =
        ListTransactionsRequest { producer_id_filters: producers.to_vec(), ..Default::default() };
    let listed = stage.send(broker, &request).await?;
    NoResult::check(listed.error_code)?;
    let ids = listed.transaction_states.into_iter().map(|it| it.transactional_id);
    let request = DescribeTransactionsRequest { transactional_ids: ids.collect() };
    let mut markers = BTreeSet::new();
    for transaction in stage.send(broker, &request).await?.transaction_states {
        NoResult::check(transaction.error_code)?;
        for topic in &transaction.topics {
            let marker = |index: &i32| (transaction.producer_id, topic.topic.to_string(), *index);
            markers.extend(topic.partitions.iter().map(marker));
        }
    }
    Ok(markers)
}
