//! Queries the tiered storage of a broker, and describes its problems. Kafka lacks this API.

use std::cmp::min_by_key;
use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::{ConnectionError, HostPort};
use kraftig_wire::messages::describe_tiering_request::DescribeTieringRequest;
use kraftig_wire::messages::describe_tiering_response::{
    DescribeTieringResponse, MissingObjects, TieredPartition,
};
use serde::Serialize;

use super::findings::{Commands, Kind};
use super::nodes::{NoResult, Stage};
use super::{Finding, Survey};
use crate::common::offset_range::OffsetRange;
use crate::common::words::{bytes, choose, count, list, quoted, shortened, subject};

/// Maximum number of partitions that a broker lists.
const MAX_PARTITIONS: i32 = 20;
/// Maximum length of the error of a store in a sentence.
const MAX_ERROR_CHARS: usize = 800;
/// Shows the place of the store, on the machine of a broker.
const SETTINGS_COMMAND: &str = "grep -E 'remote.storage.(url|endpoint)|rsm.config.*(bucket|endpoint|root|prefix)' server.properties";

/// The store of a broker, and the sums of the tiered partitions that it leads.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TieredStorage {
    pub(crate) broker: i32,
    pub(crate) enabled: bool,
    /// Why requests to the store fail.
    pub(crate) error: Option<String>,
    pub(crate) tiered_partitions: i32,
    /// Number of partitions for which the metadata of their remote segments is not loaded.
    pub(crate) waiting_partitions: i32,
    pub(crate) partitions_with_gap: i32,
    /// Number of segments that are due for an upload.
    pub(crate) backlog_segments: i64,
    pub(crate) backlog_bytes: i64,
    pub(crate) remote_segments: i64,
    pub(crate) remote_bytes: i64,
    pub(crate) deleting_segments: i64,
    /// Those with a gap, then those with the largest backlog.
    pub(crate) partitions: Vec<PartitionBacklog>,
    /// What an operator should know about the store.
    pub(crate) store_remark: Option<String>,
    pub(crate) brokers_with_other_store: Vec<i32>,
    /// Number of its tiered replicas, also of those that follow.
    pub(crate) tiered_replicas: i32,
    pub(crate) replicas_missing_objects: i32,
    pub(crate) missing_objects: Vec<MissingOffsets>,
}

impl TieredStorage {
    /// Returns the listed replicas with records that are neither on their disk nor in the store.
    pub(super) fn incomplete(&self) -> impl Iterator<Item = (&str, i32)> {
        let gaps = self.partitions.iter().filter(|it| it.gap.is_some());
        let missing = self.missing_objects.iter().filter(|it| !it.on_disk);
        gaps.map(|it| (&*it.topic, it.partition))
            .chain(missing.map(|it| (&*it.topic, it.partition)))
    }
}

/// The first offsets of a replica whose remote segments are not in the store of its broker.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MissingOffsets {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offsets: OffsetRange,
    pub(crate) on_disk: bool,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PartitionBacklog {
    topic: String,
    partition: i32,
    backlog_segments: i64,
    backlog_bytes: i64,
    /// Offsets of its log that no segment has.
    gap: Option<OffsetRange>,
}

/// Returns `None` if the broker lacks the API, or has neither a store nor tiered partitions.
pub(super) async fn query(
    stage: Stage<'_>,
    address: &HostPort,
    broker: i32,
) -> Result<Option<TieredStorage>, NoResult> {
    let request = DescribeTieringRequest { max_partitions: MAX_PARTITIONS, only_marker: false };
    let response = match stage.send(address, &request).await {
        Err(NoResult::Connection(ConnectionError::NotServed(_))) => return Ok(None),
        result => result?,
    };
    NoResult::check(response.error_code)?;
    let is_used =
        response.is_enabled || response.tiered_partitions > 0 || response.tiered_replicas > 0;
    Ok(is_used.then(|| described(broker, &response)))
}

