//! Traces the messages that this broker sends and receives. The handlers convert the same messages
//! with their own code, so trace replay detects their mistakes.

mod client;
mod share;
mod transaction;

pub(crate) use client::{
    deletion_request, deletion_response, empty_batches, fetch_received, fetch_request,
    fetch_response, fetch_sent, isr_received, isr_requested, listed_offsets, offsets_received,
    produce_request, produce_response, reported_starts, write_markers,
};
pub(crate) use share::share_state_exchanged;
pub(crate) use transaction::{
    batches_received, deleted_partitions, local_markers, local_partitions, markers_acknowledged,
    markers_received, markers_sent, partition_errors, partitions_confirmed, partitions_received,
    partitions_responded, verification_unsupported,
};
