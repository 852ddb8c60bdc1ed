//! The report of a check of liveness properties, in all formats.

use std::fmt::Write as _;

use kraftig_checker::engine::liveness::{Judged, Lasso};
use kraftig_spec::model::quorum::{LiveBounds, LiveVoters, Network};
use kraftig_spec::model::{Live, Story};
use serde_json::{Value, json};

use crate::counterexample::Counterexample;
use crate::report::{Cost, Subject, grouped, line, milliseconds};

/// The explored model, and the result for each liveness property.
pub(crate) struct LiveReport {
    /// The explored model.
    pub(crate) subject: Subject,
    /// `clean`, `violated` or `partial`.
    pub(crate) verdict: &'static str,
    /// The meaning of the verdict.
    pub(crate) sentence: &'static str,
    /// Whether the graph is complete. Otherwise nothing is checked.
    pub(crate) complete: bool,
    /// The number of different states.
    pub(crate) states: u64,
    /// The number of transitions that change the state.
    pub(crate) edges: u64,
    /// The maximum number of steps from the initial state.
    pub(crate) depth: usize,
    /// The resources used.
    pub(crate) cost: Cost,
    /// The maximum size of the graph in bytes.
    pub(crate) graph_bytes: u64,
    /// The result for each liveness property.
    pub(crate) promises: Vec<Promised>,
    /// A fair behaviour for each violated property.
    pub(crate) counterexamples: Vec<Counterexample>,
}

/// The result for a liveness property.
pub(crate) struct Promised {
    /// The name of the property.
    pub(crate) name: &'static str,
    /// `kept`, `broken`, `not judged` or `left out`.
    pub(crate) standing: &'static str,
    /// The number of states in which its goal is pending.
    pub(crate) owed: u64,
}

impl Promised {
    /// Returns the number of states in which the goal is pending, as text. Without any, the property is vacuous. The text is empty if it
    /// was not checked.
    pub(crate) fn owed(&self) -> String {
        match (self.standing, self.owed) {
            ("kept" | "broken", 0) => "never owed within these bounds".to_owned(),
            ("kept" | "broken", owed) => format!("owed in {} states", grouped(owed)),
            _ => String::new(),
        }
    }
}

/// The initial state, and each step with the resulting state.
type Path<M> = [(Option<<M as stateright::Model>::Action>, <M as stateright::Model>::State)];

/// Describes what is checked.
pub(super) fn subject(
    LiveBounds { nodes, faults, values, voters }: LiveBounds,
    mutants: Vec<String>,
    left_out: Vec<&'static str>,
) -> Subject {
    let named = voters.map(|LiveVoters { first, adds, removes }| {
        format!(", {first} voters at first, {adds} wanted and {removes} unwanted")
    });
    let changes = voters.map(|LiveVoters { first, adds, removes }| {
        json!({ "first": first, "adds": adds, "removes": removes })
    });
    Subject {
        name: "quorum",
        model: "quorum, its links and timers (KIP-595, KIP-996)".to_owned(),
        network: Network::Rpc.name().to_owned(),
        bounds: format!(
            "{nodes} nodes{}, {faults} faults, {values} values; unlimited repairs, epochs and log lengths (epochs are renumbered)",
            named.unwrap_or_default()
        ),
        bounds_machine: json!({ "nodes": nodes, "faults": faults, "values": values, "voters": changes }),
        mutants,
        left_out,
    }
}

