//! The log of a replica: a directory of segments, and their state in memory.

pub(crate) mod aside;
pub(crate) mod by_time;
pub(crate) mod epochs;
pub(crate) mod first_snapshot;
pub(crate) mod flush;
mod holes;
mod lead;
pub(crate) mod lookup;
pub(crate) mod manifest;
mod markers;
mod ownership;
pub(crate) mod producers;
mod purged;
pub(crate) mod recall;
pub(crate) mod repairs;
pub(crate) mod replacement;
pub(crate) mod restart;
pub(crate) mod retain;
pub(crate) mod segments;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use epochs::EpochFile;
use flush::Flushes;
use kraftig_mutable::mutable;
use kraftig_spec::cleanup::Purged;
use kraftig_spec::partition::Epochs;
use kraftig_spec::producer::{self, Producer, Producers};
use kraftig_spec::types::TopicId;
use kraftig_wire::batch::{BatchError, StoredHeader};
use manifest::Current;
use producers::LogProducers;
use segments::Segments;

use crate::config::LogConfig;
use crate::disk::{self, DiskError, ignore_full_disk};
use crate::error::LogError;
use crate::files::checkpoint::{self, LEADER_EPOCH, PARTITION_METADATA};
use crate::files::names::log_path;
use crate::files::partition_dir;
use crate::segment::Segment;
use crate::segment::batches::{first_offset_of, headers, is_cut};
use crate::segment::transactions::Transactions;
use repairs::Repairs;
use replacement::Replacement;

/// A replica's log. It has a single writer. [`ReadSlice`](crate::ReadSlice) and
/// [`FlushHandle`](crate::FlushHandle) can be used without access to the log.
///
/// Offsets count records. An end offset is exclusive. Times are in ms since 1970.
#[derive(Debug)]
pub struct Log {
    pub(crate) directory: PathBuf,
    pub(crate) config: Arc<LogConfig>,
    pub(crate) topic_id: Option<TopicId>,
    /// Whether this is the metadata log. Its epochs never decrease, because votes are compared by
    /// them, and its offsets have no gaps. The log of a partition accepts any complete batch.
    pub(crate) is_metadata: bool,
    pub(crate) files: Files,
    /// The manifest has the log start offset, if that is below their local start.
    pub(crate) segments: Segments,
    pub(crate) flushes: Flushes,
    pub(crate) epochs: EpochFile,
    pub(crate) producers: LogProducers,
    pub(crate) transactions: Transactions,
    pub(crate) purged: Purged,
    /// `None` as long as there is nothing to store in one.
    pub(crate) manifest: Option<Box<Current>>,
    pub(crate) repairs: Repairs,
    /// A compacted segment whose files are not renamed yet.
    pub(crate) replacement: Option<Arc<Replacement>>,
    /// The files of deleted segments that remain to be removed.
    pub(crate) deleted: Vec<PathBuf>,
}

/// Whether the directory of a log and its files exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Files {
    /// They are created with the first record: most partitions of a cluster are empty for a long
    /// time, and creating files is the main cost of a new partition.
    Absent,
    /// The stored manifest still requests a [restart](crate::tiers), and the log is empty.
    Restarting,
    Present,
}

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// The offset of the first record.
    pub first_offset: i64,
    /// The log end offset.
    pub end_offset: i64,
    /// Whether a new segment was started. This is a good time to flush the log and then to write
    /// the recovery point.
    pub rolled: bool,
}

/// Returns the `.log` files of a directory, which need not exist.
fn segment_files(directory: &Path) -> Result<Vec<PathBuf>, DiskError> {
    let names = if disk::exists(directory)? { disk::list(directory)? } else { Vec::new() };
    let segments = names.iter().filter(|name| name.strip_suffix(".log").is_some());
    Ok(segments.map(|name| directory.join(name)).collect())
}

#[mutable]
impl Log {
    /// Creates an empty log for a new replica. `epoch` is the leader epoch if this replica is the
    /// first leader. The directory is created with the first record or the first
    /// [`flush`](Self::flush). Replaces the files of a failed attempt, but not another log.
    pub fn create(
        directory: &Path,
        topic_id: TopicId,
        epoch: Option<i32>,
        config: Arc<LogConfig>,
        now: i64,
    ) -> Result<Self, LogError> {
        Self::check_vacant(directory)?;
        Ok(Self::empty(directory.to_path_buf(), topic_id, epoch, config, now))
    }

