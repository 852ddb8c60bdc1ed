//! Checkpoints, from which a search continues after a kill with the same result as without an
//! interruption.
//!
//! A checkpoint directory contains the states of all completed levels (`seen`, which only grows),
//! the states of the next level and the waiting ones (`waiting-N`), and `state.json`, which
//! contains the valid lengths and checksums of both. `state.json` is written last, flushed and
//! renamed, so that after a kill either the previous or the new checkpoint is valid. Damaged files
//! are detected by their checksums.

use std::fs::{self, File, TryLockError};
use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

use super::frontier::{Chunk, Queue, SharedFile};
use super::visited::{Id, SHARDS, Shard};
use super::{Broken, CheckpointAt, SearchState};

/// Why a checkpoint cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    /// A file operation failed.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    /// Another process uses the checkpoint.
    #[error("--checkpoint {0}: another process uses it")]
    InUse(PathBuf),
    /// The checkpoint belongs to another search.
    #[error(
        "--checkpoint {directory}: holds a search of {held}, and not of {wanted}; give another directory, or remove it"
    )]
    Other {
        /// The directory as given.
        directory: PathBuf,
        /// The search in the checkpoint.
        held: String,
        /// The requested search.
        wanted: String,
    },
    /// The checkpoint was written by another version of the program, which may explore other
    /// states.
    #[error(
        "--checkpoint {0}: was written by another build of this program; give another directory, or remove it"
    )]
    Build(PathBuf),
    /// The checkpoint is damaged.
    #[error("--checkpoint {0}: is damaged ({1}); remove it")]
    Damaged(PathBuf, &'static str),
}

/// An open checkpoint directory.
pub(super) struct Checkpoint {
    directory: PathBuf,
    subject: String,
    properties: Vec<&'static str>,
    build: String,
    every: Duration,
    seen: File,
    /// The checksum of the content of `seen`.
    sum: Xxh3,
    /// The number of states in `seen` for each shard.
    written: [usize; SHARDS],
    number: u64,
    /// When this process opened the checkpoint.
    opened: Instant,
    last: Instant,
    /// The duration of the last checkpoint. The next one starts after at least ten times as long.
    took: Duration,
    /// A lock on the directory, which is held during the search.
    _lock: File,
}

const STATE: &str = "state.json";

