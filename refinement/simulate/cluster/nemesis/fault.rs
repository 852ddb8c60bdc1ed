//! What a script knows of its own fault, and how it waits and reports.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use kraftig_host::simulated::now;

use super::cluster::{Cluster, sleep, until};
use super::moment::{Event, Moment};
use super::plan::Planned;

type Matcher = Box<dyn FnMut(&Event<'_>) -> bool>;

/// A planned fault during its run.
pub(super) struct Fault {
    pub(super) cluster: Rc<Cluster>,
    pub(super) planned: Planned,
    random: RefCell<Rng>,
    /// Recognizes the event that the script waits for.
    awaited: RefCell<Option<Matcher>>,
    /// The description of the event at which the next note happens.
    occasion: Cell<Option<String>>,
    has_struck: Cell<bool>,
}

impl Fault {
    pub(super) fn new(cluster: Rc<Cluster>, planned: Planned) -> Self {
        Self {
            cluster,
            planned,
            random: RefCell::new(Rng::with_seed(planned.seed.into())),
            awaited: RefCell::default(),
            occasion: Cell::default(),
            has_struck: Cell::default(),
        }
    }

    /// Returns how long the fault lasts, or its main part.
    pub(super) fn length(&self) -> Duration {
        Duration::from_millis(self.planned.length_ms)
    }

    /// Reports an action of the script. That counts the fault, unless it has a preparation.
    pub(super) fn note(&self, action: impl Into<String>) {
        let mut text = action.into();
        if let Some(occasion) = self.occasion.take() {
            text = format!("{text}, {occasion}");
        }
        tracing::info!("Fault: {text}");
        self.cluster.struck.borrow_mut().push((now(), text));
        if !self.planned.kind.has_preparation() {
            self.count();
        }
    }

    /// Counts the fault, at most once.
    pub(super) fn count(&self) {
        if !self.has_struck.replace(true) {
            self.cluster.context.count(self.planned.kind.figure(), 1);
        }
    }

    /// Waits for the length of the fault, and counts it as soon as it `has_effect`.
    pub(super) async fn count_on_effect(&self, has_effect: impl FnMut() -> bool) {
        let end = now() + self.length();
        if until(self.length(), has_effect).await {
            self.count();
        }
        sleep(end.saturating_sub(now())).await;
    }

    /// Adds a description of the current moment to the next note.
    pub(super) fn set_occasion(&self, occasion: String) {
        self.occasion.set(Some(occasion));
    }
}

/// Random choices.
impl Fault {
    pub(super) fn number(&self, range: Range<u64>) -> u64 {
        self.random.borrow_mut().u64(range)
    }

    /// Returns a number below `2.pow(bits)`. Each order of magnitude is equally likely.
    pub(super) fn of_any_magnitude(&self, bits: u64) -> u64 {
        self.number(0..1 << self.number(1..bits + 1))
    }

    pub(super) fn one_in(&self, count: u64) -> bool {
        self.number(0..count) == 0
    }

    pub(super) fn millis(&self, range: Range<u64>) -> Duration {
        Duration::from_millis(self.number(range))
    }

    pub(super) fn shuffled<T>(&self, mut values: Vec<T>) -> Vec<T> {
        self.random.borrow_mut().shuffle(&mut values);
        values
    }

    /// Returns one of the nodes that no script has claimed, if there is one.
    pub(super) fn any_of(&self, mut ids: Vec<i32>) -> Option<i32> {
        ids.retain(|id| !self.cluster.is_claimed(*id));
        self.random.borrow_mut().choice(ids)
    }
}

/// Waits.
impl Fault {
    pub(super) async fn sleep_ms(&self, range: Range<u64>) {
        sleep(self.millis(range)).await;
    }

    /// Waits for the first event for which `select` returns a value, at most for `limit`. The
    /// script continues while the event happens.
    pub(super) async fn event<T: 'static>(
        &self,
        limit: Duration,
        mut select: impl FnMut(&Event<'_>) -> Option<T> + 'static,
    ) -> Option<T> {
        let selected = Rc::new(RefCell::new(None));
        let slot = selected.clone();
        self.awaited.replace(Some(Box::new(move |event| {
            slot.replace(select(event));
            slot.borrow().is_some()
        })));
        until(limit, || selected.borrow().is_some()).await;
        self.awaited.take();
        selected.take()
    }

    /// Returns whether the script waits for this event, and has to continue now.
    pub(super) fn offer(&self, event: &Event<'_>) -> bool {
        self.awaited.borrow_mut().as_mut().is_some_and(|matches| matches(event))
    }

    /// Waits for a moment of one of these nodes, and returns the node.
    pub(super) async fn moment_of(&self, ids: Vec<i32>, moment: Moment) -> Option<i32> {
        let select = move |event: &Event<'_>| moment.of(event).filter(|(id, _)| ids.contains(id));
        let (id, occasion) = self.event(moment.patience(), select).await?;
        self.set_occasion(occasion);
        Some(id)
    }

    /// Waits for the planned moment of one of these nodes, and returns the node. Returns any of
    /// them if that moment does not come.
    pub(super) async fn aim_among(&self, ids: Vec<i32>) -> Option<i32> {
        let Some(moment) = self.planned.moment else { return self.any_of(ids) };
        let free = ids.iter().copied().filter(|id| !self.cluster.is_claimed(*id)).collect();
        let Some(id) = self.moment_of(free, moment).await else { return self.any_of(ids) };
        // An operation on files takes several changes, and a fault may strike between any two.
        if matches!(moment, Moment::File(_)) {
            self.changes_of(id, self.number(0..6), Duration::from_millis(50)).await;
        }
        Some(id)
    }

    /// As [`Self::aim_among`], with all nodes.
    pub(super) async fn aim(&self) -> Option<i32> {
        self.aim_among(self.cluster.ids()).await
    }

    /// Waits until a node is about to make its `count`th change to a disk from now on. Returns
    /// whether it has done so within `limit`.
    pub(super) async fn changes_of(&self, id: i32, count: u64, limit: Duration) -> bool {
        if count == 0 {
            return true;
        }
        let mut seen = 0;
        let select = move |event: &Event<'_>| {
            let change = event.change().filter(|change| change.node == id)?;
            seen += 1;
            (seen == count).then(|| change.to_string())
        };
        let occasion = self.event(limit, select).await;
        occasion.map(|occasion| self.set_occasion(occasion)).is_some()
    }
}

/// Formats a duration for a note.
pub(super) fn seconds(duration: Duration) -> String {
    format!("{:.2} s", duration.as_secs_f64())
}

/// Formats the ids of nodes for a note.
pub(super) fn nodes(ids: &[i32]) -> String {
    let list: Vec<String> = ids.iter().map(ToString::to_string).collect();
    format!("{} {}", if ids.len() == 1 { "node" } else { "nodes" }, list.join(", "))
}