impl LiveReport {
    /// Creates the report for the liveness properties `names`. `tell` describes a path.
    pub(crate) fn of<M: Live>(
        subject: Subject,
        names: &[&'static str],
        tell: impl Fn(&Path<M>) -> Story,
        judged: &Judged<M>,
        cost: Cost,
    ) -> Self {
        let wanted = |name: &str| !subject.left_out.contains(&name);
        let promised = |name| {
            let outcome = judged.promises.iter().find(|it| it.name == name);
            let standing = match outcome {
                _ if !wanted(name) => "left out",
                None => "not judged",
                Some(outcome) if outcome.broken.is_some() => "broken",
                Some(_) => "kept",
            };
            Promised { name, standing, owed: outcome.map_or(0, |it| it.owed) }
        };
        let broken = judged.promises.iter().filter(|it| wanted(it.name));
        let broken = broken.filter_map(|it| Some((it.name, it.broken.as_ref()?)));
        let counterexamples: Vec<_> =
            broken.map(|(name, lasso)| counterexample(name, &tell, lasso)).collect();
        let (verdict, sentence) = match (judged.complete, counterexamples.is_empty()) {
            (false, _) => ("partial", "the graph needs more --memory; nothing is judged"),
            (true, false) => ("violated", "see the stem and the loop below"),
            (true, true) if !subject.left_out.is_empty() => (
                "clean",
                "within these bounds the selected promises are kept; the others are left out",
            ),
            (true, true) => ("clean", "within these bounds every promise is kept"),
        };
        Self {
            promises: names.iter().map(|name| promised(*name)).collect(),
            subject,
            verdict,
            sentence,
            complete: judged.complete,
            states: judged.states,
            edges: judged.edges,
            depth: judged.depth,
            cost,
            graph_bytes: judged.bytes as u64,
            counterexamples,
        }
    }

    /// Returns the exit code.
    pub(crate) fn code(&self) -> u8 {
        match (self.complete, self.counterexamples.is_empty()) {
            (false, _) => 3,
            (true, false) => 1,
            (true, true) => 0,
        }
    }

    /// Formats the report as text.
    pub(crate) fn text(&self) -> String {
        let Self { cost: Cost { seconds, threads, peak_bytes }, .. } = self;
        let mut text = self.subject.text();
        let mut line = |name: &str, value: &str| line(&mut text, name, value);
        line("verdict", &format!("{}: {}", self.verdict, self.sentence));
        line("complete", if self.complete { "yes" } else { "no" });
        let (states, edges) = (grouped(self.states), grouped(self.edges));
        let depth = format!("{} steps from the initial state at most", self.depth);
        line("graph", &format!("{states} states, {edges} edges, {depth}"));
        line("time", &format!("{seconds:.1} s on {threads} threads"));
        let (peak, graph) = (peak_bytes >> 20, self.graph_bytes >> 20);
        line("memory", &format!("{peak} MiB at most, {graph} MiB for the graph"));
        let _ = writeln!(text, "\npromises");
        for promise in &self.promises {
            let standing = promise.standing.replace("broken", "BROKEN");
            let owed = match promise.owed() {
                owed if owed.is_empty() => owed,
                owed => format!("; {owed}"),
            };
            let _ = writeln!(text, "  {:<32} {standing}{owed}", promise.name);
        }
        for counterexample in &self.counterexamples {
            let _ = write!(text, "\n{}", counterexample.text());
        }
        text
    }

    /// Formats the report as JSON.
    pub(crate) fn machine(&self) -> Value {
        let Self { subject, cost: Cost { seconds, threads, peak_bytes }, .. } = self;
        let promises = self.promises.iter().map(|Promised { name, standing, owed }| {
            ((*name).to_owned(), json!({ "standing": standing, "owed": owed }))
        });
        json!({
            "model": subject.name,
            "network": subject.network,
            "bounds": subject.bounds_machine,
            "mutants": subject.mutants,
            "verdict": self.verdict,
            "complete": self.complete,
            "states": self.states,
            "edges": self.edges,
            "depth": self.depth,
            "seconds": milliseconds(*seconds),
            "threads": threads,
            "peak_rss_bytes": peak_bytes,
            "graph_bytes": self.graph_bytes,
            "promises": promises.collect::<serde_json::Map<_, _>>(),
            "counterexamples": self.counterexamples.iter().map(Counterexample::machine).collect::<Vec<_>>(),
        })
    }
}

/// Describes an infinite behaviour.
fn counterexample<M: Live>(
    name: &str,
    tell: impl Fn(&Path<M>) -> Story,
    lasso: &Lasso<M>,
) -> Counterexample {
    let (begins, steps) = (lasso.stem.len() - 1, lasso.around.len());
    let around = lasso.around.iter().map(|(action, state)| (Some(action.clone()), state.clone()));
    let path: Vec<_> = lasso.stem.iter().cloned().chain(around).collect();
    let then = match steps {
        0 => "then nothing happens any more".to_owned(),
        steps => format!("then a loop of {steps}"),
    };
    let title = format!("{name} is broken: {begins} steps, {then}");
    Counterexample { title, why: String::new(), story: tell(&path), begins: Some(begins) }
}