impl Checkpoint {
    /// Creates the directory. If it contains a checkpoint, the search continues from there.
    pub(super) fn open(
        at: &CheckpointAt,
        tally: &mut SearchState,
        properties: &[&'static str],
    ) -> Result<Self, CheckpointError> {
        let directory = at.directory.clone();
        let failed = |error| CheckpointError::Io(directory.clone(), error);
        fs::create_dir_all(&directory).map_err(failed)?;
        let lock = File::create(directory.join("lock")).map_err(failed)?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => return Err(CheckpointError::InUse(directory)),
            Err(TryLockError::Error(error)) => return Err(failed(error)),
            Ok(()) => {}
        }
        let mut open = File::options();
        let seen = open.read(true).write(true).create(true).truncate(false);
        let mut checkpoint = Self {
            seen: seen.open(directory.join("seen")).map_err(failed)?,
            sum: Xxh3::new(),
            subject: at.subject.clone(),
            properties: properties.to_vec(),
            build: build().map_err(failed)?,
            every: at.every,
            written: [0; SHARDS],
            number: 0,
            opened: Instant::now(),
            last: Instant::now(),
            took: Duration::ZERO,
            _lock: lock,
            directory,
        };
        match fs::read(checkpoint.directory.join(STATE)) {
            Ok(state) => checkpoint.restore(&state, tally, properties)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let cut = checkpoint.seen.set_len(0);
                cut.map_err(|error| CheckpointError::Io(checkpoint.directory.clone(), error))?;
            }
            Err(error) => return Err(CheckpointError::Io(checkpoint.directory, error)),
        }
        Ok(checkpoint)
    }

    fn restore(
        &mut self,
        state: &[u8],
        tally: &mut SearchState,
        properties: &[&'static str],
    ) -> Result<(), CheckpointError> {
        let damaged = |why| CheckpointError::Damaged(self.directory.clone(), why);
        let mut lines = state.split(|byte| *byte == b'\n');
        let (text, sum) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
        let state: Value = serde_json::from_slice(text).map_err(|_| damaged("state.json"))?;
        if state["subject"] != self.subject {
            return Err(CheckpointError::Other {
                directory: self.directory.clone(),
                held: state["subject"].as_str().unwrap_or("something else").to_owned(),
                wanted: self.subject.clone(),
            });
        }
        if state["build"] != self.build {
            return Err(CheckpointError::Build(self.directory.clone()));
        }
        if sum != hex(xxh3_128(text)).as_bytes() {
            return Err(damaged("state.json"));
        }
        // The visited states were not checked for any other property.
        if state["properties"] != json!(properties) {
            return Err(CheckpointError::Other {
                directory: self.directory.clone(),
                held: format!("the properties {}", state["properties"]),
                wanted: json!(properties).to_string(),
            });
        }
        let number = |value: &Value| value.as_u64().ok_or_else(|| damaged("state.json"));
        let numbers = |value: &Value| -> Result<Vec<u64>, CheckpointError> {
            value.as_array().ok_or_else(|| damaged("state.json"))?.iter().map(number).collect()
        };
        tally.generated = number(&state["generated"])?;
        tally.levels = numbers(&state["levels"])?;
        tally.covered = numbers(&state["covered"])?;
        tally.spilled = number(&state["spilled"])?;
        tally.resumed = number(&state["resumed"])? + 1;
        tally.before = Duration::from_millis(number(&state["milliseconds"])?);
        for broken in state["broken"].as_array().ok_or_else(|| damaged("state.json"))? {
            let name = broken["property"].as_str();
            let property = properties.iter().position(|known| Some(*known) == name);
            let id = broken["state"].as_u64().and_then(|id| u32::try_from(id).ok()).map(Id);
            let (Some(property), Some(id)) = (property, id) else {
                return Err(damaged("state.json"));
            };
            let print = broken["next"].as_str().map(|text| u128::from_str_radix(text, 16));
            let print = print.transpose().map_err(|_| damaged("state.json"))?;
            let faults = broken["faults"].as_u64().unwrap_or(0) as u8;
            let step = print.map(|print| (print, faults));
            tally.broken.push(Broken { property, id, step });
        }
        self.number = number(&state["number"])?;
        let length = number(&state["seen"])?;
        self.restore_seen(length, tally)?;
        if state["seen_sum"] != hex(self.sum.digest128()) {
            return Err(CheckpointError::Damaged(self.directory.clone(), "seen"));
        }
        self.restore_waiting(&state["waiting_sum"], tally)?;
        // A kill may have left the previous or the next file of waiting states.
        for number in [self.number.wrapping_sub(1), self.number + 1] {
            let path = self.waiting(number);
            remove(&path).map_err(|error| CheckpointError::Io(path, error))?;
        }
        Ok(())
    }

    fn restore_seen(
        &mut self,
        length: u64,
        tally: &mut SearchState,
    ) -> Result<(), CheckpointError> {
        let damaged = || CheckpointError::Damaged(self.directory.clone(), "seen");
        let read = |error: io::Error| match error.kind() {
            io::ErrorKind::UnexpectedEof => damaged(),
            _ => CheckpointError::Io(self.directory.join("seen"), error),
        };
        let summed = Summed { file: (&self.seen).take(length), sum: &mut self.sum };
        let mut from = BufReader::with_capacity(1 << 20, summed);
        let mut left = length;
        while left > 0 {
            let (shard, count) =
                (read_u32(&mut from).map_err(read)?, read_u32(&mut from).map_err(read)?);
            let shard = tally.visited.shards.get_mut(shard as usize).ok_or_else(damaged)?;
            for _ in 0..count {
                read_state(&mut from, shard).map_err(read)?.ok_or_else(damaged)?;
            }
            left = left.saturating_sub(8 + STATE_BYTES * u64::from(count));
        }
        drop(from);
        tally.visited.next_level();
        for (written, shard) in self.written.iter_mut().zip(&tally.visited.shards) {
            *written = shard.len();
        }
        self.seen.set_len(length).map_err(read)?;
        Ok(())
    }

    /// Reads the states of the next level and the waiting ones. Chunks stay on the disk until they
    /// are explored.
    fn restore_waiting(&self, sum: &Value, tally: &mut SearchState) -> Result<(), CheckpointError> {
        let path = self.waiting(self.number);
        let failed = |error| CheckpointError::Io(path.clone(), error);
        let damaged = || CheckpointError::Damaged(self.directory.clone(), "what waits");
        let file = File::open(&path).map_err(failed)?;
        let for_chunks = SharedFile::new(file.try_clone().map_err(failed)?);
        let mut all = Xxh3::new();
        let mut whole = Summed { file: &file, sum: &mut all };
        let length = io::copy(&mut whole, &mut io::sink()).map_err(failed)?;
        if *sum != hex(all.digest128()) {
            return Err(damaged());
        }
        (&file).rewind().map_err(failed)?;
        let mut from = BufReader::new(&file);
        let mut at = 0;
        while at < length {
            let queue = read_u32(&mut from).map_err(failed)? as usize;
            let states = read_u32(&mut from).map_err(failed)? as usize;
            let len = read_u32(&mut from).map_err(failed)?;
            at += 12;
            if let Some(shard) = queue.checked_sub(SHARDS + 1) {
                let shard = tally.visited.shards.get_mut(shard).ok_or_else(damaged)?;
                for _ in 0..states {
                    read_state(&mut from, shard).map_err(failed)?.ok_or_else(damaged)?;
                }
                at += STATE_BYTES * states as u64;
                continue;
            }
            let chunk = Chunk::on_disk(states, Arc::clone(&for_chunks), at, len as usize);
            let queue = if queue == 0 {
                &mut tally.now
            } else {
                tally.next.get_mut(queue - 1).ok_or_else(damaged)?
            };
            queue.add(chunk);
            from.seek_relative(i64::from(len)).map_err(failed)?;
            at += u64::from(len);
        }
        if at == length { Ok(()) } else { Err(damaged()) }
    }

    fn waiting(&self, number: u64) -> PathBuf {
        self.directory.join(format!("waiting-{number}"))
    }

    /// Writes a checkpoint if it is due.
    pub(super) fn write_if_due(&mut self, tally: &mut SearchState) -> Result<(), CheckpointError> {
        if self.last.elapsed() < self.every.max(10 * self.took) {
            return Ok(());
        }
        self.write_now(tally)
    }

    /// Writes a checkpoint.
    pub(super) fn write_now(&mut self, tally: &mut SearchState) -> Result<(), CheckpointError> {
        let began = Instant::now();
        let written = self.write(tally);
        written.map_err(|error| CheckpointError::Io(self.directory.clone(), error))?;
        self.took = began.elapsed();
        self.last = Instant::now();
        Ok(())
    }

    fn write(&mut self, tally: &mut SearchState) -> io::Result<()> {
        let end = self.seen.seek(SeekFrom::End(0))?;
        let summed = Summed { file: &self.seen, sum: &mut self.sum };
        let mut seen = BufWriter::with_capacity(1 << 20, summed);
        let mut length = end;
        for (number, shard) in tally.visited.shards.iter().enumerate() {
            let new = self.written[number]..shard.level();
            self.written[number] = new.end;
            if new.is_empty() {
                continue;
            }
            seen.write_all(&(number as u32).to_le_bytes())?;
            seen.write_all(&(new.len() as u32).to_le_bytes())?;
            length += 8 + STATE_BYTES * new.len() as u64;
            write_states(&mut seen, shard, new)?;
        }
        seen.flush()?;
        drop(seen);
        self.seen.sync_data()?;
        let number = self.number + 1;
        let waiting = File::create(self.waiting(number))?;
        let mut waiting_sum = Xxh3::new();
        let summed = Summed { file: &waiting, sum: &mut waiting_sum };
        let mut to = BufWriter::with_capacity(1 << 20, summed);
        // The parents of states in the next level may still change.
        for (number, shard) in tally.visited.shards.iter().enumerate() {
            let open = shard.level()..shard.len();
            to.write_all(&((SHARDS + 1 + number) as u32).to_le_bytes())?;
            to.write_all(&(open.len() as u32).to_le_bytes())?;
            to.write_all(&0u32.to_le_bytes())?; // The length is determined by the number.
            write_states(&mut to, shard, open)?;
        }
        write_queue(&mut to, 0, &mut tally.now)?;
        for (shard, queue) in tally.next.iter_mut().enumerate() {
            write_queue(&mut to, shard as u32 + 1, queue)?;
        }
        to.flush()?;
        drop(to);
        waiting.sync_data()?;
        let broken = |Broken { property, id, step }: &Broken| {
            let next = step.map(|(print, _)| format!("{print:x}"));
            let faults = step.map(|(_, faults)| faults);
            json!({ "property": self.properties[*property], "state": id.0, "next": next, "faults": faults })
        };
        let state = json!({
            "subject": self.subject, "properties": self.properties,
            "build": self.build, "number": number, "seen": length,
            "generated": tally.generated, "levels": tally.levels, "covered": tally.covered,
            "spilled": tally.spilled,
            "broken": tally.broken.iter().map(broken).collect::<Vec<_>>(),
            "resumed": tally.resumed,
            "milliseconds": (tally.before + self.opened.elapsed()).as_millis() as u64,
            "seen_sum": hex(self.sum.digest128()), "waiting_sum": hex(waiting_sum.digest128()),
        });
        let text = state.to_string();
        let sum = hex(xxh3_128(text.as_bytes()));
        write_whole(&self.directory, STATE, format!("{text}\n{sum}\n").as_bytes())?;
        // Chunks from the previous checkpoint keep its file open.
        remove(&self.waiting(self.number))?;
        self.number = number;
        Ok(())
    }

    /// Removes the checkpoint after the end of the search.
    pub(super) fn done(self) -> Result<(), CheckpointError> {
        let files =
            [self.directory.join(STATE), self.directory.join("seen"), self.waiting(self.number)];
        for file in files {
            remove(&file).map_err(|error| CheckpointError::Io(file, error))?;
        }
        Ok(())
    }
}

