//! S3 as a [store](kraftig_tiering::Store) of tiered segments.
//!
//! Only the binary depends on this crate, so the checker and the simulation do not compile
//! `object_store`.
