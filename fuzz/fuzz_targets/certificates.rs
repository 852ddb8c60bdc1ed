//! Fuzzes certificates and revocation lists.
//!
//! `cargo +nightly fuzz run certificates`.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| kraftig_security::fuzz::certificate(data));