    /// The first step of [`create`](Self::create): fails if the directory contains another log,
    /// which remains if its directory could not be renamed. This includes a log whose records were
    /// all deleted: the next start would open its empty segment as a part of the new log.
    ///
    /// The directory of a topic whose name differs in case is accepted, because that topic may be
    /// deleted. Until then, writes fail with [`LogError::NameConflict`].
    pub fn check_vacant(directory: &Path) -> Result<(), LogError> {
        let first = log_path(directory, 0);
        for path in segment_files(directory)? {
            if path != first || disk::len(&path)? > 0 {
                let has_conflict = partition_dir::name_conflict(directory)?.is_some();
                return if has_conflict { Ok(()) } else { Err(LogError::HasRecords(path)) };
            }
        }
        Ok(())
    }

    /// Fails if the directory contains records.
    pub fn check_no_records(directory: &Path) -> Result<(), LogError> {
        for path in segment_files(directory)? {
            if disk::len(&path)? > 0 {
                return Err(LogError::HasRecords(path));
            }
        }
        Ok(())
    }

    /// The second step of [`create`](Self::create), which does not access the disk.
    pub fn empty(
        directory: PathBuf,
        topic_id: TopicId,
        epoch: Option<i32>,
        config: Arc<LogConfig>,
        now: i64,
    ) -> Self {
        let epochs = Epochs::from_entries(epoch.map(|epoch| (epoch, 0)).into_iter().collect())
            .unwrap_or_default();
        Self {
            directory,
            config,
            topic_id: Some(topic_id),
            is_metadata: topic_id == TopicId::METADATA,
            files: Files::Absent,
            segments: Segments::new(vec![Segment::new_active(0, now)], 0, 0),
            flushes: Flushes::new(0, true, now),
            epochs: EpochFile::new(epochs),
            producers: LogProducers::default(),
            transactions: Transactions::default(),
            purged: Purged::NOTHING,
            manifest: None,
            repairs: Repairs::default(),
            replacement: None,
            deleted: Vec::new(),
        }
    }

    pub(crate) fn has_files(&self) -> bool {
        self.files == Files::Present
    }

    /// Creates the directory and its files if they do not exist. Does not flush them.
    pub(crate) fn make(&mut self) -> Result<(), LogError> {
        match self.files {
            Files::Present => return Ok(()),
            Files::Restarting => return self.finish_restart(),
            Files::Absent => {}
        }
        self.claim_directory()?;
        let text = if self.epochs.entries().is_empty() {
            String::new()
        } else {
            checkpoint::epochs_text(self.epochs.entries())
        };
        let path = self.directory.join(LEADER_EPOCH);
        let is_of_earlier_attempt = disk::exists(&path)?;
        let epochs = disk::create(&path)?;
        epochs.write_at(text.as_bytes(), 0)?;
        if is_of_earlier_attempt {
            // A power loss would bring the former epochs back, and a start does not compare them
            // with flushed batches.
            epochs.sync()?;
        }
        // On a full disk, a second write would leave the file empty.
        if let Some(topic_id) = self.topic_id
            && partition_dir::topic_id(&self.directory) != Some(topic_id)
        {
            let text = checkpoint::partition_metadata_text(topic_id);
            disk::create(&self.directory.join(PARTITION_METADATA))?.write_at(text.as_bytes(), 0)?;
        }
        self.active().make(&self.directory, &self.config)?;
        self.files = Files::Present;
        Ok(())
    }

    /// Returns the replica's directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the topic id, if `partition.metadata` contains one.
    pub fn topic_id(&self) -> Option<TopicId> {
        self.topic_id
    }

    /// Writes the topic id to `partition.metadata`, durably, if it has none. It may be missing
    /// after a power loss during the creation of the partition, or if the log was created by Kafka
    /// before 2.8.
    pub fn assign_topic_id(&mut self, topic_id: TopicId) -> Result<(), LogError> {
        if self.topic_id.is_none() {
            let text = checkpoint::partition_metadata_text(topic_id);
            disk::replace(&self.directory.join(PARTITION_METADATA), text.as_bytes())?;
            self.topic_id = Some(topic_id);
        }
        Ok(())
    }

    /// Returns the current configuration.
    pub fn config(&self) -> &Arc<LogConfig> {
        &self.config
    }

