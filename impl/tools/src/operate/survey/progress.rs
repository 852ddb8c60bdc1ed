//! Decides which groups are behind, and which of those are stuck.
//!
//! A group that is catching up is behind, too. It is only stuck if it does not advance, and clients
//! commit too rarely for one survey to wait for that. So there are two proofs: its offset has been
//! the same in earlier surveys, or the log of its commits has no recent record.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use futures_util::future::join_all;
use kraftig_spec::controller::GROUPS_TOPIC;
use kraftig_spec::java;
use kraftig_wire::Str;
use tokio::time::Instant;

use super::brokers::Cluster;
use super::groups::{Candidate, Lagging, MARKER_LAG};
use super::nodes::{NoResult, Stage};
use super::partitions::{self, Key};

/// Since when each group has had lag at its committed offset in a partition.
#[derive(Default)]
pub(super) struct Stalls(BTreeMap<(String, Key, i64), Instant>);

impl Stalls {
    /// Sets the partitions in which the groups have not advanced for `max_lag`.
    pub(super) fn update(&mut self, candidates: &mut [Candidate], now: Instant, max_lag: Duration) {
        let previous = mem::take(&mut self.0);
        for Candidate { group, lagging, stalled, .. } in candidates {
            for Lagging { key, committed, .. } in &*lagging {
                let position = (group.id.clone(), key.clone(), *committed);
                let since = previous.get(&position).copied().unwrap_or(now);
                if now - since > max_lag {
                    stalled.insert(key.clone());
                }
                self.0.insert(position, since);
            }
        }
    }
}

/// Marks the groups that have not read records from before `limit_ms`. Returns the leaders without
/// a result.
pub(super) async fn mark(
    stage: Stage<'_>,
    cluster: &Cluster,
    partitions: &partitions::Reading,
    candidates: &mut [Candidate],
    limit_ms: i64,
) -> Vec<(i32, NoResult)> {
    // Zero if the user may not describe the topic.
    let log_count = partitions.count(&Str::from_static(GROUPS_TOPIC));
    let mut keys = Vec::new();
    for Candidate { group, lagging, .. } in candidates.iter().filter(|it| !it.lagging.is_empty()) {
        keys.extend(lagging.iter().map(|it| it.key.clone()));
        keys.extend(commit_log(&group.id, log_count));
    }
    let shares = partitions.by_leader(cluster, &keys);
    let queries: Vec<_> =
        shares.iter().map(|share| partitions::offsets(stage, share, limit_ms, false)).collect();
    let results = join_all(queries).await;
    let (mut first_recent, mut failures) = (BTreeMap::new(), Vec::new());
    for (share, result) in shares.iter().zip(results) {
        match result {
            Ok(offsets) => first_recent.extend(offsets),
            Err(why) => failures.push((share.leader, why)),
        }
    }
    for Candidate { group, lagging, stalled, .. } in candidates {
        // A group that starts writes its first record at the end of its rebalance. The
        // progress of a share group is in other logs.
        let commits = group.state == "Stable" && !group.is_share();
        let log = commit_log(&group.id, log_count).filter(|_| commits);
        let is_silent = log.is_some_and(|log| matches!(first_recent.get(&log), Some(Ok(..0))));
        for Lagging { key, finished, .. } in &*lagging {
            let is_behind = match first_recent.get(key) {
                // All records are old.
                Some(Ok(..0)) => true,
                Some(Ok(offset)) => offset - finished > MARKER_LAG,
                Some(Err(_)) | None => false,
            };
            group.behind |= is_behind;
            group.stuck |= is_behind && (is_silent || stalled.contains(key));
        }
    }
    failures
}

/// Returns the partition that stores the commits of a group.
pub(super) fn commit_log(group: &str, log_count: i32) -> Option<Key> {
    let index = java::hash_code(group).checked_abs().unwrap_or(0).checked_rem(log_count)?;
    Some((Str::from_static(GROUPS_TOPIC), index))
}
