//! A minimal HTTP server for browsers, with one request per connection.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Maximum size of a request in bytes. The longest paths have about a thousand steps.
const MAX_SIZE: u64 = 32 << 10;
/// Timeout for a browser that sends no request or does not read its response.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A page, its media type, and the number of seconds until the browser should reload it.
pub(super) struct Page {
    pub(super) kind: &'static str,
    pub(super) text: String,
    pub(super) refresh: Option<u64>,
}

/// Responds to a request with the page at its path. Calls `start` if it is to start the search.
pub(super) fn respond(
    mut stream: &TcpStream,
    page: impl Fn(&str) -> Option<Page>,
    start: impl Fn(),
) -> io::Result<()> {
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    let mut lines = BufReader::new(stream.take(MAX_SIZE)).split(b'\n');
    let Some(first) = lines.next().transpose()? else { return Ok(()) };
    // The whole request is read, because closing the connection earlier may discard the response.
    let mut is_whole = false;
    while !is_whole && let Some(line) = lines.next().transpose()? {
        is_whole = matches!(&line[..], b"" | b"\r");
    }
    let first = String::from_utf8_lossy(&first);
    let mut words = first.split_ascii_whitespace();
    let (method, target) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let path = target.split('?').next().unwrap_or_default();
    let plain = |text: &str| ("text/plain", text.to_owned(), None);
    let (status, (kind, text, refresh)) = match method {
        _ if !is_whole => {
            ("400 Bad Request", plain("the request has no end, or is longer than 32 KiB\n"))
        }
        "GET" | "HEAD" => match page(path) {
            Some(Page { kind, text, refresh }) => ("200 OK", (kind, text, refresh)),
            None => ("404 Not Found", plain("no steps lead here; the start is at /\n")),
        },
        "POST" if path == "/.runtocompletion" => {
            start();
            ("200 OK", plain(""))
        }
        _ => ("405 Method Not Allowed\r\nAllow: GET, HEAD", plain("pages can only be read: GET\n")),
    };
    let refresh = refresh.map(|seconds| format!("Refresh: {seconds}\r\n")).unwrap_or_default();
    let length = text.len();
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}; charset=utf-8\r\nContent-Length: {length}\r\n\
         Cache-Control: no-store\r\n{refresh}Connection: close\r\n\r\n"
    );
    stream.write_all(head.as_bytes())?;
    if method != "HEAD" {
        stream.write_all(text.as_bytes())?;
    }
    stream.flush()
}
