//! Tests of `cluster::workloads::elections`.

use kraftig_host::simulated::Process;
use kraftig_refinement::cluster::workloads::elections::{Claim, History};

#[test]
fn a_restart_changes_neither_votes_nor_epochs() {
    let (old, new) = (Process::new("node-1", 0), Process::new("node-1", 0));
    let mut history = History::default();
    let mut violated = |node, process: &Process, epoch, claim| {
        history.add(node, process.clone(), epoch, claim).err().map(|anomaly| anomaly.rule)
    };
    assert_eq!(violated(1, &old, 5, Claim::VotesFor(2)), None);
    assert_eq!(violated(1, &old, 4, Claim::Member), None);
    assert_eq!(violated(1, &new, 5, Claim::VotesFor(2)), None);
    assert_eq!(violated(1, &new, 5, Claim::VotesFor(3)).unwrap(), "OneVotePerEpoch");
    assert_eq!(violated(1, &new, 4, Claim::Member).unwrap(), "EpochSurvivesRestart");
    assert_eq!(violated(2, &Process::new("node-2", 0), 5, Claim::Leads), None);
    assert_eq!(violated(1, &new, 5, Claim::Leads).unwrap(), "OneLeaderPerEpoch");
}
