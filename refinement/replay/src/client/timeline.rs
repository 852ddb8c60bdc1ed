//! The states through which the replicas of a process have gone.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use kraftig_spec::cleanup::Purges;
use kraftig_spec::partition::client_trace::{Partition, Position, Topic, Write};
use kraftig_spec::partition::trace::{Step, TraceRecord};
use kraftig_spec::partition::{Answer, Effect, Event, Fetch, IsrRequest, Replica, Request};
use kraftig_spec::producer::Entry;
use kraftig_spec::repair::Holes;
use kraftig_spec::types::{NodeId, Offset};

use super::Rule;
use crate::Deviation;
use crate::partition::{Key, Replicas, Running, StableOffset};

/// The number of lines that the replicas of a process have written.
pub(super) type Time = u64;

/// The broker epoch of the leader in [`Timeline::isr_requests`].
pub(super) const ANY_BROKER_EPOCH: i64 = -1;

/// A state of a replica that has a log.
#[derive(Clone, Debug)]
pub(super) struct Moment {
    pub(super) time: Time,
    /// The replica when its metadata or its role has last changed, or when it has learned its
    /// latest offset. Its high watermark may be outdated.
    pub(super) replica: Rc<Replica>,
    pub(super) offsets: Offsets,
    pub(super) holes: Holes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Offsets {
    pub(super) start: Offset,
    /// `None` while the producers are unknown.
    pub(super) stable: Option<StableOffset>,
    pub(super) high_watermark: Offset,
    pub(super) safe_end: Offset,
    pub(super) end: Offset,
    pub(super) purges: Option<Purges>,
    /// The batches are still those of this moment if the replica has the same generation.
    pub(super) generation: u64,
}

/// A marker that a leader has appended.
pub(super) struct AppendedMarker {
    pub(super) time: Time,
    pub(super) write: Write,
    pub(super) end: Offset,
    pub(super) generation: u64,
}

/// The past of a replica. The lists are ordered by time.
#[derive(Default)]
pub(super) struct Timeline {
    moments: Vec<Moment>,
    /// The time from which on it has no log, because it is closed or deleted.
    ended: Option<Time>,
    /// The steps before which the driver has notified the fetch sessions of all earlier changes.
    notified: Vec<Time>,
    pub(super) markers: Vec<AppendedMarker>,
    /// The decisions about fetches of followers.
    pub(super) answers: Vec<(Time, Fetch, Answer)>,
    /// The fetches that the core has requested, with their leaders.
    pub(super) fetches: HashSet<(NodeId, Position)>,
    pub(super) isr_requests: HashSet<IsrRequest>,
}

impl Timeline {
    /// Returns the state at `time` and all later ones.
    pub(super) fn since(&self, time: Time) -> &[Moment] {
        if self.ended.is_some_and(|ended| ended <= time) {
            return &[];
        }
        &self.moments[self.moments.partition_point(|it| it.time <= time).saturating_sub(1)..]
    }

    /// Like [`since`](Self::since), with the earlier states that a fetch session may still assume.
    ///
    /// A driver traces a change and then notifies the sessions, both under the partition's lock. A
    /// session skips an idle partition without that lock, so it may respond between the two. Only
    /// a step for which the lock was acquired again shows that the notification is complete.
    pub(super) fn since_notified(&self, time: Time) -> &[Moment] {
        let earlier = &self.notified[..self.notified.partition_point(|it| *it <= time)];
        self.since(earlier.last().map_or(0, |step| step - 1))
    }

    fn add_step(&mut self, time: Time, step: &Step) {
        if matches!(
            step.event,
            Event::Fetch(_) | Event::Fetched(_) | Event::Known(_) | Event::Altered(_)
        ) {
            self.notified.push(time);
        }
        let Event::Fetch(fetch) = step.event else { return };
        self.answers.extend(step.effects.iter().find_map(|effect| match effect {
            Effect::Answer(answer) => Some((time, fetch, *answer)),
            _ => None,
        }));
    }

