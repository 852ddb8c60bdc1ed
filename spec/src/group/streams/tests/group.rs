//! A streams group with its context and log, and the events of its test scripts.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::text::{as_text, join, result_as_text, tasks, topology};
use crate::group::step::start_with_options;
use crate::group::streams::{Endpoint, Heartbeat, Record, Settings, Topology};
use crate::group::test_scripts::assigned::{Cluster, context, id_of, run};
use crate::group::test_scripts::compaction::{assert_replays_to, replayed};
use crate::group::without_records::checked_step_with;
use crate::group::{
    self, Answer, Caller, Client, Commit, Committing, Config, Effect, Event, Group, Join, MemberId,
    Options, Protocol, Text, Timer, TopicPartition, commit_in_transaction, replay,
};

pub(super) const CALLER: Caller = Caller(0);

pub(super) struct TestGroup {
    pub(super) group: Group,
    pub(super) topics: Cluster,
    /// The topology with which members join.
    topology: Topology,
    settings: Settings,
    required_tags: Vec<Text>,
    now: i64,
    log: Vec<group::Record>,
    /// Maximum number of tags or subtopologies in a record.
    capacity: usize,
    /// The epoch of the table of endpoints that each member has received.
    endpoints_epochs: BTreeMap<MemberId, i32>,
    /// The delays of the timers that the last step has set.
    timeouts: Vec<i64>,
}

impl TestGroup {
    /// Returns the group after these scripts.
    pub(super) fn after(scripts: &[&str]) -> Self {
        let mut test = Self {
            group: Group::default(),
            topics: Cluster::default(),
            topology: topology("t"),
            settings: Settings { initial_rebalance_delay_ms: 0, ..Settings::default() },
            required_tags: Vec::new(),
            now: 1,
            log: Vec::new(),
            capacity: usize::MAX,
            endpoints_epochs: BTreeMap::new(),
            timeouts: Vec::new(),
        };
        test.check(&scripts.join("\n"));
        test
    }

    pub(super) fn check(&mut self, script: &str) {
        run("the script", script, |line| self.handle_line(line));
    }

    /// Applies a record of another node.
    pub(super) fn replay(&mut self, record: group::Record) {
        replay(&mut self.group, &record);
        self.log.push(record);
    }

    /// Handles an event, or starts the group. Returns the effects as text.
    pub(super) fn take(&mut self, event: Option<Event>) -> Vec<String> {
        let fits = |records: &[group::Record]| records.iter().all(|it| size(it) <= self.capacity);
        let config = Config::default();
        let context = context(&config, &self.topics, self.now, &fits);
        let options = Options::default().with_streams(self.settings);
        let sender = match &event {
            Some(Event::StreamsHeartbeat(_, heartbeat)) => heartbeat.member.clone(),
            _ => MemberId::default(),
        };
        let effects = match event {
            Some(event) => checked_step_with(&mut self.group, context, options, event),
            None => start_with_options(&mut self.group, context, options),
        };
        self.timeouts.clear();
        for effect in &effects {
            match effect {
                Effect::SetTimer { ms, .. } => self.timeouts.push(*ms),
                Effect::Append(record) => self.log.push(record.clone()),
                Effect::Answer(_, Answer::StreamsHeartbeat(Ok(answer))) => {
                    self.endpoints_epochs.insert(sender.clone(), answer.endpoints_epoch);
                }
                _ => {}
            }
        }
        assert_replays_to(&self.log, &self.group);
        effects.iter().map(as_text).collect()
    }

    fn handle_line(&mut self, line: &str) -> Vec<String> {
        let words: Vec<&str> = line.split(' ').collect();
        let answer = |text: &str| vec![format!("answer {text}")];
        match words[..] {
            ["topic", name, count] => self.topics.resize(name, count.parse().unwrap()),
            ["topology", text] => self.topology = topology(text),
            ["topology", "epoch", epoch] => self.topology.epoch = epoch.parse().unwrap(),
            ["after", ms] => self.now += ms.parse::<i64>().unwrap(),
            ["config", key, value] => self.configure(key, value),
            ["state"] => return answer(self.group.streams().unwrap().state()),
            ["timeouts"] => return answer(&join(&self.timeouts, " ")),
            ["fetch", member, epoch] => {
                let member = Some(member).filter(|it| *it != "-");
                let result = self.group.may_fetch(member, epoch.parse().unwrap());
                return answer(&result_as_text(result.err().as_ref()));
            }
            ["transaction", member, epoch, ref rest @ ..] => {
                let config = Config::default();
                let context = context(&config, &self.topics, self.now, &|_| true);
                let commit = commit(member, epoch, rest);
                let (errors, _) = commit_in_transaction(&self.group, context, commit);
                return answer(&join(errors.iter().map(|it| result_as_text(it.as_ref())), " "));
            }
            ["resume"] => return self.take(None),
            ["restart"] => {
                self.group = replayed(&self.log);
                return self.take(None);
            }
            _ => return self.take(Some(self.event(&words))),
        }
        Vec::new()
    }

