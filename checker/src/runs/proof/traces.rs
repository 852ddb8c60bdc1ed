//! Reads from the traces of kraftig what each node has stored, lost and committed.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::rc::Rc;

use kraftig_spec::quorum::trace::TraceRecord;
use kraftig_spec::quorum::{
    Batch, Config, Effect, ElectionState, Event, LogSummary, Payload, Position, Request, Restored,
    VoterSet,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, Offset, ReplicaKey};

use super::path::Extent;
use super::run::{Evidence, Replica, Run, Steps};
use super::step::Step;
use crate::runs::quorum_trace::{ACCIDENT, NodeTrace, unmapped};
use crate::runs::{NotFollowed, Place};

/// Reads the traces of all nodes. `traces` are files, the directories of nodes, or their parents.
pub fn read(traces: &[PathBuf]) -> Result<Run, NotFollowed> {
    let mut disks = Vec::new();
    for trace in NodeTrace::find(traces)? {
        disks.extend(disks_of(&trace)?);
    }
    let unmapped = |why: &str| NotFollowed::Unmapped(why.to_owned());
    let mut first_voters = disks.iter().filter_map(|disk| disk.first_voters.as_ref());
    let first = first_voters.next().ok_or_else(|| unmapped("no first voter has a trace"))?.clone();
    if first_voters.any(|other| *other != first) {
        return Err(unmapped("the nodes begin with different voters"));
    }
    let mut voters = disks.iter().flat_map(|disk| &disk.known_voters);
    let absent = voters.find(|voter| disks.iter().all(|disk| disk.key.id != **voter));
    let evidence = absent.map_or(Evidence::Complete, |voter| Evidence::Lacks(*voter));

    let (mut numbers, mut extent) = (Numbers::new(&disks), Extent::default());
    let first_voters = first.keys().map(|key| numbers.of(key)).collect();
    let mut replicas = Vec::new();
    for disk in disks {
        let steps = disk.changes.into_iter().map(|(place, it)| (place, it.numbered(&mut numbers)));
        let steps: Rc<[_]> = steps.inspect(|(_, step)| extent.add(step)).collect();
        let steps = move || -> Steps {
            let steps = Rc::clone(&steps);
            Box::new((0..steps.len()).map(move |index| Ok(steps[index].clone())))
        };
        replicas.push(Replica { number: numbers.of(disk.key), steps: Box::new(steps) });
    }
    Ok(Run { first_voters, extent, replicas, evidence, assumptions: Vec::new() })
}

/// What a node has done with one disk.
struct Disk {
    key: ReplicaKey,
    /// The voters with which it was configured or formatted, if it is among them.
    first_voters: Option<VoterSet>,
    /// All nodes that it has ever known as voters.
    known_voters: BTreeSet<NodeId>,
    changes: Vec<(Place, Change)>,
}

/// A step, in which other replicas still have their keys.
enum Change {
    Vote(Epoch, ReplicaKey),
    AppendVoters(Offset, VoterSet),
    Own(Step),
}

impl Change {
    fn numbered(self, numbers: &mut Numbers) -> Step {
        match self {
            Self::Vote(epoch, candidate) => Step::Vote { epoch, candidate: numbers.of(candidate) },
            Self::AppendVoters(end, voters) => {
                Step::Append { end, voters: Some(voters.keys().map(|it| numbers.of(it)).collect()) }
            }
            Self::Own(step) => step,
        }
    }
}

/// The number of each disk. The first one of a node has its id, and a later one an unused number.
struct Numbers {
    known: Vec<(ReplicaKey, NodeId)>,
    /// The ids of all nodes.
    ids: BTreeSet<NodeId>,
}

impl Numbers {
    fn new(disks: &[Disk]) -> Self {
        let ids = disks.iter().flat_map(|disk| disk.known_voters.iter().chain([&disk.key.id]));
        let mut numbers = Self { known: Vec::new(), ids: ids.copied().collect() };
        for disk in disks {
            numbers.of(disk.key);
        }
        numbers
    }

    /// A static voter is its first disk. Otherwise two majorities need not have a common one.
    fn of(&mut self, key: ReplicaKey) -> NodeId {
        let mut of_node = self.known.iter().filter(|(known, _)| known.id == key.id).peekable();
        let is_first = of_node.peek().is_none();
        let is_static = key.directory == DirectoryId::ABSENT;
        if let Some((_, number)) = of_node.find(|(known, _)| is_static || *known == key) {
            return *number;
        }
        let highest = self.ids.last().map_or(0, |id| id.0);
        let mut unused = (highest..i32::MAX).chain(0..highest).map(NodeId);
        let number = unused.find(|it| !self.ids.contains(it)).filter(|_| !is_first);
        let number = number.unwrap_or(key.id);
        self.ids.insert(number);
        self.known.push((key, number));
        number
    }
}

/// Returns each disk that a node has had.
fn disks_of(trace: &NodeTrace) -> Result<Vec<Disk>, NotFollowed> {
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
                if reader.disk.key == config.local =>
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
                reader.record(record)?;
            }
            (None, _) => return Err(unmapped(&place, "an event before the first start")),
        }
        Ok(())
    })?;
    Ok(readers.into_iter().map(|reader| reader.disk).collect())
}

/// An epoch, and the node that has the replica's vote in it.
type Ballot = (Epoch, Option<NodeId>);

