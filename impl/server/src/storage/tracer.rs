//! Writes traces of the steps and requests of replicas (see [`kraftig_spec::partition::trace`]).

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use kraftig_log::Log;
use kraftig_spec::partition::trace::{LogSummary, Opened, Step, TraceRecord};
use kraftig_spec::partition::{Effect, Event, Log as _};
use kraftig_spec::trace::Line;
use kraftig_spec::types::{Epoch, NodeId, Offset};

use super::partition::View;
use crate::trace::BrokerTrace;

/// The trace of a node's partitions.
#[derive(Debug)]
pub(super) struct Tracer {
    pub(super) trace: BrokerTrace,
    replicas: AtomicU64,
}

impl Tracer {
    pub(super) fn new(trace: BrokerTrace) -> Self {
        Self { trace, replicas: AtomicU64::new(0) }
    }

    fn write(&self, records: impl IntoIterator<Item = TraceRecord>) {
        self.trace.write_all(|| records.into_iter().map(Line::Partition));
    }

    /// Starts the trace of a replica whose log is in the state `view`, and assigns its number.
    pub(super) fn replica(
        self: &Arc<Self>,
        opened: Opened,
        view: &View<'_>,
        compacted: bool,
    ) -> Traced {
        let replica = self.replicas.fetch_add(1, Ordering::Relaxed);
        let mut traced =
            Traced { tracer: self.clone(), replica, log: None, epochs: Vec::new(), change: None };
        traced.look_at(view, compacted);
        let log = match traced.change.take() {
            Some(TraceRecord::Log { log, .. }) => log,
            _ => None,
        };
        self.write([TraceRecord::Opened(Opened { replica, log, ..opened })]);
        traced
    }
}

/// A replica whose steps are traced.
#[derive(Debug)]
pub(super) struct Traced {
    tracer: Arc<Tracer>,
    replica: u64,
    /// The state of the log at the last call of `look_at`, with its epochs.
    log: Option<LogSummary>,
    epochs: Vec<(i32, i64)>,
    /// The change of the log that is not written yet.
    change: Option<TraceRecord>,
}

impl Traced {
    /// Compares the log with its last state, and stores the change for the next `write`.
    pub(super) fn look_at(&mut self, view: &View<'_>, compacted: bool) {
        let boundaries = view.log.map_or(&[][..], Log::epoch_boundaries);
        let log = view.log.map(|log| LogSummary {
            start: view.start(),
            end: view.end(),
            flushed: Offset(log.flushed_offset()),
            safe_end: view.safe_end(),
            compacted,
            epochs: None,
        });
        let has_epochs = self.epochs != boundaries;
        if log == self.log && !has_epochs {
            return;
        }
        self.log.clone_from(&log);
        let epochs = has_epochs.then(|| {
            self.epochs = boundaries.to_vec();
            boundaries.iter().map(|(epoch, start)| (Epoch(*epoch), Offset(*start))).collect()
        });
        let log = log.map(|log| LogSummary { epochs, ..log });
        self.change = Some(TraceRecord::Log { replica: self.replica, log });
    }

    /// Writes the stored change. Called before the log becomes visible to others.
    pub(super) fn write(&mut self) {
        if let Some(change) = self.change.take() {
            self.tracer.write([change]);
        }
    }

    /// Runs a step, and traces it before its effects are carried out.
    pub(super) fn step(
        &mut self,
        joins: &dyn Fn(NodeId) -> bool,
        event: Event,
        step: impl FnOnce(&dyn Fn(NodeId) -> bool, Event) -> Vec<Effect>,
    ) -> Vec<Effect> {
        let joining = RefCell::new(Vec::new());
        let noted = |id: NodeId| {
            let is_joining = joins(id);
            if is_joining {
                joining.borrow_mut().push(id);
            }
            is_joining
        };
        let effects = step(&noted, event.clone());
        let change = self.change.take();
        if change.is_some() || event != Event::Grown || !effects.is_empty() {
            let (replica, joins) = (self.replica, joining.into_inner());
            let step = Step { replica, event, joins, effects: effects.clone() };
            self.tracer.write(change.into_iter().chain([TraceRecord::Step(step)]));
        }
        effects
    }

    /// Traces that the log was flushed and closed.
    pub(super) fn closed(&self) {
        self.tracer.write([TraceRecord::Closed { replica: self.replica }]);
    }

    /// Traces that the log is about to be deleted.
    pub(super) fn deleted(&self) {
        self.tracer.write([TraceRecord::Deleted { replica: self.replica }]);
    }
}
