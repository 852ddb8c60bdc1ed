//! Regular expressions in the syntax of RE2, which Kafka uses. The `regex` crate supports it,
//! except for quotes.

use std::borrow::Cow;

use regex::{Regex, RegexBuilder};

/// Maximum memory of a compiled expression in bytes.
const MAX_COMPILED_BYTES: usize = 1 << 20;

/// Returns a short description of the error in an expression, if it is invalid.
pub(super) fn error(regex: &str) -> Option<String> {
    let text = compile(regex).err()?.to_string();
    // The last line has the message. The lines before it mark the position.
    let last = text.lines().last().unwrap_or_default();
    Some(last.strip_prefix("error: ").unwrap_or(last).to_owned())
}

/// Compiles an expression that must match complete names.
pub(super) fn compile(regex: &str) -> Result<Regex, regex::Error> {
    let regex = unquoted(regex);
    let limited = |regex: &str| RegexBuilder::new(regex).size_limit(MAX_COMPILED_BYTES).build();
    // Checked without the parentheses first, because they could make an invalid expression valid.
    limited(&regex)?;
    limited(&format!("^(?:{regex})$"))
}

/// Escapes the text between `\Q` and `\E`, which RE2 takes literally. Java's `Pattern.quote` writes
/// this form.
fn unquoted(regex: &str) -> Cow<'_, str> {
    if !regex.contains(r"\Q") {
        return Cow::Borrowed(regex);
    }
    let mut plain = String::with_capacity(regex.len());
    let mut rest = regex;
    while let Some((before, escaped)) = rest.split_once('\\') {
        plain.push_str(before);
        if let Some(quoted) = escaped.strip_prefix('Q') {
            let (quoted, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            plain.push_str(&regex::escape(quoted));
            rest = after;
        } else {
            let next = escaped.chars().next().map_or(0, char::len_utf8);
            plain.push('\\');
            plain.push_str(&escaped[..next]);
            rest = &escaped[next..];
        }
    }
    plain.push_str(rest);
    Cow::Owned(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_text_is_matched_literally() {
        let cases = [
            (r"\Qa.b\E", "a.b", "axb"),
            (r"\Qa.b\E-\d+", "a.b-17", "a.b-"),
            (r"\Qa.", "a.", "ab"),
            (r"a|\Qb|c\E", "b|c", "c"),
            // A backslash, and a letter.
            (r"[\\Q]+", "Q", "a"),
        ];
        for (regex, name, other) in cases {
            let regex = compile(regex).unwrap();
            assert!(regex.is_match(name) && !regex.is_match(other), "{regex}");
        }
    }

    #[test]
    fn expressions_are_checked_and_match_whole_names() {
        assert!(compile("a|b").unwrap().is_match("b"));
        assert!(!compile("a|b").unwrap().is_match("ab"));
        assert_eq!(error("a.*"), None);
        assert_eq!(error("a)("), Some("unopened group".to_owned()));
        assert!(error("(((a{100}){100}){100})").is_some());
    }
}
