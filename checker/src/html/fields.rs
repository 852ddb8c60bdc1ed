//! Shows the fields of lanes: their colours, and a card for each lane.

use std::fmt::Write as _;

use kraftig_spec::model::{Diagram, LogEntry, is_leader, log_entries};

use super::Escaped;

/// The fields of a lane, as name and value.
pub(super) type Fields = [(&'static str, String)];

/// The number of colours for epochs in `diagram.css`.
const EPOCH_COLOURS: u32 = 5;

/// Returns the role with its epoch, and the number of fields that these are.
pub(super) fn headline(fields: &Fields) -> (String, usize) {
    let star = if is_leader(fields) { "★ " } else { "" };
    match fields {
        [("role", role), ("epoch", epoch), ..] if !epoch.is_empty() => {
            (format!("{star}{role} e{epoch}"), 2)
        }
        [("role", role), ..] if !role.is_empty() => (format!("{star}{role}"), 1),
        _ => (String::new(), 0),
    }
}

/// Returns the class for the colour of a role.
pub(super) fn role_class(fields: &Fields) -> &'static str {
    let role = fields.first().filter(|(name, _)| *name == "role").map_or("", |(_, role)| role);
    let states = ["offline", "fenced", "online", "stopping"];
    let state = states.into_iter().find(|state| role.starts_with(state));
    state.unwrap_or(if is_leader(fields) { "leader" } else { "" })
}

pub(super) fn entry_class(entry: &LogEntry<'_>) -> String {
    let unflushed = if entry.is_flushed { "" } else { " unflushed" };
    format!("entry epoch-{}{unflushed}", entry.epoch.unwrap_or(1) % EPOCH_COLOURS)
}

/// Returns a card for each lane with its fields after a step. Changes are marked.
pub(super) fn cards(path: &Diagram, step: usize) -> String {
    let previous = step.checked_sub(1).map(|previous| &path.steps[previous].0);
    let mut text = "<div class=\"cards\">\n".to_owned();
    for (index, (lane, fields)) in path.lanes.iter().zip(&path.steps[step].0.lanes).enumerate() {
        let before = previous.map_or(fields, |previous| &previous.lanes[index]);
        let changed = if before == fields { "" } else { " changed" };
        let other = if lane.is_node { "" } else { " other" };
        let leader = if is_leader(fields) { " leads" } else { "" };
        let name = Escaped(&lane.name);
        let _ =
            writeln!(text, "<div class=\"lane{changed}{other}{leader}\"><h3>{name}</h3><table>");
        for (index, (name, value)) in fields.iter().enumerate() {
            let old = before.get(index).map_or("", |(_, old)| old);
            if !(old.is_empty() && value.is_empty()) {
                text.push_str(&row(name, old, value, role_class(fields)));
            }
        }
        text.push_str("</table></div>\n");
    }
    text + "</div>\n"
}

fn row(name: &str, old: &str, new: &str, role_class: &str) -> String {
    let changed = match new {
        _ if old == new => "",
        "" => " changed cleared",
        _ => " changed",
    };
    let role = if name == "role" { format!(" role {role_class}") } else { String::new() };
    let heading = match name {
        "" => String::new(),
        name => format!("<th scope=\"row\">{}</th>", Escaped(name)),
    };
    let cell = if old == new {
        value(new)
    } else {
        format!("<span class=\"old\"><del>{}</del> → </span><ins>{}</ins>", value(old), value(new))
    };
    format!("<tr class=\"field{changed}{role}\">{heading}<td>{cell}</td></tr>\n")
}

/// Returns a value as text, or a log as a box for each entry.
fn value(text: &str) -> String {
    let entry = |entry: &LogEntry<'_>| {
        format!("<span class=\"{}\">{}</span>", entry_class(entry), Escaped(entry.text))
    };
    match log_entries(text) {
        Some(entries) if entries.is_empty() => "empty".to_owned(),
        Some(entries) => entries.iter().map(entry).collect::<Vec<_>>().join(" "),
        None if text.is_empty() => "–".to_owned(),
        None => Escaped(text).to_string(),
    }
}
