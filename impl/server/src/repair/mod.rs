//! Fills the holes of damaged replicas with the batches of other replicas, the *donors*.
//! [`kraftig_spec::repair`] has the rules. This module schedules the attempts: [`round`] makes one,
//! [`donor`] has its requests, and [`donation`] responds to them.

mod donation;
mod donor;
pub(crate) mod handlers;
mod round;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_host::task::spawn_blocking;
use kraftig_spec::types::NodeId;
use kraftig_wire::ErrorCode;
use tokio::time::sleep_until;

use crate::broker::Broker;
use crate::storage::{Key, Partition};
pub(crate) use donation::{donate, is_for_repair};
use donor::Donors;
use round::{Obstacle, Round};

/// The pause after the first round that leaves a hole. It doubles up to the maximum.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// The report of a missing donor ends a resignation. If a [round](Round::run) has failed
/// because of its own log, the report follows only when the pause has grown to this.
const HINDERED_PAUSE: Duration = Duration::from_secs(8);

/// When the holes that a round has left are tried again.
#[derive(Debug, PartialEq, Eq)]
struct Retry {
    holes: Vec<Range<i64>>,
    pause: Duration,
    due: Instant,
}

impl Retry {
    /// `earlier` counts only if the round has changed nothing.
    fn after(earlier: Option<&Self>, holes: Vec<Range<i64>>, now: Instant) -> Self {
        let earlier = earlier.filter(|earlier| earlier.holes == holes);
        let pause = earlier.map_or(FIRST_PAUSE, |earlier| MAX_PAUSE.min(2 * earlier.pause));
        Self { holes, pause, due: now + pause }
    }
}

/// Repairs the replicas of this broker, one at a time. Never returns.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut retries = BTreeMap::new();
    let mut published_offset = broker.controller.published_offset();
    let mut brokers = Vec::new();
    loop {
        let active = active_brokers(&broker);
        if active.iter().any(|process| !brokers.contains(process)) {
            // It may be a donor.
            retries.clear();
        }
        brokers = active;
        retries = repair_due(&broker, retries).await;
        let Some(due) = retries.values().map(|retry| retry.due).min() else {
            broker.replicas.damage_changed().await;
            continue;
        };
        tokio::select! {
            () = broker.replicas.damage_changed() => {}
            Ok(()) = published_offset.changed() => {}
            () = sleep_until(due) => {}
        }
    }
}

/// Returns the active brokers with their broker epochs.
fn active_brokers(broker: &Broker) -> Vec<(NodeId, i64)> {
    let image = broker.metadata.load();
    image.brokers.values().filter(|it| it.is_active()).map(|it| (it.id, it.epoch)).collect()
}

/// Makes a round for each replica with new holes or a due retry. Returns the retries of the
/// replicas that still have holes.
async fn repair_due(
    broker: &Arc<Broker>,
    mut earlier: BTreeMap<Key, Retry>,
) -> BTreeMap<Key, Retry> {
    let mut retries = BTreeMap::new();
    let mut donors = Donors::new(broker.clone());
    for partition in broker.replicas.damaged() {
        let (key, before) = (partition.key(), holes_of(&partition));
        if before.is_empty() {
            continue;
        }
        let retry = match earlier.remove(&key) {
            Some(retry) if retry.holes == before && Instant::now() < retry.due => retry,
            retry => {
                let obstacle = Round::new(broker, &partition).run(&mut donors).await;
                let left = holes_of(&partition);
                if left.is_empty() {
                    continue;
                }
                // After a change, the next round follows soon, and decides on the report.
                let is_unchanged = left == before;
                let retry = Retry::after(retry.as_ref(), left, Instant::now());
                let is_final = match obstacle {
                    Obstacle::NoDonor => true,
                    Obstacle::OwnLog => retry.pause >= HINDERED_PAUSE,
                    Obstacle::Roles => false,
                };
                if is_unchanged && is_final {
                    report_no_donor(&partition, &retry.holes);
                }
                retry
            }
        };
        retries.insert(key, retry);
    }
    retries
}

fn holes_of(partition: &Partition) -> Vec<Range<i64>> {
    partition.damage().map_or_default(|damage| damage.holes)
}

fn report_no_donor(partition: &Partition, holes: &[Range<i64>]) {
    if partition.damage().is_some_and(|damage| !damage.lacks_donor) {
        let holes: Vec<_> = holes.iter().map(offsets_text).collect();
        tracing::error!(
            "Cannot repair {}-{}: neither its files nor a replica that is online can provide \
             offsets {}. Retrying. If none has them, `kraftig storage give-up` continues without them",
            partition.topic,
            partition.index,
            holes.join(", ")
        );
        partition.notice_no_donor();
    }
}

/// Formats a range with its first and its last offset.
fn offsets_text(offsets: &Range<i64>) -> String {
    format!("{} to {}", offsets.start, offsets.end - 1)
}

/// Runs `work`, which reads or writes segments, on a thread that may block.
async fn blocking<T: Send + 'static>(
    partition: &Arc<Partition>,
    work: impl FnOnce(&Partition) -> Result<T, ErrorCode> + Send + 'static,
) -> Result<T, ErrorCode> {
    let partition = partition.clone();
    spawn_blocking(move || work(&partition)).await.unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_doubles_while_the_holes_stay_the_same() {
        let (now, holes) = (Instant::now(), vec![3..5, 7..9]);
        let mut retry = Retry::after(None, holes.clone(), now);
        for seconds in [1, 2, 4, 8, 16, 30, 30] {
            assert_eq!(retry.due, now + Duration::from_secs(seconds));
            retry = Retry::after(Some(&retry), holes.clone(), now);
        }
        assert_eq!(Retry::after(Some(&retry), vec![3..4, 7..9], now).pause, FIRST_PAUSE);
    }
}
