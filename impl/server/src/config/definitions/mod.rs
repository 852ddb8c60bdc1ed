//! The definitions of all configuration keys, for parsing, validation, `DescribeConfigs` and the
//! documentation.

mod documentation;
mod table;

use std::sync::LazyLock;

pub(crate) use documentation::documentation;

/// The type of a value. The numbers are the config types of `DescribeConfigs` (KIP-226).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub enum Kind {
    /// `true` or `false`, case-insensitive.
    Boolean = 1,
    /// Any text.
    String = 2,
    /// A signed 32-bit integer.
    Int = 3,
    /// A signed 16-bit integer.
    Short = 4,
    /// A signed 64-bit integer.
    Long = 5,
    /// A 64-bit floating point number.
    Double = 6,
    /// Comma-separated texts.
    List = 7,
    /// The name of a Java class.
    Class = 8,
    /// A text that is never shown.
    Password = 9,
}

impl Kind {
    /// Returns the name of the type in Kafka's messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Boolean => "BOOLEAN",
            Self::String => "STRING",
            Self::Int => "INT",
            Self::Short => "SHORT",
            Self::Long => "LONG",
            Self::Double => "DOUBLE",
            Self::List => "LIST",
            Self::Class => "CLASS",
            Self::Password => "PASSWORD",
        }
    }
}

/// The default of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Default {
    /// No default: the key is required.
    Required,
    /// No value.
    Null,
    /// This value.
    Value(&'static str),
}

/// The valid values of a key, in addition to its type.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rule {
    /// All values.
    Any,
    /// A minimum.
    AtLeast(i64),
    /// An inclusive range.
    Between(i64, i64),
    /// A number of threads, at least 1. A change while the node runs can at most double or halve
    /// it.
    Threads,
    /// A number from 0 to this one, inclusive.
    Fraction(f64),
    /// 1 to 9, or -1 for the default of the codec.
    GzipLevel,
    /// A non-empty text.
    NonEmpty,
    /// One of these texts.
    OneOf(&'static [&'static str]),
    /// One of these texts, case-insensitive.
    OneOfIgnoringCase(&'static [&'static str]),
    /// A non-empty list. If there are texts here, only these are valid.
    ListOf(&'static [&'static str]),
    /// A list, which may be empty. If there are texts here, only these are valid.
    ListOrEmpty(&'static [&'static str]),
    /// `id@host:port` of each static voter (KIP-595).
    Voters,
    /// `host:port` of controllers that know the quorum (KIP-853).
    BootstrapServers,
}

/// Whether Kafka can change a key while the node runs (KIP-226).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Update {
    /// It cannot change.
    ReadOnly,
    /// For a single listener of a broker (`listener.name.NAME.KEY`).
    PerListener,
    /// For a single broker.
    PerBroker,
    /// For a single broker and for all brokers.
    ClusterWide,
    /// For a single broker and for all brokers, or for a single listener of them.
    ClusterWideOrListener,
}

