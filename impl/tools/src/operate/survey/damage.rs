//! Queries the damaged replicas of a broker, and describes them. Kafka lacks this API.

use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::{ConnectionError, HostPort};
use kraftig_wire::messages::describe_damage_request::DescribeDamageRequest;
use kraftig_wire::messages::describe_damage_response::DescribeDamageResponse;

use super::findings::{Commands, Kind};
use super::nodes::{NoResult, Stage};
use super::{
    BrokerState, DamagedReplica, DroppedRecords, Finding, Integrity, LostRecords, SetAside, Survey,
};
use crate::common::offset_range::OffsetRange;
use crate::common::words::{choose, count, list, quoted, subject};

/// Maximum number of damaged replicas that a broker lists.
const MAX_REPLICAS: i32 = 1000;
/// Maximum number of partitions with a problem or a note of their own.
const MAX_LOSSES: usize = 3;

/// Returns `None` if the broker lacks the API.
pub(super) async fn query(
    stage: Stage<'_>,
    broker: &HostPort,
) -> Result<Option<DescribeDamageResponse>, NoResult> {
    let response =
        match stage.send(broker, &DescribeDamageRequest { max_partitions: MAX_REPLICAS }).await {
            Err(NoResult::Connection(ConnectionError::NotServed(_))) => return Ok(None),
            result => result?,
        };
    NoResult::check(response.error_code)?;
    Ok(Some(response))
}

/// Adds the replicas in a broker's response to a survey, and returns the broker's totals.
pub(super) fn add(
    survey: &mut Survey,
    broker: i32,
    response: &DescribeDamageResponse,
) -> Integrity {
    survey.damaged_replicas.extend(response.partitions.iter().map(|it| DamagedReplica {
        topic: it.topic_name.to_string(),
        partition: it.partition_index,
        broker,
        holes: OffsetRange::holes_of(it),
        lost_end: OffsetRange::lost_end_of(it),
        withheld: it.is_withheld,
        lacks_donor: it.lacks_donor,
    }));
    survey.set_aside.extend(response.set_aside.iter().map(|it| SetAside {
        topic: it.topic_name.to_string(),
        partition: it.partition_index,
        broker,
        bytes: it.bytes,
    }));
    survey.lost_records.extend(response.given_up.iter().map(|it| LostRecords {
        topic: it.topic_name.to_string(),
        partition: it.partition_index,
        broker,
        offsets: OffsetRange::given_up(it),
    }));
    survey.dropped_records.extend(response.dropped.iter().map(|it| DroppedRecords {
        topic: it.topic_name.to_string(),
        partition: it.partition_index,
        broker,
        start_offset: it.start_offset,
        end_offset: Some(it.end_offset).filter(|end| *end >= 0),
    }));
    let percent = response.scrubbed_bytes.saturating_mul(100) / response.scrub_bytes.max(1);
    let ages_ms = || response.scrubs.iter().map(|scrub| scrub.age_ms);
    Integrity {
        damaged_replicas: response.damaged_partitions,
        repairs: response.repairs,
        set_aside_bytes: response.set_aside.iter().map(|it| it.bytes).fold(0, i64::saturating_add),
        scrub_age_ms: ages_ms().max().filter(|_| ages_ms().all(|age_ms| age_ms >= 0)),
        // The logs grow while they are read.
        scrub_percent: response.is_scrubbing.then_some(percent.min(99)),
    }
}

/// The offsets that the replicas of a partition lack.
#[derive(Default)]
struct Loss {
    ranges: Vec<OffsetRange>,
    brokers: BTreeSet<i32>,
}

/// The losses by topic and partition.
#[derive(Default)]
struct Losses<'a>(BTreeMap<(&'a str, i32), Loss>);

impl<'a> Losses<'a> {
    fn add(&mut self, topic: &'a str, partition: i32, broker: i32, offsets: OffsetRange) {
        let loss = self.0.entry((topic, partition)).or_default();
        loss.ranges.push(offsets);
        loss.brokers.insert(broker);
    }

    /// Returns a finding for each of the first partitions. `describe` receives the topic, the
    /// partition, the text of the offsets, and the brokers.
    fn findings(self, describe: impl Fn(&str, i32, &str, &[i32]) -> Finding) -> Vec<Finding> {
        let omitted = self.0.len().saturating_sub(MAX_LOSSES);
        let mut findings = Vec::new();
        for ((topic, partition), loss) in self.0.into_iter().take(MAX_LOSSES) {
            let offsets = list(OffsetRange::merged(loss.ranges));
            let brokers: Vec<i32> = loss.brokers.into_iter().collect();
            findings.push(describe(topic, partition, &offsets, &brokers).about_topics([topic]));
        }
        if let Some(last) = findings.last_mut().filter(|_| omitted > 0) {
            last.sentence.extend([" See --json for ", &count(omitted, "more partition"), "."]);
        }
        findings
    }
}

