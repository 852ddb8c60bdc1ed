//! The lag of the groups that a broker coordinates. The names and labels are those of
//! `kafka_exporter`, because Kafka's brokers do not have these metrics.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::io;

use kraftig_host::task::block_in_place;
use kraftig_spec::controller::{Image, Topic};
use kraftig_spec::group::{Committed, Group, Text};

use super::super::Observed;
use super::super::page::Page;
use super::leaders::Ends;

/// Maximum number of samples of a metric. Clients can create any number of groups.
const MAX_SAMPLES: usize = 10_000;
/// Maximum size of the id of a group with samples, in bytes.
const MAX_ID_BYTES: usize = 256;

pub(super) async fn write(observed: &Observed, page: &mut Page<'_>) -> io::Result<()> {
    let (broker, coordinator) = (&observed.services.broker, &observed.services.coordinator);
    let image = broker.metadata.load_full();
    // The groups are read twice, so that the memory does not depend on their number.
    let mut partitions = BTreeSet::new();
    block_in_place(|| {
        coordinator.visit_groups(&mut |_, group| {
            for subscription in subscriptions(group, &image) {
                let id = subscription.topic.id;
                partitions.extend(subscription.offsets().map(|(index, _)| (id, index)));
            }
        })
    });
    let ends = observed.leaders.ends(broker, &image, &partitions).await;
    let mut lags = Lags::default();
    block_in_place(|| {
        coordinator.visit_groups(&mut |id, group| {
            for subscription in subscriptions(group, &image) {
                lags.add(id, subscription, &ends);
            }
        })
    });
    lags.write(page).await
}

/// The offsets that a group has committed for a topic.
#[derive(Clone, Copy)]
struct Subscription<'a> {
    group: &'a Group,
    topic: &'a Topic,
    committed: &'a [(i32, Committed)],
}

/// Returns the offsets of a group for each topic that exists.
fn subscriptions<'a>(group: &'a Group, image: &'a Image) -> impl Iterator<Item = Subscription<'a>> {
    group.offsets.iter().filter_map(move |(name, committed)| {
        Some(Subscription { group, topic: image.topic(name)?.as_ref(), committed })
    })
}

impl Subscription<'_> {
    /// Returns each partition with its offset. Offsets of a former topic of this name do not count.
    fn offsets(self) -> impl Iterator<Item = (i32, i64)> {
        let Self { group, topic, committed } = self;
        committed.iter().filter_map(move |(index, _)| {
            let valid = group.offsets.fetch(&topic.name, topic.id, *index, false).ok()??;
            (valid.offset >= 0).then_some((*index, valid.offset))
        })
    }
}

/// The samples of a scrape.
#[derive(Default)]
struct Lags {
    /// By group, topic and partition.
    partitions: Largest<(Text, Text, i32)>,
    /// By group and topic.
    sums: Largest<(Text, Text)>,
    /// The number of committed offsets whose partition has no known end.
    unknown: usize,
    /// The number of committed offsets of groups whose id is too long.
    of_long_ids: usize,
}

impl Lags {
    fn add(&mut self, id: &Text, subscription: Subscription<'_>, ends: &Ends) {
        if id.len() > MAX_ID_BYTES {
            self.of_long_ids += subscription.offsets().count();
            return;
        }
        let topic = subscription.topic;
        let (mut sum, unknown_before) = (None, self.unknown);
        for (index, offset) in subscription.offsets() {
            let Some(end) = ends.get(&(topic.id, index)) else {
                self.unknown += 1;
                continue;
            };
            // The group may have committed since the end was read.
            let lag = end.saturating_sub(offset).max(0);
            self.partitions.add(lag, (id.clone(), topic.name.clone(), index));
            sum = Some(lag.saturating_add(sum.unwrap_or(0)));
        }
        // The sum of some partitions would look like progress.
        if let Some(sum) = sum.filter(|_| self.unknown == unknown_before) {
            self.sums.add(sum, (id.clone(), topic.name.clone()));
        }
    }

    async fn write(&self, page: &mut Page<'_>) -> io::Result<()> {
        page.metric(
            "kafka_consumergroup_lag",
            "Offsets from the committed offset of a group to the high watermark",
        );
        for Reverse((lag, (group, topic, index))) in &self.partitions.samples {
            page.sample(&[("consumergroup", group), ("topic", topic), ("partition", index)], lag);
            page.relieve().await?;
        }
        page.metric("kafka_consumergroup_lag_sum", "Their sum for all partitions of a topic");
        for Reverse((lag, (group, topic))) in &self.sums.samples {
            page.sample(&[("consumergroup", group), ("topic", topic)], lag);
            page.relieve().await?;
        }
        page.metric("kraftig_group_lag_omitted_offsets", "Committed offsets without a sample");
        page.sample(&[("reason", &"limit")], self.partitions.omitted + self.of_long_ids);
        page.sample(&[("reason", &"unknown_end")], self.unknown);
        Ok(())
    }
}

/// The [`MAX_SAMPLES`] samples with the largest values.
struct Largest<Labels> {
    samples: BinaryHeap<Reverse<(i64, Labels)>>,
    omitted: usize,
}

impl<Labels: Ord> Default for Largest<Labels> {
    fn default() -> Self {
        Self { samples: BinaryHeap::new(), omitted: 0 }
    }
}

impl<Labels: Ord> Largest<Labels> {
    /// Adds a sample. The labels decide between equal values, so the selection is the same in each
    /// scrape.
    fn add(&mut self, value: i64, labels: Labels) {
        let sample = Reverse((value, labels));
        if self.samples.len() < MAX_SAMPLES {
            self.samples.push(sample);
            return;
        }
        self.omitted += 1;
        if let Some(mut smallest) = self.samples.peek_mut()
            && sample < *smallest
        {
            *smallest = sample;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_lags_are_omitted() {
        let mut largest = Largest::default();
        let count = MAX_SAMPLES as i64;
        for value in (0..count).chain([count + 1, -1, count]) {
            largest.add(value, ());
        }
        assert_eq!((largest.samples.len(), largest.omitted), (MAX_SAMPLES, 3));
        assert_eq!(largest.samples.peek(), Some(&Reverse((2, ()))));
    }
}
