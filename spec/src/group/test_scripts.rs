//! Test scripts for groups: events and effects as text.

pub(super) mod assigned;
pub(super) mod compaction;

use std::collections::BTreeSet;
use std::fmt::Write;

use bytes::Bytes;

use crate::group::without_records::checked_step;
use crate::group::{
    Answer, Caller, Client, Config, ConsumerHeartbeat, Context, Effect, EmbeddedAssignment,
    EmbeddedProtocol, Event, Group, Heartbeat, Join, JoinAnswer, Leave, Leaving, MigrationPolicy,
    Partitions, PartitionsByName, Protocol, Record, Refusal, Subscription, Sync, SyncAnswer, Text,
    Timer, Topic, Topics, replay, start,
};
use crate::types::TopicId;

/// Topics with names of one letter and 4 partitions each.
struct Letters;

impl Topics for Letters {
    fn version(&self) -> i64 {
        0
    }

    fn by_name(&self, name: &str) -> Option<Topic> {
        let &[letter] = name.as_bytes() else { return None };
        let mut id = TopicId::default();
        id.0.0[15] = letter;
        Some(Topic { id, racks: vec![Vec::new(); 4] })
    }

    fn name(&self, id: TopicId) -> Option<Text> {
        Some(char::from(id.0.0[15]).to_string().into())
    }

    fn regex_error(&self, _regex: &str) -> Option<String> {
        None
    }
}

/// The embedded consumer protocol as text: `t,u/t01` subscribes to `t` and `u`, and owns two
/// partitions of `t`. In an assignment, `!` is the assignor's own data.
pub(super) struct Embedded;

impl EmbeddedProtocol for Embedded {
    fn subscription(&self, metadata: &[u8]) -> Option<Subscription> {
        let text = std::str::from_utf8(metadata).ok()?;
        let (topics, owned) = text.split_once('/').unwrap_or((text, ""));
        let topics = topics.split(',').map(Text::from).collect();
        Some(Subscription { topics, owned: read_partitions(owned), ..Subscription::default() })
    }

    fn assignment(&self, assignment: &[u8]) -> Option<EmbeddedAssignment> {
        let text = std::str::from_utf8(assignment).ok()?;
        Some(EmbeddedAssignment {
            partitions: read_partitions(text.trim_end_matches('!')),
            has_user_data: text.ends_with('!'),
        })
    }

    fn write_assignment(&self, _version: i16, partitions: &PartitionsByName) -> Bytes {
        let topics = partitions.iter().map(|(topic, of)| {
            let of: String = of.iter().map(ToString::to_string).collect();
            format!("{topic}{of}")
        });
        topics.collect::<Vec<_>>().join(",").into()
    }
}

/// Parses `t01,u2`.
fn read_partitions(text: &str) -> PartitionsByName {
    let topics = text.split(',').filter(|topic| !topic.is_empty()).map(|topic| {
        let (name, of) = topic.split_at(1);
        (name.into(), of.bytes().map(|digit| i32::from(digit - b'0')).collect())
    });
    topics.collect()
}

fn partitions_as_text(partitions: &Partitions) -> String {
    let named =
        partitions.iter().map(|(id, of)| (Letters.name(*id).unwrap(), of.clone())).collect();
    text(&Embedded.write_assignment(0, &named)).to_owned()
}

/// Checks a script: a title, then events (`>`), each followed by its expected effects.
pub(super) fn check(rule: &str) {
    let (title, script) = rule.split_once('\n').unwrap_or_default();
    let mut test = TestGroup::default();
    for step in script.split("> ").skip(1) {
        let (event, expected) = step.split_once('\n').unwrap_or((step, ""));
        let expected = expected.split_whitespace().collect::<Vec<_>>().join(" ");
        let happened = test.handle_event(event).join("; ");
        assert_eq!(happened, expected, "{title}: {event}");
    }
}

/// A group with its context, which a script controls.
#[derive(Default)]
pub(super) struct TestGroup {
    pub(super) group: Group,
    pub(super) config: Config,
    records: Vec<Record>,
    /// Maximum size of a generation's member data in bytes, if limited.
    capacity: Option<usize>,
    /// Whether to print session timers, which nearly every event sets or cancels.
    prints_sessions: bool,
}

