//! Checks liveness properties under weak fairness with the strongly connected components of the
//! state graph.
//!
//! The graph is in memory: the complete encodings of the states, and the edges with the groups of
//! their actions. A liveness property is violated if a fair behaviour stays forever in states in
//! which its goal is pending. The states that a behaviour visits infinitely often belong to one
//! component of that part of the graph. A fair behaviour exists in a component if each group has an
//! edge in it, or is disabled in one of its states. Additional states and edges can only help, so
//! it is sufficient to check complete components. This includes a single state in which all groups
//! are disabled, where a behaviour may end.

use std::collections::VecDeque;
use std::hash::BuildHasher;

use hashbrown::{DefaultHashBuilder, HashTable};
use kraftig_spec::model::{FAULTS, Kind, Live, LivenessProperty};

use super::{End, Limits, Progress, in_parallel};

mod components;

use components::components;

/// Number of states that are explored between two checks of the limits.
const BLOCK: usize = 4 * 1024;
/// The absence of a state.
const NONE: u32 = u32::MAX;

/// The result for a model's liveness properties.
pub struct Results<V> {
    /// The number of different states.
    pub states: u64,
    /// The number of transitions that change the state.
    pub edges: u64,
    /// The maximum number of steps from the initial state to any state.
    pub depth: usize,
    /// Whether the graph is complete. Otherwise nothing is checked.
    pub complete: bool,
    /// Why the exploration ended: [`End::Complete`], or the limit that it reached.
    pub end: End,
    /// The maximum size of the graph in bytes.
    pub bytes: usize,
    /// The result for each liveness property.
    pub properties: Vec<Outcome<V>>,
}

/// The result for a liveness property.
pub struct Outcome<V> {
    /// The name of the property.
    pub name: &'static str,
    /// The number of states in which its goal is pending. If there are none, the property is
    /// vacuous.
    pub pending: u64,
    /// A fair behaviour that violates it.
    pub violation: Option<V>,
}

/// An infinite behaviour: a stem, and a loop that is repeated forever.
pub struct Lasso<M: Live> {
    /// The initial state, and each step up to the start of the loop.
    pub stem: Vec<(Option<M::Action>, M::State)>,
    /// The steps of the loop. The last one leads back to its start. Empty if the behaviour ends
    /// there.
    pub around: Vec<(M::Action, M::State)>,
}

/// An edge: the state that it leads to, and the class and the number of faults of its action.
#[derive(Clone, Copy)]
struct Edge {
    to: u32,
    class: u16,
    faults: u8,
}

/// All states in the order of a breadth-first search, and the edges between them.
#[derive(Default)]
struct Graph {
    bytes: Vec<u8>,
    /// The end of each state's encoding.
    ends: Vec<usize>,
    /// The previous state on the shortest path with the fewest faults to each state.
    parents: Vec<u32>,
    /// The number of faults on that path, at most 255.
    faults: Vec<u8>,
    /// The number of steps from the initial state to each state.
    depths: Vec<u32>,
    /// The number of states at each depth.
    levels: Vec<u64>,
    /// The end of each state's edges.
    last_edges: Vec<usize>,
    edges: Vec<Edge>,
    /// The different sets of groups that an action belongs to.
    classes: Vec<u64>,
    /// For each state, a bit for each condition that is true: two for each property.
    facts: Vec<u64>,
    seen: HashTable<u32>,
    hasher: DefaultHashBuilder,
}

impl Graph {
    fn len(&self) -> usize {
        self.ends.len()
    }

    fn state(&self, id: u32) -> &[u8] {
        let id = id as usize;
        let start = id.checked_sub(1).map_or(0, |before| self.ends[before]);
        &self.bytes[start..self.ends[id]]
    }

    fn edges(&self, id: u32) -> &[Edge] {
        let id = id as usize;
        let start = id.checked_sub(1).map_or(0, |before| self.last_edges[before]);
        &self.edges[start..self.last_edges[id]]
    }

    /// Returns the groups that are enabled in a state.
    fn enabled(&self, id: u32) -> u64 {
        self.edges(id).iter().fold(0, |groups, edge| groups | self.classes[edge.class as usize])
    }

