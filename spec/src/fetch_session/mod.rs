//! Which partitions of a fetch session (KIP-227) a broker reads.
//!
//! Each fetch of a session stands for all of its partitions, and Kafka reads them all. Here, a
//! partition whose reader has everything is *idle*: no fetch reads it until it changes, or until a
//! request lists it. The others are *active*. The responses are the same.
//!
//! A *check* runs when a fetch arrives, and whenever it wakes up:
//!
//! 1. It passes the partitions that have notified the session to [`Agenda::notified`].
//! 2. It reads the partitions of [`Agenda::take`], and activates each again unless it
//!    [is idle](Visit::is_idle). For a follower, the leader has to [agree](follower_may_idle).
//! 3. It [subscribes](Agenda::subscribes) to those that have become idle, and to the active ones if
//!    the fetch waits. A partition that [has changed](has_missed) since its read notifies at once.
//!
//! The response has the results of the last check, unless a quota [withholds them](Reply).
//!
//! A [`Change`] notifies the sessions that it concerns, and ends their subscriptions. A session
//! that its client has abandoned therefore costs each partition one notification.
//!
//! The leader of an idle partition does not see the fetches of its follower. The session stores the
//! time of the last one for all partitions, and [`seen_while_idle`] derives the lag from that.

#[cfg(feature = "mutants")]
pub mod mutant;

mod agenda;
mod idle;
mod reply;
#[cfg(all(test, not(feature = "model")))]
mod tests;

#[cfg(feature = "model")]
pub(crate) use agenda::Place;
pub use agenda::{Agenda, Change, Subscriber, has_missed};
pub use idle::{Visit, follower_may_idle, needs_lag_check, seen_while_idle, stays_idle};
pub use reply::Reply;
