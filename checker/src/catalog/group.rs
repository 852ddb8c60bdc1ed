//! The model of consumer groups.

use kraftig_spec::group::mutant::Mutant;
use kraftig_spec::model::group::{Bounds, LivenessProperty, Members, Protocol};
use serde_json::{Value, json};

use super::{Changes, Flags, Guide, Instance, Live, LiveFlags, LiveInstance, Model};
use crate::known_bugs::Bug;
use crate::report::Subject;

pub(super) const MODEL: Model = Model {
    name: "group",
    about: "Consumer groups: generations (classic), epochs (KIP-848), static members (KIP-345), offsets",
    title: "group (consumer groups: KIP-345, KIP-394, KIP-429, KIP-848)",
    guide: GUIDE,
    known_bugs: || Bug::searched_in::<Mutant>("group"),
    bounds_heading: "m p g l",
    has_stable_encoding: false,
    live: Some(Live {
        ignored_with_mutants: &["protocol", "is_static"],
        never_pending: &["RebalancesEnd"],
        ..Live::of::<LivenessProperty, LiveGroupFlags>()
    }),
    ..Model::of::<Members, GroupFlags>()
};

/// The protocol of a group's members.
#[derive(Clone, Copy, clap::ValueEnum)]
enum ProtocolName {
    /// Classic protocol: all partitions are revoked before a rebalance.
    Eager,
    /// Classic protocol: only partitions that move to other members are revoked (KIP-429).
    Cooperative,
    /// The consumer protocol (KIP-848).
    Consumer,
}

/// The common flags of `check` and `live`.
#[derive(clap::Args)]
struct MembersFlags {
    /// Protocol of the members.
    #[arg(long, value_enum, default_value = "cooperative")]
    protocol: ProtocolName,
    /// Each member has a group.instance.id (KIP-345).
    #[arg(long = "static")]
    is_static: bool,
    /// Number of members, which join and leave.
    #[arg(long, value_name = "N", default_value_t = 2)]
    members: u8,
    /// Number of partitions of the topic that they read.
    #[arg(long, value_name = "N", default_value_t = 2)]
    partitions: u8,
    /// Maximum number of ids of one member that the coordinator knows at a time; 1 by default, 2
    /// with --static.
    #[arg(long, value_name = "N")]
    ids: Option<u8>,
    /// Maximum number of requests at a time that may be delayed or duplicated.
    #[arg(long, value_name = "N", default_value_t = 0)]
    late: u8,
}

#[derive(clap::Args)]
struct GroupFlags {
    #[command(flatten)]
    common: MembersFlags,
    /// The last generation, or group epoch.
    #[arg(long, value_name = "N", default_value_t = 2)]
    generations: u8,
    /// How often the coordinator may fail: at any time, or never.
    #[arg(long, value_name = "any|0", default_value = "any", value_parser = crashes, action = clap::ArgAction::Set)]
    crashes: bool,
}

#[derive(clap::Args)]
struct LiveGroupFlags {
    #[command(flatten)]
    common: MembersFlags,
    /// Maximum number of faults of all kinds: a member crashes, leaves or times out, a response is
    /// lost, a request is delayed, a timer expires too early, a coordinator fails.
    #[arg(long, value_name = "N", default_value_t = 1)]
    faults: u8,
}

fn crashes(text: &str) -> Result<bool, String> {
    match text {
        "any" => Ok(true),
        "0" => Ok(false),
        _ => Err(format!("'{text}' is neither 'any' nor 0")),
    }
}

impl MembersFlags {
    /// Returns the protocol and its name.
    fn protocol(&self) -> (Protocol, &'static str) {
        match self.protocol {
            ProtocolName::Eager => (Protocol::Eager, "eager"),
            ProtocolName::Cooperative => (Protocol::Cooperative, "cooperative"),
            ProtocolName::Consumer => (Protocol::Consumer, "consumer"),
        }
    }

    fn bounds(&self, generations: u8, fails: bool) -> Bounds {
        let Self { is_static, members, partitions, ids, late, .. } = *self;
        let (speaks, ids) = (self.protocol().0, ids.unwrap_or(if is_static { 2 } else { 1 }));
        Bounds {
            speaks,
            is_static,
            members,
            partitions,
            generations,
            late,
            ids,
            fails,
            faults: None,
        }
    }