/// A file with the checksum of the data that was written or read.
struct Summed<'a, F> {
    file: F,
    sum: &'a mut Xxh3,
}

impl<F: Write> Write for Summed<'_, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.file.write(bytes)?;
        self.sum.update(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl<F: Read> Read for Summed<'_, F> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(bytes)?;
        self.sum.update(&bytes[..count]);
        Ok(count)
    }
}

/// Size of a visited state in bytes: its fingerprint, its parent and its faults.
const STATE_BYTES: u64 = 16 + 4 + 1;

fn write_states(to: &mut impl Write, shard: &Shard, places: Range<usize>) -> io::Result<()> {
    for place in places {
        let (print, parent, faults) = shard.get(place);
        to.write_all(&print.to_le_bytes())?;
        to.write_all(&parent.0.to_le_bytes())?;
        to.write_all(&[faults])?;
    }
    Ok(())
}

/// Reads a state. Returns `None` if it is a duplicate in the shard.
fn read_state(from: &mut impl Read, shard: &mut Shard) -> io::Result<Option<Id>> {
    let (mut print, mut faults) = ([0; 16], [0]);
    from.read_exact(&mut print)?;
    let parent = Id(read_u32(from)?);
    from.read_exact(&mut faults)?;
    Ok(shard.insert(u128::from_le_bytes(print), Some(parent), faults[0]))
}

