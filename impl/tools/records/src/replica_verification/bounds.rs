//! The offsets between which replicas are compared.

use std::ops::Range;

use super::report::{Finding, Kind};

/// The settings of a topic that remove records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cleanup {
    pub(super) is_compacted: bool,
    /// `retention.ms`, if it applies.
    retention_ms: Option<i64>,
    /// Whether `retention.bytes` applies.
    has_size_limit: bool,
}

impl Cleanup {
    pub(super) const KEYS: [&'static str; 3] =
        ["cleanup.policy", "retention.ms", "retention.bytes"];

    /// Parses the values of [`Self::KEYS`].
    pub(super) fn parse([policy, ms, bytes]: [&str; 3]) -> Self {
        let limit = |text: &str| {
            text.parse::<i64>().ok().filter(|it| *it >= 0 && policy.contains("delete"))
        };
        Self {
            is_compacted: policy.contains("compact"),
            retention_ms: limit(ms),
            has_size_limit: limit(bytes).is_some(),
        }
    }

    /// Returns whether retention may have removed a record of this age. Each replica applies it on
    /// its own, so their log start offsets differ.
    pub(super) fn may_expire(self, age_ms: i64) -> bool {
        // The other half is a margin for the broker's clock.
        self.has_size_limit || self.retention_ms.is_some_and(|ms| ms == 0 || age_ms >= ms / 2)
    }
}

/// The offsets of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Offsets {
    pub(super) start: i64,
    pub(super) last_stable: i64,
    pub(super) high_watermark: i64,
}

impl Offsets {
    /// Returns the higher one of each offset.
    ///
    /// All replicas have to reach the highest ones before they are compared. A lower end would not
    /// do: beyond it, a replica may have removed a key together with its tombstone.
    pub(super) fn highest(self, other: Self) -> Self {
        Self {
            start: self.start.max(other.start),
            last_stable: self.last_stable.max(other.last_stable),
            high_watermark: self.high_watermark.max(other.high_watermark),
        }
    }

    /// Returns the offsets that a `read_committed` consumer can read.
    pub(super) fn stable(self) -> Range<i64> {
        self.start..self.last_stable.max(self.start)
    }

    /// Returns why a replica with these offsets has not reached the `highest` ones of an earlier
    /// moment.
    pub(super) fn shortfall(self, highest: Self) -> Option<Shortfall> {
        if self.high_watermark < highest.high_watermark {
            return Some(Shortfall::Lag(highest.high_watermark - self.high_watermark));
        }
        // It has all markers that have ended transactions on the others. A last stable offset is at
        // least the log start offset, so it proves nothing where both are equal.
        let is_held = self.last_stable < highest.last_stable && !highest.stable().is_empty();
        is_held.then_some(Shortfall::OpenTransaction(self.last_stable))
    }
}

/// Reports the replicas that start later than another one, for a partition without a leader.
pub(super) fn later_starts(all: &[(i32, Offsets)]) -> Vec<Finding> {
    let lowest = all.iter().map(|it| it.1.start).min().unwrap_or_default();
    let finding = |(id, offsets): &(i32, Offsets)| {
        let start = offsets.start;
        let why = format!("It starts at offset {start}, another at {lowest}, and none leads.");
        Finding::unread(*id, &why)
    };
    all.iter().filter(|it| it.1.start > lowest).map(finding).collect()
}

/// Why a replica does not serve the records that another one serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shortfall {
    /// Its high watermark is lower by this number of offsets.
    Lag(i64),
    /// It has an open transaction at this offset.
    OpenTransaction(i64),
}

impl Shortfall {
    pub(super) fn finding(self, id: i32) -> Finding {
        match self {
            Self::Lag(count) => {
                Finding::unread(id, &format!("It has not caught up, and has a lag of {count}."))
            }
            Self::OpenTransaction(offset) => {
                let text = format!(
                    "A transaction at offset {offset} is open on replica {id}, but not on all replicas."
                );
                Finding::new(Kind::OpenTransaction, vec![vec![id]], Some(offset), text)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offsets(start: i64, last_stable: i64, high_watermark: i64) -> Offsets {
        Offsets { start, last_stable, high_watermark }
    }

    #[test]
    fn only_retention_explains_a_later_start() {
        for (values, age_ms, expected) in [
            (["delete", "1000", "-1"], 2000, true),
            (["delete", "1000", "-1"], 900, true),
            (["delete", "1000", "-1"], 100, false),
            (["delete", "0", "-1"], -5, true),
            (["delete", "-1", "-1"], i64::MAX, false),
            (["compact,delete", "-1", "4096"], 0, true),
            (["compact", "1000", "4096"], 2000, false),
        ] {
            assert_eq!(Cleanup::parse(values).may_expire(age_ms), expected, "{values:?} {age_ms}");
        }
    }

    #[test]
    fn without_a_leader_a_later_start_is_reported() {
        let all = [(1, offsets(5, 9, 9)), (2, offsets(3, 9, 9)), (3, offsets(3, 9, 9))];
        let findings = later_starts(&all);
        assert_eq!((findings.len(), findings[0].kind), (1, Kind::Unread));
        assert_eq!(findings[0].sides, [[1]]);
        assert!(later_starts(&all[1..]).is_empty());
    }

    #[test]
    fn a_replica_lags_or_has_missed_a_marker() {
        let highest = offsets(0, 10, 12).highest(offsets(3, 8, 8));
        assert_eq!(highest.stable(), 3..10);
        assert_eq!(offsets(0, 10, 12).shortfall(highest), None);
        assert_eq!(offsets(0, 20, 20).shortfall(highest), None);
        assert_eq!(offsets(0, 4, 11).shortfall(highest), Some(Shortfall::Lag(1)));
        assert_eq!(offsets(0, 4, 12).shortfall(highest), Some(Shortfall::OpenTransaction(4)));
    }

    #[test]
    fn a_transaction_below_a_log_start_is_open_on_both_replicas() {
        assert_eq!(offsets(0, 5, 20).shortfall(offsets(10, 10, 20)), None);
    }
}
