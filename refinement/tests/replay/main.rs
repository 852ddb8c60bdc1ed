//! Tests that the replay accepts the traces of the server, and refuses changed ones.

mod decisions;
mod partitions;
mod quorum;
mod recorded;
mod simulation;

use serde_json::Value;

/// Returns the positions of all numbers in a line of a trace, as JSON pointers below `path`.
fn numbers(value: &Value, path: &str) -> Vec<String> {
    match value {
        Value::Number(_) => vec![path.to_owned()],
        Value::Array(items) => {
            let each = items.iter().enumerate();
            each.flat_map(|(index, item)| numbers(item, &format!("{path}/{index}"))).collect()
        }
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, field)| numbers(field, &format!("{path}/{name}")))
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns a trace in which the first `before` is replaced.
fn with(trace: &str, before: &str, after: &str) -> String {
    assert!(trace.contains(before), "{before} in {trace}");
    trace.replacen(before, after, 1)
}
