//! The text of a manifest. The lines between `start` and `crc` are optional.
//!
//! ```text
//! version: 0
//! topic_id: (or `-`)
//! start: 120
//! log_start: OFFSET
//! restart_at: OFFSET
//! lost_end: COMMITTED
//! was_flushed: OFFSET
//! lacks_producers: OFFSET
//! epochs_from: OFFSET
//! segment: BASE END SIZE DIGEST LARGEST_TIMESTAMP DENSE TXN_COUNT TXN_CRC
//! hole: START END
//! crc: (the CRC-32C of the lines above, in 8 hex digits)
//! ```

use std::path::Path;

use kraftig_spec::repair::LostEnd;
use kraftig_spec::types::{Offset, TopicId, Uuid};

use super::{Entry, MANIFEST, Manifest};
use crate::disk::{self, DiskError};
use crate::transactions::Checksum;

/// The text of a value that is unknown.
const UNKNOWN: &str = "-";

impl Manifest {
    /// Reads the manifest in `directory`, which must exist. Returns `None` if it is damaged, or
    /// belongs to another topic.
    pub(crate) fn read(
        directory: &Path,
        topic_id: Option<TopicId>,
    ) -> Result<Option<Self>, DiskError> {
        let path = directory.join(MANIFEST);
        let problem = match parse(&disk::read(&path)?) {
            Some((Some(own), _)) if topic_id.is_some_and(|id| id != own) => "is of another topic",
            Some((_, manifest)) => return Ok(Some(manifest)),
            None => "is damaged",
        };
        tracing::warn!("The manifest {} {problem}. Ignoring it", path.display());
        Ok(None)
    }

    pub(crate) fn text(&self, topic_id: Option<TopicId>) -> String {
        let id = topic_id.map_or_else(|| UNKNOWN.to_owned(), |id| id.to_string());
        let mut lines = vec![format!("version: 0\ntopic_id: {id}\nstart: {}\n", self.start)];
        lines.extend(self.log_start.map(|offset| format!("log_start: {offset}\n")));
        lines.extend(self.restart_at.map(|offset| format!("restart_at: {offset}\n")));
        lines.extend(self.lost_end.map(|lost| format!("lost_end: {}\n", lost.committed.0)));
        lines.extend(self.was_flushed.map(|end| format!("was_flushed: {end}\n")));
        lines.extend(self.lacks_producers.map(|base| format!("lacks_producers: {base}\n")));
        lines.extend(self.epochs_from.map(|offset| format!("epochs_from: {offset}\n")));
        lines.extend(self.segments.iter().map(Entry::line));
        let holes = self.holes.ranges().iter();
        lines.extend(holes.map(|hole| format!("hole: {} {}\n", hole.start.0, hole.end.0)));
        let fields = lines.concat();
        format!("{fields}crc: {:08x}\n", crc_fast::crc32_iscsi(fields.as_bytes()))
    }
}

impl Entry {
    fn line(&self) -> String {
        let Self { base, end, size, largest_timestamp, aborted: Checksum { count, crc }, .. } =
            self;
        let digest = self.digest.map_or_else(|| UNKNOWN.to_owned(), |it| format!("{it:08x}"));
        let dense = u8::from(self.is_dense);
        format!(
            "segment: {base} {end} {size} {digest} {largest_timestamp} {dense} {count} {crc:08x}\n"
        )
    }

    fn parse(text: &str) -> Option<Self> {
        let mut fields = text.split(' ');
        Some(Self {
            base: fields.next()?.parse().ok()?,
            end: fields.next()?.parse().ok()?,
            size: fields.next()?.parse().ok()?,
            digest: u32::from_str_radix(fields.next()?, 16).ok(),
            largest_timestamp: fields.next()?.parse().ok()?,
            is_dense: fields.next()? == "1",
            aborted: Checksum {
                count: fields.next()?.parse().ok()?,
                crc: u32::from_str_radix(fields.next()?, 16).ok()?,
            },
        })
    }
}

/// Returns `None` unless the bytes are exactly the text of their content, with its checksum.
fn parse(bytes: &[u8]) -> Option<(Option<TopicId>, Manifest)> {
    let (mut topic_id, mut manifest) = (None, Manifest::new(0));
    let offset = |text: &str| text.parse().ok().map(Offset);
    for line in std::str::from_utf8(bytes).ok()?.lines() {
        let (key, value) = line.split_once(": ")?;
        match key {
            "topic_id" => topic_id = value.parse::<Uuid>().ok().map(TopicId),
            "start" => manifest.start = value.parse().ok()?,
            "log_start" => manifest.log_start = value.parse().ok(),
            "restart_at" => manifest.restart_at = value.parse().ok(),
            "lost_end" => manifest.lost_end = Some(LostEnd { committed: offset(value)? }),
            "was_flushed" => manifest.was_flushed = value.parse().ok(),
            "lacks_producers" => manifest.lacks_producers = value.parse().ok(),
            "epochs_from" => manifest.epochs_from = value.parse().ok(),
            "segment" => manifest.list(Entry::parse(value)?),
            "hole" => {
                let (start, end) = value.split_once(' ')?;
                manifest.holes.insert(offset(start)?..offset(end)?);
            }
            _ => {}
        }
    }
    (manifest.text(topic_id).as_bytes() == bytes).then_some((topic_id, manifest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(base: i64, end: i64, digest: Option<u32>) -> Entry {
        let aborted = Checksum { count: 2, crc: 0xab };
        Entry { base, end, size: 700, digest, largest_timestamp: -1, is_dense: true, aborted }
    }

    #[test]
    fn each_change_of_the_file_is_detected() {
        let mut manifest = Manifest {
            lost_end: Some(LostEnd { committed: Offset(90) }),
            log_start: Some(1),
            restart_at: Some(2),
            was_flushed: Some(95),
            lacks_producers: Some(10),
            epochs_from: Some(4),
            segments: vec![entry(0, 10, Some(7)), entry(10, 30, None)],
            ..Manifest::new(3)
        };
        assert_eq!(manifest.add_hole(&(1..5)), Some(3..5));
        for topic_id in [None, Some(TopicId(Uuid([7; 16])))] {
            let bytes = manifest.text(topic_id).into_bytes();
            assert_eq!(parse(&bytes), Some((topic_id, manifest.clone())));
            for index in 0..bytes.len() {
                assert_eq!(parse(&bytes[..index]), None, "cut at {index}");
                let mut flipped = bytes.clone();
                flipped[index] ^= 1;
                assert_eq!(parse(&flipped), None, "flipped at {index}");
            }
        }
    }

    #[test]
    fn segments_are_missing_at_the_start_and_at_both_ends_of_an_entry() {
        let manifest = Manifest { segments: vec![entry(10, 20, None)], ..Manifest::new(3) };
        assert!(manifest.missing(&[0, 10, 20, 40]).is_empty());
        assert!(manifest.missing(&[0]).is_empty(), "that is a lost end");
        assert_eq!(manifest.missing(&[40]), [3..10, 10..20, 20..40]);
    }
}
