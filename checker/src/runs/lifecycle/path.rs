//! A path of the model, which grows only by actions that the model lists.

use std::fmt::Debug;

use kraftig_spec::model::lifecycle::{
    Action, ActionKind, Bounds, Lifecycle, LifecycleModel, Property, State,
};
use kraftig_spec::model::{SafetyProperty, System, Walk};

use super::unmapped;
use crate::runs::{NotFollowed, Place};

/// A part of the model's state and the same part of the traced one, as text.
pub(super) type Difference = (String, String);

/// Compares a state of the model with the trace.
pub(super) type Comparison<'a> = &'a dyn Fn(&State) -> Result<(), Difference>;

/// Fails unless both values of `name` are equal.
pub(super) fn same<T: PartialEq + Debug>(
    name: &str,
    model: &T,
    traced: &T,
) -> Result<(), Difference> {
    if model == traced { Ok(()) } else { Err((format!("{name} {model:?}"), format!("{traced:?}"))) }
}

pub struct Path {
    pub(super) model: LifecycleModel,
    /// A kind of actions that is removed from the model.
    without: Option<ActionKind>,
    /// The state at the end of the path.
    pub(super) state: State,
    pub(super) steps: Vec<(Action, State)>,
    /// The model's bounds, but with the numbers of stops, starts and faults that the path has.
    pub(super) used: Bounds,
}

impl Path {
    pub(super) fn new(bounds: Bounds, without: Option<ActionKind>) -> Result<Self, NotFollowed> {
        let model = LifecycleModel::new(bounds)
            .map_err(|error| NotFollowed::Unmapped(format!("the model does not have {error}")))?;
        let used = Bounds { stops: 0, starts: 0, faults: 0, ..bounds };
        Ok(Self { state: model.start_world(), model, without, steps: Vec::new(), used })
    }

    /// Appends the first of `candidates` that the model lists, and that leads to the traced state.
    /// An action may have several results.
    pub(super) fn take(
        &mut self,
        place: &Place,
        candidates: &[Action],
        compare: Comparison<'_>,
    ) -> Result<(), NotFollowed> {
        let mut moves = self.model.moves(&self.state);
        moves.retain(|it| Some(it.event.kind()) != self.without);
        let mut difference = None;
        for action in candidates {
            for next in moves.iter().filter(|it| it.event == *action) {
                match compare(&next.world) {
                    Ok(()) => return self.push(place, *action, next.world.clone()),
                    Err(found) => difference = Some((*action, found)),
                }
            }
        }
        let place = place.clone();
        if let Some((action, (model, traced))) = difference {
            let model = format!("{model} by \"{}\"", self.describe(&[action]));
            return Err(NotFollowed::Differs { place, model, traced });
        }
        let ids = candidates.first().map(|action| action.broker());
        let listed = moves.iter().map(|it| it.event).filter(|it| Some(it.broker()) == ids);
        let (wanted, listed) =
            (self.describe(candidates), self.describe(&listed.collect::<Vec<_>>()));
        let steps = self.steps.len();
        let why = format!("after {steps} actions it lacks \"{wanted}\", and has \"{listed}\"");
        Err(NotFollowed::NotAllowed { place, why })
    }

    /// Requires that the path ends in the traced state.
    pub(super) fn compare(
        &self,
        place: &Place,
        compare: Comparison<'_>,
    ) -> Result<(), NotFollowed> {
        compare(&self.state).map_err(|(model, traced)| NotFollowed::Differs {
            place: place.clone(),
            model,
            traced,
        })
    }

    fn push(&mut self, place: &Place, action: Action, next: State) -> Result<(), NotFollowed> {
        let violations = Lifecycle::violations(&next);
        if let Some(property) = Property::ALL.into_iter().find(|it| violations & it.mask() != 0) {
            let why = format!("\"{}\" violates {}", self.describe(&[action]), property.name());
            return Err(NotFollowed::NotAllowed { place: place.clone(), why });
        }
        let has_started = |id| self.steps.iter().any(|(it, _)| *it == Action::Start(id));
        let is_restart = matches!(action, Action::Start(id) if has_started(id));
        self.used.starts += u8::from(is_restart);
        self.used.stops += u8::from(matches!(action, Action::Stop(_)));
        self.used.faults += u8::from(action.is_fault());
        // At a bound, the model would seem to lack the next action of that kind.
        let (Bounds { stops, starts, faults, .. }, max) = (self.used, self.model.bounds());
        if stops == max.stops || starts == max.starts || faults == max.faults {
            let what = format!("a run with {stops} stops, {starts} restarts and {faults} faults");
            return Err(unmapped(place, &what));
        }
        self.steps.push((action, next.clone()));
        self.state = next;
        Ok(())
    }

    fn describe(&self, actions: &[Action]) -> String {
        let text = |action| self.model.describe_step(Some(action), &self.state).action;
        actions.iter().map(text).collect::<Vec<_>>().join("\" or \"")
    }
}
