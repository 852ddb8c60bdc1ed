//! Turns the lines of one controller into its steps, and notices lines that are missing.
//!
//! One thread of Kafka runs the quorum, so the lines are in the order of the changes. Each comes
//! after its change: a kill can hide the last change, but no message about that one was sent yet.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kraftig_spec::quorum::Position;
use kraftig_spec::types::{Epoch, NodeId, Offset};

use super::line::{Fetched, Key, Logged, RELEASES, Role, Transition};
use crate::runs::proof::Step;

pub(super) const WRONG_LEVEL: &str =
    "lacks lines at TRACE or DEBUG: set the logger org.apache.kafka.raft.KafkaRaftClient to TRACE";
pub(super) const NO_BEGINNING: &str =
    "does not begin with its first start: earlier lines are missing, or come later";

/// No record of Kafka is smaller.
const MIN_RECORD_BYTES: i64 = 7;

/// Why the lines cannot be followed, as the predicate of a sentence about the node.
type Checked = Result<(), String>;

/// What the lines so far say about the node, and about others.
#[derive(Default)]
pub(super) struct Facts {
    /// The voters of its first start. `None` until then.
    pub(super) first_voters: Option<BTreeSet<NodeId>>,
    /// All nodes that it has ever known as voters.
    pub(super) voters: BTreeSet<NodeId>,
    /// Up to two directories of each node that its lines name.
    pub(super) directories: BTreeMap<NodeId, BTreeSet<String>>,
    pub(super) releases: BTreeSet<String>,
    pub(super) has_traced: bool,
}

pub(super) struct Reader {
    id: NodeId,
    /// The steps that the lines have led to, for the caller to take.
    pub(super) steps: VecDeque<Step>,
    pub(super) facts: Facts,
    epoch: Epoch,
    vote: Option<NodeId>,
    /// The epoch of a state that may be stored, although no line says so yet.
    attempted: Epoch,
    end: Offset,
    /// What the next start has found on the disk.
    found_end: Option<Offset>,
    found_snapshot: Position,
    process: Process,
}

/// What ends with a process.
#[derive(Default)]
struct Process {
    has_state: bool,
    has_release: bool,
    /// Whether a line at TRACE has come since the start, or since the node began to lead.
    is_tracing: bool,
    /// Whether the line at INFO about a high watermark has come, but not yet the one at DEBUG.
    owes_high_watermark: bool,
    /// The correlation id of the next request.
    next_request: u64,
    /// Another logger has the requests with which a leader checks a new voter.
    may_skip_requests: bool,
    /// While it leads, the log ends that the fetches of its epoch have named.
    acknowledged: Option<BTreeMap<NodeId, Offset>>,
    /// The voters in the batch whose line comes next, or in the log that the next start reads.
    new_voters: Option<Vec<NodeId>>,
    /// The response to a fetch that it has not finished.
    response: Option<Fetched>,
    download: Option<Position>,
}

pub(super) fn require_known(release: &str) -> Checked {
    if RELEASES.contains(&release.rsplit_once('.').unwrap_or_default().0) {
        return Ok(());
    }
    Err(format!("runs Kafka {release}, and only the lines of {} are known", RELEASES.join(" and ")))
}

fn gap(sign: &str) -> String {
    format!("lacks lines before this one, such as a rotated file: {sign}")
}

impl Reader {
    pub(super) fn new(id: NodeId) -> Self {
        Self {
            id,
            steps: VecDeque::new(),
            facts: Facts::default(),
            epoch: Epoch(0),
            vote: None,
            attempted: Epoch(0),
            end: Offset::ZERO,
            found_end: None,
            found_snapshot: Position::default(),
            process: Process::default(),
        }
    }

