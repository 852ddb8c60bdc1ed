//! Suggestions for unknown names.

use super::{ConfigError, Properties, by_listener, definitions, providers, removed};

/// Maximum number of letters that a typing error adds, removes, replaces or swaps.
const MAX_TYPO_LETTERS: usize = 3;

/// Returns the most similar candidate if a typing error explains the difference. Upper case, `_`
/// and `-` are ignored.
pub fn nearest<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let plain = |text: &str| -> Vec<char> {
        text.to_lowercase().chars().map(|c| if matches!(c, '_' | '-') { '.' } else { c }).collect()
    };
    let name = plain(name);
    let max_distance = (name.len() / 4).min(MAX_TYPO_LETTERS);
    let distance = |candidate: &'a str| {
        let other = plain(candidate);
        // Skip names whose lengths differ too much, because the comparison of long names is slow.
        let near = other.len().abs_diff(name.len()) <= max_distance;
        Some((near.then(|| distance(&name, &other))?, candidate))
    };
    let near = candidates
        .into_iter()
        .filter_map(distance)
        .filter(|(distance, _)| *distance <= max_distance);
    near.min_by_key(|(distance, _)| *distance).map(|(_, candidate)| candidate)
}

/// Returns the number of letters that must be added, removed, replaced, or swapped with their
/// neighbor.
fn distance(one: &[char], other: &[char]) -> usize {
    let mut before: Vec<usize> = Vec::new();
    let mut last: Vec<usize> = (0..=other.len()).collect();
    for (i, a) in one.iter().enumerate() {
        let mut row = vec![i + 1];
        for (j, b) in other.iter().enumerate() {
            let changed = (last[j] + usize::from(a != b)).min(last[j + 1] + 1).min(row[j] + 1);
            let swapped = i > 0 && j > 0 && *a == other[j - 1] && one[i - 1] == *b;
            row.push(if swapped { changed.min(before[j - 1] + 1) } else { changed });
        }
        before = std::mem::replace(&mut last, row);
    }
    last[other.len()]
}

/// The keys of Kafka's authorizer. The table of keys does not contain them, because
/// `DescribeConfigs` does not know them.
const AUTHORIZER_KEYS: [&str; 2] = ["super.users", "allow.everyone.if.no.acl.found"];
/// Prefixes of the keys of other plugins that are part of Kafka.
const PLUGIN_PREFIXES: [&str; 3] = ["rsm.config.", "rlmm.config.", "metrics.jmx."];

/// Whether the key belongs to the authorizer.
pub(super) fn is_of_authorizer(key: &str) -> bool {
    AUTHORIZER_KEYS.contains(&key)
}

/// Whether Kafka passes the key to a plugin that this node does not have.
pub(super) fn is_of_plugin(key: &str) -> bool {
    PLUGIN_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

fn is_known(key: &str) -> bool {
    definitions::find(key).is_some()
        || is_of_authorizer(key)
        || is_of_plugin(key) && meant(key).is_none()
        || [by_listener::PREFIX, providers::PREFIX].iter().any(|prefix| key.starts_with(prefix))
}

/// Keys that Kafka does not have, and ignores.
pub(super) struct Unknown {
    /// A sentence with the right key for each typing error and each removed key.
    typos: Vec<String>,
    others: Vec<String>,
}

impl Unknown {
    pub(super) fn find(properties: &Properties) -> Self {
        let mut found = Self { typos: Vec::new(), others: Vec::new() };
        for key in properties.keys().filter(|key| !is_known(key)) {
            if let Some(instead) = removed::replacement(key) {
                found.typos.push(format!("Ignoring {key}, which Kafka has removed. Use {instead}"));
            } else if let Some(meant) = meant(key) {
                found
                    .typos
                    .push(format!("Ignoring the unknown setting {key}: did you mean {meant}?"));
            } else {
                found.others.push(key.clone());
            }
        }
        found
    }

    /// Returns a warning for each typing error, and one for all other keys, which may be intended
    /// for other programs.
    pub(super) fn warnings(&self) -> Vec<String> {
        let mut warnings = self.typos.clone();
        if !self.others.is_empty() {
            let keys = self.others.join(", ");
            warnings.push(format!("Ignoring settings that Kafka 4.4 does not have: {keys}"));
        }
        warnings
    }

    /// Adds the typing errors to an error of the same file, as they may be its cause.
    pub(super) fn explain(&self, mut error: ConfigError) -> ConfigError {
        for typo in &self.typos {
            error.way_out.push_str("\n  note: ");
            error.way_out.push_str(typo);
        }
        error
    }
}

/// Returns the key that was probably intended.
fn meant(key: &str) -> Option<&'static str> {
    // A topic's `retention.ms` corresponds to a node's `log.retention.ms`.
    let of_topic = definitions::find(&format!("log.{key}")).map(|definition| definition.name);
    let known = definitions::broker().iter().map(|definition| definition.name);
    of_topic.or_else(|| nearest(key, known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_that_differ() {
        let distance = |one: &str, other: &str| {
            let [one, other] = [one, other].map(|text| text.chars().collect::<Vec<_>>());
            distance(&one, &other)
        };
        for (one, other, wanted) in [
            ("", "", 0),
            ("", "ab", 2),
            ("abc", "abc", 0),
            ("abc", "acb", 1),
            ("abc", "ac", 1),
            ("kitten", "sitting", 3),
        ] {
            assert_eq!(distance(one, other), wanted, "{one} {other}");
            assert_eq!(distance(other, one), wanted, "{other} {one}");
        }
    }

    #[test]
    fn a_key_that_resembles_another_one() {
        for (key, wanted) in [
            ("num.partition", Some("num.partitions")),
            ("proces.role", Some("process.roles")),
            ("node.di", Some("node.id")),
            ("log_dirs", Some("log.dirs")),
            ("Advertised.Listener", Some("advertised.listeners")),
            ("contoler.quorum.voters", Some("controller.quorum.voters")),
            ("retention.ms", Some("log.retention.ms")),
            ("kraftig.metrics.listner", Some("kraftig.metrics.listener")),
            ("zookeeper.connect", None),
            ("inter.broker.protocol.version", None),
            ("log.message.timestamp.difference.max.ms", None),
            ("offsets.commit.required.acks", None),
            ("bootstrap.servers", None),
            ("a", None),
            ("", None),
        ] {
            assert_eq!(meant(key), wanted, "{key}");
        }
        assert_eq!(meant(&"x".repeat(1 << 20)), None);
    }
}
