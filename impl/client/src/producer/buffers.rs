//! The records that are not sent yet.

use std::collections::VecDeque;

use kraftig_host::clock::Instant;

use super::batch::Batch;
use super::partitioner::{Sticky, partition_of};
use super::{NewRecord, ProduceError, ProducerOptions};

/// Maximum size of the buffer that a new batch allocates for further records.
const MAX_PREALLOCATED: usize = 1 << 20;

/// The batches of all partitions.
pub(super) struct Buffers<T> {
    partitions: Vec<Buffer<T>>,
    /// The number of partitions of the topic. It may have been created again with fewer.
    count: usize,
    /// The partitions that have a leader.
    available: Vec<usize>,
    sticky: Sticky,
    /// The number of records so far, if each goes to the next partition.
    pub(super) round_robin: Option<usize>,
    /// The memory of all records that are not delivered yet.
    reserved: usize,
    /// The number of flushes in progress. During a flush, batches are sent before they are full.
    pub(super) flushes: usize,
}

struct Buffer<T> {
    full: VecDeque<Batch<T>>,
    /// The batch to which records are added.
    open: Option<Batch<T>>,
}

impl<T> Buffers<T> {
    pub(super) fn new() -> Self {
        Self {
            partitions: Vec::new(),
            count: 0,
            available: Vec::new(),
            sticky: Sticky::default(),
            round_robin: None,
            reserved: 0,
            flushes: 0,
        }
    }

    /// Sets the leader of each partition. Buffers are never removed.
    pub(super) fn set_leaders(&mut self, leaders: &[Option<i32>]) {
        let count = leaders.len().max(self.partitions.len());
        self.partitions.resize_with(count, || Buffer { full: VecDeque::new(), open: None });
        if leaders.len() < self.count {
            self.sticky = Sticky::default();
        }
        self.count = leaders.len().max(1).min(count);
        let available = leaders.iter().enumerate().filter(|(_, leader)| leader.is_some());
        self.available = available.map(|(index, _)| index).collect();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.reserved == 0
    }

    /// Returns whether there is memory for a record. A record that exceeds the limit by itself
    /// needs all of it.
    pub(super) fn has_memory(&self, size: usize, options: &ProducerOptions) -> bool {
        self.reserved == 0 || self.reserved + size <= options.buffer_memory
    }

    pub(super) fn release(&mut self, reserved: usize) {
        self.reserved -= reserved;
    }

    pub(super) fn select_partition(
        &mut self,
        record: &NewRecord<'_>,
        size: usize,
        options: &ProducerOptions,
    ) -> Result<usize, ProduceError> {
        let count = self.count;
        if let Some(partition) = record.partition {
            let index = usize::try_from(partition).ok().filter(|index| *index < count);
            return index.ok_or(ProduceError::NoPartition { partition, count });
        }
        if let Some(records) = &mut self.round_robin {
            let index = *records;
            *records = index.wrapping_add(1);
            let available = self.available.get(index % self.available.len().max(1));
            return Ok(available.copied().unwrap_or(index % count));
        }
        if let Some(key) = record.key.filter(|_| !options.ignores_keys) {
            return Ok(partition_of(key, count));
        }
        let (partition, previous) = self.sticky.next(size, options.batch_size, &self.available);
        if let Some(previous) = previous {
            self.partitions[previous].close();
        }
        Ok(partition)
    }

    /// Adds a record. Returns whether a batch has been created or completed.
    pub(super) fn push(
        &mut self,
        partition: usize,
        record: &NewRecord<'_>,
        timestamp: i64,
        size: usize,
        tag: T,
        batch_size: usize,
    ) -> bool {
        self.reserved += size;
        let buffer = &mut self.partitions[partition];
        if buffer.open.as_ref().is_some_and(|batch| batch.size() + size > batch_size) {
            buffer.close();
        }
        let is_new = buffer.open.is_none();
        let batch = buffer.open.get_or_insert_with(|| {
            Batch::new(batch_size.min(MAX_PREALLOCATED).max(size), timestamp)
        });
        batch.push(record, timestamp, size, tag);
        is_new
    }

    /// Removes the next batch of a partition that is due. Otherwise, sets `due` to the time at
    /// which one will be, if that is earlier.
    pub(super) fn take(
        &mut self,
        partition: usize,
        now: Instant,
        options: &ProducerOptions,
        due: &mut Instant,
    ) -> Option<Batch<T>> {
        let buffer = &mut self.partitions[partition];
        if let Some(batch) = buffer.full.pop_front() {
            return Some(batch);
        }
        let due_at = buffer.open.as_ref()?.created + options.linger;
        // Callers may wait for memory.
        let is_short = self.reserved >= options.buffer_memory / 2;
        if due_at <= now || self.flushes > 0 || is_short {
            return buffer.open.take();
        }
        *due = due_at.min(*due);
        None
    }

    /// Returns the time at which the first batch of a partition was created.
    pub(super) fn oldest(&self, partition: usize) -> Option<Instant> {
        let buffer = &self.partitions[partition];
        buffer.full.front().or(buffer.open.as_ref()).map(|batch| batch.created)
    }

    /// Removes a batch that was created before `oldest`, from one of the selected partitions.
    pub(super) fn take_expired(
        &mut self,
        oldest: Instant,
        is_selected: impl Fn(usize) -> bool,
    ) -> Option<(usize, Batch<T>)> {
        self.partitions.iter_mut().enumerate().find_map(|(index, buffer)| {
            let is_expired = |batch: &Batch<T>| batch.created < oldest && is_selected(index);
            let batch = match buffer.full.front() {
                Some(batch) => is_expired(batch).then(|| buffer.full.pop_front()).flatten(),
                None => buffer.open.take_if(|batch| is_expired(batch)),
            };
            batch.map(|batch| (index, batch))
        })
    }
}

impl<T> Buffer<T> {
    fn close(&mut self) {
        self.full.extend(self.open.take());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn partitions(buffers: &mut Buffers<()>, records: u8) -> Vec<usize> {
        let select = |key: u8| {
            let key = [key];
            let record = NewRecord { key: Some(&key), ..NewRecord::default() };
            buffers.select_partition(&record, 1, &ProducerOptions::default()).unwrap()
        };
        (0..records).map(select).collect()
    }

    #[test]
    fn records_go_to_partitions_that_exist() {
        let mut buffers = Buffers::new();
        buffers.set_leaders(&[Some(1); 4]);
        assert!(partitions(&mut buffers, 40).contains(&3));
        buffers.set_leaders(&[Some(1)]);
        assert_eq!(partitions(&mut buffers, 40), [0; 40]);
        buffers.set_leaders(&[Some(1), None, Some(1)]);
        buffers.round_robin = Some(0);
        assert_eq!(partitions(&mut buffers, 4), [0, 2, 0, 2]);
    }
}
