//! The result of a survey. Its JSON is the output of `kraftig status --json`.
//!
//! `None` stands for a value that is unknown. All texts may come from other nodes and clients.

use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::HostPort;
use kraftig_tools_common::client::address;
use kraftig_wire::messages::describe_obstacles_response::ObstructedReplica;
use serde::Serialize;

use super::{Finding, NoResult, TieredStorage};
use crate::common::offset_range::OffsetRange;
use crate::operate::quorum::Trouble;

/// The state of a cluster, as far as one user can see it.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Survey {
    /// The start of the survey, in milliseconds since 1970.
    pub(crate) time_ms: i64,
    /// Whether there are no problems.
    pub(crate) healthy: bool,
    /// `None` if no node responds.
    pub(crate) cluster_id: Option<String>,
    /// Whether all that is known of the brokers is from a controller.
    #[serde(skip)]
    pub(crate) is_of_controllers: bool,
    /// Each cause is followed by its consequences.
    pub(crate) problems: Vec<Finding>,
    /// What deserves attention, but also occurs in a healthy cluster.
    pub(crate) notes: Vec<Finding>,
    /// What the survey could not examine, or only in part.
    pub(crate) unchecked: Vec<Unchecked>,
    pub(crate) quorum: Option<Quorum>,
    /// Sorted by id.
    pub(crate) brokers: Vec<Broker>,
    /// Only kraftig's nodes report them.
    pub(crate) certificates: BTreeSet<Certificate>,
    /// By the id of a broker or controller. Only kraftig's nodes report one.
    pub(crate) releases: BTreeMap<i32, Release>,
    /// The sums of all topics.
    pub(crate) partitions: Option<PartitionCounts>,
    /// The sum of all topics that are not internal.
    pub(crate) records_per_second: Option<f64>,
    /// Sorted by name.
    pub(crate) topics: Vec<Topic>,
    /// The internal topics that clients have needed, and for which there are too few brokers.
    pub(crate) uncreatable_topics: BTreeSet<String>,
    /// Sorted by topic and partition.
    pub(crate) waiting_partitions: Option<Vec<WaitingPartition>>,
    /// Sorted by topic, partition and broker. Only kraftig's brokers report them.
    pub(crate) damaged_replicas: Vec<DamagedReplica>,
    /// Sorted by broker. Only kraftig's brokers with a store or with tiered partitions report it.
    pub(crate) tiered_storage: Vec<TieredStorage>,
    /// Sorted by broker.
    pub(crate) set_aside: Vec<SetAside>,
    /// Sorted by broker.
    pub(crate) lost_records: Vec<LostRecords>,
    /// Sorted by broker.
    pub(crate) dropped_records: Vec<DroppedRecords>,
    pub(crate) reassignments: Option<Vec<Reassignment>>,
    /// The keys of the replication throttles that are set for single brokers.
    #[serde(skip)]
    pub(crate) throttles: BTreeMap<i32, Vec<String>>,
    /// Sorted by id.
    pub(crate) groups: Vec<Group>,
    pub(crate) hanging_transactions: Option<Vec<HangingTransaction>>,
}

impl Survey {
    /// Returns the number of problems that do not follow from others.
    pub(crate) fn causes(&self) -> usize {
        self.problems.iter().filter(|problem| !problem.consequence).count()
    }

    /// Whether there is an active controller, as far as this user can see.
    pub(super) fn has_controller(&self) -> bool {
        self.quorum.as_ref().is_none_or(|quorum| quorum.leader_id.is_some())
    }

    pub(super) fn topic(&self, name: &str) -> Option<&Topic> {
        self.topics.get(self.topics.binary_search_by(|it| (*it.name).cmp(name)).ok()?)
    }

    pub(super) fn partition(&self, topic: &str, index: i32) -> Option<&Partition> {
        let partitions = &self.topic(topic)?.partitions;
        partitions.get(partitions.binary_search_by_key(&index, |it| it.index).ok()?)
    }
}

