//! The keys of a segment's objects.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use crate::StoreError;

/// The tags of the plugin's custom metadata that replace parts of a key.
const PREFIX_TAG: usize = 1;
const PATH_TAG: usize = 2;

/// What identifies the objects of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    /// The name of its topic.
    pub topic: Arc<str>,
    /// The id of its topic.
    pub topic_id: [u8; 16],
    /// The index of its partition.
    pub partition: i32,
    /// Its first offset.
    pub base: i64,
    /// The id of the copy.
    pub id: [u8; 16],
    /// The custom metadata in which the plugin may have recorded its prefix and its path.
    pub custom: Option<Vec<u8>>,
}

/// The keys of a segment's objects.
#[derive(Debug)]
pub(crate) struct Keys {
    pub(crate) log: String,
    pub(crate) indexes: String,
    pub(crate) manifest: String,
}

impl Name {
    pub(crate) fn keys(&self, prefix: &str) -> Result<Keys, StoreError> {
        let Self { topic, partition, base, .. } = self;
        let (topic_id, id) = (id_text(&self.topic_id), id_text(&self.id));
        let path = format!("{topic}-{topic_id}/{partition}/{base:020}-{id}");
        let custom = self.custom.as_deref().unwrap_or_default();
        let (prefix, path) = overridden(custom, prefix, &path).ok_or_else(|| {
            StoreError::unreadable(&path, "its custom metadata is not that of Aiven's plugin")
        })?;
        let key = |suffix: &str| format!("{prefix}{path}.{suffix}");
        Ok(Keys { log: key("log"), indexes: key("indexes"), manifest: key("rsm-manifest") })
    }
}

/// Returns an id as Kafka prints it.
pub(crate) fn id_text(id: &[u8; 16]) -> String {
    URL_SAFE_NO_PAD.encode(id)
}

/// Applies custom metadata, which is empty or a section of tagged fields, to a prefix and a path.
fn overridden<'a>(
    mut custom: &'a [u8],
    mut prefix: &'a str,
    mut path: &'a str,
) -> Option<(&'a str, &'a str)> {
    let count = if custom.is_empty() { 0 } else { varint(&mut custom)? };
    for _ in 0..count {
        let (tag, size) = (varint(&mut custom)?, varint(&mut custom)?);
        let field = custom.split_off(..size)?;
        match tag {
            PREFIX_TAG => prefix = compact_string(field)?,
            PATH_TAG => path = compact_string(field)?,
            _ => {}
        }
    }
    custom.is_empty().then_some((prefix, path))
}

fn compact_string(mut field: &[u8]) -> Option<&str> {
    let length = varint(&mut field)?.checked_sub(1)?;
    str::from_utf8(field).ok().filter(|text| text.len() == length)
}

fn varint(bytes: &mut &[u8]) -> Option<usize> {
    let mut value = 0;
    for shift in [0, 7, 14, 21, 28] {
        let byte = *bytes.split_off_first()?;
        value |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}