    /// Returns the id of the state after a step from `parent`, and adds it if it is new.
    fn intern(&mut self, parent: u32, step: &Successor) -> u32 {
        let (state, from) = (&step.state[..], parent as usize);
        let (depth, faults) = match parent {
            NONE => (0, 0),
            _ => (self.depths[from] + 1, self.faults[from].saturating_add(step.faults)),
        };
        let hash = self.hasher.hash_one(state);
        if let Some(id) = self.seen.find(hash, |id| self.state(*id) == state).copied() {
            let at = id as usize;
            if (depth, faults) < (self.depths[at], self.faults[at]) {
                (self.parents[at], self.faults[at]) = (parent, faults);
            }
            return id;
        }
        let id = self.len() as u32;
        assert!(id != NONE, "more states than an edge can name");
        self.bytes.extend_from_slice(state);
        self.ends.push(self.bytes.len());
        self.parents.push(parent);
        self.faults.push(faults);
        self.depths.push(depth);
        match self.levels.get_mut(depth as usize) {
            Some(count) => *count += 1,
            None => self.levels.push(1),
        }
        self.facts.push(step.facts);
        let (ends, bytes, hasher) = (&self.ends, &self.bytes, &self.hasher);
        let of = |id: &u32| {
            let id = *id as usize;
            let start = id.checked_sub(1).map_or(0, |before| ends[before]);
            hasher.hash_one(&bytes[start..ends[id]])
        };
        self.seen.insert_unique(hash, id, of);
        id
    }

    fn class(&mut self, groups: u64) -> u16 {
        let known = self.classes.iter().position(|class| *class == groups);
        let class = known.unwrap_or_else(|| {
            self.classes.push(groups);
            self.classes.len() - 1
        });
        u16::try_from(class).expect("a model has few different sets of groups")
    }

    fn size(&self) -> usize {
        let words = self.ends.capacity() + self.last_edges.capacity() + self.facts.capacity();
        let halves = self.parents.capacity() + self.depths.capacity() + self.seen.capacity();
        let bytes = self.bytes.capacity() + self.faults.capacity();
        bytes + 8 * (words + self.edges.capacity()) + 4 * halves
    }

    /// Returns the progress while states remain to be explored.
    fn progress(&self) -> Progress<'_> {
        let explored = self.last_edges.len();
        let level = self.depths[explored] as usize;
        let levels = &self.levels[..=level];
        let waiting = levels.iter().sum::<u64>() as usize - explored;
        Progress { level, unique: self.len(), waiting, levels, bytes: self.size() }
    }
}

/// Checks the liveness properties of a model. Of the limits, the threads, the memory and the stop
/// apply. `describe` converts each counterexample.
pub fn check_liveness<M: Live, V>(
    model: &M,
    limits: &Limits,
    progress: &mut dyn FnMut(&Progress),
    describe: impl Fn(&str, Lasso<M>) -> V,
) -> Results<V> {
    let properties = model.liveness_properties();
    assert!(properties.len() <= 32, "each property needs two bits");
    let encoded = |groups, faults, state: &M::State| {
        let mut bytes = Vec::new();
        model.encode(state, &mut bytes);
        Successor { groups, faults, state: bytes, facts: facts(model, &properties, state) }
    };
    let starts = model.init_states().iter().map(|state| encoded(0, 0, state)).collect();
    let successors = |state: &[u8]| {
        let mut found = Vec::new();
        model.successors(&model.decode(state), &mut found);
        let steps = found.iter().map(|(action, next)| {
            encoded(model.fairness_of(action), faults(model, action, next), next)
        });
        steps.collect()
    };
    let (graph, end) = explore(starts, &successors, limits, progress);
    let complete = end == End::Complete;
    let groups = match model.fair().len() {
        64 => u64::MAX,
        count => (1 << count) - 1,
    };
    let outcome = |(index, LivenessProperty { name, kind }): (usize, LivenessProperty<M>)| {
        let pending = Pending::of(&graph, index, matches!(kind, Kind::EventuallyAlways(_)));
        let violation =
            pending.violation(groups).map(|path| describe(name, lasso(model, &graph, &path)));
        Outcome { name, pending: pending.count(), violation }
    };
    Results {
        states: graph.len() as u64,
        edges: graph.edges.len() as u64,
        depth: graph.depths.last().map_or(0, |depth| *depth as usize),
        complete,
        end,
        bytes: graph.size(),
        properties: properties.into_iter().enumerate().filter(|_| complete).map(outcome).collect(),
    }
}

