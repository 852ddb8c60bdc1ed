//! The findings about groups, transactions and their coordinators.

use kraftig_spec::controller::{GROUPS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC};

use super::super::groups::MARKER_LAG;
use super::super::{
    BrokerState, Group, GroupOffset, HangingTransaction, Limits, Partition, Survey, progress,
};
use super::{Commands, Finding, Kind};
use crate::common::words::{choose, count, list, number, quoted, shortened, subject};

/// Maximum length of a group id in a sentence.
const MAX_NAME_CHARS: usize = 60;
/// The topics of coordinators, what needs them, and the prefix of their settings.
const COORDINATORS: [(&str, &str, &str); 3] = [
    (GROUPS_TOPIC, "Groups", "offsets.topic"),
    (TRANSACTIONS_TOPIC, "Transactions", "transaction.state.log"),
    (SHARE_STATE_TOPIC, "Share groups", "share.coordinator.state.topic"),
];

pub(super) fn findings(survey: &Survey, limits: Limits, commands: &Commands<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (topic, users, prefix) in COORDINATORS {
        findings.extend(unavailable(survey, topic, users, commands));
        if survey.uncreatable_topics.contains(topic) {
            findings.extend(uncreatable(survey, (topic, users, prefix), commands));
        }
    }
    findings.extend(survey.hanging_transactions.iter().flatten().map(|it| hanging(it, commands)));
    let late = survey.groups.iter().filter(|group| group.behind);
    findings.extend(late.map(|it| behind(survey, it, limits, commands).about_groups([&*it.id])));
    let note = |kind, what, applies| note(survey, commands, kind, what, applies);
    let notes = [
        note(Kind::GroupWithoutMembers, "unread records, but no members", |group| {
            group.members == Some(0) && group.offsets.iter().any(|it| unread(it) > MARKER_LAG)
        }),
        note(Kind::GroupOutsideLog, "missed records: they were deleted unread", |group| {
            group.offsets.iter().any(|it| it.missed > 0)
        }),
        note(
            Kind::GroupOutsideLog,
            "offsets beyond the end of a log, and may skip records",
            |group| group.offsets.iter().any(|it| it.outside_log && it.missed == 0),
        ),
        note(
            Kind::GroupLagIncomplete,
            "no offset in some partitions, so their records do not count as lag",
            |group| group.lag.is_some() && group.partitions_without_offset > 0,
        ),
    ];
    findings.extend(notes.into_iter().flatten());
    findings
}

fn name(group: &Group) -> String {
    shortened(&group.id, MAX_NAME_CHARS)
}

fn unread(offset: &GroupOffset) -> i64 {
    offset.lag.map_or(0, |lag| lag.saturating_sub(offset.missed).max(0))
}

fn describe(group: &Group, commands: &Commands<'_>) -> String {
    let separator = if group.id.starts_with('-') { '=' } else { ' ' };
    let tool = match group.kind.as_str() {
        "share" => "share-groups",
        "streams" => "streams-groups",
        _ => "consumer-groups",
    };
    commands.tool(tool, &format!("--describe --group{separator}{}", quoted(&group.id)))
}

/// Returns the partition with the commits of a group, if its coordinator does not work.
fn failed_commit_log<'a>(survey: &'a Survey, group: &Group) -> Option<&'a Partition> {
    let logs = survey.topic(GROUPS_TOPIC)?.partitions.len();
    let (_, index) = progress::commit_log(&group.id, logs as i32)?;
    survey.partition(GROUPS_TOPIC, index).filter(|log| !log.works())
}

fn unavailable(
    survey: &Survey,
    topic: &str,
    users: &str,
    commands: &Commands<'_>,
) -> Option<Finding> {
    let all = &survey.topic(topic)?.partitions;
    let failing: Vec<&Partition> = all.iter().filter(|partition| !partition.works()).collect();
    if failing.is_empty() {
        return None;
    }
    // A coordinator that is offline does not list its groups.
    let known = survey.groups.iter().filter(|_| topic == GROUPS_TOPIC);
    let names = list(known.filter(|it| failed_commit_log(survey, it).is_some()).map(name));
    let sentence = format!(
        "{users} do not work in {} of {} of {topic}{}{names}.",
        number(failing.len()),
        count(all.len(), "partition"),
        if names.is_empty() { "" } else { ", among them " }
    );
    let finding = Finding::new(Kind::CoordinatorsUnavailable, sentence, commands.watch());
    Some(finding.among(failing.iter().map(|partition| partition.replicas.clone())))
}

fn uncreatable(
    survey: &Survey,
    (topic, users, prefix): (&str, &str, &str),
    commands: &Commands<'_>,
) -> Option<Finding> {
    let online = || survey.brokers.iter().filter(|it| it.state == BrokerState::Online);
    let broker = online().next().or(survey.brokers.first())?;
    let sentence = format!(
        "{users} do not work: {topic} needs more brokers. Add some, or set \
         {prefix}.replication.factor={} in each broker's file and restart.",
        online().count().max(1)
    );
    let arguments = format!("--describe --broker {} --all | grep {prefix}", broker.id);
    Some(Finding::new(Kind::InternalTopicMissing, sentence, commands.tool("configs", &arguments)))
}

fn hanging(it: &HangingTransaction, commands: &Commands<'_>) -> Finding {
    let sentence = format!(
        "A transaction of producer {} hangs in {}-{}: read_committed stops at offset {}.",
        it.producer_id, it.topic, it.partition, it.start_offset
    );
    let place = format!("--topic {} --partition {}", quoted(&it.topic), it.partition);
    let command = commands.tool("transactions", &format!("find-hanging {place}"));
    Finding::new(Kind::TransactionHanging, sentence, command).about_topics([&*it.topic])
}

fn behind(survey: &Survey, group: &Group, limits: Limits, commands: &Commands<'_>) -> Finding {
    let records = count(group.offsets.iter().map(unread).fold(0, i64::saturating_add), "record");
    let (name, seconds, command) =
        (name(group), limits.max_lag.as_secs(), describe(group, commands));
    if !group.stuck {
        let sentence =
            format!("Group {name} is behind: {records} unread, some older than {seconds} s.");
        return Finding::new(Kind::GroupBehind, sentence, command);
    }
    let sentence =
        format!("Group {name} is stuck: {records} unread, and no progress for over {seconds} s.");
    let read = group.offsets.iter().filter_map(|it| survey.partition(&it.topic, it.partition));
    let failing = read.filter(|it| !it.readable).chain(failed_commit_log(survey, group));
    Finding::new(Kind::GroupStuck, sentence, command).among(failing.map(|it| it.replicas.clone()))
}

/// Returns one note for all groups that have `what`.
fn note(
    survey: &Survey,
    commands: &Commands<'_>,
    kind: Kind,
    what: &str,
    applies: fn(&Group) -> bool,
) -> Option<Finding> {
    let groups = || survey.groups.iter().filter(|group| applies(group));
    let names: Vec<String> = groups().map(name).collect();
    let (who, verb) = (subject("Group", &names), choose(names.len(), "has", "have"));
    let command = describe(groups().next()?, commands);
    let note = Finding::new(kind, format!("{who} {verb} {what}."), command);
    Some(note.about_groups(groups().map(|group| &*group.id)))
}