/// The effect of a key on this node, with its documentation: the meaning of the key, or the reason
/// why it has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The key takes effect, including the changes that [`Update`] allows.
    TakesEffect(&'static str),
    /// The key takes effect when the node starts. Changes while it runs have no effect.
    AtStart(&'static str),
    /// All valid values are accepted, without an effect.
    NoEffect(&'static str),
    /// The node does not start with another value than the default.
    OnlyDefault(&'static str),
}

/// The definition of a key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Definition {
    /// The key.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// The default.
    pub default: Default,
    /// The valid values.
    pub rule: Rule,
    /// Whether it can change while the node runs.
    pub update: Update,
    /// Its effect and documentation.
    pub effect: Effect,
    /// Whether `DescribeConfigs` lists it only if it is set.
    pub internal: bool,
}

impl Definition {
    /// Whether the value must not be shown.
    pub fn is_sensitive(&self) -> bool {
        self.kind == Kind::Password
    }

    /// Whether the value has an effect on this node.
    pub fn has_effect(&self) -> bool {
        !matches!(self.effect, Effect::NoEffect(_))
    }

    /// Returns the meaning of the key, or the reason why it has no effect.
    pub fn documentation(&self) -> &'static str {
        match self.effect {
            Effect::TakesEffect(text)
            | Effect::AtStart(text)
            | Effect::NoEffect(text)
            | Effect::OnlyDefault(text) => text,
        }
    }

    /// Returns the default, or `None` if there is none.
    pub fn default_value(&self) -> Option<&'static str> {
        match self.default {
            Default::Value(text) => Some(text),
            Default::Required | Default::Null => None,
        }
    }

    /// Returns a description of the valid values.
    pub fn valid_values(&self) -> String {
        match (self.rule, self.kind) {
            (Rule::AtLeast(min), _) => format!("{min} or more"),
            (Rule::Threads, _) => "1 or more".to_owned(),
            (Rule::Between(min, max), _) => format!("{min} to {max}"),
            (Rule::Fraction(max), _) => format!("0 to {max}"),
            (Rule::GzipLevel, _) => "1 to 9, or -1".to_owned(),
            (Rule::OneOf(options) | Rule::OneOfIgnoringCase(options), _) => {
                format!("one of {}", options.join(", "))
            }
            (Rule::ListOf([]) | Rule::ListOrEmpty([]), _) => "a comma-separated list".to_owned(),
            (Rule::ListOf(options) | Rule::ListOrEmpty(options), _) => {
                format!("one or more of {}, separated by commas", options.join(", "))
            }
            (Rule::Voters, _) => "ID@HOST:PORT,...".to_owned(),
            (Rule::BootstrapServers, _) => "HOST:PORT,...".to_owned(),
            (Rule::NonEmpty, _) => "non-empty text".to_owned(),
            (Rule::Any, kind) => match kind {
                Kind::Boolean => "true or false",
                Kind::Short => "a 16-bit integer",
                Kind::Int => "a 32-bit integer",
                Kind::Long => "a 64-bit integer",
                Kind::Double => "a number",
                Kind::List => "a comma-separated list",
                Kind::Class => "a Java class",
                Kind::String | Kind::Password => "any text",
            }
            .to_owned(),
        }
    }
}

/// Keys for the same subject.
struct Section {
    /// The heading in the documentation.
    title: &'static str,
    /// The text below the heading, in Markdown.
    introduction: &'static str,
    keys: &'static [Definition],
}

/// The description of a configuration for which the broker has no key.
pub const NO_EFFECT: &str = "Has no effect on this node.";

static BY_NAME: LazyLock<Vec<&Definition>> = LazyLock::new(|| {
    let mut keys: Vec<_> = table::SECTIONS.iter().flat_map(|section| section.keys).collect();
    keys.sort_unstable_by_key(|key| key.name);
    keys
});

/// Returns the definitions of all keys, sorted by name.
pub fn broker() -> &'static [&'static Definition] {
    &BY_NAME
}

/// Returns the index of a key in [`broker`], or `None` for an unknown key.
pub(super) fn position(name: &str) -> Option<usize> {
    broker().binary_search_by(|definition| definition.name.cmp(name)).ok()
}

/// Returns the definition of a key, or `None` for an unknown key.
pub fn find(name: &str) -> Option<&'static Definition> {
    position(name).map(|at| broker()[at])
}

/// Returns the key without the prefix `listener.name.NAME.`, if any.
pub fn base(name: &str) -> &str {
    let own = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    own.map_or(name, |(_, key)| key)
}

/// Returns the definition of a key that can be set while a broker runs: a key of [`broker`],
/// possibly with a listener prefix, or the rate of a replication throttle.
pub fn resolve(name: &str) -> Option<&'static Definition> {
    find(base(name)).or_else(|| table::THROTTLES.iter().find(|definition| definition.name == name))
}

/// Returns all keys for the same setting, in descending priority, or nothing if there is only one.
pub fn synonyms(key: &str) -> &'static [&'static str] {
    let found = table::SYNONYMS.into_iter().find(|all| all.contains(&key));
    // This key also has a separate effect.
    found.filter(|_| key != "log.flush.scheduler.interval.ms").unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use kraftig_spec::controller::topic_config;

    use super::*;

    #[test]
    fn each_key_has_one_row() {
        assert!(broker().is_sorted_by(|a, b| a.name < b.name));
        assert_eq!(find("num.partitions").map(|key| key.default), Some(Default::Value("1")));
        assert!(find("zookeeper.connect").is_none());
    }

    #[test]
    fn documentation_names_the_configuration_of_topics() {
        for key in broker() {
            if let Some((_, topic)) = key.documentation().split_once(" Topic: `") {
                let broker_key = topic_config::broker_key(topic.trim_end_matches("`."));
                assert_eq!(broker_key, Some(key.name));
            }
        }
    }
}