    /// Replaces the configuration.
    pub fn set_config(&mut self, config: Arc<LogConfig>) {
        self.config = config;
    }

    /// Returns the first offset that can be read from the disk. That is the log start offset,
    /// unless earlier records are in tiered storage: see [`log_start`](Self::log_start).
    pub fn local_start(&self) -> i64 {
        self.segments.local_start()
    }

    /// The same as [`local_start`](Self::local_start).
    #[deprecated(note = "use `local_start`, or `log_start` for the log start offset")]
    pub fn start_offset(&self) -> i64 {
        self.local_start()
    }

    /// Returns the log start offset. The records from there to the
    /// [local start](Self::local_start) are only in tiered storage.
    pub fn log_start(&self) -> i64 {
        self.manifest().log_start.unwrap_or(self.local_start())
    }

    pub(crate) fn has_remote_part(&self) -> bool {
        self.manifest().log_start.is_some()
    }

    /// Returns the log end offset: the offset of the next record.
    pub fn end_offset(&self) -> i64 {
        self.segments.end()
    }

    /// Returns how often the log was truncated or replaced since it was opened.
    pub fn truncations(&self) -> u64 {
        self.segments.revision().truncations()
    }

    /// Returns the size of all segments in bytes.
    pub fn size(&self) -> u64 {
        self.segments.iter().map(|segment| u64::from(segment.size)).sum()
    }

    /// Returns the state of a producer.
    pub fn producer(&self, id: i64) -> Option<&Producer> {
        self.producers.producers().get(&id)
    }

    /// Returns the state of all producers.
    pub fn producers(&self) -> &Producers {
        self.producers.producers()
    }

    /// Returns the state of the producers, to validate appends as the leader.
    pub fn producer_state(&mut self) -> &mut producer::State {
        &mut self.producers
    }

    /// Removes the producers whose last timestamp is before `before`, except those with an open
    /// transaction (`producer.id.expiration.ms`).
    pub fn expire_producers(&mut self, before: i64) {
        self.producers.expire(before);
    }

    /// The same, except for those with a [recent append](producer::State::expire_idle).
    pub fn expire_idle_producers(&mut self, before: i64, now: i64) {
        self.producers.expire_idle(before, now, self.segments.end());
    }

    pub(crate) fn active(&self) -> &Segment {
        self.segments.active()
    }

    /// Writes the indexes of the active segment to their files.
    fn seal_active(&mut self) -> Result<(), DiskError> {
        self.segments.active_mut().seal(&self.directory)
    }

    /// Appends complete batches that have their offsets and epochs. The first one must begin at the
    /// log end offset, and each one must follow the previous one. Epochs must not decrease in the
    /// metadata log; in other logs the latest one counts. CRCs are not checked. `now` is used to
    /// roll segments by time.
    pub fn append(&mut self, batches: &[u8], now: i64) -> Result<Appended, LogError> {
        self.append_batches(batches, now, false)
    }

    fn append_batches(
        &mut self,
        batches: &[u8],
        now: i64,
        may_skip: bool,
    ) -> Result<Appended, LogError> {
        let mut first_offset = self.end_offset();
        let limit = self.config.segment_bytes;
        let too_large = LogError::TooLarge { size: batches.len(), limit };
        let size =
            u32::try_from(batches.len()).ok().filter(|size| *size <= limit).ok_or(too_large)?;
        let mut end = self.end_offset();
        let mut epoch = self.epochs.latest();
        let mut timestamp = -1;
        for header in headers(batches) {
            let (position, header) = header?;
            let malformed = |problem| Err(LogError::Malformed { position, problem });
            if let StoredHeader::Legacy(message) = &header
                && !may_skip
            {
                // Only followers of partitions still receive this format.
                return malformed(BatchError::Magic(message.magic).to_string());
            }
            let base = first_offset_of(&header);
            if base != end && !(may_skip && base > end) {
                return Err(LogError::NotNext { base, end });
            }
            if let Some(batch) = header.batch() {
                let (own, delta) = (batch.leader_epoch, batch.last_offset_delta);
                if self.is_metadata
                    && let Some(latest) = epoch.filter(|latest| *latest > own)
                {
                    return Err(LogError::EpochBack { epoch: own, latest });
                }
                if delta < 0 || header.next_offset() < end {
                    return malformed(format!("the last offset delta is {delta}"));
                }
                epoch = Some(own);
            }
            if position == 0 {
                first_offset = base;
            }
            end = header.next_offset();
            timestamp = timestamp.max(header.max_timestamp());
        }
        if size == 0 {
            return Ok(Appended { first_offset, end_offset: end, rolled: false });
        }

        let rolled = self.prepare_active(size, end, timestamp, now)?;
        let checked = || headers(batches).filter_map(Result::ok).map(|(_, header)| header);
        // The epochs are written before the batches. The append can then still fail without
        // changing the log.
        let mut previous_end = self.end_offset();
        for header in checked() {
            self.assign_epoch_of(&header, previous_end)?;
            previous_end = header.next_offset();
        }
        self.segments.active_mut().append(&self.directory, batches, checked(), &self.config)?;
        self.segments.grow_to(end);
        let base = self.active().base;
        for (position, header) in headers(batches).filter_map(Result::ok) {
            // Messages before magic 2 have no producer id.
            if let Some(header) = header.batch() {
                self.note_producer(header, &batches[position..], base);
            }
        }
        Ok(Appended { first_offset, end_offset: end, rolled })
    }

