//! `explore`: serves a model for exploration in a browser.
//!
//! A page shows a state and all possible next steps. Its address is the path from the initial
//! state: `/0/3` is the first possible step, followed by the fourth one. The search of `check` runs
//! at the same time, and its counterexamples are such paths, too. `--stateright` serves
//! Stateright's explorer instead. With `--run`, the first steps of a state continue a real run.

mod http;
mod json;
#[cfg(feature = "replay")]
mod run;
mod stateright;
mod text;

use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use kraftig_engine::{Limits, Violation};
use kraftig_http::{Hosts, parse_host_name};
use kraftig_spec::model::{Diagram, Drawing, Mark};

use super::Status;
use crate::arguments::{Selection, cores, default_memory, size, threads};
use crate::bug_effect::{CorrectSteps, differences};
use crate::catalog::Instance;
use crate::counterexample::Counterexample;
use crate::erased::AnyModel;
use crate::html::walk::{Discovery, Next, SearchStatus, StatePage, of_state};
use crate::position::{Position, SavedPosition};
use crate::pre_votes::PreVotes;
use crate::report::{Subject, Verdict, grouped, title};
use http::{Page, Site};

/// The address of the pages, and the limits of the search.
#[derive(clap::Args)]
pub(crate) struct ExploreArgs {
    /// Address of the explorer.
    #[arg(long, value_name = "HOST:PORT", default_value = "localhost:3000")]
    address: String,
    /// A further host name by which browsers may request the explorer, such as that of a proxy.
    #[arg(long, value_name = "NAME", value_parser = parse_host_name)]
    allow_host: Vec<String>,
    /// Serve Stateright's explorer.
    #[arg(long)]
    stateright: bool,
    /// Open the real run in these traces, as for `replay`, as a path of `quorum` or `lifecycle`.
    /// The run determines the bounds, and the model's own flags have no effect.
    #[cfg(feature = "replay")]
    #[arg(long, value_name = "PATH", num_args = 1..)]
    run: Vec<std::path::PathBuf>,
    /// Number of threads that search for counterexamples in the background.
    #[arg(long, value_name = "N", value_parser = threads, default_value_t = cores())]
    threads: usize,
    /// Memory limit for the states of that search, such as 8GiB; three quarters of the free memory
    /// by default.
    #[arg(long, value_name = "SIZE", value_parser = size)]
    memory: Option<usize>,
}

/// A model that is being served.
struct Explorer {
    subject: Subject,
    model: Arc<dyn AnyModel>,
    /// The same model without its known bugs, if it has any.
    correct: Option<Arc<dyn AnyModel>>,
    /// The start of the real run, if one is open. Then there is no search in the background.
    run: Option<SavedPosition>,
    limits: Limits,
    search: Mutex<SearchStatus>,
    started: Instant,
}

/// Serves a model until the program is stopped.
pub(super) fn run(selection: &Selection<ExploreArgs>) -> Status {
    let Instance { subject, model } = selection.instantiate()?;
    let ExploreArgs { address, allow_host, stateright, threads, memory, .. } = &selection.args;
    let unusable = |error: std::io::Error| {
        format!("--address {address}: {error}; give a free HOST:PORT of this machine")
    };
    let listener = TcpListener::bind(address.as_str()).map_err(unusable)?;
    let bound = listener.local_addr().map_err(unusable)?;
    let own_name = address.rsplit_once(':').map(|(host, _)| host.to_owned());
    let hosts = Hosts::new(allow_host.iter().cloned().chain(own_name).collect(), bound.ip());
    let verdict = Verdict::new("searching", "the search has just begun", 0);
    let explorer = Explorer {
        subject,
        model: model.into(),
        correct: selection.correct_model()?,
        run: None,
        limits: Limits { memory: memory.unwrap_or_else(default_memory), ..Limits::of(*threads) },
        search: Mutex::new(SearchStatus { verdict, ..SearchStatus::default() }),
        started: Instant::now(),
    };
    #[cfg(feature = "replay")]
    let explorer = match &selection.args.run[..] {
        [] => explorer,
        traces => run::open(explorer, traces)?,
    };
    if *stateright {
        self::stateright::serve(&explorer, listener, hosts)
            .map_err(|error| format!("--stateright needs a free port on 127.0.0.1: {error}"))?;
    } else {
        announce(bound);
        let explorer = Arc::new(explorer);
        let site: Arc<dyn Site> = explorer.clone();
        if explorer.run.is_none() {
            std::thread::spawn(move || explorer.run_search());
        }
        http::serve(listener, &hosts, &site).map_err(unusable)?;
    }
    Ok(0)
}

/// Prints the address to standard error.
fn announce(address: SocketAddr) {
    let _ = writeln!(std::io::stderr(), "exploring on http://{address} (stop with Ctrl-C)");
}

impl Site for Explorer {
    fn page(&self, path: &str) -> Option<Page> {
        self.page_at(path)
    }

    /// This explorer searches without a request.
    fn start_search(&self) {}
}

impl Explorer {
    fn start(&self) -> Position {
        match &self.run {
            Some(start) => start(),
            None => Arc::clone(&self.model).start(),
        }
    }

