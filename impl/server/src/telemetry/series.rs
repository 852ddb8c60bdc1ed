//! Converts the data points of a push to series of Prometheus, and adds them to the earlier ones.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt::Write as _;

use kraftig_spec::telemetry::{Client, Selection};

use super::otlp::{self, Kind, Point};
use super::protobuf::Malformed;

/// Maximum number of series of one client instance.
pub(super) const MAX_SERIES: usize = 5_000;
/// Maximum size of the name and the labels of a series, without the labels of its client.
const MAX_SERIES_BYTES: usize = 1024;
/// The memory of a series apart from its texts, as an estimate.
const SERIES_OVERHEAD_BYTES: usize = 160;
/// Longer client ids are shortened. The instance id keeps their series distinct.
const MAX_CLIENT_ID_BYTES: usize = 256;

/// No metric of the node itself starts with this.
const PREFIX: &str = "kafka_client_";
/// The prefix of the standard metrics, which is omitted.
const STANDARD_PREFIX: &str = "org.apache.kafka.";
/// The labels that the broker sets.
const CLIENT_LABELS: [&str; 2] = ["client_id", "client_instance_id"];

/// The identity of a series within its client instance.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    /// It ends with `_total` exactly if the series is a counter, so all clients agree on its type.
    pub(crate) name: Box<str>,
    /// The labels as on the page, sorted, each after a comma.
    pub(crate) labels: Box<str>,
}

impl Key {
    fn bytes(&self) -> usize {
        self.name.len() + self.labels.len() + SERIES_OVERHEAD_BYTES
    }
}

#[derive(Clone, Copy, Debug)]
struct Sample {
    value: f64,
    is_delta: bool,
}

/// The numbers of data points that are not shown, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DroppedPoints {
    pub(crate) unselected: u64,
    /// Histograms and summaries.
    pub(crate) unsupported: u64,
    pub(crate) invalid: u64,
    pub(crate) limit: u64,
}

/// The selected data points of a push.
#[derive(Debug, Default)]
pub(super) struct Received {
    samples: BTreeMap<Key, Sample>,
    dropped: DroppedPoints,
}

impl Received {
    pub(super) fn read(metrics: &[u8], selection: &Selection) -> Result<Self, Malformed> {
        let mut received = Self::default();
        otlp::each_metric(metrics, |metric| {
            let is_selected = selection.contains(metric.name);
            metric.each_point(|point| {
                let is_full = received.samples.len() >= MAX_SERIES;
                let dropped = &mut received.dropped;
                match metric.kind {
                    _ if !is_selected => dropped.unselected += 1,
                    None => dropped.unsupported += 1,
                    _ if is_full || metric.name.len() > MAX_SERIES_BYTES => dropped.limit += 1,
                    Some(kind) => received.add(metric.name, kind, point)?,
                }
                Ok(())
            })
        })?;
        Ok(received)
    }

    fn add(&mut self, name: &str, kind: Kind, point: Point<'_>) -> Result<(), Malformed> {
        // One such value would spoil a sum for good. Gauges of Java clients are often NaN.
        let is_valid = |value: &f64| {
            (value.is_finite() || kind == Kind::default()) && (*value >= 0.0 || !kind.is_counter)
        };
        let Some(value) = point.value()?.filter(is_valid) else {
            self.dropped.invalid += 1;
            return Ok(());
        };
        let name = metric_name(name, kind);
        let Some(labels) = labels(point, MAX_SERIES_BYTES.saturating_sub(name.len()))? else {
            self.dropped.limit += 1;
            return Ok(());
        };
        match self.samples.entry(Key { name: name.into(), labels: labels.into() }) {
            Entry::Vacant(entry) => {
                entry.insert(Sample { value, is_delta: kind.is_delta });
            }
            Entry::Occupied(_) => self.dropped.invalid += 1,
        }
        Ok(())
    }
}

/// The series of a client instance.
#[derive(Debug, Default)]
pub(super) struct Series {
    samples: BTreeMap<Key, Sample>,
    bytes: usize,
}

