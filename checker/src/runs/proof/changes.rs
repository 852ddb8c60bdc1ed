//! Reads from the trace of a node what it has stored, lost and committed.

use std::collections::BTreeSet;

use kraftig_spec::quorum::trace::TraceRecord;
use kraftig_spec::quorum::{
    Batch, Config, Effect, ElectionState, Event, LogSummary, Payload, Position, Request, Restored,
    VoterSet,
};
use kraftig_spec::types::{Epoch, NodeId, Offset, ReplicaKey};

use crate::runs::quorum_trace::{ACCIDENT, NodeTrace, unmapped};
use crate::runs::{NotFollowed, Place};

/// A node with one disk, which is a node of the proof.
pub(super) struct Replica {
    pub(super) key: ReplicaKey,
    /// The voters with which it was configured or formatted, if it is among them.
    pub(super) first_voters: Option<VoterSet>,
    /// All nodes that it has ever known as voters.
    pub(super) known_voters: BTreeSet<NodeId>,
    pub(super) changes: Vec<(Place, Change)>,
}

/// What a replica does. Each change is at most one step of the proof. A batch is identified by its
/// epoch and its end.
pub(super) enum Change {
    Enter(Epoch),
    Campaign(Epoch),
    Vote(Epoch, ReplicaKey),
    /// It creates the first batch of its epoch.
    BecomeLeader(Position),
    /// It creates a further batch, which may name the voters.
    Append(Position, Option<VoterSet>),
    /// A batch enters its log. In the proof, a leader fetches its own batches, too.
    Fetch(Position),
    Truncate(Offset),
    /// It removes what conflicts with a snapshot.
    MakeRoomFor(Position),
    /// It has all batches of a snapshot.
    Load(Position),
    Flush(Offset),
    /// From now on, its fetches may acknowledge these flushed batches.
    Acknowledge(Offset),
    /// It restarts with a log of this length.
    Crash(Offset),
    Commit(Offset),
    /// As a follower, or at a start, it takes these batches as committed.
    Learn(Offset),
}

/// Returns a replica for each disk that a node has had.
pub(super) fn read(trace: &NodeTrace) -> Result<Vec<Replica>, NotFollowed> {
    let mut readers: Vec<Reader> = Vec::new();
    trace.read(|place, record| {
        match (readers.last_mut(), record) {
            (_, TraceRecord::Loss(_) | TraceRecord::Event(Event::Forgot)) => {
                return Err(unmapped(&place, ACCIDENT));
            }
            (_, TraceRecord::Start { config, .. }) if !config.outside.is_empty() => {
                return Err(unmapped(&place, "the recovery from a lost majority"));
            }
            (Some(reader), TraceRecord::Start { config, restored })
                if reader.replica.key == config.local =>
            {
                reader.place = place;
                reader.restart(&restored);
            }
            (former, TraceRecord::Start { config, restored }) => {
                // The other nodes take a static voter for the same one, whatever its disk.
                if former.is_some() && config.voters.has(config.local.id) {
                    return Err(unmapped(&place, ACCIDENT));
                }
                readers.push(Reader::new(place, &config, &restored)?);
            }
            (Some(reader), record) => {
                reader.place = place;
                reader.record(record);
            }
            (None, _) => return Err(unmapped(&place, "an event before the first start")),
        }
        Ok(())
    })?;
    Ok(readers.into_iter().map(|reader| reader.replica).collect())
}

/// An epoch, and the node that has the replica's vote in it.
type Ballot = (Epoch, Option<NodeId>);

struct Reader {
    replica: Replica,
    /// The current line.
    place: Place,
    ballot: Ballot,
    leads: bool,
    /// Whether the last event is the response to a fetch.
    has_fetched: bool,
    /// The write in the last line. A crash may have prevented it.
    unconfirmed: Option<Write>,
}

enum Write {
    Election { former: Ballot },
    Truncation { to: Offset },
}

impl Reader {
    fn new(place: Place, config: &Config, found: &Restored) -> Result<Self, NotFollowed> {
        let Restored { election, log, .. } = found;
        if log.end > Offset::ZERO || !log.latest.is_none() || *election != ElectionState::default()
        {
            return Err(unmapped(
                &place,
                "a trace that does not begin with the node's first start",
            ));
        }
        let voters = log.voters.last().map_or(&config.voters, |formatted| &formatted.voters);
        let replica = Replica {
            key: config.local,
            first_voters: voters.contains(config.local).then(|| voters.clone()),
            known_voters: voters.ids().collect(),
            changes: Vec::new(),
        };
        let ballot = Ballot::default();
        Ok(Self { replica, place, ballot, leads: false, has_fetched: false, unconfirmed: None })
    }

