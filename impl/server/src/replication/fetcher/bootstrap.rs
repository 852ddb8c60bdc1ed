//! Lets a follower continue behind a remote segment, if its next record is only in tiered storage.
//! [`LeaderStarts`] describes the steps.
//!
//! They wait for the store, so they run in a task of their own, with their own connection to the
//! leader. The fetcher leaves the partition out until the task has ended.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use kraftig_host::task::{spawn, spawn_blocking};
use kraftig_log::RemoteState;
use kraftig_spec::partition::{EpochEnd, FetchAnswer, Fetched};
use kraftig_spec::tiering::LeaderStarts;
use kraftig_spec::types::{Epoch, Offset};
use kraftig_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kraftig_wire::{ErrorCode, Str};
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinHandle;

use super::Fetcher;
use crate::broker::{Broker, Peer, observe};
use crate::replication::Bound;
use crate::storage::{FetchPosition, Key, Next, Partition};
use crate::tiering::Tiering;
use crate::warnings::warn_occasionally;

/// Maximum number of concurrent bootstraps of a broker.
const MAX_BOOTSTRAPS: usize = 4;
/// Maximum number of segments whose state one attempt downloads. A later one helps only if the
/// objects of an earlier one are damaged.
const MAX_DOWNLOADS: usize = 3;
/// The error of an attempt that leaves the follower where it is, for no other known reason.
const STILL_MOVED: ErrorCode = ErrorCode::OFFSET_MOVED_TO_TIERED_STORAGE;

/// What the bootstraps of a broker share.
pub(in crate::replication) struct Bootstraps {
    tiering: Arc<Tiering>,
    permits: Semaphore,
}

impl Bootstraps {
    pub(in crate::replication) fn new(tiering: Arc<Tiering>) -> Arc<Self> {
        Arc::new(Self { tiering, permits: Semaphore::new(MAX_BOOTSTRAPS) })
    }
}

/// The task of a bootstrap. It is cancelled on drop.
pub(super) struct Running {
    /// The position of the fetch that the leader has refused.
    requested: FetchPosition,
    result: oneshot::Receiver<Result<(), ErrorCode>>,
    task: JoinHandle<()>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Whether a replica tries a bootstrap after `OFFSET_OUT_OF_RANGE` for the fetch at `requested`.
pub(super) fn tries_store_first(
    broker: &Broker,
    partition: &Partition,
    requested: FetchPosition,
) -> bool {
    LeaderStarts::tries_store_first(follows_last(broker), Offset(requested.offset))
        && partition.config().tiering.is_some()
}

fn follows_last(broker: &Broker) -> bool {
    broker.dynamic.current().tiering.as_ref().is_some_and(|it| it.follows_last_tiered)
}

impl Fetcher {
    /// Begins a bootstrap for the fetch at `requested`. It `is_optional` unless the leader has
    /// responded with `OFFSET_MOVED_TO_TIERED_STORAGE`.
    pub(super) fn begin_bootstrap(
        &mut self,
        partition: Arc<Partition>,
        requested: FetchPosition,
        is_optional: bool,
    ) {
        let key = partition.key();
        if self.bootstraps.is_none() {
            warn_occasionally!(
                "Cannot replicate {}-{}: its records at offset {} are only in tiered storage, \
                 which this broker does not have. Set kraftig.remote.storage.url",
                partition.topic,
                partition.index,
                requested.offset
            );
        }
        // The metadata of this broker may be behind that of the leader.
        let is_tiered = partition.config().tiering.is_some();
        let Some(shared) = self.bootstraps.clone().filter(|_| is_tiered) else {
            self.pause(key, STILL_MOVED);
            return;
        };
        self.exclude(key);
        let leader = Peer::new(&self.broker, self.leader);
        let attempt = Attempt { shared, leader, partition, requested, is_optional };
        let ((sender, result), lanes) = (oneshot::channel(), self.lanes.clone());
        let task = spawn(async move {
            // The partition may have another leader by now.
            let _ = sender.send(attempt.run().await);
            lanes.recheck(key);
        });
        self.bootstrapping.insert(key, Running { requested, result, task });
    }

