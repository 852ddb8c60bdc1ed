//! The message `MetricsData` of OpenTelemetry. The numbers of the fields are those of its
//! `metrics.proto` and `common.proto`. Unknown fields are skipped.

use std::borrow::Cow;

use super::protobuf::{Malformed, Value, each_field, each_message};

/// `AGGREGATION_TEMPORALITY_DELTA`.
const DELTA: u64 = 1;
/// `DATA_POINT_FLAGS_NO_RECORDED_VALUE_MASK`.
const NO_RECORDED_VALUE: u64 = 1;

/// The meaning of a metric's values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Kind {
    /// Whether it is a sum that only grows.
    pub(super) is_counter: bool,
    /// Whether a value is the change since the previous push.
    pub(super) is_delta: bool,
}

/// A metric of a push.
#[derive(Default)]
pub(super) struct Metric<'a> {
    pub(super) name: &'a str,
    /// `None` for histograms and summaries.
    pub(super) kind: Option<Kind>,
    /// The message with its data points.
    data: &'a [u8],
}

/// A data point of a metric.
#[derive(Clone, Copy)]
pub(super) struct Point<'a>(&'a [u8]);

/// Calls `each` with every metric of a push.
pub(super) fn each_metric<'a>(
    metrics_data: &'a [u8],
    mut each: impl FnMut(Metric<'a>) -> Result<(), Malformed>,
) -> Result<(), Malformed> {
    each_message(metrics_data, 1, |resource_metrics| {
        each_message(resource_metrics, 2, |scope_metrics| {
            each_message(scope_metrics, 2, |metric| each(Metric::read(metric)?))
        })
    })
}

impl<'a> Metric<'a> {
    fn read(message: &'a [u8]) -> Result<Self, Malformed> {
        let mut metric = Self::default();
        each_field(message, |number, value| {
            let Value::Bytes(bytes) = value else { return Ok(()) };
            match number {
                1 => metric.name = text(bytes)?,
                // A gauge, a sum, and the types that have no single value.
                5 => (metric.kind, metric.data) = (Some(Kind::default()), bytes),
                7 => (metric.kind, metric.data) = (Some(kind_of_sum(bytes)?), bytes),
                9..=11 => (metric.kind, metric.data) = (None, bytes),
                _ => {}
            }
            Ok(())
        })?;
        Ok(metric)
    }

    /// Calls `each` with every data point.
    pub(super) fn each_point(
        &self,
        mut each: impl FnMut(Point<'a>) -> Result<(), Malformed>,
    ) -> Result<(), Malformed> {
        each_message(self.data, 1, |point| each(Point(point)))
    }
}

impl<'a> Point<'a> {
    /// Returns the value of a gauge or a sum, if it has one.
    #[expect(clippy::cast_precision_loss, reason = "Prometheus has only floating-point numbers")]
    pub(super) fn value(self) -> Result<Option<f64>, Malformed> {
        let (mut found, mut flags) = (None, 0);
        each_field(self.0, |number, value| {
            match (number, value) {
                (4, Value::Fixed64(bits)) => found = Some(f64::from_bits(bits)),
                (6, Value::Fixed64(bits)) => found = Some(bits as i64 as f64),
                (8, Value::Varint(bits)) => flags = bits,
                _ => {}
            }
            Ok(())
        })?;
        Ok(found.filter(|_| flags & NO_RECORDED_VALUE == 0))
    }

    /// Calls `each` with the key and the value of every attribute. Lists and bytes are empty.
    pub(super) fn each_attribute(self, mut each: impl FnMut(&str, &str)) -> Result<(), Malformed> {
        each_message(self.0, 7, |attribute: &'a [u8]| {
            let (mut key, mut found) = ("", Cow::Borrowed(""));
            each_field(attribute, |number, value| {
                match (number, value) {
                    (1, Value::Bytes(bytes)) => key = text(bytes)?,
                    (2, Value::Bytes(bytes)) => found = any_value(bytes)?,
                    _ => {}
                }
                Ok(())
            })?;
            each(key, &found);
            Ok(())
        })
    }
}

fn kind_of_sum(sum: &[u8]) -> Result<Kind, Malformed> {
    let mut kind = Kind::default();
    each_field(sum, |number, value| {
        match (number, value) {
            (2, Value::Varint(temporality)) => kind.is_delta = temporality == DELTA,
            (3, Value::Varint(is_monotonic)) => kind.is_counter = is_monotonic != 0,
            _ => {}
        }
        Ok(())
    })?;
    Ok(kind)
}

fn any_value(message: &[u8]) -> Result<Cow<'_, str>, Malformed> {
    let mut found = Cow::Borrowed("");
    each_field(message, |number, value| {
        match (number, value) {
            (1, Value::Bytes(bytes)) => found = text(bytes)?.into(),
            (2, Value::Varint(flag)) => found = (flag != 0).to_string().into(),
            (3, Value::Varint(bits)) => found = (bits as i64).to_string().into(),
            (4, Value::Fixed64(bits)) => found = format!("{:?}", f64::from_bits(bits)).into(),
            _ => {}
        }
        Ok(())
    })?;
    Ok(found)
}

fn text(bytes: &[u8]) -> Result<&str, Malformed> {
    str::from_utf8(bytes).map_err(|_| Malformed)
}
