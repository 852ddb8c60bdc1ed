//! The last lines of one trace as a diagram, for subjects without one of their own.

use kraftig_spec::model::{Diagram, Drawing, Lane, PathStep, Transit};

use super::words;
use crate::counterexample::Counterexample;

const NODE: usize = 0;
const CLIENTS: usize = 1;

/// Draws a step for each line, named by its first keys. `why` describes the violation at the end.
pub(super) fn draw(lines: &[(u64, String)], why: &str) -> Option<Counterexample> {
    let step = |action: String, drawing: Drawing| {
        (PathStep { action, message: None, lanes: vec![Vec::new(); 2] }, drawing)
    };
    let line = |(number, text): &(u64, String)| step(format!("line {number}"), drawing(text));
    let start = step(format!("before line {}", lines.first()?.0), Drawing::default());
    let steps = [start].into_iter().chain(lines.iter().map(line)).collect();
    let path = Diagram::new(vec![Lane::node("node"), Lane::node("clients and followers")], steps);
    let title = "The steps before the violation".to_owned();
    Some(Counterexample { title, why: why.to_owned(), path, begins: None, bug: None })
}

fn drawing(line: &str) -> Drawing {
    // A line starts like `{"client":{"produce":` or `{"record":"step"`.
    let names: Vec<_> = line.split('"').skip(1).step_by(2).take(2).collect();
    let (drawing, delivered) = (Drawing::default(), Transit::Delivered);
    match names[..] {
        ["client", "produce"] => drawing.request(CLIENTS, NODE, "Produce", delivered),
        ["client", "fetch"] => drawing.request(CLIENTS, NODE, "Fetch", delivered),
        ["client", "produced"] => drawing.response(NODE, CLIENTS, "Produce response", delivered),
        ["client", "fetched"] => drawing.response(NODE, CLIENTS, "Fetch response", delivered),
        ["record", name] => drawing.note(NODE, format!("replica: {}", words(name))),
        [] => drawing.note(NODE, "not a record"),
        _ => drawing.note(NODE, words(&names.join(": "))),
    }
}
