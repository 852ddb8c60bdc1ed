//! The order of the requests and responses of a client's connection.
//!
//! Kafka reads a request only after it has sent the previous response. Here, a Produce request may
//! start as soon as the previous one is *appended*, while its response still waits for followers or
//! for a flush. The appends to a partition, and all responses, keep the order of the requests.
//! Every other request starts after all earlier responses, so it sees what they acknowledge.
//!
//! The driver repeats these steps:
//!
//! 1. It starts as many of the received requests as [`Pipeline::startable`] allows, as one *group*.
//! 2. It appends the group to completion. For each request, it calls [`Pipeline::push`] if there is
//!    a response, or [`Pipeline::close`] if the request closes the connection.
//! 3. It sends the responses that [`Pipeline::pop_ready`] returns.
//! 4. It closes the connection if [`Pipeline::is_finished`].

pub mod properties;

#[cfg(feature = "mutants")]
pub mod mutant;

mod pipeline;

pub use pipeline::{Kind, MAX_REPEATABLE, Pipeline, ends_group, is_repeatable};