impl TestGroup {
    pub(super) fn handle_event(&mut self, event: &str) -> Vec<String> {
        let words: Vec<&str> = event.split_whitespace().collect();
        match words[..] {
            ["joined", ref members @ ..] => {
                self.join_all(members);
                Vec::new()
            }
            ["stable", ref members @ ..] => {
                self.join_all(members);
                self.sync_all(members);
                Vec::new()
            }
            ["sessions"] => {
                self.prints_sessions = true;
                Vec::new()
            }
            ["max", size] => {
                self.config.group_max_size = size.parse().unwrap();
                Vec::new()
            }
            ["capacity", size] => {
                self.capacity = Some(size.parse().unwrap());
                Vec::new()
            }
            ["policy", policy] => {
                self.config.group_consumer_migration_policy = match policy {
                    "upgrade" => MigrationPolicy::Upgrade,
                    "downgrade" => MigrationPolicy::Downgrade,
                    "disabled" => MigrationPolicy::Disabled,
                    _ => panic!("{policy}"),
                };
                Vec::new()
            }
            ["describe"] => vec![describe(&self.group)],
            ["replay"] => {
                self.group = Group::default();
                for record in &self.records {
                    replay(&mut self.group, record);
                }
                let effects = start(&mut self.group, context(&self.config, &|_| true));
                self.carry_out(effects)
            }
            ["fire", ref timer @ ..] => self.step(Event::TimerFired(read_timer(timer))),
            [caller, what, ref words @ ..] => {
                let caller = Caller(caller.parse().unwrap());
                self.step(read_request(caller, what, &Words::of(words)))
            }
            _ => panic!("{event}"),
        }
    }

    fn step(&mut self, event: Event) -> Vec<String> {
        let capacity = self.capacity;
        let fits = |records: &[Record]| {
            capacity.is_none_or(|capacity| records.iter().map(size).sum::<usize>() <= capacity)
        };
        let effects = checked_step(&mut self.group, context(&self.config, &fits), event);
        self.carry_out(effects)
    }

    fn carry_out(&mut self, effects: Vec<Effect>) -> Vec<String> {
        let mut happened = Vec::new();
        for effect in effects {
            let is_session = matches!(
                effect,
                Effect::SetTimer { timer: Timer::Session(_), .. }
                    | Effect::CancelTimer(Timer::Session(_))
            );
            if self.prints_sessions || !is_session {
                happened.push(as_text(&effect));
            }
            if let Effect::Append(record) = effect {
                self.records.push(record);
            }
        }
        happened
    }

    /// Brings these members into generation 1, without assignments. `ID=INSTANCE` is a static
    /// member.
    fn join_all(&mut self, members: &[&str]) {
        for member in members {
            let (id, instance) =
                member.split_once('=').map_or((*member, String::new()), |(id, instance)| {
                    (id, format!("static={instance}"))
                });
            self.handle_event(&format!("0 join old new={id} {instance}"));
        }
        self.handle_event("fire join");
        self.handle_event("fire join");
    }

    /// Assigns `pa` to member `a` etc. The first member is the leader.
    fn sync_all(&mut self, members: &[&str]) {
        let ids = members.iter().map(|member| member.split('=').next().unwrap_or_default());
        let assignments: Vec<String> = ids.clone().map(|id| format!("{id}=p{id}")).collect();
        for id in ids {
            self.handle_event(&format!("0 sync {id} 1 {}", assignments.join(" ")));
        }
    }
}

fn context<'a>(config: &'a Config, fits: &'a dyn Fn(&[Record]) -> bool) -> Context<'a> {
    Context { config, topics: &Letters, embedded: &Embedded, now: 7, fits }
}

fn size(record: &Record) -> usize {
    let Record::Classic(Some(record)) = record else { return 0 };
    record.members.iter().map(|member| member.subscription.len() + member.assignment.len()).sum()
}

/// A request as text, such as `a 1 key=value`: positional words, and values by key.
struct Words<'a> {
    plain: Vec<&'a str>,
    keys: Vec<(&'a str, &'a str)>,
}

impl<'a> Words<'a> {
    fn of(words: &[&'a str]) -> Self {
        let (keys, plain) = words.iter().copied().partition::<Vec<_>, _>(|word| word.contains('='));
        Self { plain, keys: keys.into_iter().filter_map(|word| word.split_once('=')).collect() }
    }

    fn has(&self, word: &str) -> bool {
        self.plain.contains(&word)
    }

    fn value(&self, key: &str) -> Option<&'a str> {
        self.keys.iter().find(|(known, _)| *known == key).map(|(_, value)| *value)
    }

    fn text(&self, key: &str) -> Option<Text> {
        self.value(key).map(Into::into)
    }

    fn number(&self, key: &str, otherwise: i32) -> i32 {
        self.value(key).map_or(otherwise, |value| value.parse().unwrap())
    }

    /// Returns the values whose keys are not in `known`.
    fn others(&self, known: &[&str]) -> Vec<(Text, Bytes)> {
        let others = self.keys.iter().filter(|(key, _)| !known.contains(key));
        others
            .map(|(key, value)| ((*key).into(), Bytes::copy_from_slice(value.as_bytes())))
            .collect()
    }

