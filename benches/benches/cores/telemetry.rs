//! A client that pushes its metrics once per interval.

use std::hint::black_box;

use criterion::Criterion;
use kraftig_spec::telemetry::{Client, Instance, Push, Selection, Subscription};
use kraftig_spec::types::Uuid;

use crate::rows::Rows;

const MAX_BYTES: usize = 1 << 20;

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "telemetry");
    let client = Client { instance_id: Uuid([7; 16]), ..Client::default() };
    let subscription = Subscription::new("org.apache.kafka.producer.", "30000", "");
    let selection = Selection::new(&[subscription], &client, &|_, _| true);
    let interval_ms = u64::from(selection.interval_ms());
    let push = Push {
        instance_id: client.instance_id,
        subscription_id: selection.id(),
        is_terminating: false,
        compression_type: 0,
        bytes: 4096,
    };
    let mut instance = Instance::new(selection, 0);

    let mut now_ms: u64 = 0;
    let next = || {
        now_ms += interval_ms;
        instance.push(black_box(&push), MAX_BYTES, now_ms)
    };
    rows.repeat("accept a push", next, Result::is_ok);
}
