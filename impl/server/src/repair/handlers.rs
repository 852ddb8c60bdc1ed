//! The handlers of `DescribeDamage` (key 20002), `GiveUpRecords` (key 20003) and `StartScrub` (key
//! 20005), which only kraftig has. They concern only the replicas on this broker.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use kraftig_wire::messages::describe_damage_request::DescribeDamageRequest;
use kraftig_wire::messages::describe_damage_response::{
    DamagedPartition, DescribeDamageResponse, DirectoryScrub, DroppedRecords, GivenUpRecords,
    OffsetRange, SetAsideRecords,
};
use kraftig_wire::messages::give_up_records_request::GiveUpRecordsRequest;
use kraftig_wire::messages::give_up_records_response::GiveUpRecordsResponse;
use kraftig_wire::messages::start_scrub_request::StartScrubRequest;
use kraftig_wire::messages::start_scrub_response::StartScrubResponse;
use kraftig_wire::{ErrorCode, Str};

use super::{blocking, offsets_text};
use crate::storage::{Dropped, Partition, ReplicaManager, TopicRef, now_ms};

/// Handles `DescribeDamage`.
pub(crate) fn describe_damage(
    replicas: &ReplicaManager,
    request: &DescribeDamageRequest,
) -> DescribeDamageResponse {
    let limit = usize::try_from(request.max_partitions).unwrap_or_default();
    // Read first, so that a response with the end of a scrub has all that it has found.
    let requested = replicas.scrub.requested();
    let mut partitions: Vec<_> = replicas.damaged().iter().filter_map(|it| describe(it)).collect();
    let damaged_partitions = i32::try_from(partitions.len()).unwrap_or(i32::MAX);
    partitions.truncate(limit);
    let set_aside = |(partition, bytes): (Arc<Partition>, u64)| SetAsideRecords {
        topic_name: Str::from(&*partition.topic),
        partition_index: partition.index,
        bytes: signed(bytes),
    };
    let now = now_ms();
    let scrub = |(directory, finished_ms): (PathBuf, Option<i64>)| DirectoryScrub {
        log_dir: Str::from(&*directory.to_string_lossy()),
        age_ms: finished_ms.map_or(-1, |ms| now.saturating_sub(ms).max(0)),
    };
    let counters = replicas.damage_counters();
    let count = |it: &AtomicU64| signed(it.load(Ordering::Relaxed));
    DescribeDamageResponse {
        noticed: count(&counters.noticed),
        repairs: count(&counters.repairs),
        damaged_partitions,
        partitions,
        set_aside: replicas.set_aside().into_iter().take(limit).map(set_aside).collect(),
        scrubs: replicas.scrub.tours().into_iter().map(scrub).collect(),
        rebuilt_files: count(&counters.rebuilt_files),
        given_up: losses(replicas, limit),
        dropped: replicas.dropped().iter().take(limit).map(dropped).collect(),
        is_scrubbing: requested.is_some_and(|it| it.is_running),
        scrub_bytes: requested.map_or(-1, |it| signed(it.total_bytes)),
        scrubbed_bytes: requested.map_or(0, |it| signed(it.verified_bytes)),
        unverified_replicas: requested.map_or(0, |it| it.unverified_replicas),
        ..DescribeDamageResponse::default()
    }
}

fn dropped(records: &Dropped) -> DroppedRecords {
    DroppedRecords {
        topic_name: Str::from(&*records.topic),
        partition_index: records.index,
        start_offset: records.start,
        end_offset: records.end.unwrap_or(-1),
    }
}

fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// Returns the ranges that at most `limit` replicas have given up.
fn losses(replicas: &ReplicaManager, limit: usize) -> Vec<GivenUpRecords> {
    let mut losses = Vec::new();
    for (partition, ranges) in replicas.given_up().into_iter().take(limit) {
        losses.extend(ranges.into_iter().map(|range| GivenUpRecords {
            topic_name: Str::from(&*partition.topic),
            partition_index: partition.index,
            start_offset: range.start,
            end_offset: range.end,
        }));
    }
    losses
}

fn describe(partition: &Partition) -> Option<DamagedPartition> {
    let damage = partition.damage()?;
    let range = |hole: Range<i64>| OffsetRange { start_offset: hole.start, end_offset: hole.end };
    let (lost_start_offset, lost_end_offset) =
        damage.lost_end.map_or((-1, -1), |lost| (lost.start, lost.end));
    Some(DamagedPartition {
        topic_name: Str::from(&*partition.topic),
        topic_id: partition.topic_id.0,
        partition_index: partition.index,
        holes: damage.holes.into_iter().map(range).collect(),
        lost_start_offset,
        lost_end_offset,
        is_withheld: damage.is_withheld,
        lacks_donor: damage.lacks_donor,
    })
}

/// Handles `StartScrub`. Blocks.
pub(crate) fn start_scrub(
    replicas: &ReplicaManager,
    request: &StartScrubRequest,
) -> StartScrubResponse {
    replicas.scrub.request(replicas, request.topic_name.as_deref());
    StartScrubResponse::default()
}

/// Handles `GiveUpRecords`.
pub(crate) async fn give_up_records(
    replicas: &ReplicaManager,
    request: &GiveUpRecordsRequest,
) -> GiveUpRecordsResponse {
    let Err(error) = give_up(replicas, request).await else {
        return GiveUpRecordsResponse::default();
    };
    let error_message = (error == ErrorCode::INVALID_REQUEST).then_some(Str::from_static(
        "These are not the offsets of a hole or of a lost end. They may have been repaired.",
    ));
    GiveUpRecordsResponse { error_code: error.0, error_message, throttle_time_ms: 0 }
}

async fn give_up(
    replicas: &ReplicaManager,
    request: &GiveUpRecordsRequest,
) -> Result<(), ErrorCode> {
    let partition = replicas.find(TopicRef::Id(request.topic_id), request.partition_index)?;
    let offsets = request.start_offset..request.end_offset;
    let (mut from, now) = (offsets.start, now_ms());
    // A hole is given up segment by segment, so that the log names what is gone after an error too.
    let is_hole = partition.damage().is_some_and(|damage| damage.holes.contains(&offsets));
    loop {
        let rest = from..offsets.end;
        let given_up = blocking(&partition, move |it| {
            if is_hole {
                it.give_up_hole(rest, now)
            } else {
                it.give_up_lost_end(&rest).map(|()| rest)
            }
        });
        let given_up = given_up.await?;
        tracing::error!(
            "Gave up offsets {} of {}-{} on request. This replica continues without their records",
            offsets_text(&given_up),
            partition.topic,
            partition.index
        );
        from = given_up.end;
        if from >= offsets.end {
            return Ok(());
        }
    }
}
