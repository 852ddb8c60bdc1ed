//! The second part of a mapping rule.

use fancy_regex::Captures;

use crate::JavaPattern;

/// The replacement of a mapping rule, in Java's syntax: `$1` and `${name}` refer to groups, and `\`
/// escapes a character.
#[derive(Clone, Debug)]
pub(super) struct Replacement {
    parts: Vec<Part>,
}

#[derive(Clone, Debug)]
enum Part {
    Character(char),
    Group(usize),
}

impl Replacement {
    /// Parses a replacement for a pattern. An error describes an invalid reference.
    pub(super) fn parse(text: &str, pattern: &JavaPattern) -> Result<Self, String> {
        let groups = pattern.groups();
        let mut parts = Vec::new();
        let mut rest = text.chars();
        while let Some(c) = rest.next() {
            let part = match c {
                '\\' => rest.next().map(Part::Character),
                '$' => {
                    let (group, length) = parse_group(rest.as_str(), pattern).ok_or_else(|| {
                        format!(r"'$' in the replacement '{text}' does not refer to a group of the pattern. Write '\$' for the character")
                    })?;
                    if group <= groups {
                        rest = rest.as_str()[length..].chars();
                        Some(Part::Group(group))
                    } else {
                        Some(Part::Character('$'))
                    }
                }
                c => Some(Part::Character(c)),
            };
            parts.extend(part);
        }
        Ok(Self { parts })
    }

    /// Inserts the groups of a match.
    pub(super) fn expand(&self, groups: &Captures<'_, str>) -> String {
        let mut expanded = String::new();
        for part in &self.parts {
            match part {
                Part::Character(c) => expanded.push(*c),
                Part::Group(group) => {
                    expanded.push_str(groups.get(*group).map_or("", |group| group.as_str()));
                }
            }
        }
        expanded
    }
}

/// Parses a reference at the start of a text. Returns the group and the length of the reference. A
/// reference has as many digits as an existing group. As in Kafka, `$9` is text if the pattern has
/// fewer groups, but an error if it has none.
fn parse_group(text: &str, pattern: &JavaPattern) -> Option<(usize, usize)> {
    if let Some((name, _)) = text.strip_prefix('{').and_then(|text| text.split_once('}')) {
        let group = pattern.group(name)?;
        return Some((group, name.len() + 2));
    }
    let groups = pattern.groups();
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    let numbers = (1..=digits).filter_map(|length| Some((text[..length].parse().ok()?, length)));
    let first = numbers.clone().next()?;
    if first.0 > 0 && groups == 0 {
        return None;
    }
    Some(numbers.take_while(|(group, _)| *group <= groups).last().unwrap_or(first))
}
