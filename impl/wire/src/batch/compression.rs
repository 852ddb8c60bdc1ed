//! The codecs for a batch's records. Decompression stops at the caller's limit, because a few bytes
//! can decompress to gigabytes.

use std::fmt;
use std::io::{self, Read, Write};

use bytes::Bytes;

use super::output::Output;
use super::{BatchError, lz4, zstandard};

/// How the records of a batch are compressed: bits 0 to 2 of its attributes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// Uncompressed.
    None,
    /// Gzip (RFC 1952).
    Gzip,
    /// Snappy, either in the block format of xerial's Java library or as a single raw block.
    Snappy,
    /// LZ4 frames.
    Lz4,
    /// Zstandard (KIP-110).
    Zstd,
}

/// The magic bytes of xerial's `SnappyOutputStream`. Two versions of four bytes follow.
const XERIAL_MAGIC: &[u8] = &[0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const XERIAL_HEADER: usize = 16;
/// Version 1, compatible with version 1.
const XERIAL_VERSIONS: &[u8] = &[0, 0, 0, 1, 0, 0, 0, 1];
/// Block size in bytes of that library, and therefore of Kafka.
const XERIAL_BLOCK: usize = 32 * 1024;
/// Maximum compression ratio of Snappy: three bytes decompress to at most 64.
const SNAPPY_RATIO: usize = 22;
/// Maximum size of the name and of the comment in a gzip header, as in Go's library.
const MAX_GZIP_TEXT_BYTES: usize = 511;

impl Compression {
    /// Returns the codec's bits in a batch's attributes.
    pub(super) fn attributes(self) -> i16 {
        match self {
            Self::None => 0,
            Self::Gzip => 1,
            Self::Snappy => 2,
            Self::Lz4 => 3,
            Self::Zstd => 4,
        }
    }

    pub(super) fn from_attributes(attributes: i16) -> Result<Self, BatchError> {
        match attributes & super::CODEC_BITS {
            0 => Ok(Self::None),
            1 => Ok(Self::Gzip),
            2 => Ok(Self::Snappy),
            3 => Ok(Self::Lz4),
            4 => Ok(Self::Zstd),
            other => Err(BatchError::Codec(other as u8)),
        }
    }

    /// Decompresses `body`. Fails if the result is larger than `limit` bytes.
    pub fn decompress(self, body: Bytes, limit: usize) -> Result<Bytes, BatchError> {
        match self {
            Self::None if body.len() > limit => Err(BatchError::TooLarge { limit }),
            Self::None => Ok(body),
            Self::Gzip => self.read(flate2::read::MultiGzDecoder::new(&body[..]), limit),
            Self::Snappy => {
                let mut output = Output::default();
                self.snappy(&body, &mut output, limit).map(|()| output.into_bytes())
            }
            Self::Lz4 => self.read(lz4_flex::frame::FrameDecoder::new(&body[..]), limit),
            Self::Zstd => {
                let decoder = zstd::stream::read::Decoder::with_buffer(&body[..]);
                self.read(decoder.map_err(|error| self.error(&error))?, limit)
            }
        }
    }

    /// Like [`decompress`](Self::decompress), but accepts only what the consumers of Java,
    /// librdkafka, franz-go and Sarama all read completely. `output` must be empty.
    pub(super) fn decompress_strictly<'a>(
        self,
        body: &'a [u8],
        output: &'a mut Output,
        limit: usize,
    ) -> Result<&'a [u8], BatchError> {
        match self {
            Self::None => {}
            Self::Gzip => self.gzip_member(body, output, limit)?,
            Self::Snappy => self.snappy(body, output, limit)?,
            Self::Lz4 => lz4::decompress(body, output, limit)?,
            Self::Zstd => zstandard::decompress(body, output, limit).map_err(|e| self.error(&e))?,
        }
        let data = if self == Self::None { body } else { output.data() };
        check_limit(data, limit).map(|()| data)
    }

    /// Decompresses exactly one member. librdkafka would skip the records in further ones.
    fn gzip_member(
        self,
        mut body: &[u8],
        output: &mut Output,
        limit: usize,
    ) -> Result<(), BatchError> {
        let mut decoder = flate2::bufread::GzDecoder::new(&mut body);
        output.append_stream(&mut decoder, limit).map_err(|error| self.error(&error))?;
        check_limit(output.data(), limit)?;
        let texts = decoder.header().map(|header| [header.filename(), header.comment()]);
        if texts.into_iter().flatten().flatten().any(|text| text.len() > MAX_GZIP_TEXT_BYTES) {
            return Err(self.error(&"the name or the comment in the header is too long"));
        }
        if body.is_empty() { Ok(()) } else { Err(self.error(&"bytes follow the first member")) }
    }

    /// Compresses `data` in a format that all of Kafka's clients read. `level` applies to gzip and
    /// Zstandard only.
    pub(super) fn compress(self, data: &[u8], level: Option<i32>) -> Result<Vec<u8>, BatchError> {
        let compressed = match self {
            Self::None => Ok(data.to_vec()),
            Self::Gzip => {
                let level = level.and_then(|level| u32::try_from(level).ok());
                let level =
                    level.map_or_else(flate2::Compression::default, flate2::Compression::new);
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
                encoder.write_all(data).and_then(|()| encoder.finish())
            }
            Self::Snappy => {
                let mut out = [XERIAL_MAGIC, XERIAL_VERSIONS].concat();
                let mut encoder = snap::raw::Encoder::new();
                data.chunks(XERIAL_BLOCK)
                    .try_for_each(|chunk| {
                        let block = encoder.compress_vec(chunk)?;
                        out.extend_from_slice(&(block.len() as u32).to_be_bytes());
                        out.extend_from_slice(&block);
                        Ok::<_, snap::Error>(())
                    })
                    .map(|()| out)
                    .map_err(io::Error::other)
            }
            Self::Lz4 => {
                let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
                encoder.write_all(data).and_then(|()| encoder.finish().map_err(io::Error::other))
            }
            // Unlike a stream, this sizes its tables by the data, and states the size in the frame.
            Self::Zstd => {
                zstd::bulk::compress(data, level.unwrap_or(zstd::DEFAULT_COMPRESSION_LEVEL))
            }
        };
        compressed.map_err(|error| self.error(&error))
    }

    fn error(self, error: &dyn fmt::Display) -> BatchError {
        BatchError::Compressed(self, error.to_string())
    }

    fn read(self, decoder: impl Read, limit: usize) -> Result<Bytes, BatchError> {
        let data = read_up_to(decoder, limit).map_err(|error| self.error(&error))?;
        check_limit(&data, limit).map(|()| data.into())
    }

    fn snappy(self, body: &[u8], output: &mut Output, limit: usize) -> Result<(), BatchError> {
        if !body.starts_with(XERIAL_MAGIC) {
            return self.snappy_block(body, output, limit);
        }
        let mut rest =
            body.get(XERIAL_HEADER..).ok_or_else(|| self.error(&"the header is cut off"))?;
        while !rest.is_empty() {
            let cut_off = || self.error(&"a block is cut off");
            let (length, after) = rest.split_first_chunk().ok_or_else(cut_off)?;
            let length = u32::from_be_bytes(*length) as usize;
            let block = after.get(..length).ok_or_else(cut_off)?;
            self.snappy_block(block, output, limit)?;
            rest = &after[length..];
        }
        Ok(())
    }

    /// Decompresses a raw block and appends it to `output`.
    fn snappy_block(
        self,
        block: &[u8],
        output: &mut Output,
        limit: usize,
    ) -> Result<(), BatchError> {
        let length = snap::raw::decompress_len(block).map_err(|error| self.error(&error))?;
        if length > limit - output.data().len() {
            return Err(BatchError::TooLarge { limit });
        }
        if length > block.len().saturating_mul(SNAPPY_RATIO) {
            return Err(self.error(&"the block says more bytes than it can hold"));
        }
        let decompress = |to: &mut [u8]| snap::raw::Decoder::new().decompress(block, to);
        output.append(length, decompress).map_err(|error| self.error(&error))?;
        Ok(())
    }
}

