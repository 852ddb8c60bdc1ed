//! Finds the offsets of groups that are outside of their logs. Their lag means nothing. Also finds
//! the empty logs, in which a group needs no offset.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use super::GroupOffset;
use super::brokers::Cluster;
use super::groups::{Candidate, MARKER_LAG};
use super::nodes::Stage;
use super::partitions::{self, EARLIEST, Key, LATEST};

/// The first and the end offsets of partitions.
#[derive(Default)]
pub(super) struct Bounds {
    starts: BTreeMap<Key, i64>,
    ends: BTreeMap<Key, i64>,
}

fn key(offset: &GroupOffset) -> Key {
    (offset.topic.as_str().into(), offset.partition)
}

/// Returns the partitions in which a group is not exactly at the end, or has no offset.
pub(super) fn suspects(groups: &[Candidate], partitions: &partitions::Reading) -> BTreeSet<Key> {
    let offsets = groups.iter().flat_map(|candidate| &candidate.group.offsets);
    let elsewhere = offsets.filter(|it| partitions.end(&key(it)) != Some(it.committed)).map(key);
    let without_offset = groups.iter().flat_map(|candidate| &candidate.without_offset);
    elsewhere.chain(without_offset.cloned()).collect()
}

/// Queries the ends again, because a group may have passed those that were read beside its offsets.
/// A partition whose leader does not respond has a finding of its own.
pub(super) async fn query(
    stage: Stage<'_>,
    cluster: &Cluster,
    partitions: &partitions::Reading,
    keys: &BTreeSet<Key>,
) -> Bounds {
    let shares = partitions.by_leader(cluster, keys);
    let all = async |timestamp| {
        let queries =
            shares.iter().map(|share| partitions::offsets(stage, share, timestamp, false));
        let found = join_all(queries).await.into_iter().flatten().flatten();
        found.filter_map(|(key, offset)| Some((key, offset.ok()?))).collect()
    };
    Bounds { starts: all(EARLIEST).await, ends: all(LATEST).await }
}

impl Bounds {
    pub(super) fn mark(&self, groups: &mut [Candidate]) {
        for offset in groups.iter_mut().flat_map(|candidate| &mut candidate.group.offsets) {
            let key = key(offset);
            let deleted = self.starts.get(&key).map(|start| start.saturating_sub(offset.committed));
            offset.missed = deleted.filter(|deleted| *deleted > MARKER_LAG).unwrap_or(0);
            offset.outside_log =
                offset.missed > 0 || self.ends.get(&key).is_some_and(|end| offset.committed > *end);
        }
        for Candidate { group, without_offset, .. } in groups {
            group.partitions_without_offset =
                without_offset.iter().filter(|key| !self.is_emptied(key)).count();
        }
    }

    /// Whether all records of a partition are known to be deleted.
    fn is_emptied(&self, key: &Key) -> bool {
        self.starts.get(key).zip(self.ends.get(key)).is_some_and(|(start, end)| start >= end)
    }
}
