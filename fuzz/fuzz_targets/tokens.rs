//! Fuzzes OAuth tokens and the keys that verify them.
//!
//! `cargo +nightly fuzz run tokens`.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| kraftig_security::fuzz::token(data));
