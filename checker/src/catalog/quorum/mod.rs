//! The model of the quorum.

pub(super) mod accidents;
mod bounds;
mod crosscheck;
mod live;

use kraftig_spec::model::proof;
use kraftig_spec::model::quorum::{Bounds, Network, QuorumModel, Snapshots, Witness};
use kraftig_spec::quorum::mutant::Mutant;
use kraftig_spec::quorum::properties::Property;

use super::{Changes, Flags, Guide, Instance, Model, Preset, names, values, variant};
use crate::known_bugs::Bug;
use crate::report::Subject;
use bounds::BoundsFlags;

pub(super) const MODEL: Model = Model {
    name: "quorum",
    about: "Elections and replication of the metadata log (KIP-595), snapshots (KIP-630), voters that change (KIP-853)",
    title: "quorum (KIP-595, KIP-630, KIP-853)",
    guide: GUIDE,
    properties: || names(&Property::ALL),
    known_bugs: || Bug::searched_in::<Mutant>("quorum"),
    bounds_heading: "n e v   c",
    has_link: true,
    live: Some(live::LIVE),
    crosscheck: Some(crosscheck::run),
    presets: PRESETS,
    ..Model::with_flags_of::<QuorumFlags>()
};

const PRESETS: &[Preset] = &[
    Preset {
        nodes: 4,
        flags: "--epochs 1 --values 1",
        further: "--epochs 2 --values 0 --assume-pre-votes",
    },
    Preset {
        nodes: 5,
        flags: "--epochs 1 --values 1 --assume-pre-votes",
        further: "--epochs 2 --values 0 --assume-pre-votes",
    },
    Preset {
        nodes: 6,
        flags: "--epochs 1 --values 1 --assume-pre-votes",
        further: "--epochs 3 --values 2 --swarm 0..10000 --depth 400",
    },
    Preset {
        nodes: 7,
        flags: "--epochs 2 --values 1 --swarm 0..2000 --depth 400",
        further: "--epochs 3 --values 1 --swarm 0..20000 --depth 400",
    },
];

#[derive(clap::Args)]
struct QuorumFlags {
    #[command(flatten)]
    bounds: BoundsFlags,
    /// Maximum number of messages that the network holds back at a time. These can be late,
    /// doubled or parked, and outlive crashes. Any other request is one step with its response.
    #[arg(long, value_name = "N", default_value_t = 0, conflicts_with = "network")]
    in_flight: u8,
    /// Other names for that bound: rpc is 0; slots, late-slots, set, whole-set and bag are 1.
    #[arg(long, value_name = "FORM", value_parser = variant::<Network>, default_value = "rpc")]
    network: Network,
    /// With --mutant, end at the first step that breaks a rule of the proof (`StepsAreProved`), or
    /// has an impossible message. Without mutants, both are always checked.
    #[arg(long)]
    rules: bool,
}

impl QuorumFlags {
    fn in_flight(&self) -> u8 {
        self.in_flight.max(self.network.in_flight())
    }

    /// Appends the bound of the network to a text, unless it is 0.
    fn with_in_flight(&self, text: String, name: &str) -> String {
        match self.in_flight() {
            0 => text,
            messages => format!("{text}{name} {messages}"),
        }
    }
}

impl Flags for QuorumFlags {
    fn instantiate(&self, changes: &Changes) -> Result<Instance, String> {
        let bounds = self.bounds.into();
        let model = model(bounds, self.in_flight(), changes)?;
        let model = if self.rules { model.with_rules() } else { model };
        let model = values(&changes.without).into_iter().fold(model, QuorumModel::without);
        let network = if self.in_flight > 0 { model.network() } else { self.network };
        let left_out = Property::ALL.into_iter().filter(|property| {
            !model.is_enabled(*property) || !applies(*property, bounds, network)
        });
        let rules = (!changes.mutants.is_empty() && !self.rules).then_some(proof::NAME);
        let sentence = self.with_in_flight(bounds::sentence(bounds), "; late messages at a time:");
        let mut json = bounds::json(bounds);
        if network != Network::Rpc {
            json["inFlight"] = self.in_flight().into();
        }
        let subject = Subject {
            mutants: model.mutants().iter().map(Mutant::name).collect(),
            left_out: left_out.map(Property::name).chain(rules).collect(),
            ..MODEL.subject(network.name(), sentence, json)
        };
        Ok(Instance { subject, model: Box::new(model) })
    }

