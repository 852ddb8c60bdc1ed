//! Tests of `runs::quorum`.

use std::fs;
use std::path::PathBuf;

use kraftig_checker::runs::quorum::{Cluster, follow, run};
use kraftig_checker::runs::{Followed, NotFollowed, Run};
use kraftig_spec::model::Walk;
use kraftig_spec::model::quorum::ActionKind;
use kraftig_spec::quorum::trace::TraceRecord;
use kraftig_spec::quorum::{
    Answer, Batch, Config, Effect, Error, Event, NewBatch, ReadFrom, Request, Response, Restored,
    State, Timeouts, Timer, VoteAnswer, VoterSet, requests, start, step,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, ReplicaKey, Uuid};

/// The traces of three nodes over TCP. One follower is killed, and the other one shuts down.
fn recorded() -> [PathBuf; 1] {
    [concat!(env!("CARGO_MANIFEST_DIR"), "/../refinement/replay/tests/traces/cluster").into()]
}

#[test]
fn a_recorded_run_is_made_of_the_moves_of_the_model() {
    let Run { followed, model, steps } = run(&recorded()).unwrap();
    assert_eq!(followed, follow(&recorded()).unwrap());
    assert_eq!((followed.steps, followed.kinds.len()), (steps.len(), ActionKind::ALL.len()));
    assert_eq!(followed.kinds[ActionKind::Crash.name()], 2);
    assert_eq!(followed.bounds[..4], ["--nodes", "3", "--epochs", "1"]);
    let mut world = model.start_world();
    for (action, state) in steps {
        let mut moves = model.moves(&world).into_iter();
        let found = moves.find(|it| it.event == action && it.state == state);
        world = found.unwrap_or_else(|| panic!("{action} is no move of\n{world}")).world;
        assert_eq!(model.world(&state), world, "after {action}");
    }
}

#[test]
fn a_model_that_lacks_an_action_of_the_server_fails() {
    let cluster = Cluster::read(&recorded()).unwrap();
    let taken = cluster.follow(cluster.model, &mut |_, _| {}).unwrap().kinds;
    for kind in [ActionKind::Timeout, ActionKind::Crash, ActionKind::Fetch, ActionKind::Arrive] {
        assert!(taken[kind.name()] > 0, "{kind:?}");
    }
    for kind in ActionKind::ALL.into_iter().filter(|kind| taken[kind.name()] > 0) {
        let error = cluster.follow(cluster.model.without_action(kind), &mut |_, _| {}).unwrap_err();
        assert!(matches!(error, NotFollowed::NotAllowed { .. }), "{kind:?}: {error}");
        assert!(error.to_string().contains(&format!("'{}'", kind.name())), "{kind:?}: {error}");
    }
}

#[test]
fn the_traces_of_all_voters_are_needed() {
    let [all] = recorded();
    let error = follow(&[all.join("1"), all.join("3")]).unwrap_err();
    assert_eq!(error, NotFollowed::Unmapped("the trace of voter 2 is missing".to_owned()));
}

/// A core that a test drives, with its log and its trace.
struct Voter {
    state: State,
    log: Vec<Batch<u32>>,
    trace: Vec<TraceRecord<u32>>,
}

impl Voter {
    /// Starts one of the voters with the ids 0 to `voters - 1`.
    fn new(id: i32, voters: i32) -> Self {
        let config = Config {
            local: ReplicaKey { id: NodeId(id), directory: DirectoryId(Uuid([7; 16])) },
            voters: VoterSet::fixed((0..voters).map(NodeId)),
            bootstrap: Vec::new(),
            outside: Vec::new(),
            timeouts: Timeouts::default(),
        };
        let (state, effects) = start(config.clone(), Restored::default()).unwrap();
        let trace = vec![TraceRecord::Start { config, restored: Restored::default() }];
        let mut voter = Self { state, log: Vec::new(), trace };
        voter.carry_out(effects);
        voter
    }

    /// Returns the line of a start with the present disk.
    fn start_line(&self) -> TraceRecord<u32> {
        TraceRecord::Start { config: self.state.config().clone(), restored: self.disk() }
    }

    fn disk(&self) -> Restored {
        let (election, log) = (self.state.election(), self.state.log().clone());
        Restored { election, snapshot_voters: None, log }
    }

    fn restart(&mut self) {
        self.trace.push(self.start_line());
        let (state, effects) = start(self.state.config().clone(), self.disk()).unwrap();
        self.state = state;
        self.carry_out(effects);
    }

    fn event(&mut self, event: Event<u32>) -> Option<Response<ReadFrom>> {
        self.trace.push(TraceRecord::Event(event.clone()));
        let effects = step(&mut self.state, event);
        self.carry_out(effects)
    }

    /// Traces the effects, completes their flush, and returns their response.
    fn carry_out(&mut self, effects: Vec<Effect<u32>>) -> Option<Response<ReadFrom>> {
        let (mut sent, flushes) = (None, effects.contains(&Effect::Flush));
        for effect in effects {
            match &effect {
                Effect::Append { batches } => self.log.extend(batches.iter().map(|it| Batch {
                    base_offset: it.base_offset,
                    records: it.records,
                    epoch: it.epoch,
                    payload: 0,
                    voters: None,
                })),
                Effect::Respond { response } => sent = Some(response.clone()),
                _ => {}
            }
            self.trace.push(TraceRecord::Effect(effect));
        }
        if flushes {
            self.event(Event::Flushed { end: self.state.log().end });
        }
        sent
    }

