//! The abstraction of the transaction model for the proof in `spec/proof/transaction.py`.
//!
//! * A transaction is the epoch in which its producer writes, counted across producer ids. Its
//!   markers have the next epoch.
//! * The model commits each record at once, so that a new coordinator has exactly the log of its
//!   predecessor. All coordinators are therefore one coordinator of the proof.

use std::sync::LazyLock;

use super::actions::Action;
use super::bounds::{Bounds, Protocol};
use super::bytes::mask;
use super::client::Request;
use super::invariants::{Property, Violations};
use super::state::{IDS, PARTITIONS, State};
use crate::model::proof::{AbstractStep, Abstraction, Call, Proof, Relations, is_allowed};
use crate::transaction::{self, Producer};

/// The bit of [`NAME`](crate::model::proof::NAME) in [`Violations`], after those of all properties.
pub(super) const UNPROVED: Violations = 1 << Property::ALL.len();

static PROOF: LazyLock<Proof> =
    LazyLock::new(|| Proof::exported(include_str!("../../../proof/exported/transaction.txt")));

const COORDINATOR: u8 = 0;

/// Whether the proof applies: each transaction has its own epoch, and their number is limited.
pub(super) fn is_covered(bounds: Bounds) -> bool {
    bounds.protocol == Protocol::Current && bounds.faults.is_none()
}

/// Whether a step breaks a rule of the proof.
pub(super) fn is_refused(bounds: Bounds, before: &State, action: Action, after: &State) -> bool {
    Change::of(bounds, before, action, after)
        .is_some_and(|it| it.before != it.after && !is_allowed(&it))
}

pub(super) fn abstract_step(
    bounds: Bounds,
    before: &State,
    action: Action,
    after: &State,
) -> Option<AbstractStep> {
    Change::of(bounds, before, action, after).map(AbstractStep::new)
}

pub(super) fn abstract_start(bounds: Bounds, state: &State) -> Option<AbstractStep> {
    let view = View::of(bounds, state);
    let change = Change { before: view, after: view, cause: Cause::Start, epochs: bounds.epochs };
    is_covered(bounds).then(|| AbstractStep::new(change))
}

/// A step of the model.
#[derive(Hash)]
struct Change {
    before: View,
    after: View,
    cause: Cause,
    epochs: u8,
}

#[derive(Clone, Copy, Hash)]
enum Cause {
    Start,
    /// A partition receives a batch of this transaction.
    Batch(u8),
    /// A partition receives a marker of this transaction, which commits it or not.
    Marker(u8, bool),
    Other,
}

/// Sets of partitions have a bit for each.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct View {
    /// The coordinator's current transaction, or its next one.
    transaction: u8,
    partitions: u8,
    /// Whether the transaction commits, once that is decided.
    outcome: Option<bool>,
    /// The partitions that have acknowledged their marker.
    marked: u8,
    /// The state of each partition for each producer id.
    producers: [[Option<ProducerView>; IDS]; PARTITIONS],
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct ProducerView {
    /// The epoch of the last batch or marker.
    epoch: u8,
    batches: u8,
    is_open: bool,
}

/// The transaction that a marker of this `transaction.version` ends.
fn ended_by(bounds: Bounds, marker: Producer, version: i16) -> u8 {
    (bounds.age(marker) as u8).saturating_sub((version >= 2).into())
}

impl View {
    fn of(bounds: Bounds, state: &State) -> Self {
        let mut view = Self::default();
        for (producers, logs) in view.producers.iter_mut().zip(&state.logs) {
            for ((producer, log), id) in producers.iter_mut().zip(logs).zip(1..) {
                *producer = (log.epoch >= 0).then(|| ProducerView {
                    epoch: bounds.age(Producer { id, epoch: log.epoch }) as u8,
                    batches: log.next,
                    is_open: log.is_open,
                });
            }
        }
        let Some(value) = state.transaction.value() else { return view };
        view.partitions = mask(&value.partitions);
        view.transaction = bounds.age(value.producer) as u8;
        if value.state.is_prepared() {
            view.transaction = ended_by(bounds, value.producer, value.client_version);
            view.outcome = Some(value.state == transaction::State::PrepareCommit);
            view.marked = view.partitions & !mask(&state.transaction.unmarked);
        }
        view
    }

