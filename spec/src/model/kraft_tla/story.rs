//! Descriptions of states, and step-by-step execution in which servers keep their names.

use stateright::Model;

use super::KraftTla;
use super::server::{ASKED, Log, Role, Server, VOTED, VOTES, end_of};
use super::state::State;
use super::step::Action;
use crate::model::walk::{distinct, name_violators};
use crate::model::{Move, PathStep, Walk};

impl Walk for KraftTla {
    type World = State;
    type Event = Action;

    fn lanes(&self) -> Vec<String> {
        let servers = (1..=self.bounds().servers).map(|id| format!("server {id}"));
        servers.chain(["clients", "network"].map(str::to_owned)).collect()
    }

    fn start_world(&self) -> State {
        self.initial()
    }

    fn moves(&self, state: &State) -> Vec<Move<Self>> {
        let mut actions = Vec::new();
        self.actions(state, &mut actions);
        let step = |event: Action| {
            let world = self.unrenamed(state, event)?;
            let state = self.canonical(world.clone());
            Some(Move { event, faults: event.what.faults(), world, state })
        };
        distinct(self, actions.into_iter().filter_map(step))
    }

    fn describe_step(&self, event: Option<&Action>, state: &State) -> PathStep {
        let action = event.map_or_else(|| "all begin".to_owned(), |event| format!("{event:?}"));
        let message = event.and_then(|event| event.message);
        let message = message.map(|it| (usize::from(it.from()) - 1, usize::from(it.to()) - 1));
        told(self, action, message, state)
    }

    fn named(&self, world: &State, _: &State) -> State {
        world.clone()
    }

    fn world(&self, state: &State) -> State {
        state.clone()
    }

    fn describe_violating_step(
        &self,
        property: &str,
        _: &State,
        _: &Action,
        after: &State,
    ) -> Option<String> {
        let ids = 1..=self.bounds().servers;
        let breaks = |some: &[u8]| self.breaks(property, after, some);
        let found: Vec<u8> = ids.clone().filter(|id| breaks(&[*id])).collect();
        if !found.is_empty() {
            return Some(name_violators("server", found, "whose state violates it"));
        }
        let pairs = ids.clone().flat_map(|one| ids.clone().map(move |other| [one, other]));
        let pair = pairs.into_iter().find(|pair| pair[0] < pair[1] && breaks(pair));
        Some(name_violators(
            "server",
            pair.into_iter().flatten(),
            "whose states contradict each other",
        ))
    }
}

fn told(
    model: &KraftTla,
    action: String,
    message: Option<(usize, usize)>,
    state: &State,
) -> PathStep {
    let servers = 1..=model.bounds().servers;
    let mut lanes: Vec<_> = servers.clone().map(|id| server(model, state.server(id))).collect();
    let values = 1..=model.bounds().values;
    let values = values.map(|value| format!("v{value} {:?}", state.progress(value)));
    lanes.push(vec![("values", values.collect::<Vec<_>>().join(", "))]);
    let under_way = state.messages().iter().filter(|message| message.count() > 0);
    let under_way = under_way.map(|message| match message.count() {
        1 => format!("{message}"),
        count => format!("{message} ({count} times)"),
    });
    lanes.push(vec![("under way", under_way.collect::<Vec<_>>().join("; "))]);
    PathStep { action, message, lanes }
}

fn server(model: &KraftTla, server: Server) -> Vec<(&'static str, String)> {
    let name = |id: u64| if id == 0 { "-".to_owned() } else { id.to_string() };
    let ids = 1..=model.bounds().servers;
    let has = |id: &u8| server.get(VOTES) >> (id - 1) & 1 == 1;
    let votes = ids.clone().filter(|id| server.role() == Role::Candidate && has(id));
    let votes: Vec<_> = votes.map(|id| id.to_string()).collect();
    let ends = ids.filter(|_| server.role() == Role::Leader);
    let ends = ends.map(|id| format!("{id}@{}", server.get(end_of(usize::from(id) - 1))));
    vec![
        ("role", format!("{:?}", server.role())),
        ("epoch", server.epoch().to_string()),
        ("leader", name(u64::from(server.leader()))),
        ("voted", name(server.get(VOTED))),
        ("log", Log(server).to_string()),
        ("high watermark", server.high_watermark().to_string()),
        ("fetches from", name(server.get(ASKED))),
        ("votes", votes.join(", ")),
        ("ends", ends.collect::<Vec<_>>().join(", ")),
    ]
}
