//! Compares the traces of a run with the model, and the disks with the traces.

use std::io::{self, Cursor};
use std::path::{Path, PathBuf};

use kraftig_log::disk;
use kraftig_replay::Trace;
use kraftig_replay::quorum::directory::{self, Files};
use kraftig_replay::quorum::{Replayed, parse_line, replay, replay_together};
use kraftig_spec::quorum::trace::TraceRecord;
use kraftig_spec::types::{NodeId, Offset};

use super::cluster::Cluster;
use super::{Counts, Failure};

/// Checks the traces, which are ordered by node and then by time.
pub(super) fn check(
    cluster: &Cluster,
    traces: &[(NodeId, Vec<u8>)],
    counts: &mut Counts,
) -> Result<(), Failure> {
    if traces.len() > cluster.nodes.len() {
        return check_singly(cluster, traces, counts);
    }
    let named = |(id, trace): &(NodeId, Vec<u8>)| {
        vec![Trace::new(trace_name(*id), Cursor::new(trace.clone()))]
    };
    let together = replay_together(traces.iter().map(named).collect())?;
    counts.messages = together.messages;
    for (id, replayed) in &together.nodes {
        count(replayed, counts);
        compare_disk(cluster, *id, replayed)?;
    }
    Ok(())
}

/// Checks the traces of a run with accidents. They cannot be replayed together, because the model
/// of a disk keeps what is flushed.
fn check_singly(
    cluster: &Cluster,
    traces: &[(NodeId, Vec<u8>)],
    counts: &mut Counts,
) -> Result<(), Failure> {
    // The replay of a single node reads files.
    let directory = tempfile::tempdir().map_err(Failure::Traces)?;
    let files = write(directory.path(), traces).map_err(Failure::Traces)?;
    for (place, ((id, trace), file)) in traces.iter().zip(files).enumerate() {
        if begins_with_records(trace) {
            continue;
        }
        let replayed = replay(&[file])?;
        count(&replayed, counts);
        if traces.get(place + 1).is_none_or(|(next, _)| next != id) {
            compare_disk(cluster, *id, &replayed)?;
        }
    }
    Ok(())
}

/// Whether the log is not empty at the first start. The trace then lacks the boundaries of these
/// batches, so a replay could follow neither a truncation nor a snapshot among them.
fn begins_with_records(trace: &[u8]) -> bool {
    let first = trace.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let Ok(TraceRecord::Start { restored, .. }) = parse_line(first) else { return false };
    restored.log.end > Offset::ZERO
}

fn count(replayed: &Replayed, counts: &mut Counts) {
    counts.elections += replayed.elections;
    counts.truncations += replayed.truncations;
    counts.cleaned += replayed.cleaned;
    counts.loaded += replayed.loaded;
    counts.lines += replayed.starts + replayed.events + replayed.effects;
}

fn compare_disk(cluster: &Cluster, id: NodeId, replayed: &Replayed) -> Result<(), Failure> {
    directory::compare(&SimulatedFiles, &cluster.directory(id), &replayed.disks)
        .map_err(|error| Failure::Directory(id, error))?;
    Ok(())
}

/// The files of the simulated disks.
struct SimulatedFiles;

impl Files for SimulatedFiles {
    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        disk::list(directory).map_err(io::Error::other)
    }

    fn read(&self, file: &Path) -> io::Result<Vec<u8>> {
        disk::read(file).map_err(io::Error::other)
    }
}

/// Writes the traces into a directory, and returns their paths.
pub(super) fn write(directory: &Path, traces: &[(NodeId, Vec<u8>)]) -> io::Result<Vec<PathBuf>> {
    std::fs::create_dir_all(directory)?;
    let mut files = Vec::new();
    for (place, (id, trace)) in traces.iter().enumerate() {
        let name = match traces[..place].iter().filter(|(other, _)| other == id).count() {
            0 => trace_name(*id),
            earlier => format!("node-{id}.{}.trace", earlier + 1),
        };
        let file = directory.join(name);
        std::fs::write(&file, trace)?;
        files.push(file);
    }
    Ok(files)
}

/// Returns the name of a node's first trace.
pub fn trace_name(id: NodeId) -> String {
    format!("node-{id}.trace")
}
