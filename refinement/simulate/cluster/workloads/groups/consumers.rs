//! A group of `kraftig_client::Consumer`s that start, close, are killed, and are paused beyond
//! their sessions.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use kraftig_client::{Consumer, ConsumerOptions, Error, Event, GroupOptions, Source, Start};
use kraftig_host::simulated::{Process, now};
use kraftig_wire::{ErrorCode, Str};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::super::topics::Topic;
use super::client::{Client, fetch_request};
use super::descriptions::{STABLE, describe, is_listed_as_stable};
use super::stream::{Received, TOPIC, Writer};
use super::{POLL_INTERVAL, Protocols, Rule, Shared, heartbeat_interval, pause, session_timeout};
use crate::cluster::context::{Context, options};
use crate::cluster::settings::{Mode, pick};

/// The number of checks for progress after which further records are written. A delayed commit may
/// have replaced that of the last ones.
const CHECKS_PER_WRITE: usize = 15;

/// Changes the members while there are faults. Then waits until the old ones and a new one share
/// the partitions, and have read and committed all records.
pub(super) async fn run(shared: &Rc<Shared>, topic: Topic) {
    let mut group = Group::new(shared, topic);
    let mut writer = Writer::new(shared);
    tokio::join!(group.change_during_faults(), writer.write_during_faults());
    for running in group.slots.iter().flat_map(|slot| &slot.running) {
        running.process.resume();
    }
    group.add_slot();
    let mut lacked = String::new();
    'progress: loop {
        let mut ends = Vec::new();
        while ends.len() < writer.partitions as usize {
            shared.context.waits_for(format!("a write to {TOPIC}-{}{lacked}", ends.len()));
            match writer.write(ends.len() as i32).await {
                Some(end) => ends.push(end),
                None => sleep(POLL_INTERVAL).await,
            }
        }
        for _ in 0..CHECKS_PER_WRITE {
            sleep(POLL_INTERVAL).await;
            match group.check_progress(&ends).await {
                Ok(()) => break 'progress,
                Err(what) => {
                    lacked = format!(", after it has waited for {what}");
                    shared.context.waits_for(what);
                }
            }
        }
    }
    for running in group.slots.iter().flat_map(|slot| &slot.running) {
        running.process.kill();
    }
}

struct Group {
    client: Client,
    id: Str,
    topic: Topic,
    protocols: Protocols,
    received: Rc<Received>,
    slots: Vec<Slot>,
    /// The number of consumers so far.
    started: u32,
}

/// A machine that runs one consumer at a time.
struct Slot {
    is_static: bool,
    running: Option<Running>,
}

struct Running {
    client_id: Str,
    process: Process,
    /// The consumer closes when this is dropped.
    _open: oneshot::Sender<()>,
    paused_until: Duration,
}

impl Group {
    fn new(shared: &Rc<Shared>, topic: Topic) -> Self {
        let mut client = Client::new(shared, "groups");
        let (id, protocols) = (shared.group("consumers"), Protocols::new(&mut client.random));
        Self {
            client,
            id,
            topic,
            protocols,
            received: Rc::default(),
            slots: Vec::new(),
            started: 0,
        }
    }

    async fn change_during_faults(&mut self) {
        let context = self.client.shared.context.clone();
        self.add_slot();
        self.add_slot();
        loop {
            pause(&context, &mut self.client.random, 400..1400).await;
            if !context.has_faults() {
                return;
            }
            for running in self.slots.iter().flat_map(|slot| &slot.running) {
                if running.paused_until <= now() {
                    running.process.resume();
                }
            }
            let index = self.client.random.usize(..self.slots.len());
            self.change(index, &context);
            let stopped = self.slots.iter().position(|slot| slot.running.is_none());
            if let Some(index) = stopped.filter(|_| self.client.random.bool()) {
                self.start(index);
            }
        }
    }

    fn change(&mut self, index: usize, context: &Context) {
        let slot = &mut self.slots[index];
        let running = slot.running.as_mut().filter(|running| !running.process.is_paused());
        let Some(Running { client_id, process, paused_until, .. }) = running else { return };
        match self.client.random.u8(..7) {
            0 => {
                tracing::debug!("Closes {client_id}");
                slot.running = None;
            }
            1 => {
                tracing::debug!("Kills {client_id}");
                process.kill();
                slot.running = None;
            }
            2 => {
                tracing::debug!("Pauses {client_id}");
                process.pause();
                *paused_until = now() + session_timeout(context);
            }
            _ => {}
        }
    }

    fn add_slot(&mut self) {
        self.slots.push(Slot { is_static: self.client.random.u8(..3) == 0, running: None });
        self.start(self.slots.len() - 1);
    }