    fn set(&self, relations: &mut Relations) {
        let Self { transaction, partitions, outcome, marked, .. } = *self;
        let current = |e: u8, holds: bool| (e >= transaction).then_some(e == transaction && holds);
        let contains = |e: u8, p: u8| current(e, partitions >> p & 1 == 1);
        let has_outcome = |e: u8, x: u8| current(e, outcome.map(u8::from) == Some(x));
        relations.set("started", &[], |[c]| c == COORDINATOR);
        relations.set("adds", &[COORDINATOR], |[e, p]| contains(e, p));
        relations.set("added", &[], |[e, p]| contains(e, p));
        relations.set("decides", &[COORDINATOR], |[e, x]| has_outcome(e, x));
        relations.set("decided", &[], |[e, x]| has_outcome(e, x));
        for (partition, producers) in (0..).zip(&self.producers) {
            let producers = || producers.iter().flatten();
            let is_open = |e: u8| producers().any(|it| it.is_open && it.epoch == e);
            let is_later = |e: u8| producers().all(|it| it.epoch < e);
            let is_known = |e: u8| is_open(e) || is_later(e);
            relations.set("wrote", &[partition], |[e]| is_known(e).then_some(is_open(e)));
            relations.set("ended", &[partition], |[e, _]| is_known(e).then_some(false));
            relations.set("marked", &[partition], |[e]| {
                let is_acknowledged = e == transaction && marked >> partition & 1 == 1;
                (is_acknowledged || is_known(e)).then_some(is_acknowledged)
            });
        }
    }
}

impl Change {
    fn of(bounds: Bounds, before: &State, action: Action, after: &State) -> Option<Self> {
        let request = match action {
            Action::Asks { request, .. }
            | Action::Tells { request, .. }
            | Action::Arrives(request) => Some(request),
            _ => None,
        };
        let cause = match request {
            Some(Request::Write(write)) => Cause::Batch(bounds.age(write.producer) as u8),
            Some(Request::Mark(mark)) => {
                Cause::Marker(ended_by(bounds, mark.producer, mark.version.into()), mark.commits)
            }
            _ => Cause::Other,
        };
        is_covered(bounds).then(|| {
            let [before, after] = [before, after].map(|state| View::of(bounds, state));
            Self { before, after, cause, epochs: bounds.epochs }
        })
    }
}

impl Abstraction for Change {
    fn proof(&self) -> &'static Proof {
        &PROOF
    }

    fn sizes(&self) -> Vec<(&'static str, u8)> {
        let epochs = self.epochs.max(1);
        vec![("Coordinator", 1), ("Epoch", epochs), ("Partition", PARTITIONS as u8), ("Outcome", 2)]
    }

    fn before(&self, relations: &mut Relations) {
        self.before.set(relations);
    }

    fn after(&self, relations: &mut Relations) {
        self.after.set(relations);
        // Only in the step that ends a transaction does a partition show its outcome.
        let Cause::Marker(_, commits) = self.cause else { return };
        for (partition, (was, is)) in
            (0..).zip(self.before.producers.iter().zip(self.after.producers))
        {
            let changed = was.iter().zip(is).filter_map(|(was, is)| was.filter(|_| *was != is));
            for ended in changed.filter(|was| was.is_open) {
                relations.set("ended", &[partition, ended.epoch], |[x]| x == u8::from(commits));
            }
        }
    }

    fn calls(&self) -> Vec<Call> {
        let Self { before: was, after: is, cause, .. } = *self;
        let mut calls = Vec::new();
        if let Cause::Start = cause {
            calls.push(Call::new("start", &[("first", COORDINATOR)]));
        }
        let mut append = |steps: [&'static str; 2], argument: (&'static str, u8)| {
            let arguments = [("coordinator", COORDINATOR), ("epoch", is.transaction), argument];
            calls.extend(steps.map(|step| Call::new(step, &arguments)));
        };
        let former = if was.transaction == is.transaction { was } else { View::default() };
        let added = is.partitions & !former.partitions;
        for partition in (0..PARTITIONS as u8).filter(|at| added >> at & 1 == 1) {
            append(["add a partition", "commit an added partition"], ("partition", partition));
        }
        if let Some(commits) = is.outcome.filter(|_| is.outcome != former.outcome) {
            append(["decide", "commit a decision"], ("outcome", commits.into()));
        }
        let changed = (0..PARTITIONS).filter(|at| was.producers[*at] != is.producers[*at]);
        for partition in changed.map(|at| ("partition", at as u8)) {
            match cause {
                Cause::Batch(epoch) => {
                    calls.push(Call::new("write", &[partition, ("epoch", epoch)]));
                }
                Cause::Marker(epoch, commits) => {
                    let arguments = [partition, ("epoch", epoch), ("outcome", commits.into())];
                    calls.push(Call::new("mark", &arguments));
                }
                Cause::Start | Cause::Other => {}
            }
        }
        calls
    }
}
