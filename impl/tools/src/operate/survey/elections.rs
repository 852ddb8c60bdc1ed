//! Queries what partitions without a leader wait for, and describes it. Kafka lacks this API.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::HostPort;
use kraftig_wire::messages::describe_elections_request::DescribeElectionsRequest;
use kraftig_wire::messages::describe_elections_response::DescribeElectionsResponse;

use super::findings::{Commands, Kind, START_COMMAND};
use super::nodes::Stage;
use super::partitions::Reading;
use super::{Broker, BrokerState, Finding, MostCompleteLog, WaitingPartition};
use crate::common::words::{choose, count, list, number, quoted, subject};

/// Maximum number of problems. The last one combines all remaining partitions.
const MAX_PROBLEMS: usize = 3;

/// Returns the waiting partitions of the topics that the user may describe, or `None` if they are
/// unknown. There is no request if each partition has a leader, or the broker lacks the API.
pub(super) async fn query(
    stage: Stage<'_>,
    broker: &HostPort,
    partitions: &Reading,
    has_controller: bool,
) -> Option<Vec<WaitingPartition>> {
    if !partitions.has_leaderless() {
        return Some(Vec::new());
    }
    if !has_controller {
        return None;
    }
    let response = stage.send(broker, &DescribeElectionsRequest::default()).await.ok()?;
    (response.error_code == 0).then(|| named(response, partitions))
}

fn named(response: DescribeElectionsResponse, partitions: &Reading) -> Vec<WaitingPartition> {
    let mut waiting = Vec::new();
    for it in response.partitions {
        let Some(topic) = partitions.names.get(&it.topic_id) else { continue };
        let log =
            MostCompleteLog { broker: it.most_complete_replica, end_offset: it.log_end_offset };
        waiting.push(WaitingPartition {
            topic: topic.to_string(),
            partition: it.partition_index,
            missing: it.missing_replicas,
            pending: it.pending_replicas,
            waited_ms: it.waited_ms,
            remaining_ms: Some(it.remaining_ms).filter(|ms| *ms >= 0),
            most_complete: Some(log).filter(|log| log.broker >= 0),
        });
    }
    waiting.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
    waiting
}

/// Returns a problem for each set of brokers that partitions wait for, the largest group first.
pub(super) fn problems(
    waiting: &[&WaitingPartition],
    brokers: &[Broker],
    commands: &Commands<'_>,
) -> Vec<Finding> {
    let mut groups = BTreeMap::<_, Vec<&WaitingPartition>>::new();
    for partition in waiting {
        let awaited = awaited(partition);
        if !awaited.is_empty() {
            groups.entry((awaited, partition.remaining_ms.is_some())).or_default().push(partition);
        }
    }
    let mut groups: Vec<_> = groups.into_values().collect();
    groups.sort_by_key(|group| Reverse(group.len()));
    if groups.len() > MAX_PROBLEMS {
        let smallest = groups.split_off(MAX_PROBLEMS - 1).concat();
        groups.push(smallest);
    }
    groups.iter().map(|group| problem(group, brokers, commands)).collect()
}

/// Returns the brokers that a partition waits for. Running ones only count if no other is missing,
/// because they report within moments.
fn awaited(partition: &WaitingPartition) -> BTreeSet<i32> {
    let absent: BTreeSet<i32> = absent(partition).collect();
    if absent.is_empty() { partition.pending.iter().copied().collect() } else { absent }
}

fn absent(partition: &WaitingPartition) -> impl Iterator<Item = i32> {
    partition.missing.iter().copied().filter(|id| !partition.pending.contains(id))
}

fn problem(group: &[&WaitingPartition], brokers: &[Broker], commands: &Commands<'_>) -> Finding {
    let sets: BTreeSet<BTreeSet<i32>> = group.iter().map(|it| awaited(it)).collect();
    let ids: BTreeSet<i32> = sets.iter().flatten().copied().collect();
    let some = if sets.len() > 1 { "some of " } else { "" };
    let who = subject("broker", &Vec::from_iter(&ids));
    let (number_of, verb) = (count(group.len(), "partition"), choose(group.len(), "waits", "wait"));
    let names = list(group.iter().map(|it| format!("{}-{}", it.topic, it.partition)));
    let waited_s = number(group.iter().map(|it| it.waited_ms / 1000).max().unwrap_or_default());
    let limits: Vec<i64> = group.iter().filter_map(|it| it.remaining_ms).collect();
    let limit = match limits.iter().max() {
        None => "with no limit".to_owned(),
        Some(_) if limits.len() < group.len() => "some with no limit".to_owned(),
        Some(ms) => {
            let seconds = number(ms.unsigned_abs().div_ceil(1000));
            format!("at most {seconds} s more if the last leader is online")
        }
    };
    let is_down = |it: &&Broker| it.state == BrokerState::Down && ids.contains(&it.id);
    let down: Vec<i32> = brokers.iter().filter(is_down).map(|broker| broker.id).collect();
    let (advice, command) = if down.is_empty() {
        (String::new(), commands.watch())
    } else {
        (format!(" Start {}.", subject("broker", &down)), START_COMMAND.to_owned())
    };
    let sentence = format!(
        "{number_of} {verb} for {some}{who}: {names}. Waited {waited_s} s so far, {limit}.{advice}"
    );
    Finding::new(Kind::PartitionsWaiting, sentence, command)
        .on(ids)
        .about_topics(group.iter().map(|it| &*it.topic))
}

