//! The loop that prints records. A [`Reader`] has what depends on the type of the consumer.

use std::fs::File;
use std::io;
use std::process::ExitCode;
use std::time::Duration;

use kraftig_client::{Error, Fetched, Partition, Properties};
use kraftig_tools_common::logging;
use kraftig_tools_common::output::{Failure, fail};
use kraftig_wire::batch::Record;
use tokio::time::Instant;
use tracing::Level;

use super::buffer::Buffer;
use super::formatter::{Class, Formatter};
use crate::consuming::stop_signal;

/// A consumer or a share consumer. It commits or acknowledges only records that have been written.
pub(crate) trait Reader {
    /// The events of the consumer.
    type Event;

    /// Returns the next event, or `None` if there is none within this time.
    async fn poll(&mut self, within: Duration) -> Result<Option<Self::Event>, Error>;

    /// Handles an event. Its records are passed to the printer.
    fn handle(&mut self, event: Self::Event, printer: &mut Printer) -> Result<Handled, Failure>;

    /// Returns why records may exist that have not arrived.
    fn why_not_at_end(&self) -> Option<String>;

    /// Returns how long after the timeout the consumer may still reach the end.
    fn grace(&self) -> Option<Duration> {
        None
    }
}

/// The result of [`Reader::handle`].
pub(crate) enum Handled {
    /// Records have arrived, so the timeout starts again.
    Records,
    /// The event had no records.
    NoRecords,
    /// The output has been closed by the process that reads it, as `head` does.
    OutputClosed,
}

/// The flag with which a tool continues after a record that cannot be formatted.
#[derive(Clone, Copy)]
pub(crate) struct SkipFlag {
    pub(crate) name: &'static str,
    pub(crate) is_set: bool,
}

pub(crate) struct Printer {
    pub(crate) formatter: Formatter,
    pub(crate) buffer: Buffer<File>,
    pub(super) max_records: u64,
    /// Maximum time without a record.
    pub(crate) timeout: Duration,
    pub(super) skip_flag: SkipFlag,
}

impl Printer {
    /// Returns a printer for standard output, without a timeout.
    pub(crate) fn with_default_formatter(
        format: &Properties,
        is_json: bool,
        max_records: Option<u64>,
    ) -> Result<Self, Failure> {
        Ok(Self {
            formatter: Formatter::new(Class::Default, is_json, format)?,
            buffer: Buffer::stdout()?,
            max_records: max_records.unwrap_or(u64::MAX),
            timeout: Duration::MAX,
            skip_flag: SkipFlag { name: "console-consumer --skip-message-on-error", is_set: false },
        })
    }

    /// Prints records until a limit is reached, a signal arrives, or the output is closed.
    pub(crate) async fn run(&mut self, reader: &mut impl Reader) -> Result<ExitCode, Failure> {
        let mut signal = stop_signal();
        let mut waiting_since = Instant::now();
        while !self.has_max_records() {
            let waited = waiting_since.elapsed();
            let event = tokio::select! {
                biased;
                status = &mut signal => return Ok(status?.into()),
                event = reader.poll(self.timeout.saturating_sub(waited)) => event?,
            };
            if let Some(event) = event {
                match reader.handle(event, self)? {
                    // The time for which the output has blocked does not count.
                    Handled::Records => waiting_since = Instant::now(),
                    Handled::NoRecords => {}
                    Handled::OutputClosed => break,
                }
                continue;
            }
            let Some(why) = reader.why_not_at_end() else { break };
            if reader.grace().is_none_or(|grace| waited >= self.timeout.saturating_add(grace)) {
                return Err(timed_out("--timeout-ms", self.timeout, &why));
            }
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Returns whether `--max-messages` is reached.
    pub(crate) fn has_max_records(&self) -> bool {
        self.buffer.count() >= self.max_records
    }

    /// Adds a record to the buffer. Returns false if it cannot be formatted, and is skipped.
    pub(crate) fn add(&mut self, fetched: &Fetched, record: &Record<'_>) -> Result<bool, Failure> {
        let (partition, offset) = (&fetched.partition, record.offset);
        let format = |out: &mut Vec<u8>| self.formatter.write(fetched, record, out);
        let Err(why) = self.buffer.push(partition, offset, format) else { return Ok(true) };
        self.skip_or_fail(partition, offset, &why)?;
        // As in Kafka, the record counts for --max-messages.
        self.buffer.push(partition, offset, |_| io::Result::Ok(()))?;
        Ok(false)
    }

    /// Reports a record that cannot be formatted. Fails unless such records are skipped.
    pub(crate) fn skip_or_fail(
        &self,
        (topic, index): &Partition,
        offset: i64,
        why: &io::Error,
    ) -> Result<(), Failure> {
        let text = format!("Cannot print {topic}-{index} at offset {offset}: {why}");
        if !self.skip_flag.is_set {
            return fail(format!("{text}. To continue, use {}.", self.skip_flag.name));
        }
        logging::write(Level::ERROR, &text);
        Ok(())
    }
}

/// Returns the failure after `--timeout-ms`.
pub(crate) fn timed_out(name: &str, timeout: Duration, why: &str) -> Failure {
    Failure(format!("No record has arrived within {name} {}. {why}", timeout.as_millis()))
}

/// Reports an error of the output. Fails unless the process that reads it has closed it.
pub(crate) fn stop_writing(error: &io::Error) -> Result<(), Failure> {
    if error.kind() != io::ErrorKind::BrokenPipe {
        return fail(format!("Cannot write the output: {error}"));
    }
    logging::write(Level::WARN, "Unable to write to standard out, closing consumer.");
    Ok(())
}
