//! Finds the offsets to read in each partition of a topic. The leaders are queried side by side, so
//! that a partition that is not available does not delay the others.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use kraftig_client::{Client, Error, Partition, Results, To, check};
use kraftig_server::config::nearest;
use kraftig_tools_common::logging::warn;
use kraftig_tools_common::output::{Failure, fail};
use kraftig_tools_common::partition_offsets::{self, EARLIEST, LATEST};
use kraftig_wire::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::stored::Ranges;

/// The time for which the records of other partitions wait for one that is late.
pub(super) const PATIENCE: Duration = Duration::from_secs(3);
/// Maximum number of similar topics, or of partitions, in a message.
const MAX_NAMES: usize = 5;

/// Where the reading of each partition begins.
#[derive(Clone, Copy)]
pub(super) enum First {
    Earliest,
    /// The first record with this timestamp or a later one.
    Time(i64),
    Offset(i64),
}

/// The records to read in a topic.
#[derive(Clone, Copy)]
pub(super) struct Selection {
    /// `None` stands for all.
    pub(super) partition: Option<i32>,
    pub(super) first: First,
    /// Whether a log ends before its first open transaction.
    pub(super) is_committed: bool,
}

/// The search for the offsets. It continues in the background.
pub(super) struct Lookup {
    tasks: JoinSet<Results<Bounds>>,
    /// The partitions without a result so far.
    pub(super) pending: BTreeSet<Partition>,
    /// The last stable offset of each partition in which a transaction hides later records.
    pub(super) hidden_from: BTreeMap<Partition, i64>,
    /// The partitions that cannot be read, by the reason.
    failures: BTreeMap<String, Vec<Partition>>,
    first: First,
}

struct Bounds {
    /// -1 if no record is as recent as [`First::Time`].
    start: i64,
    end: i64,
    high_watermark: i64,
}

impl Lookup {
    /// Returns `None` if the topic does not exist.
    pub(super) async fn begin(
        client: &Arc<Client>,
        name: &str,
        selection: Selection,
    ) -> Result<Option<Self>, Failure> {
        let name = Str::from(name);
        let topic = MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(name.clone()) };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            allow_auto_topic_creation: false,
            ..MetadataRequest::default()
        };
        let response = client.send(To::Any, &request, |response| response.error_code).await?;
        check(response.error_code, None)?;
        let mut topic = response.topics.into_iter().next().unwrap_or_default();
        if ErrorCode(topic.error_code) == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION {
            return Ok(None);
        }
        check(topic.error_code, None).map_err(|why| Failure(format!("{name}: {why}")))?;
        if let Some(index) = selection.partition {
            topic.partitions.retain(|it| it.partition_index == index);
            if topic.partitions.is_empty() {
                return fail(format!("The topic {name} has no partition {index}."));
            }
        }
        let mut by_leader = BTreeMap::<i32, Vec<Partition>>::new();
        for it in &topic.partitions {
            by_leader.entry(it.leader_id).or_default().push((name.clone(), it.partition_index));
        }
        let pending = by_leader.values().flatten().cloned().collect();
        let mut tasks = JoinSet::new();
        for partitions in by_leader.into_values() {
            let client = client.clone();
            tasks.spawn(async move {
                let found = Box::pin(bounds(&client, &partitions, selection)).await;
                let failed = |error: Error| {
                    partitions.into_iter().map(|it| (it, Err(error.clone()))).collect()
                };
                found.unwrap_or_else(failed)
            });
        }
        let (hidden_from, failures, first) = (BTreeMap::new(), BTreeMap::new(), selection.first);
        Ok(Some(Self { tasks, pending, hidden_from, failures, first }))
    }

    /// Returns the ranges of the pending partitions, without those that fail, and without those
    /// that take [`PATIENCE`] longer than the first.
    pub(super) async fn next(&mut self) -> Result<Ranges, Failure> {
        let mut ranges = Ranges::new();
        while ranges.is_empty() && self.add_result(&mut ranges).await? {}
        let deadline = Instant::now() + PATIENCE;
        while timeout_at(deadline, self.add_result(&mut ranges)).await.unwrap_or(Ok(false))? {}
        Ok(ranges)
    }

    /// Returns the ranges of all partitions that do not fail.
    pub(super) async fn all(&mut self) -> Result<Ranges, Failure> {
        let mut ranges = self.next().await?;
        self.warn_of_pending("The selection of the records depends on it. Waiting.");
        while self.add_result(&mut ranges).await? {}
        Ok(ranges)
    }

    pub(super) fn warn_of_pending(&self, consequence: &str) {
        if !self.pending.is_empty() {
            warn(&format!("No leader responds for {}. {consequence}", names(&self.pending)));
        }
    }

    /// Fails if a partition was left out.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let line = |(why, partitions)| format!("Cannot read {}: {why}", names(partitions));
        let lines: Vec<String> = self.failures.iter().map(line).collect();
        if lines.is_empty() { Ok(()) } else { fail(lines.join("\n")) }
    }

    /// Waits for the partitions of one leader. Returns false if none is pending.
    async fn add_result(&mut self, ranges: &mut Ranges) -> Result<bool, Failure> {
        let Some(joined) = self.tasks.join_next().await else { return Ok(false) };
        for (partition, bounds) in joined? {
            self.pending.remove(&partition);
            match bounds.map_err(|why| why.to_string()).and_then(|it| self.range(&partition, &it)) {
                Ok(range) => drop(ranges.insert(partition, range)),
                Err(why) => self.failures.entry(why).or_default().push(partition),
            }
        }
        Ok(true)
    }

    fn range(&mut self, partition: &Partition, bounds: &Bounds) -> Result<Range<i64>, String> {
        let Bounds { start, end, high_watermark } = *bounds;
        if end < high_watermark {
            self.hidden_from.insert(partition.clone(), end);
        }
        let start = match self.first {
            First::Offset(offset) if offset > high_watermark => {
                return Err(format!(
                    "The log ends before offset {offset}. -p selects a partition."
                ));
            }
            First::Offset(offset) if offset < start => {
                warn(&format!("{} has no records before offset {start}.", names([partition])));
                start
            }
            First::Offset(offset) => offset,
            _ if start < 0 => end,
            _ => start,
        };
        Ok(start..end.max(start))
    }
}