    fn generation(&self) -> i32 {
        self.plain.iter().find_map(|word| word.parse().ok()).unwrap()
    }
}

fn read_request(caller: Caller, what: &str, words: &Words<'_>) -> Event {
    const FLAGS: [&str; 2] = ["old", "skip"];
    let member: Text = words
        .plain
        .first()
        .filter(|word| !FLAGS.contains(word))
        .copied()
        .unwrap_or_default()
        .into();
    let instance = words.text("static");
    match what {
        "join" => {
            let known = ["new", "static", "type", "host", "session", "rebalance"];
            let mut protocols: Vec<Protocol> = words
                .others(&known)
                .into_iter()
                .map(|(name, metadata)| Protocol { name, metadata })
                .collect();
            if protocols.is_empty() && words.text("type").is_none() {
                protocols = vec![Protocol { name: "range".into(), metadata: Bytes::from("t") }];
            }
            Event::Join(
                caller,
                Join {
                    member,
                    new_id: words.text("new").unwrap_or_else(|| "unused".into()),
                    instance,
                    client: Client {
                        id: "client".into(),
                        host: words.text("host").unwrap_or_else(|| "/host".into()),
                    },
                    session_ms: words.number("session", 10_000),
                    rebalance_ms: words.number("rebalance", 60_000),
                    protocol_type: words.text("type").unwrap_or_else(|| "consumer".into()),
                    protocols,
                    knows_id_first: !words.has("old"),
                    can_skip_assignment: words.has("skip"),
                },
            )
        }
        "sync" => Event::Sync(
            caller,
            Sync {
                member,
                instance,
                generation: words.generation(),
                protocol_type: words.text("type"),
                protocol: words.text("protocol"),
                assignments: words.others(&["static", "type", "protocol"]),
            },
        ),
        "heartbeat" => {
            Event::Heartbeat(caller, Heartbeat { member, instance, generation: words.generation() })
        }
        "live" => Event::ConsumerHeartbeat(
            caller,
            ConsumerHeartbeat {
                member,
                new_id: "unused".into(),
                epoch: words.generation(),
                instance,
                rack: None,
                client: Client::default(),
                rebalance_ms: words.number("rebalance", 60_000),
                topics: words
                    .text("topics")
                    .map(|topics| topics.split(',').map(Into::into).collect()),
                regex: None,
                assignor: None,
                owned: words.text("owned").map(|owned| {
                    let named = read_partitions(&owned).into_iter();
                    named.map(|(name, of)| (Letters.by_name(&name).unwrap().id, of)).collect()
                }),
            },
        ),
        "leave" => {
            let by_id = words
                .plain
                .iter()
                .map(|member| Leaving { member: (*member).into(), instance: instance.clone() });
            let mut members: Vec<Leaving> = by_id.collect();
            if members.is_empty() {
                members.push(Leaving { member: "".into(), instance });
            }
            Event::Leave(caller, Leave { members })
        }
        _ => panic!("{what}"),
    }
}

fn read_timer(words: &[&str]) -> Timer {
    match *words {
        ["join"] => Timer::Join,
        ["sync"] => Timer::Sync,
        ["session", member] => Timer::Session(member.into()),
        ["pending", member] => Timer::Pending(member.into()),
        ["revocation", member] => Timer::Revocation(member.into()),
        _ => panic!("{words:?}"),
    }
}

fn as_text(effect: &Effect) -> String {
    match effect {
        Effect::Append(Record::Classic(Some(record))) => {
            let mut line = format!("write {}", record.generation);
            if let Some(protocol) = &record.protocol {
                write!(line, " {protocol}").unwrap();
                if let Some(leader) = &record.leader {
                    write!(line, ", {leader} leads").unwrap();
                }
            }
            for member in &record.members {
                write!(line, ", {} reads {}", member.id, text(&member.assignment)).unwrap();
            }
            line
        }
        Effect::Append(record) => record_as_text(record),
        Effect::Answer(caller, answer) => format!("{} {}", caller.0, answer_as_text(answer)),
        Effect::SetTimer { timer, ms } => format!("{} in {ms}", timer_as_text(timer)),
        Effect::CancelTimer(timer) => format!("no {}", timer_as_text(timer)),
        Effect::Note(Refusal::Removed { member, why }) => format!("{member} is out: {why}"),
        effect => format!("{effect:?}"),
    }
}

