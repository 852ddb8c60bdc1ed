//! What all commands of `kraftig` share: their output, the log, and the flags of a client.

pub mod client;
pub mod dates;
pub mod environment;
pub mod filter;
pub mod input;
pub mod java;
pub mod logging;
pub mod output;
pub mod partition_offsets;
pub mod running;
pub mod time;
