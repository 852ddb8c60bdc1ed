//! The problems of brokers that do not respond, are fenced, or do not reach each other.

use std::collections::{BTreeMap, BTreeSet};

use super::super::{Broker, BrokerState, NoResult, Survey, VoterState};
use super::commands::{PROCESS_COMMAND, connect_command};
use super::{Commands, Finding, Kind, START_COMMAND};
use crate::common::words::{choose, subject};

pub(super) const LISTENERS_COMMAND: &str =
    "grep -E '^[a-z.]*(listeners|protocol.map|inter.broker.listener)' server.properties";

pub(super) fn problems(survey: &Survey, commands: &Commands<'_>) -> Vec<Finding> {
    let absent = survey.brokers.iter().filter_map(|broker| absent(survey, broker, commands));
    absent.chain(shared_addresses(&survey.brokers)).chain(cut_off(&survey.brokers)).collect()
}

/// Each of these brokers seems to respond, but clients reach only one.
fn shared_addresses(brokers: &[Broker]) -> Vec<Finding> {
    let mut ids: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for broker in brokers.iter().filter(|broker| broker.state == BrokerState::Online) {
        if let Some(address) = &broker.address {
            ids.entry(address).or_default().push(broker.id);
        }
    }
    let problem = |(address, ids): (&str, Vec<i32>)| {
        let sentence = format!("{} have the same address, {address}.", subject("Broker", &ids));
        Finding::new(Kind::BrokerUnreachable, sentence, LISTENERS_COMMAND.to_owned())
            .with_advice("Give each its own in advertised.listeners.")
            .on(ids)
    };
    ids.into_iter().filter(|(_, ids)| ids.len() > 1).map(problem).collect()
}

fn absent(survey: &Survey, broker: &Broker, commands: &Commands<'_>) -> Option<Finding> {
    let id = broker.id;
    let mut voters = survey.quorum.iter().flat_map(|quorum| &quorum.voters);
    let failed_with = |test: fn(&NoResult) -> bool| broker.failure.as_ref().is_some_and(test);
    let is_drained = broker.fenced
        && broker.replicas == 0
        && survey.brokers.iter().any(|other| other.replicas > 0)
        && survey.quorum.as_ref().is_some_and(|quorum| quorum.leader_id.is_some())
        && voters.clone().all(|voter| voter.id != Some(id));
    let (kind, advice, command) = match broker.state {
        BrokerState::Online => return None,
        // That is a problem of its own.
        _ if failed_with(NoResult::is_expired_certificate) => return None,
        BrokerState::Down if is_drained => (
            Kind::BrokerDown,
            "It has no replicas: unregister it if it is gone for good, or else start it.",
            commands.at_any_node("cluster unregister", &format!("--id {id}")),
        ),
        BrokerState::Down if !broker.fenced && survey.has_controller() => (
            Kind::BrokerDown,
            "It is not fenced. If it has just stopped, start it. If it runs, correct its \
             advertised.listeners.",
            format!("{PROCESS_COMMAND}; {LISTENERS_COMMAND}"),
        ),
        BrokerState::Down => (
            Kind::BrokerDown,
            "Read its log, and start it on its machine, for example like this.",
            START_COMMAND.to_owned(),
        ),
        BrokerState::Silent => (
            Kind::BrokerSilent,
            "It is frozen, overloaded or cut off. Look at its process, on its machine.",
            PROCESS_COMMAND.to_owned(),
        ),
        BrokerState::Fenced => {
            let leader = voters.find(|voter| voter.state == VoterState::Leader);
            let command = leader.and_then(|leader| connect_command(leader.address.as_deref()?));
            (
                Kind::BrokerFenced,
                "Unless it is starting or stopping, it does not reach the active controller. Read \
                 its log, and check that on its machine.",
                command.unwrap_or_else(|| commands.watch()),
            )
        }
        BrokerState::Unreachable if broker.fenced && failed_with(NoResult::is_closed) => (
            Kind::BrokerUnreachable,
            "It has probably fenced itself: it is stuck, it is cut off from the controllers, or the \
             disk of its metadata log is full. Read its log.",
            "grep self.fencing server.properties; df -h".to_owned(),
        ),
        BrokerState::Unreachable => (
            Kind::BrokerUnreachable,
            "Check its advertised.listeners and their security, on its machine.",
            LISTENERS_COMMAND.to_owned(),
        ),
    };
    let place = broker.address.as_ref().map_or_default(|it| format!(" at {it}"));
    let what = broker.error.as_deref().unwrap_or("is fenced").trim_end_matches('.');
    let finding = Finding::new(kind, format!("Broker {id}{place} {what}."), command);
    Some(finding.with_advice(advice).on([id]))
}

/// Returns the problems of running brokers that do not fetch from each other. Each names the broker
/// with the most such peers.
fn cut_off(brokers: &[Broker]) -> Vec<Finding> {
    let online = || brokers.iter().filter(|broker| broker.state == BrokerState::Online);
    let mut links = BTreeSet::new();
    for leader in online() {
        let silent = leader.silent_followers.as_deref().unwrap_or_default();
        let silent = online().filter(|follower| silent.contains(&follower.id));
        links.extend(silent.map(|follower| (leader.id, follower.id)));
    }
    let mut problems = Vec::new();
    while !links.is_empty() {
        let peers = |id: i32| -> (Vec<i32>, Vec<i32>) {
            let leaders = links.iter().filter(|link| link.1 == id).map(|link| link.0);
            let followers = links.iter().filter(|link| link.0 == id).map(|link| link.1);
            (leaders.collect(), followers.collect())
        };
        let all = online().map(|broker| (broker.id, peers(broker.id)));
        let worst = all.max_by_key(|(_, (leaders, followers))| leaders.len() + followers.len());
        let Some((id, (leaders, followers))) = worst else { break };
        let of_followers = || {
            let verb = choose(followers.len(), "does", "do");
            format!("{} {verb} not fetch from it", subject("broker", &followers))
        };
        let of_leaders = || format!("it does not fetch from {}", subject("broker", &leaders));
        let parts =
            [(!leaders.is_empty()).then(of_leaders), (!followers.is_empty()).then(of_followers)];
        let parts: Vec<String> = parts.into_iter().flatten().collect();
        let sentence = format!("Broker {id} runs, but {}.", parts.join(", and "));
        let command = LISTENERS_COMMAND.to_owned();
        let advice = "The log of a follower has the error. Check the address and the security of \
                      the listener between brokers, and the network.";
        let pairs = leaders.iter().chain(&followers).map(|peer| vec![id, *peer]);
        problems.push(
            Finding::new(Kind::BrokerCutOff, sentence, command).with_advice(advice).among(pairs),
        );
        links.retain(|link| link.0 != id && link.1 != id);
    }
    problems
}
