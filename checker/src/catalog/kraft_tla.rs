//! The model that validates the engine: it has the semantics of a public TLA+ specification, and
//! TLC counts the same states.

use kraftig_spec::model::kraft_tla::{Bounds, KraftTla};
use serde_json::json;

use super::{Changes, Flags, Guide, Instance, Model};

pub(super) const MODEL: Model = Model {
    name: "kraft-tla",
    about: "The public TLA+ specification KRaft.tla. The comparison with the numbers of TLC validates the engine",
    title: "kraft-tla (the public TLA+ specification KRaft.tla)",
    guide: GUIDE,
    ..Model::with_flags_of::<KraftTlaFlags>()
};

/// The bounds of the public specification, named like its constants.
#[derive(clap::Args)]
struct KraftTlaFlags {
    /// Number of servers.
    #[arg(long, visible_alias = "nodes", value_name = "N", default_value_t = 3)]
    servers: u8,
    /// Number of values that clients propose, each once.
    #[arg(long, value_name = "N", default_value_t = 1)]
    values: u8,
    /// Maximum number of elections on all servers.
    #[arg(long, value_name = "N", default_value_t = 1)]
    elections: u8,
    /// Maximum number of restarts of all servers.
    #[arg(long, value_name = "N", default_value_t = 0)]
    restarts: u8,
    /// Treat states that differ only in the names of servers as equal.
    #[arg(long)]
    symmetry: bool,
    /// Check `NoIllegalState`, too: with a restart, the specification violates it, but Kafka does
    /// not.
    #[arg(long)]
    check_illegal_state: bool,
}

impl Flags for KraftTlaFlags {
    fn instantiate(&self, _: &Changes) -> Result<Instance, String> {
        let Self { servers, values, elections, restarts, symmetry, check_illegal_state } = *self;
        let names = if symmetry { ", names of servers make no difference" } else { "" };
        let subject = MODEL.subject(
            "bag",
            format!("{servers} servers, {values} values, {elections} elections, {restarts} restarts{names}"),
            json!({ "servers": servers, "values": values, "elections": elections, "restarts": restarts, "symmetry": symmetry }),
        );
        // A single server has no other log or leader to compare, and acknowledges no value.
        let replicates = elections > 0 && servers > 1;
        let subject = subject
            .leave_out_if(
                !replicates || values == 0,
                &["NoLogDivergence", "LeaderHasAllAckedValues"],
            )
            .leave_out_if(!replicates, &["NeverTwoLeadersInSameEpoch"])
            .leave_out_if(!check_illegal_state, &["NoIllegalState"]);
        let bounds = Bounds { servers, values, elections, restarts };
        let model = KraftTla::new(bounds, symmetry, check_illegal_state);
        Ok(Instance { subject, model: Box::new(model.map_err(|error| error.to_string())?) })
    }
}

const GUIDE: Guide = Guide {
    about: "Servers elect a leader and replicate its log, as in the public TLA+ specification KRaft.tla. This model shares no code with the \
            server. A step is one action of the specification: a message is sent or handled, or a server restarts.",
    notation: &[
        ("Follower e2 of 3", "role, epoch, and the leader that the server knows"),
        (
            "Illegal e0",
            "the specification's mark for a server that has no transition for a message",
        ),
        ("log", "the entries, each with its epoch"),
        ("fetches from 1", "the server waits for a response of server 1"),
        ("followers 1 at 2", "the followers' log end offsets that a leader knows: 2 for server 1"),
        ("v1", "a value of a client, and whether it is acknowledged"),
    ],
};
