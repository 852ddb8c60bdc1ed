//! The findings about partitions: those that fail, that move, or that have no second copy.

use super::super::{Partition, PartitionState, Survey, Topic, elections};
use super::{Commands, Finding, Kind};
use crate::common::words::{choose, count, list, quoted, subject};

/// The replication factor that is suggested, if there are enough brokers.
const SAFE_REPLICAS: usize = 3;

pub(super) fn findings(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    use PartitionState::{Offline, UnderMinIsr, UnderReplicated, Unwritable};
    let problem = |kind, what, is_affected| failing(survey, commands, kind, what, is_affected);
    let findings = [
        problem(Kind::PartitionsOffline, "offline", |it| it.state == Offline),
        problem(Kind::PartitionsUnderMinIsr, "below min.insync.replicas (acks=all fails)", |it| {
            it.state == UnderMinIsr
        }),
        problem(Kind::PartitionsUnwritable, "blocked by a replica (acks=all fails)", |it| {
            it.state == Unwritable
        }),
        problem(Kind::PartitionsUnreadable, "unreadable in part (consumers stop)", |it| {
            !it.readable && it.state != Offline
        }),
        problem(Kind::PartitionsUnderReplicated, "short of replicas", |it| {
            it.state == UnderReplicated
        }),
        single_replicas(survey, commands),
        moving(survey, commands),
    ];
    findings.into_iter().flatten().chain(waits(survey, commands)).collect()
}

fn failing(
    survey: &Survey,
    commands: &Commands<'_>,
    kind: Kind,
    what: &str,
    is_affected: fn(&Partition) -> bool,
) -> Option<Finding> {
    let mut affected = Vec::new();
    for topic in &survey.topics {
        affected.extend(topic.partitions.iter().filter(|it| is_affected(it)).map(|it| (topic, it)));
    }
    affected.sort_by_key(|(topic, _)| topic.internal);
    let (topic, _) = affected.first()?;
    // The tool waits for the active controller.
    let command = if survey.has_controller() {
        commands.tool("topics", &format!("--describe --topic={}", quoted(&topic.name)))
    } else {
        commands.watch()
    };
    let names = list(affected.iter().map(|(topic, it)| format!("{}-{}", topic.name, it.index)));
    let (number, verb) = (count(affected.len(), "partition"), choose(affected.len(), "is", "are"));
    let finding = Finding::new(kind, format!("{number} {verb} {what}: {names}."), command)
        .about_topics(affected.iter().map(|(topic, _)| &*topic.name));
    let depends_on_leader = matches!(kind, Kind::PartitionsOffline | Kind::PartitionsUnreadable);
    let suspects = |partition: &Partition| match partition.leader {
        Some(leader) if depends_on_leader => vec![leader],
        _ => partition.replicas.clone(),
    };
    Some(finding.among(affected.iter().map(|(_, partition)| suspects(partition))))
}

fn waits(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let mut waiting: Vec<_> = survey.waiting_partitions.iter().flatten().collect();
    waiting.sort_by_key(|it| survey.topic(&it.topic).is_some_and(|topic| topic.internal));
    let mut findings = elections::problems(&waiting, &survey.brokers, commands);
    findings.extend(elections::note(&waiting, commands));
    findings
}

fn single_replicas(survey: &Survey, commands: &Commands<'_>) -> Option<Finding> {
    let has_single = |topic: &&Topic| topic.partitions.iter().any(|it| it.replicas.len() == 1);
    let mut topics: Vec<&Topic> = survey.topics.iter().filter(has_single).collect();
    topics.sort_by_key(|topic| topic.internal);
    let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
    let first =
        quoted(names.first().filter(|_| !commands.is_controller && survey.brokers.len() > 1)?);
    let (who, verb) = (subject("Topic", &names), choose(names.len(), "has", "have"));
    let sentence = format!("{who} {verb} only one replica, so a failed disk loses records.");
    let factor = survey.brokers.len().min(SAFE_REPLICAS);
    let arguments = format!("--topic={first} --replication-factor {factor}");
    Some(
        Finding::new(
            Kind::SingleReplicas,
            sentence,
            commands.tool("cluster replicate", &arguments),
        )
        .about_topics(names),
    )
}

fn moving(survey: &Survey, commands: &Commands<'_>) -> Option<Finding> {
    let moving = survey.reassignments.as_ref().filter(|moving| !moving.is_empty())?;
    let names = list(moving.iter().map(|it| format!("{}-{}", it.topic, it.partition)));
    let (number, verb) = (count(moving.len(), "partition"), choose(moving.len(), "is", "are"));
    let sentence = format!("{number} {verb} moving to other brokers: {names}.");
    Some(
        Finding::new(Kind::Reassignments, sentence, commands.tool("reassign-partitions", "--list"))
            .about_topics(moving.iter().map(|it| &*it.topic)),
    )
}