fn hex(sum: u128) -> String {
    format!("{sum:032x}")
}

fn write_queue(to: &mut impl Write, number: u32, queue: &mut Queue) -> io::Result<()> {
    for chunk in queue.chunks() {
        let bytes = chunk.read()?;
        to.write_all(&number.to_le_bytes())?;
        to.write_all(&(chunk.states() as u32).to_le_bytes())?;
        to.write_all(&(bytes.len() as u32).to_le_bytes())?;
        to.write_all(&bytes)?;
    }
    Ok(())
}

fn read_u32(from: &mut impl Read) -> io::Result<u32> {
    let mut bytes = [0; 4];
    from.read_exact(&mut bytes)?;
    Ok(u32::from_le_bytes(bytes))
}

/// Replaces a file atomically.
fn write_whole(directory: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    let new = directory.join(format!("{name}.new"));
    let mut file = File::create(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(new, directory.join(name))?;
    crate::os::sync_directory(directory)
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns an identifier of this program's build. It is read only once.
fn build() -> io::Result<String> {
    static BUILD: OnceLock<String> = OnceLock::new();
    if let Some(known) = BUILD.get() {
        return Ok(known.clone());
    }
    let program = fs::read(std::env::current_exe()?)?;
    Ok(BUILD.get_or_init(|| hex(xxh3_128(&program))).clone())
}