fn facts<M: Live>(model: &M, properties: &[LivenessProperty<M>], state: &M::State) -> u64 {
    properties.iter().enumerate().fold(0, |facts, (index, property)| {
        let (first, second) = match property.kind {
            Kind::AlwaysEventually(is) | Kind::EventuallyAlways(is) => (true, is(model, state)),
            Kind::LeadsTo(from, to) => (from(model, state), to(model, state)),
        };
        facts | (u64::from(first) | u64::from(second) << 1) << (2 * index)
    })
}

/// Returns the number of faults in a step.
fn faults<M: Live>(model: &M, action: &M::Action, next: &M::State) -> u8 {
    (model.covered(Some(action), next) >> FAULTS) as u8
}

/// A step: the groups and the faults of its action, the encoded next state, and its conditions.
struct Successor {
    groups: u64,
    faults: u8,
    state: Vec<u8>,
    facts: u64,
}

/// The successors of a state.
type Next = Vec<Successor>;

/// Explores all states, or as many as the limits allow.
fn explore(
    starts: Next,
    successors: &(dyn Fn(&[u8]) -> Next + Sync),
    limits: &Limits,
    progress: &mut dyn FnMut(&Progress),
) -> (Graph, End) {
    let mut graph = Graph::default();
    for start in starts {
        graph.intern(NONE, &start);
    }
    while graph.last_edges.len() < graph.len() {
        if graph.size() > limits.memory {
            return (graph, End::Memory);
        }
        if let Some(end) = limits.stop.reason() {
            return (graph, end);
        }
        progress(&graph.progress());
        let first = graph.last_edges.len();
        let block: Vec<u32> = (first..graph.len().min(first + BLOCK)).map(|id| id as u32).collect();
        let expand = |ids: &&[u32]| -> Vec<Next> {
            let next = |id: &u32| {
                let bytes = graph.state(*id);
                let mut found = successors(bytes);
                found.retain(|next| next.state != bytes);
                found
            };
            ids.iter().map(next).collect()
        };
        let chunks: Vec<&[u32]> = block.chunks(64).collect();
        let found: Vec<Next> =
            in_parallel(limits.threads, &chunks, &expand).into_iter().flatten().collect();
        for (id, next) in block.iter().zip(found) {
            for step in next {
                let (to, class) = (graph.intern(*id, &step), graph.class(step.groups));
                graph.edges.push(Edge { to, class, faults: step.faults });
            }
            graph.last_edges.push(graph.edges.len());
        }
    }
    (graph, End::Complete)
}

/// The states in which the goal of a property is pending, and the paths to them.
struct Pending<'a> {
    graph: &'a Graph,
    /// For each state, whether a behaviour that violates the property can be there.
    here: Vec<bool>,
    /// For each of these states, whether it is one that a violating loop must visit.
    wanted: Vec<bool>,
    /// The previous state on the path, or the state itself if the goal becomes pending there.
    /// `NONE` if it is not pending.
    from: Vec<u32>,
    /// The number of steps from the initial state on that path.
    steps: Vec<u32>,
    /// The number of faults on that path, which has the fewest among the shortest ones.
    faults: Vec<u8>,
}

/// An infinite behaviour: its states, the start of the loop, and the groups of the loop's edges.
struct Path {
    stem: Vec<u32>,
    around: Vec<Edge>,
}