    fn push(&mut self, change: Change) {
        self.replica.changes.push((self.place.clone(), change));
    }

    fn restart(&mut self, Restored { election, log, .. }: &Restored) {
        match self.unconfirmed.take() {
            Some(Write::Election { former }) if self.ballot_of(*election) != self.ballot => {
                self.replica.changes.pop();
                self.ballot = former;
            }
            Some(Write::Truncation { to }) if to < log.end => {
                self.replica.changes.pop();
                self.push(Change::Truncate(log.end));
            }
            _ => {}
        }
        (self.leads, self.has_fetched) = (false, false);
        let end = if reaches_snapshot(log) {
            log.end
        } else {
            self.load(log.latest.into());
            log.latest.end
        };
        self.push(Change::Crash(end));
        self.flush(end);
        // A start takes its snapshot as committed, without an effect.
        if !log.latest.is_none() {
            self.push(Change::Learn(log.latest.end));
        }
    }

    /// Processes a line that is no start.
    fn record(&mut self, record: TraceRecord<u32>) {
        self.unconfirmed = None;
        match record {
            TraceRecord::Event(event) => {
                self.has_fetched =
                    matches!(event, Event::Answered { request: Request::Fetch(_), .. });
                if let Event::Flushed { end } = event {
                    self.flush(end);
                }
            }
            TraceRecord::Effect(effect) => self.effect(effect),
            _ => {}
        }
    }

    fn effect(&mut self, effect: Effect<u32>) {
        match effect {
            Effect::WriteElectionState { state } => self.write_election(state),
            Effect::BecameLeader { .. } => self.leads = true,
            Effect::LostLeader { .. } => self.leads = false,
            Effect::Append { batches } => batches.into_iter().for_each(|batch| self.append(batch)),
            Effect::Truncate { to } => {
                self.push(Change::Truncate(to));
                self.unconfirmed = Some(Write::Truncation { to });
            }
            Effect::ReplaceLog { snapshot } => {
                self.load(snapshot.into());
                self.push(Change::Truncate(snapshot.end));
                self.flush(snapshot.end);
            }
            // The snapshot that has these batches is flushed.
            Effect::CleanLog { to } => self.flush(to.end),
            Effect::AdvanceHighWatermark { to } if self.leads => self.push(Change::Commit(to)),
            Effect::AdvanceHighWatermark { to } => self.push(Change::Learn(to)),
            _ => {}
        }
    }

    /// A leader has voted for itself, although its file no longer says so.
    fn ballot_of(&self, ElectionState { epoch, leader, voted }: ElectionState) -> Ballot {
        (epoch, leader.filter(|id| *id == self.replica.key.id).or(voted.map(|key| key.id)))
    }

    fn write_election(&mut self, election: ElectionState) {
        let (former, (epoch, vote)) = (self.ballot, self.ballot_of(election));
        if former == (epoch, vote) {
            return;
        }
        self.push(match election.voted {
            _ if vote == Some(self.replica.key.id) => Change::Campaign(epoch),
            Some(candidate) => Change::Vote(epoch, candidate),
            None => Change::Enter(epoch),
        });
        (self.ballot, self.unconfirmed) = ((epoch, vote), Some(Write::Election { former }));
    }

    fn append(&mut self, batch: Batch<Payload<u32>>) {
        let position = Position { epoch: batch.epoch, end: batch.end() };
        self.replica.known_voters.extend(batch.voters.iter().flat_map(VoterSet::ids));
        match batch.payload {
            _ if self.has_fetched => {}
            Payload::LeaderChange { .. } => self.push(Change::BecomeLeader(position)),
            _ => self.push(Change::Append(position, batch.voters)),
        }
        self.push(Change::Fetch(position));
    }

    fn load(&mut self, snapshot: Position) {
        self.push(Change::MakeRoomFor(snapshot));
        self.push(Change::Load(snapshot));
    }

    fn flush(&mut self, end: Offset) {
        self.push(Change::Flush(end));
        self.push(Change::Acknowledge(end));
    }
}

/// Whether a log that a start has found has the last batch of its latest snapshot. Otherwise the
/// snapshot replaces it.
fn reaches_snapshot(log: &LogSummary) -> bool {
    let last = log.epochs.iter().rev().find(|epoch| epoch.start < log.latest.end);
    log.latest.end <= log.end && last.map_or(log.start.epoch, |last| last.epoch) == log.latest.epoch
}
