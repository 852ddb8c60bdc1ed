//! The acknowledged `DeleteRecords` requests of a partition, and the brokers that they bind.
//!
//! A deposed leader, or a follower outside of the ISR, may have missed a deletion. So a deletion
//! binds the broker that has acknowledged it, and the leaders from its leader epoch on. Its
//! response has no epoch. The next epoch in which that broker serves a request is at least as high.

use std::time::Duration;

use super::Rule;
use crate::cluster::anomaly::Anomaly;

#[derive(Debug, Default)]
pub struct Deletions(Vec<Deletion>);

#[derive(Debug)]
struct Deletion {
    /// The records below this offset are deleted.
    offset: i64,
    node: i32,
    acknowledged_at: Duration,
    /// An upper bound of its leader epoch, once one is known.
    epoch: Option<i32>,
}

impl Deletions {
    /// Adds the successful response of a broker to a request for `offset`.
    pub fn add(&mut self, offset: i64, node: i32, acknowledged_at: Duration) {
        self.0.push(Deletion { offset, node, acknowledged_at, epoch: None });
    }

    /// Notes that a broker has served a request with this current leader epoch.
    pub fn served_in(&mut self, epoch: i32, node: i32, requested_at: Duration) {
        for deletion in &mut self.0 {
            if deletion.node == node && deletion.acknowledged_at <= requested_at {
                deletion.epoch.get_or_insert(epoch);
            }
        }
    }

    /// Checks an offset that a broker serves, or at which its log starts. `leads` is its leader
    /// epoch, if it is known to respond as the leader.
    pub fn check(
        &self,
        offset: i64,
        node: i32,
        leads: Option<i32>,
        requested_at: Duration,
    ) -> Result<(), Anomaly> {
        let earlier = || self.0.iter().filter(|it| it.acknowledged_at <= requested_at);
        let is_later_leader = |it: &Deletion| it.epoch.is_some_and(|epoch| Some(epoch) <= leads);
        let binding = earlier().filter(|it| it.node == node || is_later_leader(it));
        let highest = binding.max_by_key(|it| it.offset);
        let is_higher = |it: &Deletion| highest.is_none_or(|highest| it.offset > highest.offset);
        if leads.is_some() && earlier().any(is_higher) {
            Rule::DeletedStayDeleted.excused("the leader may have been deposed");
        }
        let Some(deletion) = highest else { return Ok(()) };
        Rule::DeletedStayDeleted.require(offset >= deletion.offset, || {
            format!(
                "node {node} serves offset {offset} to a request at {requested_at:.3?}, but node \
                 {} has acknowledged the deletion up to {} at {:.3?}",
                deletion.node, deletion.offset, deletion.acknowledged_at
            )
        })
    }
}
