//! Kafka's security settings (`ssl.*` and `sasl.*`) for servers and clients: key stores, TLS
//! configurations, login modules and OAuth tokens.
//!
//! The protocols themselves are in `kraftig_spec::sasl` and in rustls.

#![forbid(unsafe_code)]

mod certificate;
pub mod classes;
mod client;
mod crypto;
mod der;
#[cfg(any(test, fuzzing))]
pub mod fuzz;
pub mod jaas;
mod java;
mod name;
pub mod oauth;
mod pattern;
mod principal;
mod settings;
mod stores;
pub mod tls;

pub use client::ClientSecurity;
pub use java::JavaOptions;
pub use pattern::{JavaPattern, TooManySteps};
pub use principal::{MappingRules, NoMatchingRule};
pub use settings::{SettingError, Settings};
