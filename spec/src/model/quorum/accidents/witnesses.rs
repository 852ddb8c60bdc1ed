//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::actions::{Action, Step};
use super::bounds::{Accident, Bounds};

witnesses! {
    |bounds: Bounds|
    fn of(step: &Step<'_>);
    /// An entry of a later epoch than the first is committed.
    LaterCommit = "commit in a later epoch"
        => step.after.committed.last().is_some_and(|entry| entry.epoch > 1),
    /// The accident happens.
    Happened = "accident" if bounds.accident != Accident::None
        => matches!(step.action, Action::Accident(..)),
    /// The three voters commit an entry after the accident.
    CommitAfterAccident = "commit after the accident" if bounds.accident != Accident::None
        => step.before.has_had_accident()
            && step.after.committed.len() > step.before.committed.len(),
    /// A node begins to ignore another one.
    StrangerIgnored = "stranger ignored" if bounds.accident.can_fork()
        => step
            .nodes()
            .any(|(old, new)| old.history.strangers().len() < new.history.strangers().len()),
    /// A node stops, because the others have another history.
    Stopped = "node stopped" if bounds.accident.can_fork()
        => step.nodes().any(|(old, new)| !old.state.is_contradicted && new.state.is_contradicted),
    /// A node has the responses of all other voters to its survey.
    SurveyEnded = "survey ended" if matches!(bounds.accident, Accident::Blank | Accident::LostVote)
        => step.nodes().any(|(old, new)| old.state.is_unsure() && !new.state.is_unsure()),
    /// A node has fetched all that it may have lost.
    Repaired = "loss repaired" if bounds.accident != Accident::None && !bounds.accident.can_fork()
        => step.nodes().any(|(old, new)| old.state.loss.is_some() && new.state.loss.is_none()),
}
