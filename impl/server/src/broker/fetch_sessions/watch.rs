//! The replicas of a fetch session, and its subscriptions to them. This drives
//! [`kraftig_spec::fetch_session`].

use std::sync::Arc;

use kraftig_mutable::mutable;
use kraftig_spec::fetch_session::Agenda;
use kraftig_spec::types::NodeId;

use super::session::Update;
use crate::storage::{Partition, Reader, SessionLink};

/// What a session knows of its replicas. Dropping it ends its subscriptions.
#[derive(Debug)]
pub(crate) struct Watch {
    agenda: Agenda,
    /// By their places.
    partitions: Vec<Watched>,
    link: Arc<SessionLink>,
    /// Those of the last check.
    conditions: Conditions,
    /// The number of the current request, from 1.
    request: u64,
}

/// What the reads of all partitions depend on, and no partition reports. If that changes, all
/// become active.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Conditions {
    /// The id and the broker epoch of a follower.
    pub(crate) follower: Option<(NodeId, i64)>,
    pub(crate) reader: Reader,
    /// Whether the consumer should read from a replica in its rack, if there is one.
    pub(crate) may_redirect: bool,
    pub(crate) offline_directories: usize,
}

/// A partition of a session.
#[derive(Debug, Default)]
pub(crate) struct Watched {
    /// `None` if its last read did not find it on this node.
    partition: Option<Arc<Partition>>,
    /// The last request that the metrics have counted for it.
    counted: u64,
    /// The value of [`Partition::changes`] at its last read.
    pub(crate) changes: u32,
    /// Whether the current request has compared the position of the follower with its log.
    pub(crate) is_compared: bool,
    /// Whether the leader may count each fetch of the session as one of this partition.
    pub(crate) has_idle_follower: bool,
}

impl Watched {
    /// Counts the requests up to `last` that have not read it.
    fn count_skipped(&mut self, last: u64) {
        if let Some(partition) = self.partition.as_ref().filter(|_| self.counted < last) {
            partition.traffic.skipped(last - self.counted);
            self.counted = last;
        }
    }
}

#[mutable]
impl Watch {
    /// Creates the watch for the first request of a session.
    pub(super) fn new(places: u32, conditions: Conditions) -> Self {
        let link = SessionLink::new(conditions.follower.is_some());
        let mut watch = Self {
            agenda: Agenda::default(),
            partitions: Vec::new(),
            link,
            conditions,
            request: 1,
        };
        watch.grow_to(places);
        watch
    }

    /// Begins an incremental request, after which the session has this number of places.
    pub(super) fn resume(&mut self, update: Update, places: u32) {
        let has_idle_follower = |place: &u32| {
            self.partitions.get(*place as usize).is_some_and(|it| it.has_idle_follower)
        };
        match update {
            // The fetches must not count for a forgotten partition. A new link ends that without
            // waiting for the lock of the partition.
            Update::Places { listed, forgotten } if !forgotten.iter().any(has_idle_follower) => {
                self.grow_to(places);
                for place in listed {
                    self.agenda.activate(place);
                }
                for place in forgotten {
                    self.partitions[place as usize].count_skipped(self.request);
                    self.set_replica(place, None);
                }
                self.request += 1;
            }
            _ => *self = Self::new(places, self.conditions),
        }
    }

    fn grow_to(&mut self, places: u32) {
        self.agenda.grow_to(places);
        self.partitions.reserve_exact(places as usize - self.partitions.len());
        self.partitions.resize_with(places as usize, Watched::default);
    }

    pub(crate) fn conditions(&self) -> Conditions {
        self.conditions
    }

    pub(crate) fn link(&self) -> &Arc<SessionLink> {
        &self.link
    }

    /// Begins a check. Returns the places that it has to read, and possibly forgotten ones.
    pub(crate) fn take_active(&mut self, conditions: Conditions) -> Vec<u32> {
        if conditions != self.conditions {
            self.unsubscribe_all();
            self.conditions = conditions;
            self.link = SessionLink::new(conditions.follower.is_some());
            self.agenda = Agenda::default();
            self.agenda.grow_to(self.partitions.len() as u32);
        }
        for place in self.link.take_changed() {
            self.agenda.notified(place);
        }
        self.agenda.take()
    }

    pub(crate) fn activate_all(&mut self) {
        (0..self.partitions.len() as u32).for_each(|place| self.agenda.activate(place));
    }

    /// Begins the read of a partition. Returns whether it is its first one in this request.
    pub(crate) fn begin_read(&mut self, place: u32) -> bool {
        let watched = &mut self.partitions[place as usize];
        watched.count_skipped(self.request - 1);
        let is_first = std::mem::replace(&mut watched.counted, self.request) < self.request;
        watched.is_compared &= !is_first;
        is_first
    }

    /// Stores the replica that a read has found. Returns whether it is another one than before: it
    /// may have been deleted, and recreated with the same name.
    pub(crate) fn set_replica(&mut self, place: u32, found: Option<&Arc<Partition>>) -> bool {
        let watched = &mut self.partitions[place as usize];
        if watched.partition.as_ref().map(Arc::as_ptr) == found.map(Arc::as_ptr) {
            return false;
        }
        watched.is_compared = false;
        let former = std::mem::replace(&mut watched.partition, found.cloned());
        if let Some(place) = former.and_then(|former| former.unsubscribe_session(&self.link)) {
            self.agenda.notified(place);
        }
        true
    }

    pub(crate) fn watched(&mut self, place: u32) -> &mut Watched {
        &mut self.partitions[place as usize]
    }

    pub(crate) fn end_read(&mut self, place: u32, is_idle: bool) {
        if is_idle {
            self.subscribe(place);
        } else {
            self.agenda.activate(place);
        }
    }

    /// Subscribes to the active partitions, for a fetch that waits on the result.
    pub(crate) fn subscribe_active(&mut self) -> Arc<SessionLink> {
        for index in 0..self.agenda.active().len() {
            self.subscribe(self.agenda.active()[index]);
        }
        self.link.clone()
    }

    fn subscribe(&mut self, place: u32) {
        let watched = &self.partitions[place as usize];
        if let Some(partition) = &watched.partition
            && self.agenda.subscribes(place)
        {
            partition.subscribe_session(&self.link, place, watched.changes);
        }
    }

    fn unsubscribe_all(&self) {
        for (place, watched) in (0..).zip(&self.partitions) {
            if let Some(partition) = &watched.partition
                && self.agenda.is_subscribed(place)
            {
                partition.unsubscribe_session(&self.link);
            }
        }
    }

    /// Counts the earlier requests in the metrics of the idle partitions.
    pub(super) fn count_skipped(&mut self) {
        self.partitions.iter_mut().for_each(|watched| watched.count_skipped(self.request - 1));
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.unsubscribe_all();
        self.partitions.iter_mut().for_each(|watched| watched.count_skipped(self.request));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::tests::lone_partition;

    #[tokio::test]
    async fn a_change_between_the_read_and_the_subscription_is_not_missed() {
        let reader = Reader::of_fetch(false, 0, true);
        let conditions =
            Conditions { follower: None, reader, may_redirect: false, offline_directories: 0 };
        for is_changed in [false, true] {
            let (partition, _directory) = lone_partition();
            let mut watch = Watch::new(1, conditions);
            assert_eq!(watch.take_active(conditions), [0]);
            watch.set_replica(0, Some(&partition));
            watch.watched(0).changes = partition.changes();
            if is_changed {
                drop(partition.take_log());
            }
            watch.end_read(0, true);
            assert_eq!(watch.take_active(conditions).len(), usize::from(is_changed));
        }
    }
}
