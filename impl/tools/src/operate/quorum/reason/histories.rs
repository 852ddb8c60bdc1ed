//! The reasons that come from accidents of disks: lost records, and two histories of metadata.

use std::collections::BTreeMap;

use super::super::trouble::{ACCIDENTS_PAGE, TroubleKind};
use super::{Answer, Controller};
use crate::common::words::list;

const KEEP_ONE_HISTORY: &str = "Unless you have recovered or restored the quorum on purpose, the right history is usually that of the nodes whose disks and lists of voters did not change. Stop the nodes with another one, correct their configuration, and run `kraftig quorum reset --config FILE --fetch-again` for each.";

impl Answer {
    fn has(&self, kind: TroubleKind) -> bool {
        self.trouble.as_ref().is_some_and(|trouble| trouble.kind == kind)
    }

    /// Whether its epoch and its voters may be those of a history without a leader.
    pub(in crate::operate::quorum) fn is_apart(&self) -> bool {
        self.has(TroubleKind::Contradicted)
            || self.has(TroubleKind::Strangers) && self.role.as_deref() != Some("Leader")
    }

    /// Whether it has lost records, or has stopped serving. It does not lead then, and its voters
    /// may be outdated.
    pub(in crate::operate::quorum) fn is_impaired(&self) -> bool {
        self.has(TroubleKind::Contradicted) || self.has(TroubleKind::Repairing)
    }
}

/// Describes the troubles of voters. Voters with a common one are named together.
pub(super) fn notes(present: &[(&Controller, &Answer)]) -> Vec<String> {
    let mut names: BTreeMap<TroubleKind, Vec<String>> = BTreeMap::new();
    for (voter, answer) in present {
        if let Some(trouble) = &answer.trouble {
            names.entry(trouble.kind).or_default().push(voter.name());
        }
    }
    let describe = |(kind, names): (TroubleKind, Vec<String>)| {
        format!("{} {}", list(&names), kind.predicate(names.len()))
    };
    names.into_iter().map(describe).collect()
}

/// Explains why there is no leader, if the voters without a trouble are no majority. `absent`
/// describes the voters that are not `present`.
pub(super) fn no_majority(
    present: &[(&Controller, &Answer)],
    absent: &[String],
    voters: usize,
) -> Option<String> {
    let is_unhindered = |it: &Answer| !it.is_impaired() && !it.has(TroubleKind::Strangers);
    let unhindered = present.iter().filter(|(_, it)| is_unhindered(it)).count();
    if unhindered > voters / 2 {
        return None;
    }
    let waits = "Such a voter does not lead, and votes only for a node that has what it has lost. If it does not know what that is, it first waits for all other voters.";
    let advice = if present.iter().any(|(_, it)| it.is_apart()) {
        KEEP_ONE_HISTORY.to_owned()
    } else if present.len() < voters {
        format!(
            "{waits} Start the missing voters. If they are gone for good, `kraftig quorum reset --config FILE --accept-loss` or `kraftig quorum recover` continues without them, and may lose records."
        )
    } else {
        format!(
            "{waits} If this lasts, no voter has the records: stop these voters, and run `kraftig quorum reset --config FILE --accept-loss` for each."
        )
    };
    let causes: Vec<String> = absent.iter().cloned().chain(notes(present)).collect();
    Some(format!(
        "No leader: {} of {voters} voters cannot take part fully ({}). {advice} See {ACCIDENTS_PAGE}.",
        voters - unhindered,
        causes.join(", ")
    ))
}

/// Describes the leaders of a cluster, if they lead different histories.
pub(super) fn rival_leaders(controllers: &[Controller], cluster_id: &str) -> Option<String> {
    let mut leaders: Vec<(&Controller, &Answer)> = Vec::new();
    for one in controllers {
        let Some(answer) = one.answer() else { continue };
        // A node may respond at several addresses.
        let key = (answer.node_id, answer.directory);
        let is_new = leaders.iter().all(|(_, it)| (it.node_id, it.directory) != key);
        if is_new && answer.cluster_id == cluster_id && answer.role.as_deref() == Some("Leader") {
            leaders.push((one, answer));
        }
    }
    let has_rival = |index: usize| {
        leaders[index + 1..].iter().any(|(_, other)| are_rivals(leaders[index].1, other))
    };
    if !(0..leaders.len()).any(has_rival) {
        return None;
    }
    let name = |(one, answer): &(&Controller, &Answer)| {
        answer.node_id.map_or_else(|| one.name(), |id| id.to_string())
    };
    let place =
        |leader: &(&Controller, &Answer)| format!("node {} at {}", name(leader), leader.0.address);
    let is_standalone = |it: &Answer| matches!(&it.voters[..], [only] if only.directory.is_some());
    if leaders.iter().all(|(_, it)| is_standalone(it)) {
        return Some(format!(
            "Cluster {cluster_id} has {} quorums, where it must have one: node {} and {} lead voters of their own, as if each was formatted with --standalone. Keep one quorum, format the controllers of the others again with --no-initial-controllers, and add them with `kraftig metadata-quorum add-controller`.",
            leaders.len(),
            name(&leaders[0]),
            leaders[1..].iter().map(place).collect::<Vec<_>>().join(", ")
        ));
    }
    let describe = |leader: &(&Controller, &Answer)| {
        let Answer { epoch, voters, .. } = leader.1;
        let ids: Vec<String> = voters.iter().map(|voter| voter.id.to_string()).collect();
        let epoch = epoch.unwrap_or_default();
        format!("{} leads epoch {epoch} of the voters [{}]", place(leader), ids.join(","))
    };
    Some(format!(
        "Cluster {cluster_id} has {} leaders with different histories of metadata: {}. {KEEP_ONE_HISTORY} See {ACCIDENTS_PAGE}.",
        leaders.len(),
        leaders.iter().map(describe).collect::<Vec<_>>().join(", ")
    ))
}

/// Whether two leaders have different histories. Otherwise one has just been replaced, and has not
/// received the later epoch yet.
fn are_rivals(one: &Answer, other: &Answer) -> bool {
    let is_common = |id, directory| {
        other.voters.iter().any(|theirs| (theirs.id, theirs.directory) == (id, directory))
    };
    let common = one.voters.iter().filter(|it| is_common(it.id, it.directory)).count();
    let (few, many) =
        (one.voters.len().min(other.voters.len()), one.voters.len().max(other.voters.len()));
    // The only voter is never replaced. A leader that has removed itself has the voters of its
    // successor.
    let have_own_voters = few > 0 && (common == 0 || few == 1 && many > 1);
    let ignore_each_other = one.has(TroubleKind::Strangers) && other.has(TroubleKind::Strangers);
    one.epoch == other.epoch || have_own_voters || ignore_each_other
}
