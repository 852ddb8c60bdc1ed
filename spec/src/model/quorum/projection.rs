//! Translates the states and messages of a real node into those of the model.

use std::collections::{BTreeMap, BTreeSet};

use super::directory::configuration;
use super::state::{Node, id, index};
use crate::collect::CollectTree as _;
use crate::quorum::{
    Answer, BeginQuorumEpoch, Diverging, ElectionState, EndQuorumEpoch, EpochStart, Fetch,
    LogSummary, Progress, Request, Response, Role, State, Vote,
};
use crate::types::{DirectoryId, NodeId, Offset, ReplicaKey};

/// The translation for a node among static voters, without snapshots.
///
/// The voters are numbered from 1, a batch is one entry, and directory ids are omitted. So is
/// everything that the model removes after each of its own steps. Each function returns `None` for
/// a node that is no voter, for an offset within a batch or beyond the log, and for a snapshot.
#[derive(Clone, Copy, Debug)]
pub struct Projection<'a> {
    /// The ids of the voters in ascending order.
    pub voters: &'a [NodeId],
    /// The end offset of each batch in the node's log.
    pub batch_ends: &'a [Offset],
}

impl Projection<'_> {
    /// Returns the id of a voter in the model.
    pub fn node(self, real: NodeId) -> Option<NodeId> {
        self.voters.binary_search(&real).ok().map(id)
    }

    /// Returns the number of batches before an offset.
    pub fn offset(self, real: Offset) -> Option<Offset> {
        if real == Offset::ZERO {
            return Some(real);
        }
        self.batch_ends.binary_search(&real).ok().map(|last| Offset(last as i64 + 1))
    }

    /// Translates the state of the node.
    pub fn state(self, real: &State) -> Option<State> {
        let State { config, election, role, log, high_watermark, .. } = real;
        let local = index(self.node(config.local.id)?) as u8;
        let state = State {
            config: configuration(self.voters.len() as u8, local, 0, true, false),
            election: self.election(*election)?,
            role: self.role(role)?,
            log: self.log(log)?,
            high_watermark: match high_watermark {
                Some(end) => Some(self.offset(*end)?),
                None => None,
            },
            ..real.clone()
        };
        let mut node = Node { state, log: Vec::new(), promised: false, known: Offset::ZERO };
        node.normalize();
        Some(node.state)
    }

    /// Translates the content of the file `quorum-state`.
    pub fn election(self, mut election: ElectionState) -> Option<ElectionState> {
        if let Some(leader) = &mut election.leader {
            *leader = self.node(*leader)?;
        }
        if let Some(voted) = &mut election.voted {
            *voted = self.key(*voted)?;
        }
        Some(election)
    }

    /// Translates a request that the node sends.
    pub fn request(self, real: &Request) -> Option<Request> {
        Some(match real {
            Request::Vote(vote) => Request::Vote(Vote {
                candidate: self.key(vote.candidate)?,
                voter: self.key(vote.voter)?,
                last_end: self.offset(vote.last_end)?,
                ..*vote
            }),
            Request::BeginQuorumEpoch(begin) => Request::BeginQuorumEpoch(BeginQuorumEpoch {
                epoch: begin.epoch,
                leader: self.node(begin.leader)?,
                voter: self.key(begin.voter)?,
            }),
            Request::EndQuorumEpoch(end) => Request::EndQuorumEpoch(EndQuorumEpoch {
                epoch: end.epoch,
                leader: self.node(end.leader)?,
                successors: Vec::new(),
            }),
            Request::Fetch(fetch) => Request::Fetch(Fetch {
                replica: self.key(fetch.replica)?,
                offset: self.offset(fetch.offset)?,
                high_watermark: self.offset(fetch.high_watermark)?,
                may_park: false,
                ..*fetch
            }),
            Request::FetchSnapshot(_) => return None,
        })
    }

    /// Translates a response that the node sends, without its records.
    pub fn response<R>(self, real: &Response<R>) -> Option<Response<()>> {
        let mut response = real.map(|_| ());
        if let Some(leader) = &mut response.leader {
            *leader = self.node(*leader)?;
        }
        match &mut response.answer {
            Answer::Fetch(fetch) if fetch.snapshot.is_none() => {
                let diverging = fetch.diverging.iter_mut().map(|Diverging { end, .. }| end);
                for offset in fetch.high_watermark.iter_mut().chain(diverging) {
                    *offset = self.offset(*offset)?;
                }
            }
            Answer::Fetch(_) | Answer::FetchSnapshot(_) => return None,
            Answer::Vote(_) | Answer::BeginQuorumEpoch | Answer::EndQuorumEpoch => {}
        }
        Some(response)
    }

    fn key(self, real: ReplicaKey) -> Option<ReplicaKey> {
        Some(ReplicaKey { id: self.node(real.id)?, directory: DirectoryId::ABSENT })
    }

    fn nodes(self, real: &BTreeSet<NodeId>) -> Option<BTreeSet<NodeId>> {
        let nodes: Option<Vec<NodeId>> = real.iter().map(|id| self.node(*id)).collect();
        Some(nodes?.into_iter().collect_tree())
    }

    fn role(self, real: &Role) -> Option<Role> {
        let mut role = real.clone();
        match &mut role {
            Role::Prospective { granted, .. } | Role::Candidate { granted, .. } => {
                *granted = self.nodes(granted)?;
            }
            Role::Leader { epoch_start, progress, .. } => {
                *epoch_start = self.offset(*epoch_start)?;
                let mut translated = BTreeMap::new();
                for (voter, known) in &*progress {
                    let (directory, end) = (DirectoryId::ABSENT, self.offset(known.end)?);
                    translated.insert(self.node(*voter)?, Progress { directory, end });
                }
                *progress = translated;
            }
            Role::Follower { download: Some(_), .. } => return None,
            Role::Follower { .. } | Role::Unattached | Role::Resigned { .. } => {}
        }
        Some(role)
    }

    fn log(self, real: &LogSummary) -> Option<LogSummary> {
        if !real.latest.is_none() || !real.voters.is_empty() {
            return None;
        }
        let epoch = |it: &EpochStart| Some(EpochStart { start: self.offset(it.start)?, ..*it });
        Some(LogSummary {
            end: self.offset(real.end)?,
            flushed: self.offset(real.flushed)?,
            epochs: real.epochs.iter().map(epoch).collect::<Option<_>>()?,
            ..LogSummary::default()
        })
    }
}