    /// Returns whether a partition stays out of the fetches, because its bootstrap is running or
    /// has just failed. Ends a bootstrap whose fetch position is outdated.
    pub(super) fn awaits_bootstrap(&mut self, key: Key) -> bool {
        let Some(running) = self.bootstrapping.get_mut(&key) else { return false };
        let followed = self.partitions.get(&key).filter(|_| self.lanes.of(key) == self.lane);
        let next = followed.map(|followed| followed.partition.next_fetch(self.leader));
        let FetchPosition { leader_epoch, offset, .. } = running.requested;
        let is_current = matches!(next, Some(Next::Fetch { position, .. })
            if (position.leader_epoch, position.offset) == (leader_epoch, offset));
        let error = match running.result.try_recv() {
            Err(TryRecvError::Empty) if is_current => return true,
            Ok(Err(error)) => error,
            _ => STILL_MOVED,
        };
        self.bootstrapping.remove(&key);
        if is_current {
            self.pause(key, error);
        }
        is_current
    }
}

/// One attempt of a bootstrap. After a failure the follower fetches again.
struct Attempt {
    shared: Arc<Bootstraps>,
    leader: Peer,
    partition: Arc<Partition>,
    requested: FetchPosition,
    /// Whether the leader may have all records on its disk. A failing store must not delay it.
    is_optional: bool,
}

impl Attempt {
    async fn run(mut self) -> Result<(), ErrorCode> {
        let shared = self.shared.clone();
        // The semaphore is never closed.
        let permit = shared.permits.acquire().await;
        if self.is_optional && shared.tiering.last_error().is_some() {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        let starts = LeaderStarts {
            start: self.bound(Bound::Start).await?,
            local_start: self.bound(Bound::LocalStart).await?,
        };
        let (end, state) = self.download(starts).await?;
        let own_end = Offset(self.requested.offset);
        let kept =
            shared.tiering.save_local_records(&self.partition, starts.start, own_end).await?;
        drop(permit);
        let Self { partition, requested, .. } = self;
        let answer = FetchAnswer {
            leader_epoch: Epoch(requested.leader_epoch),
            offset: Offset(requested.offset),
            outcome: Fetched::Tiered { log_start: starts.start, end },
        };
        let directory = Arc::clone(&partition.directory);
        let _permit = directory.flushes.acquire().await;
        // The next fetch has the log start offset stored, as after any other change of it.
        let replace = move || {
            if let Some(Offset(first)) = kept {
                partition.keep_segments_from(first)?;
            }
            let is_replaced = partition.take_remote_state(answer, &state)?;
            if is_replaced && let Some(first) = kept {
                partition.note_kept(own_end.0.abs_diff(first.0));
                tracing::error!(
                    "Cannot upload the records of {}-{} from offset {first}, which the store may \
                     lack. They are set aside in the files *.aside of the partition's directory",
                    partition.topic,
                    partition.index
                );
            }
            partition.remove_deleted();
            Ok(())
        };
        spawn_blocking(replace).await.unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR))
    }

    /// Returns the end of a remote segment of the leader's log, and the state there.
    async fn download(&mut self, starts: LeaderStarts) -> Result<(Offset, RemoteState), ErrorCode> {
        let first_local = starts.local_start.max(starts.start);
        if starts.start < Offset::ZERO || first_local.0 <= self.requested.offset {
            return Err(STILL_MOVED);
        }
        let (tiering, partition) = (self.shared.tiering.clone(), self.partition.clone());
        // After the offsets, so that it has the segments that the leader's local start relies on.
        let catalog = tiering.sync(partition.key()).await?;
        let prefers_last = follows_last(&tiering.broker)
            && partition.directory.access(async { partition.is_empty() }).await;
        let mut epoch_ends = BTreeMap::new();
        let (mut downloads, mut last_error) = (0, STILL_MOVED);
        for segment in starts.candidates(&catalog, prefers_last) {
            let Some(epoch) = segment.last_epoch() else { continue };
            let leaders = match epoch_ends.entry(epoch) {
                Entry::Occupied(known) => *known.get(),
                Entry::Vacant(unknown) => *unknown.insert(self.end_of_epoch(epoch).await?),
            };
            if !LeaderStarts::confirms(&segment, leaders) {
                continue;
            }
            match tiering.download_state(&partition, &segment, starts).await {
                Ok(state) => return Ok((segment.offsets.end, state)),
                Err(error) => (downloads, last_error) = (downloads + 1, error),
            }
            if self.is_optional || downloads == MAX_DOWNLOADS {
                break;
            }
        }
        Err(last_error)
    }

    async fn bound(&mut self, bound: Bound) -> Result<Offset, ErrorCode> {
        let broker = &self.shared.tiering.broker;
        let request = &bound.request(broker.id().0, &self.partition, self.requested.leader_epoch);
        let sent = self.leader.request(|connection| async move { connection.send(request).await });
        let response = sent.await.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?;
        observe::offsets_received(&broker.trace, self.leader.id, request, &response);
        Bound::offset_in(&response).map(Offset)
    }

    /// Returns the leader's latest epoch up to `leader_epoch`, and its end. Both may be -1.
    async fn end_of_epoch(&mut self, leader_epoch: i32) -> Result<EpochEnd, ErrorCode> {
        let wanted = OffsetForLeaderPartition {
            partition: self.partition.index,
            current_leader_epoch: self.requested.leader_epoch,
            leader_epoch,
        };
        let topic = Str::from(&*self.partition.topic);
        let request = &OffsetForLeaderEpochRequest {
            replica_id: self.shared.tiering.broker.id().0,
            topics: vec![OffsetForLeaderTopic { topic, partitions: vec![wanted] }],
        };
        let sent = self.leader.request(|connection| async move { connection.send(request).await });
        let response = sent.await.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?;
        let found = response.topics.first().and_then(|topic| topic.partitions.first());
        let found = found.ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
        match ErrorCode(found.error_code) {
            ErrorCode::NONE => {
                Ok(EpochEnd { epoch: Epoch(found.leader_epoch), end: Offset(found.end_offset) })
            }
            error => Err(error),
        }
    }
}
