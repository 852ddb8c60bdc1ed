//! The model of transactions.

use kraftig_spec::model::transaction::{Bounds, LivenessProperty, Protocol, Transactions};
use kraftig_spec::transaction::properties::Property;
use serde_json::json;

use super::{Changes, Flags, Guide, Instance, Live, LiveFlags, LiveInstance, Model, names};
use crate::report::Subject;

pub(super) const MODEL: Model = Model {
    name: "transaction",
    about: "Transactions: fencing of producers, and committed transactions (KIP-98, KIP-890)",
    title: "transaction (KIP-98, KIP-890)",
    guide: GUIDE,
    // Without the first property, two producers that write in the same epoch are detected because
    // their batches are confused. Without the second, `any-epoch-ends` is detected by the first.
    // Whether `former-producer-aborts` requires the second is unknown, because that search takes
    // too long.
    early_properties: || names(&[Property::OneWriter, Property::FormerChangesNothing]),
    has_link: true,
    live: Some(Live::of::<LivenessProperty, LiveTransactionFlags>()),
    ..Model::of::<Transactions, TransactionFlags>()
};

/// `transaction.version`.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Version {
    /// The protocol before KIP-890. It has known bugs, which occur with late requests.
    #[value(name = "1")]
    Older = 1,
    /// The protocol of KIP-890: each transaction has its own epoch, and leaders verify it with the
    /// coordinator.
    #[value(name = "2")]
    Current = 2,
}

/// The common flags of `check` and `live`.
#[derive(clap::Args)]
struct ProducersFlags {
    /// `transaction.version`.
    #[arg(long, value_enum, default_value = "2")]
    protocol: Version,
    /// Number of concurrent processes with the same transactional.id.
    #[arg(long, value_name = "N", default_value_t = 2)]
    producers: u8,
    /// Maximum number of requests at a time that may be delayed or duplicated.
    #[arg(long, value_name = "N", default_value_t = 1)]
    late: u8,
    /// Start with a producer id that has only one epoch left.
    #[arg(long)]
    exhausted: bool,
}

#[derive(clap::Args)]
struct TransactionFlags {
    #[command(flatten)]
    common: ProducersFlags,
    /// Number of epochs that producers receive.
    #[arg(long, value_name = "N", default_value_t = 3)]
    epochs: u8,
}

#[derive(clap::Args)]
struct LiveTransactionFlags {
    #[command(flatten)]
    common: ProducersFlags,
    /// Maximum number of faults of all kinds: a producer crashes, a response is lost, a request is
    /// delayed, a timer expires too early, a coordinator fails.
    #[arg(long, value_name = "N", default_value_t = 1)]
    faults: u8,
}

impl ProducersFlags {
    /// Returns the bounds with a limit of epochs or of faults, and their description.
    fn bounds(&self, epochs: u8, faults: Option<u8>) -> (Bounds, Subject) {
        let Self { protocol, producers, late, exhausted: is_exhausted } = *self;
        let (version, is_older) = (protocol as u8, protocol == Version::Older);
        let exhausted = if is_exhausted { ", the first id has one left" } else { "" };
        let batches = if is_older { ", 2 batches of a partition in an epoch" } else { "" };
        let limit = match faults {
            Some(faults) => format!("{faults} faults"),
            None => {
                format!("{epochs} epochs{exhausted}{batches}, any number of coordinators that fail")
            }
        };
        let subject = MODEL.subject(
            &format!("direct, {late} late"),
            format!("transaction.version {version}, {producers} producers at a time, 2 partitions, {limit}"),
            json!({
                "protocol": version, "producers": producers, "epochs": epochs, "late": late, "exhausted": is_exhausted,
                "faults": faults,
            }),
        );
        let protocol = if is_older { Protocol::Older } else { Protocol::Current };
        (Bounds { protocol, producers, epochs, late, is_exhausted, faults }, subject)
    }

    fn to_line(&self) -> String {
        let Self { protocol, producers, late, exhausted } = *self;
        let exhausted = if exhausted { " --exhausted" } else { "" };
        format!("--protocol {} --producers {producers} --late {late}{exhausted}", protocol as u8)
    }
}

impl Flags for TransactionFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let (bounds, subject) = self.common.bounds(self.epochs, None);
        let is_alone = bounds.producers == 1 && bounds.late == 0;
        // With the older protocol, even a single producer sends requests with a replaced epoch.
        let has_former = !is_alone || bounds.protocol == Protocol::Older;
        let subject = subject
            .leave_out_if(is_alone, &["OneWriter"])
            .leave_out_if(!has_former, &["FormerChangesNothing"]);
        changes.instance::<Transactions>(bounds, subject)
    }

    fn to_line(&self) -> String {
        format!("{} --epochs {}", self.common.to_line(), self.epochs)
    }
}

impl LiveFlags for LiveTransactionFlags {
    fn instantiate(&self, changes: &Changes) -> Result<LiveInstance, String> {
        let (bounds, subject) = self.common.bounds(0, Some(self.faults));
        changes.live_instance::<Transactions>(bounds, subject)
    }

    fn to_line(&self) -> String {
        format!("{} --faults {}", self.common.to_line(), self.faults)
    }
}

const GUIDE: Guide = Guide {
    about: "Producers with one transactional id write transactions to two partitions. The coordinator runs the server's own functions; the \
            producers and partitions are modelled. A step is one event: a request and its response, which may be late or lost, a timeout, or a \
            crash of a producer or the coordinator.",
    notation: &[
        ("producer a, producer b", "processes with the transactional id"),
        ("offline", "the producer does not run, or has not received an epoch yet"),
        ("e2, e0 (id 2)", "a producer epoch, with its producer id unless that is 1"),
        (
            "a's current, earlier",
            "the transaction in progress at producer a, and one that only messages or logs still refer to",
        ),
        (
            "written to partitions 0+1",
            "the partitions that have acknowledged the producer's record",
        ),
        ("Ongoing e2, added partition 0", "the transaction's state in the coordinator's log"),
        ("markers due in partition 1", "it has not acknowledged the transaction marker yet"),
        (
            "open transaction",
            "the partition has records of this transaction, and no marker for them",
        ),
        ("delayed", "requests that arrive later"),
    ],
};
