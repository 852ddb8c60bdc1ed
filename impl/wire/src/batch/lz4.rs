//! Reads the LZ4 frames that all consumers can read: exactly one complete frame of independent
//! blocks. `lz4_flex` reads further forms, and ignores what follows a frame.

use std::io::Write;

use twox_hash::XxHash32;

use super::output::Output;
use super::{BatchError, Compression};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4D, 0x18];
/// The flags that may vary. The others must say: version 1, independent blocks, no dictionary.
const OPTIONAL_FLAGS: u8 = HAS_BLOCK_CHECKSUMS | HAS_CONTENT_SIZE | HAS_CONTENT_CHECKSUM;
const REQUIRED_FLAGS: u8 = 0x60;
const HAS_BLOCK_CHECKSUMS: u8 = 0x10;
const HAS_CONTENT_SIZE: u8 = 0x08;
const HAS_CONTENT_CHECKSUM: u8 = 0x04;
/// The bit in the size of a block that is not compressed.
const IS_STORED: u32 = 1 << 31;
/// Maximum compression ratio of a block.
const MAX_RATIO: usize = 255;
/// The number of literals with which a compressed block must end.
const LAST_LITERALS: usize = 5;

/// Decompresses a frame into the empty `output`. Fails if the result exceeds `limit` bytes.
pub(super) fn decompress(
    frame: &[u8],
    output: &mut Output,
    limit: usize,
) -> Result<(), BatchError> {
    let mut rest = frame;
    let Header { flags, max_block_bytes, content_size } = Header::read(&mut rest)?;
    while let size @ 1.. = u32::from_le_bytes(take(&mut rest)?) {
        let length = (size & !IS_STORED) as usize;
        require((1..=max_block_bytes).contains(&length), "a block has an invalid size")?;
        let block = rest.split_off(..length).ok_or_else(cut_off)?;
        if flags & HAS_BLOCK_CHECKSUMS != 0 {
            check_sum(&mut rest, block)?;
        }
        if size & IS_STORED == 0 {
            append_block(output, block, max_block_bytes)?;
        } else {
            output.append(length, |mut to| to.write(block)).map_err(|e| invalid(&e.to_string()))?;
        }
        if output.data().len() > limit {
            return Err(BatchError::TooLarge { limit });
        }
    }
    let data = output.data();
    if flags & HAS_CONTENT_CHECKSUM != 0 {
        check_sum(&mut rest, data)?;
    }
    require(content_size.is_none_or(|size| size == data.len() as u64), "the size is wrong")?;
    require(rest.is_empty(), "bytes follow the frame")
}

struct Header {
    flags: u8,
    max_block_bytes: usize,
    content_size: Option<u64>,
}

impl Header {
    fn read(rest: &mut &[u8]) -> Result<Self, BatchError> {
        require(take(rest)? == MAGIC, "it is not in the frame format")?;
        let descriptor = *rest;
        let [flags, block_size] = take(rest)?;
        let rule = "a frame must have independent blocks, and no dictionary";
        require(flags & !OPTIONAL_FLAGS == REQUIRED_FLAGS, rule)?;
        require(matches!(block_size, 0x40 | 0x50 | 0x60 | 0x70), "the block size is invalid")?;
        let content_size = (flags & HAS_CONTENT_SIZE != 0).then(|| take(rest)).transpose()?;
        let sum = XxHash32::oneshot(0, &descriptor[..descriptor.len() - rest.len()]);
        require(take(rest)? == [(sum >> 8) as u8], "the checksum of the header is wrong")?;
        let max_block_bytes = 1 << (8 + 2 * (block_size >> 4));
        Ok(Self { flags, max_block_bytes, content_size: content_size.map(u64::from_le_bytes) })
    }
}

fn append_block(output: &mut Output, block: &[u8], max_bytes: usize) -> Result<(), BatchError> {
    let max_bytes = max_bytes.min(block.len() * MAX_RATIO);
    let written = output.append(max_bytes, |to| lz4_flex::block::decompress_into(block, to));
    let written = written.map_err(|error| invalid(&error.to_string()))?;
    let data = output.data();
    // liblz4 refuses a match close to the end. Comparing the bytes is far cheaper than a second
    // pass over the block, and misses only a match that happens to repeat its own encoding.
    let last = &data[data.len() - written.min(LAST_LITERALS)..];
    require(written > 0 && block.ends_with(last), "a block does not end with literals")
}

fn check_sum(rest: &mut &[u8], bytes: &[u8]) -> Result<(), BatchError> {
    require(u32::from_le_bytes(take(rest)?) == XxHash32::oneshot(0, bytes), "a checksum is wrong")
}

fn take<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], BatchError> {
    let (bytes, after) = rest.split_first_chunk().ok_or_else(cut_off)?;
    *rest = after;
    Ok(*bytes)
}

fn require(holds: bool, problem: &str) -> Result<(), BatchError> {
    if holds { Ok(()) } else { Err(invalid(problem)) }
}

fn cut_off() -> BatchError {
    invalid("the frame is cut off")
}

fn invalid(problem: &str) -> BatchError {
    BatchError::Compressed(Compression::Lz4, problem.to_owned())
}

#[cfg(test)]
mod tests {
    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

    use super::*;

    fn decompress(frame: &[u8], limit: usize) -> Result<Vec<u8>, BatchError> {
        let mut output = Output::default();
        super::decompress(frame, &mut output, limit).map(|()| output.data().to_vec())
    }

    fn encode(info: FrameInfo, data: &[u8]) -> Vec<u8> {
        let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
        encoder.write_all(data).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn frames_with_all_optional_fields_are_read_and_verified() {
        let data = b"0123456789".repeat(20_000);
        let info = FrameInfo::new().block_size(BlockSize::Max64KB).content_size(Some(200_000));
        let frame = encode(info.block_checksums(true).content_checksum(true), &data);
        assert_eq!(decompress(&frame, data.len()).unwrap(), data);
        assert_eq!(decompress(&frame, 199_999), Err(BatchError::TooLarge { limit: 199_999 }));
        for at in [6, 14, 30, frame.len() - 9, frame.len() - 1] {
            let mut damaged = frame.clone();
            damaged[at] ^= 1;
            decompress(&damaged, data.len()).unwrap_err();
        }
    }

    #[test]
    fn frames_that_a_consumer_cannot_read_are_refused() {
        let (header, end) = (&b"\x04\x22\x4d\x18\x60\x40\x82"[..], &[0; 4][..]);
        let block = &b"\x06\0\0\0\x50hello"[..];
        assert_eq!(decompress(&[header, block, end].concat(), 99).unwrap(), b"hello");
        for frame in [
            encode(FrameInfo::new().block_mode(BlockMode::Linked), b"hello"),
            [header, block].concat(),
            [b"\x02\x21\x4c\x18", block].concat(),
            [header, block, end, end].concat(),
            [header, b"\0\0\0\x80", block, end].concat(),
            [header, b"\x01\0\0\0\0", block, end].concat(),
            // A match at distance 0, which would show the earlier content of the buffer.
            [header, b"\x0a\0\0\0\x1aa\0\0\x50hello", end].concat(),
            // A match, followed by one literal.
            [header, b"\x06\0\0\0\x1aa\x01\0\x10b", end].concat(),
        ] {
            assert!(decompress(&frame, 99).is_err(), "{frame:?}");
        }
    }
}