    pub(super) fn read(&mut self, logged: Logged) -> Checked {
        match logged {
            // A plugin may bring a client of another release, which logs that later.
            Logged::Release(_) if self.process.has_release => {}
            Logged::Release(release) => {
                require_known(&release)?;
                self.process.has_release = true;
                self.facts.releases.insert(release);
            }
            Logged::FoundEnd(end) => self.found_end = Some(end),
            Logged::FoundSnapshot(snapshot) => self.found_snapshot = snapshot,
            Logged::Voters(keys) => self.process.new_voters = Some(self.voters(keys)),
            Logged::Start(keys) => return self.start(keys),
            _ if self.facts.first_voters.is_none() => return Err(NO_BEGINNING.to_owned()),
            Logged::Attempt(epoch) if self.process.has_state => self.attempted = epoch,
            Logged::Attempt(_) => {}
            Logged::Transition(transition) => return self.transition(transition),
            Logged::FirstHighWatermark if self.process.is_tracing => {
                self.process.owes_high_watermark = true;
            }
            Logged::FirstHighWatermark => return Err(WRONG_LEVEL.to_owned()),
            Logged::Download(snapshot) => self.process.download = Some(snapshot),
            Logged::Snapshot(snapshot) => self.load(snapshot),
            Logged::Truncation(end) => {
                self.steps.push_back(Step::Truncate { end });
                (self.end, self.process.response) = (end, None);
            }
            Logged::LeaderHighWatermark(end) if end > self.end => {
                return Err(gap(&format!(
                    "it commits up to {end}, and its log ended at {}",
                    self.end
                )));
            }
            Logged::LeaderHighWatermark(end) => {
                self.process.owes_high_watermark = false;
                let others = self.process.acknowledged.iter().flatten();
                let others = others.filter(|(_, fetched)| **fetched >= end).map(|(id, _)| *id);
                let by = Some([self.id].into_iter().chain(others).collect());
                self.steps.push_back(Step::Commit { end, by });
            }
            Logged::FollowerHighWatermark(end) => {
                self.process.owes_high_watermark = false;
                self.steps.push_back(Step::Learn { end });
            }
            _ if self.process.owes_high_watermark => return Err(WRONG_LEVEL.to_owned()),
            traced => {
                (self.process.is_tracing, self.facts.has_traced) = (true, true);
                return self.read_traced(traced);
            }
        }
        Ok(())
    }

    /// Reads a line at the level TRACE.
    fn read_traced(&mut self, logged: Logged) -> Checked {
        self.process.response = None;
        match logged {
            Logged::LeaderAppend { start, .. } if start != self.end => {
                return Err(gap(&format!(
                    "it appends at {start}, and its log ended at {}",
                    self.end
                )));
            }
            Logged::LeaderAppend { end, .. } => {
                let voters = self.process.new_voters.take();
                self.extend(Step::Append { end, voters }, end);
            }
            Logged::FollowerAppend(Position { epoch, end }) => {
                (self.process.new_voters, self.process.download) = (None, None);
                // After a batch that it has rejected, the log is the same.
                if end != self.end {
                    self.extend(Step::Fetch { start: None, end, last_epoch: Some(epoch) }, end);
                }
            }
            Logged::Sent(request, sender) => {
                let next = self.process.next_request;
                if request < next || request > next && !self.process.may_skip_requests {
                    return Err(gap(&format!("its request {request} comes in place of {next}")));
                }
                self.process.next_request = request.saturating_add(1);
                self.process.may_skip_requests = self.process.acknowledged.is_some();
                if let Some(key) = sender {
                    self.note(key);
                }
            }
            Logged::ReceivedFetch { replica, epoch, log } => {
                let replica = self.note(replica);
                if let Some(acknowledged) = &mut self.process.acknowledged
                    && [epoch, log.epoch] == [self.epoch; 2]
                {
                    let end = acknowledged.entry(replica).or_default();
                    *end = log.end.max(*end);
                }
            }
            Logged::FetchResponse(fetched) => self.process.response = Some(fetched),
            _ => {}
        }
        Ok(())
    }

