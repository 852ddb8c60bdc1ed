//! Everything that a run depends on.

use fastrand::Rng;
use serde::{Deserialize, Serialize};

use super::nemesis::{self, Planned};
use super::settings::{Mode, Settings};
use super::workloads::Workload;

/// What the user has chosen for all seeds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Choices {
    pub(crate) mode: Mode,
    /// The number of nodes, 3 to 5. By default the seed decides.
    pub(crate) nodes: Option<usize>,
    /// By default the seed decides.
    pub(crate) workloads: Option<Vec<Workload>>,
}

/// The input of a run. Equal plans result in equal runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Plan {
    /// The source of all random numbers during the run.
    pub(crate) seed: u64,
    pub(crate) settings: Settings,
    pub(crate) faults: Vec<Planned>,
}

impl Plan {
    pub(crate) fn new(seed: u64, choices: &Choices) -> Self {
        let settings = Settings::new(choices, &mut random(seed, "settings"));
        let faults = nemesis::plan(&settings, &mut random(seed, "faults"));
        Self { seed, settings, faults }
    }
}

/// Returns the random numbers of a seed for one purpose. They do not depend on how many numbers
/// other purposes take, so a plan without one of its faults runs similarly.
pub(crate) fn random(seed: u64, purpose: &str) -> Rng {
    let mix = |state: u64, byte: u8| Rng::with_seed(state ^ u64::from(byte)).u64(..);
    Rng::with_seed(purpose.bytes().fold(Rng::with_seed(seed).u64(..), mix))
}
