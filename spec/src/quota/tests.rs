#![allow(clippy::float_cmp, reason = "the expected results are exact")]

use std::sync::Arc;

use imbl::OrdMap;
use proptest::prelude::*;

use super::*;
use crate::controller::record::{QuotaEntity, QuotaValue};

const WINDOWS: Windows = Windows { count: 11, size_ms: 1000 };

/// An entity: user and client id, each absent, the default, or a name.
type Names = (Option<Option<&'static str>>, Option<Option<&'static str>>);

fn entity((user, client_id): Names) -> Arc<QuotaEntity> {
    let part = |kind: &str, name: Option<Option<&str>>| {
        name.map(|name| (kind.to_owned(), name.map(str::to_owned)))
    };
    Arc::new(part("user", user).into_iter().chain(part("client-id", client_id)).collect())
}

fn quotas(values: &[(Names, f64)]) -> ClientQuotas {
    let row = |(names, value): &(Names, f64)| {
        (entity(*names), OrdMap::unit(Arc::from(Quota::Produce.key()), QuotaValue(*value)))
    };
    values.iter().map(row).collect()
}

/// The cases of Kafka's `testQuotaConfigPrecedence`.
#[test]
fn the_most_specific_entity_applies() {
    let mut all = vec![
        ((Some(None), None), 1000.0),
        ((None, Some(None)), 2000.0),
        ((Some(None), Some(None)), 3000.0),
        ((Some(Some("a")), None), 4000.0),
        ((Some(Some("a")), Some(Some("1"))), 5000.0),
        ((Some(Some("b")), None), 6000.0),
        ((Some(Some("b")), Some(Some("1"))), 7000.0),
        ((Some(Some("b")), Some(None)), 8000.0),
        ((None, Some(Some("1"))), 9000.0),
    ];
    let limit = |all: &[_], user, client_id| {
        let limit = find(&quotas(all), Quota::Produce, user, client_id);
        limit.map(|limit| (limit.value, limit.scope))
    };
    let (both, user, client_id) = (Scope::UserAndClientId, Scope::User, Scope::ClientId);
    assert_eq!(limit(&all, "a", "1"), Some((5000.0, both)));
    assert_eq!(limit(&all, "a", "2"), Some((4000.0, user)));
    assert_eq!(limit(&all, "b", "1"), Some((7000.0, both)));
    assert_eq!(limit(&all, "b", "2"), Some((8000.0, both)));
    assert_eq!(limit(&all, "d", "1"), Some((3000.0, both)));
    all.remove(2);
    assert_eq!(limit(&all, "d", "1"), Some((1000.0, user)));
    all.remove(0);
    assert_eq!(limit(&all, "d", "1"), Some((9000.0, client_id)));
    assert_eq!(limit(&all, "d", "2"), Some((2000.0, client_id)));
    assert_eq!(limit(&all, "d", ""), Some((2000.0, client_id)));
    all.remove(0);
    assert_eq!(limit(&all, "d", "2"), None);
    assert_eq!(find(&quotas(&all), Quota::Fetch, "a", "1"), None);
}

fn meter(limit: f64) -> Meter {
    let mut meter = Meter::default();
    meter.set_limit(limit);
    meter
}

/// The numbers of Kafka's `testQuotaViolation`.
#[test]
fn a_spike_is_paid_for_by_a_pause() {
    let mut meter = meter(500.0);
    for second in 0..10 {
        assert_eq!(meter.produce(400.0, WINDOWS, second * 1000), 0);
    }
    // 6300 bytes in 10.5 seconds are 600 bytes per second.
    assert_eq!(meter.produce(2300.0, WINDOWS, 10_500), 2100);
    assert_eq!(meter.per_second(WINDOWS, 10_500), 600.0);
    for second in 0..10 {
        meter.record(400.0, WINDOWS, 12_600 + second * 1000);
    }
    assert_eq!(meter.produce(0.0, WINDOWS, 22_600), 0);
}

#[test]
fn a_consumer_receives_batches_of_any_size() {
    let mut meter = meter(100.0);
    assert_eq!(meter.remaining(WINDOWS, 0), 1000.0);
    assert_eq!(meter.consume(5000.0, WINDOWS, 0), Ok(()));
    assert_eq!(meter.remaining(WINDOWS, 0), 0.0);
    assert_eq!(meter.consume(1.0, WINDOWS, 0), Err(40_000));
    assert_eq!(meter.consume(1.0, WINDOWS, 39_000), Ok(()));
}

/// The numbers of Kafka's `testControllerMutationQuotaViolation`.
#[test]
fn overdrawn_tokens_refuse_changes_of_partitions() {
    let (windows, now_ms) = (Windows { count: 10, size_ms: 1000 }, 1_000_000);
    let mut meter = meter(10.0);
    assert_eq!(meter.tokens(windows, now_ms), 100.0);
    assert!(meter.try_change(110.0, windows, now_ms));
    assert!(!meter.try_change(110.0, windows, now_ms));
    assert_eq!(meter.overdrawn_ms(windows, now_ms), 1000);
    assert!(meter.try_change(110.0, windows, now_ms + 1000));
    meter.change(-110.0, windows, now_ms + 1000);
    assert_eq!(meter.overdrawn_ms(windows, now_ms + 1000), 0);
}

#[test]
fn a_changed_limit_causes_no_long_pause() {
    let mut meter = meter(1e9);
    assert_eq!(meter.produce(12e9, WINDOWS, 0), 2000);
    meter.set_limit(1000.0);
    assert_eq!(meter.produce(0.0, WINDOWS, 0), 2000);
    meter.set_limit(1e9);
    assert_eq!(meter.produce(0.0, WINDOWS, 0), 0);
}

proptest! {
    /// One connection sends requests of any size, each after the pause that the previous one
    /// caused.
    #[test]
    fn producers_keep_to_their_average(
        requests in proptest::collection::vec((0_u64..3000, 1_u32..40_000), 1..200),
    ) {
        let mut meter = meter(1000.0);
        let (mut now_ms, mut sent) = (0, 0.0);
        for (idle_ms, bytes) in requests {
            now_ms += idle_ms;
            // One byte per millisecond. Pauses are rounded.
            let allowed = (now_ms + WINDOWS.total_ms() + 1) as f64;
            prop_assert!(sent <= allowed, "{sent} of {allowed} bytes after {now_ms} ms");
            sent += f64::from(bytes);
            now_ms += meter.produce(f64::from(bytes), WINDOWS, now_ms);
        }
    }
}
