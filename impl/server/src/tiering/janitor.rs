//! Deletes the remote segments of topics that are deleted, or no longer tiered. The leader of their
//! partition of the metadata topic does that, because such a topic may have no replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_spec::controller::{Image, MetadataVersion};
use kraftig_spec::tiering::Absence;
use kraftig_spec::types::Offset;
use tokio::time::sleep;

use super::Tiering;
use super::removal::{Deletion, Remover};
use crate::storage::Key;

/// What the janitor has observed about a partition with remote segments.
#[derive(Clone, Copy, Debug, Default)]
struct History {
    /// Whether an image has had its topic.
    has_existed: bool,
    /// The offset of the last record that has added a segment.
    last_added: i64,
    /// For how long it has been untiered since then, while this broker had current metadata.
    absent_for: Duration,
}

/// The state of a partition's topic in an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Presence {
    Tiered,
    Untiered,
    Missing,
}

/// One pass over the partitions.
#[derive(Clone, Copy, Debug)]
struct Round {
    metadata_end: Offset,
    /// The time that counts since the previous round. `None` if the metadata may be outdated.
    elapsed: Option<Duration>,
    settle: Duration,
}

impl History {
    /// Adds an observation. Returns the absence, unless the topic is tiered.
    fn observe(&mut self, round: Round, presence: Presence, last_added: i64) -> Option<Absence> {
        self.has_existed |= presence != Presence::Missing;
        let is_unchanged = std::mem::replace(&mut self.last_added, last_added) == last_added;
        let elapsed = round.elapsed.filter(|_| is_unchanged && presence != Presence::Tiered);
        self.absent_for = elapsed.map_or(Duration::ZERO, |elapsed| self.absent_for + elapsed);
        (presence != Presence::Tiered).then_some(Absence {
            metadata_end: round.metadata_end,
            is_deleted: presence == Presence::Missing && self.has_existed,
            is_settled: self.absent_for >= round.settle,
        })
    }
}

impl Tiering {
    pub(super) async fn delete_orphans(&self) {
        let (mut remover, mut histories) = (Remover::default(), BTreeMap::new());
        let (mut previous, mut committed) = (Instant::now(), None::<Offset>);
        loop {
            let (image, quorum) = (self.broker.metadata.load_full(), self.broker.quorum.status());
            // A paused process learns nothing, so a long interval does not count in full.
            let elapsed = previous.elapsed().min(2 * self.tick());
            let is_current = quorum.is_following && committed.is_some_and(|end| end <= image.end);
            (previous, committed) = (Instant::now(), quorum.high_watermark);
            let elapsed = is_current.then_some(elapsed);
            let round = Round { metadata_end: image.end, elapsed, settle: self.config.settle };
            let deletions = self.orphans(&image, round, &mut histories);
            drop(image);
            let delay = remover.round(self, &deletions).await;
            sleep(delay.max(self.tick())).await;
        }
    }

    /// Returns the partitions that have segments and are not tiered in `image`.
    fn orphans(
        &self,
        image: &Image,
        round: Round,
        histories: &mut BTreeMap<Key, History>,
    ) -> Vec<Deletion> {
        let (former, mut deletions) = (std::mem::take(histories), Vec::new());
        // An image with records of a newer release may lack a topic that exists.
        let is_supported = image.metadata_version().is_some_and(MetadataVersion::is_supported);
        if !is_supported || image.unreplayed.is_some() {
            return deletions;
        }
        let catalogs = self.broker.replicas.catalogs();
        for prefix in self.topic.led(image).into_iter().filter_map(|index| catalogs.prefix(index)) {
            for (key, partition) in
                prefix.partitions.iter().filter(|(_, it)| !it.catalog.is_empty())
            {
                let presence = if self.is_tiered_in(image, key.0) {
                    Presence::Tiered
                } else if image.topics.contains_key(&key.0) {
                    Presence::Untiered
                } else {
                    Presence::Missing
                };
                let mut history = former.get(key).copied().unwrap_or_default();
                if let Some(absence) = history.observe(round, presence, partition.last_added) {
                    let segments = partition.catalog.orphans(absence);
                    deletions.push(Deletion {
                        topic: partition.topic.clone(),
                        key: *key,
                        segments,
                    });
                }
                histories.insert(*key, history);
            }
        }
        deletions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);
    const ROUND: Round =
        Round { metadata_end: Offset(9), elapsed: Some(SECOND), settle: Duration::from_secs(2) };

    #[test]
    fn only_a_topic_that_has_existed_is_deleted() {
        let mut history = History::default();
        let is_deleted =
            [Presence::Missing, Presence::Tiered, Presence::Untiered, Presence::Missing]
                .map(|presence| history.observe(ROUND, presence, 1).map(|it| it.is_deleted));
        assert_eq!(is_deleted, [Some(false), None, Some(false), Some(true)]);
    }

    #[test]
    fn a_new_segment_outdated_metadata_and_tiering_restart_the_settle_time() {
        let outdated = Round { elapsed: None, ..ROUND };
        for (round, presence, last_added) in [
            (ROUND, Presence::Missing, 2),
            (outdated, Presence::Missing, 1),
            (ROUND, Presence::Tiered, 1),
        ] {
            let mut history = History { has_existed: false, last_added: 1, absent_for: SECOND };
            assert!(history.observe(round, presence, last_added).is_none_or(|it| !it.is_settled));
            let is_settled = [(); 2].map(|()| {
                history.observe(ROUND, Presence::Missing, last_added).unwrap().is_settled
            });
            assert_eq!(is_settled, [false, true]);
        }
    }
}
