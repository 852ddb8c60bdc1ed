//! Writes the trace of an active controller's decisions (see [`kraftig_spec::controller::trace`]).

use std::path::Path;

use bytes::Bytes;
use kraftig_log::disk::DiskError;
use kraftig_spec::controller::trace::{Active, Question, Stored, Taken, TraceRecord};
use kraftig_spec::controller::{
    ErrorCode, Event, Image, Metadata, MetadataVersion, Sessions, Settings, snapshot_records,
};
use kraftig_spec::types::{Epoch, Offset};

use super::records;
use crate::config::definitions;
use crate::trace::{FirstLine, TraceFile};

const FIRST: FirstLine = FirstLine {
    whole: "{\"controller\":{\"format\":2,\"whole\":true }}\n",
    not_whole: "{\"controller\":{\"format\":2,\"whole\":false}}\n",
    former: Some(&FORMER),
};
/// The first line of format 1, which is a subset of format 2.
const FORMER: FirstLine = FirstLine {
    whole: "{\"controller\":{\"format\":1,\"whole\":true }}\n",
    not_whole: "{\"controller\":{\"format\":1,\"whole\":false}}\n",
    former: None,
};

/// The trace of a controller, if enabled.
#[derive(Debug, Default)]
pub struct Tracer {
    file: Option<TraceFile>,
    /// The event of the next decision.
    event: Option<Question>,
}

impl Tracer {
    /// Opens the trace at `path`, or creates it.
    pub fn open(path: &Path) -> Result<Self, DiskError> {
        let (file, is_whole) = TraceFile::open(path, FIRST)?;
        file.write((!is_whole).then_some(TraceRecord::Gap));
        Ok(Self { file: Some(file), event: None })
    }

    /// Records that the controller became active at `offset`, in an epoch that begins at
    /// `epoch_start`.
    pub(super) fn activated(
        &mut self,
        epoch: Epoch,
        epoch_start: Offset,
        offset: Offset,
        metadata: &Metadata,
        settings: &Settings,
    ) {
        self.event = None;
        let Some(file) = &self.file else { return };
        let mut settings = settings.clone();
        let is_secret =
            |key: &str| definitions::resolve(key).is_none_or(definitions::Definition::is_sensitive);
        settings.static_config.retain(|key, _| !is_secret(key));
        let image = metadata.image();
        let registrations = image.brokers.values();
        file.write([TraceRecord::Active(Box::new(Active {
            node: settings.node_id,
            epoch,
            epoch_start,
            offset,
            settings,
            image: stored(image),
            registrations: registrations.map(|it| (it.id, it.registration_offset)).collect(),
            features_end: image.features_end,
            transaction: metadata.transaction_begin(),
        }))]);
    }

    /// Records the event of the next decision.
    pub(super) fn deciding(
        &mut self,
        event: impl FnOnce() -> Event,
        sessions: &Sessions,
        now_ms: i64,
    ) {
        if self.file.is_some() {
            let (request, sessions) = (event(), sessions.clone());
            self.event = Some(Question { request, sessions, now_ms });
        }
    }

    /// Records a decision. Must be called before its records are appended.
    pub(super) fn decided<'a>(&mut self, offset: Offset, records: impl Iterator<Item = &'a Bytes>) {
        if self.file.is_some() {
            self.write(offset, records.map(|record| Stored(record.to_vec())).collect(), None);
        }
    }

    /// Records a rejected request.
    pub(super) fn rejected(&mut self, offset: Offset, error: ErrorCode) {
        self.write(offset, Vec::new(), Some(error.code()));
    }

    fn write(&mut self, offset: Offset, records: Vec<Stored>, refused: Option<i16>) {
        let (Some(file), asked) = (&self.file, self.event.take()) else { return };
        if asked.is_some() || !records.is_empty() {
            let taken = Taken { offset, asked, records, refused };
            file.write([TraceRecord::Decision(Box::new(taken))]);
        }
    }
}

/// Returns the serialized records of a snapshot of `image`.
pub fn stored(image: &Image) -> Vec<Stored> {
    let version = image.metadata_version().unwrap_or(MetadataVersion::LATEST);
    let records = snapshot_records(image);
    // Unknown records of newer nodes cannot be serialized. The controller makes no decisions with
    // them.
    let stored = records.filter_map(|record| records::encode(&record, version).ok());
    stored.map(|record| Stored(record.to_vec())).collect()
}
