//! The section of a page that shows a path: its diagram, and the state after the selected step.

use std::fmt::Write as _;

use super::{Escaped, diagram, fields};
use crate::counterexample::{Counterexample, distinct};

/// Returns a section for each different path. Its last step is selected.
pub(super) fn sections(all: &[Counterexample]) -> String {
    let paths = (1..).zip(distinct(all));
    paths.map(|(number, (it, same))| section(number, it, &same, it.last())).collect()
}

/// Returns a section for each recorded run. Its start is selected, because only the top of a long
/// diagram is in view.
#[cfg(feature = "replay")]
pub(super) fn sections_of_runs(all: &[Counterexample]) -> String {
    (1..).zip(all).map(|(number, it)| section(number, it, &[], 0)).collect()
}

/// Returns the steps as a diagram, and beside it the details of the step that the slider selects.
/// `same` are other counterexamples with this path.
fn section(
    number: usize,
    it: &Counterexample,
    same: &[&Counterexample],
    selected: usize,
) -> String {
    let last = it.last();
    let wide = if diagram::nodes(&it.path) > diagram::MAX_NODES { " wide" } else { "" };
    let (begins, round) = match it.round() {
        Some(begins) => (
            format!(" data-begins=\"{begins}\""),
            format!(
                "<span class=\"round\"><i style=\"left:calc(100% * {begins} / {last})\"></i></span>"
            ),
        ),
        None => Default::default(),
    };
    let mut text = format!(
        "<section class=\"counterexample{wide}\" id=\"counterexample-{number}\"{begins}>\n<h2>{}</h2>\n",
        Escaped(&it.title)
    );
    let mut lines = it.why.lines();
    if let Some(violation) = lines.next() {
        let _ = writeln!(text, "<p class=\"why\">{}</p>", Escaped(violation));
    }
    let _ = writeln!(
        text,
        "<div class=\"walk\">\n<div class=\"sequence\">\n{}</div>\n<div class=\"panel\">\n\
         <div class=\"controls\"><button type=\"button\" class=\"back\" aria-label=\"one step back\">←</button>\
         <span class=\"track\"><input type=\"range\" min=\"0\" max=\"{last}\" value=\"{selected}\" aria-label=\"step\">{round}</span>\
         <button type=\"button\" class=\"onward\" aria-label=\"one step on\">→</button>\
         <output></output></div>",
        diagram::sequence(it)
    );
    for step in 0..it.path.steps.len() {
        text.push_str(&details(it, step));
    }
    text.push_str("</div>\n</div>\n");
    text.extend(same.iter().map(|it| note(&it.as_repetition())));
    let proof: String = lines.map(note).collect();
    if !proof.is_empty() {
        let _ = writeln!(
            text,
            "<details class=\"note\"><summary>This path in terms of the protocol's proof</summary>\n{proof}</details>"
        );
    }
    text + "</section>\n"
}

fn note(text: &str) -> String {
    format!("<p class=\"note\">{}</p>\n", Escaped(text))
}

/// Returns a step, and all lanes after it.
fn details(it: &Counterexample, step: usize) -> String {
    let action = diagram::action_text(&it.path, step);
    let action = Escaped(&action);
    let turn = turn(it, step).map(|turn| format!("<p class=\"turn\">{}</p>\n", Escaped(&turn)));
    format!(
        "<div class=\"details\" data-step=\"{step}\">\n<p class=\"action\"><b>{step}</b> {action}</p>\n{}{}</div>\n",
        turn.unwrap_or_default(),
        fields::cards(&it.path, step)
    )
}

/// Returns the role of a step in an infinite behaviour.
fn turn(it: &Counterexample, step: usize) -> Option<String> {
    let last = it.last();
    let begins = it.begins.filter(|begins| step == *begins || step == last)?;
    Some(match (step == last, begins == last) {
        (true, true) => diagram::STAYS.to_owned(),
        (true, false) => diagram::closes(begins),
        (false, _) => diagram::opens(last - begins),
    })
}
