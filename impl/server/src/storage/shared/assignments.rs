//! Replicas whose log directory has to be reported to the controller (KIP-858).

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use kraftig_host::sync::lock;
use kraftig_spec::controller::Assignment;
use kraftig_spec::types::{DirectoryId, TopicId};
use tokio::sync::Notify;

use super::cluster::Key;

/// The pending assignments.
#[derive(Debug, Default)]
pub(crate) struct Assignments {
    waiting: Mutex<BTreeMap<(TopicId, i32), DirectoryId>>,
    /// For each replica that has reported the target of a move: the number of its reports that were
    /// sent and not accepted. Acquired after `waiting`.
    unaccepted: Mutex<BTreeMap<Key, usize>>,
    more: Notify,
    /// Whether the `metadata.version` has directory assignments.
    pub(in crate::storage) supported: AtomicBool,
}

impl Assignments {
    pub(in crate::storage) fn are_supported(&self) -> bool {
        self.supported.load(Ordering::Relaxed)
    }

    /// Adds the assignment of one replica.
    pub(in crate::storage) fn report(&self, (topic_id, partition): Key, directory: DirectoryId) {
        self.extend([Assignment { topic_id, partition, directory }]);
    }

    /// Adds the target of a move, and begins to count the reports of its replica.
    pub(in crate::storage) fn report_target(&self, key: Key, target: DirectoryId) {
        lock(&self.unaccepted).entry(key).or_default();
        self.report(key, target);
    }

    /// Whether the controller has accepted each report of a replica since its first target.
    pub(in crate::storage) fn are_accepted(&self, key: Key) -> bool {
        let waiting = lock(&self.waiting);
        !waiting.contains_key(&key) && lock(&self.unaccepted).get(&key) == Some(&0)
    }

    /// Removes and returns up to `max_count` assignments, which then count as sent.
    fn take(&self, max_count: usize) -> Vec<(Key, DirectoryId)> {
        let mut waiting = lock(&self.waiting);
        let taken: Vec<_> = std::iter::from_fn(|| waiting.pop_first()).take(max_count).collect();
        let mut unaccepted = lock(&self.unaccepted);
        for (key, _) in &taken {
            unaccepted.entry(*key).and_modify(|count| *count += 1);
        }
        taken
    }

    /// Adds assignments. They replace earlier ones of the same replicas.
    pub(in crate::storage) fn extend(&self, assignments: impl IntoIterator<Item = Assignment>) {
        let mut waiting = lock(&self.waiting);
        waiting.extend(
            assignments.into_iter().map(|one| ((one.topic_id, one.partition), one.directory)),
        );
        if !waiting.is_empty() {
            self.more.notify_one();
        }
    }

    /// Waits for pending assignments, and removes and returns up to `max_count`.
    pub(in crate::storage) async fn next(
        &self,
        max_count: usize,
        is_hosted: impl Fn(Key) -> bool,
    ) -> Vec<Assignment> {
        loop {
            let taken = self.take(max_count);
            let assignment =
                |((topic_id, partition), directory)| Assignment { topic_id, partition, directory };
            // Some replicas may have been deleted meanwhile. One in a failed directory is still
            // reported, because the controller has to elect another leader.
            let taken = taken.into_iter().filter(|(key, _)| is_hosted(*key));
            let taken: Vec<_> = taken.map(assignment).collect();
            if !taken.is_empty() {
                return taken;
            }
            if lock(&self.waiting).is_empty() {
                self.more.notified().await;
            }
        }
    }

    /// Notes that the controller has accepted the assignments of the last request.
    pub(crate) fn confirm(&self, assignments: &[Assignment]) {
        let mut unaccepted = lock(&self.unaccepted);
        for one in assignments {
            // The request may be older than the count.
            let entry = unaccepted.entry((one.topic_id, one.partition));
            entry.and_modify(|count| *count = count.saturating_sub(1));
        }
    }

    /// Puts back assignments that the controller has not accepted, unless there are newer ones.
    pub(crate) fn put_back(&self, assignments: impl IntoIterator<Item = Assignment>) {
        let mut waiting = lock(&self.waiting);
        for one in assignments {
            waiting.entry((one.topic_id, one.partition)).or_insert(one.directory);
        }
    }
}
