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

/// Maximum number of bytes that are read from a file before they are sent.
pub(super) const CHUNK_BYTES: usize = 100 << 10;

/// The recipient of a response over TLS.
pub(super) struct EncryptedPeer<'a, W> {
    pub(super) stream: &'a mut W,
    pub(super) slot: &'a ConnectionSlot,
    pub(super) transfer: Transfer<'a>,
}

impl<W: AsyncWrite + Unpin> EncryptedPeer<'_, W> {
    /// Sends `frame` with the records of `slices` inserted at their positions.
    pub(super) async fn send(
        &mut self,
        mut frame: BytesMut,
        slices: Vec<(usize, ReadSlice)>,
        limit: impl Fn(&Path) -> Option<Arc<Semaphore>>,
    ) -> Result<(), SendError> {
        // Parts of the frame and records share chunks, because each write costs a system call and a
        // TLS record.
        let in_files: usize = slices.iter().map(|(_, slice)| slice.len()).sum();
        let mut chunk = Vec::with_capacity(if in_files == 0 {
            0
        } else {
            CHUNK_BYTES.min(frame.len() + in_files)
        });
        let mut sent = 0;
        for (place, slice) in slices {
            let part = frame.split_to(place - sent);
            sent = place;
            if chunk.len() + part.len() > CHUNK_BYTES {
                self.write(&chunk).await?;
                chunk.clear();
            }
            if part.len() > CHUNK_BYTES {
                self.write(&part).await?;
            } else {
                chunk.extend_from_slice(&part);
            }
            let limit = limit(slice.path());
            let mut done = 0;
            while done < slice.len() {
                if chunk.len() == CHUNK_BYTES {
                    self.write(&chunk).await?;
                    chunk.clear();
                }
                let from = chunk.len();
                let count = (CHUNK_BYTES - from).min(slice.len() - done);
                chunk.resize(from + count, 0);
                let read = async { slice.read_into(done, &mut chunk[from..]) };
                on_disk(limit.as_ref(), read).await.map_err(SendError::File)?;
                done += count;
            }
        }
        self.write(&chunk).await?;
        self.write(&frame).await?;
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