    fn search_status(&self) -> MutexGuard<'_, SearchStatus> {
        self.search.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs the same search as `check`, and updates its status.
    fn run_search(&self) {
        let Self { subject, model, limits, .. } = self;
        let found = model.search(limits, &mut |progress| {
            let (unique, level) = (progress.unique as u64, progress.level);
            let mut search = self.search_status();
            (search.generated, search.unique, search.levels) = (unique, unique, level + 1);
            search.verdict.sentence =
                format!("{} states so far, up to {level} steps from the start", grouped(unique));
        });
        let discovery = |violation: &Violation| Discovery {
            property: violation.property,
            title: title(violation),
            indices: model.indices(violation),
        };
        let mut last = match found {
            Err(error) => SearchStatus {
                verdict: Verdict::new("partial", &error, 3),
                is_done: true,
                ..self.search_status().clone()
            },
            Ok(found) => SearchStatus {
                verdict: Verdict::of(&model.witnesses(), &found, limits.memory)
                    .without(&subject.left_out),
                is_done: true,
                complete: found.complete(),
                generated: found.generated,
                unique: found.unique,
                levels: found.levels.len(),
                counterexamples: found.violations.iter().map(discovery).collect(),
            },
        };
        last.verdict.add_hints("check", subject);
        *self.search_status() = last;
    }

    /// Returns the page at an address, if it exists.
    fn page_at(&self, address: &str) -> Option<Page> {
        let search = &self.search_status().clone();
        if address.starts_with("/.") {
            let text = json::respond(self, search, address)?.to_string();
            return Some(Page { kind: "application/json", text, refresh: None });
        }
        let indices = indices(address)?;
        // The first page shows the progress of the search. It is refreshed less and less often,
        // because a search that is not complete soon takes long.
        let shows_progress = indices.is_empty() && !search.is_done;
        let refresh = shows_progress.then(|| self.started.elapsed().as_secs().clamp(1, 60));
        let text = of_state(&self.state_page(search, indices)?);
        Some(Page { kind: "text/html", text, refresh })
    }

    /// Describes the state after the steps with these indices, if they exist.
    fn state_page<'a>(
        &'a self,
        search: &'a SearchStatus,
        indices: Vec<usize>,
    ) -> Option<StatePage<'a>> {
        let positions = self.follow(&indices)?;
        let position = positions.last()?;
        let violated = position.violations();
        let mut path =
            Diagram::new(self.model.lanes(), positions.iter().map(Position::draw).collect());
        let start = self.correct.as_ref().map(|model| Arc::clone(model).start());
        let (correct, bug) =
            match start.map(|it| CorrectSteps::after(it, &path, !violated.is_empty())) {
                Some(Ok(correct)) => (Some(correct), None),
                Some(Err(bug)) => (None, Some(bug)),
                None => (None, None),
            };
        let pre_votes = PreVotes::correct(&mut path.steps);
        let (now, afters) = (&path.steps[indices.len()].0, position.next());
        let mut steps: Vec<_> = afters.iter().map(Position::draw).collect();
        for step in &mut steps {
            pre_votes.clone().step(now, step);
        }
        let named = text::names(&path.lanes, now, &steps).into_iter().zip(steps);
        let (mut next, mut unvisited) = (Vec::new(), Vec::new());
        for (index, (after, (name, (step, drawing)))) in afters.into_iter().zip(named).enumerate() {
            let is_violation = !after.violated.is_empty();
            let shows_bug =
                correct.as_ref().is_some_and(|it| !it.contains(&after.describe(), is_violation));
            if positions.iter().all(|earlier| earlier.fingerprint != after.fingerprint) {
                unvisited.push((index, drawing.clone()));
            }
            let changes = (after.length == 1).then(|| differences(&path.lanes, now, &step));
            next.push(Next { name, changes, drawing, shows_bug, violated: after.violated });
        }
        let why = violated.first().map_or_default(|(_, why)| why.clone());
        let walked = Counterexample {
            title: "The path to this state".to_owned(),
            why,
            path,
            begins: None,
            bug,
        };
        let played = if position.continues_run() { Some(0) } else { typical_step(&unvisited) };
        let (subject, steps) = (&self.subject, positions[1..].iter().map(|it| it.length).sum());
        Some(StatePage { subject, search, indices, steps, walked, violated, next, played })
    }

    /// Returns the start and the result of each step, if the steps exist.
    fn follow(&self, indices: &[usize]) -> Option<Vec<Position>> {
        let mut positions = vec![self.start()];
        for index in indices {
            positions.push(positions.last()?.next().into_iter().nth(*index)?);
        }
        Some(positions)
    }
}

/// Selects the next step of a run at random. As in a healthy cluster, messages arrive before a node
/// acts by itself, and a fault occurs only if nothing else can happen.
fn typical_step(steps: &[(usize, Drawing)]) -> Option<usize> {
    let rank = |drawing: &Drawing| {
        (drawing.is_fault, !matches!(drawing.marks.first(), Some(Mark::Arrow(_))))
    };
    let best = steps.iter().map(|(_, drawing)| rank(drawing)).min()?;
    let steps: Vec<_> = steps.iter().filter(|(_, drawing)| rank(drawing) == best).collect();
    fastrand::choice(steps).map(|(index, _)| *index)
}

/// Parses the steps in an address.
pub fn indices(path: &str) -> Option<Vec<usize>> {
    match path.strip_prefix('/')? {
        "" => Some(Vec::new()),
        path => path.split('/').map(|index| index.parse().ok()).collect(),
    }
}
