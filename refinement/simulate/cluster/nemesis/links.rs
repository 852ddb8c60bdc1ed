//! Faults of the network. Each lasts until its guard is dropped, and they may overlap.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::time::Duration;

use kraftig_host::simulated::{network, now};
use kraftig_spec::types::TopicId;
use kraftig_wire::messages::begin_quorum_epoch_request::BeginQuorumEpochRequest;
use kraftig_wire::messages::end_quorum_epoch_request::EndQuorumEpochRequest;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::fetch_snapshot_request::FetchSnapshotRequest;
use kraftig_wire::messages::vote_request::VoteRequest;

use crate::cluster::wire::{Message, Verdict};
use crate::cluster::world::{name, node_named};

/// One direction between two processes: the names of the sender and of the receiver.
pub(super) type Link = (String, String);

/// The faults of all links.
pub(super) struct Links {
    /// The end of all faults. No message is held beyond it.
    end: Duration,
    /// The number of faults that interrupt each link.
    cuts: RefCell<BTreeMap<Link, usize>>,
    holds: RefCell<Vec<Weak<Hold>>>,
    /// The verdict of a script on the message that is being written.
    current: Cell<Option<Verdict>>,
}

/// Interrupted links.
#[must_use = "the links are healed when this is dropped"]
pub(super) struct Cut<'a>(&'a Links, Vec<Link>);

/// Slow links.
#[must_use = "the delay ends when this is dropped"]
pub(super) struct Delay(Vec<Link>);

/// Certain messages that all arrive at a later time, as if their connections had stalled.
pub(super) struct Hold {
    until: Duration,
    selects: Box<dyn Fn(&Message) -> bool>,
}

impl Links {
    pub(super) fn new(end: Duration) -> Self {
        Self { end, cuts: RefCell::default(), holds: RefCell::default(), current: Cell::default() }
    }

    pub(super) fn cut(&self, links: Vec<Link>) -> Cut<'_> {
        for link in &links {
            network::cut(&link.0, &link.1);
            *self.cuts.borrow_mut().entry(link.clone()).or_default() += 1;
        }
        Cut(self, links)
    }

    /// Holds the selected messages for `duration` from now. If the result is dropped before, later
    /// messages pass.
    #[must_use = "no message is held once this is dropped"]
    pub(super) fn hold(
        &self,
        duration: Duration,
        selects: impl Fn(&Message) -> bool + 'static,
    ) -> Rc<Hold> {
        let hold = Rc::new(Hold { until: now() + duration, selects: Box::new(selects) });
        self.holds.borrow_mut().push(Rc::downgrade(&hold));
        hold
    }

    /// Decides on the message for which a script has just waited.
    pub(super) fn decide_current(&self, verdict: Verdict) {
        self.current.set(Some(verdict));
    }

    pub(super) fn verdict(&self, message: &Message) -> Verdict {
        let holds = self.holds.borrow();
        let active = holds.iter().filter_map(Weak::upgrade).filter(|hold| hold.until > now());
        let until = active.filter(|hold| (hold.selects)(message)).map(|hold| hold.until).max();
        let held = until.map(|until| Verdict::Hold(until.saturating_sub(now())));
        match held.max(self.current.take()) {
            Some(Verdict::Hold(delay)) => Verdict::Hold(delay.min(self.end.saturating_sub(now()))),
            verdict => verdict.unwrap_or(Verdict::Deliver),
        }
    }
}

impl Drop for Cut<'_> {
    fn drop(&mut self) {
        let mut cuts = self.0.cuts.borrow_mut();
        for link in &self.1 {
            let count = cuts.entry(link.clone()).or_default();
            *count -= 1;
            if *count == 0 {
                network::heal(&link.0, &link.1);
            }
        }
    }
}

impl Delay {
    pub(super) fn new(links: Vec<Link>, delay: Duration) -> Self {
        for (from, to) in &links {
            network::set_delay(from, to, delay);
        }
        Self(links)
    }
}

impl Drop for Delay {
    fn drop(&mut self) {
        for (from, to) in &self.0 {
            network::set_delay(from, to, Duration::ZERO);
        }
    }
}

/// Returns the names of nodes.
pub(super) fn names(ids: &[i32]) -> Vec<String> {
    ids.iter().copied().map(name).collect()
}

/// Returns the links from each sender to each receiver.
pub(super) fn one_way(senders: &[String], receivers: &[String]) -> Vec<Link> {
    senders.iter().flat_map(|from| receivers.iter().map(|to| (from.clone(), to.clone()))).collect()
}

/// Returns all links between two groups of processes.
pub(super) fn both_ways(some: &[String], others: &[String]) -> Vec<Link> {
    [one_way(some, others), one_way(others, some)].concat()
}

/// Returns the sender and the receiver of a message between nodes.
pub(super) fn between_nodes(message: &Message) -> Option<(i32, i32)> {
    node_named(&message.from).zip(node_named(&message.to))
}

/// Returns the leader and the follower, if the message belongs to a fetch of partitions' replicas.
pub(super) fn replication(message: &Message) -> Option<(i32, i32)> {
    let (from, to) = between_nodes(message)?;
    message.request::<FetchRequest>().filter(|fetch| !is_of_metadata(fetch))?;
    Some(if message.is_response() { (from, to) } else { (to, from) })
}

/// Returns the sender and the receiver, if the message is one of the metadata quorum.
pub(super) fn quorum(message: &Message) -> Option<(i32, i32)> {
    between_nodes(message).filter(|_| {
        message.is::<VoteRequest>()
            || message.is::<BeginQuorumEpochRequest>()
            || message.is::<EndQuorumEpochRequest>()
            || message.is::<FetchSnapshotRequest>()
            || message.request::<FetchRequest>().is_some_and(|fetch| is_of_metadata(&fetch))
    })
}

fn is_of_metadata(fetch: &FetchRequest) -> bool {
    fetch.topics.first().is_some_and(|topic| TopicId(topic.topic_id) == TopicId::METADATA)
}
