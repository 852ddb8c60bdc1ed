//! The bounds for the keys that a group can set itself.

use super::values::Values;
use super::{ConfigError, config_error};

/// The default of a key that a group can set itself, and the range to which its value is limited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounded {
    /// `group.KIND.NAME`.
    pub default: i32,
    /// `group.KIND.min.NAME`.
    pub min: i32,
    /// `group.KIND.max.NAME`.
    pub max: i32,
}

impl Bounded {
    /// Reads the key `group.KIND.NAME` and its bounds.
    pub(super) fn new(values: &Values, key: &str) -> Self {
        let (kind, name) = key.trim_start_matches("group.").split_once('.').unwrap_or_default();
        let [default, min, max] = keys(kind, name).map(|key| values.int(&key));
        let default = if name == ASSIGNMENT_INTERVAL { default.min(max) } else { default };
        Self { default: default.max(min), min, max }
    }

    /// Returns the value for a group that sets `own`, or nothing. The range may have become
    /// narrower since the group's value was accepted.
    pub fn of_group(self, own: Option<i32>) -> i32 {
        own.map_or(self.default, |own| own.min(self.max).max(self.min))
    }
}

/// Returns the keys of a default, its minimum and its maximum.
fn keys(kind: &str, name: &str) -> [String; 3] {
    ["", "min.", "max."].map(|bound| format!("group.{kind}.{bound}{name}"))
}

/// Each `group.KIND.NAME` whose bounds Kafka 4.3 and 4.4 have added, and whether it has
/// `group.KIND.max.NAME` besides `group.KIND.min.NAME`.
const BOUNDED: [(&str, &str, bool); 6] = [
    ("consumer", "assignment.interval.ms", true),
    ("share", "assignment.interval.ms", true),
    ("share", "delivery.count.limit", true),
    ("share", "partition.max.record.locks", true),
    ("streams", "assignment.interval.ms", true),
    ("streams", "task.offset.interval.ms", false),
];
/// Kafka 4.2 allows more locks than the default of this key, so only a set value applies.
const MAX_LOCKS: &str = "group.share.max.partition.max.record.locks";
/// Its default moves into the bounds.
const ASSIGNMENT_INTERVAL: &str = "assignment.interval.ms";

pub(super) fn check(values: &Values) -> Result<(), ConfigError> {
    for (kind, name, has_max) in BOUNDED {
        let [key, min, max] = keys(kind, name);
        if name != ASSIGNMENT_INTERVAL || values.is_set(&key) {
            check_order(values, &min, &key)?;
        }
        if name == ASSIGNMENT_INTERVAL && !values.is_set(&key) {
            check_order(values, &min, &max)?;
        } else if has_max && (max != MAX_LOCKS || values.is_set(MAX_LOCKS)) {
            check_order(values, &key, &max)?;
        }
    }
    check_order(values, "group.streams.num.warmup.replicas", "group.streams.max.warmup.replicas")
}

/// Checks that the value of `low` is at most that of `high`. The error names a key that is set.
fn check_order(values: &Values, low: &str, high: &str) -> Result<(), ConfigError> {
    let (low_value, high_value) = (values.long(low), values.long(high));
    if low_value <= high_value {
        return Ok(());
    }
    let (key, rule) = if values.is_set(low) {
        (low, format!("{low} must be less than or equal to {high}"))
    } else {
        (high, format!("{high} must be greater than or equal to {low}"))
    };
    let way_out = format!("Set {low} to {high_value} or less, or {high} to {low_value} or more.");
    Err(config_error(key, values.show(key).as_deref(), rule, way_out))
}