/// Returns the note on what an unclean election would lose. Its command names only one partition,
/// because the loss is permanent.
pub(super) fn note(waiting: &[&WaitingPartition], commands: &Commands<'_>) -> Option<Finding> {
    // No broker is awaited if all that had the records have lost their log directories.
    let blocked = waiting.iter().filter(|it| absent(it).next().is_some() || awaited(it).is_empty());
    let electable: Vec<_> = blocked.filter_map(|it| Some((it, it.most_complete?))).collect();
    let (first, log) = electable.first()?;
    let others = match electable.len() - 1 {
        0 => String::new(),
        others => format!(" See --json for {}.", count(others, "more partition")),
    };
    let WaitingPartition { topic, partition, .. } = first;
    let sentence = format!(
        "An unclean election ends the wait, but may lose records. Broker {} would lead \
         {topic}-{partition}, without any acknowledged records from offset {} on.{others}",
        log.broker, log.end_offset
    );
    let flags =
        format!("--election-type unclean --topic {} --partition {partition}", quoted(topic));
    let command = commands.tool("leader-election", &flags);
    Some(Finding::new(Kind::UncleanElection, sentence, command))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting(partition: i32, missing: &[i32], remaining_ms: Option<i64>) -> WaitingPartition {
        WaitingPartition {
            topic: "t".to_owned(),
            partition,
            missing: missing.to_vec(),
            pending: Vec::new(),
            waited_ms: 12_900,
            remaining_ms,
            most_complete: Some(MostCompleteLog { broker: 1, end_offset: 1500 }),
        }
    }

    /// Returns the sentences and commands of the problems and the note. Only broker 3 is down.
    fn findings(waiting: &[WaitingPartition]) -> Vec<String> {
        let broker = |(id, state)| Broker { id, state, ..Broker::default() };
        let brokers = [(2, BrokerState::Online), (3, BrokerState::Down)].map(broker);
        let address = HostPort { host: "a".to_owned(), port: 1 };
        let commands = Commands { contact: &address, is_controller: false, command_config: None };
        let waiting = Vec::from_iter(waiting);
        let all = problems(&waiting, &brokers, &commands).into_iter();
        all.chain(note(&waiting, &commands)).flat_map(|it| [it.sentence, it.command]).collect()
    }

    #[test]
    fn a_wait_names_the_broker_the_times_and_the_loss() {
        assert_eq!(
            findings(&[waiting(0, &[3], Some(287_100))]),
            [
                "1 partition waits for broker 3: t-0. Waited 12 s so far, at most 288 s more if \
                 the last leader is online. Start broker 3.",
                "kraftig server start server.properties",
                "An unclean election ends the wait, but may lose records. Broker 1 would lead t-0, \
                 without any acknowledged records from offset 1500 on.",
                "kraftig leader-election -b a:1 --election-type unclean --topic t --partition 0",
            ]
        );
    }

    #[test]
    fn partitions_are_grouped_by_their_brokers_in_any_order() {
        let missing = |index| if index % 2 == 0 { [3, 4] } else { [4, 3] };
        let all: Vec<_> = (0..10_000).map(|it| waiting(it, &missing(it), None)).collect();
        let found = findings(&all);
        assert_eq!(
            found[0],
            "10,000 partitions wait for brokers 3 and 4: t-0, t-1, t-2 and 9,997 more. Waited 12 s \
             so far, with no limit. Start broker 3."
        );
        assert!(found[2].ends_with(" on. See --json for 9,999 more partitions."), "{found:?}");
        assert_eq!(found.len(), 4);
    }

    #[test]
    fn the_smallest_groups_are_combined() {
        let found = findings(&[
            waiting(0, &[4], None),
            waiting(1, &[5], None),
            waiting(2, &[6], Some(1)),
            waiting(3, &[7], None),
            waiting(4, &[7], None),
        ]);
        assert!(found[0].starts_with("2 partitions wait for broker 7: t-3 and t-4."), "{found:?}");
        assert!(found[2].starts_with("1 partition waits for broker 4: t-0."), "{found:?}");
        assert_eq!(
            found[4],
            "2 partitions wait for some of brokers 5 and 6: t-1 and t-2. Waited 12 s so far, some \
             with no limit."
        );
        assert_eq!(found.len(), 8);
    }

    #[test]
    fn a_running_broker_needs_neither_a_start_nor_an_unclean_election() {
        assert_eq!(
            findings(&[WaitingPartition { pending: vec![2], ..waiting(0, &[2], None) }]),
            [
                "1 partition waits for broker 2: t-0. Waited 12 s so far, with no limit.",
                "kraftig status -b a:1 --watch",
            ]
        );
    }

    #[test]
    fn a_partition_that_awaits_no_broker_needs_an_unclean_election() {
        let found = findings(&[waiting(0, &[], None)]);
        assert!(found.len() == 2 && found[0].starts_with("An unclean election"), "{found:?}");
    }

    #[test]
    fn an_unclean_election_needs_a_reported_log() {
        let found = findings(&[WaitingPartition { most_complete: None, ..waiting(0, &[3], None) }]);
        assert_eq!(found.len(), 2, "{found:?}");
    }
}
