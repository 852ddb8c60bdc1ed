//! The cores of three voters as actors of Stateright, which provides the network and the timers.
//!
//!     cargo run -p kraftig-spec --features model --example actors
//!     cargo run -p kraftig-spec --features model --example actors -- explore 127.0.0.1:3000
//!
//! The first command searches the beginnings of all elections, and the second one shows them in a
//! browser. The actors only elect: they fetch no records, and never crash.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeSet;

use kraftig_spec::model::stateright::actor::{Actor, ActorModel, Id, Network, Out, model_timeout};
use kraftig_spec::model::stateright::{Checker as _, Expectation, Model as _};
use kraftig_spec::quorum::{
    self, Answer, Config, Effect, Event, Request, Response, Restored, State, Timeouts, Timer,
    VoterSet,
};
use kraftig_spec::types::{DirectoryId, NodeId, ReplicaKey};

const VOTERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// The search ends after this number of states on a path. Elections can fail for ever.
const MAX_DEPTH: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Message {
    Request(Request),
    /// The receiver's core also needs the request that is answered.
    Response(Request, Response<Vec<quorum::Batch<()>>>),
}

/// Stateright requires an order of the messages, and any will do.
impl Ord for Message {
    fn cmp(&self, other: &Self) -> Ordering {
        format!("{self:?}").cmp(&format!("{other:?}"))
    }
}

impl PartialOrd for Message {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Node {
    core: State,
    /// The timers that are set. Stateright 0.31 also has them, but its hash of a state omits which
    /// actor has a timer, so that its search would confuse different states.
    timers: BTreeSet<Timer>,
}

#[derive(Clone)]
struct Voter;

impl Actor for Voter {
    type Msg = Message;
    type Timer = Timer;
    type State = Node;
    type Storage = ();
    type Random = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> Node {
        let config = Config {
            local: ReplicaKey { id: node_id(id), directory: DirectoryId::ABSENT },
            voters: VoterSet::fixed(VOTERS),
            bootstrap: Vec::new(),
            outside: Vec::new(),
            timeouts: Timeouts::default(),
        };
        let (core, effects) = quorum::start(config, Restored::default()).expect("is valid");
        let mut node = Node { core, timers: BTreeSet::new() };
        run(&mut node, effects, None, out);
        node
    }

    fn on_msg(&self, _: Id, node: &mut Cow<Node>, from: Id, it: Message, out: &mut Out<Self>) {
        match it {
            Message::Request(request) => {
                let event = Event::Requested { request: request.clone() };
                handle(node.to_mut(), event, Some(&(from, request)), out);
            }
            Message::Response(request, response) => {
                let event = Event::Answered { from: node_id(from), request, response };
                handle(node.to_mut(), event, None, out);
            }
        }
    }

    fn on_timeout(&self, _: Id, node: &mut Cow<Node>, timer: &Timer, out: &mut Out<Self>) {
        node.to_mut().timers.remove(timer);
        handle(node.to_mut(), Event::TimerFired { timer: *timer }, None, out);
    }
}

/// The sender of the request that a step handles, and this request.
type Asked<'a> = Option<&'a (Id, Request)>;

/// Takes a step, and sends the requests for votes that are new after it.
fn handle(node: &mut Node, event: Event<()>, asked: Asked, out: &mut Out<Voter>) {
    let earlier = quorum::requests(&node.core);
    let effects = quorum::step(&mut node.core, event);
    run(node, effects, asked, out);
    for (to, request) in quorum::requests(&node.core).into_iter().filter(|it| !earlier.contains(it))
    {
        if matches!(request, Request::Vote(_)) {
            out.send(Id::from(to.0 as usize), Message::Request(request));
        }
    }
}

/// Runs the effects that an election needs.
fn run(node: &mut Node, effects: Vec<Effect<()>>, asked: Asked, out: &mut Out<Voter>) {
    for effect in effects {
        match (effect, asked) {
            (Effect::SetTimer { timer, .. }, _) => {
                node.timers.insert(timer);
                out.set_timer(timer, model_timeout());
            }
            (Effect::CancelTimer { timer }, _) => {
                node.timers.remove(&timer);
                out.cancel_timer(timer);
            }
            (Effect::Flush, _) => {
                handle(node, Event::Flushed { end: node.core.log().end }, None, out);
            }
            (Effect::Respond { response }, Some((sender, request))) => {
                let Response { epoch, leader, error, answer } = response;
                let Answer::Vote(vote) = answer else { unreachable!("only votes are requested") };
                let response = Response { epoch, leader, error, answer: Answer::Vote(vote) };
                out.send(*sender, Message::Response(request.clone(), response));
            }
            _ => {}
        }
    }
}

fn node_id(id: Id) -> NodeId {
    NodeId(usize::from(id) as i32)
}

fn main() {
    let model = ActorModel::new((), ())
        .actors(VOTERS.map(|_| Voter))
        .init_network(Network::new_unordered_nonduplicating([]))
        .property(Expectation::Always, "an epoch has at most one leader", |_, state| {
            let cores = || state.actor_states.iter().map(|node| &node.core);
            let leaders = || cores().filter(|core| core.is_leader());
            let of_epoch = |epoch| leaders().filter(|core| core.election().epoch == epoch).count();
            leaders().all(|leader| of_epoch(leader.election().epoch) == 1)
        })
        .property(Expectation::Sometimes, "a leader is elected", |_, state| {
            state.actor_states.iter().any(|node| node.core.is_leader())
        });

    let mut arguments = std::env::args().skip(1);
    if arguments.next().as_deref() == Some("explore") {
        let address = arguments.next().unwrap_or_else(|| "127.0.0.1:3000".to_owned());
        println!("exploring on http://{address} (stop with Ctrl-C)");
        model.checker().serve(address);
    } else {
        let search = model.checker().target_max_depth(MAX_DEPTH).spawn_bfs().join();
        search.assert_properties();
        let states = search.unique_state_count();
        println!("An epoch has at most one leader, up to depth {MAX_DEPTH} ({states} states).");
    }
}
