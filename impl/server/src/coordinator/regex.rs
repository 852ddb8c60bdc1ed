//! Regular expressions in the syntax of RE2, which Kafka uses. They are translated for the `regex`
//! crate, whose syntax differs in a few points.

use regex::{Regex, RegexBuilder};

/// Maximum memory of a compiled expression in bytes.
const MAX_COMPILED_BYTES: usize = 1 << 20;

/// The letters of the escape sequences that stand for classes.
const CLASS_LETTERS: [char; 8] = ['d', 'D', 's', 'S', 'w', 'W', 'p', 'P'];

/// Returns a short description of the error in an expression, if it is invalid.
pub fn error(regex: &str) -> Option<String> {
    let text = compile(regex).err()?.to_string();
    // The last line has the message. The lines before it mark the position.
    let last = text.lines().last().unwrap_or_default();
    Some(last.strip_prefix("error: ").unwrap_or(last).to_owned())
}

/// Compiles an expression that must match complete names.
pub(super) fn compile(regex: &str) -> Result<Regex, regex::Error> {
    let regex = translate(regex);
    let limited = |regex: &str| RegexBuilder::new(regex).size_limit(MAX_COMPILED_BYTES).build();
    // Checked without the parentheses first, because they could make an invalid expression valid.
    limited(&regex)?;
    limited(&format!("^(?:{regex})$"))
}

/// Translates an expression of RE2 to the syntax of the crate.
fn translate(regex: &str) -> String {
    let mut translated = String::with_capacity(regex.len());
    let mut rest = regex;
    while let Some(token) = next_token(&mut rest) {
        match token {
            r"\Q" => {
                let quoted;
                (quoted, rest) = rest.split_once(r"\E").unwrap_or((rest, ""));
                translated.push_str(&regex::escape(quoted));
            }
            "[" => translate_class(&mut rest, &mut translated),
            "{" if !begins_with_count(rest) => translated.push_str(r"\{"),
            r"\b" | r"\B" => translated.extend(["(?-u:", token, ")"]),
            _ => translated.push_str(translate_escape(token)),
        }
    }
    translated
}

/// Translates a class after its `[`. RE2 has no nested classes, and no operators on them.
fn translate_class(rest: &mut &str, translated: &mut String) {
    translated.push('[');
    if let Some(after) = rest.strip_prefix('^') {
        translated.push('^');
        *rest = after;
    }
    let literal = |token| match token {
        "[" | "]" | "&" | "~" | "-" | "^" => format!("\\{token}"),
        _ => translate_escape(token).to_owned(),
    };
    let mut is_first = true;
    while let Some(token) = next_token(rest) {
        if token == "]" && !is_first {
            translated.push(']');
            return;
        }
        is_first = false;
        if let ("[", Some((name, after))) = (token, rest.split_once(":]"))
            && name.starts_with(':')
        {
            translated.extend(["[", name, ":]"]);
            *rest = after;
            continue;
        }
        translated.push_str(&literal(token));
        let is_class = token.strip_prefix('\\').is_some_and(|it| it.starts_with(CLASS_LETTERS));
        if let Some(after) = rest.strip_prefix('-').filter(|it| !is_class && !it.starts_with(']')) {
            *rest = after;
            translated.extend(["-".to_owned(), next_token(rest).map_or_default(literal)]);
        }
    }
}

/// In the crate, these classes contain all of Unicode, and `\<` and `\>` are boundaries.
fn translate_escape(token: &str) -> &str {
    match token {
        r"\d" => "[0-9]",
        r"\D" => "[^0-9]",
        r"\s" => r"[\t\n\f\r ]",
        r"\S" => r"[^\t\n\f\r ]",
        r"\w" => "[0-9A-Za-z_]",
        r"\W" => "[^0-9A-Za-z_]",
        r"\<" | r"\>" => &token[1..],
        _ => token,
    }
}

/// Removes a character or an escape sequence from the start of a text, and returns it.
fn next_token<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let count = match rest.as_bytes() {
        [] => return None,
        [b'\\', b'p' | b'P' | b'x', b'{', ..] => 1 + rest.chars().take_while(|c| *c != '}').count(),
        [b'\\', b'p' | b'P', ..] => 3,
        [b'\\', b'x', ..] => 4,
        [b'\\', ..] => 2,
        _ => 1,
    };
    let token;
    (token, *rest) = rest.split_at(rest.char_indices().nth(count).map_or(rest.len(), |it| it.0));
    Some(token)
}

/// Whether the text after a `{` makes it a repetition. Otherwise RE2 takes it literally.
fn begins_with_count(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    let after = text.trim_start_matches(is_digit);
    let end = after.strip_prefix(',').unwrap_or(after).trim_start_matches(is_digit);
    after.len() < text.len() && end.starts_with('}')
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
    fn classes_and_braces_mean_the_same_as_in_re2() {
        for (regex, name, other) in [
            (r"orders-\w{1,249}", "orders-eu", "orders-é"),
            (r"orders[\w-.]+", "orders-a.b", "orders,"),
            (r"[\p{Lu}-z]\pL", "-a", "aa"),
            (r"[a-c-e]", "-", "d"),
            (r"[^\D]\b", "7", "a"),
            (r"[]a[]+", "][a", "b"),
            (r"[a&&b~~-]+", "a&-", "c"),
            (r"[+--]", ",", "."),
            (r"[[:upper:]\x61-\x{63}]+", "Ab", "d"),
            (r"a{,2}\<${x}?|b{2}", "bb", "aa"),
        ] {
            let compiled = compile(regex).unwrap();
            assert!(compiled.is_match(name) && !compiled.is_match(other), "{regex}");
        }
        assert!(["[a", "[b-a]", "a\\", r"\p{", "[é-"].iter().all(|regex| error(regex).is_some()));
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
