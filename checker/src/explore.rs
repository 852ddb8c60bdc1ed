//! `explore`: serves a model for exploration in a browser.
//!
//! A page shows a state and all possible next steps. Its address is the path from the initial state: `/0/3` is the first possible step,
//! followed by the fourth one. The search of `check` runs at the same time, and its counterexamples are such paths, too. `--stateright`
//! serves Stateright's explorer instead.

pub(crate) mod guide;
mod http;
mod json;
mod stateright;
mod text;

use std::hash::Hash;
use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::process::ExitCode;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use kraftig_checker::engine::{Limits, Violation, free_memory, path, search};
use kraftig_spec::model::{Explorable, Move, Step, Story, Walk, follow};

use crate::check::{Verdict, title};
use crate::counterexample::explained;
use crate::html::walk::{Broken, Next, Place, of_place};
use crate::pre_votes::PreVotes;
use crate::report::{Subject, grouped};
use guide::Guide;
use http::Page;

/// Maximum number of concurrent requests. A browser may open connections that it never uses.
const WORKERS: usize = 12;

/// The address of the pages, and the limits of the search.
#[derive(clap::Args)]
pub(crate) struct ExploreArgs {
    /// Address of the explorer.
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:3000")]
    address: String,
    /// Serve Stateright's explorer.
    #[arg(long)]
    stateright: bool,
    /// Number of threads that search for counterexamples in the background.
    #[arg(long, value_name = "N", value_parser = crate::threads,
          default_value_t = std::thread::available_parallelism().map_or(1, usize::from))]
    threads: usize,
    /// Memory limit for the states of that search, such as 8GiB; three quarters of the free memory by default.
    #[arg(long, value_name = "SIZE", value_parser = crate::check::size)]
    memory: Option<usize>,
}

impl ExploreArgs {
    fn memory(&self) -> usize {
        self.memory.unwrap_or_else(|| free_memory() / 4 * 3)
    }
}

/// The progress of the search.
#[derive(Clone)]
pub(crate) struct Standing {
    pub(crate) verdict: &'static str,
    pub(crate) sentence: String,
    pub(crate) complete: bool,
    /// The number of generated states, including duplicates. These are only counted at the end of the search.
    generated: u64,
    /// The number of different states.
    unique: u64,
    /// The number of levels so far, including that of the initial state.
    levels: usize,
    pub(crate) counterexamples: Vec<Discovery>,
}

/// A violated property, and the path to the violation.
#[derive(Clone)]
pub(crate) struct Discovery {
    property: &'static str,
    pub(crate) title: String,
    pub(crate) way: Vec<usize>,
}

/// Serves a model until the program is stopped.
pub(crate) fn run<M>(
    subject: &Subject,
    guide: &Guide,
    model: M,
    args: &ExploreArgs,
) -> Result<ExitCode, String>
where
    M: Walk<State: Hash, Event: Clone + Send + Sync> + Send + 'static,
{
    let ExploreArgs { address, .. } = args;
    let unusable = |error: std::io::Error| {
        format!("--address {address}: {error}; give a free HOST:PORT of this machine")
    };
    let listener = TcpListener::bind(address.as_str()).map_err(unusable)?;
    if args.stateright {
        stateright::serve(subject, model, listener, args.threads, args.memory())
            .map_err(|error| format!("--stateright needs a free port on 127.0.0.1: {error}"))?;
    } else {
        serving(listener.local_addr().map_err(unusable)?);
        serve(subject, guide, &model, args, &listener);
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints the address to standard error.
fn serving(address: SocketAddr) {
    let _ = writeln!(std::io::stderr(), "exploring on http://{address} (stop with Ctrl-C)");
}

/// Serves the pages.
fn serve<M: Walk<State: Hash>>(
    subject: &Subject,
    guide: &Guide,
    model: &M,
    args: &ExploreArgs,
    listener: &TcpListener,
) {
    let started = Instant::now();
    let standing = Mutex::new(Standing {
        verdict: "searching",
        sentence: "the search has just begun".to_owned(),
        complete: false,
        generated: 0,
        unique: 0,
        levels: 0,
        counterexamples: Vec::new(),
    });
    let page = |path: &str| {
        let standing = locked(&standing).clone();
        if path.starts_with("/.") {
            let text = json::answer(subject, model, &standing, path)?.to_string();
            return Some(Page { kind: "application/json", text, refresh: None });
        }
        let way = indices(path)?;
        // The first page shows the progress of the search. It is refreshed less and less often, because a search that is not complete soon
        // takes long.
        let searches = way.is_empty() && standing.verdict == "searching";
        let refresh = searches.then(|| started.elapsed().as_secs().clamp(1, 60));
        let text = of_place(&place(subject, guide, model, standing, way)?);
        Some(Page { kind: "text/html", text, refresh })
    };
    std::thread::scope(|scope| {
        scope.spawn(|| judge(subject, model, args, &standing));
        // This explorer searches without a request.
        answer_all(listener, page, || {});
    });
}

/// Responds to all requests. `start` handles the request to start the search.
fn answer_all(
    listener: &TcpListener,
    page: impl Fn(&str) -> Option<Page> + Sync,
    start: impl Fn() + Sync,
) {
    std::thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                for stream in listener.incoming().flatten() {
                    // The browser may have disconnected.
                    let _ = http::answer(&stream, &page, &start);
                }
            });
        }
    });
}