pub(crate) fn described(broker: i32, response: &DescribeTieringResponse) -> TieredStorage {
    let partition = |it: &TieredPartition| PartitionBacklog {
        topic: it.topic_name.to_string(),
        partition: it.partition_index,
        backlog_segments: it.backlog_segments,
        backlog_bytes: it.backlog_bytes,
        gap: (it.gap_end_offset >= 0).then_some(OffsetRange {
            start_offset: it.gap_start_offset,
            end_offset: it.gap_end_offset,
        }),
    };
    let missing = |it: &MissingObjects| MissingOffsets {
        topic: it.topic_name.to_string(),
        partition: it.partition_index,
        offsets: OffsetRange::new(it.start_offset..it.end_offset),
        on_disk: it.is_on_disk,
    };
    TieredStorage {
        broker,
        enabled: response.is_enabled,
        error: response.store_error.as_ref().map(ToString::to_string),
        tiered_partitions: response.tiered_partitions,
        waiting_partitions: response.waiting_partitions,
        partitions_with_gap: response.partitions_with_gap,
        backlog_segments: response.backlog_segments,
        backlog_bytes: response.backlog_bytes,
        remote_segments: response.remote_segments,
        remote_bytes: response.remote_bytes,
        deleting_segments: response.deleting_segments,
        partitions: response.partitions.iter().map(partition).collect(),
        store_remark: response.store_remark.as_ref().map(ToString::to_string),
        brokers_with_other_store: response.brokers_with_other_store.clone(),
        tiered_replicas: response.tiered_replicas,
        replicas_missing_objects: response.replicas_missing_objects,
        missing_objects: response.missing_objects.iter().map(missing).collect(),
    }
}

/// Returns the brokers whose store differs from that of at least half of all brokers with one.
pub(crate) fn with_other_store(all: &[TieredStorage]) -> Vec<i32> {
    let misses = |one: &TieredStorage, other: &TieredStorage| {
        one.brokers_with_other_store.contains(&other.broker)
    };
    let differing = |one: &TieredStorage| {
        all.iter().filter(|other| misses(one, other) || misses(other, one)).count()
    };
    let compared =
        all.iter().filter(|it| it.enabled && it.error.is_none() || differing(it) > 0).count();
    let is_apart = |it: &&TieredStorage| 2 * differing(it) >= compared.max(1);
    all.iter().filter(is_apart).map(|it| it.broker).collect()
}

fn sum(all: &[TieredStorage], value: fn(&TieredStorage) -> i64) -> i64 {
    all.iter().map(value).fold(0, i64::saturating_add)
}

/// Returns the sums of all brokers in one line, or `None` without tiered storage.
pub(crate) fn summary(all: &[TieredStorage]) -> Option<String> {
    let stored = bytes(sum(all, |it| it.remote_bytes));
    let backlog = match sum(all, |it| it.backlog_segments) {
        0 => "nothing".to_owned(),
        segments => {
            let size = bytes(sum(all, |it| it.backlog_bytes));
            format!("{size} in {}", count(segments, "segment"))
        }
    };
    (!all.is_empty()).then(|| format!("{stored} in the store; {backlog} to upload"))
}

pub(super) fn problems(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let all = &survey.tiered_storage;
    let brokers = |is_affected: fn(&TieredStorage) -> bool| -> Vec<i32> {
        all.iter().filter(|it| is_affected(it)).map(|it| it.broker).collect()
    };
    let mut problems: Vec<_> = not_shared(all).into_iter().collect();
    problems.extend([false, true].into_iter().filter_map(|it| missing_objects(all, it)));
    let with_gap = sum(all, |it| it.partitions_with_gap.into());
    if with_gap > 0 {
        let gaps = all.iter().flat_map(|it| &it.partitions).filter_map(|it| {
            it.gap.map(|offsets| format!("{}-{} ({offsets})", it.topic, it.partition))
        });
        let sentence = format!(
            "Records of {} are neither on the leader's disk nor in the store: {}. Consumers stop \
             there.",
            count(with_gap, "partition"),
            list(gaps)
        );
        // Another replica may still have the records.
        let first = all.iter().flat_map(|it| &it.partitions).find(|it| it.gap.is_some());
        let topic = first.map_or_default(|it| format!("--topic={}", quoted(&it.topic)));
        let command = commands.tool("topics", &format!("--describe {topic}"));
        let finding = Finding::new(Kind::RemoteRecordsMissing, sentence, command);
        problems.push(finding.on(brokers(|it| it.partitions_with_gap > 0)));
    }
    if let Some(error) = all.iter().find_map(|it| it.error.as_deref()) {
        let sentence = format!(
            "The store fails for {}: {}. Segments that are not uploaded stay on the disks.",
            subject("broker", &brokers(|it| it.error.is_some())),
            both_ends(error.trim_end_matches('.'))
        );
        let finding = Finding::new(Kind::StoreFailing, sentence, SETTINGS_COMMAND.to_owned());
        let advice = "Repair the store, or the settings in the broker's file.";
        problems.push(finding.with_advice(advice).on(brokers(|it| it.error.is_some())));
    }
    let disabled = brokers(|it| !it.enabled);
    if !disabled.is_empty() {
        let sentence = format!(
            "{} {} replicas of tiered partitions, but no store. Set kraftig.remote.storage.url there, and \
             restart.",
            subject("Broker", &disabled),
            choose(disabled.len(), "has", "have")
        );
        let finding = Finding::new(Kind::StoreMissing, sentence, SETTINGS_COMMAND.to_owned());
        problems.push(finding.on(disabled));
    }
    problems
}

