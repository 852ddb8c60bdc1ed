//! The buffer into which records are decompressed.

use std::cell::Cell;
use std::io::{self, Read};

use bytes::Bytes;

/// Maximum size of the buffer that a thread keeps for its next batch.
pub(super) const MAX_SPARE_BYTES: usize = 512 << 10;
/// Size of the steps in which the buffer grows for a stream.
const STEP_BYTES: usize = 64 << 10;

thread_local! {
    static SPARE: Cell<Vec<u8>> = Cell::default();
}

/// Decompressed data, followed by initialized space. Decoders write into slices, and the spare
/// capacity of a `Vec` would have to be zeroed for each of them.
#[derive(Default)]
pub(super) struct Output {
    buffer: Vec<u8>,
    filled: usize,
}

impl Output {
    /// Runs `work` with an empty output that reuses this thread's buffer.
    pub(super) fn with_spare<T>(work: impl FnOnce(&mut Self) -> T) -> T {
        let mut output = Self { buffer: SPARE.take(), filled: 0 };
        let result = work(&mut output);
        if output.buffer.capacity() <= MAX_SPARE_BYTES {
            SPARE.set(output.buffer);
        }
        result
    }

    pub(super) fn data(&self) -> &[u8] {
        &self.buffer[..self.filled]
    }

    pub(super) fn into_bytes(mut self) -> Bytes {
        self.buffer.truncate(self.filled);
        self.buffer.into()
    }

    /// Lets `write` append up to `max_bytes`. Both return the number of appended bytes.
    pub(super) fn append<E>(
        &mut self,
        max_bytes: usize,
        write: impl FnOnce(&mut [u8]) -> Result<usize, E>,
    ) -> Result<usize, E> {
        let end = self.filled + max_bytes;
        if self.buffer.len() < end {
            self.buffer.resize(end, 0);
        }
        let written = write(&mut self.buffer[self.filled..end])?;
        self.filled += written;
        Ok(written)
    }

    /// Appends `stream` until it ends, or the data has more than `limit` bytes.
    pub(super) fn append_stream(&mut self, mut stream: impl Read, limit: usize) -> io::Result<()> {
        while let Some(allowed) = limit.checked_sub(self.filled) {
            let space = (self.buffer.len() - self.filled).max(STEP_BYTES);
            if self.append(space.min(allowed.saturating_add(1)), |to| stream.read(to))? == 0 {
                break;
            }
        }
        Ok(())
    }
}

impl From<Vec<u8>> for Output {
    fn from(data: Vec<u8>) -> Self {
        Self { filled: data.len(), buffer: data }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_keeps_only_a_small_buffer_and_no_data() {
        for (limit, is_kept) in [(200_000, true), (MAX_SPARE_BYTES, false)] {
            Output::with_spare(|output| {
                output.append_stream(io::repeat(1), limit).unwrap();
                assert_eq!(output.data().len(), limit + 1);
            });
            Output::with_spare(|output| {
                assert!(output.data().is_empty());
                assert_eq!(output.buffer.capacity() > 0, is_kept);
            });
        }
    }
}
