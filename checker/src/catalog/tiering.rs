//! The model of tiered storage.

use kraftig_spec::model::tiering::{Bounds, LivenessProperty, Switch, Switches, Tiering};
use serde_json::json;

use super::{Changes, Flags, Guide, Instance, Live, LiveFlags, LiveInstance, Model, names};
use crate::arguments::variant;
use crate::report::Subject;

pub(super) const MODEL: Model = Model {
    name: "tiering",
    about: "Replicas whose older segments are in a store, with former leaders and late writes",
    title: "tiered storage (KIP-405)",
    guide: GUIDE,
    switches: || names(&Switch::ALL),
    live: Some(Live::of::<LivenessProperty, TieringFlags>()),
    ..Model::of::<Tiering, TieringFlags>()
};

#[derive(clap::Args)]
struct TieringFlags {
    /// Number of brokers, 2 or 3. Each has a replica.
    #[arg(long, visible_alias = "nodes", value_name = "N", default_value_t = 2)]
    brokers: u8,
    /// Maximum number of records after the first two.
    #[arg(long, value_name = "N", default_value_t = 1)]
    writes: u8,
    /// Maximum number of elections.
    #[arg(long, value_name = "N", default_value_t = 1)]
    elections: u8,
    /// Maximum number of outages, and of failures of uploads.
    #[arg(long, value_name = "N", default_value_t = 1)]
    faults: u8,
    /// Maximum number of uploads.
    #[arg(long, value_name = "N", default_value_t = 2)]
    copies: u8,
    /// Number of records after which the first leader rolls.
    #[arg(long, value_name = "N", default_value_t = 1)]
    segment: u8,
    /// Number of records after which the other brokers roll.
    #[arg(long, value_name = "N", default_value_t = 2)]
    other_segment: u8,
    /// `retention.bytes`, in records.
    #[arg(long, value_name = "N", default_value_t = 2)]
    retained: u8,
    /// The kinds of events, instead of the default ones; `kraftig-check list` shows all.
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = variant::<Switch>)]
    #[arg(default_value = "failures,replacements,former-leaders,late-records,retention")]
    with: Vec<Switch>,
}

impl TieringFlags {
    fn bounds(&self) -> Bounds {
        let Self { brokers, writes, elections, faults, copies, .. } = *self;
        let Self { segment, other_segment, retained, .. } = *self;
        let with = Switches::of(&self.with);
        Bounds {
            brokers,
            writes,
            elections,
            faults,
            copies,
            segment,
            other_segment,
            retained,
            with,
        }
    }

    fn subject(&self) -> Subject {
        let Self { brokers, writes, elections, faults, copies, .. } = *self;
        let Self { segment, other_segment, retained, .. } = *self;
        let with: Vec<_> = self.bounds().with.iter().map(Switch::name).collect();
        let text = format!(
            "{brokers} brokers, {writes} writes, {elections} elections, {faults} faults, {copies} \
             copies, segments of {segment} and {other_segment} records, {retained} retained, \
             with {}",
            with.join(", ")
        );
        let bounds = json!({
            "brokers": brokers, "writes": writes, "elections": elections, "faults": faults,
            "copies": copies, "segment": segment, "other_segment": other_segment,
            "retained": retained, "with": with,
        });
        MODEL.subject("a fetch and its response are one step", text, bounds)
    }

    /// Returns the bounds as flags of `check` and `live`.
    fn line(&self) -> String {
        let Self { brokers, writes, elections, faults, copies, .. } = *self;
        let Bounds { segment, other_segment, retained, with, .. } = self.bounds();
        format!(
            "--brokers {brokers} --writes {writes} --elections {elections} --faults {faults} \
             --copies {copies} --segment {segment} --other-segment {other_segment} \
             --retained {retained} --with {with}"
        )
    }
}

impl Flags for TieringFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let bounds = self.bounds();
        let subject = self
            .subject()
            .leave_out_if(!bounds.has(Switch::Retention), &["RetentionKeepsBytes"])
            .leave_out_if(!bounds.can_bootstrap(), &["BootstrapEqualsReplay"]);
        changes.instance::<Tiering>(bounds, subject)
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

impl LiveFlags for TieringFlags {
    fn instantiate(&self, changes: &Changes) -> Result<LiveInstance, String> {
        changes.live_instance::<Tiering>(self.bounds(), self.subject())
    }

    fn to_line(&self) -> String {
        self.line()
    }
}

const GUIDE: Guide = Guide {
    about: "Leaders copy segments to a store, and each replica deletes its local ones. Nothing \
            fences a former leader. The brokers decide with the server's own functions.",
    notation: &[
        ("e1:r@2", "a local record at offset 2, from leader epoch 1"),
        ("segments", "the base offsets of the local segments"),
        ("reported", "the log start offsets of the followers in a leader's ISR"),
        ("unapplied", "the number of records about remote segments that a catalog lacks"),
        ("1: 0..2 e0+e1", "copy 1, with the offsets 0 and 1 from the leader epochs 0 and 1"),
        ("late-write", "a write of the objects has timed out, and will complete"),
        ("late-finish", "the record that finishes the copy is in flight"),
        ("late-delete", "the record that starts its deletion is in flight"),
    ],
};