/// Reads `decoder` until it ends, or has returned more than `limit` bytes.
pub(super) fn read_up_to(decoder: impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut data = Vec::new();
    decoder.take((limit as u64).saturating_add(1)).read_to_end(&mut data)?;
    Ok(data)
}

fn check_limit(data: &[u8], limit: usize) -> Result<(), BatchError> {
    if data.len() > limit { Err(BatchError::TooLarge { limit }) } else { Ok(()) }
}

/// Returns an LZ4 frame with the correct header checksum. Kafka before 0.10 computed it from the
/// wrong bytes (KAFKA-3160).
pub(super) fn with_lz4_header_checksum(frame: &Bytes) -> Bytes {
    // Magic number, flags, block size, and the content size if the flags contain it.
    let end = if frame.get(4).is_some_and(|flags| flags & 0x08 != 0) { 14 } else { 6 };
    if frame.len() <= end {
        return frame.clone();
    }
    let mut frame = frame.to_vec();
    frame[end] = (twox_hash::XxHash32::oneshot(0, &frame[4..end]) >> 8) as u8;
    frame.into()
}

impl fmt::Display for Compression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::None => "none",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strictly(codec: Compression, body: &[u8], limit: usize) -> Result<Vec<u8>, BatchError> {
        Output::with_spare(|output| codec.decompress_strictly(body, output, limit).map(Vec::from))
    }

    #[test]
    fn each_codec_has_an_exact_limit_with_a_reused_buffer() {
        use Compression::{Gzip, Lz4, Snappy, Zstd};
        for size in [200_000, 1, 65_536, 600_000, 100] {
            let data: Vec<u8> = (size..2 * size).map(|at| (at % 251) as u8).collect();
            for codec in [Compression::None, Gzip, Snappy, Lz4, Zstd] {
                let (body, limit) = (codec.compress(&data, None).unwrap(), size - 1);
                assert_eq!(strictly(codec, &body, limit), Err(BatchError::TooLarge { limit }));
                assert!(strictly(codec, &body, size).unwrap() == data, "{codec}, {size} bytes");
            }
        }
    }

    #[test]
    fn gzip_has_the_levels_of_kafka() {
        let data = b"data".repeat(100);
        let at = |level| Compression::Gzip.compress(&data, level).unwrap();
        assert_eq!([at(None), at(Some(-1))], [at(Some(6)), at(Some(6))]);
        assert_ne!(at(Some(1)), at(Some(9)));
        for level in 1..=9 {
            assert_eq!(strictly(Compression::Gzip, &at(Some(level)), 400).unwrap(), data);
        }
    }

    #[test]
    fn stored_batches_may_have_forms_that_producers_must_not_send() {
        let compress = |codec: Compression| codec.compress(b"data", None).unwrap();
        let mut named = flate2::GzBuilder::new()
            .filename([b'a'; 512])
            .write(Vec::new(), flate2::Compression::default());
        named.write_all(b"data").unwrap();
        // A content size of 4 bytes, a window of 1 GiB, and one raw block.
        let wide = b"\x28\xb5\x2f\xfd\x80\xa0\x04\0\0\0\x21\0\0data".to_vec();
        for (codec, body) in [
            (Compression::Gzip, compress(Compression::Gzip).repeat(2)),
            (Compression::Gzip, named.finish().unwrap()),
            (Compression::Lz4, compress(Compression::Lz4).repeat(2)),
            (Compression::Zstd, [compress(Compression::Zstd), wide].concat()),
        ] {
            assert_eq!(strictly(codec, &compress(codec), 4).unwrap(), b"data");
            assert!(codec.decompress(body.clone().into(), 99).unwrap().starts_with(b"data"));
            let refused = strictly(codec, &body, 99);
            assert!(matches!(refused, Err(BatchError::Compressed(..))), "{codec}: {refused:?}");
        }
    }

    #[test]
    fn a_zstd_frame_states_its_size() {
        let frame = Compression::Zstd.compress(b"hello", Some(22)).unwrap();
        assert_eq!(zstd::zstd_safe::get_frame_content_size(&frame).ok(), Some(Some(5)));
    }
}
