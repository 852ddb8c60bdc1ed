//! Java's properties format, as `java.util.Properties` loads and stores it: comments, continuation
//! lines, separators and escapes. `meta.properties` uses it.

use std::fmt::Write as _;

use time::{Duration, UtcDateTime};

/// Why a text is not in the properties format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: '\\u' must be followed by four hexadecimal digits")]
pub struct PropertiesError {
    /// The line, counted from 1.
    pub line: usize,
}

/// The encoding of a file without a byte-order mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// ISO 8859-1, in which Java reads the files of `Properties.load(InputStream)`.
    Latin1,
    /// UTF-8.
    Utf8,
}

/// A file is not in the encoding of its byte-order mark, or not in the expected one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not {0} text")]
pub struct EncodingError(&'static str);

/// Decodes a file. Removes the byte-order mark, which Windows editors and PowerShell add.
pub fn decode(bytes: &[u8], unmarked: Encoding) -> Result<String, EncodingError> {
    let utf8 = |bytes: &[u8]| {
        let text = std::str::from_utf8(bytes).map_err(|_| EncodingError("UTF-8"))?;
        Ok(text.to_owned())
    };
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (units, rest) = bytes.as_chunks::<2>();
        let text = String::from_utf16(&units.iter().copied().map(unit).collect::<Vec<u16>>());
        text.ok().filter(|_| rest.is_empty()).ok_or(EncodingError("UTF-16"))
    };
    match bytes {
        [0xef, 0xbb, 0xbf, text @ ..] => utf8(text),
        [0xff, 0xfe, text @ ..] => utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf16(text, u16::from_be_bytes),
        text if unmarked == Encoding::Utf8 => utf8(text),
        text => Ok(text.iter().copied().map(char::from).collect()),
    }
}

/// A key and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Property {
    /// The number of its first line, counted from 1.
    pub line: usize,
    /// The key, escapes resolved.
    pub key: String,
    /// The value, escapes resolved, including trailing whitespace.
    pub value: String,
}

const BLANK: [char; 3] = [' ', '\t', '\u{c}'];

/// Parses all properties of `text` in order. A duplicate key is returned twice (the last one is
/// valid).
pub fn parse(text: &str) -> Result<Vec<Property>, PropertiesError> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = text.split('\n').zip(1..);
    let mut properties = Vec::new();
    while let Some((first, line)) = lines.next() {
        let first = first.trim_start_matches(BLANK);
        if first.is_empty() || first.starts_with(['#', '!']) {
            continue;
        }
        let mut logical = first.to_owned();
        while ends_in_escape(&logical) {
            logical.pop();
            let Some((next, _)) = lines.next() else { break };
            logical.push_str(next.trim_start_matches(BLANK));
        }
        let (key, value) = split(&logical);
        properties.push(Property {
            line,
            key: unescape(key, line)?,
            value: unescape(value, line)?,
        });
    }
    Ok(properties)
}

/// Returns whether the next line continues this one: it ends in an odd number of backslashes.
fn ends_in_escape(line: &str) -> bool {
    (line.len() - line.trim_end_matches('\\').len()) % 2 == 1
}

