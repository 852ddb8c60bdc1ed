//! The pages of `explore`: a state, the possible next steps, and the path to it.

use std::fmt::Write as _;

use kraftig_spec::model::{Path, PathStep, brief};

use super::{Escaped, begin, bounds, counterexample, end};
use crate::commands::explore::{Discovery, SearchStatus};
use crate::counterexample::Counterexample;
use crate::models::Guide;
use crate::report::Subject;

/// The current state of a walk.
pub(crate) struct StatePage<'a> {
    pub(crate) subject: &'a Subject,
    pub(crate) guide: &'a Guide,
    pub(crate) search: &'a SearchStatus,
    /// The index of each step among the possible ones.
    pub(crate) indices: Vec<usize>,
    pub(crate) path: Path,
    /// The properties that the state violates, with explanations.
    pub(crate) violated: Vec<(&'static str, String)>,
    pub(crate) next: Vec<Next>,
}

/// A possible next step.
pub(crate) struct Next {
    pub(crate) step: PathStep,
    /// The properties that it violates.
    pub(crate) violated: Vec<&'static str>,
}

/// Returns the page of a state. That of the initial state also describes the model.
pub(crate) fn of_state(state: &StatePage) -> String {
    let StatePage { subject, guide, search, indices, .. } = state;
    let mut page = begin(subject, &search.verdict);
    if indices.is_empty() {
        let _ = writeln!(
            page,
            "<section>\n<h2>Model</h2>\n<p>{}</p>\n</section>",
            Escaped(guide.about)
        );
    }
    if !search.counterexamples.is_empty() {
        page.push_str("<section class=\"found\">\n<h2>Shortest counterexamples</h2>\n<ul>\n");
        for Discovery { title, indices, .. } in &search.counterexamples {
            let _ =
                writeln!(page, "<li><a href=\"{}\">{}</a></li>", address(indices), Escaped(title));
        }
        page.push_str("</ul>\n</section>\n");
    }
    page.push_str(&here(state));
    if indices.is_empty() {
        page.push_str(&notation(guide));
        page.push_str(&bounds(subject, "", search.complete));
    } else {
        page.push_str(&walked(state));
    }
    page.push_str(&end());
    page
}

fn address(indices: &[usize]) -> String {
    if indices.is_empty() {
        return "/".to_owned();
    }
    indices.iter().fold(String::new(), |address, index| format!("{address}/{index}"))
}

/// Returns the current state and each possible next step with its changes.
fn here(StatePage { indices, path, violated, next, .. }: &StatePage) -> String {
    let mut text = "<section class=\"next\">\n<h2>".to_owned();
    let _ = match indices.len() {
        0 => write!(text, "Start"),
        1 => write!(text, "After 1 step"),
        steps => write!(text, "After {steps} steps"),
    };
    text.push_str("</h2>\n");
    if !indices.is_empty() {
        text.push_str("<nav>Back to <a href=\"/\">start and notation</a>");
        for step in 1..indices.len() {
            let _ = write!(text, " <a href=\"{}\">{step}</a>", address(&indices[..step]));
        }
        text.push_str("</nav>\n");
    }
    text.push_str("<table>\n<tr><th>what can happen</th>");
    for lane in &path.lanes {
        let _ = write!(text, "<th>{}</th>", Escaped(lane));
    }
    text.push_str("</tr>\n<tr class=\"now\"><td>now</td>");
    let now = &path.steps[indices.len()].lanes;
    for fields in now {
        let _ = write!(text, "<td>{}</td>", Escaped(&brief(fields)));
    }
    text.push_str("</tr>\n");
    let mut shown = Vec::new();
    for (index, Next { step, violated }) in next.iter().enumerate() {
        let row =
            (&step.action, violated, step.lanes.iter().map(|it| brief(it)).collect::<Vec<_>>());
        let variant = 1 + shown.iter().filter(|earlier| **earlier == row).count();
        shown.push(row);
        let (indices, action) = (address(indices), Escaped(&step.action));
        let _ = write!(
            text,
            "<tr><td><a href=\"{}/{index}\">{action}</a>",
            indices.trim_end_matches('/')
        );
        if !violated.is_empty() {
            let _ = write!(text, " <b class=\"breaks\">breaks {}</b>", violated.join(", "));
        }
        if step.lanes == *now {
            text.push_str(" <small>(no visible change)</small>");
        }
        if variant > 1 {
            let _ = write!(text, " <small>(variant {variant}: differs in hidden state)</small>");
        }
        text.push_str("</td>");
        for (fields, before) in step.lanes.iter().zip(now) {
            let changed = if fields == before { String::new() } else { brief(fields) };
            let _ = write!(text, "<td>{}</td>", Escaped(&changed));
        }
        text.push_str("</tr>\n");
    }
    text.push_str("</table>\n");
    if !violated.is_empty() {
        for (property, why) in violated {
            let why = Escaped(why);
            let _ = writeln!(text, "<p><b class=\"breaks\">{property} is broken.</b> {why}</p>");
        }
        text.push_str("<p>A search ends here.</p>\n");
    } else if next.is_empty() {
        text.push_str("<p>Nothing more can happen within the bounds.</p>\n");
    }
    text.push_str("</section>\n");
    text
}

/// Returns the previous steps as a sequence diagram.
fn walked(StatePage { path, violated, .. }: &StatePage) -> String {
    let it = Counterexample::new("The path to this state".to_owned(), String::new(), path.clone());
    let class = if violated.is_empty() { "walked" } else { "walked broken" };
    format!("<div class=\"{class}\">\n{}</div>\n", counterexample(1, &it, it.last()))
}

fn notation(guide: &Guide) -> String {
    let mut text = "<section class=\"notation\">\n<h2>Notation</h2>\n<table>\n".to_owned();
    for (example, meaning) in guide.notation {
        let (example, meaning) = (Escaped(example), Escaped(meaning));
        let _ = writeln!(text, "<tr><th scope=\"row\">{example}</th><td>{meaning}</td></tr>");
    }
    text.push_str("</table>\n</section>\n");
    text
}
