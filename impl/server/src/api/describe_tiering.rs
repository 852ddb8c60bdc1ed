//! The handler of `DescribeTiering` (key 20004), which only kraftig has.

use std::cmp::Reverse;

use kraftig_wire::Str;
use kraftig_wire::messages::describe_tiering_request::DescribeTieringRequest;
use kraftig_wire::messages::describe_tiering_response::{
    DescribeTieringResponse, MissingObjects, TieredPartition,
};

use super::Services;
use crate::storage::{Partition, now_ms};
use crate::tiering::Tiering;

/// Describes the store, and the tiered partitions of this broker. Waits for their locks.
pub(crate) fn describe_tiering(
    services: &Services,
    request: &DescribeTieringRequest,
) -> DescribeTieringResponse {
    let tiering = services.tiering.as_ref();
    let others = tiering.into_iter().flat_map(|it| it.brokers_with_other_store());
    let mut response = DescribeTieringResponse {
        is_enabled: tiering.is_some(),
        store_error: tiering.and_then(|it| it.last_error()).map(Str::from),
        store_remark: tiering.and_then(|it| it.objects.remark()).map(Str::from),
        marker: tiering.and_then(|it| it.token()).unwrap_or_default(),
        found_markers: tiering.map_or_default(|it| it.found_tokens()),
        brokers_with_other_store: others.map(|id| id.0).collect(),
        ..DescribeTieringResponse::default()
    };
    if request.only_marker {
        return response;
    }
    let now = now_ms();
    for partition in services.broker.replicas.tiered() {
        response.tiered_replicas += 1;
        if let Some(missing) = tiering.and_then(|it| missing_objects(it, &partition)) {
            response.replicas_missing_objects += 1;
            response.missing_objects.push(missing);
        }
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
    response.missing_objects.sort_by_key(|it| it.is_on_disk);
    let limit = usize::try_from(request.max_partitions).unwrap_or_default();
    response.partitions.truncate(limit);
    response.missing_objects.truncate(limit);
    response
}

fn missing_objects(tiering: &Tiering, partition: &Partition) -> Option<MissingObjects> {
    let sightings = tiering.sightings_of(partition.key());
    if !sightings.has_missing() {
        return None;
    }
    let missing =
        partition.with_catalog(|catalog, log| sightings.first_missing(catalog, log))??;
    Some(MissingObjects {
        topic_name: Str::from(&*partition.topic),
        partition_index: partition.index,
        start_offset: missing.offsets.start.0,
        end_offset: missing.offsets.end.0,
        is_on_disk: missing.is_on_disk,
    })
}