    /// Prepares the active segment for `size` bytes that end at the offset `end` and have the
    /// largest timestamp `timestamp`. Returns whether a new segment was started.
    pub(crate) fn prepare_active(
        &mut self,
        size: u32,
        end: i64,
        timestamp: i64,
        now: i64,
    ) -> Result<bool, LogError> {
        self.make()?;
        self.write_pending_epochs()?;
        let is_full = self.active().is_full_for(size, end - 1, timestamp, &self.config, now);
        if is_full {
            self.close_active(now)?;
        }
        Ok(is_full)
    }

    /// Stores the aborted transactions of the active segment, and starts a new one.
    pub(crate) fn close_active(&mut self, now: i64) -> Result<(), LogError> {
        self.transactions.store_active(&self.directory, self.active().base)?;
        self.roll(now)
    }

    /// Appends batches that were fetched from a leader. Unlike [`append`](Self::append), it checks
    /// each CRC and ignores an incomplete last batch, because a response may end in the middle of a
    /// batch. In a partition, offsets may be missing because of compaction on the leader, and the
    /// batches may be larger than a segment in total.
    pub fn append_as_follower(&mut self, batches: &[u8], now: i64) -> Result<Appended, LogError> {
        let limit = if self.is_metadata { usize::MAX } else { self.config.segment_bytes as usize };
        // The size of the complete batches, and the positions at which to split them so that each
        // part fits into a segment.
        let (mut whole, mut begun, mut cuts) = (0, 0, Vec::new());
        for header in headers(batches) {
            let (position, header) = match header {
                Err(LogError::Malformed { problem: _, position })
                    if is_cut(&batches[position..]) =>
                {
                    break;
                }
                header => header?,
            };
            header
                .verify_crc(&batches[position..])
                .map_err(|e| LogError::Malformed { position, problem: e.to_string() })?;
            whole = position + header.size();
            if whole - begun > limit && position > begun {
                cuts.push(position);
                begun = position;
            }
        }
        // If the log start offset is inside of a batch, the complete batch is appended and the log
        // start offset is unchanged.
        let start = self.local_start();
        let restarted = if let Some(Ok((_, StoredHeader::Batch(first)))) =
            headers(&batches[..whole]).next()
            && start == self.end_offset()
            && (first.base_offset + 1..first.next_offset()).contains(&start)
            && !self.is_metadata
            && !self.has_remote_part()
        {
            self.restart(first.base_offset, start, now)
        } else {
            Ok(())
        };
        let appended = restarted.and_then(|()| self.append_parts(&batches[..whole], cuts, now));
        // The offsets must not decrease after an error either. The log is then empty, and its
        // segment begins before it, as after a truncation to a start inside of a batch.
        if self.end_offset() < start {
            self.segments.skip_to(start);
            self.flushes.reset(start);
        }
        if self.local_start() < start {
            self.segments.raise_start(start);
        }
        appended
    }

