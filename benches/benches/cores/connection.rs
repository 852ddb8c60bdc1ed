//! A connection with up to five pending responses.

use std::hint::black_box;

use criterion::Criterion;
use kraftig_spec::connection::{Kind, Pipeline};

use crate::rows::Rows;

const MAX_PENDING: usize = 5;

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "connection");
    // A response is represented by whether it is ready.
    let mut pipeline = Pipeline::<bool>::new(MAX_PENDING);
    for _ in 1..MAX_PENDING {
        pipeline.push(true);
    }

    let exchange = || {
        let startable = pipeline.startable(black_box(Kind::Produce));
        pipeline.push(true);
        (startable, pipeline.pop_ready(|is_ready| *is_ready))
    };
    rows.repeat("start a request, and send the oldest response", exchange, |result| {
        *result == (1, Some(true))
    });
}