    fn configure(&mut self, key: &str, value: &str) {
        match key {
            "max" => self.settings.max_size = value.parse().unwrap(),
            "session" => self.settings.session_timeout_ms = value.parse().unwrap(),
            "delay" => self.settings.initial_rebalance_delay_ms = value.parse().unwrap(),
            "interval" => self.settings.assignment_interval_ms = value.parse().unwrap(),
            "standbys" => self.settings.num_standby_replicas = value.parse().unwrap(),
            "tags" => self.required_tags = value.split(',').map(Text::from).collect(),
            "capacity" => self.capacity = value.parse().unwrap(),
            _ => panic!("{key}"),
        }
    }

    pub(super) fn event(&self, words: &[&str]) -> Event {
        match *words {
            ["session", member] => Event::TimerFired(Timer::Session(member.into())),
            ["revocation", member] => Event::TimerFired(Timer::Revocation(member.into())),
            ["delayed"] => Event::TimerFired(Timer::Assignment),
            ["expire"] => Event::Expire,
            ["classic"] => Event::Join(CALLER, classic_join()),
            ["delete", "group"] => Event::Delete(CALLER),
            ["delete", ref partitions @ ..] => {
                Event::DeleteOffsets(CALLER, partitions.iter().copied().map(partition).collect())
            }
            ["commit", member, epoch, ref rest @ ..] => {
                Event::Commit(CALLER, commit(member, epoch, rest))
            }
            [member, epoch, ref fields @ ..] => {
                let mut heartbeat = self.heartbeat(member, epoch.parse().unwrap());
                for field in fields {
                    self.set(&mut heartbeat, field);
                }
                Event::StreamsHeartbeat(CALLER, Box::new(heartbeat))
            }
            _ => panic!("{words:?}"),
        }
    }

    /// Returns a heartbeat with the required fields. The member's first letter is its process.
    fn heartbeat(&self, member: &str, epoch: i32) -> Heartbeat {
        let joins = epoch == 0;
        Heartbeat {
            member: member.into(),
            epoch,
            rebalance_ms: joins.then_some(1000),
            topology: joins.then(|| Arc::new(self.topology.clone())),
            owned: joins.then(|| tasks("-")),
            has_all_roles: true,
            process: joins.then(|| member[..1].into()),
            endpoints_epoch: self.endpoints_epochs.get(member).copied().unwrap_or(0),
            required_tags: self.required_tags.clone(),
            ..Heartbeat::default()
        }
    }

    fn set(&self, heartbeat: &mut Heartbeat, field: &str) {
        let offsets = |text| Some(tasks(text).into_iter().map(|(_, task)| (task, 7)).collect());
        match field.split_once('=').unwrap_or((field, "")) {
            ("owns", text) => heartbeat.owned = Some(tasks(text)),
            ("offsets", text) => heartbeat.task_offsets = offsets(text),
            ("ends", text) => heartbeat.task_end_offsets = offsets(text),
            ("instance", id) => heartbeat.instance = Some(id.into()),
            ("rack", rack) => heartbeat.rack = Some(rack.into()),
            ("client", id) => heartbeat.client.id = id.into(),
            ("tags", keys) => {
                heartbeat.tags = Some(keys.split(',').map(|key| (key.into(), "".into())).collect());
            }
            ("port", port) => {
                let host = heartbeat.member[..1].into();
                heartbeat.endpoint = Some(Endpoint { host, port: port.parse().unwrap() });
            }
            ("shutdown", _) => heartbeat.asks_for_shutdown = true,
            ("topology", _) => heartbeat.topology = Some(Arc::new(self.topology.clone())),
            ("without", "topology") => heartbeat.topology = None,
            ("without", "timeout") => heartbeat.rebalance_ms = None,
            ("without", "tasks") => heartbeat.owned = None,
            ("without", "role") => heartbeat.has_all_roles = false,
            _ => panic!("{field}"),
        }
    }
}

fn size(record: &group::Record) -> usize {
    match record {
        group::Record::Streams(Record::Member(_, Some(about))) => about.tags.len(),
        group::Record::Streams(Record::Topology(Some(topology))) => topology.subtopologies.len(),
        _ => 0,
    }
}

/// Parses `t:0`.
fn partition(word: &str) -> TopicPartition {
    let (topic, index) = word.split_once(':').unwrap();
    TopicPartition { topic: topic.into(), partition: index.parse().unwrap() }
}

/// The member `-` is none. The word `old` stands for a version without member epochs, and `static`
/// for an instance id.
fn commit(member: &str, epoch: &str, words: &[&str]) -> Commit {
    let offsets = words.iter().filter(|word| word.contains(':')).map(|word| Committing {
        partition: partition(word),
        topic_id: id_of(word),
        offset: 0,
        leader_epoch: -1,
        metadata: "".into(),
    });
    Commit {
        member: member.trim_matches('-').into(),
        instance: words.contains(&"static").then(|| "i".into()),
        epoch: epoch.parse().unwrap(),
        knows_epochs: !words.contains(&"old"),
        retention_ms: None,
        offsets: offsets.collect(),
    }
}

fn classic_join() -> Join {
    Join {
        member: "".into(),
        new_id: "x".into(),
        instance: None,
        client: Client::default(),
        session_ms: 10_000,
        rebalance_ms: 10_000,
        protocol_type: "consumer".into(),
        protocols: vec![Protocol { name: "stream".into(), metadata: bytes::Bytes::new() }],
        knows_id_first: true,
        can_skip_assignment: false,
    }
}