fn record_as_text(record: &Record) -> String {
    match record {
        Record::Classic(None) => "no classic group".into(),
        Record::Epoch(None) => "no consumer group".into(),
        Record::Epoch(Some((epoch, _))) => format!("epoch {epoch}"),
        Record::TargetEpoch(Some(epoch)) | Record::TargetEpochWithTime(epoch, _) => {
            format!("targets of {epoch}")
        }
        Record::Target(member, Some(target)) => {
            format!("{member} is to read {}", partitions_as_text(target))
        }
        Record::Member(member, Some(about)) => {
            format!(
                "{member} speaks {}",
                if about.classic.is_some() { "classic" } else { "consumer" }
            )
        }
        Record::Current(member, Some(current)) | Record::CurrentWithEpochs(member, current, _) => {
            let mut line = format!(
                "{member} in {} reads {}",
                current.epoch,
                partitions_as_text(&current.assigned)
            );
            if !current.revoking.is_empty() {
                write!(line, " gives up {}", partitions_as_text(&current.revoking)).unwrap();
            }
            line
        }
        Record::TargetEpoch(None) => "no targets".into(),
        Record::Target(member, None) => format!("no target of {member}"),
        Record::Member(member, None) => format!("no {member}"),
        Record::Current(member, None) => format!("{member} reads nothing"),
        record => format!("{record:?}"),
    }
}

fn timer_as_text(timer: &Timer) -> String {
    match timer {
        Timer::Session(member) => format!("session {member}"),
        Timer::Pending(member) => format!("pending {member}"),
        Timer::Revocation(member) => format!("revocation {member}"),
        timer => format!("{timer:?}").to_lowercase(),
    }
}

fn answer_as_text(answer: &Answer) -> String {
    match answer {
        Answer::Join(JoinAnswer { error: Some(error), member, .. }) => {
            format!("{error:?} {member}").trim_end().into()
        }
        Answer::Join(answer) => {
            let mut line = format!("{} is in {}", answer.member, answer.generation);
            let protocol = answer.protocol.as_deref().unwrap_or("none");
            match &*answer.leader {
                "" => write!(line, " {protocol}, no leader").unwrap(),
                leader => write!(line, " {protocol}, {leader} leads").unwrap(),
            }
            for member in &answer.members {
                write!(line, ", {}={}", member.member, text(&member.metadata)).unwrap();
            }
            if answer.skips_assignment {
                line.push_str(", nothing to assign");
            }
            line
        }
        Answer::Sync(SyncAnswer { error: Some(error), .. }) | Answer::Heartbeat(Err(error)) => {
            format!("{error:?}")
        }
        Answer::Sync(answer) => format!("reads {}", text(&answer.assignment)),
        Answer::Heartbeat(Ok(())) => "ok".into(),
        Answer::ConsumerHeartbeat(Ok(answer)) => {
            let mut line = format!("{} is in {}", answer.member, answer.epoch);
            if let Some(assignment) = &answer.assignment {
                write!(line, ", reads {}", partitions_as_text(assignment)).unwrap();
            }
            line
        }
        Answer::ConsumerHeartbeat(Err(error)) => format!("{error:?}"),
        Answer::Leave(answer) => {
            let as_text = |(leaving, error): &(Leaving, Option<_>)| {
                let who = match (&leaving.instance, &*leaving.member) {
                    (Some(instance), _) => instance,
                    (None, "") => "unnamed",
                    (None, member) => member,
                };
                error
                    .as_ref()
                    .map_or_else(|| format!("{who} left"), |error| format!("{who} {error:?}"))
            };
            answer.members.iter().map(as_text).collect::<Vec<_>>().join(", ")
        }
        answer => format!("{answer:?}"),
    }
}

fn text(bytes: &Bytes) -> &str {
    if bytes.is_empty() { "nothing" } else { std::str::from_utf8(bytes).unwrap() }
}

fn describe(group: &Group) -> String {
    let Some(group) = group.describe_classic() else { return "no group".into() };
    let mut line = group.state.to_owned();
    for name in [&group.protocol_type, &group.protocol] {
        if !name.is_empty() {
            write!(line, " {name}").unwrap();
        }
    }
    for member in &group.members {
        let (metadata, assignment) = (text(&member.metadata), text(&member.assignment));
        write!(line, ", {}{} wants {metadata} reads {assignment}", member.id, member.client.host)
            .unwrap();
    }
    line
}

/// Returns the caller that receives a response, which starts with its number.
pub(super) fn caller(line: &str) -> Option<&str> {
    let (caller, _) = line.split_once(' ')?;
    caller.bytes().all(|digit| digit.is_ascii_digit()).then_some(caller)
}

/// Returns all callers that receive a response in a script.
pub(super) fn answered(script: &str) -> BTreeSet<&str> {
    script.split(['\n', ';']).map(str::trim).filter_map(caller).collect()
}