/// Splits a line into key and value. The key ends at the first unescaped whitespace, `=` or `:`.
/// The separator is one `=` or `:` with the whitespace around it.
fn split(line: &str) -> (&str, &str) {
    let mut escaped = false;
    let end = line.find(|c: char| {
        let ends = !escaped && (c == '=' || c == ':' || BLANK.contains(&c));
        escaped = c == '\\' && !escaped;
        ends
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = rest.trim_start_matches(BLANK);
    let rest = rest.strip_prefix(['=', ':']).unwrap_or(rest);
    (key, rest.trim_start_matches(BLANK))
}

/// Resolves `\t`, `\n`, `\r`, `\f`, `\uXXXX` (UTF-16, so a character may consist of a pair) and
/// `\c` for any other `c`.
fn unescape(text: &str, line: usize) -> Result<String, PropertiesError> {
    let mut units: Vec<u16> = Vec::with_capacity(text.len());
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        let c = match c {
            '\\' => match chars.next() {
                Some('t') => '\t',
                Some('n') => '\n',
                Some('r') => '\r',
                Some('f') => '\u{c}',
                Some('u') => {
                    let digits = chars.as_str().get(..4).ok_or(PropertiesError { line })?;
                    if !digits.bytes().all(|b| b.is_ascii_hexdigit()) {
                        return Err(PropertiesError { line });
                    }
                    units.push(
                        u16::from_str_radix(digits, 16).map_err(|_| PropertiesError { line })?,
                    );
                    chars = chars.as_str()[4..].chars();
                    continue;
                }
                Some(other) => other,
                None => break,
            },
            c => c,
        };
        units.extend_from_slice(c.encode_utf16(&mut [0; 2]));
    }
    Ok(String::from_utf16_lossy(&units))
}

/// Appends the line `key=value`, escaped as `Properties.store` does for a character stream.
pub fn store(out: &mut String, key: &str, value: &str) {
    escape(out, key, true);
    out.push('=');
    escape(out, value, false);
    out.push('\n');
}

fn escape(out: &mut String, text: &str, every_space: bool) {
    for (index, c) in text.chars().enumerate() {
        match c {
            ' ' if index == 0 || every_space => out.push_str("\\ "),
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\u{c}' => out.push_str("\\f"),
            '=' | ':' | '#' | '!' | '\\' => out.extend(['\\', c]),
            c => out.push(c),
        }
    }
}

/// Appends the first comment lines of Kafka's files: an empty one, and the time (`Date.toString` in
/// UTC).
pub fn store_header(out: &mut String, unix_seconds: i64) {
    // `UtcDateTime` ends with the year 9999. Dates and weekdays repeat after this time.
    const CYCLE_YEARS: i64 = 400;
    const CYCLE_SECONDS: i64 = 146_097 * 86_400;
    let at = UtcDateTime::UNIX_EPOCH + Duration::seconds(unix_seconds.rem_euclid(CYCLE_SECONDS));
    let year = i64::from(at.year()) + unix_seconds.div_euclid(CYCLE_SECONDS) * CYCLE_YEARS;
    let (weekday, month, day) = (at.weekday().to_string(), at.month().to_string(), at.day());
    let (hour, minute, second) = at.as_hms();
    // Writing to a String cannot fail.
    let _ = write!(
        out,
        "#\n#{weekday:.3} {month:.3} {day:02} {hour:02}:{minute:02}:{second:02} UTC {year}\n"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loads_as_java_does() {
        let text = "# comment\n! too\n\n  a = 1 \r\nb:2\rc 3\nd\\=e\\ f==g\nlong=one,\\\n   two\\\\\nempty\nu=\\u0041\\ud83d\\ude00\\q\nlast=\\";
        let found: Vec<(String, String)> =
            parse(text).unwrap().into_iter().map(|p| (p.key, p.value)).collect();
        let expected = [
            ("a", "1 "),
            ("b", "2"),
            ("c", "3"),
            ("d=e f", "=g"),
            ("long", "one,two\\"),
            ("empty", ""),
            ("u", "A\u{1f600}q"),
            ("last", ""),
        ];
        assert_eq!(found, expected.map(|(k, v)| (k.to_owned(), v.to_owned())));
        assert_eq!(parse("a=1\nb=\\u00g1"), Err(PropertiesError { line: 2 }));
        assert_eq!(parse("b=\\u00"), Err(PropertiesError { line: 1 }));
    }

    #[test]
    fn a_byte_order_mark_names_the_encoding() {
        let text = "a=\u{e9}\u{1f600}";
        let utf16 = |mark: u16, bytes: fn(u16) -> [u8; 2]| {
            std::iter::once(mark).chain(text.encode_utf16()).flat_map(bytes).collect::<Vec<u8>>()
        };
        let marked = format!("\u{feff}{text}").into_bytes();
        for bytes in [marked, utf16(0xfeff, u16::to_le_bytes), utf16(0xfeff, u16::to_be_bytes)] {
            assert_eq!(decode(&bytes, Encoding::Latin1).as_deref(), Ok(text), "{bytes:x?}");
        }
        assert_eq!(decode(b"\xc3\xa9", Encoding::Utf8).as_deref(), Ok("\u{e9}"));
        assert_eq!(decode(b"\xc3\xa9", Encoding::Latin1).as_deref(), Ok("\u{c3}\u{a9}"));
        for (bytes, encoding) in
            [(&b"\xe9"[..], "UTF-8"), (b"\xff\xfea", "UTF-16"), (b"\xef\xbb\xbf\xff", "UTF-8")]
        {
            assert_eq!(decode(bytes, Encoding::Utf8), Err(EncodingError(encoding)), "{bytes:x?}");
        }
    }

    #[test]
    fn stores_as_java_does() {
        // Printed by java.util.Properties.store of Java 17.
        let mut out = String::new();
        store(&mut out, "directory.id", " x y");
        store(&mut out, "cluster.id", "a b=:#!\\\té中");
        assert_eq!(out, "directory.id=\\ x y\ncluster.id=a b\\=\\:\\#\\!\\\\\\té中\n");
        let values: Vec<String> = parse(&out).unwrap().into_iter().map(|p| p.value).collect();
        assert_eq!(values, [" x y", "a b=:#!\\\té中"]);
    }

    #[test]
    fn dates_are_javas() {
        let header = |seconds| {
            let mut out = String::new();
            store_header(&mut out, seconds);
            out
        };
        assert_eq!(header(0), "#\n#Thu Jan 01 00:00:00 UTC 1970\n");
        assert_eq!(header(1_795_322_002), "#\n#Sun Nov 22 04:33:22 UTC 2026\n");
        assert_eq!(header(951_782_400), "#\n#Tue Feb 29 00:00:00 UTC 2000\n");
        assert_eq!(header(4_107_542_399), "#\n#Sun Feb 28 23:59:59 UTC 2100\n");
        assert_eq!(header(-1), "#\n#Wed Dec 31 23:59:59 UTC 1969\n");
        assert_eq!(header(253_402_300_800), "#\n#Sat Jan 01 00:00:00 UTC 10000\n");
    }
}
