//! Criterion's settings for all benchmarks.

use std::time::Duration;

use criterion::{Criterion, PlottingBackend};

/// Returns settings with short times, because there are many rows and Criterion's defaults take
/// 8 s for each. Flags such as `--measurement-time` override them.
pub(crate) fn short() -> Criterion {
    Criterion::default()
        .warm_up_time(Duration::from_millis(100))
        .measurement_time(Duration::from_millis(500))
        .sample_size(20)
        // The time for the plots of a row grows with this number.
        .nresamples(5000)
        .plotting_backend(PlottingBackend::Plotters)
}
