//! Hash tables. In a simulated process, their order depends only on the seed.
//!
//! Create them with `default()`: `new()` exists only for the hasher of `std`.

#[cfg(not(feature = "simulated"))]
pub use std::hash::RandomState;

#[cfg(feature = "simulated")]
pub use crate::simulated::hash::RandomState;

/// The hash map of `std`, with this module's [`RandomState`].
pub type HashMap<K, V> = std::collections::HashMap<K, V, RandomState>;

/// The hash set of `std`, with this module's [`RandomState`].
pub type HashSet<T> = std::collections::HashSet<T, RandomState>;
