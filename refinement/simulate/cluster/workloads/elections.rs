//! The elections of the metadata quorum, as their requests and responses show them.

use std::collections::BTreeMap;

use kraftig_host::simulated::Process;
use kraftig_spec::types::TopicId;
use kraftig_wire::messages::begin_quorum_epoch_request::BeginQuorumEpochRequest;
use kraftig_wire::messages::fetch_request::FetchRequest;
use kraftig_wire::messages::vote_request::VoteRequest;

use crate::cluster::anomaly::Anomaly;
use crate::cluster::context::Context;
use crate::cluster::wire::{self, Message, Verdict};
use crate::cluster::world::node_named;

anomalies! {
    /// A voter votes for at most one candidate in an epoch of the quorum.
    OneVotePerEpoch,
    /// At most one node leads an epoch of the quorum.
    OneLeaderPerEpoch,
    /// A node does not restart in an earlier epoch of the quorum than it has reported, unless it
    /// has a new disk.
    EpochSurvivesRestart,
}

/// What a message says about its sender in an epoch.
#[derive(Clone, Copy, Debug)]
pub enum Claim {
    Member,
    VotesFor(i32),
    Leads,
}

/// Checks all later messages of the quorum.
pub(super) fn observe(context: Context) {
    let (mut history, lifetimes) = (History::default(), context.lifetimes());
    wire::observe(move |message| {
        if let Some(node) = node_named(&message.from)
            && let Some((epoch, claim)) = claim(message)
            && let Some(process) = Process::current()
        {
            if let Some(latest) = lifetimes.borrow().iter().rfind(|it| it.node == node) {
                history.note_disk(node, latest.lost_metadata_logs);
            }
            context.check(history.add(node, process, epoch, claim));
        }
        Verdict::Deliver
    });
}

pub fn claim(message: &Message) -> Option<(i32, Claim)> {
    if let Some(request) = message.request::<VoteRequest>() {
        let vote = request.topics.first()?.partitions.first()?;
        let (epoch, is_granted) = if message.is_request() {
            (vote.replica_epoch, true)
        } else {
            let response = message.response::<VoteRequest>()?;
            let result = response.topics.first()?.partitions.first()?;
            (result.leader_epoch, result.vote_granted)
        };
        let is_vote = is_granted && !vote.pre_vote;
        return Some((
            epoch,
            if is_vote { Claim::VotesFor(vote.replica_id) } else { Claim::Member },
        ));
    }
    if message.is_response() {
        return None;
    }
    if let Some(request) = message.request::<BeginQuorumEpochRequest>() {
        return Some((request.topics.first()?.partitions.first()?.leader_epoch, Claim::Leads));
    }
    let request = message.request::<FetchRequest>()?;
    let topic = request.topics.first().filter(|topic| topic.topic_id == TopicId::METADATA.0)?;
    Some((topic.partitions.first()?.current_leader_epoch, Claim::Member))
}

#[derive(Default)]
pub struct History {
    /// The candidates, by voter and epoch.
    votes: BTreeMap<(i32, i32), i32>,
    leaders: BTreeMap<i32, i32>,
    /// By node.
    epochs: BTreeMap<i32, Epochs>,
    /// The number of metadata logs that each node has lost with their disks.
    lost_logs: BTreeMap<i32, u8>,
}

/// The epochs that a node has reported. Those of one process need not be in order, because its
/// connections write independently.
struct Epochs {
    process: Process,
    highest: i32,
    highest_before_restart: i32,
}

impl History {
    /// Forgets the epochs of a node that has lost another metadata log. Only observers do.
    fn note_disk(&mut self, node: i32, lost_logs: u8) {
        if self.lost_logs.insert(node, lost_logs) != Some(lost_logs) {
            self.epochs.remove(&node);
        }
    }

    pub fn add(
        &mut self,
        node: i32,
        process: Process,
        epoch: i32,
        claim: Claim,
    ) -> Result<(), Anomaly> {
        let first = || Epochs { process: process.clone(), highest: 0, highest_before_restart: 0 };
        let epochs = self.epochs.entry(node).or_insert_with(first);
        if epochs.process != process {
            *epochs = Epochs { process, highest_before_restart: epochs.highest, ..*epochs };
        }
        epochs.highest = epochs.highest.max(epoch);
        let before = epochs.highest_before_restart;
        if before > 0 {
            Rule::EpochSurvivesRestart.require(epoch >= before, || {
                format!("node {node} is in epoch {epoch}, and was in {before} before its restart")
            })?;
        }
        match claim {
            Claim::Member => Ok(()),
            Claim::VotesFor(candidate) => {
                let first = *self.votes.entry((node, epoch)).or_insert(candidate);
                Rule::OneVotePerEpoch.require(first == candidate, || {
                    format!("node {node} votes for nodes {first} and {candidate} in epoch {epoch}")
                })
            }
            Claim::Leads => {
                let first = *self.leaders.entry(epoch).or_insert(node);
                Rule::OneLeaderPerEpoch.require(first == node, || {
                    format!("nodes {first} and {node} both lead epoch {epoch}")
                })
            }
        }
    }
}
