//! Elections that compare the logs of the replicas, because none is known to be complete.
//!
//! While a partition has no leader, its replicas report their logs ([`report_logs`]). If ISR and
//! ELR are empty, the controller waits for the reports of the *former candidates*: the replicas
//! that lost their place in either because their brokers crashed, and without which nothing was
//! committed since. Each has all committed records or a prefix of them, so the most complete one
//! has all if any has. An unclean election compares the logs of the brokers that are online.
//!
//! The reports are in no record. Brokers repeat them to a new controller, whose wait begins again.

use std::collections::BTreeMap;
use std::sync::Arc;

use kraftig_mutable::mutable;
use serde::{Deserialize, Serialize};

use super::election::{Choice, Elections, Fallback, may_lead};
use crate::collect::CollectTree as _;
use crate::controller::brokers::heartbeat::registered;
use crate::controller::record::{PartitionChange, Record, SupportedFeature};
use crate::controller::{
    ApiError, Decision, ElectLeaders, Image, Partition, Sessions, Settings, Topic,
};
use crate::partition::LogReport;
use crate::types::{NodeId, Offset, TopicId};

/// The feature in the registrations of nodes that take part in comparisons. It is never finalized,
/// so Kafka's controllers accept it.
pub const LOG_COMPARISON: &str = "kraftig.log.comparison";
/// The key of the maximum time for which the controller waits for the former candidates.
pub const COMPARISON_TIMEOUT: &str = "kraftig.log.comparison.timeout.ms";
/// The default of [`COMPARISON_TIMEOUT`], as in KIP-966.
pub const DEFAULT_COMPARISON_TIMEOUT_MS: i64 = 300_000;
/// The key of the maximum time for which the controller waits for the other replicas, if
/// `min.insync.replicas` is 1. Without it in the [`Settings`], the controller does not wait.
pub const FOLLOWERS_TIMEOUT: &str = "kraftig.log.comparison.followers.timeout.ms";
/// The value of [`FOLLOWERS_TIMEOUT`] that a node uses unless another one is configured.
pub const DEFAULT_FOLLOWERS_TIMEOUT_MS: i64 = 10_000;

/// Returns the entry for [`LOG_COMPARISON`] in a registration.
pub fn log_comparison_feature() -> SupportedFeature {
    let name = LOG_COMPARISON.to_owned();
    SupportedFeature { name, min_supported_version: 0, max_supported_version: 1 }
}

/// Returns a registered controller that does not compare logs. As it may become active, and cannot
/// use a list of former candidates, Kafka's rule applies to all partitions.
pub fn controller_without_comparisons(image: &Image) -> Option<NodeId> {
    image.controllers.values().find(|it| !supports_comparisons(&it.features)).map(|it| it.id)
}

/// Whether a comparison of logs decides on the next leader of a partition.
pub fn is_compared(image: &Image, partition: &Partition) -> bool {
    partition.isr.is_empty() && partition.elr.is_empty() && can_compare(image, &partition.replicas)
}

/// Returns the changes that leave only the last known leaders in the lists of former candidates, if
/// a controller with these features does not compare logs. It would elect no leader from a longer
/// list, and would take a list beside a leader for the last known leader later.
pub(in crate::controller) fn lists_for_controller(
    image: &Image,
    features: &[SupportedFeature],
) -> Vec<Record> {
    if supports_comparisons(features) {
        return Vec::new();
    }
    let shortened = |(topic, partition_id, partition): (&Arc<Topic>, i32, &Arc<Partition>)| {
        let kept = usize::from(partition.leader.is_none());
        (partition.last_known_elr.len() > kept).then(|| {
            Record::PartitionChange(PartitionChange {
                partition_id,
                topic_id: topic.id,
                last_known_elr: Some(partition.last_known_elr[..kept].to_vec()),
                ..PartitionChange::default()
            })
        })
    };
    image.partitions().filter_map(shortened).collect()
}

/// Whether the logs of these replicas can be compared.
pub(super) fn can_compare(image: &Image, replicas: &[NodeId]) -> bool {
    let mut brokers = replicas.iter().filter_map(|id| image.brokers.get(id));
    replicas.len() > 1
        && brokers.all(|broker| supports_comparisons(&broker.features))
        && controller_without_comparisons(image).is_none()
}