/// Returns the notes about lost records.
pub(super) fn notes(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let mut notes = given_up(survey, commands);
    notes.extend(dropped(survey, commands));
    notes
}

/// A follower knows which offsets were committed only up to its last checkpoint or response. So a
/// leader's report counts even if no follower confirms it.
fn dropped(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let describe =
        |topic: &str| commands.tool("topics", &format!("--describe --topic={}", quoted(topic)));
    let (mut cut, mut elected) = (Losses::default(), Vec::new());
    for it in &survey.dropped_records {
        match it.end_offset {
            Some(end) => {
                cut.add(&it.topic, it.partition, it.broker, OffsetRange::new(it.start_offset..end));
            }
            None => elected.push(it),
        }
    }
    let mut notes = cut.findings(|topic, partition, offsets, brokers| {
        let sentence = format!(
            "Offsets {offsets} of {topic}-{partition} are lost: a new leader lacked them. The files \
             kraftig-cut-* of {} have a copy.",
            subject("broker", brokers)
        );
        Finding::new(Kind::RecordsLost, sentence, describe(topic))
    });
    if let Some(first) = elected.first() {
        let place = |it: &&DroppedRecords| {
            format!("{}-{} from offset {} on", it.topic, it.partition, it.start_offset)
        };
        let sentence = format!(
            "After an unclean election, acknowledged records may be lost in {}.",
            list(elected.iter().map(place))
        );
        let note = Finding::new(Kind::RecordsLost, sentence, describe(&first.topic));
        notes.push(note.about_topics(elected.iter().map(|it| &*it.topic)));
    }
    notes
}

fn given_up(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let mut losses = Losses::default();
    for lost in &survey.lost_records {
        losses.add(&lost.topic, lost.partition, lost.broker, lost.offsets);
    }
    losses.findings(|topic, partition, offsets, brokers| {
        Finding::new(
            Kind::RecordsLost,
            format!(
                "Offsets {offsets} of {topic}-{partition} are lost: {} {} given them up. To check \
             the other records, run a scrub.",
                subject("broker", brokers),
                choose(brokers.len(), "has", "have")
            ),
            commands.tool("storage scrub", ""),
        )
    })
}

/// Returns the problems: first the records without an intact copy, then the pending repairs.
pub(super) fn problems(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let mut losses = Losses::default();
    let damaged_brokers = || survey.damaged_replicas.iter().map(|replica| replica.broker);
    let mut repairing = Vec::new();
    for replica in &survey.damaged_replicas {
        let ranges = without_copy(survey, replica);
        if ranges.is_empty() {
            repairing.push(described(replica));
        }
        for offsets in ranges {
            losses.add(&replica.topic, replica.partition, replica.broker, offsets);
        }
    }
    let mut problems = losses.findings(|topic, partition, offsets, brokers| {
        let replicas = survey.partition(topic, partition).map(|it| &it.replicas);
        let is_online = |id: &i32| {
            survey.brokers.iter().any(|it| it.id == *id && it.state == BrokerState::Online)
        };
        let advice = if replicas.is_some_and(|ids| ids.len() == 1) {
            "which has the only replica. Restore the node from a backup"
        } else if replicas.is_some_and(|ids| ids.iter().all(is_online)) {
            "and no replica provides them. Restore the cluster from a backup"
        } else {
            "and no running replica provides them. Start the brokers that may have them"
        };
        let sentence = format!(
            "Offsets {offsets} of {topic}-{partition} are damaged on {}, {advice}, or give these \
             records up.",
            subject("broker", brokers)
        );
        let arguments = format!("--topic {} --partition {partition} --accept-loss", quoted(topic));
        let command = commands.tool("storage give-up", &arguments);
        Finding::new(Kind::RecordsDamaged, sentence, command).on(damaged_brokers())
    });
    if !repairing.is_empty() {
        let (number, verb) =
            (count(repairing.len(), "damaged replica"), choose(repairing.len(), "is", "are"));
        problems.push(
            Finding::new(
                Kind::ReplicasDamaged,
                format!("{number} {verb} being repaired: {}.", list(&repairing)),
                commands.watch(),
            )
            .on(damaged_brokers()),
        );
    }
    problems
}

/// Returns the ranges of a replica that no other running replica can provide.
fn without_copy(survey: &Survey, replica: &DamagedReplica) -> Vec<OffsetRange> {
    let has_other_leader = || {
        let partition = survey.partition(&replica.topic, replica.partition);
        partition.and_then(|it| it.leader).is_some_and(|leader| leader != replica.broker)
    };
    let mut ranges = if replica.lacks_donor { replica.holes.clone() } else { Vec::new() };
    // A follower fetches its lost end from the leader.
    ranges.extend(replica.lost_end.filter(|_| replica.withheld && !has_other_leader()));
    ranges
}

