//! Flushes of records for requests.

use std::sync::Arc;

use kraftig_host::task::spawn_blocking_steps;
use kraftig_wire::ErrorCode;

use crate::storage::now_ms;
use crate::storage::partition::Partition;

/// Waits until the records below `end` are flushed. The number of threads per disk is limited, so
/// that a slow disk does not delay flushes to others.
pub(crate) async fn flush(partition: Arc<Partition>, end: i64) -> Result<(), ErrorCode> {
    let directory = partition.directory.clone();
    let permit = directory.flushes.acquire().await;
    let _permit = permit.map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
    if directory.access(async { partition.is_flushed(end) }).await {
        return Ok(());
    }
    let sync = move || (now_ms(), partition.sync(), partition);
    let register = |(now, synced, partition): (i64, Result<_, ErrorCode>, Arc<Partition>)| {
        if let Some(flush) = synced? {
            partition.register_flush(&flush, now)?;
        }
        // A log that is being closed or deleted was not flushed here.
        partition.offsets().map(drop).ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)
    };
    spawn_blocking_steps(sync, register).await.unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR))
}
