//! The problems of nodes whose metadata is damaged, has another history, or has stopped advancing.

use std::collections::BTreeMap;

use super::findings::{Commands, Kind};
use super::{Finding, Quorum};
use crate::common::words::{choose, subject};
use crate::operate::quorum::TroubleKind;

const RESET: &str = "kraftig quorum reset --config FILE --fetch-again";

/// Returns a problem for each kind of trouble that controllers report, the most serious one first.
pub(super) fn of_controllers(quorum: &Quorum, commands: &Commands<'_>) -> Vec<Finding> {
    let mut names: BTreeMap<TroubleKind, Vec<String>> = BTreeMap::new();
    for voter in &quorum.voters {
        if let Some(trouble) = &voter.trouble {
            names.entry(trouble.kind).or_default().push(voter.name());
        }
    }
    let problem = |(trouble, names): (TroubleKind, Vec<String>)| {
        let (kind, remedy) = match trouble {
            TroubleKind::Contradicted => (
                Kind::ControllerContradicted,
                format!("Unless you have recovered or restored the quorum on purpose, the nodes whose disks did not change usually have the right one. Stop the nodes with the wrong one, and run {RESET}"),
            ),
            TroubleKind::Strangers => (
                Kind::ControllerStrangers,
                format!("Stop the nodes that are wrong, check their voters, and run {RESET}"),
            ),
            TroubleKind::Repairing => (
                Kind::ControllerRepairing,
                "The repair needs a leader, and may need all other voters, as does the first start of a cluster that formats itself. Keep them running"
                    .to_owned(),
            ),
            TroubleKind::Damaged => (
                Kind::ControllerDamaged,
                "A new snapshot replaces them, without a restart. Check the disk".to_owned(),
            ),
            TroubleKind::Unknown => (Kind::ControllerTrouble, "Read the message".to_owned()),
        };
        let (who, what) = (subject("Controller", &names), trouble.predicate(names.len()));
        let sentence = format!("{who} {what}. {remedy}.");
        let voters = quorum.voters.iter().filter(|voter| names.contains(&voter.name()));
        Finding::new(kind, sentence, commands.explain_quorum(quorum))
            .on(voters.filter_map(|it| it.id))
    };
    names.into_iter().map(problem).collect()
}

/// Returns the problem of the brokers whose metadata has stopped advancing.
pub(super) fn of_brokers(quorum: &Quorum, commands: &Commands<'_>) -> Option<Finding> {
    let ids: Vec<i32> = quorum.stalled_brokers.iter().map(|broker| broker.id).collect();
    let (who, verb) = (subject("Broker", &ids), choose(ids.len(), "does", "do"));
    let sentence =
        format!("{who} {verb} not keep up with the metadata log, and may serve outdated metadata.");
    let advice = format!(
        "The broker's log has the reason: the network, its disk, or another history. For the last, \
         stop it and run {RESET}."
    );
    let command = commands.tool("metadata-quorum", "describe --replication");
    (!ids.is_empty())
        .then(|| Finding::new(Kind::BrokerStalled, sentence, command).with_advice(advice).on(ids))
}

#[cfg(test)]
mod tests {
    use kraftig_client::HostPort;

    use super::super::{StalledBroker, Voter, VoterState};
    use super::*;
    use crate::operate::quorum::Trouble;

    fn problems(quorum: &Quorum) -> Vec<Finding> {
        let broker = HostPort { host: "b".to_owned(), port: 1 };
        let commands = Commands { contact: &broker, is_controller: false, command_config: None };
        of_controllers(quorum, &commands).into_iter().chain(of_brokers(quorum, &commands)).collect()
    }

    fn quorum(troubles: &[Option<TroubleKind>]) -> Quorum {
        let voter = |(id, kind): (i32, &Option<TroubleKind>)| Voter {
            id: Some(id),
            address: Some(format!("c:{id}")),
            state: VoterState::Follower,
            lag: None,
            trouble: kind.map(|kind| Trouble { kind, message: None }),
            probe: Some(Ok(())),
            ..Voter::default()
        };
        Quorum { voters: (1..).zip(troubles).map(voter).collect(), ..Quorum::default() }
    }

    #[test]
    fn each_trouble_is_a_problem() {
        use TroubleKind::{Contradicted, Damaged, Repairing, Strangers, Unknown};
        assert!(problems(&quorum(&[None, None])).is_empty());
        let found = problems(&quorum(&[Unknown, Damaged, Repairing, Strangers].map(Some)));
        assert_eq!(
            found.iter().map(|it| it.kind).collect::<Vec<_>>(),
            [
                Kind::ControllerStrangers,
                Kind::ControllerRepairing,
                Kind::ControllerDamaged,
                Kind::ControllerTrouble
            ]
        );
        let found = problems(&quorum(&[Strangers, Contradicted, Strangers].map(Some)));
        assert_eq!((found.len(), found[0].kind), (2, Kind::ControllerContradicted));
        assert!(found[0].sentence.starts_with("Controller 2 has stopped serving"), "{found:?}");
        assert!(found[1].sentence.starts_with("Controllers 1 and 3 ignore nodes"), "{found:?}");
        assert_eq!(found[0].command, "kraftig quorum explain --bootstrap-controller c:1,c:2,c:3");
    }

    #[test]
    fn stalled_brokers_share_a_problem() {
        let stalled_brokers = [4, 5].map(|id| StalledBroker { id, behind_ms: None }).to_vec();
        let found = problems(&Quorum { stalled_brokers, ..quorum(&[None]) });
        assert_eq!((found.len(), found[0].kind), (1, Kind::BrokerStalled));
        assert!(found[0].sentence.starts_with("Brokers 4 and 5 do not keep up"), "{found:?}");
        assert_eq!(found[0].command, "kraftig metadata-quorum -b b:1 describe --replication");
    }
}
