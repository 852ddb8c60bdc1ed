//! Passes the records of a consumer to the printer. When the consumer commits, each of its
//! positions is the first record that has not been written to the output.

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::time::Duration;

use kraftig_client::{Consumer, Error, Event, Fetched, Partition};
use kraftig_tools_common::output::Failure;

use crate::printing::printer::{Handled, Printer, Reader, stop_writing};

/// Time after `--timeout-ms` in which a member may complete a rebalance. Members with the same
/// timeout leave at about the same time, and each of them starts one.
const REBALANCE_GRACE: Duration = Duration::from_secs(5);
/// Interval at which a member checks during that time whether it is at the end of its partitions.
const MIN_WAIT: Duration = Duration::from_millis(10);

/// For some partitions, a timestamp. Their output begins at the first record that is not older.
pub(super) type FirstTimes = BTreeMap<Partition, i64>;

/// Prints records until the printer stops, and writes the rest of its buffer.
pub(super) async fn print(
    consumer: &mut Consumer,
    first_times: FirstTimes,
    printer: &mut Printer,
) -> Result<ExitCode, Failure> {
    let mut reader = ConsumerReader { consumer, first_times, has_joined: false };
    let result = printer.run(&mut reader).await;
    let flushed = reader.flush(printer);
    result.and_then(|status| flushed.map(|_| status))
}

struct ConsumerReader<'a> {
    consumer: &'a mut Consumer,
    first_times: FirstTimes,
    has_joined: bool,
}

impl Reader for ConsumerReader<'_> {
    type Event = Event;

    async fn poll(&mut self, within: Duration) -> Result<Option<Event>, Error> {
        self.consumer.poll(within.max(MIN_WAIT)).await
    }

    fn handle(&mut self, event: Event, printer: &mut Printer) -> Result<Handled, Failure> {
        let handled = match event {
            Event::Records(fetched) => {
                let mut next = fetched.next_offset;
                let result = add(&fetched, &mut next, &mut self.first_times, printer);
                if next < fetched.next_offset {
                    self.consumer.seek(&fetched.partition, next);
                }
                result?;
                Handled::Records
            }
            Event::Assigned(_) | Event::Revoked(_) => {
                self.has_joined = true;
                Handled::NoRecords
            }
        };
        // A poll that has to wait may commit the positions.
        let must_flush = !self.consumer.is_ready() || printer.buffer.is_full();
        if must_flush && !self.flush(printer)? {
            return Ok(Handled::OutputClosed);
        }
        Ok(handled)
    }

    fn why_not_at_end(&self) -> Option<String> {
        self.consumer.why_not_at_end()
    }

    fn grace(&self) -> Option<Duration> {
        self.has_joined.then_some(REBALANCE_GRACE)
    }
}

impl ConsumerReader<'_> {
    /// Writes the buffer. Returns false if the output is closed.
    fn flush(&mut self, printer: &mut Printer) -> Result<bool, Failure> {
        let Err((error, unwritten)) = printer.buffer.flush() else { return Ok(true) };
        for (partition, offset) in unwritten {
            self.consumer.seek(&partition, offset);
        }
        stop_writing(&error).map(|()| false)
    }
}

/// Adds records to the buffer. If it stops within the batch, it sets `next` to that offset.
fn add(
    fetched: &Fetched,
    next: &mut i64,
    first_times: &mut FirstTimes,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let (topic, index) = &fetched.partition;
    *next = fetched.first_offset();
    for record in fetched.records() {
        let record =
            record.map_err(|why| Failure(format!("{topic}-{index} at offset {next}: {why}")))?;
        if printer.has_max_records() {
            return Ok(());
        }
        if first_times.get(&fetched.partition).is_none_or(|ms| record.timestamp >= *ms) {
            first_times.remove(&fetched.partition);
            printer.add(fetched, &record)?;
        }
        *next = record.offset.saturating_add(1);
    }
    *next = fetched.next_offset;
    Ok(())
}
