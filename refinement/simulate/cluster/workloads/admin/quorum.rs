//! Checks what the controllers show of the quorum.

use std::time::Duration;

use kraftig_server::quorum::Trouble;
use kraftig_wire::messages::describe_quorum_response::Standing;

use super::Rule;
use crate::cluster::anomaly::Anomaly;
use crate::cluster::workloads::metadata::State;

/// The state of a controller at some moment between two times.
pub struct Sample {
    pub node: i32,
    pub began: Duration,
    pub ended: Duration,
    pub standing: Standing,
}

/// The samples of all controllers. Those of one controller do not overlap.
#[derive(Default)]
pub struct Samples(Vec<Sample>);

impl Sample {
    fn is_of_leader(&self) -> bool {
        self.standing.role == "Leader"
    }

    fn describe(&self) -> String {
        let Standing { role, epoch, leader_id, voted_id, high_watermark, .. } = &self.standing;
        format!(
            "at {:.3?} controller {} is {role} in epoch {epoch} with the leader {leader_id}, a \
             vote for {voted_id} and the high watermark {high_watermark}",
            self.ended, self.node
        )
    }
}

impl Samples {
    /// Adds a sample, unless it shows another history or contradicts an earlier one.
    pub fn add(&mut self, sample: Sample) -> Result<(), Anomaly> {
        let Standing { trouble, trouble_message, .. } = &sample.standing;
        let is_split = [Trouble::Strangers as i8, Trouble::Contradicted as i8].contains(trouble);
        Rule::OneMetadataHistory.require(!is_split, || {
            format!("{}: {}", sample.describe(), trouble_message.as_deref().unwrap_or_default())
        })?;
        // A sample is one case of each rule that compares it with any earlier ones.
        let mut compared: Vec<Rule> = Vec::new();
        for earlier in &self.0 {
            let (old, new) = (&earlier.standing, &sample.standing);
            let mut require = |rule: Rule, holds: bool| -> Result<(), Anomaly> {
                if !compared.contains(&rule) {
                    compared.push(rule);
                    rule.checked();
                }
                let why = || format!("{}; {}", earlier.describe(), sample.describe());
                if holds { Ok(()) } else { Err(rule.broken(why())) }
            };
            if old.epoch == new.epoch && old.leader_id >= 0 && new.leader_id >= 0 {
                require(Rule::OneQuorumLeaderPerEpoch, old.leader_id == new.leader_id)?;
            }
            if earlier.node == sample.node {
                // A candidate drops the vote for itself when the epoch has a leader.
                let has_voted = old.voted_id >= 0 && old.voted_id != sample.node;
                let keeps_vote = !has_voted || old.voted_id == new.voted_id;
                let survives = old.epoch < new.epoch || old.epoch == new.epoch && keeps_vote;
                require(Rule::ElectionStateSurvives, survives)?;
            }
            // A new leader has no high watermark at first.
            if sample.is_of_leader() && new.high_watermark >= 0 && earlier.ended < sample.began {
                let advances = old.epoch > new.epoch || old.high_watermark <= new.high_watermark;
                require(Rule::QuorumHighWatermarkAdvances, advances)?;
            }
        }
        self.0.push(sample);
        Ok(())
    }

    /// Returns the leader of the latest epoch in which one was seen.
    pub(super) fn latest_leader(&self) -> Option<i32> {
        let standings = self.0.iter().map(|sample| &sample.standing);
        let latest = standings.filter(|it| it.leader_id >= 0).max_by_key(|it| it.epoch);
        latest.map(|standing| standing.leader_id)
    }

    /// Returns an offset up to which the log was committed before `time`.
    pub(super) fn committed_before(&self, time: Duration) -> i64 {
        let earlier = self.0.iter().filter(|sample| sample.ended < time);
        earlier.map(|sample| sample.standing.high_watermark).max().unwrap_or_default()
    }

    /// Returns whether the batch that leads to `state` is known to be appended at `time` or later.
    pub(super) fn is_appended_after(&self, state: &State, time: Duration) -> bool {
        self.0.iter().any(|sample| {
            let Standing { epoch, log_end_offset, .. } = sample.standing;
            let lacks_it = epoch == state.epoch && log_end_offset < state.end;
            sample.is_of_leader() && sample.began >= time && lacks_it
        })
    }
}
