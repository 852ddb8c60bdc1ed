//! Benchmarks for the steps of the cores, without I/O. The quorum has its own, in `quorum.rs`.
//!
//! Each module builds a state through the public events of its core. Each row asserts the result of
//! its step, because it could otherwise measure a rejected event.

use criterion::{criterion_group, criterion_main};

mod authorizer;
mod cluster;
mod connection;
mod controller;
mod coordinator;
mod fetch_session;
mod group;
mod lifecycle;
mod partition;
mod producer;
mod quota;
mod rows;
mod sasl;
mod sender;
mod share;
mod telemetry;
#[path = "../timing.rs"]
mod timing;
mod transaction;

criterion_group! {
    name = benches;
    config = timing::short();
    targets =
        lifecycle::broker,
        lifecycle::controller,
        controller::bench,
        partition::bench,
        producer::bench,
        group::classic::bench,
        group::consumer::bench,
        group::share::bench,
        group::streams::bench,
        share::partition,
        share::session,
        share::coordinator,
        transaction::bench,
        coordinator::bench,
        sender::bench,
        connection::bench,
        fetch_session::bench,
        sasl::bench,
        authorizer::bench,
        quota::bench,
        telemetry::bench,
}
criterion_main!(benches);
