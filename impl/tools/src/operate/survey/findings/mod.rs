//! Decides what is a problem, and describes it in a sentence with the next command.

mod brokers;
mod clients;
mod commands;
mod disks;
mod finding;
mod kind;
mod partitions;
mod quorum;
mod stuck;

use kraftig_client::HostPort;
use kraftig_wire::ErrorCode;

use super::gaps::{Gaps, Subject};
use super::nodes::NoResult;
use super::{
    Broker, BrokerState, Limits, Survey, balance, certificates, damage, histories, tiering,
};
use crate::common::words::list;
pub(super) use commands::{Commands, START_COMMAND};
pub(crate) use finding::Finding;
pub(super) use kind::Kind;

/// Returns the problems, each cause before its consequences, and the notes.
pub(super) fn of(
    survey: &Survey,
    gaps: &Gaps,
    limits: Limits,
    commands: &Commands<'_>,
) -> (Vec<Finding>, Vec<Finding>) {
    let more_time = format!("--timeout-ms {}", limits.timeout.as_millis() * 4);
    let retry_command = commands.at_any_node("status", &more_time);
    let mut all = certificates::findings(survey);
    all.extend(disks::findings(survey, gaps, &retry_command));
    if let Some(quorum) = &survey.quorum {
        all.extend(quorum::problem(quorum, commands));
        all.extend(histories::of_controllers(quorum, commands));
        all.extend(histories::of_brokers(quorum, commands));
    }
    all.extend(brokers::problems(survey, commands));
    for broker in survey.quorum.iter().flat_map(|quorum| &quorum.stuck_brokers) {
        stuck::complete(&mut all, broker, commands);
    }
    all.extend(damage::problems(survey, commands));
    all.extend(damage::notes(survey, commands));
    all.extend(partitions::findings(survey, commands));
    all.extend(tiering::problems(survey, commands));
    all.extend(tiering::notes(survey, commands));
    all.extend(clients::findings(survey, limits, commands));
    all.extend(incomplete(survey, gaps, limits, retry_command));
    all.extend(balance::notes(survey, commands));
    // Replicas and leaders should not move before the cluster is repaired.
    if all.iter().any(|finding| finding.kind <= Kind::PartitionsUnderReplicated) {
        all.retain(|finding| !matches!(finding.kind, Kind::Imbalance | Kind::SingleReplicas));
    }
    finding::arrange(all).into_iter().partition(|finding| !finding.kind.is_note())
}

/// Returns the problems if no bootstrap address leads to a node. `details` replaces the errors.
pub(super) fn no_contact(
    failures: &[(&HostPort, NoResult)],
    details: Option<String>,
    commands: &Commands<'_>,
) -> Vec<Finding> {
    let (role, other_role, other_flag) = if commands.is_controller {
        ("controller", "broker", "-b")
    } else {
        ("broker", "controller", "--bootstrap-controller")
    };
    let has_other_role =
        |why: &NoResult| matches!(why, NoResult::Response(ErrorCode::MISMATCHED_ENDPOINT_TYPE));
    if let Some((contact, _)) = failures.iter().find(|(_, why)| has_other_role(why)) {
        let sentence = format!("{contact} is the port of a {other_role}. Use {other_flag} for it.");
        let commands = Commands { contact, is_controller: !commands.is_controller, ..*commands };
        return vec![Finding::new(Kind::NoBroker, sentence, commands.at_any_node("status", ""))];
    }
    if let Some((at, why)) = failures.iter().find(|(_, why)| why.is_expired_certificate()) {
        let cause = certificates::rejected(&format!("The {role}"), &at.to_string(), why);
        let sentence = format!("No {role} responds.");
        let mut effect = Finding::new(Kind::NoBroker, sentence, cause.command.clone());
        effect.consequence = true;
        return vec![cause, effect];
    }
    if let Some((at, why)) = failures.iter().find_map(|(at, why)| Some((at, why.failed_login()?))) {
        let sentence = format!("The login at {at} fails: {}.", why.trim_end_matches('.'));
        let command = commands.at_any_node("cluster cluster-id", "");
        let mut finding = Finding::new(Kind::NoBroker, sentence, command);
        finding.help = "docs/troubleshooting.md#logins-fail";
        return vec![finding];
    }
    let reasons = list(failures.iter().map(|(address, why)| format!("{address} {why}")));
    let sentence = details.unwrap_or_else(|| format!("No {role} responds: {reasons}"));
    let (advice, command) = if failures.iter().all(|(_, why)| why.is_refused()) {
        (" Start it on its machine.", START_COMMAND.to_owned())
    } else {
        ("", commands.at_any_node("cluster cluster-id", ""))
    };
    let sentence = format!(
        "{}.{advice} To see the other nodes, name more {role}s, or {other_role}s with {other_flag}.",
        sentence.trim_end_matches('.')
    );
    vec![Finding::new(Kind::NoBroker, sentence, command)]
}

/// A cluster is not healthy just because its responses came too late to show a problem.
fn incomplete(survey: &Survey, gaps: &Gaps, limits: Limits, command: String) -> Option<Finding> {
    let online = survey.brokers.iter().filter(|it| it.state == BrokerState::Online);
    // Otherwise a stalled disk is reported as the cause.
    let has_working_disks =
        |it: &&Broker| !it.hides_stalls && it.disks.iter().all(|it| !it.stalled);
    let working = online.clone().filter(has_working_disks).map(|broker| Some(broker.id));
    let late_disks = working.filter(|broker| gaps.has_timeout(Subject::Disks, *broker));
    let mut late: Vec<_> = online.map(|broker| Some(broker.id)).chain([None]).collect();
    let subjects = [Subject::Partitions, Subject::Groups, Subject::Transactions];
    late.retain(|broker| subjects.into_iter().any(|it| gaps.has_timeout(it, *broker)));
    late.extend(late_disks);
    (!late.is_empty()).then(|| {
        let ms = limits.timeout.as_millis();
        Finding::new(Kind::Incomplete, format!("Some checks did not end within {ms} ms."), command)
            .with_advice("The cluster is overloaded, or large.")
            .among(late.into_iter().map(Vec::from_iter))
    })
}