async fn bounds(
    client: &Client,
    partitions: &[Partition],
    Selection { first, is_committed, .. }: Selection,
) -> Result<Results<Bounds>, Error> {
    // The ends are first, so a record that arrives between the requests is after them.
    let watermarks = partition_offsets::find(client, partitions.to_vec(), LATEST).await?;
    // Each further request for a partition that has failed would take as long again.
    let available: Vec<_> =
        watermarks.iter().filter(|it| it.1.is_ok()).map(|it| it.0.clone()).collect();
    let ends = if is_committed {
        partition_offsets::find_visible(client, available.clone(), LATEST, true).await?
    } else {
        watermarks.clone()
    };
    let timestamp = if let First::Time(ms) = first { ms } else { EARLIEST };
    let starts = partition_offsets::find(client, available, timestamp).await?;
    let combined = |(partition, watermark): (Partition, Result<i64, Error>)| {
        let bounds = watermark.and_then(|high_watermark| {
            let (start, end) = (starts[&partition].clone()?, ends[&partition].clone()?);
            Ok(Bounds { start, end, high_watermark })
        });
        (partition, bounds)
    };
    Ok(watermarks.into_iter().map(combined).collect())
}

/// Returns the first of these partitions for a message.
pub(super) fn names<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> String {
    let all: Vec<_> = partitions.into_iter().map(|(topic, it)| format!("{topic}-{it}")).collect();
    match all.split_at_checked(MAX_NAMES) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => all.join(", "),
    }
}

/// Returns the message for a missing topic, with the names of similar ones.
pub(super) async fn unknown_topic(client: &Client, name: &str) -> String {
    let request = MetadataRequest { topics: None, ..MetadataRequest::default() };
    let response = client.send(To::Any, &request, |response| response.error_code).await;
    let topics = response.map_or_default(|response| response.topics);
    let names = topics.iter().filter(|it| !it.is_internal).filter_map(|it| it.name.as_deref());
    let is_typo = |other: &str| nearest(name, [other]).is_some();
    let mut similar: Vec<&str> = names.filter(|it| is_typo(it) || it.contains(name)).collect();
    similar.sort_by_cached_key(|it| (!is_typo(it), *it));
    similar.truncate(MAX_NAMES);
    if similar.is_empty() {
        return format!("The topic {name} does not exist.");
    }
    format!("The topic {name} does not exist. Similar topics: {}", similar.join(", "))
}