impl Series {
    /// Returns the series after a push, within `max_bytes`. Sums of deltas continue, and the push
    /// replaces all others. Series that are pushed again have priority over new ones, and these
    /// over sums that the push lacks.
    pub(super) fn after(
        &self,
        mut push: Received,
        max_bytes: usize,
        dropped: &mut DroppedPoints,
    ) -> Self {
        let (mut next, mut absent) = (Self::default(), Vec::new());
        for (key, old) in &self.samples {
            let sample = match push.samples.remove(key) {
                Some(new) if new.is_delta => Sample { value: old.value + new.value, ..new },
                Some(new) => new,
                None => {
                    absent.extend(old.is_delta.then_some((key, *old)));
                    continue;
                }
            };
            next.insert(key.clone(), sample);
        }
        for (key, sample) in push.samples {
            if next.has_capacity(&key, max_bytes) {
                next.insert(key, sample);
            } else {
                dropped.limit += 1;
            }
        }
        for (key, sample) in absent {
            if next.has_capacity(key, max_bytes) {
                next.insert(key.clone(), sample);
            }
        }
        dropped.unselected += push.dropped.unselected;
        dropped.unsupported += push.dropped.unsupported;
        dropped.invalid += push.dropped.invalid;
        dropped.limit += push.dropped.limit;
        next
    }

    /// Returns an estimate of their memory.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn values(&self) -> impl Iterator<Item = (&Key, f64)> {
        self.samples.iter().map(|(key, sample)| (key, sample.value))
    }

    fn has_capacity(&self, key: &Key, max_bytes: usize) -> bool {
        self.samples.len() < MAX_SERIES && self.bytes + key.bytes() <= max_bytes
    }

    fn insert(&mut self, key: Key, sample: Sample) {
        self.bytes += key.bytes();
        self.samples.insert(key, sample);
    }
}

/// Returns the labels that all series of a client have, as on the page.
pub(super) fn client_labels(client: &Client) -> String {
    let id = client.id.as_deref().unwrap_or_default();
    let id = escaped(&id[..id.floor_char_boundary(MAX_CLIENT_ID_BYTES)]);
    let [of_id, of_instance] = CLIENT_LABELS;
    format!("{of_id}=\"{id}\",{of_instance}=\"{}\"", client.instance_id)
}

fn metric_name(name: &str, kind: Kind) -> String {
    let name = [PREFIX, &sanitized(name.strip_prefix(STANDARD_PREFIX).unwrap_or(name))].concat();
    match (kind.is_counter, name.ends_with("_total")) {
        (true, false) => name + "_total",
        (false, true) => name + "_value",
        _ => name,
    }
}

/// Returns the attributes of a point as labels, or `None` if they exceed `max_bytes`. Of attributes
/// with the same label, the first applies.
fn labels(point: Point<'_>, max_bytes: usize) -> Result<Option<String>, Malformed> {
    let (mut labels, mut bytes) = (BTreeMap::new(), 0);
    point.each_attribute(|key, value| {
        bytes += key.len() + value.len();
        // For Prometheus, an empty label is the same as none.
        if bytes > max_bytes || value.is_empty() {
            return;
        }
        let mut label = sanitized(key);
        if !label.starts_with(|first: char| first.is_ascii_alphabetic()) {
            label.insert_str(0, "key_");
        }
        if !CLIENT_LABELS.contains(&label.as_str()) {
            labels.entry(label).or_insert_with(|| escaped(value));
        }
    })?;
    let mut text = String::new();
    for (label, value) in labels {
        // Writing to a String cannot fail.
        let _ = write!(text, ",{label}=\"{value}\"");
    }
    Ok((bytes <= max_bytes && text.len() < max_bytes).then_some(text))
}

fn sanitized(name: &str) -> String {
    name.replace(|character: char| !character.is_ascii_alphanumeric(), "_")
}

/// Escapes the value of a label. The format has no escapes for other control characters.
fn escaped(value: &str) -> String {
    let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    value.replace(char::is_control, "\u{fffd}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_that_are_not_pushed_give_way_to_new_series() {
        let key = |name: &str| Key { name: name.into(), labels: "".into() };
        let (mut series, mut dropped) = (Series::default(), DroppedPoints::default());
        for (name, expected) in [("a", "a"), ("b", "ab"), ("c", "ac")] {
            let samples = [(key(name), Sample { value: 1.0, is_delta: true })].into();
            let push = Received { samples, dropped: DroppedPoints::default() };
            series = series.after(push, 2 * key(name).bytes(), &mut dropped);
            assert_eq!(series.values().map(|(key, _)| &*key.name).collect::<String>(), expected);
        }
        assert_eq!(dropped, DroppedPoints::default());
    }
}