fn supports_comparisons(features: &[SupportedFeature]) -> bool {
    features.iter().any(|feature| feature.name == LOG_COMPARISON)
}

/// A `ReportLogs` request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReportLogs {
    /// The broker.
    pub broker_id: NodeId,
    /// The epoch of its registration.
    pub broker_epoch: i64,
    /// The topic, the partition and the log of replicas without a leader.
    pub logs: Vec<(TopicId, i32, LogReport)>,
}

/// The result of a comparison.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogElection {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: i32,
    /// The new leader.
    pub leader: NodeId,
    /// Its log end offset.
    pub end: Offset,
    /// The replicas that may have more committed records, but were not compared.
    pub missing: Vec<NodeId>,
}

/// A partition without a leader, of which a log was reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: i32,
    /// The replicas that may have all committed records, and have not reported or are offline.
    pub missing: Vec<NodeId>,
    /// The replicas on running brokers whose reports have not arrived yet.
    pub pending: Vec<NodeId>,
    /// The time since the first report in this leader epoch.
    pub waited_ms: i64,
    /// The time until only the last known leader is awaited. `None` if that has passed, or if the
    /// partition waits for a member of its ISR or ELR, which has no limit.
    pub remaining_ms: Option<i64>,
    /// The replica that an unclean election would elect, with its log end offset.
    pub most_complete: Option<(NodeId, Offset)>,
}

type Key = (TopicId, i32);

