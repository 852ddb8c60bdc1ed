//! Applies retention to the tiered replicas, and schedules their uploads.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::problems::Activity;
use super::upload::{Started, Stop};
use super::{Backoff, Tiering, blocking};
use crate::net::client::BoxFuture;
use crate::storage::{Key, Partition, now_ms};

/// The partitions that have a segment to upload. Each uploads one, and returns to the end.
#[derive(Default)]
struct Queue {
    waiting: VecDeque<Arc<Partition>>,
    /// The partitions that wait, or whose upload runs.
    scheduled: BTreeSet<Key>,
    /// The partitions whose last upload has failed, while none of theirs runs.
    retries: BTreeMap<Key, Retry>,
}

struct Retry {
    at: Instant,
    backoff: Backoff,
    started: Option<Started>,
}

impl Queue {
    /// Schedules those of all `due` partitions that are not scheduled, and do not wait for a retry.
    fn schedule(&mut self, due: Vec<Arc<Partition>>) {
        let keys: BTreeSet<Key> = due.iter().map(|partition| partition.key()).collect();
        self.retries.retain(|key, _| keys.contains(key));
        let now = Instant::now();
        for partition in due {
            let key = partition.key();
            if self.retries.get(&key).is_none_or(|it| it.at <= now) && self.scheduled.insert(key) {
                self.waiting.push_back(partition);
            }
        }
    }

    fn pop(&mut self) -> Option<(Arc<Partition>, Option<Retry>)> {
        let partition = self.waiting.pop_front()?;
        let retry = self.retries.remove(&partition.key());
        Some((partition, retry))
    }
}

impl Tiering {
    /// Runs retention, and beside it two uploads at a time.
    pub(super) async fn tend_and_upload(&self) {
        let (queue, more) = (Mutex::default(), Notify::new());
        tokio::join!(
            self.keep_tending(&queue, &more),
            self.keep_uploading(&queue, &more),
            self.keep_uploading(&queue, &more),
        );
    }

    async fn keep_tending(&self, queue: &Mutex<Queue>, more: &Notify) {
        let mut reviewed = Instant::now();
        loop {
            // Total retention passes all remote segments, so it runs less often.
            let reviews = reviewed.elapsed() >= self.config.task_interval;
            if reviews {
                reviewed = Instant::now();
            }
            let due = self.tend(self.broker.replicas.tiered(), reviews).await;
            lock(queue).schedule(due);
            more.notify_waiters();
            sleep(self.tick()).await;
        }
    }

    /// Applies retention to partitions, and returns those that have a segment to upload.
    async fn tend(&self, partitions: Vec<Arc<Partition>>, reviews: bool) -> Vec<Arc<Partition>> {
        if partitions.is_empty() {
            return partitions;
        }
        let replicas = self.broker.replicas.clone();
        let keys = partitions.iter().map(|partition| partition.key());
        let looks_fail = lock(&self.problems).has_failed(Activity::Lookout);
        let sightings = |key| self.sightings_of(key).for_retention(looks_fail);
        let copies: Vec<_> = keys.map(|key| (sightings(key), self.replaceable(key))).collect();
        let tended = blocking(move || {
            let (mut raised, mut awaiting, mut due) = (Vec::new(), Vec::new(), Vec::new());
            for (partition, (sightings, missing)) in partitions.into_iter().zip(&copies) {
                let now = now_ms();
                let tend = || partition.tend_tiers(now, reviews, sightings);
                if replicas.while_serving(tend) == Some(true) {
                    raised.push(partition.clone());
                }
                if partition.awaits_producers() {
                    awaiting.push((partition.key(), partition));
                } else if partition.has_due_upload(now)
                    || partition.due_replacement(now, missing).is_some()
                {
                    due.push(partition);
                }
            }
            Ok((raised, awaiting, due))
        });
        let (raised, awaiting, mut due) = tended.await.unwrap_or_default();
        due.retain(|partition| self.may_upload(partition.key()));
        lock(&self.awaiting_producers).extend(awaiting);
        if !raised.is_empty() {
            // After a failure, the periodic checkpoint stores them. No object is deleted before.
            self.broker.replicas.persist_starts(&raised).await;
        }
        due
    }

    async fn keep_uploading(&self, queue: &Mutex<Queue>, more: &Notify) {
        loop {
            // Created before the check, so that no change is missed.
            let scheduled = more.notified();
            let next = lock(queue).pop();
            let Some((partition, retry)) = next else {
                scheduled.await;
                continue;
            };
            let key = partition.key();
            let (mut backoff, mut started) = retry.map_or_default(|it| (it.backoff, it.started));
            // Boxed, so that the type of the layer's task stays small.
            let upload: BoxFuture<'_, _> = Box::pin(self.upload_next(&partition, &mut started));
            let uploaded = upload.await;
            let due =
                if uploaded.is_ok() { self.tend(vec![partition], false).await } else { Vec::new() };
            let mut queue = lock(queue);
            if due.is_empty() {
                queue.scheduled.remove(&key);
            }
            queue.waiting.extend(due);
            if let Err(stop @ (Stop::Unreadable | Stop::Unavailable)) = uploaded {
                self.counters.failed_copies.fetch_add(1, Ordering::Relaxed);
                let at = Instant::now() + backoff.next_delay();
                let started = started.filter(|_| stop == Stop::Unavailable);
                queue.retries.insert(key, Retry { at, backoff, started });
            }
        }
    }
}
