//! The boxes in a lane: what a node does by itself, and the fields that a step has changed.

use std::fmt::Write as _;

use kraftig_spec::model::{LogEntry, log_entries};

use super::LINE;
use super::text::{width, wrapped};
use crate::html::Escaped;
use crate::html::fields::{Fields, entry_class, headline, role_class};

/// Horizontal space between a box and its text.
const PADDING: usize = 5;
const ENTRY_HEIGHT: usize = 17;
/// Maximum length of an old and a new value for both to be shown.
const MAX_WITH_OLD: usize = 16;

/// A box that grows with its content.
pub(super) struct TextBox {
    middle: usize,
    width: usize,
    top: usize,
    /// The lower edge of the content.
    y: usize,
    content: String,
}

impl TextBox {
    pub(super) fn new(middle: usize, width: usize, top: usize) -> Self {
        Self { middle, width, top, y: top + 2, content: String::new() }
    }

    pub(super) fn text(&mut self, class: &str, text: &str) {
        let inner = self.width - 2 * PADDING;
        // A headline is bold, and therefore wider.
        let max_width = if class == "headline" { inner * 8 / 9 } else { inner };
        for line in wrapped(text, max_width) {
            self.y += LINE;
            let (x, y, line) = (self.middle, self.y - 3, Escaped(&line));
            let _ =
                write!(self.content, "<text class=\"{class}\" x=\"{x}\" y=\"{y}\">{line}</text>");
        }
    }

    /// Adds the fields that differ from `before`, or all at the start. Returns the class for the
    /// colour of a new role.
    pub(super) fn changes(&mut self, before: Option<&Fields>, after: &Fields) -> &'static str {
        let (role, count) = headline(after);
        let has_new_role = count > 0 && before.is_none_or(|before| headline(before).0 != role);
        if has_new_role {
            self.text("headline", &role);
        }
        for (index, (name, value)) in after.iter().enumerate().skip(count) {
            let old = before.and_then(|before| before.get(index)).map_or("", |(_, old)| old);
            let named = |value: &str| match *name {
                "" => value.to_owned(),
                name => format!("{name}: {value}"),
            };
            match log_entries(value) {
                // The entries of the log show how far it is flushed.
                _ if old == value || *name == "flushed" => {}
                Some(entries) if entries.is_empty() && before.is_none() => {}
                Some(entries) if entries.is_empty() => self.text("field", &named("empty")),
                Some(entries) => self.log(name, &entries),
                // A new role implies that the fields of the old one are gone.
                None if value.is_empty() && has_new_role => {}
                None if value.is_empty() => self.text("field cleared", &named(old)),
                None if !old.is_empty() && old.len() + value.len() <= MAX_WITH_OLD => {
                    self.text("field", &named(&format!("{old} → {value}")));
                }
                None => self.text("field", &named(value)),
            }
        }
        if has_new_role { role_class(after) } else { "" }
    }

    fn log(&mut self, name: &str, entries: &[LogEntry<'_>]) {
        if !matches!(name, "" | "log") {
            self.text("field", &format!("{name}:"));
        }
        let entry_width = |entry: &LogEntry<'_>| width(entry.text) + 6;
        let row_width =
            |row: &[LogEntry<'_>]| row.iter().map(|it| entry_width(it) + 2).sum::<usize>();
        let mut rest = entries;
        while !rest.is_empty() {
            let fitting = (2..=rest.len()).take_while(|end| row_width(&rest[..*end]) < self.width);
            let (row, others) = rest.split_at(fitting.last().unwrap_or(1));
            let (mut x, y) = ((self.middle + 1).saturating_sub(row_width(row) / 2), self.y + 2);
            for entry in row {
                let (class, width, text) =
                    (entry_class(entry), entry_width(entry), Escaped(entry.text));
                let _ = write!(
                    self.content,
                    "<g class=\"{class}\"><rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{ENTRY_HEIGHT}\" rx=\"2\"/>\
                     <text x=\"{}\" y=\"{}\">{text}</text></g>",
                    x + width / 2,
                    y + 12
                );
                x += width + 2;
            }
            self.y += ENTRY_HEIGHT + 3;
            rest = others;
        }
    }

    /// Draws the box, unless it is empty. Returns the position for what is below it.
    pub(super) fn draw(self, svg: &mut String, class: &str) -> usize {
        let Self { middle, width, top, y, content } = self;
        if content.is_empty() {
            return top;
        }
        let (left, height) = (middle - width / 2, y + 3 - top);
        let _ = write!(
            svg,
            "<g class=\"{}\"><rect x=\"{left}\" y=\"{top}\" width=\"{width}\" height=\"{height}\" rx=\"6\"/>{content}</g>",
            class.trim_end()
        );
        top + height + 4
    }
}
