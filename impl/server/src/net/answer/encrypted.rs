//! Sends a response over TLS. Records from files are read and encrypted in chunks.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::{Buf, BytesMut};
use kraftig_log::ReadSlice;
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Semaphore;

use super::{ConnectionSlot, SendError, Transfer};
use crate::threads::on_disk;

/// Maximum number of bytes that are read from a file before they are sent: four full TLS records,
/// which is as much as rustls accepts for one write to the socket.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

/// The recipient of a response over TLS.
pub(super) struct EncryptedPeer<'a, W> {
    pub(super) stream: &'a mut W,
    pub(super) slot: &'a ConnectionSlot,
    pub(super) transfer: Transfer<'a>,
}

/// Bytes that are encrypted together.
struct Chunk {
    buffer: Vec<u8>,
    /// The number of bytes in use.
    len: usize,
}

impl<W: AsyncWrite + Unpin> EncryptedPeer<'_, W> {
    /// Sends `frame` with the records of `slices` inserted at their positions.
    pub(super) async fn send(
        &mut self,
        frame: BytesMut,
        slices: Vec<(usize, ReadSlice)>,
        limit: impl Fn(&Path) -> Option<Arc<Semaphore>>,
    ) -> Result<(), SendError> {
        let in_files: usize = slices.iter().map(|(_, slice)| slice.len()).sum();
        if in_files == 0 {
            self.write(&frame).await?;
            return self.flush().await;
        }
        // Parts of the frame and records share chunks, because each write costs a system call and a
        // TLS record.
        let mut chunk = Chunk { buffer: vec![0; CHUNK_BYTES.min(frame.len() + in_files)], len: 0 };
        let mut sent = 0;
        for (place, slice) in slices {
            self.add(&mut chunk, &frame[sent..place]).await?;
            sent = place;
            let limit = limit(slice.path());
            let mut done = 0;
            while done < slice.len() {
                let space = self.next_space(&mut chunk, slice.len() - done).await?;
                let read = async { slice.read_into(done, space) };
                on_disk(limit.as_ref(), read).await.map_err(SendError::File)?;
                done += space.len();
            }
        }
        self.add(&mut chunk, &frame[sent..]).await?;
        self.write(&chunk.buffer[..chunk.len]).await?;
        self.flush().await
    }

    /// Adds bytes to the chunk, and sends it whenever it is full.
    async fn add(&mut self, chunk: &mut Chunk, mut bytes: &[u8]) -> Result<(), SendError> {
        while bytes.has_remaining() {
            let space = self.next_space(chunk, bytes.len()).await?;
            bytes.copy_to_slice(space);
        }
        Ok(())
    }

    /// Adds up to `wanted` bytes to the chunk, which the caller has to fill. Sends a full chunk
    /// first.
    async fn next_space<'c>(
        &mut self,
        chunk: &'c mut Chunk,
        wanted: usize,
    ) -> Result<&'c mut [u8], SendError> {
        if chunk.len == chunk.buffer.len() {
            self.write(&chunk.buffer).await?;
            chunk.len = 0;
        }
        let from = chunk.len;
        chunk.len = chunk.buffer.len().min(from + wanted);
        Ok(&mut chunk.buffer[from..chunk.len])
    }

    async fn flush(&mut self) -> Result<(), SendError> {
        // The end may still be buffered.
        self.slot.guard(self.stream.flush()).await?.map_err(|_: io::Error| SendError::Disconnected)
    }

    /// Fails if the peer makes no progress for too long. The total time is not limited.
    async fn write(&mut self, mut bytes: &[u8]) -> Result<(), SendError> {
        while bytes.has_remaining() {
            let written = self.slot.guard(self.stream.write(bytes)).await?;
            let written = written.map_err(|_| SendError::Disconnected)?;
            if written == 0 {
                return Err(SendError::Disconnected);
            }
            self.transfer.moved(written);
            bytes.advance(written);
        }
        Ok(())
    }
}
