//! The bugs that a run can have on purpose, to show that the simulation finds them.

use kraftig_log::disk::simulated::Fault;
use kraftig_spec::cleanup::mutant as cleanup;
use kraftig_spec::repair::mutant as repair;
use serde::{Deserialize, Serialize};

/// A bug of all nodes, for a whole run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bug(String);

const OF_DISKS: [(&str, Fault); 2] = [
    ("flush-does-nothing", Fault::FlushDoesNothing),
    ("directory-sync-left-out", Fault::DirectorySyncLeftOut),
];

/// An entry of the `known_bugs.txt` of the server, the log or the formats.
#[derive(Clone, Copy)]
pub(super) struct Known {
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    /// The rule of the replay and the scenario that must find it.
    pub(super) expected: &'static str,
}

/// Returns the known bugs of the drivers.
pub(super) fn known() -> impl Iterator<Item = Known> {
    let all = crate::known_bugs::all();
    all.map(|&(name, description, expected)| Known { name, description, expected })
}

impl Bug {
    /// Returns the bug of the drivers, of the disks, or of the core `cleanup` or `repair` with this
    /// name.
    pub fn named(name: &str) -> Option<Self> {
        let mut names = known().map(|bug| bug.name).chain(OF_DISKS.map(|(name, _)| name));
        let is_known = names.any(|known| known == name)
            || cleanup::Mutant::named(name).is_some()
            || repair::Mutant::named(name).is_some();
        is_known.then(|| Self(name.to_owned()))
    }

    pub(super) fn name(&self) -> &str {
        &self.0
    }

    /// Enables a bug of the drivers for the rest of this process.
    pub(super) fn enable_in_drivers(&self) {
        crate::known_bugs::enable(&self.0);
    }

    /// Runs `work` with this bug enabled in the current thread, if it is one of a core.
    pub(super) fn within_cores<T>(&self, work: impl FnOnce() -> T) -> T {
        let of_cleanup = cleanup::Mutants::of(cleanup::Mutant::named(&self.0).as_slice());
        let of_repair = repair::Mutants::of(repair::Mutant::named(&self.0).as_slice());
        cleanup::within(of_cleanup, || repair::within(of_repair, work))
    }

    /// Returns the fault of the disks, if this is one.
    pub(super) fn of_disks(&self) -> Option<Fault> {
        OF_DISKS.into_iter().find(|(name, _)| *name == self.0).map(|(_, fault)| fault)
    }
}
