//! Reuses the buffers of uploads. They are filled on changing threads, and glibc would keep freed
//! ones in the arena of each.

use std::sync::{Arc, Mutex};

use kraftig_host::sync::lock;

/// Each of the two uploads sends one part while it reads the next.
const MAX_UNUSED: usize = 4;

/// The unused buffers.
#[derive(Clone, Default)]
pub(super) struct Buffers(Arc<Mutex<Vec<Vec<u8>>>>);

impl Buffers {
    /// Returns an unused buffer, with its former content, or a new one.
    pub(super) fn take(&self) -> Buffer {
        Buffer { bytes: lock(&self.0).pop().unwrap_or_default(), origin: self.clone() }
    }
}

/// A buffer that becomes unused when it is dropped.
pub(super) struct Buffer {
    pub(super) bytes: Vec<u8>,
    origin: Buffers,
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        let mut unused = lock(&self.origin.0);
        if unused.len() < MAX_UNUSED {
            unused.push(std::mem::take(&mut self.bytes));
        }
    }
}