/// The reports that the active controller has received, by partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(Key, Comparison)>", into = "Vec<(Key, Comparison)>")]
pub(in crate::controller) struct Comparisons(BTreeMap<Key, Comparison>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Comparison {
    leader_epoch: i32,
    first_report_ms: i64,
    /// Since when the comparison may elect a leader. Before, the partition waits for a member of
    /// its ISR or ELR.
    due_ms: Option<i64>,
    /// The last report of each broker, with its broker epoch.
    reports: BTreeMap<NodeId, (i64, LogReport)>,
}

impl Comparisons {
    pub(in crate::controller) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

#[cfg(feature = "model")]
impl Sessions {
    /// Returns the stored report of a broker, with its broker epoch.
    pub(crate) fn stored_report(&self, key: Key, broker: NodeId) -> Option<&(i64, LogReport)> {
        self.comparisons.0.get(&key)?.reports.get(&broker)
    }
}

impl From<Vec<(Key, Comparison)>> for Comparisons {
    fn from(comparisons: Vec<(Key, Comparison)>) -> Self {
        Self(comparisons.into_iter().collect_tree())
    }
}

impl From<Comparisons> for Vec<(Key, Comparison)> {
    fn from(comparisons: Comparisons) -> Self {
        comparisons.0.into_iter().collect()
    }
}

/// Stores the reports of a broker, and elects leaders for the partitions that they complete.
/// Reports of an earlier leader epoch are ignored.
#[mutable]
pub fn report_logs(
    image: &Image,
    sessions: &mut Sessions,
    request: &ReportLogs,
    now_ms: i64,
    settings: &Settings,
) -> Result<Decision<Vec<LogElection>>, ApiError> {
    let broker = registered(image, request.broker_id, request.broker_epoch)?;
    let mut reported = Vec::new();
    for (topic_id, number, log) in &request.logs {
        let key = (*topic_id, *number);
        let Some((_, partition)) = leaderless(image, key) else { continue };
        let leader_epoch = partition.leader_epoch;
        let is_current = log.leader_epoch.0 == leader_epoch;
        if !is_current || !partition.replicas.contains(&broker.id) {
            continue;
        }
        let new = || Comparison::new(leader_epoch, now_ms);
        let comparison = sessions.comparisons.0.entry(key).or_insert_with(new);
        if comparison.leader_epoch != leader_epoch {
            *comparison = new();
        }
        comparison.reports.insert(broker.id, (broker.epoch, log.clone()));
        reported.push(key);
    }
    // A second decision on a partition would not see the record of the first.
    reported.sort_unstable();
    reported.dedup();
    Ok(decide(image, sessions, reported, now_ms, settings))
}

/// Elects the leaders that a timeout or a change of the metadata has made possible, and forgets the
/// reports that are outdated.
pub fn compare_logs(
    image: &Image,
    sessions: &mut Sessions,
    now_ms: i64,
    settings: &Settings,
) -> Decision<Vec<LogElection>> {
    let all = sessions.comparisons.0.keys().copied().collect();
    decide(image, sessions, all, now_ms, settings)
}

/// Returns what the partitions with reports wait for.
pub fn waiting_partitions(
    image: &Image,
    sessions: &Sessions,
    now_ms: i64,
    settings: &Settings,
) -> Vec<Waiting> {
    let timeout_ms = timeout_ms(settings);
    let waiting = |(key, comparison): (&Key, &Comparison)| {
        let (_, partition) = comparison.partition(image, *key)?;
        let logs = Logs::new(image, partition, comparison);
        let due_ms = comparison.due_ms.filter(|_| !logs.former.is_empty());
        let remaining_ms = due_ms.map(|due_ms| timeout_ms.saturating_sub(now_ms - due_ms));
        can_compare(image, &partition.replicas).then(|| Waiting {
            topic_id: key.0,
            partition: key.1,
            missing: logs.missing(),
            pending: logs.pending(sessions, now_ms),
            waited_ms: now_ms - comparison.first_report_ms,
            remaining_ms: remaining_ms.filter(|ms| *ms > 0),
            most_complete: most_complete(&logs.reports).map(|(id, log)| (id, log.end)),
        })
    };
    sessions.comparisons.0.iter().filter_map(waiting).collect()
}

/// Whether a running broker has not reported its log for a partition of an unclean election.
pub fn awaits_reports(
    image: &Image,
    sessions: &Sessions,
    request: &ElectLeaders,
    now_ms: i64,
) -> bool {
    let is_pending = |key: Key| {
        let Some((_, partition)) = leaderless(image, key) else { return false };
        let none = Comparison::new(partition.leader_epoch, now_ms);
        let current =
            sessions.comparisons.0.get(&key).filter(|it| it.partition(image, key).is_some());
        let logs = Logs::new(image, partition, current.unwrap_or(&none));
        can_compare(image, &partition.replicas) && !logs.pending(sessions, now_ms).is_empty()
    };
    match &request.partitions {
        None => image.partitions().any(|(topic, number, _)| is_pending((topic.id, number))),
        Some(topics) => topics.iter().any(|(name, numbers)| {
            image
                .topic(name)
                .is_some_and(|topic| numbers.iter().any(|it| is_pending((topic.id, *it))))
        }),
    }
}

/// Returns the winner of a forced unclean election, if the logs can be compared and one is known.
pub(super) fn forced_winner(image: &Image, sessions: &Sessions, key: Key) -> Option<NodeId> {
    let comparison = sessions.comparisons.0.get(&key)?;
    let (_, partition) = comparison.partition(image, key)?;
    let (winner, _) = most_complete(&Logs::new(image, partition, comparison).reports)?;
    can_compare(image, &partition.replicas).then_some(winner)
}

fn decide(
    image: &Image,
    sessions: &mut Sessions,
    keys: Vec<Key>,
    now_ms: i64,
    settings: &Settings,
) -> Decision<Vec<LogElection>> {
    let (elections, timeout_ms) = (Elections::new(image, settings), timeout_ms(settings));
    let (mut records, mut response) = (Vec::new(), Vec::new());
    for key in keys {
        let Some(mut comparison) = sessions.comparisons.0.remove(&key) else { continue };
        let Some((topic, partition)) = comparison.partition(image, key) else { continue };
        let choice = elections.choice(topic);
        let is_due = choice == Choice::Unclean || !former_candidates(image, partition).is_empty();
        comparison.due_ms = is_due.then(|| comparison.due_ms.unwrap_or(now_ms));
        let logs = Logs::new(image, partition, &comparison);
        let waited_ms = now_ms - comparison.due_ms.unwrap_or(now_ms);
        // A running broker reports within moments, and may have more records than the others.
        let waits_for_running = waited_ms < timeout_ms.min(sessions.timeout_ms())
            && !logs.pending(sessions, now_ms).is_empty();
        // The last leader alone could commit, but its followers usually have the same records.
        let waits_for_followers = choice != Choice::Unclean
            && waited_ms < timeout_ms.min(followers_timeout_ms(settings))
            && elections.min_isr(topic) == 1
            && logs.has_absent_replica();
        let fallback = match can_compare(image, &partition.replicas) {
            false => Fallback::Kafka,
            true if waits_for_running || waits_for_followers => Fallback::Wait,
            true => logs.verdict(choice, waited_ms >= timeout_ms),
        };
        if fallback != Fallback::Wait {
            records.extend(elections.elect(topic, key.1, partition, fallback));
        }
        match fallback {
            Fallback::Compared(leader) | Fallback::Unclean(leader) => response.push(LogElection {
                topic_id: key.0,
                partition: key.1,
                leader,
                end: comparison.reports[&leader].1.end,
                missing: logs.uncompared(),
            }),
            Fallback::Kafka | Fallback::Wait => {
                sessions.comparisons.0.insert(key, comparison);
            }
        }
    }
    Decision { records, atomic: false, response }
}

fn timeout_ms(settings: &Settings) -> i64 {
    let configured = settings.static_config.get(COMPARISON_TIMEOUT);
    configured.and_then(|ms| ms.trim().parse().ok()).unwrap_or(DEFAULT_COMPARISON_TIMEOUT_MS)
}

fn followers_timeout_ms(settings: &Settings) -> i64 {
    let configured = settings.static_config.get(FOLLOWERS_TIMEOUT);
    configured.and_then(|ms| ms.trim().parse().ok()).unwrap_or(0)
}

fn leaderless(image: &Image, (topic_id, number): Key) -> Option<(&Topic, &Partition)> {
    let topic = image.topics.get(&topic_id)?;
    let partition = topic.partitions.get(&number)?;
    partition.leader.is_none().then_some((topic, partition))
}

/// Returns the former candidates whose logs decide the election. An unregistered broker does not
/// return.
fn former_candidates(image: &Image, partition: &Partition) -> Vec<NodeId> {
    if !partition.isr.is_empty() || !partition.elr.is_empty() {
        return Vec::new();
    }
    let may_return =
        |id: &NodeId| partition.replicas.contains(id) && image.brokers.contains_key(id);
    partition.last_known_elr.iter().copied().filter(may_return).collect()
}

impl Comparison {
    fn new(leader_epoch: i32, now_ms: i64) -> Self {
        Self { leader_epoch, first_report_ms: now_ms, due_ms: None, reports: BTreeMap::new() }
    }

    /// Returns the partition, unless it had a leader since the reports, which may have changed the
    /// logs.
    fn partition<'a>(&self, image: &'a Image, key: Key) -> Option<(&'a Topic, &'a Partition)> {
        leaderless(image, key).filter(|(_, partition)| partition.leader_epoch == self.leader_epoch)
    }
}

type Reported<'a> = (NodeId, &'a LogReport);