/// The certificate of a listener, or its CA if that expires first. They are ordered by their ends.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Certificate {
    pub(crate) not_after_ms: i64,
    pub(crate) not_before_ms: i64,
    pub(crate) node: i32,
    pub(crate) listener: String,
    pub(crate) subject: String,
}

/// A part of the cluster that was not examined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Unchecked {
    /// `quorum`, `partitions`, `reassignments`, `disks`, `groups` or `transactions`.
    pub(crate) subject: &'static str,
    /// Such as `not permitted for this user`.
    pub(crate) reason: String,
}

/// The metadata quorum.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Quorum {
    /// `None` if there is no leader with a majority.
    pub(crate) leader_id: Option<i32>,
    pub(crate) leader_epoch: Option<i32>,
    pub(crate) high_watermark: Option<i64>,
    /// Sorted by id. Without a leader, they may be unknown.
    pub(crate) voters: Vec<Voter>,
    /// Sorted by id. Only a leader shows them.
    pub(crate) stalled_brokers: Vec<StalledBroker>,
    /// The brokers that report to the leader that their metadata log has no disk space.
    pub(crate) full_brokers: Vec<i32>,
    /// The brokers that report to the leader that they are stuck. Sorted by id.
    pub(crate) stuck_brokers: Vec<StuckBroker>,
}

/// A broker that sends heartbeats, but cannot do its work.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StuckBroker {
    pub(crate) id: i32,
    pub(crate) waits_for: Awaited,
    /// The log directories whose disks it waits for.
    pub(crate) paths: Vec<String>,
    /// Why the controller does not fence it. `None` if it has.
    pub(crate) kept_because: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Awaited {
    Disks,
    Metadata,
    Followers,
}

/// A broker that serves clients, but whose metadata has stopped advancing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StalledBroker {
    pub(crate) id: i32,
    /// The time since it had the leader's whole log. `None` if it never had that of this leader.
    pub(crate) behind_ms: Option<i64>,
}

/// A controller that votes.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Voter {
    /// `None` if only its address is known.
    pub(crate) id: Option<i32>,
    pub(crate) address: Option<String>,
    pub(crate) state: VoterState,
    /// Number of metadata records that it lacks.
    pub(crate) lag: Option<i64>,
    /// `None` also if the voter cannot be queried.
    pub(crate) trouble: Option<Trouble>,
    /// Whether it reports that its metadata log has no disk space.
    pub(crate) disk_full: bool,
    /// Whether its node fetches from the leader with another directory, as an observer.
    #[serde(skip)]
    pub(crate) has_new_directory: bool,
    /// The result of a request to it, if there was one.
    #[serde(skip)]
    pub(crate) probe: Option<Result<(), NoResult>>,
}

impl Voter {
    pub(super) fn host_port(&self) -> Option<HostPort> {
        address(self.address.as_deref()?).ok()
    }

