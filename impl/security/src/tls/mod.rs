//! TLS for servers and clients, by Kafka's `ssl.*` keys.

mod accept;
mod client;
mod errors;
mod keys;
mod protocols;
mod rehearsal;
mod schemes;
mod secp521r1;
mod server;
mod trust;
mod verifiers;

pub use client::Client;
pub use errors::explain;
pub use server::{Peer, Server};
