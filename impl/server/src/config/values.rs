//! Parses the values of a configuration according to their definitions.

use super::definitions::{self, Default, Definition, Kind, Rule};
use super::{ConfigError, Properties, config_error, voters};

/// A value with the type of its key.
#[derive(Clone, Debug, PartialEq)]
enum Value {
    Null,
    Boolean(bool),
    Number(i64),
    Double(f64),
    Text(String),
    List(Vec<String>),
}

impl Value {
    /// Returns the value as Kafka formats it.
    fn show(&self) -> Option<String> {
        match self {
            Self::Null => None,
            Self::Boolean(value) => Some(value.to_string()),
            Self::Number(value) => Some(value.to_string()),
            Self::Double(value) => Some(java_double(*value)),
            Self::Text(value) => Some(value.clone()),
            Self::List(entries) => Some(entries.join(",")),
        }
    }
}

/// The values of all keys in [`definitions::broker`], with defaults.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Values {
    /// In the order of the table, each with whether it was set.
    values: Vec<(Value, bool)>,
}

impl Values {
    /// Parses all keys. Adds warnings for valid but unusual values.
    pub(super) fn parse(
        properties: &Properties,
        warnings: &mut Vec<String>,
    ) -> Result<Self, ConfigError> {
        let mut values = Vec::with_capacity(definitions::broker().len());
        for definition in definitions::broker() {
            let set = properties.get(definition.name);
            let value = match (set, definition.default) {
                (Some(text), _) => parse(definition, text, warnings)?,
                (None, Default::Value(text)) => parse(definition, text, warnings)?,
                (None, Default::Null) => Value::Null,
                (None, Default::Required) => return Err(missing(definition.name)),
            };
            values.push((value, set.is_some()));
        }
        Ok(Self { values })
    }

    /// Returns these values with those of `properties` whose keys begin with `prefix` and belong to
    /// a key that `is_wanted` selects.
    pub(super) fn with_prefixed(
        &self,
        properties: &Properties,
        prefix: &str,
        is_wanted: fn(&str) -> bool,
        warnings: &mut Vec<String>,
    ) -> Result<Self, ConfigError> {
        let mut values = self.clone();
        let keys = properties.range(prefix.to_owned()..);
        for (key, text) in keys.take_while(|(key, _)| key.starts_with(prefix)) {
            let name = &key[prefix.len()..];
            let Some(at) = definitions::position(name).filter(|_| is_wanted(name)) else {
                continue;
            };
            let value = parse(definitions::broker()[at], text, warnings)
                .map_err(|error| renamed(error, name, key))?;
            values.values[at] = (value, true);
        }
        Ok(values)
    }

    fn get(&self, key: &str) -> &Value {
        let at = definitions::position(key).unwrap_or_else(|| panic!("no key {key} in the table"));
        &self.values[at].0
    }

    /// Whether the file or the command line sets the key.
    pub(super) fn is_set(&self, key: &str) -> bool {
        definitions::position(key).is_some_and(|at| self.values[at].1)
    }

    pub(super) fn boolean(&self, key: &str) -> bool {
        match self.get(key) {
            Value::Boolean(value) => *value,
            other => unreachable!("{key} is no BOOLEAN: {other:?}"),
        }
    }

    /// Returns an integer that has a default.
    pub(super) fn long(&self, key: &str) -> i64 {
        self.optional_long(key).unwrap_or_else(|| unreachable!("{key} may have no value"))
    }

    /// Returns a 32-bit integer that has a default.
    pub(super) fn int(&self, key: &str) -> i32 {
        i32::try_from(self.long(key)).unwrap_or_else(|_| unreachable!("{key} is no INT"))
    }

    pub(super) fn optional_long(&self, key: &str) -> Option<i64> {
        match self.get(key) {
            Value::Number(value) => Some(*value),
            Value::Null => None,
            other => unreachable!("{key} is no number: {other:?}"),
        }
    }

    pub(super) fn double(&self, key: &str) -> f64 {
        match self.get(key) {
            Value::Double(value) => *value,
            other => unreachable!("{key} is no DOUBLE: {other:?}"),
        }
    }

    pub(super) fn text(&self, key: &str) -> Option<&str> {
        match self.get(key) {
            Value::Text(value) => Some(value),
            Value::Null => None,
            other => unreachable!("{key} is no text: {other:?}"),
        }
    }

    /// Returns the entries of a list, or none if the key has no value.
    pub(super) fn list(&self, key: &str) -> &[String] {
        match self.get(key) {
            Value::List(entries) => entries,
            Value::Null => &[],
            other => unreachable!("{key} is no LIST: {other:?}"),
        }
    }