/// What is known about the logs of a partition.
struct Logs<'a> {
    image: &'a Image,
    partition: &'a Partition,
    /// The former candidates, beginning with the last known leader.
    former: Vec<NodeId>,
    /// The reports of the registered processes that may lead, in the order of the replicas.
    reports: Vec<Reported<'a>>,
}

#[mutable]
impl<'a> Logs<'a> {
    fn new(image: &'a Image, partition: &'a Partition, comparison: &'a Comparison) -> Self {
        let report = |id: &NodeId| {
            let (broker_epoch, log) = comparison.reports.get(id)?;
            // A later process may have lost records.
            let is_same_process = is_registered_process(image, *id, *broker_epoch);
            (is_same_process && may_lead(image, *id, partition.directory(*id)))
                .then_some((*id, log))
        };
        let reports = partition.replicas.iter().filter_map(report).collect();
        Self { image, partition, former: former_candidates(image, partition), reports }
    }

    fn has_report(&self, replica: NodeId) -> bool {
        self.reports.iter().any(|(id, _)| *id == replica)
    }

    /// Whether a replica on a registered broker has no report.
    fn has_absent_replica(&self) -> bool {
        let is_absent = |id: &NodeId| self.image.brokers.contains_key(id) && !self.has_report(*id);
        self.partition.replicas.iter().any(is_absent)
    }

    /// Returns the present or former candidates without a report.
    fn missing(&self) -> Vec<NodeId> {
        let candidates = self.partition.isr.iter().chain(&self.partition.elr).chain(&self.former);
        candidates.copied().filter(|id| !self.has_report(*id)).collect()
    }