    /// Compares the disk with the lines of the last process.
    fn start(&mut self, keys: Vec<Key>) -> Checked {
        let are_static = keys.iter().all(|(_, directory)| directory.is_none());
        let voters = self.voters(keys);
        let Some(end) = self.found_end.take() else {
            return Err("does not say where its log ends: give its lines at INFO too".to_owned());
        };
        let (last, snapshot) = (std::mem::take(&mut self.process), self.found_snapshot);
        let ids = voters.iter().copied().collect();
        let Some(first_voters) = &self.facts.first_voters else {
            self.facts.first_voters = Some(ids);
            let is_empty = end == Offset::ZERO && snapshot.end == Offset::ZERO;
            return if is_empty { Ok(()) } else { Err(NO_BEGINNING.to_owned()) };
        };
        if are_static && ids != *first_voters {
            return Err(
                "starts with other static voters, which the proof does not allow".to_owned()
            );
        }

        let may_have_fetched = |records: i64| matches!(last.response, Some(Fetched::Records { bytes }) if records <= bytes / MIN_RECORD_BYTES);
        if last.download == Some(snapshot) && end == snapshot.end {
            self.load(snapshot);
        } else if end > self.end && last.acknowledged.is_some() {
            self.steps.push_back(Step::Append { end, voters: last.new_voters });
        } else if end > self.end && may_have_fetched(end.0 - self.end.0) {
            self.steps.push_back(Step::Fetch { start: None, end, last_epoch: None });
        } else if end < self.end
            && matches!(last.response, Some(Fetched::Diverging(at)) if end <= at)
        {
            self.steps.push_back(Step::Truncate { end });
        } else if end != self.end {
            return Err(format!(
                "starts with a log that ends at {end}, and its earlier lines lead to {}: lines are \
                 missing, or the disk has lost data",
                self.end
            ));
        }
        self.extend(Step::Crash { end }, end);
        if snapshot.end > Offset::ZERO {
            self.steps.push_back(Step::Learn { end: snapshot.end });
        }
        Ok(())
    }

    fn transition(&mut self, Transition { epoch, role, former }: Transition) -> Checked {
        match former {
            Some(former) if former == self.epoch && self.process.has_state => {}
            None if [self.epoch, self.attempted].contains(&epoch) && !self.process.has_state => {}
            None if !self.facts.has_traced && self.epoch == Epoch(0) => {
                return Err(NO_BEGINNING.to_owned());
            }
            _ => {
                let (found, known) = (former.unwrap_or(epoch), self.epoch);
                return Err(format!(
                    "is in epoch {found}, and its earlier lines lead to {known}: lines are \
                     missing, or the disk has lost data"
                ));
            }
        }
        (self.process.has_state, self.process.acknowledged) = (true, None);
        let vote = match role {
            Role::Leader(by) => {
                self.steps.push_back(Step::Lead { by: Some(by) });
                self.process.acknowledged = Some(BTreeMap::new());
                (self.process.is_tracing, self.process.may_skip_requests) = (false, true);
                return Ok(());
            }
            Role::Candidate => Some(self.id),
            Role::Other(vote) => vote,
        };
        // Some states do not show the vote, which stays all the same.
        if epoch != self.epoch || vote.is_some() && vote != self.vote {
            self.steps.push_back(match vote {
                Some(candidate) if candidate == self.id => Step::Campaign { epoch },
                Some(candidate) => Step::Vote { epoch, candidate },
                None => Step::Enter { epoch },
            });
            (self.epoch, self.vote, self.attempted) = (epoch, vote, epoch);
        }
        Ok(())
    }

    fn load(&mut self, Position { epoch, end }: Position) {
        (self.process.download, self.process.new_voters) = (None, None);
        self.extend(Step::Load { end, last_epoch: epoch }, end);
    }

    /// Adds a step after which the log ends here. No line shows a flush, so it is assumed.
    fn extend(&mut self, step: Step, end: Offset) {
        self.steps.extend([step, Step::Flush { end }, Step::Acknowledge { end }]);
        self.end = end;
    }

    fn voters(&mut self, keys: Vec<Key>) -> Vec<NodeId> {
        let ids: Vec<_> = keys.into_iter().map(|key| self.note(key)).collect();
        self.facts.voters.extend(&ids);
        ids
    }

    fn note(&mut self, (id, directory): Key) -> NodeId {
        let known = self.facts.directories.entry(id).or_default();
        known.extend(directory.filter(|_| known.len() < 2));
        id
    }
}
