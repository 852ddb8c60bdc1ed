//! Reads the Zstandard frames that all consumers can read.
//!
//! A new decoder costs more than a small batch, so each thread keeps one. However, libzstd detects
//! a frame that exceeds its window or its stated size only by the size of the decoder's buffer,
//! which an earlier frame may have enlarged. Frames for which that matters get a new decoder.

use std::cell::Cell;
use std::io::{self, Read};

use zstd::stream::read::Decoder;
use zstd::zstd_safe::{DCtx, find_frame_compressed_size, get_frame_content_size};

use super::compression::read_up_to;
use super::output::{MAX_SPARE_BYTES, Output};

/// The descriptor of a window of 2^21 bytes, which a stream has at the default level.
const DEFAULT_WINDOW: u8 = (21 - 10) << 3;
/// The descriptor of a window of 2^27 bytes, the default limit of libzstd.
const MAX_WINDOW: u8 = (27 - 10) << 3;

thread_local! {
    /// A decoder that has completed its last frame.
    static SPARE: Cell<Option<DCtx<'static>>> = Cell::default();
}

/// Decompresses `body` into the empty `output`, until that has more than `limit` bytes.
pub(super) fn decompress(body: &[u8], output: &mut Output, limit: usize) -> io::Result<()> {
    if has_large_window(body) {
        return Err(io::Error::other("a frame has a window of more than 128 MiB"));
    }
    if find_frame_compressed_size(body) == Ok(body.len())
        && window(body).is_none_or(|window| window == DEFAULT_WINDOW)
        && let Ok(stated_size) = get_frame_content_size(body)
        && stated_size.is_none_or(|size| size <= MAX_SPARE_BYTES as u64)
    {
        decompress_with_spare(body, output, limit)?;
        if stated_size.is_none_or(|size| size == output.data().len() as u64) {
            return Ok(());
        }
    }
    *output = read_up_to(Decoder::with_buffer(body)?, limit)?.into();
    Ok(())
}

fn decompress_with_spare(frame: &[u8], output: &mut Output, limit: usize) -> io::Result<()> {
    let mut context = SPARE.take().unwrap_or_default();
    let mut decoder = Decoder::with_context(frame, &mut context);
    // If the first read has space for the whole frame, libzstd does not check the sizes of blocks.
    output.append(1, |to| decoder.read(to))?;
    output.append_stream(decoder, limit)?;
    if output.data().len() <= limit.min(MAX_SPARE_BYTES) {
        SPARE.set(Some(context));
    }
    Ok(())
}

/// Returns whether a frame exceeds [`MAX_WINDOW`]. libzstd does not check that for a small frame.
fn has_large_window(mut frames: &[u8]) -> bool {
    while let Ok(size @ 1..) = find_frame_compressed_size(frames) {
        if window(frames).is_some_and(|window| window > MAX_WINDOW) {
            return true;
        }
        frames = frames.get(size..).unwrap_or_default();
    }
    false
}

/// Returns the window descriptor of a frame. Without one, the window is the whole content.
fn window(frame: &[u8]) -> Option<u8> {
    const SINGLE_SEGMENT: u8 = 0x20;
    match *frame {
        [0x28, 0xB5, 0x2F, 0xFD, flags, window, ..] if flags & SINGLE_SEGMENT == 0 => Some(window),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn size(body: &[u8], limit: usize) -> Option<usize> {
        Output::with_spare(|output| {
            decompress(body, output, limit).ok().map(|()| output.data().len())
        })
    }

    /// Returns a frame that does not state its size, as those of Java's producer.
    fn zeros(count: usize) -> Vec<u8> {
        let mut encoder = zstd::Encoder::new(Vec::new(), 0).unwrap();
        std::io::Write::write_all(&mut encoder, &vec![0; count]).unwrap();
        encoder.finish().unwrap()
    }

    /// Returns a frame whose blocks each repeat one byte, and whose last block is empty.
    fn runs(stated_size: u32, blocks: &[u32]) -> Vec<u8> {
        let mut frame = b"\x28\xb5\x2f\xfd\xa0".to_vec();
        frame.extend(stated_size.to_le_bytes());
        frame.extend(blocks.iter().flat_map(|size| (size << 3 | 2).to_le_bytes()));
        frame.extend([1, 0, 0]);
        frame
    }

    /// Returns a frame with a window of 1 KiB, and a match at a distance of 8 KiB.
    fn beyond_window() -> Vec<u8> {
        use std::io::Write;
        let hash = |seed| twox_hash::XxHash32::oneshot(seed, b"").to_le_bytes();
        let noise: Vec<u8> = (0..2048).flat_map(hash).collect();
        let mut encoder = zstd::Encoder::new(Vec::new(), 0).unwrap();
        for block in noise.repeat(2).chunks(512) {
            encoder.write_all(block).and_then(|()| encoder.flush()).unwrap();
        }
        let mut frame = encoder.finish().unwrap();
        frame[5] = 0;
        frame
    }

    #[test]
    fn a_result_does_not_depend_on_earlier_frames() {
        for (name, body, expected) in [
            ("valid", runs(200, &[100, 100]), Some(200)),
            ("two frames", zeros(100).repeat(2), Some(200)),
            ("above the limit", zeros(400_000), Some(300_001)),
            ("above its stated size", runs(100, &[100, 100]), None),
            ("below its stated size", runs(300, &[100, 100]), None),
            ("a large block", runs(140_000, &[140_000]), None),
            ("beyond its window", beyond_window(), None),
            ("a later large block", [zeros(1), runs(140_000, &[140_000])].concat(), None),
        ] {
            assert_eq!(size(&zeros(200_000), 300_000), Some(200_000));
            assert_eq!(size(&body, 300_000), expected, "{name}");
            assert_eq!(size(&zeros(100), 300_000), Some(100), "after: {name}");
        }
    }

    #[test]
    fn a_thread_keeps_its_decoder_only_after_a_small_frame() {
        for (count, is_kept) in [(MAX_SPARE_BYTES, true), (MAX_SPARE_BYTES + 1, false)] {
            assert_eq!(size(&zeros(count), usize::MAX), Some(count));
            assert_eq!(SPARE.take().is_some(), is_kept);
        }
    }
}
