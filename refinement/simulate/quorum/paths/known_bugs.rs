//! Runs the counterexample of a known bug of the protocol on drivers that have this bug.

use kraftig_spec::model::quorum::{Action, Bounds, Changes, Packed, QuorumModel, Snapshots, World};
use kraftig_spec::quorum::mutant::{Mutant, Mutants, within};
use kraftig_spec::quorum::properties::Property;

use super::path::Path;
use super::search::Search;
use super::{Deviation, Run};

/// The properties that [`World::violations`] checks. The others are properties of steps.
const OF_STATES: [Property; 9] = [
    Property::ElectionSafety,
    Property::LogMatching,
    Property::LeaderCompleteness,
    Property::Durability,
    Property::HighWatermarkWithinLog,
    Property::NoSelfFollower,
    Property::SnapshotCoversLogStart,
    Property::CandidateIsVoter,
    Property::VotersChangeByOne,
];

/// A search that finds a known bug, according to `known_bugs.txt`.
pub struct Expected {
    pub property: Property,
    bounds: Bounds,
    mutants: Mutants,
}

impl Expected {
    /// Returns `None` unless `check quorum` finds the bug by a property of states.
    pub fn of(mutant: Mutant) -> Option<Self> {
        mutant.expected().iter().find_map(|line| Self::parse(mutant, line))
    }

    /// Parses a line such as `found by Durability in 7 steps with check quorum --epochs 1`.
    fn parse(mutant: Mutant, line: &str) -> Option<Self> {
        let (result, flags) = line.split_once(" with check quorum ")?;
        let property = result.split(' ').find_map(Property::named)?;
        let has = |flag: &str| flags.split(' ').any(|word| word == flag);
        let value = |flag: &str| flags.split(' ').skip_while(|word| *word != flag).nth(1);
        let number = |flag: &str| value(flag).and_then(|text| text.parse::<u8>().ok());
        let changes = Changes {
            adds: number("--adds").unwrap_or(0),
            removes: number("--removes").unwrap_or(0),
            wipes: number("--wipes").unwrap_or(0),
            upgrade: has("--upgrade"),
            recovers: has("--recovers"),
        };
        let nodes = number("--nodes").unwrap_or(3);
        let sizes = (nodes, number("--epochs").unwrap_or(2), number("--values").unwrap_or(1));
        let voters = number("--voters").or(changes.upgrade.then_some(nodes));
        let bounds = Bounds {
            voters: voters.map(|voters| (voters, changes)),
            snapshots: if has("--snapshots") { Snapshots::Stored } else { Snapshots::None },
            ..Bounds::of(sizes, number("--crashes"))
        };
        let other = value("--mutant").and_then(Mutant::named);
        let mutants = Mutants::of(&[mutant, other.unwrap_or(mutant)]);
        OF_STATES.contains(&property).then_some(Self { property, bounds, mutants })
    }

    /// Searches for a counterexample whose steps a driver can take, and runs it. Returns its
    /// actions if the state of the drivers breaks the property, and `None` if there is none.
    pub fn run(&self) -> Result<Option<Vec<Action>>, Deviation> {
        let model = QuorumModel::new(self.bounds).expect("the model supports the bounds of a bug");
        let model = model.with_mutants(self.mutants);
        let breaks = |world: &World| world.violations() & self.property.bit() != 0;
        let search = Search {
            model: &model,
            key: &|world| Packed::canonical(world, 0),
            continues: &|step| step.violations == 0,
            is_goal: &|step| breaks(&step.world),
        };
        within(self.mutants, || {
            let Some(path) = search.extend(&Path::new(model.initial_world())) else {
                return Ok(None);
            };
            let (name, actions) = ("the counterexample", path.actions().collect());
            if breaks(&Run { name, skipped: 0, seed: 0, fault: None }.along(&path)?) {
                return Ok(Some(actions));
            }
            let why = format!("the drivers do not break {}", self.property.name());
            Err(Deviation { name: name.to_owned(), actions, why })
        })
    }
}