    fn subject(&self, bounds: Bounds) -> Subject {
        let Bounds {
            is_static, members, partitions, generations, late, ids, fails, faults, ..
        } = bounds;
        let protocol = self.protocol().1;
        let kind = if is_static { "static members" } else { "members" };
        let (crashes, crashes_json) =
            if fails { ("any number of", json!("any")) } else { ("no", json!(0)) };
        let limit = match faults {
            Some(faults) => format!("{faults} faults"),
            None => format!("{generations} generations, {crashes} coordinators that fail"),
        };
        MODEL.subject(
            &format!("direct, {late} late"),
            format!("{members} {kind} ({protocol}) of {ids} ids each, {partitions} partitions, {limit}"),
            json!({
                "protocol": protocol, "static": is_static, "members": members, "partitions": partitions,
                "generations": generations, "late": late, "ids": ids, "crashes": crashes_json, "faults": faults,
            }),
        )
    }

    /// Returns the name of the protocol, followed by `suffix` if the members are static.
    fn kind(&self, suffix: &str) -> String {
        format!("{}{}", self.protocol().1, if self.is_static { suffix } else { "" })
    }

    fn to_line(&self) -> String {
        format!("--protocol {} --members {}", self.kind(" --static"), self.members)
    }
}

impl Flags for GroupFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let bounds = self.common.bounds(self.generations, self.crashes);
        // In a consumer group, each member that joins or leaves starts an epoch.
        let has_one_epoch = bounds.speaks == Protocol::Consumer && bounds.generations <= 1;
        let misses_no_epoch = bounds.members == 1 && bounds.ids == 1 && bounds.late == 0;
        let subject = self
            .common
            .subject(bounds)
            .leave_out_if(bounds.speaks != Protocol::Consumer, &["NoZombieCommit", "NoFalseFence"])
            .leave_out_if(has_one_epoch || misses_no_epoch, &["NoZombieCommit"])
            .leave_out_if(has_one_epoch, &["PastChangesNothing"])
            .leave_out_if(has_one_epoch || bounds.members == 1, &["OneOwner", "GivenUpFirst"]);
        changes.instance::<Members>(bounds, subject)
    }

    fn to_line(&self) -> String {
        let MembersFlags { partitions, late, .. } = self.common;
        let (common, generations) = (self.common.to_line(), self.generations);
        format!("{common} --partitions {partitions} --generations {generations} --late {late}")
    }

    fn to_cell(&self) -> String {
        let MembersFlags { members, partitions, late, .. } = self.common;
        format!(
            "{members} {partitions} {} {late} {}",
            self.generations,
            self.common.kind(" static")
        )
    }
}

impl LiveFlags for LiveGroupFlags {
    fn instantiate(&self, changes: &Changes) -> Result<LiveInstance, String> {
        let bounds = self.common.bounds(0, true).with_faults(self.faults);
        changes.live_instance::<Members>(bounds, self.common.subject(bounds))
    }

    fn to_line(&self) -> String {
        self.common.to_line()
    }

    fn columns(&self) -> Vec<(&'static str, usize, Value)> {
        let members = format!("{} {}", self.common.members, self.common.kind(", static"));
        vec![("members", 19, json!(members))]
    }
}

const GUIDE: Guide = Guide {
    about: "Members of a consumer group share the partitions of a topic. The coordinator runs the server's own functions; its log and the \
            members are modelled. A step is one event: a request and its responses, which may be late or lost, a timeout, or a crash of a \
            member or the coordinator.",
    notation: &[
        ("offline", "the member does not run, or has not sent a request yet"),
        ("id b1", "an id of member b"),
        ("e2", "generation, or epoch"),
        ("reads p0+p1", "the partitions that a member reads"),
        ("assigned p1", "its assignment, if it reads other partitions"),
        (
            "members a1 has p0",
            "the members of the group, and the partitions that are assigned to each",
        ),
        ("offsets p0 at 2", "the committed offset of partition 0 is 2"),
        ("coordinator's log", "the state that the next coordinator would load from the log"),
        ("delayed", "requests that arrive later"),
    ],
};