/// Omits the middle of a long error, because its cause is at its end.
fn both_ends(error: &str) -> String {
    let half = MAX_ERROR_CHARS / 2;
    let (start, end) = error.split_at(error.char_indices().nth_back(half).map_or(0, |it| it.0));
    shortened(start, half) + end
}

fn not_shared(all: &[TieredStorage]) -> Option<Finding> {
    let apart = with_other_store(all);
    (!apart.is_empty()).then(|| Finding::new(Kind::StoreNotShared, format!(
            "{} {} not share the store of the other brokers, so segments stay on the disks. Correct \
             kraftig.remote.storage.url or its mount there, copy any segments of the wrong store \
             into the common one, and restart.",
            subject("Broker", &apart),
            choose(apart.len(), "does", "do")
        ), SETTINGS_COMMAND.to_owned()).on(apart))
}

/// Returns the problem of the missing segments that replicas still have `on_disk`, or of the rest.
/// On a broker with another store, they are only a consequence.
fn missing_objects(all: &[TieredStorage], on_disk: bool) -> Option<Finding> {
    let apart = with_other_store(all);
    let (mut brokers, mut partitions) = (BTreeSet::new(), BTreeMap::new());
    for storage in all.iter().filter(|it| !apart.contains(&it.broker)) {
        for missing in storage.missing_objects.iter().filter(|it| it.on_disk == on_disk) {
            brokers.insert(storage.broker);
            // Another replica may still have the offsets after the shortest range.
            let key = (&missing.topic, missing.partition);
            let offsets = partitions.entry(key).or_insert(missing.offsets);
            *offsets = min_by_key(*offsets, missing.offsets, |it| it.end_offset);
        }
    }
    let named = partitions.iter().map(|((topic, index), it)| format!("{topic}-{index} ({it})"));
    let (effect, last_resort) = if on_disk {
        (
            "These records and all later ones stay on the disks until the store has them",
            " If they are lost, a broker uploads them again within minutes, as long as most \
             replicas run and share its store, and the store has earlier segments. As the last \
             resort, `kraftig delete-records` with the offset after the range frees the disks. \
             That gives up these records and all earlier ones, so copy what you need first.",
        )
    } else {
        (
            "Consumers stop there",
            " If they are lost, start all replicas: one that has them on its disk uploads them \
             again. As the last resort, `kraftig delete-records` with the offset after the range \
             gives them up, and all earlier records.",
        )
    };
    let brokers: Vec<_> = brokers.into_iter().collect();
    (!brokers.is_empty()).then(|| Finding::new(Kind::RemoteObjectsMissing, format!(
            "The store of {} lacks the objects of {}. {effect}. If its bucket or prefix has changed, \
             correct kraftig.remote.storage.url, and restart. Otherwise copy the objects back to \
             the keys in its log: a segment may record its prefix.{last_resort}",
            subject("broker", &brokers),
            list(named)
        ), SETTINGS_COMMAND.to_owned()).on(brokers))
}

