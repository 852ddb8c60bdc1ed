//! Splits a stream of bytes into frames.

use std::cell::Cell;
use std::io;
use std::pin::pin;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kraftig_connection::refused_request;
use tokio::io::{AsyncRead, AsyncReadExt};

use super::slot::{ConnectionSlot, GaveUp, SMALL};

/// Maximum size of the buffer that is allocated for a frame before its bytes arrive. Above, the
/// buffer grows with the received bytes.
const UNPROVEN_BYTES: usize = 128 << 10;

/// The reason why no frame can be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum FrameError {
    /// The size is negative or above the limit.
    #[error("{}", refused_request(*.size, *.limit))]
    Size {
        /// The size in the frame.
        size: i32,
        /// The maximum size.
        limit: usize,
    },
    /// The stream ended within a frame.
    #[error("the connection ended within a request")]
    Truncated,
    /// The connection was idle for too long, or was displaced.
    #[error(transparent)]
    GaveUp(#[from] GaveUp),
    /// The connection failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The beginning of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Head {
    /// The key of its API, or -1 if the frame is too short.
    pub(super) key: i16,
    /// Its length, without the size field.
    pub(super) length: usize,
}

/// Reads frames from a stream.
#[derive(Debug)]
pub(super) struct Frames {
    /// Received bytes of the next frames. At most [`SMALL`], unless the body of a larger frame is
    /// being read.
    buffer: BytesMut,
    limit: usize,
}

impl Frames {
    /// Creates a reader. `limit` is the maximum size of a frame: `socket.request.max.bytes`.
    pub(super) fn new(limit: usize) -> Self {
        Self { buffer: BytesMut::new(), limit }
    }

    /// Changes the maximum size of a frame.
    pub(super) fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    /// Waits for the next frame and returns its head, or `None` if the stream ends between frames.
    pub(super) async fn head(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        slot: &ConnectionSlot,
    ) -> Result<Option<Head>, FrameError> {
        loop {
            if let Some(size) = self.buffer.first_chunk() {
                let size = i32::from_be_bytes(*size);
                let length = usize::try_from(size)
                    .ok()
                    .filter(|length| *length <= self.limit)
                    .ok_or(FrameError::Size { size, limit: self.limit })?;
                let key = self.buffer[4..].first_chunk().map(|key| i16::from_be_bytes(*key));
                if length < 2 || key.is_some() {
                    let key = key.filter(|_| length >= 2).unwrap_or(-1);
                    return Ok(Some(Head { key, length }));
                }
            }
            if slot.guard(read_some(stream, &mut self.buffer)).await?? == 0 {
                return if self.buffer.is_empty() { Ok(None) } else { Err(FrameError::Truncated) };
            }
        }
    }