    fn request_for(&self, to: usize) -> Request {
        requests(&self.state).into_iter().find(|(id, _)| id.0 == to as i32).unwrap().1
    }

    /// Appends a batch of several records.
    fn append(&mut self) {
        let batches = vec![NewBatch { records: 3, payload: 0 }];
        self.event(Event::Append { epoch: self.state.election().epoch, batches });
    }
}

/// Delivers a request, and its response unless the request is parked.
fn exchange(voters: &mut [Voter], from: usize, to: usize) {
    let request = voters[from].request_for(to);
    let Some(response) = voters[to].event(Event::Requested { request: request.clone() }) else {
        return;
    };
    let log = voters[to].log.iter();
    let response: Response<Vec<Batch<u32>>> =
        response.map(|read| log.filter(|it| it.base_offset >= read.offset).cloned().collect());
    voters[from].event(Event::Answered { from: NodeId(to as i32), request, response });
}

/// Returns voters that have fetched the first record of their leader, voter 0.
fn elected(count: usize) -> Vec<Voter> {
    let mut voters: Vec<_> = (0..count as i32).map(|id| Voter::new(id, count as i32)).collect();
    voters[0].event(Event::TimerFired { timer: Timer::Election });
    for _pre_votes_then_votes in 0..2 {
        for voter in 1..=count / 2 {
            exchange(&mut voters, 0, voter);
        }
    }
    for follower in 1..count {
        exchange(&mut voters, 0, follower);
        exchange(&mut voters, follower, 0);
    }
    voters
}

fn follow_voters(voters: &[Voter]) -> Result<Followed, NotFollowed> {
    let directory = tempfile::tempdir().unwrap();
    let mut files = Vec::new();
    for (id, voter) in voters.iter().enumerate() {
        let lines = voter.trace.iter().map(|line| serde_json::to_string(line).unwrap());
        files.push(directory.path().join(id.to_string()));
        fs::write(&files[id], lines.collect::<Vec<_>>().join("\n")).unwrap();
    }
    follow(&files)
}

#[test]
fn a_refusal_that_ends_a_campaign_is_a_lost_response_and_a_timeout() {
    let mut voters = elected(3);
    voters[2].event(Event::TimerFired { timer: Timer::Fetch });
    exchange(&mut voters, 2, 1);
    let Followed { kinds, notes, .. } = follow_voters(&voters).unwrap();
    assert_eq!((kinds[ActionKind::Lose.name()], kinds[ActionKind::Timeout.name()]), (1, 3));
    assert_eq!(
        notes,
        ["the voters 0, 1, 2 are numbered from 1", "refused votes that count as lost responses: 1"]
    );
}

#[test]
fn a_parked_fetch_takes_effect_and_is_handled_again() {
    let mut voters = elected(5);
    let request = voters[1].request_for(0);
    exchange(&mut voters, 1, 0);
    voters[1].restart();
    voters[0].append();
    assert!(voters[0].event(Event::Requested { request }).is_some());
    exchange(&mut voters, 1, 0);
    let kinds = follow_voters(&voters).unwrap().kinds;
    assert_eq!((kinds[ActionKind::Park.name()], kinds[ActionKind::Lose.name()]), (1, 1));
}

#[test]
fn an_only_voter_has_a_long_log_and_an_interrupted_start() {
    let mut voter = Voter::new(0, 1);
    for _ in 0..300 {
        voter.append();
    }
    voter.trace.push(voter.start_line());
    voter.restart();
    let Followed { bounds, kinds, .. } = follow_voters(&[voter]).unwrap();
    assert_eq!(bounds.join(" "), "--nodes 1 --epochs 2 --values 300 --in-flight 0");
    assert_eq!(kinds[ActionKind::Crash.name()], 1);
}

#[test]
fn a_response_that_no_voter_has_sent_is_not_allowed() {
    let mut voters: Vec<_> = (0..3).map(|id| Voter::new(id, 3)).collect();
    voters[0].event(Event::TimerFired { timer: Timer::Election });
    let (request, line) = (voters[0].request_for(1), voters[0].trace.len() as u64 + 1);
    let answer = Answer::Vote(VoteAnswer { granted: true });
    let response = Response { epoch: Epoch(0), leader: None, error: Error::None, answer };
    voters[0].event(Event::Answered { from: NodeId(1), request, response });
    let error = follow_voters(&voters).unwrap_err();
    assert_eq!(error.place().map(|it| (it.node, it.line)), Some((NodeId(0), line)), "{error}");
}

#[test]
fn an_event_without_a_mapping_is_reported() {
    let mut voters = elected(3);
    voters[0].event(Event::DiskFull { full: true });
    let error = follow_voters(&voters).unwrap_err();
    assert!(
        matches!(&error, NotFollowed::Unmapped(why) if why.ends_with("a full disk")),
        "{error}"
    );
}
