//! The quotas of 1000 users, and a producer that stays below its limit.

use std::hint::black_box;
use std::sync::Arc;

use criterion::Criterion;
use kraftig_spec::controller::record::{QuotaEntity, QuotaValue};
use kraftig_spec::quota::{ClientQuotas, Meter, Quota, Scope, Windows, find};

use crate::rows::Rows;

const BYTES_PER_SECOND: f64 = 50e6;
/// The defaults of `quota.window.num` and `quota.window.size.seconds`.
const WINDOWS: Windows = Windows { count: 11, size_ms: 1000 };

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "quota");
    let mut quotas = ClientQuotas::new();
    for user in 0..1000 {
        let entity = QuotaEntity::from([("user".to_owned(), Some(format!("service-{user}")))]);
        let limit = (Arc::<str>::from(Quota::Produce.key()), QuotaValue(BYTES_PER_SECOND));
        quotas.insert(Arc::new(entity), [limit].into_iter().collect());
    }
    rows.repeat(
        "find the limit of a user",
        || find(&quotas, Quota::Produce, black_box("service-500"), "producer-1"),
        |limit| matches!(limit, Some(limit) if limit.scope == Scope::User),
    );

    let mut meter = Meter::default();
    meter.set_limit(BYTES_PER_SECOND);
    let mut now_ms: u64 = 0;
    let mut produce = || {
        now_ms += 1;
        meter.produce(16_384.0, WINDOWS, now_ms)
    };
    for _ in 0..WINDOWS.total_ms() {
        produce();
    }
    rows.repeat("count a request: no pause", produce, |pause_ms| *pause_ms == 0);
}