impl<'a> Pending<'a> {
    /// Returns the states for the property with this index. With `always`, its goal must hold
    /// forever once it is reached.
    fn of(graph: &'a Graph, index: usize, always: bool) -> Self {
        let fact = |id: usize, which: usize| graph.facts[id] >> (2 * index + which) & 1 == 1;
        let all = 0..graph.len();
        let here: Vec<bool> = all.clone().map(|id| always || !fact(id, 1)).collect();
        let wanted: Vec<bool> = all.clone().map(|id| !fact(id, 1)).collect();
        let begins = all.filter(|id| here[*id] && fact(*id, 0)).map(|id| id as u32);
        let mut sources: VecDeque<u32> = begins.collect();
        let (from, steps) = (vec![NONE; here.len()], graph.depths.clone());
        let mut pending = Self { graph, here, wanted, from, steps, faults: graph.faults.clone() };
        // A breadth-first search from several sources: those at a distance of `steps` from the
        // initial state are added when the search reaches that distance.
        let mut queue = VecDeque::new();
        loop {
            let next = match (queue.front(), sources.front()) {
                (None, None) => break,
                (Some(next), Some(source)) if pending.depth(*next) < pending.depth(*source) => {
                    *next
                }
                (Some(next), None) => *next,
                (_, Some(source)) => {
                    let source = *source;
                    sources.pop_front();
                    let cost = (graph.depths[source as usize], graph.faults[source as usize]);
                    if pending.reach(source, source, cost) {
                        queue.push_front(source);
                    }
                    continue;
                }
            };
            queue.pop_front();
            let (steps, faults) = pending.cost(next);
            for edge in graph.edges(next) {
                let cost = (steps + 1, faults.saturating_add(edge.faults));
                if pending.here[edge.to as usize] && pending.reach(edge.to, next, cost) {
                    queue.push_back(edge.to);
                }
            }
        }
        pending
    }

    /// Records a path to a state, unless a known one is as good. Returns whether it is the first.
    fn reach(&mut self, id: u32, from: u32, cost: (u32, u8)) -> bool {
        let (at, is_first) = (id as usize, !self.reached(id));
        if is_first || cost < self.cost(id) {
            self.from[at] = from;
            (self.steps[at], self.faults[at]) = cost;
        }
        is_first
    }

    /// Returns the number of steps and of faults on the path to a state.
    fn cost(&self, id: u32) -> (u32, u8) {
        (self.depth(id), self.faults[id as usize])
    }

    fn depth(&self, id: u32) -> u32 {
        self.steps[id as usize]
    }

    fn reached(&self, id: u32) -> bool {
        self.from[id as usize] != NONE
    }

    fn count(&self) -> u64 {
        let pending = self.from.iter().zip(&self.wanted);
        pending.filter(|(from, wanted)| **from != NONE && **wanted).count() as u64
    }

