//! Hashing with keys that a simulated process draws from its seed.

use std::hash::{BuildHasher, DefaultHasher, Hasher};

use super::Process;

/// Builds hashers with a random key, like [`std::hash::RandomState`].
#[derive(Clone, Debug)]
pub struct RandomState {
    key: u64,
}

impl Default for RandomState {
    fn default() -> Self {
        let key = match Process::current() {
            Some(process) => process.random(|random| random.u64(..)),
            None => std::hash::RandomState::new().hash_one(()),
        };
        Self { key }
    }
}

impl BuildHasher for RandomState {
    type Hasher = DefaultHasher;

    #[inline]
    fn build_hasher(&self) -> DefaultHasher {
        let mut hasher = DefaultHasher::new();
        hasher.write_u64(self.key);
        hasher
    }
}
