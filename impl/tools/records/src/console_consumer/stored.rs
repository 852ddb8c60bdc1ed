//! Reads the records that a topic has at one moment, without a group.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{ErrorKind, Write as _};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use kraftig_client::{
    Client, Consumer, Event, Fetched, Partition, Properties, Source, Start, Uncommitted,
};
use kraftig_tools_common::logging::warn;
use kraftig_tools_common::output::Failure;
use kraftig_wire::batch::Record;
use tokio::time::{Instant, timeout};

use super::lookup::{First, PATIENCE, Selection, names};
use crate::consuming;
use crate::printing::printer::{Printer, stop_writing, timed_out};
use crate::records::{Connection, client_options};

/// Interval at which a consumer without records checks whether it is at the end of its partitions.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Maximum memory for records that wait for older ones of other partitions.
const MAX_MERGE_BYTES: usize = 64 << 20;
/// Approximate memory for such a record, without its text.
const MERGE_ENTRY_BYTES: usize = 128;

/// A range of offsets in each partition.
pub(super) type Ranges = BTreeMap<Partition, Range<i64>>;

pub(super) struct Stored<'c> {
    connection: &'c Connection,
    properties: Properties,
    /// Maximum time without a record.
    timeout: Duration,
    /// The flag or key that sets it.
    timeout_name: &'static str,
    has_warned_of_abort: Cell<bool>,
}

impl<'c> Stored<'c> {
    pub(super) fn new(
        connection: &'c Connection,
        mut properties: Properties,
        timeout: Duration,
        timeout_name: &'static str,
    ) -> Self {
        // A look at a topic must not move the offsets of the file's group.
        if let Some(group) = properties.remove("group.id") {
            warn(&format!("Ignoring group.id={group}: this call joins no group."));
        }
        properties.remove("enable.auto.commit");
        // The oldest records, or the topic, may be deleted before they are fetched.
        properties.insert("auto.offset.reset".to_owned(), "earliest".to_owned());
        properties.insert("allow.auto.create.topics".to_owned(), "false".to_owned());
        Self { connection, properties, timeout, timeout_name, has_warned_of_abort: Cell::default() }
    }

    pub(super) fn client(&self) -> Result<Arc<Client>, Failure> {
        let mut options = client_options(&self.properties)?;
        options.timeout = options.timeout.min(self.timeout);
        Ok(Arc::new(Client::new(self.connection.bootstrap(), options)))
    }

    pub(super) fn selection(&self, partition: Option<i32>, first: First) -> Selection {
        Selection { partition, first, is_committed: self.is_committed() }
    }

    fn is_committed(&self) -> bool {
        let level = self.properties.get("isolation.level");
        level.is_some_and(|it| it.trim().eq_ignore_ascii_case("read_committed"))
    }

    /// Warns of the first aborted record in a text, which has no mark for it.
    pub(super) fn note_printed(&self, fetched: &Fetched, offset: i64, printer: &Printer) {
        if fetched.uncommitted() == Some(Uncommitted::Aborted)
            && !printer.formatter.is_json
            && !self.has_warned_of_abort.replace(true)
        {
            warn(&format!(
                "The transaction at offset {offset} of {} was aborted. consume --committed omits \
                 such records.",
                names([&fetched.partition])
            ));
        }
    }

