//! Keeps secrets out of a report.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

const HIDDEN: &str = "[hidden]";
/// Parts of the keys whose values are hidden, even if a node shows them.
const SECRET_KEYS: [&str; 6] = ["password", "passphrase", "secret", "credentials", "jaas", ".cmd"];
/// A secret after its name, as in a login module or in JSON.
const ASSIGNMENT: &str = r#"(?i-u:((?:password|secret(?:\.[\w.]*key)?|token)(?:\s*=|"\s*:)\s*))("(?:\\.|[^"])*"|'[^']*'|[^\s;]+)"#;

/// A secret setting inside of another value. After a stray backslash, a file's next line is a part
/// of the value before it.
const JOINED_SETTING: &str = r"(?s)((?:\.(?:password|passphrase|secret|credentials|jaas|cmd)[\w.-]*|\.key|\.chain)[ \t]*[=:]).*";

/// Returns the key and the value of a setting as the report shows them. Nodes also call every
/// unknown key sensitive.
pub(super) fn setting<'a>(key: &'a str, value: &str, is_sensitive: bool) -> (&'a str, String) {
    static JOINED: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(JOINED_SETTING).expect("the pattern is valid"));
    // If a value of several lines lacks a backslash, its further lines are read as keys.
    let is_key = key.contains('.')
        && key.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-'));
    if is_sensitive || SECRET_KEYS.iter().any(|part| key.contains(part)) {
        (if is_key { key } else { HIDDEN }, HIDDEN.to_owned())
    } else {
        (key, JOINED.replace(value, format!("${{1}}{HIDDEN}")).into_owned())
    }
}

/// Finds secrets inside of texts, such as URLs and error messages.
pub(super) struct Secrets {
    /// Patterns with their replacements.
    patterns: [(Regex, String); 5],
}

impl Secrets {
    pub(super) fn new() -> Self {
        let regex = |pattern| Regex::new(pattern).expect("the pattern is valid");
        let patterns = [
            // A URL whose credentials cannot be told from its query.
            (regex(r"://.*[?#].*@\S*"), format!("://{HIDDEN}")),
            // The credentials of an invalid URL may have any character.
            (regex("://.*@"), format!("://{HIDDEN}@")),
            (regex(r"(://[^\s?#]*[?#])\S+"), format!("${{1}}{HIDDEN}")),
            // Credentials without a scheme.
            (regex(r#"[^\s,/"]+:[^\s,/"]+@"#), format!("{HIDDEN}@")),
            (regex(ASSIGNMENT), format!("${{1}}{HIDDEN}")),
        ];
        Self { patterns }
    }

    /// Replaces the secrets in all texts of a value.
    pub(super) fn hide(&self, value: &mut Value) {
        match value {
            Value::String(text) => {
                for (pattern, replacement) in &self.patterns {
                    *text = pattern.replace_all(text, replacement).into_owned();
                }
            }
            Value::Array(values) => values.iter_mut().for_each(|value| self.hide(value)),
            Value::Object(fields) => {
                // The only free text of a node's file that appears outside of its settings.
                if let Some(Value::String(rack)) = fields.get_mut("rack") {
                    *rack = setting("broker.rack", rack, false).1;
                }
                fields.values_mut().for_each(|value| self.hide(value));
            }
            _ => {}
        }
    }
}