struct Reader {
    disk: Disk,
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
        let disk = Disk {
            key: config.local,
            first_voters: voters.contains(config.local).then(|| voters.clone()),
            known_voters: voters.ids().collect(),
            changes: Vec::new(),
        };
        let ballot = Ballot::default();
        Ok(Self { disk, place, ballot, leads: false, has_fetched: false, unconfirmed: None })
    }

    fn push(&mut self, step: Step) {
        self.push_change(Change::Own(step));
    }

    fn push_change(&mut self, change: Change) {
        self.disk.changes.push((self.place.clone(), change));
    }

    fn restart(&mut self, Restored { election, log, .. }: &Restored) {
        match self.unconfirmed.take() {
            Some(Write::Election { former }) if self.ballot_of(*election) != self.ballot => {
                self.disk.changes.pop();
                self.ballot = former;
            }
            Some(Write::Truncation { to }) if to < log.end => {
                self.disk.changes.pop();
                self.push(Step::Truncate { end: log.end });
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
        self.push(Step::Crash { end });
        self.flush(end);
        // A start takes its snapshot as committed, without an effect.
        if !log.latest.is_none() {
            self.push(Step::Learn { end: log.latest.end });
        }
    }

    /// Processes a line that is no start.
    fn record(&mut self, record: TraceRecord<u32>) -> Result<(), NotFollowed> {
        self.unconfirmed = None;
        match record {
            TraceRecord::Event(event) => {
                self.has_fetched =
                    matches!(event, Event::Answered { request: Request::Fetch(_), .. });
                if let Event::Flushed { end } = event {
                    self.flush(end);
                }
            }
            TraceRecord::Effect(Effect::Append { batches }) => {
                return batches.into_iter().try_for_each(|batch| self.append(batch));
            }
            TraceRecord::Effect(effect) => self.effect(&effect),
            _ => {}
        }
        Ok(())
    }

    fn effect(&mut self, effect: &Effect<u32>) {
        match *effect {
            Effect::WriteElectionState { state } => self.write_election(state),
            Effect::BecameLeader { .. } => self.leads = true,
            Effect::LostLeader { .. } => self.leads = false,
            Effect::Truncate { to } => {
                self.push(Step::Truncate { end: to });
                self.unconfirmed = Some(Write::Truncation { to });
            }
            Effect::ReplaceLog { snapshot } => {
                self.load(snapshot.into());
                self.push(Step::Truncate { end: snapshot.end });
                self.flush(snapshot.end);
            }
            // The snapshot that has these batches is flushed.
            Effect::CleanLog { to } => self.flush(to.end),
            Effect::AdvanceHighWatermark { to } if self.leads => {
                self.push(Step::Commit { end: to, by: None });
            }
            Effect::AdvanceHighWatermark { to } => self.push(Step::Learn { end: to }),
            _ => {}
        }
    }

    /// A leader has voted for itself, although its file no longer says so.
    fn ballot_of(&self, ElectionState { epoch, leader, voted }: ElectionState) -> Ballot {
        (epoch, leader.filter(|id| *id == self.disk.key.id).or(voted.map(|key| key.id)))
    }

    fn write_election(&mut self, election: ElectionState) {
        let (former, (epoch, vote)) = (self.ballot, self.ballot_of(election));
        if former == (epoch, vote) {
            return;
        }
        self.push_change(match election.voted {
            _ if vote == Some(self.disk.key.id) => Change::Own(Step::Campaign { epoch }),
            Some(candidate) => Change::Vote(epoch, candidate),
            None => Change::Own(Step::Enter { epoch }),
        });
        (self.ballot, self.unconfirmed) = ((epoch, vote), Some(Write::Election { former }));
    }

    fn append(&mut self, batch: Batch<Payload<u32>>) -> Result<(), NotFollowed> {
        let (start, end) = (Some(batch.base_offset), batch.end());
        self.disk.known_voters.extend(batch.voters.iter().flat_map(VoterSet::ids));
        match (batch.payload, batch.voters) {
            _ if self.has_fetched => {
                self.push(Step::Fetch { start, end, last_epoch: Some(batch.epoch) });
            }
            // The step has no epoch of its own.
            _ if batch.epoch != self.ballot.0 => {
                let why = "the batch does not continue the log in its epoch".to_owned();
                return Err(NotFollowed::NotAllowed { place: self.place.clone(), why });
            }
            (Payload::LeaderChange { .. }, _) => {
                self.push(Step::Lead { by: None });
                self.push(Step::Append { end, voters: None });
            }
            (_, Some(voters)) => self.push_change(Change::AppendVoters(end, voters)),
            (_, None) => self.push(Step::Append { end, voters: None }),
        }
        Ok(())
    }

    fn load(&mut self, Position { epoch, end }: Position) {
        self.push(Step::Load { end, last_epoch: epoch });
    }

    fn flush(&mut self, end: Offset) {
        self.push(Step::Flush { end });
        self.push(Step::Acknowledge { end });
    }
}

/// Whether a log that a start has found has the last batch of its latest snapshot. Otherwise the
/// snapshot replaces it.
fn reaches_snapshot(log: &LogSummary) -> bool {
    let last = log.epochs.iter().rev().find(|epoch| epoch.start < log.latest.end);
    log.latest.end <= log.end && last.map_or(log.start.epoch, |last| last.epoch) == log.latest.epoch
}
