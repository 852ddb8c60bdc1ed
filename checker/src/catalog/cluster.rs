//! The model of brokers with their replicas.

use std::fmt::Write as _;

use kraftig_spec::model::cluster::{Bounds, Cluster, LivenessProperty, Property, Switches};
use kraftig_spec::model::partition::Faults;

use super::{
    BoundFlags, Changes, Flags, Guide, Instance, Live, LiveFlags, LiveInstance, Model, names,
    partition,
};
use crate::report::Subject;

pub(super) const MODEL: Model = Model {
    name: "cluster",
    about: "A whole cluster with one partition: what the models of brokers and partitions assume of each other",
    title: "cluster (the lifecycle of brokers, and the replicas of a partition on them)",
    guide: GUIDE,
    // The models of brokers and partitions show which of these properties are necessary.
    early_properties: || names(&Property::ALL[1..]),
    live: Some(Live::of::<LivenessProperty, ClusterFlags>()),
    ..Model::of::<Cluster, ClusterFlags>()
};

bound_flags! {
    struct ClusterFlags for Bounds {
        /// Number of brokers. Each has a replica of one partition.
        #[arg(long, visible_alias = "nodes", value_name = "N", default_value_t = 2)]
        brokers: u8 => "{} brokers",
        /// Maximum number of records in a log.
        #[arg(long, value_name = "N", default_value_t = 1)]
        length: u8 => ", logs of {}, any number of starts, stops and crashes",
        /// The data that restarts may lose, as in `check partition`.
        #[arg(long, value_name = "FAULTS", default_value = "unclean", value_parser = partition::faults)]
        faults: Faults,
        /// Number of leader epochs; unlimited by default.
        #[arg(long, value_name = "N")]
        epochs: Option<u8>,
    }
    (with: Switches::NONE)
}

impl ClusterFlags {
    fn describe(&self) -> Subject {
        let subject = self.subject(&MODEL, "direct");
        let faults = partition::describe_faults(self.faults, self.epochs);
        Subject { bounds: format!("{}, {faults}", subject.bounds), ..subject }
    }
}

impl Flags for ClusterFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let (is_single, keeps_leader) = (self.brokers == 1, self.epochs == Some(1));
        let subject = self
            .describe()
            .leave_out_if(self.length == 0, partition::PROPERTIES_OF_RECORDS)
            .leave_out_if(is_single, &["StopsWithoutLeading", "QuorumCoversCandidates"])
            .leave_out_if(is_single && self.faults != Faults::Any, &["ReadersKeepTheirPlace"])
            .leave_out_if(is_single || keeps_leader, &["StoppedHasNoFollowers"])
            .leave_out_if(keeps_leader, &["NothingCommittedIsGivenUp"]);
        changes.instance::<Cluster>(self.bounds(), subject)
    }

    fn to_line(&self) -> String {
        let Self { brokers, length, faults, epochs } = *self;
        let mut flags = format!("--brokers {brokers} --length {length}");
        if faults != Faults::Unclean {
            let _ = write!(flags, " --faults {}", faults.name());
        }
        if let Some(epochs) = epochs {
            let _ = write!(flags, " --epochs {epochs}");
        }
        flags
    }
}

impl LiveFlags for ClusterFlags {
    fn instantiate(&self, changes: &Changes) -> Result<LiveInstance, String> {
        changes.live_instance::<Cluster>(self.bounds(), self.describe())
    }

    fn to_line(&self) -> String {
        Flags::to_line(self)
    }
}

const GUIDE: Guide = Guide {
    about: "Brokers register, replicate a partition, and stop. Replicas and controller run the server's own functions, and processes go through \
            the stages of the server's broker; producers, crashes, missing heartbeats and lost responses are modelled. A step is one event.",
    notation: &[
        (
            "offline, fenced, online, stopping",
            "the state of a broker: in its own lane as its process has it, in the controller's as registered",
        ),
        (
            "replica Follower e2 of 1",
            "the role of the broker's replica, and the leader epoch and leader that it knows",
        ),
        ("log [e0 e0 e2]", "the leader epoch of each record"),
        ("hw 1", "high watermark: all records before offset 1 are committed"),
        (
            "leader 1 isr 1+2 elr 3",
            "the partition's leader, its in-sync replicas, and the eligible leader replicas (KIP-966)",
        ),
        ("last leader 1", "the broker that becomes leader if ISR and ELR are empty"),
        (
            "handover of broker 1",
            "the leaderships of broker 1 have moved, and it may stop when the others have replayed that",
        ),
        ("committed", "the records below the high watermark of any leader so far"),
    ],
};
