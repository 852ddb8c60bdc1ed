//! Regular expressions in the syntax of `java.util.regex.Pattern`.

mod classes;
#[cfg(test)]
mod tests;
mod translate;

use fancy_regex::{Captures, Regex, RegexBuilder};

/// Maximum number of times that one match backtracks.
const MAX_BACKTRACKS: usize = 1_000_000;

/// A regular expression in Java's syntax.
///
/// Matching takes linear time, unless the pattern has look-around, back references, atomic groups
/// or possessive quantifiers. Then the number of steps is limited.
///
/// Unicode blocks (`\p{InGreek}`), `\N{name}` and `\X` are not supported.
#[derive(Clone, Debug)]
pub struct JavaPattern {
    /// Matches only a whole text.
    whole: Regex,
    anywhere: Regex,
    /// The name of each group, from group 1 on.
    names: Vec<Option<String>>,
}

/// A pattern needs too much backtracking to decide whether it matches a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the pattern needs too much backtracking")]
#[non_exhaustive]
pub struct TooManySteps;

impl JavaPattern {
    /// Compiles a pattern. An error describes why it is invalid.
    pub fn new(pattern: &str) -> Result<Self, String> {
        let (translated, names) = translate::translate(pattern)?;
        let compile = |pattern: &str| {
            let regex = RegexBuilder::new(pattern).backtrack_limit(MAX_BACKTRACKS).build();
            // Positions refer to the translated pattern.
            regex.map_err(|error| match error {
                fancy_regex::Error::ParseError(_, reason) => reason.to_string(),
                error => error.to_string(),
            })
        };
        let anywhere = compile(&translated)?;
        Ok(Self { whole: compile(&format!(r"\A(?:{translated})\z"))?, anywhere, names })
    }

    /// Returns whether the pattern matches the whole text.
    pub fn matches(&self, text: &str) -> Result<bool, TooManySteps> {
        self.whole.is_match(text).map_err(|_| TooManySteps)
    }

    /// Returns the number of capturing groups.
    pub(crate) fn groups(&self) -> usize {
        self.names.len()
    }

    /// Returns the number of a named group.
    pub(crate) fn group(&self, name: &str) -> Option<usize> {
        Some(self.names.iter().position(|known| known.as_deref() == Some(name))? + 1)
    }

    /// Replaces each match. As in Java, an empty match can directly follow another match.
    pub(crate) fn replace_all(
        &self,
        text: &str,
        replacement: impl Fn(&Captures<'_, str>) -> String,
    ) -> Result<String, TooManySteps> {
        let mut replaced = String::new();
        let (mut copied, mut start) = (0, 0);
        while start <= text.len()
            && let Some(groups) =
                self.anywhere.captures_from_pos(text, start).map_err(|_| TooManySteps)?
            && let Some(found) = groups.get(0)
        {
            replaced += &text[copied..found.start()];
            replaced += &replacement(&groups);
            (copied, start) = (found.end(), found.end());
            if found.range().is_empty() {
                start += text[start..].chars().next().map_or(1, char::len_utf8);
            }
        }
        Ok(replaced + &text[copied..])
    }
}