    /// Returns its id, or else its address.
    pub(crate) fn name(&self) -> String {
        self.id.map(|id| id.to_string()).or_else(|| self.address.clone()).unwrap_or_default()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum VoterState {
    Leader,
    Follower,
    /// It does not fetch from the leader.
    NotFetching,
    /// It responds, but the quorum has no leader.
    #[default]
    Running,
    /// The quorum has no leader, and this voter cannot be reached.
    Unreachable,
}

/// A registered broker.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Broker {
    pub(crate) id: i32,
    /// `None` if the broker is only known as a replica. Before Kafka 4.0, that is every fenced one.
    pub(crate) address: Option<String>,
    pub(crate) rack: Option<String>,
    pub(crate) state: BrokerState,
    /// Whether the metadata shows it as fenced. Without a quorum, a broker that is down is not.
    pub(crate) fenced: bool,
    /// Why it does not respond.
    pub(crate) error: Option<String>,
    /// Number of partitions that it leads according to the metadata.
    pub(crate) leaders: usize,
    pub(crate) replicas: usize,
    /// Empty if they are unknown.
    pub(crate) disks: Vec<Disk>,
    /// `None` also for a broker of Kafka.
    pub(crate) integrity: Option<Integrity>,
    /// The brokers that should fetch from it, and do not. `None` also for a broker of Kafka.
    pub(crate) silent_followers: Option<Vec<i32>>,
    /// Its limit of open files, if that has recently kept it from opening a segment.
    #[serde(skip)]
    pub(super) exhausted_file_limit: Option<i64>,
    /// Whether it cannot tell which of its disks have stalled, like a broker of Kafka.
    #[serde(skip)]
    pub(super) hides_stalls: bool,
    /// By topic and partition.
    #[serde(skip)]
    pub(super) obstacles: BTreeMap<String, BTreeMap<i32, ObstructedReplica>>,
    /// The source of `error`.
    #[serde(skip)]
    pub(super) failure: Option<NoResult>,
}

impl Broker {
    pub(super) fn obstacle(&self, topic: &str, index: i32) -> Option<&ObstructedReplica> {
        self.obstacles.get(topic)?.get(&index)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum BrokerState {
    /// It responds, and is not fenced.
    #[default]
    Online,
    /// It responds, but is fenced.
    Fenced,
    /// It refuses connections, or has no address.
    Down,
    /// It does not respond in time.
    Silent,
    /// Its address is of no use to this client.
    Unreachable,
}

/// A log directory.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Disk {
    pub(crate) path: String,
    pub(crate) failed: bool,
    pub(crate) stalled: bool,
    /// Whether the broker reports a lack of space, which may be that of a quota.
    #[serde(skip)]
    pub(crate) refuses_appends: bool,
    /// The size of its file system.
    pub(crate) total_bytes: Option<i64>,
    pub(crate) free_bytes: Option<i64>,
    #[serde(skip)]
    pub(crate) is_cordoned: bool,
}

/// What a broker has found in the files of its replicas.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Integrity {
    pub(crate) damaged_replicas: i32,
    /// Number of repairs since its start.
    pub(crate) repairs: i64,
    pub(crate) set_aside_bytes: i64,
    /// The greatest time since one of its log directories was scrubbed. `None` if one never was.
    pub(crate) scrub_age_ms: Option<i64>,
    /// The progress of a scrub that an operator has requested, while it runs.
    pub(crate) scrub_percent: Option<i64>,
}

/// A replica whose files lack records.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DamagedReplica {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) broker: i32,
    pub(crate) holes: Vec<OffsetRange>,
    /// The committed offsets that it has lost from the end of its log.
    pub(crate) lost_end: Option<OffsetRange>,
    /// Whether it does not lead, even if it is elected.
    pub(crate) withheld: bool,
    /// Whether no other replica has provided the records of a hole.
    pub(crate) lacks_donor: bool,
}

/// Records that a replica has cut or given up, and still has in other files.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct SetAside {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) broker: i32,
    pub(crate) bytes: i64,
}

/// Records that a replica has given up since the start of its broker.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct LostRecords {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) broker: i32,
    #[serde(flatten)]
    pub(crate) offsets: OffsetRange,
}

/// The last records of a partition, which a leader has lacked since the start of a broker.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DroppedRecords {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) broker: i32,
    pub(crate) start_offset: i64,
    /// `None` if the broker is that leader. Otherwise it has cut these committed records.
    pub(crate) end_offset: Option<i64>,
}

/// Numbers of partitions. Apart from the total, each one counts only for its state.
#[derive(Clone, Copy, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PartitionCounts {
    pub(crate) total: usize,
    pub(crate) offline: usize,
    pub(crate) under_min_isr: usize,
    pub(crate) unwritable: usize,
    pub(crate) unreadable: usize,
    pub(crate) under_replicated: usize,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) internal: bool,
    /// The growth of its end offsets since the previous survey.
    pub(crate) records_per_second: Option<f64>,
    /// Sorted by index.
    pub(crate) partitions: Vec<Partition>,
}

