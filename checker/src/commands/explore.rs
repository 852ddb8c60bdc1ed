//! `explore`: serves a model for exploration in a browser.
//!
//! A page shows a state and all possible next steps. Its address is the path from the initial
//! state: `/0/3` is the first possible step, followed by the fourth one. The search of `check` runs
//! at the same time, and its counterexamples are such paths, too. `--stateright` serves
//! Stateright's explorer instead.

mod http;
mod json;
mod stateright;
mod text;

use std::io::Write;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use kraftig_checker::engine::{Limits, Violation};
use kraftig_spec::model::Path;

use super::Status;
use crate::arguments::{Selection, cores, default_memory, size, threads};
use crate::erased::{AnyModel, Position};
use crate::html::walk::{Next, StatePage, of_state};
use crate::models::{Guide, Instance};
use crate::pre_votes::PreVotes;
use crate::report::{Subject, Verdict, grouped, title};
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
    #[arg(long, value_name = "N", value_parser = threads, default_value_t = cores())]
    threads: usize,
    /// Memory limit for the states of that search, such as 8GiB; three quarters of the free memory
    /// by default.
    #[arg(long, value_name = "SIZE", value_parser = size)]
    memory: Option<usize>,
}

/// The progress of the search.
#[derive(Clone, Default)]
pub(crate) struct SearchStatus {
    pub(crate) verdict: Verdict,
    is_done: bool,
    pub(crate) complete: bool,
    /// The number of generated states, including duplicates. These are only counted at the end of
    /// the search.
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
    pub(crate) indices: Vec<usize>,
}

/// A model that is being served.
struct Explorer {
    subject: Subject,
    guide: &'static Guide,
    model: Arc<dyn AnyModel>,
    limits: Limits,
    search: Mutex<SearchStatus>,
}

/// Serves a model until the program is stopped.
pub(super) fn run(selection: &Selection<ExploreArgs>) -> Status {
    let Instance { subject, model } = selection.instantiate()?;
    let ExploreArgs { address, stateright, threads, memory } = &selection.args;
    let unusable = |error: std::io::Error| {
        format!("--address {address}: {error}; give a free HOST:PORT of this machine")
    };
    let listener = TcpListener::bind(address.as_str()).map_err(unusable)?;
    let verdict = Verdict::new("searching", "the search has just begun", 0);
    let explorer = Explorer {
        subject,
        guide: &selection.model.guide,
        model: model.into(),
        limits: Limits { memory: memory.unwrap_or_else(default_memory), ..Limits::of(*threads) },
        search: Mutex::new(SearchStatus { verdict, ..SearchStatus::default() }),
    };
    if *stateright {
        self::stateright::serve(&explorer, listener)
            .map_err(|error| format!("--stateright needs a free port on 127.0.0.1: {error}"))?;
    } else {
        announce(listener.local_addr().map_err(unusable)?);
        let started = Instant::now();
        std::thread::scope(|scope| {
            scope.spawn(|| explorer.run_search());
            // This explorer searches without a request.
            serve(&listener, |path| explorer.page(path, started), || {});
        });
    }
    Ok(0)
}

/// Prints the address to standard error.
fn announce(address: SocketAddr) {
    let _ = writeln!(std::io::stderr(), "exploring on http://{address} (stop with Ctrl-C)");
}

/// Responds to all requests. `start` handles the request to start the search.
fn serve(
    listener: &TcpListener,
    page: impl Fn(&str) -> Option<Page> + Sync,
    start: impl Fn() + Sync,
) {
    std::thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| {
                for stream in listener.incoming().flatten() {
                    // The browser may have disconnected.
                    let _ = http::respond(&stream, &page, &start);
                }
            });
        }
    });
}

impl Explorer {
    fn start(&self) -> Position {
        Arc::clone(&self.model).start()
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
        let last = match found {
            Err(error) => SearchStatus {
                verdict: Verdict::new("partial", &error, 3),
                is_done: true,
                ..self.search_status().clone()
            },
            Ok(found) => SearchStatus {
                verdict: Verdict::of(&**model, &found, limits.memory).without(&subject.left_out),
                is_done: true,
                complete: found.complete(),
                generated: found.generated,
                unique: found.unique,
                levels: found.levels.len(),
                counterexamples: found.violations.iter().map(discovery).collect(),
            },
        };
        *self.search_status() = last;
    }

    /// Returns the page at an address, if it exists.
    fn page(&self, address: &str, started: Instant) -> Option<Page> {
        let search = &self.search_status().clone();
        if address.starts_with("/.") {
            let text = json::respond(self, search, address)?.to_string();
            return Some(Page { kind: "application/json", text, refresh: None });
        }
        let indices = indices(address)?;
        // The first page shows the progress of the search. It is refreshed less and less often,
        // because a search that is not complete soon takes long.
        let shows_progress = indices.is_empty() && !search.is_done;
        let refresh = shows_progress.then(|| started.elapsed().as_secs().clamp(1, 60));
        let positions = self.follow(&indices)?;
        let mut steps: Vec<_> = positions.iter().map(Position::describe).collect();
        let pre_votes = PreVotes::correct(&mut steps);
        let (position, now) = (positions.last()?, steps.last()?);
        let next = position.next().into_iter().map(|next| {
            let mut step = next.describe();
            pre_votes.clone().step(now, &mut step);
            Next { step, violated: next.violated }
        });
        let (next, violated) = (next.collect(), position.violations());
        let path = Path { lanes: self.model.lanes(), steps };
        let Self { subject, guide, .. } = self;
        let text = of_state(&StatePage { subject, guide, search, indices, path, violated, next });
        Some(Page { kind: "text/html", text, refresh })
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

/// Parses the steps in an address.
fn indices(path: &str) -> Option<Vec<usize>> {
    match path.strip_prefix('/')? {
        "" => Some(Vec::new()),
        path => path.split('/').map(|index| index.parse().ok()).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_path() {
        assert_eq!(indices("/"), Some(vec![]));
        assert_eq!(indices("/0/31"), Some(vec![0, 31]));
        for other in ["", "0", "//", "/0/", "/-1", "/favicon.ico", "/99999999999999999999999"] {
            assert_eq!(indices(other), None, "{other}");
        }
    }
}