    /// Prints all records. Timestamps decide only between partitions, and only as far as
    /// [`MAX_MERGE_BYTES`] and [`PATIENCE`] permit. Returns false if no further record is wanted.
    pub(super) async fn print_all(
        &self,
        logs: &Ranges,
        printer: &mut Printer,
    ) -> Result<bool, Failure> {
        let mut ranges = logs.clone();
        ranges.retain(|_, range| !range.is_empty());
        let mut reader = self.reader(logs, ranges)?;
        let mut max_timestamps = BTreeMap::new();
        let (mut texts, mut bytes) = (BTreeMap::new(), 0);
        while !reader.ranges.is_empty() {
            let next = timeout(PATIENCE, reader.next()).await;
            let is_stalled = next.is_err() && !texts.is_empty() && !reader.is_throttled();
            if is_stalled {
                let late = names(reader.ranges.keys());
                warn(&format!("No records of {late} arrive. They will follow out of order."));
            }
            if let Some((fetched, range)) = next.unwrap_or(Ok(None))? {
                let max = max_timestamps.entry(fetched.partition.1).or_insert(i64::MIN);
                for record in records(&fetched, &range) {
                    let (record, mut text) = (record?, Vec::new());
                    printer.formatter.write(&fetched, &record, &mut text)?;
                    self.note_printed(&fetched, record.offset, printer);
                    *max = record.timestamp.max(*max);
                    bytes += MERGE_ENTRY_BYTES + text.capacity();
                    texts.insert((*max, fetched.partition.clone(), record.offset), text);
                }
            }
            let reached = |it: &Partition| max_timestamps.get(&it.1).copied().unwrap_or(i64::MIN);
            let complete_until = reader.ranges.keys().map(reached).min().unwrap_or(i64::MAX);
            while let Some(oldest) = texts.first_entry()
                && (oldest.key().0 <= complete_until || bytes > MAX_MERGE_BYTES || is_stalled)
                && !printer.has_max_records()
            {
                let ((_, partition, offset), text) = oldest.remove_entry();
                bytes -= MERGE_ENTRY_BYTES + text.capacity();
                printer.buffer.push(&partition, offset, |out| out.write_all(&text))?;
            }
            if !flush(printer)? || printer.has_max_records() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn consumer(&self, source: Source) -> Result<Consumer, Failure> {
        consuming::open(self.connection, &self.properties, source)
    }

    pub(super) fn reader<'a>(
        &'a self,
        logs: &'a Ranges,
        ranges: Ranges,
    ) -> Result<Reader<'a>, Failure> {
        // A leader lists the aborted transactions only for this level.
        let mut properties = self.properties.clone();
        let level = properties.entry("isolation.level".to_owned()).or_default();
        if ["", "read_uncommitted"].contains(&&*level.trim().to_lowercase()) {
            "read_committed".clone_into(level);
        }
        let mut consumer = consuming::open(self.connection, &properties, starts(&ranges))?;
        let needs_unstable = !self.is_committed();
        if needs_unstable {
            consumer.include_aborted();
        }
        Ok(Reader { stored: self, consumer, logs, ranges, needs_unstable, waiting_since: None })
    }
}

fn starts(ranges: &Ranges) -> Source {
    Source::Partitions(
        ranges.iter().map(|(it, range)| (it.clone(), Start::At(range.start))).collect(),
    )
}

/// Reads a range of each of some partitions.
pub(super) struct Reader<'a> {
    stored: &'a Stored<'a>,
    consumer: Consumer,
    logs: &'a Ranges,
    /// What has not been read yet.
    ranges: Ranges,
    /// Whether the records behind open transactions are wanted, at which the consumer stops.
    needs_unstable: bool,
    waiting_since: Option<Instant>,
}

impl Reader<'_> {
    /// Returns the next batch, and the offsets in it that are requested and new. The call can
    /// be cancelled without loss.
    pub(super) async fn next(&mut self) -> Result<Option<(Fetched, Range<i64>)>, Failure> {
        while !self.ranges.is_empty() {
            if let Some(Event::Records(fetched)) = self.consumer.poll(POLL_INTERVAL).await?
                && let Some(unread) = self.ranges.get_mut(&fetched.partition)
            {
                let range = unread.clone();
                unread.start = unread.start.max(fetched.next_offset);
                if unread.is_empty() {
                    self.ranges.remove(&fetched.partition);
                    // The consumer would otherwise fetch the rest of the log.
                    let end = self.logs[&fetched.partition].end.max(fetched.next_offset);
                    self.consumer.seek(&fetched.partition, end);
                }
                self.waiting_since = None;
                return Ok(Some((fetched, range)));
            }
            // A range may end with batches that the consumer does not return.
            let Some(why) = self.consumer.why_not_at_end() else {
                if self.consumer.is_ready() {
                    continue;
                }
                if std::mem::take(&mut self.needs_unstable) {
                    self.consumer = self.stored.consumer(starts(&self.ranges))?;
                    continue;
                }
                self.ranges.clear();
                break;
            };
            if self.is_throttled() {
                self.waiting_since = None;
            }
            if self.waiting_since.get_or_insert_with(Instant::now).elapsed() > self.stored.timeout {
                return Err(timed_out(self.stored.timeout_name, self.stored.timeout, &why));
            }
        }
        Ok(None)
    }

    fn is_throttled(&self) -> bool {
        self.consumer.is_throttled(self.ranges.keys())
    }
}

/// Iterates over the records of a batch that are in a range.
pub(super) fn records<'a>(
    fetched: &'a Fetched,
    range: &'a Range<i64>,
) -> impl Iterator<Item = Result<Record<'a>, Failure>> {
    let ((topic, index), offset) = (&fetched.partition, fetched.first_offset());
    let records = fetched.records();
    let records = records.filter(|it| it.as_ref().map_or(true, |it| range.contains(&it.offset)));
    records.map(move |record| {
        record.map_err(|why| Failure(format!("{topic}-{index} at offset {offset}: {why}")))
    })
}

/// Writes the buffer. Returns false if the reader of the output has closed it.
pub(super) fn flush(printer: &mut Printer) -> Result<bool, Failure> {
    let Err((error, _)) = printer.buffer.flush() else { return Ok(true) };
    if error.kind() != ErrorKind::BrokenPipe {
        stop_writing(&error)?;
    }
    Ok(false)
}
