//! The bounds for the defaults of groups that Kafka 4.3 and 4.4 have added.

use super::values::Values;
use super::{ConfigError, config_error};

/// Each `group.KIND.NAME`, and whether it has `group.KIND.max.NAME` besides `group.KIND.min.NAME`.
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
/// Its default is lower than in Kafka, and rises to the minimum.
const ASSIGNMENT_INTERVAL: &str = "group.consumer.assignment.interval.ms";

pub(super) fn check(values: &Values) -> Result<(), ConfigError> {
    for (kind, name, has_max) in BOUNDED {
        let [key, min, max] =
            ["", "min.", "max."].map(|bound| format!("group.{kind}.{bound}{name}"));
        if key != ASSIGNMENT_INTERVAL || values.is_set(&key) {
            check_order(values, &min, &key)?;
        }
        if has_max && (max != MAX_LOCKS || values.is_set(MAX_LOCKS)) {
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
