//! Takes `-stray` directories back when the cluster relies on their records. Kafka does not.
//!
//! A broker that has started in a [second history] of metadata has renamed the replicas which that
//! history lacked. The first history still counts on them: an empty replica in their place could
//! lead, and make the others truncate their logs.
//!
//! The checkpoints of a log directory forget a stray, so its offsets go into a file of its own.
//! Only a stray with that file is taken back. The file is removed when another replica takes the
//! stray's place, because its records are outdated from then on.
//!
//! [second history]: kraftig_spec::quorum::History

use std::path::{Path, PathBuf};
use std::sync::Arc;

use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;
use kraftig_log::disk::DiskError;
use kraftig_log::partition_dir::{self, PartitionDir, replica_name};
use kraftig_log::{Known, Log, LogError, checkpoint, disk};
use kraftig_spec::controller::{Image, Partition};
use kraftig_spec::types::TopicId;

use super::creation::New;
use super::found::{Found, Unusable};
use super::{ReplicaManager, recovery};
use crate::storage::directories::{LogDirectory, concerns_only_files};
use crate::storage::now_ms;

/// The file with the offsets of a stray. It has the format of an offset checkpoint, with the
/// following names in place of topics.
const OFFSETS_FILE: &str = "kraftig-stray-offsets";
const RECOVERY_POINT: &str = "recovery-point";
const LOG_START: &str = "log-start";
const HIGH_WATERMARK: &str = "high-watermark";
const GAP: &str = "gap";

/// A stray directory, and the log directory that has it.
pub(super) type Stray = (Arc<LogDirectory>, PathBuf);

/// The strays that may be taken back, by topic id and partition.
pub(super) type Strays = HashMap<(TopicId, i32), Vec<Stray>>;

/// Flushes a log that is about to become a stray, and stores its offsets.
pub(super) fn store_offsets(
    log: &mut Log,
    high_watermark: i64,
    gap: Option<i64>,
) -> Result<(), LogError> {
    let flushed = log.flush(now_ms())?;
    let mut offsets = vec![
        // If the node crashes while it takes the stray back, the next start finds the gap again.
        (RECOVERY_POINT, 0, gap.map_or(flushed, |it| recovery::end_after_truncation(log, it))),
        (LOG_START, 0, log.log_start()),
        (HIGH_WATERMARK, 0, high_watermark),
    ];
    offsets.extend(gap.map(|gap| (GAP, 0, gap)));
    Ok(checkpoint::write_offsets(&log.directory().join(OFFSETS_FILE), offsets.into_iter())?)
}

/// Returns the topic id and the partition of a stray that may be taken back. Its name may have only
/// the beginning of the topic.
fn identity(path: &Path) -> Result<Option<(TopicId, i32)>, DiskError> {
    let replica = path.file_stem().and_then(|name| PartitionDir::parse(name.to_str()?));
    let Some(PartitionDir::Replica { partition, .. }) = replica else { return Ok(None) };
    let has_offsets = disk::exists(&path.join(OFFSETS_FILE)).unwrap_or(true);
    let id = has_offsets.then(|| partition_dir::read_topic_id(path)).transpose()?;
    Ok(id.flatten().map(|id| (id, partition)))
}

impl ReplicaManager {
    /// Registers stray directories of a log directory.
    pub(super) fn add_strays(&self, directory: &Arc<LogDirectory>, paths: Vec<PathBuf>) {
        for path in paths {
            match identity(&path) {
                Ok(Some(identity)) => {
                    lock(&self.strays).entry(identity).or_default().push((directory.clone(), path));
                }
                Ok(None) => {}
                // It may be the only copy of a replica, which would then start empty.
                Err(error) => directory.fail(&error),
            }
        }
    }

    /// Returns the strays of a replica that the start has not found under its own name, unless it
    /// can be copied from its leader.
    pub(super) fn needed_strays(
        &self,
        replica: (TopicId, i32),
        partition: &Partition,
    ) -> Vec<Stray> {
        let strays = lock(&self.strays);
        let found = strays.get(&replica).filter(|_| !partition.can_spare(self.node_id));
        found.cloned().unwrap_or_default()
    }

