//! Formats states and steps as text, for the JSON of `explore` and for Stateright's explorer.

use std::fmt::Write as _;

use kraftig_spec::model::{Drawing, Lane, PathStep, brief};

use crate::bug_effect::differences;

/// Formats a state: a line for each lane that is not empty. Nodes are identified by number.
pub(super) fn of_state(lanes: &[Lane], step: &PathStep) -> String {
    let rows = lanes.iter().zip(&step.lanes).map(|(lane, fields)| {
        let text = brief(fields);
        let name = lane.name.trim_start_matches("node ");
        if text.is_empty() { String::new() } else { format!("{name}: {text}") }
    });
    let rows: Vec<_> = rows.filter(|row| !row.is_empty()).collect();
    // Stateright's page does not link to a state without a text.
    if rows.is_empty() { "(empty)".to_owned() } else { rows.join("\n") }
}

/// Formats the changes of a step: the fields of each lane that differ, before and after.
pub(super) fn of_step(lanes: &[Lane], before: &PathStep, after: &PathStep) -> String {
    let mut text = format!("{}\n", after.action);
    if before.lanes == after.lanes {
        text.push_str("\n(no visible change)\n");
    }
    for (Lane { name, .. }, (before, after)) in
        lanes.iter().zip(before.lanes.iter().zip(&after.lanes))
    {
        if before == after {
            continue;
        }
        let _ = writeln!(text, "\n{name}");
        for ((field, old), (_, new)) in before.iter().zip(after).filter(|(old, new)| old != new) {
            let shown =
                |value: &str| if value.is_empty() { "–".to_owned() } else { value.to_owned() };
            let field = if field.is_empty() { String::new() } else { format!("{field}: ") };
            let _ = writeln!(text, "  {field}{} → {}", shown(old), shown(new));
        }
    }
    text
}

/// Formats the fields of a step's message and its rules, if the model has them.
pub(super) fn of_reasons(Drawing { content, rules, .. }: &Drawing) -> String {
    let content = (!content.is_empty()).then(|| format!("\nMessage: {content}\n"));
    content.into_iter().chain(rules.iter().map(|rule| format!("\nRule: {rule}\n"))).collect()
}

/// Returns a different name for each step after `before`. Equal actions get what distinguishes
/// them: their messages, or their results, or else a number.
pub(super) fn names(
    lanes: &[Lane],
    before: &PathStep,
    steps: &[(PathStep, Drawing)],
) -> Vec<String> {
    let mut names: Vec<_> = steps.iter().map(|(step, _)| step.action.clone()).collect();
    let details: [&dyn Fn(usize) -> String; 3] = [
        &|index| steps[index].1.content.clone(),
        &|index| differences(lanes, before, &steps[index].0),
        &|index| format!("choice {}", index + 1),
    ];
    for detail in details {
        let extended = |(index, name): (usize, &String)| {
            let mut namesakes = (0..names.len()).filter(|it| *it != index && names[*it] == *name);
            if namesakes.any(|other| detail(other) != detail(index)) && !detail(index).is_empty() {
                format!("{name} [{}]", detail(index))
            } else {
                name.clone()
            }
        };
        names = names.iter().enumerate().map(extended).collect();
    }
    names
}