fn locked(standing: &Mutex<Standing>) -> MutexGuard<'_, Standing> {
    standing.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs the same search as `check`, and updates its progress.
fn judge<M: Walk>(subject: &Subject, model: &M, args: &ExploreArgs, standing: &Mutex<Standing>) {
    let memory = args.memory();
    let limits = Limits { memory, ..Limits::of(args.threads) };
    let found = search(model, &limits, |progress| {
        let states = grouped(progress.unique as u64);
        let sentence =
            format!("{states} states so far, up to {} steps from the start", progress.level);
        let mut standing = locked(standing);
        let unique = progress.unique as u64;
        (standing.generated, standing.unique) = (unique, unique);
        standing.levels = progress.level + 1;
        standing.sentence = sentence;
    });
    let ended = match found {
        Err(error) => {
            Standing { verdict: "partial", sentence: error.to_string(), ..locked(standing).clone() }
        }
        Ok(found) => {
            let Verdict(verdict, sentence, _) =
                Verdict::of(model, &found, memory).without(&subject.left_out);
            let discovery = |violation: &Violation| Discovery {
                property: violation.property,
                title: title(violation),
                way: follow(model, &path(model, violation)).0,
            };
            Standing {
                verdict,
                sentence,
                complete: found.complete(),
                generated: found.generated,
                unique: found.unique,
                levels: found.levels.len(),
                counterexamples: found.violations.iter().map(discovery).collect(),
            }
        }
    };
    *locked(standing) = ended;
}

/// Parses the steps in an address.
fn indices(path: &str) -> Option<Vec<usize>> {
    match path.strip_prefix('/')? {
        "" => Some(Vec::new()),
        path => path.split('/').map(|index| index.parse().ok()).collect(),
    }
}

/// Returns the state at the end of a path, if the path exists.
fn place<'a, M: Walk>(
    subject: &'a Subject,
    guide: &'a Guide,
    model: &M,
    standing: Standing,
    way: Vec<usize>,
) -> Option<Place<'a>> {
    let Step { told, mut world, state } = model.start();
    let (mut steps, mut broken, mut why) = (vec![told], broken(model, &state), Vec::new());
    for index in &way {
        if !broken.is_empty() {
            return None;
        }
        let step = model.moves(&world).into_iter().nth(*index)?;
        let Move { event, world: next, state, .. } = step;
        broken = self::broken(model, &state);
        steps.push(model.tell(Some(&event), &next));
        let blame = |property: &&str| model.blame(property, &world, &event, &next);
        why = broken.iter().map(|it| explained(model.meaning(it), blame(it))).collect();
        world = next;
    }
    let known = PreVotes::correct(&mut steps);
    let now = &steps[way.len()];
    let next = following(model, &world, &broken).into_iter().map(|mut step| {
        known.clone().step(now, &mut step.told);
        Next { broken: self::broken(model, &step.state), told: step.told }
    });
    let next = next.collect();
    let story = Story { lanes: model.lanes(), steps };
    let broken = broken.into_iter().zip(why);
    let broken = broken.map(|(property, why)| Broken { property, why }).collect();
    Some(Place { subject, guide, standing, way, story, broken, next })
}

/// Returns the possible next steps. As in a search, there are none after a violation.
fn following<M: Walk>(model: &M, world: &M::World, broken: &[&str]) -> Vec<Step<M>> {
    if broken.is_empty() { model.steps(world) } else { Vec::new() }
}

/// Returns the properties that a state violates.
fn broken<M: Explorable>(model: &M, state: &M::State) -> Vec<&'static str> {
    if model.broken(state) == Some(0) {
        return Vec::new();
    }
    let properties = model.properties().into_iter();
    properties.filter(|it| !(it.condition)(model, state)).map(|it| it.name).collect()
}

#[cfg(test)]
mod tests {
    use kraftig_spec::model::quorum::{Bounds, QuorumModel};
    use kraftig_spec::model::{Told, kraft_tla};

