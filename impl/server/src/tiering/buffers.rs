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

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn a_part_is_reused_after_its_last_user() {
        let buffers = Buffers::default();
        let mut buffer = buffers.take();
        buffer.bytes.push(7);
        let held_by_store = Bytes::from_owner(buffer).slice(..);
        assert!(buffers.take().bytes.is_empty());
        drop(held_by_store);
        assert_eq!(buffers.take().bytes, [7]);
    }

    #[test]
    fn surplus_buffers_are_freed() {
        let buffers = Buffers::default();
        drop([(); 2 * MAX_UNUSED].map(|()| buffers.take()));
        assert_eq!(lock(&buffers.0).len(), MAX_UNUSED);
    }
}
