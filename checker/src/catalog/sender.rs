//! The model of a producer's retries.

use kraftig_spec::model::sender::{Bounds, Senders};

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model};

pub(super) const MODEL: Model = Model {
    name: "sender",
    about: "The retries of a producer: sequence numbers, epochs and split batches (KIP-98, KIP-360)",
    title: "sender (KIP-98, KIP-360)",
    guide: GUIDE,
    ..Model::of::<Senders, SenderFlags>()
};

const NETWORK: &str = "requests and responses in any order; failed, lost and late ones are faults";

bound_flags! {
    struct SenderFlags for Bounds {
        /// Number of records, in batches of one or two.
        #[arg(long, value_name = "N", default_value_t = 4)]
        records: u8 => "{} records",
        /// Number of faults: failed, lost and late requests, expired batches, changes of the
        /// leader's log or limit.
        #[arg(long, value_name = "N", default_value_t = 3)]
        faults: u8 => ", {} faults",
        /// The producer's `retries`.
        #[arg(long, value_name = "N", default_value_t = 1)]
        retries: u8 => ", retries={}",
        /// The records belong to one transaction, so the producer cannot start a new epoch.
        #[arg(long = "transactional")]
        is_transactional: bool,
    }
}

impl Flags for SenderFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let kind = if self.is_transactional { "a transactional" } else { "an idempotent" };
        let mut subject =
            self.subject(&MODEL, NETWORK).leave_out_if(self.records == 1, &["WrittenInOrder"]);
        subject.bounds = format!("{kind} producer, one partition, {}", subject.bounds);
        changes.instance::<Senders>(self.bounds(), subject)
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "A producer sends batches to the leader of one partition. The producer runs the functions of kraftig's client, and the leader \
            those of the server. A step is a new batch, a request, a response or a fault.",
    notation: &[
        ("a, b, c", "the records, in the order in which the application adds them"),
        (
            "bc (e1 sequence 2)",
            "a batch with the records b and c, its producer epoch and its sequence number",
        ),
        ("log [e0:a e1:bc]", "the batches, each after its producer epoch"),
        (
            "expects e0 sequence 1",
            "the next batch that the leader accepts; a new epoch starts at 0",
        ),
        ("sequence broken", "a batch was given up, so the producer needs a new epoch"),
        ("sequence in doubt", "the same, and a late request may still close the gap"),
    ],
};