    /// Returns the edges to states in which the goal is still pending.
    fn inside(&self, id: u32) -> impl Iterator<Item = Edge> + '_ {
        self.graph.edges(id).iter().copied().filter(|edge| self.here[edge.to as usize])
    }

    /// Returns the fair behaviour with the shortest stem that stays in states with a pending goal,
    /// if there is one.
    fn violation(&self, groups: u64) -> Option<Path> {
        let graph = self.graph;
        let of =
            components(graph.len(), |id| self.reached(id), |id| self.inside(id).map(|it| it.to));
        let count = of.iter().filter(|it| **it != NONE).max().map_or(0, |last| *last as usize + 1);
        // For each component, the groups that have an edge in it or are disabled in one of its
        // states, and whether it contains a state that the loop must visit.
        let mut kept = vec![(0_u64, false); count];
        let members = (0..graph.len() as u32).filter(|id| of[*id as usize] != NONE);
        for id in members.clone() {
            let (component, enabled) = (of[id as usize], graph.enabled(id));
            let inside = self.inside(id).filter(|edge| of[edge.to as usize] == component);
            let acts = inside.fold(0, |acts, edge| acts | graph.classes[edge.class as usize]);
            let (groups, wanted) = &mut kept[component as usize];
            *groups |= acts | !enabled;
            *wanted |= self.wanted[id as usize];
        }
        let fair = |id: &u32| {
            let (kept, wanted) = kept[of[*id as usize] as usize];
            groups & !kept == 0 && wanted
        };
        let entry = members.filter(fair).min_by_key(|id| self.cost(*id))?;
        Some(Path { stem: self.stem(entry), around: self.around(entry, &of, groups) })
    }

    fn stem(&self, entry: u32) -> Vec<u32> {
        let mut stem = vec![entry];
        let mut id = entry;
        while self.from[id as usize] != id {
            id = self.from[id as usize];
            stem.push(id);
        }
        while self.graph.parents[id as usize] != NONE {
            id = self.graph.parents[id as usize];
            stem.push(id);
        }
        stem.reverse();
        stem
    }

    /// Returns a fair loop in the component: always to the nearest state that adds a missing group,
    /// and finally back.
    fn around(&self, entry: u32, of: &[u32], groups: u64) -> Vec<Edge> {
        let graph = self.graph;
        let (mut missing, mut wanting) = (groups, true);
        let mut around: Vec<Edge> = Vec::new();
        let mut now = entry;
        loop {
            missing &= graph.enabled(now);
            wanting &= !self.wanted[now as usize];
            let done = missing == 0 && !wanting;
            if done && now == entry {
                return around;
            }
            let adds = |edge: Edge| {
                if done {
                    edge.to == entry
                } else {
                    let acts = graph.classes[edge.class as usize];
                    missing & (acts | !graph.enabled(edge.to)) != 0
                        || wanting && self.wanted[edge.to as usize]
                }
            };
            let path = self.nearest(now, of, adds);
            for edge in path {
                missing &= !graph.classes[edge.class as usize] & graph.enabled(edge.to);
                wanting &= !self.wanted[edge.to as usize];
                now = edge.to;
                around.push(edge);
            }
        }
    }

    /// Returns the shortest path in a component that ends with an edge for which `is` is true.
    fn nearest(&self, start: u32, of: &[u32], is: impl Fn(Edge) -> bool) -> Vec<Edge> {
        let mut came: hashbrown::HashMap<u32, (u32, Edge)> = hashbrown::HashMap::new();
        let mut queue = VecDeque::from([start]);
        while let Some(id) = queue.pop_front() {
            let component = of[id as usize];
            for edge in self.inside(id).filter(|edge| of[edge.to as usize] == component) {
                if is(edge) {
                    let mut path = vec![edge];
                    let mut at = id;
                    while at != start {
                        let (before, edge) = came[&at];
                        path.push(edge);
                        at = before;
                    }
                    path.reverse();
                    return path;
                }
                if edge.to != start && !came.contains_key(&edge.to) {
                    came.insert(edge.to, (id, edge));
                    queue.push_back(edge.to);
                }
            }
        }
        unreachable!("each state of a component leads to each other")
    }
}

/// Converts a path to the model's states and actions.
fn lasso<M: Live>(model: &M, graph: &Graph, path: &Path) -> Lasso<M> {
    let walk = |from: u32, to: u32, groups: Option<u64>| {
        let mut found = Vec::new();
        model.successors(&model.decode(graph.state(from)), &mut found);
        let mut bytes = Vec::new();
        let is = |(action, next): &(M::Action, M::State)| {
            bytes.clear();
            model.encode(next, &mut bytes);
            bytes == graph.state(to)
                && groups.is_none_or(|groups| groups == model.fairness_of(action))
        };
        let steps = found.into_iter().filter(is);
        let step = steps.min_by_key(|(action, next)| faults(model, action, next));
        step.expect("an edge that was found can be walked again")
    };
    let mut stem = vec![(None, model.decode(graph.state(path.stem[0])))];
    for pair in path.stem.windows(2) {
        let (action, next) = walk(pair[0], pair[1], None);
        stem.push((Some(action), next));
    }
    let mut now = path.stem[path.stem.len() - 1];
    let mut around = Vec::new();
    for edge in &path.around {
        around.push(walk(now, edge.to, Some(graph.classes[edge.class as usize])));
        now = edge.to;
    }
    Lasso { stem, around }
}

#[cfg(test)]
mod tests;