#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Partition {
    pub(crate) index: i32,
    pub(crate) state: PartitionState,
    /// Whether a write with `acks=all` succeeds.
    pub(crate) writable: bool,
    /// Whether a consumer gets from its start to its high watermark.
    pub(crate) readable: bool,
    /// Whether its leader keeps responding with an error.
    #[serde(skip)]
    pub(crate) is_refused: bool,
    /// The leader, the replicas and the ISR are those of the metadata, which may be outdated.
    pub(crate) leader: Option<i32>,
    pub(crate) replicas: Vec<i32>,
    pub(crate) isr: Vec<i32>,
    /// The high watermark.
    pub(crate) end_offset: Option<i64>,
}

impl Partition {
    pub(super) fn works(&self) -> bool {
        self.writable && self.readable
    }
}

/// The state of a partition: the last of these that applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum PartitionState {
    #[default]
    Healthy,
    /// A replica is not in sync, other than one that a reassignment adds.
    UnderReplicated,
    /// Its leader cannot provide some records.
    Unreadable,
    /// A member of the ISR does not fetch, or cannot append.
    Unwritable,
    /// Fewer replicas than `min.insync.replicas` are in sync.
    UnderMinIsr,
    /// It has no leader that serves it.
    Offline,
}

/// A partition without a leader, for which the controller has received reports of logs.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct WaitingPartition {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    /// The brokers that may have all committed records, and have not reported or are offline.
    pub(crate) missing: Vec<i32>,
    /// The running brokers whose reports have not arrived yet.
    pub(crate) pending: Vec<i32>,
    pub(crate) waited_ms: i64,
    /// The time until only the last leader has to be online. `None` if the wait has no limit.
    pub(crate) remaining_ms: Option<i64>,
    /// `None` if no broker with a reported log is online.
    pub(crate) most_complete: Option<MostCompleteLog>,
}

/// The replica that an unclean election would elect.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MostCompleteLog {
    pub(crate) broker: i32,
    pub(crate) end_offset: i64,
}

/// A partition that is moving to other brokers.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Reassignment {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) adding: Vec<i32>,
    pub(crate) removing: Vec<i32>,
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Group {
    pub(crate) id: String,
    /// `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    pub(crate) kind: String,
    /// Kafka's name, such as `Stable` or `Empty`.
    pub(crate) state: String,
    /// The id of the broker.
    pub(crate) coordinator: i32,
    pub(crate) members: Option<usize>,
    /// The sum of its partitions. `None` if the lag of one of them is unknown.
    pub(crate) lag: Option<i64>,
    /// Whether it is known to have no offset. It then has no lag either.
    #[serde(skip)]
    pub(crate) has_no_offsets: bool,
    /// The number of partitions of its topics that have records, but no offset, and so no lag.
    pub(crate) partitions_without_offset: usize,
    /// Whether it has members, but has not read records that have been waiting for too long.
    pub(crate) behind: bool,
    /// Whether it is behind, and is known not to advance.
    pub(crate) stuck: bool,
    /// The growth of its committed offsets in the previous surveys.
    pub(crate) records_per_second: Option<f64>,
    /// Sorted by topic and partition.
    pub(crate) offsets: Vec<GroupOffset>,
}

impl Group {
    pub(crate) fn is_share(&self) -> bool {
        self.kind == "share"
    }
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct GroupOffset {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    /// For a share group, the start offset.
    pub(crate) committed: i64,
    pub(crate) lag: Option<i64>,
    /// Whether `committed` is before the start of the log, or after its end.
    pub(crate) outside_log: bool,
    /// The number of offsets from `committed` to the start of the log. They are part of the lag.
    pub(crate) missed: i64,
}

/// An open transaction that no coordinator will end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct HangingTransaction {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) producer_id: i64,
    pub(crate) start_offset: i64,
    /// The timestamp of its last record.
    pub(crate) last_timestamp_ms: i64,
}

/// The program that a node runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Release {
    pub(crate) version: String,
    pub(crate) commit: Option<String>,
}
