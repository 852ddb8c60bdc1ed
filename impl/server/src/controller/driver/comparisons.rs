//! The log messages about comparisons of logs.

use std::collections::BTreeMap;

use kraftig_spec::controller::{
    COMPARISON_TIMEOUT, FOLLOWERS_TIMEOUT, Image, LogElection, Waiting,
};
use kraftig_spec::types::{NodeId, Offset, TopicId};

/// Maximum number of partitions that a message names.
const MAX_NAMED: usize = 5;
/// A shorter wait is not logged: brokers that start together register one after the other.
const MIN_LOGGED_WAIT_MS: i64 = 2000;

/// Logs the results of comparisons, with a message for each set of missing brokers.
pub(super) fn log_elections(image: &Image, elections: &[LogElection]) {
    for (missing, elections) in grouped(elections, |it| &it.missing) {
        let logs =
            elections.iter().map(|it| (it.topic_id, it.partition, Some((it.leader, it.end))));
        let (count, logs) = (partitions(elections.len()), listed(image, logs));
        if missing.is_empty() {
            tracing::info!("Compared the logs of {count}, and elected the most complete: {logs}");
        } else {
            tracing::warn!(
                "Elected leaders for {count} without the logs of {}. Acknowledged records from these offsets on may be lost: {logs}",
                brokers(missing)
            );
        }
    }
}

/// Logs what partitions wait for. Returns whether there was a message.
pub(super) fn log_waits(image: &Image, mut waiting: Vec<Waiting>) -> bool {
    waiting.retain(|it| it.waited_ms >= MIN_LOGGED_WAIT_MS);
    let is_logged = log_waits_for_followers(image, &waiting);
    waiting.retain(|it| !it.missing.is_empty());
    for ((missing, _), waiting) in grouped(&waiting, |it| (&it.missing, it.remaining_ms.is_some()))
    {
        let waited_s = waiting.iter().map(|it| it.waited_ms / 1000).max().unwrap_or_default();
        let limit = match waiting.iter().filter_map(|it| it.remaining_ms).min() {
            Some(ms) => format!(
                "In {} s ({COMPARISON_TIMEOUT}), only the last known leader has to be online",
                ms.unsigned_abs().div_ceil(1000)
            ),
            None => "The wait has no limit".to_owned(),
        };
        let logs = waiting.iter().map(|it| (it.topic_id, it.partition, it.most_complete));
        tracing::warn!(
            "Waiting for {} to elect leaders for {}, for {waited_s} s so far. {limit}{}: {}",
            brokers(missing),
            partitions(waiting.len()),
            risk_of_election(&waiting),
            listed(image, logs)
        );
    }
    is_logged || !waiting.is_empty()
}

/// Returns nothing if no replica could be elected, as while all brokers are being stopped.
fn risk_of_election(waiting: &[&Waiting]) -> &'static str {
    if waiting.iter().any(|it| it.most_complete.is_some()) {
        ". An unclean election would lose any acknowledged records from these offsets on"
    } else {
        ""
    }
}

/// Logs the partitions that still wait although all former candidates and all running brokers have
/// reported. Returns whether there are any.
fn log_waits_for_followers(image: &Image, waiting: &[Waiting]) -> bool {
    let has_reports = |it: &&Waiting| it.missing.is_empty() && it.pending.is_empty();
    let logs: Vec<_> = waiting
        .iter()
        .filter(has_reports)
        .filter(|it| it.remaining_ms.is_some())
        .map(|it| (it.topic_id, it.partition, it.most_complete))
        .collect();
    if logs.is_empty() {
        return false;
    }
    let (count, logs) = (partitions(logs.len()), listed(image, logs.into_iter()));
    tracing::info!(
        "Waiting at most for {FOLLOWERS_TIMEOUT} until the other replicas of {count} are online. They may have records that the last leader has lost: {logs}"
    );
    true
}

fn grouped<'a, T, K: Ord>(all: &'a [T], key: impl Fn(&'a T) -> K) -> BTreeMap<K, Vec<&'a T>> {
    let mut groups = BTreeMap::<K, Vec<&T>>::new();
    for one in all {
        groups.entry(key(one)).or_default().push(one);
    }
    groups
}

/// Lists the first partitions, each with the end of its most complete log.
fn listed(
    image: &Image,
    logs: impl ExactSizeIterator<Item = (TopicId, i32, Option<(NodeId, Offset)>)>,
) -> String {
    let others = logs.len().saturating_sub(MAX_NAMED);
    let named = logs.take(MAX_NAMED).map(|(topic, partition, log)| {
        let topic = image.topics.get(&topic).map_or("", |topic| &topic.name);
        match log {
            Some((broker, end)) => format!("{topic}-{partition} (offset {end} on broker {broker})"),
            None => format!("{topic}-{partition} (no replica is online)"),
        }
    });
    let named = named.collect::<Vec<_>>().join(", ");
    if others == 0 { named } else { format!("{named} and {others} more") }
}

fn partitions(count: usize) -> String {
    if count == 1 { "1 partition".to_owned() } else { format!("{count} partitions") }
}

fn brokers(ids: &[NodeId]) -> String {
    let names: Vec<_> = ids.iter().map(NodeId::to_string).collect();
    format!("{} {}", if ids.len() == 1 { "broker" } else { "brokers" }, names.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_possible_election_is_a_risk() {
        let offline = Waiting {
            topic_id: TopicId::default(),
            partition: 0,
            missing: vec![NodeId(1)],
            pending: Vec::new(),
            waited_ms: MIN_LOGGED_WAIT_MS,
            remaining_ms: None,
            most_complete: None,
        };
        let online = Waiting { most_complete: Some((NodeId(2), Offset(5))), ..offline.clone() };
        assert_eq!(risk_of_election(&[&offline]), "");
        assert!(risk_of_election(&[&offline, &online]).contains("would lose"));
    }
}