    /// Takes the needed strays of these replicas back, and gives up their other ones. Replicas of
    /// other topics with the same names are set aside by now. If `has_stale_checkpoints`, their
    /// entries remain, and would apply to the wrong log.
    pub(super) fn settle_strays(
        &self,
        image: &Image,
        to_make: &mut [New<'_>],
        has_stale_checkpoints: bool,
    ) {
        for new in to_make {
            let needed = std::mem::take(&mut new.strays);
            let Some((directory, stray)) = needed.first() else {
                self.give_up_strays((new.topic.id, new.index));
                continue;
            };
            let (name, path) = (replica_name(&new.topic.name, new.index), stray.clone());
            // An offline log directory may have the current replica.
            let must_wait = has_stale_checkpoints
                || self.awaits_rename(&new.topic.name, new.index)
                || self.directories.iter().any(|directory| directory.is_offline());
            let found = match needed.get(1) {
                Some((_, other)) => {
                    Found::unusable(stray, Unusable::TwoStrays { path, other: other.clone(), name })
                }
                None if must_wait => Found::unusable(stray, Unusable::StrayWaits { path }),
                None => take_back(directory, stray, new),
            };
            let replica = (&**new.topic, new.index, new.partition);
            let (directory, opened) = self.use_found(image, directory, replica, found);
            new.directory = Some(directory);
            if let Some((log, high_watermark)) = opened {
                (new.log, new.high_watermark) = (Some(log), high_watermark);
            }
        }
    }

    fn give_up_strays(&self, replica: (TopicId, i32)) {
        let strays = lock(&self.strays).remove(&replica);
        for (directory, path) in strays.unwrap_or_default() {
            match disk::remove(&path.join(OFFSETS_FILE)).and_then(|()| disk::sync_dir(&path)) {
                // The operator may have deleted it.
                Err(error) if !error.is_not_found() => directory.fail(&error),
                _ => {}
            }
        }
    }
}

/// Gives a stray its name again, and opens it.
fn take_back(directory: &LogDirectory, stray: &Path, new: &New<'_>) -> Found {
    let to = directory.path.join(replica_name(&new.topic.name, new.index));
    let mut path = stray;
    let mut reopen = || -> Result<Found, LogError> {
        let offsets = checkpoint::read_offsets(&stray.join(OFFSETS_FILE))?;
        let offset = |name: &str| offsets.get(&(name.to_owned(), 0)).copied();
        let [recovery_point, start_offset, high_watermark] =
            [RECOVERY_POINT, LOG_START, HIGH_WATERMARK].map(|it| offset(it).unwrap_or_default());
        if let Some(conflict) = partition_dir::name_conflict(&to)? {
            return Err(conflict.into());
        }
        let key = (new.topic.name.clone(), new.index);
        // After a crash, the next start finds the replica under its own name.
        if !directory.checkpoints().restore(&key, recovery_point, start_offset) {
            return Ok(Found::unusable(stray, Unusable::StrayWaits { path: stray.to_owned() }));
        }
        disk::rename(stray, &to)?;
        path = &to;
        disk::sync_dir(&directory.path)?;
        tracing::warn!(
            "The cluster's metadata relies on the records in {} again. Renamed it to {}",
            stray.display(),
            to.display()
        );
        let may_be_tiered = new.config.tiering.is_some();
        let known = Known {
            recovery_point,
            start_offset,
            high_watermark,
            may_be_tiered,
            ..Known::default()
        };
        let (mut log, recovered) = Log::open(&to, known, new.config.log.clone(), now_ms())?;
        recovery::log_recovery(&new.topic.name, new.index, &log, &recovered);
        // This removes the transactions that ended below the high watermark.
        log.last_stable_offset(high_watermark.min(log.end_offset()));
        disk::remove(&to.join(OFFSETS_FILE))?;
        Ok(Found { gap: offset(GAP), ..Found::new(to.clone(), Ok(log), high_watermark) })
    };
    reopen().unwrap_or_else(|error| {
        if !concerns_only_files(&error) {
            directory.fail(&error);
        }
        Found::unusable(path, Unusable::Unopened { path: path.to_owned(), error })
    })
}
