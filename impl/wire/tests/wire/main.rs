//! Tests the codec with bytes from Kafka, with other libraries, and with invalid bytes.

mod allocations;
mod batches;
mod dispatch;
mod errors;
mod frames;
mod golden;
mod golden_files;
mod interop;
mod malformed;
mod mutations;