fn described(replica: &DamagedReplica) -> String {
    let DamagedReplica { topic, partition, broker, holes, lost_end, .. } = replica;
    let name = format!("{topic}-{partition} on broker {broker}");
    let offsets = list(holes.iter().chain(lost_end));
    if offsets.is_empty() { name } else { format!("{name} (offsets {offsets})") }
}

#[cfg(test)]
mod tests {
    use super::super::{Partition, Topic};
    use super::*;

    fn with_hole(partition: i32, broker: i32, lacks_donor: bool) -> DamagedReplica {
        DamagedReplica {
            topic: "t".to_owned(),
            partition,
            broker,
            holes: vec![OffsetRange::new(10..20)],
            lost_end: None,
            withheld: false,
            lacks_donor,
        }
    }

    /// Returns the problems of a cluster in which broker 1 leads t-0.
    fn findings(damaged_replicas: Vec<DamagedReplica>) -> Vec<Finding> {
        findings_with(vec![1, 2], damaged_replicas)
    }

    fn findings_with(replicas: Vec<i32>, damaged_replicas: Vec<DamagedReplica>) -> Vec<Finding> {
        let partition = Partition { leader: Some(1), replicas, ..Partition::default() };
        let (name, partitions) = ("t".to_owned(), vec![partition]);
        let topic = Topic { name, internal: false, records_per_second: None, partitions };
        let survey = Survey { damaged_replicas, topics: vec![topic], ..Survey::default() };
        let address = HostPort { host: "a".to_owned(), port: 1 };
        problems(
            &survey,
            &Commands { contact: &address, is_controller: false, command_config: None },
        )
    }

    #[test]
    fn only_records_without_a_copy_are_to_be_given_up() {
        let found =
            findings(vec![with_hole(0, 1, true), with_hole(0, 2, true), with_hole(1, 2, false)]);
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(
            found[0].sentence.starts_with("Offsets 10-19 of t-0 are damaged on brokers 1 and 2,")
        );
        assert_eq!(
            found[0].command,
            "kraftig storage give-up -b a:1 --topic t --partition 0 --accept-loss"
        );
        assert_eq!(
            found[1].sentence,
            "1 damaged replica is being repaired: t-1 on broker 2 (offsets 10-19)."
        );
    }

    #[test]
    fn a_lost_end_has_a_copy_if_another_broker_leads() {
        for (broker, kind) in [(1, Kind::RecordsDamaged), (2, Kind::ReplicasDamaged)] {
            let found = findings(vec![DamagedReplica {
                holes: Vec::new(),
                lost_end: Some(OffsetRange::new(5..9)),
                withheld: true,
                ..with_hole(0, broker, false)
            }]);
            assert_eq!(found[0].kind, kind);
            assert!(found[0].sentence.contains("5-8"), "{found:?}");
        }
    }

    #[test]
    fn further_losses_are_counted() {
        let found = findings((0..5).map(|partition| with_hole(partition, 1, true)).collect());
        assert_eq!(found.len(), MAX_LOSSES);
        assert!(found[2].sentence.ends_with(" See --json for 2 more partitions."), "{found:?}");
    }

    #[test]
    fn the_ranges_of_a_partition_share_a_command() {
        let holes = [10..20, 40..50].map(OffsetRange::new).to_vec();
        let found = findings_with(vec![1], vec![DamagedReplica { holes, ..with_hole(0, 1, true) }]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert_eq!(
            found[0].sentence,
            "Offsets 10-19 and 40-49 of t-0 are damaged on broker 1, which has the only replica. \
             Restore the node from a backup, or give these records up."
        );
    }

    #[test]
    fn a_partition_has_one_note_for_its_losses() {
        let lost = |(broker, offsets)| LostRecords {
            topic: "t".to_owned(),
            partition: 0,
            broker,
            offsets: OffsetRange::new(offsets),
        };
        let lost_records = [(1, 0..20), (1, 20..40), (2, 0..40)].map(lost).to_vec();
        let survey = Survey { lost_records, ..Survey::default() };
        let address = HostPort { host: "a".to_owned(), port: 1 };
        let found = notes(
            &survey,
            &Commands { contact: &address, is_controller: false, command_config: None },
        );
        assert_eq!((found.len(), found[0].kind), (1, Kind::RecordsLost));
        let start = "Offsets 0-39 of t-0 are lost: brokers 1 and 2 have given them up.";
        assert!(found[0].sentence.starts_with(start), "{found:?}");
    }
}
