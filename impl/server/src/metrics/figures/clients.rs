//! The metrics that clients have pushed (KIP-714).

use std::io;

use kraftig_host::task::block_in_place;

use crate::broker::Broker;
use crate::metrics::page::Page;
use crate::telemetry::{Snapshot, Telemetry};

pub(super) async fn write(
    telemetry: &Telemetry,
    broker: &Broker,
    page: &mut Page<'_>,
) -> io::Result<()> {
    let snapshot = block_in_place(|| telemetry.snapshot(broker));
    let series = block_in_place(|| snapshot.series());
    totals(&snapshot, series.len(), page);
    let mut previous = "";
    for (key, client, value) in series {
        let (name, labels) = (&*key.name, &*key.labels);
        if name != previous {
            let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
            page.put(format_args!("# HELP {name} Pushed by clients\n# TYPE {name} {kind}\n"));
            previous = name;
        }
        page.put(format_args!("{name}{{{client}{labels}}} "));
        if value.is_infinite() {
            page.put(if value > 0.0 { "+Inf\n" } else { "-Inf\n" });
        } else {
            // This notation has an exponent for very large and very small numbers.
            page.put(format_args!("{value:?}\n"));
        }
        page.relieve().await?;
    }
    Ok(())
}

fn totals(snapshot: &Snapshot, series: usize, page: &mut Page<'_>) {
    page.metric("kafka_server_client_metrics_instance_count", "Clients with selected metrics")
        .sample(&[], snapshot.instance_count());
    page.metric("kafka_server_client_metrics_series_count", "Series of these clients")
        .sample(&[], series);
    page.metric("kafka_server_client_metrics_memory_bytes", "Memory of clients and their series")
        .sample(&[], snapshot.bytes);
    let pushes = snapshot.dropped_pushes;
    page.metric("kafka_server_client_metrics_dropped_pushes_total", "Pushes that were not read");
    for (reason, count) in [
        ("throttled", pushes.throttled),
        ("unknown_subscription", pushes.unknown_subscription),
        ("too_large", pushes.too_large),
        ("invalid", pushes.invalid),
        ("limit", pushes.limit),
    ] {
        page.sample(&[("reason", &reason)], count);
    }
    let points = snapshot.dropped_points;
    page.metric("kafka_server_client_metrics_dropped_points_total", "Values that are not shown");
    for (reason, count) in [
        ("unselected", points.unselected),
        ("unsupported", points.unsupported),
        ("invalid", points.invalid),
        ("limit", points.limit),
    ] {
        page.sample(&[("reason", &reason)], count);
    }
}
