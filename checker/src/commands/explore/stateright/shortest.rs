//! Replaces Stateright's counterexamples by those of `check`.
//!
//! Stateright keeps the first path to each state, which may be longer and have more faults than
//! necessary. Once it has found a violation, the search of `check` therefore runs as well.

use std::fmt::Write as _;
use std::sync::{Arc, Once, OnceLock};

use kraftig_engine::os::resident_bytes;
use kraftig_engine::{Limits, Violation};
use serde_json::{Value, json};

use super::FITS;
use crate::erased::AnyModel;

/// Each violated property, and its counterexample in Stateright's form, such as `0/3/1`.
type Paths = Vec<(&'static str, String)>;

/// The shortest counterexamples with the fewest faults.
pub(super) struct Shortest {
    model: Arc<dyn AnyModel>,
    limits: Limits,
    started: Once,
    /// The result of the search. It is empty if the search has reached a limit.
    paths: Arc<OnceLock<Paths>>,
}

impl Shortest {
    pub(super) fn new(model: Arc<dyn AnyModel>, limits: Limits) -> Self {
        Self { model, limits, started: Once::new(), paths: Arc::default() }
    }

    /// Replaces the counterexamples in Stateright's list of properties. Returns false while the
    /// search for them runs.
    pub(super) fn replace(&self, properties: &mut Value) -> bool {
        let all = properties.as_array_mut().into_iter().flatten();
        let properties: Vec<_> = all.filter(|it| it[0] == "Always" && it[1] != FITS).collect();
        if properties.iter().all(|it| it[2].is_null()) {
            return true;
        }
        self.started.call_once(|| self.start_search());
        let Some(paths) = self.paths.get() else { return false };
        if !paths.is_empty() {
            for property in properties {
                let found = paths.iter().find(|(name, _)| property[1] == *name);
                property[2] = json!(found.map(|(_, path)| path));
            }
        }
        true
    }

    fn start_search(&self) {
        let (model, paths) = (Arc::clone(&self.model), Arc::clone(&self.paths));
        let memory = self.limits.memory.saturating_sub(resident_bytes() as usize);
        let limits = Limits { memory, ..self.limits.clone() };
        std::thread::spawn(move || {
            let found = model.search(&limits, &mut |_| {});
            let violations = found.map_or_default(|found| found.violations);
            let _ =
                paths.set(violations.iter().map(|it| (it.property, path(&*model, it))).collect());
        });
    }
}

fn path(model: &dyn AnyModel, violation: &Violation) -> String {
    let mut path = "0".to_owned();
    for index in model.indices(violation) {
        let _ = write!(path, "/{index}");
    }
    path
}
