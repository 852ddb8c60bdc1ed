//! The configurations that `--alter` sets and deletes.

use std::collections::BTreeMap;
use std::str::FromStr;

use kraftig_tools_common::logging;
use kraftig_tools_common::output::{Failure, fail};

use crate::common::secrets::may_contain_secret;

/// The value of `--add-config`: `KEY=VALUE,...`. Square brackets enclose values with commas.
#[derive(Clone, Debug)]
pub(super) struct Added(pub(super) BTreeMap<String, String>);

impl FromStr for Added {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut pairs = split(text, ',');
        while pairs.last().is_some_and(|pair| pair.is_empty()) {
            pairs.pop();
        }
        let pair = |pair: &str| match split(pair, '=')[..] {
            [key, value] => Ok((key.trim().to_owned(), without_brackets(key, value.trim()))),
            _ => Err(
                "all configs to be added must be in the format \"key=val\" or \"key=[val1,val2]\" to group values which contain commas",
            ),
        };
        if pairs.is_empty() {
            return Err("write at least one KEY=VALUE".to_owned());
        }
        Ok(Self(pairs.into_iter().map(pair).collect::<Result<_, _>>()?))
    }
}

/// Kafka's tool removes all square brackets, also those of a password, which then fails to log in.
fn without_brackets(key: &str, value: &str) -> String {
    let enclosed = value.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(value);
    if may_contain_secret(key) {
        return enclosed.trim().to_owned();
    }
    if enclosed.contains(['[', ']']) {
        let key = key.trim();
        logging::warn(&format!("{key} loses its square brackets. --add-config-file keeps them."));
    }
    enclosed.replace(['[', ']'], "").trim().to_owned()
}

/// Splits a text at the separators outside of square brackets.
fn split(text: &str, separator: char) -> Vec<&str> {
    let (mut parts, mut start) = (Vec::new(), 0);
    for (at, _) in text.match_indices(separator) {
        let rest = &text[at..];
        if !rest.find(['[', ']']).is_some_and(|bracket| rest[bracket..].starts_with(']')) {
            parts.push(&text[start..at]);
            start = at + separator.len_utf8();
        }
    }
    parts.push(&text[start..]);
    parts
}

/// Configurations to set and to delete.
pub(super) struct Changes {
    pub(super) set: BTreeMap<String, String>,
    pub(super) delete: Vec<String>,
}

impl Changes {
    pub(super) fn new(set: BTreeMap<String, String>, delete: &[String]) -> Result<Self, Failure> {
        let is_valid = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        if let Some(key) = set.keys().find(|key| !key.chars().all(is_valid)) {
            return fail(format!("Invalid character found for config key: {key}"));
        }
        Ok(Self { set, delete: delete.iter().map(|key| key.trim().to_owned()).collect() })
    }

    /// Returns the keys to set and to delete that are not accepted.
    pub(super) fn keys_without(&self, accepts: impl Fn(&str) -> bool) -> Vec<&str> {
        let keys = self.delete.iter().chain(self.set.keys()).map(String::as_str);
        keys.filter(|key| !accepts(key)).collect()
    }

    /// Returns an error if a configuration to delete is not set.
    pub(super) fn check_deleted(&self, is_set: impl Fn(&str) -> bool) -> Result<(), Failure> {
        let missing: Vec<&str> =
            self.delete.iter().map(String::as_str).filter(|key| !is_set(key)).collect();
        if missing.is_empty() {
            return Ok(());
        }
        fail(format!("Invalid config(s): {}", missing.join(",")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_group_values() {
        let Added(added) = "a=1, b = [2,x=3] ,c=,".parse().unwrap();
        let added: Vec<_> = added.iter().map(|(key, value)| format!("{key}:{value}")).collect();
        assert_eq!(added, ["a:1", "b:2,x=3", "c:"]);
        let Added(added) = "SCRAM-SHA-256=[password=a]b],ssl.key.password=[]c]".parse().unwrap();
        assert_eq!(added.values().collect::<Vec<_>>(), ["password=a]b", "]c"]);
        for wrong in ["a", "a=1=2", "a=1,b"] {
            assert!(wrong.parse::<Added>().is_err(), "{wrong}");
        }
    }
}
