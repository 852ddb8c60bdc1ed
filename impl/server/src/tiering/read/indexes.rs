//! The manifests and indexes of the remote segments that were read recently.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_spec::tiering::{RemoteSegment, SegmentId};
use kraftig_tiering::{Index, Manifest, Name};

use super::{Downloader, Problem};
use crate::storage::Key;
use crate::tiering::name;

/// Maximum size of the cache in bytes.
const MAX_BYTES: usize = 16 << 20;
/// Size in bytes that is added for each segment. It limits their number.
const ENTRY_BYTES: usize = 4 << 10;
/// Time after which the entry of an unused segment is removed.
const IDLE_TIME: Duration = Duration::from_mins(5);

#[derive(Default)]
pub(super) struct IndexCache(Mutex<BTreeMap<SegmentId, Entry>>);

struct Entry {
    manifest: Arc<Manifest>,
    indexes: BTreeMap<Index, Bytes>,
    used_at: Instant,
}

/// A remote segment whose manifest was downloaded.
pub(super) struct Opened {
    pub(super) segment: Arc<RemoteSegment>,
    pub(super) name: Name,
    pub(super) manifest: Arc<Manifest>,
}

impl Opened {
    pub(super) fn damaged(&self, problem: String) -> Problem {
        Problem::Damaged(self.segment.offsets.start, problem)
    }
}

impl Entry {
    fn size(&self) -> usize {
        ENTRY_BYTES + self.manifest.memory() + self.indexes.values().map(Bytes::len).sum::<usize>()
    }
}

impl IndexCache {
    fn manifest(&self, id: SegmentId) -> Option<Arc<Manifest>> {
        let mut entries = lock(&self.0);
        let entry = entries.get_mut(&id)?;
        entry.used_at = Instant::now();
        Some(entry.manifest.clone())
    }

    fn index(&self, id: SegmentId, index: Index) -> Option<Bytes> {
        lock(&self.0).get(&id)?.indexes.get(&index).cloned()
    }

    /// Adds a segment or one of its indexes, and evicts the segments that were used least recently.
    fn add(&self, opened: &Opened, index: Option<(Index, Bytes)>) {
        let mut entries = lock(&self.0);
        let entry = entries.entry(opened.segment.id).or_insert_with(|| Entry {
            manifest: opened.manifest.clone(),
            indexes: BTreeMap::new(),
            used_at: Instant::now(),
        });
        entry.indexes.extend(index);
        let mut size: usize = entries.values().map(Entry::size).sum();
        while size > MAX_BYTES
            && let Some((&oldest, entry)) = entries.iter().min_by_key(|(_, entry)| entry.used_at)
        {
            size -= entry.size();
            entries.remove(&oldest);
        }
    }

    /// Removes a segment whose manifest or indexes may have been damaged on their way.
    pub(super) fn remove(&self, id: SegmentId) {
        lock(&self.0).remove(&id);
    }

    pub(super) fn expire(&self) {
        lock(&self.0).retain(|_, entry| entry.used_at.elapsed() < IDLE_TIME);
    }
}

impl Downloader {
    /// Returns a segment of a partition with its manifest.
    pub(super) async fn open(
        &self,
        topic: &Arc<str>,
        key: Key,
        segment: Arc<RemoteSegment>,
    ) -> Result<Opened, Problem> {
        let name = name(topic, key, &segment);
        if let Some(manifest) = self.indexes.manifest(segment.id) {
            return Ok(Opened { segment, name, manifest });
        }
        let manifest = self.tiering.objects.manifest(&name).await;
        self.tiering.note(&manifest);
        let opened = Opened { segment, name, manifest: Arc::new(manifest?) };
        // A missing end would look like records that a compaction has removed.
        let (size, expected) = (opened.manifest.size(), opened.segment.size);
        if size != expected {
            return Err(opened.damaged(format!("it has {size} bytes instead of {expected}")));
        }
        self.indexes.add(&opened, None);
        Ok(opened)
    }

    pub(super) async fn index(&self, opened: &Opened, index: Index) -> Result<Bytes, Problem> {
        if let Some(bytes) = self.indexes.index(opened.segment.id, index) {
            return Ok(bytes);
        }
        let bytes = self.tiering.objects.index(&opened.name, &opened.manifest, index).await;
        self.tiering.note(&bytes);
        let bytes = bytes?;
        self.indexes.add(opened, Some((index, bytes.clone())));
        Ok(bytes)
    }
}
