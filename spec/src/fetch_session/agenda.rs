//! The active partitions of a session, and its subscriptions.

use std::mem;

use kraftig_mutable::mutable;

/// The partitions that the next check of a session reads. Each is identified by its *place*, a
/// number from 0.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Agenda {
    pub(crate) active: Vec<u32>,
    pub(crate) places: Vec<Place>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Place {
    pub(crate) is_active: bool,
    /// Whether the partition will notify the session, or has done so since the last check began.
    pub(crate) is_subscribed: bool,
}

#[mutable]
impl Agenda {
    /// Extends the agenda to this number of places. The new ones are active.
    pub fn grow_to(&mut self, count: u32) {
        let new = self.places.len() as u32..count;
        self.places.extend(new.clone().map(|_| Place { is_active: true, is_subscribed: false }));
        self.active.extend(new);
    }

    /// Makes the next check read a partition.
    #[inline]
    pub fn activate(&mut self, place: u32) {
        if !mem::replace(&mut self.places[place as usize].is_active, true) {
            self.active.push(place);
        }
    }

    /// Handles the end of a subscription.
    #[inline]
    pub fn notified(&mut self, place: u32) {
        self.places[place as usize].is_subscribed = false;
        self.activate(place);
    }

    /// Returns the active partitions.
    pub fn active(&self) -> &[u32] {
        &self.active
    }

    /// Returns the active partitions for a check. Those that it does not activate again are idle.
    pub fn take(&mut self) -> Vec<u32> {
        for place in &self.active {
            self.places[*place as usize].is_active = false;
        }
        mem::take(&mut self.active)
    }

    /// Notes that the session needs a subscription. Returns whether it had none.
    #[inline]
    pub fn subscribes(&mut self, place: u32) -> bool {
        !mem::replace(&mut self.places[place as usize].is_subscribed, true)
    }

    /// Returns whether a partition may still have a subscription of the session.
    #[inline]
    pub fn is_subscribed(&self, place: u32) -> bool {
        self.places[place as usize].is_subscribed
    }
}

/// Returns whether a subscription comes too late. A partition counts its changes: it had `at_read`
/// when the session read it, and has `now`.
#[inline]
#[mutable]
pub fn has_missed(at_read: u32, now: u32) -> bool {
    at_read != now
}

/// A change of a partition that a fetch may wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    /// The leader has appended records.
    Append,
    /// The high watermark has advanced.
    Commit,
    /// Any other, such as a new leader, ISR or log start offset.
    Other,
}

/// The client of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Subscriber {
    /// A consumer.
    Consumer,
    /// A follower.
    Follower {
        /// Whether its active partitions will be checked soon, also without a notification. That
        /// finds all commits: an idle partition has nothing to commit.
        ignores_commits: bool,
    },
}

#[mutable]
impl Change {
    /// Returns whether a subscriber is notified. Otherwise it keeps its subscription.
    #[inline]
    pub fn concerns(self, subscriber: Subscriber) -> bool {
        match (self, subscriber) {
            (Self::Append, _) => subscriber != Subscriber::Consumer,
            (Self::Commit, Subscriber::Follower { ignores_commits }) => !ignores_commits,
            (Self::Commit | Self::Other, _) => true,
        }
    }
}
