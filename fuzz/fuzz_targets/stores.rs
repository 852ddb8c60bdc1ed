//! Fuzzes key stores and trust stores.
//!
//! `cargo +nightly fuzz run stores`.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| kraftig_security::fuzz::store(data));
