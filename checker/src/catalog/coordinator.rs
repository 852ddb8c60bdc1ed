//! The model of a coordinator or the active controller over a replicated log.

use kraftig_spec::model::coordinator::{Bounds, Coordinators};

use super::{BoundFlags, Changes, Flags, Guide, Instance, Model};

pub(super) const MODEL: Model = Model {
    name: "coordinator",
    about: "A coordinator or the active controller: load, append, commit, respond, resign",
    title: "coordinator (load, append, commit, respond, resign)",
    guide: GUIDE,
    early_properties: || vec!["AcknowledgedSurvives", "StateIsRebuildOfLog", "CommittedAtOnce"],
    ..Model::of::<Coordinators, CoordinatorFlags>()
};

const NETWORK: &str =
    "an abstract log; elections, appends and commits are noticed at any later time";

bound_flags! {
    struct CoordinatorFlags for Bounds {
        /// Number of nodes.
        #[arg(long, value_name = "N", default_value_t = 2)]
        nodes: u8 => "{} nodes",
        /// Number of elections, including the first.
        #[arg(long, value_name = "N", default_value_t = 3)]
        epochs: u8 => ", {} epochs",
        /// Number of requests.
        #[arg(long, value_name = "N", default_value_t = 2)]
        requests: u8 => ", {} requests",
        /// Number of faults: restarts, failed appends, and periods without enough replicas.
        #[arg(long, value_name = "N", default_value_t = 1)]
        faults: u8 => ", {} faults",
    }
}

impl Flags for CoordinatorFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let subject =
            self.subject(&MODEL, NETWORK).leave_out_if(self.epochs == 1, &["AcknowledgedSurvives"]);
        changes.instance::<Coordinators>(self.bounds(), subject)
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "The leader of a replicated log runs a state machine, with the functions of kraftig's coordinators and of its controller. A step \
            is an election, a decision, an append, a commit, the moment in which a node notices one of them, or a fault.",
    notation: &[
        ("[write1 mark2]", "the records of the first request, a write, and of the second, a mark"),
        (
            "write, create",
            "requests that store a value, like an offset commit; a create only if there is none",
        ),
        ("mark", "a request to end a transaction, whose marker goes to the partitions"),
        ("in memory write1", "the records in the state machine, which may be uncommitted"),
        ("marker based on write1 mark2", "an output that was decided on these records"),
        ("acknowledged write1", "a response or a marker based on this record was sent"),
        ("holds back", "the outputs that wait for a commit"),
        ("read-only", "the log lacks replicas, so only requests without records are decided"),
    ],
};
