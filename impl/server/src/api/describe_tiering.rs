//! The handler of `DescribeTiering` (key 20004), which only kraftig has.

use std::cmp::Reverse;

use kraftig_wire::Str;
use kraftig_wire::messages::describe_tiering_response::{DescribeTieringResponse, TieredPartition};

use super::Services;
use crate::storage::now_ms;

/// Describes the store, and the tiered partitions that this broker leads. Lists at most
/// `max_partitions` of them. Waits for their locks.
pub(crate) fn describe_tiering(
    services: &Services,
    max_partitions: i32,
) -> DescribeTieringResponse {
    let tiering = services.tiering.as_ref();
    let mut response = DescribeTieringResponse {
        is_enabled: tiering.is_some(),
        store_error: tiering.and_then(|it| it.last_error()).map(Str::from),
        ..DescribeTieringResponse::default()
    };
    let now = now_ms();
    for partition in services.broker.replicas.tiered() {
        let Some(backlog) = partition.backlog(now) else { continue };
        response.tiered_partitions += 1;
        response.waiting_partitions += i32::from(!backlog.is_loaded);
        response.partitions_with_gap += i32::from(backlog.gap.is_some());
        for (sum, value) in [
            (&mut response.backlog_segments, backlog.segments),
            (&mut response.backlog_bytes, backlog.bytes),
            (&mut response.remote_segments, backlog.remote_segments),
            (&mut response.remote_bytes, backlog.remote_bytes),
            (&mut response.deleting_segments, backlog.deleting_segments),
        ] {
            *sum = sum.saturating_add_unsigned(value);
        }
        if backlog.segments > 0 || backlog.gap.is_some() {
            let (gap_start_offset, gap_end_offset) = backlog.gap.unwrap_or((-1, -1));
            response.partitions.push(TieredPartition {
                topic_name: Str::from(&*partition.topic),
                partition_index: partition.index,
                backlog_segments: i64::try_from(backlog.segments).unwrap_or(i64::MAX),
                backlog_bytes: i64::try_from(backlog.bytes).unwrap_or(i64::MAX),
                gap_start_offset,
                gap_end_offset,
            });
        }
    }
    response.partitions.sort_by_key(|it| Reverse((it.gap_end_offset >= 0, it.backlog_bytes)));
    response.partitions.truncate(usize::try_from(max_partitions).unwrap_or_default());
    response
}