    fn start(&mut self, index: usize) {
        let (context, random) = (&self.client.shared.context, &mut self.client.random);
        let name = format!("groups-consumer-{}", index + 1);
        self.started += 1;
        let client_id = Str::from(format!("consumer-{}", self.started));
        let group = GroupOptions {
            id: self.id.to_string(),
            instance_id: self.slots[index].is_static.then(|| name.clone()),
            protocol: self.protocols.next(random),
            session_timeout: session_timeout(context),
            heartbeat_interval: heartbeat_interval(context),
            rebalance_timeout: session_timeout(context),
            assignor: pick(random, &[None, None, Some("range")]).map(str::to_owned),
        };
        tracing::debug!("Starts {client_id} with {group:?}");
        let options = ConsumerOptions {
            reset: Some(Start::Earliest),
            max_wait: Duration::from_millis(800),
            auto_commit: Some(Duration::from_millis(500)),
            metadata_max_age: Duration::from_millis(1500),
            group: Some(group),
            ..ConsumerOptions::default()
        };
        let source = if random.u8(..4) == 0 {
            Source::Matching(Arc::new(|name| name.starts_with(TOPIC)))
        } else {
            Source::Topics(vec![TOPIC.into()])
        };
        let (open, closed) = oneshot::channel();
        let application = Application {
            context: context.clone(),
            client_id: client_id.clone(),
            received: self.received.clone(),
        };
        let process = context.spawn(&name, application.run(options, source, closed)).process;
        self.slots[index].running =
            Some(Running { client_id, process, _open: open, paused_until: Duration::ZERO });
    }

    /// Fails with what is missing until the group is stable, and has committed each of `ends`.
    async fn check_progress(&mut self, ends: &[i64]) -> Result<(), String> {
        let id = self.id.clone();
        let mut partitions = (0..).zip(ends);
        if let Some((index, end)) =
            partitions.find(|(index, end)| self.received.end(*index) < **end)
        {
            return Err(format!("a consumer that reads {TOPIC}-{index} up to {end}"));
        }
        let described = describe(&mut self.client, &id).await;
        let described = described.ok_or_else(|| format!("a description of {id}"))?;
        let running = self.slots.iter().flat_map(|slot| &slot.running);
        let mut running: Vec<_> = running.map(|running| &running.client_id).collect();
        let mut members: Vec<_> =
            described.members.iter().map(|(client_id, _)| client_id).collect();
        running.sort();
        members.sort();
        let assigned: usize = described.members.iter().map(|(_, assigned)| assigned.len()).sum();
        if described.state != STABLE || members != running || assigned != ends.len() {
            return Err(format!("a stable {id} of {running:?}, instead of {described:?}"));
        }
        let request = fetch_request(std::slice::from_ref(&id), Some(&self.topic), false);
        let groups = self.client.fetch(10, &request).await.unwrap_or_default().groups;
        let topics = groups.into_iter().flat_map(|group| group.topics);
        let committed: Vec<i64> =
            topics.flat_map(|topic| topic.partitions).map(|it| it.committed_offset).collect();
        if !ends.iter().enumerate().all(|(index, end)| committed.get(index) >= Some(end)) {
            return Err(format!("the offsets {ends:?} in {id}, instead of {committed:?}"));
        }
        let is_listed = is_listed_as_stable(&mut self.client, &id).await;
        if is_listed { Ok(()) } else { Err(format!("{id} in the list of stable groups")) }
    }
}

/// The program around a consumer.
struct Application {
    context: Context,
    client_id: Str,
    received: Rc<Received>,
}

impl Application {
    /// Polls a consumer until `closed` completes. After an error, it starts another one.
    async fn run(self, config: ConsumerOptions, source: Source, mut closed: oneshot::Receiver<()>) {
        let client = options(&self.client_id);
        loop {
            let mut consumer =
                Consumer::new(self.context.brokers(), &client, config.clone(), source.clone());
            let error = tokio::select! {
                error = self.poll(&mut consumer) => error,
                _ = &mut closed => {
                    let result = consumer.close().await;
                    return tracing::debug!("Closed: {result:?}");
                }
            };
            drop(consumer);
            tracing::debug!("Failed: {error}");
            let why = || format!("{} fails: {error}", self.client_id);
            self.context.check(Rule::GroupErrorIsExpected.require(is_expected(&error), why));
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn poll(&self, consumer: &mut Consumer) -> Error {
        loop {
            match consumer.poll(Duration::from_mins(1)).await {
                Ok(Some(Event::Records(fetched))) => {
                    let (index, first) = (fetched.partition.1, fetched.first_offset());
                    tracing::debug!(
                        "Reads {TOPIC}-{index} from {first} to {}",
                        fetched.next_offset
                    );
                    let result =
                        self.received.add(&self.client_id, index, first, fetched.next_offset);
                    if self.context.settings().mode == Mode::Within {
                        self.context.check(result);
                    }
                }
                Ok(Some(event)) => tracing::debug!("{event:?}"),
                Ok(None) => {}
                Err(error) => return error,
            }
        }
    }
}

/// A consumer fails if it reaches no broker at its start, or if a delayed request of its
/// predecessor takes its `group.instance.id`.
fn is_expected(error: &Error) -> bool {
    matches!(
        error.code(),
        None | Some(ErrorCode::FENCED_INSTANCE_ID | ErrorCode::UNRELEASED_INSTANCE_ID)
    )
}