    /// Like [`missing`](Self::missing), with the former candidates that are unregistered.
    fn uncompared(&self) -> Vec<NodeId> {
        let is_gone = |id: &NodeId| !self.image.brokers.contains_key(id);
        let gone = self.partition.last_known_elr.iter().copied().filter(is_gone);
        self.missing().into_iter().chain(gone).collect()
    }

    /// Returns the replicas on running brokers without a report.
    fn pending(&self, sessions: &Sessions, now_ms: i64) -> Vec<NodeId> {
        let will_report = |id: NodeId| {
            let directory = self.partition.directory(id);
            let broker = self.image.brokers.get(&id);
            broker
                .is_some_and(|it| !it.in_controlled_shutdown && it.has_online_directory(directory))
                && sessions.is_valid(self.image, id, now_ms)
        };
        let replicas = self.partition.replicas.iter().copied();
        replicas.filter(|id| !self.has_report(*id) && will_report(*id)).collect()
    }

    /// Decides whether a replica is elected now.
    fn verdict(&self, choice: Choice, is_overdue: bool) -> Fallback {
        let has_all = self.former.iter().all(|id| self.has_report(*id));
        let has_last_leader = self.former.first().is_some_and(|id| self.has_report(*id));
        let unclean = |winner: Option<NodeId>| winner.map_or(Fallback::Wait, Fallback::Unclean);
        match self.safest() {
            Some(winner) if has_all => Fallback::Compared(winner),
            _ if choice == Choice::Unclean => unclean(most_complete(&self.reports).map(|it| it.0)),
            // Kafka's rule ends the wait: the last known leader is back.
            winner if is_overdue && has_last_leader => unclean(winner),
            _ => Fallback::Wait,
        }
    }

    /// Returns the most complete former candidate, or a replica that has all its records and more.
    ///
    /// A later epoch does not suffice for other replicas. A leader also commits records of earlier
    /// epochs, and a replica outside the ISR may have others at their offsets (Raft's figure 8).
    fn safest(&self) -> Option<NodeId> {
        let all = self.reports.iter().copied();
        let former: Vec<_> = all.clone().filter(|(id, _)| self.former.contains(id)).collect();
        let (best_id, best) = most_complete(&former)?;
        // An equal log may have records whose deletion was acknowledged without its replica.
        let differs =
            |log: &LogReport| (log.last_epoch(), log.end) != (best.last_epoch(), best.end);
        // A log without records has no epoch to compare. If it is the only former candidate and
        // has lost its last segment, a longer log has what it lacks. But if only retention has
        // emptied it, a longer log has diverged. So the loss must be known, or follow from a record
        // of the last leader's epoch.
        let is_emptied =
            former.len() == 1 && best.last_epoch().is_none() && best.end > Offset::ZERO;
        let has_followed = |log: &LogReport| {
            log.last_epoch().is_some_and(|last| last.0 == log.leader_epoch.0.saturating_sub(1))
        };
        let has_more = |log: &LogReport| {
            log.extends(best) && differs(log)
                || is_emptied
                    && log.end > best.end
                    && (best.has_lost_all_records() || has_followed(log))
        };
        let complete: Vec<_> = all.filter(|(id, log)| *id == best_id || has_more(log)).collect();
        most_complete(&complete).map(|(id, _)| id)
    }
}

#[mutable]
fn is_registered_process(image: &Image, id: NodeId, broker_epoch: i64) -> bool {
    image.brokers.get(&id).is_some_and(|broker| broker.epoch == broker_epoch)
}

/// Returns the log with the latest epoch, and among those the longest. Of equal ones it returns the
/// first, which is the preferred leader.
#[mutable]
fn most_complete<'a>(reports: &[Reported<'a>]) -> Option<Reported<'a>> {
    // Retention leaves a log without records and epochs. All offsets before its end are committed.
    let emptied = reports.iter().filter(|(_, log)| log.last_epoch().is_none());
    let committed = emptied.map(|(_, log)| log.end).max().unwrap_or(Offset::ZERO);
    let long_enough = reports.iter().copied().filter(|(_, log)| log.end >= committed);
    long_enough.rev().max_by_key(|(_, log)| (log.last_epoch(), log.end))
}
