//! `--last`: prints the newest records of a topic.
//!
//! An offset does not show how many records follow it, because of compaction and the markers of
//! transactions. So a first pass reads backwards until it has enough records of each partition, and
//! stores only their offsets and timestamps. A second pass reads the selected records again.

use std::collections::{BTreeMap, BinaryHeap, VecDeque};
use std::io::Write as _;

use kraftig_client::Partition;
use kraftig_tools_common::output::Failure;

use super::stored::{Ranges, Stored, flush, records};
use crate::printing::printer::Printer;

/// The factor by which the range of offsets grows if it has too few records.
const RANGE_GROWTH_FACTOR: i64 = 4;

/// The offset and the timestamp of the last records of each partition, in the order of its log.
type Tails = BTreeMap<Partition, VecDeque<(i64, i64)>>;

impl Stored<'_> {
    /// Prints the newest records. Returns false if the output is closed.
    pub(super) async fn print_last(
        &self,
        logs: &Ranges,
        count: usize,
        printer: &mut Printer,
    ) -> Result<bool, Failure> {
        let selected = newest(self.tails(logs, count).await?, count);
        let mut ranges = Ranges::new();
        let mut ranks = BTreeMap::new();
        for (rank, (partition, offset)) in selected.iter().enumerate() {
            ranges.entry(partition.clone()).or_insert(*offset..*offset).end = offset + 1;
            ranks.insert((partition.1, *offset), rank);
        }
        // The partitions arrive in any order, so a text may have to wait for earlier ones.
        let mut texts: BTreeMap<usize, Vec<u8>> = BTreeMap::new();
        let mut next_rank = 0;
        let add = |printer: &mut Printer, rank: usize, text: &[u8]| {
            let (partition, offset) = &selected[rank];
            printer.buffer.push(partition, *offset, |out| out.write_all(text))
        };
        let mut reader = self.reader(logs, ranges)?;
        while let Some((fetched, range)) = reader.next().await? {
            for record in records(&fetched, &range) {
                let record = record?;
                let Some(rank) = ranks.get(&(fetched.partition.1, record.offset)) else { continue };
                self.note_printed(&fetched, record.offset, printer);
                let mut text = Vec::new();
                if let Err(why) = printer.formatter.write(&fetched, &record, &mut text) {
                    printer
                        .skip_or_fail(&fetched.partition, record.offset, &why)
                        .inspect_err(|_| drop(printer.buffer.flush()))?;
                    text.clear();
                }
                texts.insert(*rank, text);
                while let Some(text) = texts.remove(&next_rank) {
                    add(printer, next_rank, &text)?;
                    next_rank += 1;
                }
            }
            if printer.buffer.is_full() && !flush(printer)? {
                return Ok(false);
            }
        }
        // These follow a record that was deleted between the passes.
        for (rank, text) in texts {
            add(printer, rank, &text)?;
        }
        flush(printer)
    }

    /// The first pass.
    async fn tails(&self, logs: &Ranges, count: usize) -> Result<Tails, Failure> {
        let mut tails = Tails::new();
        let mut unread = logs.clone();
        let mut length = count as i64;
        loop {
            let is_short = |it: &Partition| tails.get(it).map_or(0, VecDeque::len) < count;
            unread.retain(|partition, range| !range.is_empty() && is_short(partition));
            if unread.is_empty() {
                return Ok(tails);
            }
            let mut ranges = Ranges::new();
            for (partition, range) in &mut unread {
                let start = range.end.saturating_sub(length).max(range.start);
                ranges.insert(partition.clone(), start..range.end);
                range.end = start;
            }
            let mut earlier = Tails::new();
            let mut reader = self.reader(logs, ranges)?;
            while let Some((fetched, range)) = reader.next().await? {
                let tail = earlier.entry(fetched.partition.clone()).or_default();
                for record in records(&fetched, &range) {
                    let record = record?;
                    if tail.len() == count {
                        tail.pop_front();
                    }
                    tail.push_back((record.offset, record.timestamp));
                }
            }
            for (partition, mut tail) in earlier {
                tail.extend(tails.remove(&partition).unwrap_or_default());
                tails.insert(partition, tail);
            }
            length = length.saturating_mul(RANGE_GROWTH_FACTOR);
        }
    }
}

/// Returns the last records of all partitions together, the oldest one first. Timestamps decide
/// only between partitions: the records of each remain in their order.
fn newest(mut tails: Tails, count: usize) -> Vec<(Partition, i64)> {
    let pop = |partition: &Partition, tail: &mut VecDeque<(i64, i64)>| {
        tail.pop_back().map(|(offset, timestamp)| (timestamp, partition.clone(), offset))
    };
    let mut ends: BinaryHeap<_> = tails.iter_mut().filter_map(|(it, tail)| pop(it, tail)).collect();
    let mut selected = Vec::new();
    while selected.len() < count
        && let Some((_, partition, offset)) = ends.pop()
    {
        ends.extend(tails.get_mut(&partition).and_then(|tail| pop(&partition, tail)));
        selected.push((partition, offset));
    }
    selected.reverse();
    selected
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_decide_only_between_partitions() {
        let tail = |index: i32, timestamps: &[i64]| -> (Partition, VecDeque<(i64, i64)>) {
            (("t".into(), index), (0..).zip(timestamps.iter().copied()).collect())
        };
        let tails: Tails = [tail(0, &[10, 50, 30]), tail(1, &[20, 40]), tail(2, &[])].into();
        let selected = newest(tails, 4).into_iter().map(|((_, index), offset)| (index, offset));
        assert_eq!(selected.collect::<Vec<_>>(), [(1, 0), (0, 1), (0, 2), (1, 1)]);
    }
}