    /// Appends a leader's complete batches in parts, which are split at the positions `cuts`.
    fn append_parts(
        &mut self,
        batches: &[u8],
        cuts: Vec<usize>,
        now: i64,
    ) -> Result<Appended, LogError> {
        let may_skip = !self.is_metadata;
        let mut from = 0;
        let mut all: Option<Appended> = None;
        for to in cuts.into_iter().chain([batches.len()]) {
            let part = self.append_batches(&batches[from..to], now, may_skip)?;
            let rolled = part.rolled || all.is_some_and(|all| all.rolled);
            let first_offset = all.map_or(part.first_offset, |all| all.first_offset);
            all = Some(Appended { first_offset, rolled, ..part });
            from = to;
        }
        Ok(all.unwrap_or(Appended {
            first_offset: self.end_offset(),
            end_offset: self.end_offset(),
            rolled: false,
        }))
    }

    /// Returns whether appending these batches would start a new segment.
    pub fn rolls_with(&self, batches: &[u8], now: i64) -> bool {
        let (mut end, mut timestamp) = (self.end_offset(), -1);
        for (_, header) in headers(batches).filter_map(Result::ok) {
            end = header.next_offset();
            timestamp = timestamp.max(header.max_timestamp());
        }
        let size = u32::try_from(batches.len()).unwrap_or(u32::MAX);
        self.active().is_full_for(size, end - 1, timestamp, &self.config, now)
    }

    /// Starts a new active segment at the log end offset.
    pub(crate) fn roll(&mut self, now: i64) -> Result<(), LogError> {
        // A power loss must not keep a later segment without the first one. That would leave no
        // gap, and look like a deletion.
        if self.segments.len() == 1 && self.flushes.has_unflushed_names() {
            disk::sync_dir(&self.directory)?;
        }
        // The snapshot and the indexes can be rebuilt from the batches. They may be missing, so
        // that retention can delete segments on a full disk.
        ignore_full_disk(self.write_snapshot().map(drop))?;
        let segment = Segment::create(&self.directory, self.end_offset(), &self.config, now)?;
        if let Err(e) = ignore_full_disk(self.seal_active()) {
            segment.remove(&self.directory)?;
            return Err(e.into());
        }
        self.segments.roll(segment);
        self.flushes.note_new_name();
        Ok(())
    }

    /// Closes the log cleanly. The next start does not scan it if the directory is marked as
    /// cleanly shut down.
    pub fn close(mut self, now: i64) -> Result<(), LogError> {
        if !self.has_files() {
            return Ok(());
        }
        self.settle()?;
        if !self.is_metadata {
            // The next start would take segments before the start for restored ones.
            self.delete_before_start(now)?;
        }
        retain::remove_deleted(&self.take_deleted())?;
        self.close_epochs()?;
        for segment in self.segments.iter_mut() {
            // The indexes of a complete segment may not have been written because the disk was
            // full.
            segment.seal(&self.directory)?;
        }
        self.transactions.store(&self.directory, i64::MAX)?;
        let snapshot = self.write_snapshot()?;
        // After a clean shutdown, the next start assumes that the directory's entries are durable,
        // even if the log is empty.
        if self.flushed_offset() < self.end_offset()
            || self.segments.iter().any(|segment| segment.indexes_unflushed)
            || self.flushes.has_unflushed_names()
            || self.transactions.unflushed(&self.directory).next().is_some()
        {
            self.flush(now)?;
        }
        if let Some(snapshot) = snapshot {
            disk::open(&snapshot)?.sync()?;
        }
        Ok(self.close_manifest()?)
    }

    /// Deletes the log: renames its directory, if it exists, to a name that ends in `-delete`, and
    /// returns the new path. The files are removed later ([`disk::remove_dir`],
    /// `file.delete.delay.ms`), or after the next start.
    pub fn delete(mut self) -> Result<Option<PathBuf>, LogError> {
        self.settle()?;
        self.cancel_manifest_writes();
        if !self.has_files() {
            // An earlier attempt to create the directory may have failed.
            if self.owns_directory()? {
                disk::remove_dir(&self.directory)?;
                // The caller sees no change that it would flush.
                self.directory.parent().map_or(Ok(()), disk::sync_dir)?;
            }
            return Ok(None);
        }
        Ok(Some(partition_dir::mark_deleted(&self.directory)?))
    }

    /// Marks the log as stray because the cluster does not know the replica: renames its directory
    /// to a name that ends in `-stray`, and returns the new path. Stray directories are never
    /// removed automatically.
    pub fn set_aside(mut self) -> Result<PathBuf, LogError> {
        self.settle()?;
        self.cancel_manifest_writes();
        ignore_full_disk(self.seal_active())?;
        Ok(partition_dir::set_aside(&self.directory)?)
    }
}
