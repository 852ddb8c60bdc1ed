//! Reads the lines of text files of any size, as programs and editors save them.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use crate::runs::NotFollowed;

/// Maximum number of bytes in a line.
pub(super) const MAX_LINE: usize = 64 << 10;

/// A file that is read several times. Lines that are added after its opening are left out.
#[derive(Clone)]
pub(super) struct TextFile {
    pub(super) path: PathBuf,
    length: u64,
}

/// A line, without its end and without marks of the byte order.
pub(super) struct Line {
    /// It is counted from 1.
    pub(super) number: u64,
    /// `None` if the line is too long.
    pub(super) text: Option<String>,
}

impl TextFile {
    pub(super) fn open(path: &Path) -> Result<Self, NotFollowed> {
        let metadata = fs::metadata(path).map_err(|error| unreadable(path, &error))?;
        if !metadata.is_file() {
            return Err(unreadable(path, &"it is read twice, so it must be a regular file"));
        }
        Ok(Self { path: path.to_owned(), length: metadata.len() })
    }

    /// Returns the lines. An error is the last item.
    pub(super) fn lines(&self) -> impl Iterator<Item = Result<Line, NotFollowed>> + use<> {
        let (path, mut reader) = (self.path.clone(), Some(LineReader::open(self)));
        (1..).map_while(move |number| {
            let read = reader.take()?.and_then(|mut it| Ok((it.next(number)?, it)));
            match read {
                Ok((line, it)) => {
                    reader = Some(Ok(it));
                    line.map(Ok)
                }
                Err(error) => Some(Err(unreadable(&path, &error))),
            }
        })
    }
}

pub(super) fn unreadable(path: &Path, why: &dyn std::fmt::Display) -> NotFollowed {
    NotFollowed::Unreadable(format!("{}: {why}", path.display()))
}

struct LineReader {
    bytes: BufReader<io::Take<File>>,
    /// For UTF-16, the function that makes a code unit of two bytes.
    utf_16: Option<fn([u8; 2]) -> u16>,
}

impl LineReader {
    fn open(file: &TextFile) -> io::Result<Self> {
        let opened = File::open(&file.path)?.take(file.length);
        let mut bytes = BufReader::with_capacity(MAX_LINE, opened);
        let utf_16: Option<fn([u8; 2]) -> u16> = match bytes.fill_buf()? {
            [0xff, 0xfe, ..] => Some(u16::from_le_bytes),
            [0xfe, 0xff, ..] => Some(u16::from_be_bytes),
            [0x1f, 0x8b, ..] => return Err(io::Error::other("it is compressed: unpack it first")),
            _ => None,
        };
        Ok(Self { bytes, utf_16 })
    }

    fn next(&mut self, number: u64) -> io::Result<Option<Line>> {
        if self.bytes.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut text = match self.utf_16 {
            Some(unit) => self.line_of_utf_16(unit)?,
            None => self.line_of_utf_8()?,
        };
        let is_too_long = text.trim_end_matches(['\r', '\n']).len() > MAX_LINE;
        text.truncate(text.trim_end().len());
        text.drain(..text.len() - text.trim_start_matches('\u{feff}').len());
        Ok(Some(Line { number, text: (!is_too_long).then_some(text) }))
    }

    /// Of a line that is too long, these two functions return just enough to show that.
    fn line_of_utf_8(&mut self) -> io::Result<String> {
        let mut line = Vec::new();
        self.bytes.by_ref().take(MAX_LINE as u64 + 2).read_until(b'\n', &mut line)?;
        if !line.ends_with(b"\n") {
            self.bytes.skip_until(b'\n')?;
        }
        Ok(String::from_utf8(line)
            .unwrap_or_else(|it| String::from_utf8_lossy(it.as_bytes()).into()))
    }

    fn line_of_utf_16(&mut self, unit: fn([u8; 2]) -> u16) -> io::Result<String> {
        let (mut line, mut pair) = (Vec::new(), [0; 2]);
        while unit(pair) != u16::from(b'\n') {
            match self.bytes.read_exact(&mut pair) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => break,
                result => result?,
            }
            if line.len() < MAX_LINE + 2 {
                line.push(unit(pair));
            }
        }
        Ok(String::from_utf16_lossy(&line))
    }
}

/// Returns the files at a path. Of a directory, these are the wanted ones, down to eight levels.
pub(super) fn files_at(
    path: &Path,
    is_wanted: fn(&str) -> bool,
) -> Result<Vec<TextFile>, NotFollowed> {
    let (mut files, mut pending) = (Vec::new(), vec![(path.to_owned(), 0)]);
    while let Some((path, depth)) = pending.pop() {
        if !path.is_dir() {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if depth == 0 || is_wanted(&name) && path.is_file() {
                files.push(TextFile::open(&path)?);
            }
        } else if depth < 8 {
            match path.read_dir() {
                Ok(entries) => pending.extend(entries.flatten().map(|it| (it.path(), depth + 1))),
                Err(error) if depth == 0 => return Err(unreadable(&path, &error)),
                // For example `lost+found`.
                Err(_) => {}
            }
        }
    }
    files.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(files)
}