    /// Returns the value in the form of `DescribeConfigs`. Returns `None` for unknown keys and for
    /// keys without a value.
    pub(super) fn show(&self, key: &str) -> Option<String> {
        self.values[definitions::position(key)?].0.show()
    }
}

fn missing(key: &'static str) -> ConfigError {
    let way_out = match key {
        "process.roles" => {
            "Set process.roles=broker,controller for a node that is both, or one of the two."
        }
        "node.id" => "Set node.id to a number of 0 or more that no other node of the cluster has.",
        _ => {
            "Set controller.listener.names to the name of the listener of the controllers, for example \
             controller.listener.names=CONTROLLER with listeners=CONTROLLER://:9093."
        }
    };
    let rule = format!("Missing required configuration \"{key}\" which has no default value.");
    config_error(key, None, rule, way_out)
}

fn parse(
    definition: &Definition,
    text: &str,
    warnings: &mut Vec<String>,
) -> Result<Value, ConfigError> {
    let name = definition.name;
    let trimmed = trim(text);
    let invalid = |why: &str| {
        let shown = if definition.is_sensitive() { "[hidden]" } else { text };
        let rule = format!("Invalid value {shown} for configuration {name}: {why}");
        config_error(name, Some(text), rule, way_out(definition))
    };
    let no_number = || invalid(&format!("Not a number of type {}", definition.kind.name()));
    let value = match definition.kind {
        Kind::Boolean if trimmed.eq_ignore_ascii_case("true") => Value::Boolean(true),
        Kind::Boolean if trimmed.eq_ignore_ascii_case("false") => Value::Boolean(false),
        Kind::Boolean => return Err(invalid("Expected value to be either true or false")),
        Kind::Short => {
            trimmed.parse::<i16>().map(|n| Value::Number(n.into())).map_err(|_| no_number())?
        }
        Kind::Int => {
            trimmed.parse::<i32>().map(|n| Value::Number(n.into())).map_err(|_| no_number())?
        }
        Kind::Long => trimmed.parse().map(Value::Number).map_err(|_| no_number())?,
        Kind::Double => parse_double(trimmed).map(Value::Double).ok_or_else(no_number)?,
        Kind::String | Kind::Class | Kind::Password => Value::Text(trimmed.to_owned()),
        Kind::List => Value::List(list(definition, trimmed, warnings)?),
    };
    check(definition.rule, &value).map_err(|why| {
        let shown = value.show().unwrap_or_default();
        let rule = format!("Invalid value {shown} for configuration {name}: {why}");
        config_error(name, Some(text), rule, way_out(definition))
    })?;
    if definition.rule == Rule::Voters {
        voters::parse_voters(text)?;
    } else if definition.rule == Rule::BootstrapServers {
        voters::parse_bootstrap_servers(text)?;
    }
    Ok(value)
}

/// Checks whether the text is a valid value of a key.
pub(super) fn check_text(definition: &Definition, text: &str) -> Result<(), ConfigError> {
    parse(definition, text, &mut Vec::new()).map(drop)
}

/// Parses the integer value of `key`, which is an alias of the key `definition` and has the same
/// rule.
pub(super) fn int_of(key: &str, definition: &str, text: &str) -> Result<i32, ConfigError> {
    let found = definitions::find(definition).unwrap_or_else(|| panic!("no key {definition}"));
    match parse(found, text, &mut Vec::new()) {
        Ok(Value::Number(value)) => {
            Ok(i32::try_from(value).unwrap_or_else(|_| unreachable!("{definition} is no INT")))
        }
        Ok(other) => unreachable!("{definition} is no number: {other:?}"),
        Err(error) => Err(renamed(error, definition, key)),
    }
}

/// Returns an error about `definition` as one about `key`, which is an alias of it.
fn renamed(error: ConfigError, definition: &str, key: &str) -> ConfigError {
    ConfigError { key: key.to_owned(), way_out: error.way_out.replace(definition, key), ..error }
}

/// Parses a number like Java's `Double.parseDouble`, except for hexadecimal ones: a suffix `d` or
/// `f` is valid, `inf` is not.
fn parse_double(text: &str) -> Option<f64> {
    match text.trim_start_matches(['+', '-']) {
        "NaN" => return Some(f64::NAN),
        "Infinity" => return text.parse().ok(),
        _ => {}
    }
    let digits = text.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(text);
    let plain = digits.bytes().all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte));
    digits.parse().ok().filter(|_| plain)
}

