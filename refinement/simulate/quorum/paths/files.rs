//! Reads and writes the files of a metadata log in the terms of the model.
//!
//! An entry is a batch. A value is its only record, and a snapshot has a record for each entry.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use kraftig_log::snapshot::{self, SealedSnapshot, SnapshotFile, SnapshotHeader, SnapshotWriter};
use kraftig_log::{Log, LogConfig, disk};
use kraftig_server::quorum::{KRAFT_VERSIONS, Voter, Voters};
use kraftig_spec::model::quorum::{Value, decode_voters, encode_voters};
use kraftig_spec::quorum::properties::Entry;
use kraftig_spec::types::{Epoch, NodeId, Offset, ReplicaKey, SnapshotId, TopicId};
use kraftig_wire::batch::{Batch, BatchBuilder, batches};
use kraftig_wire::messages::ControlRecord;
use kraftig_wire::messages::voters_record::VotersRecord;

use super::Fallible;

/// The timestamp of batches and snapshots: 2026-01-01.
pub(super) const NOW_MS: i64 = 1_767_225_600_000;
const SEGMENT_BYTES: u32 = 1 << 20;

/// Returns the configuration of a log with one segment. A new segment would flush the previous one,
/// and in the model only the action `Flush` does that.
pub(super) fn log_config() -> LogConfig {
    LogConfig { index_bytes: 1 << 12, ..LogConfig::metadata(SEGMENT_BYTES, i64::MAX) }
}

pub(super) fn voter(replica: ReplicaKey) -> Voter {
    Voter { replica, endpoints: Vec::new(), kraft_versions: KRAFT_VERSIONS }
}

fn voters_record(entry: &Entry<Value>) -> Option<VotersRecord> {
    let voters = decode_voters(entry.value)?.keys().map(voter).collect();
    Some(Voters { kraft_version: 1, voters }.to_record())
}

/// Creates the directory. `first` is the entry with the initial voters, if the log has one.
pub(super) fn format(directory: &Path, first: Option<&Entry<Value>>) -> Fallible<()> {
    disk::create_dir_durably(directory)?;
    // A driver cleans its log only if it can delete a snapshot.
    seal_snapshot(directory, &[])?.publish()?;
    let Some(first) = first else { return Ok(()) };
    let record = voters_record(first).ok_or("the first entry names no voters")?;
    let mut batch = BatchBuilder::new_control(0, first.epoch.0, NOW_MS);
    batch.push_control(&ControlRecord::Voters(record))?;
    let mut log = Log::create(directory, TopicId::METADATA, None, Arc::new(log_config()), NOW_MS)?;
    log.append(&batch.build(), NOW_MS)?;
    log.flush(NOW_MS)?;
    Ok(())
}

/// Writes a snapshot of these entries, as a controller does.
pub(super) fn seal_snapshot(
    directory: &Path,
    entries: &[Entry<Value>],
) -> Fallible<SealedSnapshot> {
    let last = entries.last();
    let id = last.map_or(SnapshotId::NONE, |last| SnapshotId { end: last.end, epoch: last.epoch });
    let voters = entries.iter().rev().find_map(voters_record);
    let kraft_version = i16::from(voters.is_some());
    let header = SnapshotHeader { last_contained_log_timestamp: NOW_MS, kraft_version, voters };
    let writer = SnapshotWriter::create(directory, id, &header, NOW_MS)?;
    let mut writer = writer.ok_or_else(|| format!("the snapshot {id} exists already"))?;
    for Entry { end, epoch, value, leader } in entries {
        writer.append(&serde_json::to_vec(&(end, epoch, value, leader))?, NOW_MS)?;
    }
    Ok(writer.seal(NOW_MS)?)
}

pub(super) fn latest_snapshot(directory: &Path) -> Fallible<SnapshotId> {
    Ok(snapshot::list(directory)?.pop().unwrap_or_default())
}

fn read_snapshot(directory: &Path, id: SnapshotId) -> Fallible<Vec<Entry<Value>>> {
    let file = SnapshotFile::open_at(&snapshot::path(directory, id))?;
    let (_, contents) = file.contents()?;
    let mut entries = Vec::new();
    for records in contents {
        let records = records?;
        for record in &records {
            let (end, epoch, value, leader) =
                serde_json::from_slice(record?.value.unwrap_or_default())?;
            entries.push(Entry { end, epoch, value, leader });
        }
    }
    Ok(entries)
}

/// Returns the base offset and the path of the only segment.
fn segment(directory: &Path) -> Fallible<(Offset, PathBuf)> {
    let names = disk::list(directory)?;
    let bases: Vec<&str> = names.iter().filter_map(|name| name.strip_suffix(".log")).collect();
    let [base] = bases[..] else {
        return Err(format!("{} has {} segments", directory.display(), bases.len()).into());
    };
    Ok((Offset(base.parse()?), directory.join(format!("{base}.log"))))
}

/// Reads the log. The entries before its segment are those of the latest snapshot.
pub(super) fn read_log(directory: &Path) -> Fallible<Vec<Entry<Value>>> {
    let (base, path) = segment(directory)?;
    let mut entries = Vec::new();
    if base > Offset::ZERO {
        entries = read_snapshot(directory, latest_snapshot(directory)?)?;
        entries.retain(|entry| entry.end <= base);
    }
    for batch in batches(disk::read(&path)?.into()) {
        entries.push(read_entry(&batch?)?);
    }
    Ok(entries)
}

fn read_entry(batch: &Batch) -> Fallible<Entry<Value>> {
    batch.verify_crc()?;
    let header = batch.header();
    let (end, epoch) = (Offset(header.next_offset()), Epoch(header.leader_epoch));
    let mut entry = Entry { end, epoch, value: 0, leader: None };
    let records = batch.records(SEGMENT_BYTES as usize)?;
    for record in &records {
        let record = record?;
        let (key, value) = (record.key.unwrap_or_default(), record.value.unwrap_or_default());
        if !header.is_control() {
            entry.value = Value::from_be_bytes(value.try_into()?);
            continue;
        }
        match ControlRecord::decode(key, value)? {
            ControlRecord::LeaderChange(change) => entry.leader = Some(NodeId(change.leader_id)),
            ControlRecord::Voters(named) => {
                let voters = Voters::from_record(&named).ok_or("the log names invalid voters")?;
                entry.value = encode_voters(&voters.set());
            }
            _ => {}
        }
    }
    Ok(entry)
}

/// Flushes the segment, as an operating system may do at any time.
pub(super) fn write_back(directory: &Path) -> Fallible<()> {
    Ok(disk::open(&segment(directory)?.1)?.sync()?)
}

/// Removes the intact batches after the first `keeps` entries. A torn write remains for the
/// recovery of the driver.
pub(super) fn cut(directory: &Path, keeps: u8) -> Fallible<()> {
    let (base, path) = segment(directory)?;
    let kept = usize::from(keeps).saturating_sub(base.0 as usize);
    let found = batches(disk::read(&path)?.into()).map_while(Result::ok);
    let intact = found.take_while(|batch| batch.verify_crc().is_ok());
    let sizes: Vec<u64> = intact.map(|batch| batch.bytes().len() as u64).collect();
    if sizes.len() > kept {
        let file = disk::open(&path)?;
        file.set_len(sizes[..kept].iter().sum())?;
        file.sync()?;
    }
    Ok(())
}