    fn to_line(&self) -> String {
        let rules = if self.rules { " --rules" } else { "" };
        self.with_in_flight(bounds::line(self.bounds.into()), " --in-flight") + rules
    }

    fn to_cell(&self) -> String {
        self.with_in_flight(bounds::cell(self.bounds.into()), " in flight")
    }
}

/// Returns whether the events that a property concerns can occur within the bounds.
fn applies(property: Property, bounds: Bounds, network: Network) -> bool {
    let first = bounds.voters.map_or(bounds.nodes, |(first, _)| first);
    let changes = bounds.voters.map_or_default(|(_, changes)| changes);
    match property {
        Property::SnapshotEqualsPrefix | Property::SnapshotCoversLogStart => {
            bounds.snapshots != Snapshots::None && bounds.epochs >= 1
        }
        Property::RecoveryKeepsCommitted => Witness::Recovered.required(bounds, network),
        Property::VotersAreOfLog => bounds.voters.is_some(),
        Property::VotersChangeByOne => bounds.nodes > 1 && changes.adds.max(changes.removes) > 0,
        // These need a directory that is no voter.
        Property::CandidateIsVoter | Property::VotesAreOfVoters => {
            first < bounds.nodes || changes.removes.max(changes.wipes) > 0 || changes.recovers
        }
        Property::NoTruncationBelowHighWatermark => {
            Witness::DivergentSuffixTruncated.required(bounds, network)
        }
        // These need messages.
        Property::EpochNotInvented | Property::LeaderAppendOnly | Property::NoImpossibleMessage => {
            bounds.nodes > 1
        }
        _ => true,
    }
}

fn model(bounds: Bounds, in_flight: u8, changes: &Changes) -> Result<QuorumModel, String> {
    let model = QuorumModel::new(bounds).and_then(|model| model.with_in_flight(in_flight));
    let model =
        model.map_err(|error| error.to_string())?.with_mutants(changes.mutant_set::<Mutant>());
    Ok(values(&changes.without).into_iter().fold(model, QuorumModel::without))
}

const GUIDE: Guide = Guide {
    about: "Controllers elect a leader and replicate the metadata log. They run the server's own functions; the network, the disks, the \
            clients and the timers around them are modelled. A step is one event: a request and its response, a timeout, a flush, \
            a write, or a crash at any point.",
    notation: &[
        ("Leader e2 voted 1", "role, epoch, and the candidate that received the node's vote"),
        ("Follower e2 of 3", "it follows node 3"),
        (
            "log [1:L1 2:L2|2:v1]",
            "entries as EPOCH:CONTENT. L1 starts an epoch with node 1 as leader, v1 is a value, V1+2 makes nodes 1 and 2 the voters. \
             Entries before the bar are flushed",
        ),
        ("hw 1", "high watermark: all entries before offset 1 are committed"),
        (
            "votes 2, pre-votes majority",
            "the number of nodes that granted their vote or pre-vote; a majority includes a response that has yet to arrive",
        ),
        (
            "followers 2 at 1, 3 at 0",
            "the followers' log end offsets that a leader knows: 1 for node 2, 0 for node 3",
        ),
        (
            "log start 1, snapshot 2",
            "the log starts at offset 1; the latest snapshot ends at offset 2",
        ),
        (
            "directory 2, given up 1+3",
            "the node uses its second disk; it rejects messages of nodes 1 and 3",
        ),
        (
            "Vote 1 -> 3, answered",
            "a request of node 1 to node 3, and its response. \"answer lost\": the request took effect, but the response is lost. \"answer on \
             its way\": the response arrives in a later step. \"brings 1\": the response contains one entry",
        ),
        (
            "node 1 crashes midway (1 operation done) and restarts with 2 entries",
            "a crash within a step, after its first operation, such as a write to disk or a message; 2 entries remain in the log",
        ),
        (
            "epoch 2, offset 1, last epoch 1, hw 0 ⇒ epoch 2, leader 3",
            "the fields of a request, and after the arrow those of its response",
        ),
        (
            "Fetch 1 -> 3 is sent",
            "the network holds the request back: it arrives in a later step, and so does its response",
        ),
        ("1 times out", "the timer of node 1 fires"),
        ("log [40… 2:v38 2:v39 2:v40|]", "in a real run: 40 further entries precede these"),
    ],
};