    fn add_state(&mut self, time: Time, running: &Running) {
        let replica = &running.replica;
        self.isr_requests.extend(replica.isr_request(ANY_BROKER_EPOCH));
        // The partition is locked until the log has changed.
        let Some(log) = running.log.as_ref().filter(|_| running.pending.is_none()) else { return };
        if let Some(Request::Fetch { leader, leader_epoch, offset, last_epoch }) = running.request()
        {
            let position = Position { leader_epoch: Some(leader_epoch), offset, last_epoch };
            self.fetches.insert((leader, position));
        }
        let offsets = Offsets {
            start: log.start,
            stable: running.batches.last_stable_offset(),
            high_watermark: replica.high_watermark(),
            safe_end: log.safe_end,
            end: log.end,
            purges: running.purges(),
            generation: running.batches.generation(),
        };
        let same_role = self.moments.last().filter(|last| {
            last.replica.known() == replica.known()
                && last.replica.is_leader() == replica.is_leader()
                && last.replica.latest().is_some() == replica.latest().is_some()
        });
        let holes = &running.repair.damage.holes;
        let replica = match same_role {
            Some(last) if last.offsets == offsets && last.holes == *holes => return,
            Some(last) => last.replica.clone(),
            None => Rc::new(replica.clone()),
        };
        self.moments.push(Moment { time, replica, offsets, holes: holes.clone() });
    }
}

/// The timelines of a process.
#[derive(Default)]
pub(super) struct Timelines {
    now: Time,
    by_number: HashMap<u64, Timeline>,
    /// The replicas by the name and by the id of their topic. There are several if the topic was
    /// created again, or if the replica was moved away and back.
    numbers: HashMap<Partition, Vec<u64>>,
}

impl Timelines {
    /// Adds a line that was applied to `replicas`. Returns the replica that it is about.
    pub(super) fn record<'a>(
        &mut self,
        replicas: &'a Replicas,
        record: &TraceRecord,
    ) -> Option<&'a (Key, Running)> {
        let number = record.replica()?;
        let found @ (_, running) = replicas.by_number(number)?;
        self.now += 1;
        let (time, timeline) = (self.now, self.by_number.entry(number).or_default());
        match record {
            TraceRecord::Opened(opened) => {
                for topic in [Topic::Id(opened.topic_id), Topic::Name(opened.topic.clone())] {
                    self.numbers.entry((topic, opened.partition)).or_default().push(number);
                }
            }
            TraceRecord::Appended { batches, .. } => {
                let markers = batches.iter().filter(|batch| {
                    running.replica.is_leader() && matches!(batch.entry, Some(Entry::Marker(_)))
                });
                timeline.markers.extend(markers.map(|batch| AppendedMarker {
                    time,
                    write: Write::of(batch),
                    end: batch.end,
                    generation: running.batches.generation(),
                }));
                // The next line has the offsets.
                return Some(found);
            }
            TraceRecord::FlushMessages { .. } => return Some(found),
            TraceRecord::Step(step) => timeline.add_step(time, step),
            TraceRecord::Closed { .. } | TraceRecord::Deleted { .. } => {
                timeline.ended.get_or_insert(time);
            }
            _ => {}
        }
        timeline.add_state(time, running);
        Some(found)
    }
}

/// What a message is compared with.
pub(super) struct Context<'a> {
    pub(super) node: NodeId,
    pub(super) replicas: &'a Replicas,
    pub(super) timelines: &'a Timelines,
}

impl Context<'_> {
    pub(super) fn now(&self) -> Time {
        self.timelines.now
    }

    /// Returns the partition of the latest replica with this name or id.
    pub(super) fn key(&self, partition: &Partition) -> Option<Key> {
        let number = self.timelines.numbers.get(partition)?.last()?;
        self.replicas.by_number(*number).map(|(key, _)| *key)
    }

    /// Requires that a replica of the partition passes `check`. Without one, `rule` is broken.
    pub(super) fn check(
        &self,
        partition: &Partition,
        rule: Rule,
        check: impl Fn(&Timeline, &Running) -> Result<(), Deviation>,
    ) -> Result<(), Deviation> {
        let numbers = self.timelines.numbers.get(partition).into_iter().flatten().rev();
        let results = numbers.filter_map(|number| {
            let (_, running) = self.replicas.by_number(*number)?;
            let timeline = self.timelines.by_number.get(number)?;
            Some(check(timeline, running).map_err(|deviation| deviation.of(&running.name)))
        });
        any_passes(results, || rule.broken(format!("the node has no replica of {partition:?}")))
    }
}

/// Succeeds if one of the results does. Otherwise returns the first deviation, or `none`.
pub(super) fn any_passes(
    results: impl IntoIterator<Item = Result<(), Deviation>>,
    none: impl FnOnce() -> Deviation,
) -> Result<(), Deviation> {
    let mut first = None;
    for result in results {
        let Err(deviation) = result else { return Ok(()) };
        first.get_or_insert(deviation);
    }
    Err(first.unwrap_or_else(none))
}