/// Trims spaces and control characters, like Java's `trim`.
pub(super) fn trim(text: &str) -> &str {
    text.trim_matches(|c| c <= ' ')
}

/// Splits a list at its commas. An empty text has no entries.
pub(super) fn entries(text: &str) -> Vec<&str> {
    let text = trim(text);
    if text.is_empty() { Vec::new() } else { text.split(',').map(trim).collect() }
}

fn list(
    definition: &Definition,
    text: &str,
    warnings: &mut Vec<String>,
) -> Result<Vec<String>, ConfigError> {
    let name = definition.name;
    let all: Vec<String> = entries(text).into_iter().map(str::to_owned).collect();
    let (options, may_be_empty) = match definition.rule {
        Rule::ListOf(options) => (options, false),
        Rule::ListOrEmpty(options) => (options, true),
        _ => return Ok(all),
    };
    let mut once: Vec<String> = Vec::with_capacity(all.len());
    for entry in &all {
        if !once.contains(entry) {
            once.push(entry.clone());
        }
    }
    if once.len() < all.len() {
        warnings.push(format!(
            "Configuration key \"{name}\" contains duplicate values. Duplicates are ignored. The original value is: {text}, the updated value is: {}",
            once.join(",")
        ));
    }
    let refuse = |rule: String| Err(config_error(name, Some(text), rule, way_out(definition)));
    if once.is_empty() && !may_be_empty {
        let valid = match options {
            [] => "any non-empty value".to_owned(),
            options => format!("[{}]", options.join(", ")),
        };
        return refuse(format!(
            "Configuration '{name}' must not be empty. Valid values include: {valid}"
        ));
    }
    if once.iter().any(String::is_empty) {
        return refuse(format!("Configuration '{name}' values must not be empty."));
    }
    if let Some(wrong) =
        once.iter().find(|entry| !options.is_empty() && !options.contains(&entry.as_str()))
    {
        return refuse(format!(
            "Invalid value {wrong} for configuration {name}: String must be one of: {}",
            options.join(", ")
        ));
    }
    Ok(once)
}

fn check(rule: Rule, value: &Value) -> Result<(), String> {
    match (rule, value) {
        (Rule::Threads, Value::Number(n)) if *n < 1 => Err("Value must be at least 1".to_owned()),
        (Rule::AtLeast(low) | Rule::Between(low, _), Value::Number(n)) if *n < low => {
            Err(format!("Value must be at least {low}"))
        }
        (Rule::Between(_, high), Value::Number(n)) if *n > high => {
            Err(format!("Value must be no more than {high}"))
        }
        (Rule::Fraction(_), Value::Double(n)) if *n < 0.0 => {
            Err("Value must be at least 0".to_owned())
        }
        // NaN is valid in Kafka, too, because all comparisons with it are false.
        (Rule::Fraction(high), Value::Double(n)) if *n > high => {
            Err(format!("Value must be no more than {high}"))
        }
        (Rule::GzipLevel, Value::Number(n)) if !matches!(n, -1 | 1..=9) => {
            Err("Value must be between 1 and 9 or equal to -1".to_owned())
        }
        (Rule::NonEmpty, Value::Text(text)) if text.is_empty() => {
            Err("String must be non-empty".to_owned())
        }
        (Rule::OneOf(options), Value::Text(text)) if !options.contains(&text.as_str()) => {
            Err(format!("String must be one of: {}", options.join(", ")))
        }
        (Rule::OneOfIgnoringCase(options), Value::Text(text))
            if !options.iter().any(|option| option.eq_ignore_ascii_case(text)) =>
        {
            Err(format!("String must be one of (case insensitive): {}", options.join(", ")))
        }
        _ => Ok(()),
    }
}

/// Describes the valid values and the default.
fn way_out(definition: &Definition) -> String {
    let (name, valid) = (definition.name, definition.valid_values());
    match definition.default {
        Default::Required => format!("Set {name} to {valid}."),
        Default::Null => format!("Set {name} to {valid}, or remove it."),
        Default::Value(default) => {
            format!("Set {name} to {valid}, or remove it: the default is '{default}'.")
        }
    }
}

/// Formats a number like Java's `Double.toString`, which `DescribeConfigs` uses.
fn java_double(value: f64) -> String {
    let size = value.abs();
    if size == 0.0 || (1e-3..1e7).contains(&size) || !value.is_finite() {
        return match value {
            f64::INFINITY => "Infinity".to_owned(),
            f64::NEG_INFINITY => "-Infinity".to_owned(),
            value => format!("{value:?}"),
        };
    }
    let text = format!("{value:E}");
    match text.split_once('E') {
        Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
        _ => text,
    }
}