pub(super) fn notes(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let remark = survey.tiered_storage.iter().find_map(|it| it.store_remark.as_deref());
    let remark = remark.map(|remark| {
        Finding::new(
            Kind::StoreRemark,
            shortened(remark, MAX_ERROR_CHARS),
            SETTINGS_COMMAND.to_owned(),
        )
    });
    waiting(survey, commands).into_iter().chain(remark).collect()
}

/// Partitions also wait briefly after a start, and after their creation.
fn waiting(survey: &Survey, commands: &Commands<'_>) -> Option<Finding> {
    let waiting =
        |it: &TieredStorage| if it.enabled { i64::from(it.waiting_partitions) } else { 0 };
    let waiting = sum(&survey.tiered_storage, waiting);
    (waiting > 0).then(|| Finding::new(Kind::TieringWaiting, format!(
            "Uploads and remote reads of {} wait until __remote_log_metadata exists and is read.",
            count(waiting, "partition")
        ), commands.tool("topics", "--describe --topic __remote_log_metadata")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(response: &DescribeTieringResponse) -> Vec<Finding> {
        let tiered_storage = vec![described(2, response)];
        let survey = Survey { tiered_storage, ..Survey::default() };
        let address = HostPort { host: "a".to_owned(), port: 1 };
        let commands = Commands { contact: &address, is_controller: false, command_config: None };
        problems(&survey, &commands).into_iter().chain(notes(&survey, &commands)).collect()
    }

    #[test]
    fn a_backlog_is_shown_and_is_no_problem() {
        let response = DescribeTieringResponse {
            is_enabled: true,
            backlog_segments: 2,
            backlog_bytes: 2048,
            remote_bytes: 7,
            ..DescribeTieringResponse::default()
        };
        assert!(findings(&response).is_empty());
        let line = summary(&[described(1, &response)]);
        assert_eq!(line.as_deref(), Some("7 B in the store; 2.0 KiB in 2 segments to upload"));
        assert_eq!(summary(&[]), None);
    }

    #[test]
    fn a_long_error_keeps_its_cause() {
        let text = both_ends(&format!("Cannot upload {}: access denied", "ä".repeat(5000)));
        assert!(text.starts_with("Cannot upload") && text.ends_with("access denied"), "{text}");
        assert!(text.chars().count() <= MAX_ERROR_CHARS + 1);
        assert_eq!(both_ends("no such bucket"), "no such bucket");
    }

    #[test]
    fn the_brokers_without_a_majority_for_their_store_are_named() {
        let named = |others: &[&[i32]]| {
            let storage = |(broker, others): (i32, &&[i32])| TieredStorage {
                broker,
                enabled: true,
                brokers_with_other_store: others.to_vec(),
                ..TieredStorage::default()
            };
            with_other_store(&(1..).zip(others).map(storage).collect::<Vec<_>>())
        };
        assert!(named(&[&[], &[], &[]]).is_empty());
        assert_eq!(named(&[&[3], &[], &[2]]), [3]);
        assert_eq!(named(&[&[2], &[1]]), [1, 2]);
        assert_eq!(named(&[&[2, 3], &[1, 3], &[1, 2]]), [1, 2, 3]);
    }

    #[test]
    fn gaps_errors_and_brokers_without_a_store_are_problems() {
        let partition = TieredPartition {
            topic_name: "t".into(),
            gap_start_offset: 5,
            gap_end_offset: 9,
            ..TieredPartition::default()
        };
        let mut response = DescribeTieringResponse {
            is_enabled: true,
            store_error: Some("no such bucket".into()),
            waiting_partitions: 1,
            partitions_with_gap: 1,
            partitions: vec![partition],
            ..DescribeTieringResponse::default()
        };
        let found = findings(&response);
        let kinds: Vec<_> = found.iter().map(|it| it.kind).collect();
        assert_eq!(kinds, [Kind::RemoteRecordsMissing, Kind::StoreFailing, Kind::TieringWaiting]);
        assert!(found[0].sentence.contains("t-0") && found[1].sentence.contains("no such bucket"));
        response.is_enabled = false;
        assert_eq!(findings(&response).last().map(|it| it.kind), Some(Kind::StoreMissing));
    }
}
