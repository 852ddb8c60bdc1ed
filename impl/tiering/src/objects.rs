//! Reads and removes the objects of segments.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::manifest::{MAX_MANIFEST_BYTES, NOT_JSON};
use crate::name::Keys;
use crate::writer::Interrupted;
use crate::{Failure, Index, Manifest, Name, Reply, Store, StoreError, Writer};

/// The remedy for a call that has missed its deadline.
pub const DEADLINE_REMEDY: &str =
    "Check the store and the network, or raise kraftig.remote.storage.request.timeout.ms";

/// The segments in a store. Each call of the store has a deadline.
#[derive(Clone, Debug)]
pub struct Objects {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) prefix: String,
    pub(crate) chunk_bytes: u64,
    timeout: Duration,
    pub(crate) interrupted: Arc<Interrupted>,
}

impl Objects {
    /// Returns the segments whose keys start with `prefix`. `chunk_bytes` is recorded in new
    /// manifests: it is the unit in which the plugin downloads a segment.
    pub fn new(store: Arc<dyn Store>, prefix: String, chunk_bytes: u32, timeout: Duration) -> Self {
        Self {
            store,
            prefix,
            chunk_bytes: chunk_bytes.max(1).into(),
            timeout,
            interrupted: Arc::default(),
        }
    }

    /// Checks that the place exists and that the credentials are accepted.
    pub fn check(&self) -> Reply<'_, ()> {
        Box::pin(self.in_time("reach", "the store", self.store.check()))
    }

    /// Returns the [remark](Store::remark) of the store.
    pub fn remark(&self) -> Option<String> {
        self.store.remark()
    }

    /// Discards the parts of the writers that were dropped. Returns the first error.
    pub fn discard_interrupted(&self) -> Reply<'_, ()> {
        Box::pin(async move {
            let mut result = Ok(());
            for mut parts in self.interrupted.take() {
                let aborted = self.in_time("discard", "an upload", parts.abort()).await;
                result = result.and(aborted);
            }
            result
        })
    }

    /// Begins the upload of a segment, without any I/O.
    pub fn writer(&self, name: Name) -> Writer {
        Writer::new(self.clone(), name)
    }

    /// Downloads the manifest of a segment. An encrypted one is [`Failure::Unreadable`].
    pub fn manifest<'a>(&'a self, name: &'a Name) -> Reply<'a, Manifest> {
        Box::pin(async move {
            let key = self.keys(name)?.manifest;
            let range = Range { start: 0, end: MAX_MANIFEST_BYTES + 1 };
            let bytes = self.in_time("read", &key, self.store.get(&key, range)).await?;
            Manifest::parse(&bytes).map_err(|reason| StoreError::unreadable(&key, reason))
        })
    }

    /// Returns whether an [unreadable](Failure::Unreadable) segment may be intact, in a format that
    /// is not supported. Only a short object, or a manifest that is not JSON, shows damage.
    pub fn is_unsupported<'a>(&'a self, name: &'a Name) -> Reply<'a, bool> {
        Box::pin(async move {
            let Ok(Keys { manifest: key, .. }) = self.keys(name) else { return Ok(true) };
            let range = Range { start: 0, end: MAX_MANIFEST_BYTES + 1 };
            let bytes = self.in_time("read", &key, self.store.get(&key, range)).await?;
            Ok(Manifest::parse(&bytes).is_err_and(|reason| reason != NOT_JSON))
        })
    }

    /// Downloads an index. It is empty if the segment has none.
    pub fn index<'a>(
        &'a self,
        name: &'a Name,
        manifest: &'a Manifest,
        index: Index,
    ) -> Reply<'a, Bytes> {
        Box::pin(async move {
            let key = self.keys(name)?.indexes;
            self.get_exactly(&key, manifest.range_of(index)).await
        })
    }

    /// Downloads a range of a segment's batches, up to its [size](Manifest::size). The caller
    /// verifies them.
    pub fn read<'a>(
        &'a self,
        name: &'a Name,
        manifest: &'a Manifest,
        range: Range<u64>,
    ) -> Reply<'a, Bytes> {
        Box::pin(async move {
            let key = self.keys(name)?.log;
            let range = range.start..range.end.min(manifest.size());
            let Some(chunks) = manifest.chunks.as_ref().filter(|_| !range.is_empty()) else {
                return self.get_exactly(&key, range).await;
            };
            let frames = self.get_exactly(&key, chunks.frames_of(&range)).await?;
            let bytes = chunks.decompress(&range, &frames).map(Bytes::from);
            bytes.ok_or_else(|| StoreError::unreadable(&key, "a compressed chunk is damaged"))
        })
    }

    /// Removes the objects of a segment. They need not exist.
    pub fn remove<'a>(&'a self, name: &'a Name) -> Reply<'a, ()> {
        Box::pin(async move {
            let Keys { log, indexes, manifest } = self.keys(name)?;
            let keys = [log, indexes, manifest];
            self.in_time("remove", &keys[0], self.store.remove(&keys)).await
        })
    }

    pub(crate) fn keys(&self, name: &Name) -> Result<Keys, StoreError> {
        name.keys(&self.prefix)
    }

    pub(crate) async fn get_exactly(
        &self,
        key: &str,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let size = range.end - range.start;
        let bytes = self.in_time("read", key, self.store.get(key, range)).await?;
        if bytes.len() as u64 != size {
            return Err(StoreError::unreadable(key, "it is shorter than its manifest states"));
        }
        Ok(bytes)
    }

    /// Waits for a call of the store until its deadline.
    pub(crate) async fn in_time<T>(
        &self,
        verb: &str,
        object: &str,
        call: Reply<'_, T>,
    ) -> Result<T, StoreError> {
        tokio::time::timeout(self.timeout, call).await.unwrap_or_else(|_| {
            let timeout_ms = self.timeout.as_millis();
            let at = self.store.address().map_or_default(|it| format!(" at {it}"));
            let message = format!(
                "Cannot {verb} {object}{at}: no response within {timeout_ms} ms. {DEADLINE_REMEDY}"
            );
            Err(StoreError { failure: Failure::Unavailable, message })
        })
    }
}
