//! The page of `replay`: the verdict, and the recorded run.

use std::fmt::Write as _;

use super::{Escaped, begin, end, path};
use crate::counterexample::Counterexample;
use crate::report::Verdict;

const ABOUT: &str = "<section>\n<h2>About these diagrams</h2>\n<p>Nodes have no common clock. The steps of each node are \
    in their real order, and a message is received after it was sent; apart from that, the order of two nodes may have been \
    another one. A box of a log is <code>EPOCH:OFFSETS</code>. Routine steps, such as fetches and heartbeats that change no \
    role, are combined or omitted.</p>\n</section>\n";

/// Returns the page with the diagrams of a run, and the numbered `lines` that lead to a deviation.
pub(crate) fn of_replay(
    verdict: &Verdict,
    notes: &[String],
    runs: &[Counterexample],
    lines: &[(u64, String)],
) -> String {
    let mut page = begin("replay", verdict);
    if !notes.is_empty() {
        page.push_str("<section>\n<h2>Notes</h2>\n<ul>\n");
        for note in notes {
            let _ = writeln!(page, "<li>{}</li>", Escaped(note));
        }
        page.push_str("</ul>\n</section>\n");
    }
    page.push_str(&path::sections_of_runs(runs));
    if !lines.is_empty() {
        page.push_str(
            "<section class=\"lines\">\n<h2>The trace up to the refused line</h2>\n<table>\n",
        );
        for (number, line) in lines {
            let _ = writeln!(
                page,
                "<tr><th scope=\"row\">{number}</th><td>{}</td></tr>",
                Escaped(line)
            );
        }
        page.push_str("</table>\n</section>\n");
    }
    page + ABOUT + &end()
}