    /// Waits for further bytes, and returns their number, or 0 at the end of the stream.
    pub(super) async fn receive(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> io::Result<usize> {
        read_some(stream, &mut self.buffer).await
    }

    /// Returns whether no byte of the next frame has been received.
    pub(super) fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Returns the heads of the frames that have been received completely.
    pub(super) fn whole(&self) -> impl Iterator<Item = Head> {
        let mut rest = &self.buffer[..];
        std::iter::from_fn(move || {
            let (size, after) = rest.split_first_chunk()?;
            let length = usize::try_from(i32::from_be_bytes(*size)).ok()?;
            let (frame, after) = after.split_at_checked(length.min(self.limit))?;
            rest = after;
            // An invalid size is reported when the frame is read.
            let key = frame.first_chunk().filter(|_| frame.len() == length)?;
            Some(Head { key: i16::from_be_bytes(*key), length })
        })
    }

    /// Returns the next frame without its size field, if it has been received completely.
    pub(super) fn next_whole(&mut self) -> Option<Bytes> {
        let head = self.whole().next()?;
        Some(self.copy_next(4 + head.length))
    }

    fn copy_next(&mut self, frame: usize) -> Bytes {
        let bytes = Bytes::copy_from_slice(&self.buffer[4..frame]);
        self.buffer.advance(frame);
        if self.buffer.is_empty() {
            SPARE.set(std::mem::take(&mut self.buffer));
        }
        bytes
    }

    /// Returns the frame of this head without its size field. It shares no memory with later
    /// frames: this allows appending records without a copy, and a pending request retains no other
    /// data.
    pub(super) async fn body(
        &mut self,
        head: Head,
        stream: &mut (impl AsyncRead + Unpin),
        slot: &ConnectionSlot,
    ) -> Result<Bytes, FrameError> {
        let frame = 4 + head.length;
        if self.buffer.len() > frame || frame <= SMALL / 2 && self.buffer.len() == frame {
            return Ok(self.copy_next(frame));
        }
        if self.buffer.len() < frame {
            let mut whole = slot
                .pool()
                .buffers
                .take(frame)
                .unwrap_or_else(|| BytesMut::with_capacity(frame.min(UNPROVEN_BYTES)));
            whole.put(std::mem::take(&mut self.buffer));
            self.buffer = whole;
        }
        let mut transfer = slot.transfer(frame);
        while self.buffer.len() < frame {
            let missing = frame - self.buffer.len();
            if self.buffer.len() == self.buffer.capacity() {
                self.buffer.reserve(missing.min(self.buffer.len()));
            }
            let mut rest = (&mut self.buffer).limit(missing);
            match slot.guard(stream.read_buf(&mut rest)).await?? {
                0 => return Err(FrameError::Truncated),
                read => transfer.moved(read),
            }
        }
        Ok(std::mem::take(&mut self.buffer).freeze().slice(4..))
    }
}

thread_local! {
    /// A read buffer that the connections of a thread share.
    static SPARE: Cell<BytesMut> = Cell::default();
}

/// Reads the available bytes, up to [`SMALL`]. An idle connection needs no memory for its buffer.
async fn read_some(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
) -> io::Result<usize> {
    std::future::poll_fn(|context| {
        let mut more = SPARE.take();
        more.clear();
        if !more.try_reclaim(SMALL) {
            more = BytesMut::with_capacity(SMALL);
        }
        let read = pin!(stream.read_buf(&mut (&mut more).limit(SMALL))).poll(context);
        if read.is_pending() {
            SPARE.set(more);
        } else if buffer.is_empty() {
            *buffer = more;
        } else {
            buffer.put(more);
        }
        read
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::super::limits::tests::{admit, limits};
    use super::*;

    async fn slot(more: &[(&str, &str)]) -> ConnectionSlot {
        admit(&limits(8, 8 << 20, more), 1).await.expect("a slot")
    }

    async fn next(
        frames: &mut Frames,
        stream: &mut (impl AsyncRead + Unpin),
        slot: &ConnectionSlot,
    ) -> Result<Option<Bytes>, FrameError> {
        let Some(head) = frames.head(stream, slot).await? else { return Ok(None) };
        frames.body(head, stream, slot).await.map(Some)
    }

    fn frame(payload: &[u8]) -> Vec<u8> {
        let mut bytes = u32::try_from(payload.len()).unwrap().to_be_bytes().to_vec();
        bytes.extend_from_slice(payload);
        bytes
    }

    #[tokio::test]
    async fn frames_come_whole_and_in_order() {
        let large = vec![7; 3 * UNPROVEN_BYTES];
        let bytes = [frame(b"one"), frame(b""), frame(&large), frame(b"last")].concat();
        // Chunks that end at arbitrary positions.
        let mut stream = in_chunks(&bytes, 1000);
        let mut frames = Frames::new(4 * UNPROVEN_BYTES);
        let slot = slot(&[]).await;
        for expected in [&b"one"[..], b"", &large, b"last"] {
            let frame = next(&mut frames, &mut stream, &slot).await.unwrap().unwrap();
            assert!(frame == expected, "a frame of {} bytes", expected.len());
        }
        assert!(next(&mut frames, &mut stream, &slot).await.unwrap().is_none());
    }

    #[tokio::test]
    async fn a_large_frame_is_read_into_an_unused_buffer() {
        let slot = slot(&[]).await;
        let bytes = frame(&vec![7; 3 * UNPROVEN_BYTES]);
        let unused = BytesMut::with_capacity(bytes.len());
        let address = unused.as_ptr();
        slot.pool().keep(unused);
        let mut frames = Frames::new(usize::MAX);
        let frame = next(&mut frames, &mut in_chunks(&bytes, 1000), &slot).await.unwrap().unwrap();
        assert!(frame == bytes[4..]);
        assert_eq!(frame.as_ptr(), address.wrapping_add(4));
    }

    #[tokio::test]
    async fn claimed_sizes_are_not_allocated() {
        let slot = slot(&[]).await;
        for (bytes, limit) in [
            (&i32::MAX.to_be_bytes()[..], 100 << 20),
            (&(-1i32).to_be_bytes(), 100),
            (&101i32.to_be_bytes(), 100),
        ] {
            let mut frames = Frames::new(limit);
            let error = next(&mut frames, &mut &bytes[..], &slot).await.unwrap_err();
            assert!(matches!(error, FrameError::Size { .. }), "{error}");
        }
        let mut frames = Frames::new(usize::MAX);
        let bytes = [&i32::MAX.to_be_bytes()[..], &[0; 100]].concat();
        let error = next(&mut frames, &mut &bytes[..], &slot).await.unwrap_err();
        assert!(matches!(error, FrameError::Truncated), "{error}");
        assert!(frames.buffer.capacity() <= 2 * UNPROVEN_BYTES);
    }

    #[tokio::test]
    async fn an_idle_stream_ends() {
        let (_open, mut stream) = tokio::io::duplex(16);
        let slot = slot(&[("connections.max.idle.ms", "101")]).await;
        let error = next(&mut Frames::new(100), &mut stream, &slot).await.unwrap_err();
        assert!(matches!(error, FrameError::GaveUp(GaveUp::Idle)), "{error}");
    }

    fn in_chunks(bytes: &[u8], size: usize) -> impl AsyncRead + Unpin {
        let (mut to, from) = tokio::io::duplex(size);
        let bytes = bytes.to_vec();
        tokio::spawn(async move { tokio::io::AsyncWriteExt::write_all(&mut to, &bytes).await });
        from
    }
}
