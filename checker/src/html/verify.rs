//! The page of `verify`: the verdict, the table of checks, and their paths.

use std::fmt::Write as _;
use std::path::Path;

use super::{Escaped, begin, end, path};
use crate::counterexample::Counterexample;
use crate::report::Verdict;

/// A row of the table.
pub(crate) struct Check<'a> {
    pub(crate) subject: &'a str,
    pub(crate) name: &'a str,
    pub(crate) result: &'a str,
    pub(crate) is_success: bool,
    pub(crate) is_failure: bool,
    pub(crate) size: String,
    pub(crate) details: &'a str,
}

/// Returns the page. `traces` is the directory of the real run, if it is kept.
pub(crate) fn of_verify(
    verdict: &Verdict,
    checks: &[Check],
    traces: Option<&Path>,
    paths: &[Counterexample],
) -> String {
    let mut page = begin("verify", verdict);
    page.push_str("<section class=\"properties checks\">\n<h2>Checks</h2>\n<table>\n");
    for Check { subject, name, result, is_success, is_failure, size, details } in checks {
        let (class, mark) = match (is_success, is_failure) {
            (true, _) => ("good", "✓"),
            (_, true) => ("bad", "✕"),
            _ => ("doubt", "·"),
        };
        let _ = writeln!(
            page,
            "<tr class=\"{class}\"><th scope=\"row\">{subject}<small>{name}</small></th>\
             <td><span class=\"mark\" aria-hidden=\"true\">{mark}</span> {result}<small>{size}</small></td>\
             <td class=\"more\">{}</td></tr>",
            Escaped(details)
        );
    }
    page.push_str("</table>\n");
    if let Some(traces) = traces {
        let traces = traces.display().to_string();
        let _ = writeln!(page, "<p class=\"note\">The traces are in {}.</p>", Escaped(&traces));
    }
    page + "</section>\n" + &path::sections(paths) + &end()
}
