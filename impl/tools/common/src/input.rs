//! Reads a stream of text as editors and shells save it.

use std::io::{self, BufRead, ErrorKind, Read};

const MARK_OF_UTF_8: &[u8] = b"\xef\xbb\xbf";
const MARK_OF_UTF_16_LE: &[u8] = b"\xff\xfe";
const MARK_OF_UTF_16_BE: &[u8] = b"\xfe\xff";

/// The lines of a stream. A byte order mark at its start is dropped, and UTF-16 behind one is
/// converted to UTF-8. All other bytes remain as they are.
pub struct TextLines<R> {
    stream: R,
    /// For UTF-16, the function that makes a code unit of two bytes.
    unit: Option<fn([u8; 2]) -> u16>,
    is_first: bool,
}

impl<R: BufRead> TextLines<R> {
    /// Reads nothing yet.
    pub fn new(stream: R) -> Self {
        Self { stream, unit: None, is_first: true }
    }

    /// Replaces `line` by the next line with its end. It is empty at the end of the stream.
    pub fn read(&mut self, line: &mut Vec<u8>) -> io::Result<()> {
        line.clear();
        if let Some(unit) = self.unit {
            return read_utf_16(&mut self.stream, unit, line);
        }
        if !std::mem::take(&mut self.is_first) {
            return self.stream.read_until(b'\n', line).map(drop);
        }
        // A pipe may deliver the bytes of the mark one by one.
        self.stream.by_ref().take(2).read_until(b'\n', line)?;
        match line.as_slice() {
            MARK_OF_UTF_16_LE => self.unit = Some(u16::from_le_bytes),
            MARK_OF_UTF_16_BE => self.unit = Some(u16::from_be_bytes),
            [first, second] if ![first, second].contains(&&b'\n') => {
                self.stream.read_until(b'\n', line)?;
                line.drain(..if line.starts_with(MARK_OF_UTF_8) { MARK_OF_UTF_8.len() } else { 0 });
                return Ok(());
            }
            _ => return Ok(()),
        }
        self.read(line)?;
        if line.first() == Some(&0) {
            return Err(io::Error::other("it is UTF-32, or no text. Convert it to UTF-8"));
        }
        Ok(())
    }
}

/// Returns whether a stream begins like UTF-16.
pub fn has_mark_of_utf_16(start: &[u8]) -> bool {
    start.starts_with(MARK_OF_UTF_16_LE) || start.starts_with(MARK_OF_UTF_16_BE)
}

fn read_utf_16(
    stream: &mut impl BufRead,
    unit: fn([u8; 2]) -> u16,
    line: &mut Vec<u8>,
) -> io::Result<()> {
    let invalid = || io::Error::other("it begins with the mark of UTF-16, but is no such text");
    let mut units = Vec::new();
    while units.last() != Some(&b'\n'.into()) && !stream.fill_buf()?.is_empty() {
        let mut pair = [0; 2];
        match stream.read_exact(&mut pair) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => return Err(invalid()),
            result => result?,
        }
        units.push(unit(pair));
    }
    *line = String::from_utf16(&units).map_err(|_| invalid())?.into_bytes();
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    fn lines(bytes: &[u8]) -> io::Result<Vec<Vec<u8>>> {
        let (mut text, mut lines) = (TextLines::new(BufReader::with_capacity(1, bytes)), vec![]);
        loop {
            let mut line = Vec::new();
            text.read(&mut line)?;
            if line.is_empty() {
                return Ok(lines);
            }
            lines.push(line);
        }
    }

    #[test]
    fn every_encoding_with_a_mark_has_the_same_lines() {
        // The second code unit of the first line has the byte of a line feed.
        for text in ["a\u{10a}\r\n\n\u{1f600}", "\nb\n", "a\nb", "a", ""] {
            let expected: Vec<_> = text.split_inclusive('\n').map(str::as_bytes).collect();
            let marked = format!("\u{feff}{text}");
            let utf_16 =
                |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
            let little: Vec<u8> = utf_16(u16::to_le_bytes);
            for bytes in [text.into(), marked.clone().into(), little, utf_16(u16::to_be_bytes)] {
                assert_eq!(lines(&bytes).unwrap(), expected, "{bytes:?}");
            }
        }
    }

    #[test]
    fn other_bytes_remain_or_are_refused() {
        assert_eq!(lines(b"\xff\0\n\xff\xfe").unwrap(), [&b"\xff\0\n"[..], b"\xff\xfe"]);
        for bytes in [&b"\xff\xfea"[..], b"\xff\xfe\0\xd8", b"\xff\xfe\0\0a\0\0\0"] {
            assert!(lines(bytes).is_err(), "{bytes:?}");
        }
    }
}