    use crate::mutants;
    use crate::protocol::{self, Promising};

    use super::*;

    #[test]
    fn an_address_is_a_way() {
        assert_eq!(indices("/"), Some(vec![]));
        assert_eq!(indices("/0/31"), Some(vec![0, 31]));
        for other in ["", "0", "//", "/0/", "/-1", "/favicon.ico", "/99999999999999999999999"] {
            assert_eq!(indices(other), None, "{other}");
        }
    }

    /// Each lane must have the same fields after each step, because the page compares them one by one.
    fn fields_stay<M: Walk>(model: &M) {
        let names = |told: &Told| -> Vec<Vec<&str>> {
            let lanes = told.lanes.iter();
            lanes.map(|fields| fields.iter().map(|(name, _)| *name).collect()).collect()
        };
        let Step { told, mut world, .. } = model.start();
        for depth in 0..40 {
            let mut steps = model.steps(&world);
            for step in &steps {
                assert_eq!(names(&step.told), names(&told), "{}", step.told.action);
            }
            if steps.is_empty() {
                break;
            }
            world = steps.swap_remove(depth * 7 % steps.len()).world;
        }
    }

    fn fields_of_protocol_stay<P: Promising>()
    where
        P::Model: Walk,
    {
        let rows = protocol::live_rows::<P>().unwrap();
        fields_stay(&P::model(rows[0].bounds, &[]).unwrap());
    }

    #[test]
    fn lanes_keep_their_fields() {
        fields_stay(&QuorumModel::new(Bounds::of((3, 2, 1), None)).unwrap());
        let bounds = kraft_tla::Bounds { servers: 2, values: 1, elections: 2, restarts: 1 };
        fields_stay(&kraft_tla::KraftTla::new(bounds, false, false).unwrap());
        fields_of_protocol_stay::<mutants::Group>();
        fields_of_protocol_stay::<mutants::Partition>();
        fields_of_protocol_stay::<mutants::Broker>();
        fields_of_protocol_stay::<mutants::Cluster>();
        fields_of_protocol_stay::<mutants::Transaction>();
    }

    /// No state may offer a step twice.
    fn steps_differ<M: Walk>(model: &M) {
        let mut world = model.start_world();
        for depth in 0..20 {
            let mut steps = model.steps(&world);
            for (index, step) in steps.iter().enumerate() {
                let is_same = |it: &Step<M>| {
                    let named = |it: &Step<M>| model.named(&it.world, &it.state);
                    it.told == step.told && named(it) == named(step)
                };
                assert!(!steps[..index].iter().any(is_same), "{}", step.told.action);
            }
            if steps.is_empty() {
                break;
            }
            world = steps.swap_remove(depth * 7 % steps.len()).world;
        }
    }

    #[test]
    fn no_step_is_offered_twice() {
        fn of_protocol<P: Promising<Model: Walk>>() {
            steps_differ(&P::model(protocol::live_rows::<P>().unwrap()[0].bounds, &[]).unwrap());
        }
        steps_differ(&QuorumModel::new(Bounds::of((3, 2, 1), None)).unwrap());
        let bounds = kraft_tla::Bounds { servers: 2, values: 1, elections: 2, restarts: 1 };
        steps_differ(&kraft_tla::KraftTla::new(bounds, false, false).unwrap());
        let bounds = kraftig_spec::model::sender::Bounds {
            records: 3,
            faults: 2,
            retries: 1,
            is_transactional: false,
        };
        steps_differ(&kraftig_spec::model::sender::SenderModel::new(bounds).unwrap());
        of_protocol::<mutants::Group>();
        of_protocol::<mutants::Partition>();
        of_protocol::<mutants::Broker>();
        of_protocol::<mutants::Cluster>();
        of_protocol::<mutants::Transaction>();
    }

    /// A step must not show changes of nodes that are not involved in it.
    #[test]
    fn nodes_keep_their_names() {
        let model = QuorumModel::new(Bounds::of((3, 2, 1), None)).unwrap();
        let lanes = model.lanes();
        let Step { mut told, mut world, .. } = model.start();
        for depth in 0..16 {
            let mut steps = model.steps(&world);
            for step in &steps {
                let action = &step.told.action;
                let words: Vec<_> = action.split(|it: char| !it.is_alphanumeric()).collect();
                for (lane, name) in lanes.iter().enumerate().take(3) {
                    let same = step.told.lanes[lane] == told.lanes[lane];
                    let number = name.trim_start_matches("node ");
                    assert!(same || words.contains(&number), "{action} changes {name}");
                }
            }
            Step { told, world, .. } = steps.swap_remove(depth * 7 % steps.len());
        }
    }
}
