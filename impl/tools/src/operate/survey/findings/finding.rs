//! A problem or a note, and which problems follow from others.

use std::collections::BTreeSet;

use serde::Serialize;

use super::Kind;

/// Maximum number of topics, and of groups, that a finding lists for links.
const MAX_NAMES: usize = 3;

/// A problem or a note.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Finding {
    pub(crate) kind: Kind,
    pub(crate) sentence: String,
    /// The command that solves the problem, or shows its cause.
    pub(crate) command: String,
    /// The section of the manual with the remedy.
    pub(crate) help: &'static str,
    /// Whether it follows from earlier problems. It then has the command of the last of these.
    pub(crate) consequence: bool,
    /// The first topics that it concerns.
    topics: Vec<String>,
    /// The first groups that it concerns.
    groups: Vec<String>,
    /// What to do. [`arrange`] adds it to the sentence, unless that is a consequence.
    #[serde(skip)]
    advice: Option<String>,
    /// The nodes that it concerns. It is a consequence if each set has a node with a cause.
    #[serde(skip)]
    nodes: BTreeSet<Vec<i32>>,
}

impl Finding {
    pub(crate) fn new(kind: Kind, sentence: String, command: String) -> Self {
        let (help, nodes) = (kind.help(), BTreeSet::new());
        let (topics, groups) = (Vec::new(), Vec::new());
        Self {
            kind,
            sentence,
            command,
            help,
            consequence: false,
            topics,
            groups,
            advice: None,
            nodes,
        }
    }

    pub(crate) fn about_topics<'a>(self, names: impl IntoIterator<Item = &'a str>) -> Self {
        Self { topics: first_distinct(names), ..self }
    }

    pub(crate) fn about_groups<'a>(self, ids: impl IntoIterator<Item = &'a str>) -> Self {
        Self { groups: first_distinct(ids), ..self }
    }

    pub(crate) fn with_advice(self, advice: impl Into<String>) -> Self {
        Self { advice: Some(advice.into()), ..self }
    }

    /// Names the nodes that have this problem.
    pub(crate) fn on(self, nodes: impl IntoIterator<Item = i32>) -> Self {
        self.among(nodes.into_iter().map(|id| vec![id]))
    }

    /// Names sets of nodes of which any may have the cause, such as the replicas of a partition.
    pub(crate) fn among(self, sets: impl IntoIterator<Item = Vec<i32>>) -> Self {
        Self { nodes: sets.into_iter().collect(), ..self }
    }

    pub(super) fn concerns_any(&self, nodes: &[i32]) -> bool {
        self.nodes.iter().flatten().any(|id| nodes.contains(id))
    }
}

fn first_distinct<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    names.into_iter().filter(|name| seen.insert(*name)).take(MAX_NAMES).map(str::to_owned).collect()
}

/// Sorts findings by their kinds, but each consequence after the last of its causes.
pub(super) fn arrange(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(|finding| finding.kind);
    let mut roots = vec![None; findings.len()];
    let mut order: Vec<_> =
        (0..findings.len()).map(|it| (root(&findings, it, &mut roots), it)).collect();
    order.sort_by_key(|(root, index)| (*root, root != index));
    let arranged = |(root, index): (usize, usize)| {
        let mut finding = findings[index].clone();
        if root != index {
            finding.consequence = true;
            finding.command.clone_from(&findings[root].command);
        } else if let Some(advice) = finding.advice.take() {
            finding.sentence.extend([" ", &advice]);
        }
        finding
    };
    order.into_iter().map(arranged).collect()
}

/// Returns the index of the last original cause of a finding, or its own if it is one.
fn root(findings: &[Finding], index: usize, known: &mut [Option<usize>]) -> usize {
    if let Some(root) = known[index] {
        return root;
    }
    let effect = &findings[index];
    let mut causes: Vec<(usize, &Finding)> = findings.iter().enumerate().collect();
    causes.retain(|(_, it)| {
        it.kind.can_cause(effect.kind) && effect.nodes.iter().any(|set| it.concerns_any(set))
    });
    if !effect.nodes.iter().all(|set| causes.iter().any(|(_, it)| it.concerns_any(set))) {
        causes.clear();
    }
    let last = causes.into_iter().map(|(cause, _)| root(findings, cause, known)).max();
    *known[index].insert(last.unwrap_or(index))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the sentence and the command of each finding. Those of consequences are indented.
    fn arranged(findings: &[(Kind, &[&[i32]])]) -> Vec<String> {
        let finding = |(index, (kind, sets)): (usize, &(Kind, &[&[i32]]))| {
            let finding = Finding::new(*kind, format!("{kind:?}."), index.to_string());
            finding.with_advice("Act.").among(sets.iter().map(|set| set.to_vec()))
        };
        let line = |it: Finding| {
            format!("{}{} {}", if it.consequence { "  " } else { "" }, it.sentence, it.command)
        };
        arrange(findings.iter().enumerate().map(finding).collect()).into_iter().map(line).collect()
    }

    #[test]
    fn consequences_follow_the_last_of_their_causes() {
        let found = arranged(&[
            (Kind::PartitionsOffline, &[&[1, 2]]),
            (Kind::NoQuorum, &[&[2], &[3]]),
            (Kind::BrokerFenced, &[&[2]]),
            (Kind::BrokerDown, &[&[3]]),
            (Kind::DiskFull, &[&[2]]),
        ]);
        let expected = [
            "DiskFull. Act. 4",
            "  BrokerFenced. 4",
            "  PartitionsOffline. 4",
            "BrokerDown. Act. 3",
            "  NoQuorum. 3",
        ];
        assert_eq!(found, expected);
    }

    #[test]
    fn a_problem_that_is_explained_only_in_part_keeps_its_advice() {
        let found = arranged(&[
            (Kind::BrokerDown, &[&[3]]),
            (Kind::NoQuorum, &[]),
            (Kind::ControllerDown, &[&[3], &[4]]),
            (Kind::StoreFailing, &[&[3]]),
        ]);
        assert_eq!(
            found,
            [
                "NoQuorum. Act. 1",
                "BrokerDown. Act. 0",
                "ControllerDown. Act. 2",
                "StoreFailing. Act. 3"
            ]
        );
    }
}
