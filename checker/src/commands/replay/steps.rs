//! Reports whether a run of another implementation is a path of the quorum's proof.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::{ReplayArgs, merged, models};
use crate::commands::Status;
use crate::html;
use crate::output::print;
use crate::recording::StepDiagram;
use crate::report::Verdict;
use crate::runs::proof::{Run, Step, View, format};
use crate::runs::{Followed, NotFollowed};

/// Follows a run that was read from files of steps, or from the logs of Kafka.
pub(super) fn run(args: &ReplayArgs, read: Result<Run, NotFollowed>) -> Status {
    let mut diagram = StepDiagram::default();
    let mut observer = |node, step: &Step, view: View| diagram.add(node, step, &view);
    let followed = read.and_then(|run| {
        if let Some(path) = &args.write_steps {
            format::write(&run, path)?;
        }
        let (followed, end) = run.follow(args.html.is_some().then_some(&mut observer))?;
        Ok((Some(followed), run.assumptions, end))
    });
    let (followed, assumptions, end) = followed.unwrap_or_else(|it| (None, Vec::new(), Err(it)));
    let verdict = match &end {
        Ok(()) => Verdict::new("accepted", "the run is a path of the quorum's proof", 0),
        Err(NotFollowed::Unreadable(why)) => return Err(why.clone()),
        Err(NotFollowed::Unmapped(why)) => Verdict::new("cannot be followed", why, 3),
        Err(NotFollowed::NotAllowed { place, why }) => {
            Verdict::new("refused", &format!("{place} cannot take this step: {why}"), 1)
        }
        Err(error) => Verdict::new("refused", &error.to_string(), 1),
    };

    if let Some(path) = &args.html {
        let drawn = diagram.draw(end.is_err().then_some(&verdict.sentence));
        let mut notes = followed.iter().flat_map(|it| it.notes.clone()).collect::<Vec<_>>();
        notes.extend(assumptions.iter().map(|assumption| format!("assumed: {assumption}")));
        let page = html::replay::of_replay(&verdict, &notes, drawn.as_slice(), &[]);
        html::Page::create(path)?.write(&page)?;
    }
    let mut text = followed.as_ref().map_or_default(models::lines);
    for (index, assumption) in assumptions.iter().enumerate() {
        let _ = writeln!(text, "{:<12} {assumption}", if index == 0 { "assumed" } else { "" });
    }
    let gap = if text.is_empty() { "" } else { "\n" };
    let _ = writeln!(text, "{gap}verdict      {}: {}", verdict.name, verdict.sentence);
    if args.json {
        let _ = writeln!(text, "{}", as_json(&verdict, followed, &assumptions, end.err()));
    }
    print(&text)?;
    Ok(verdict.status)
}

fn as_json(
    verdict: &Verdict,
    followed: Option<Followed>,
    assumptions: &[String],
    error: Option<NotFollowed>,
) -> Value {
    let Followed { steps, kinds, notes, .. } = followed.unwrap_or_default();
    let report = json!({
        "verdict": verdict.name, "steps": steps, "kinds": kinds, "notes": notes,
        "assumed": assumptions,
    });
    let why = error.map(|it| merged([json!({ "why": verdict.sentence }), models::place(&it)]));
    merged([report].into_iter().chain(why))
}
