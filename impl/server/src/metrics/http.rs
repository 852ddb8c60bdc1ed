//! A minimal HTTP server for Prometheus and health checks: one request per connection.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::net::{TcpListener, TcpStream};
use kraftig_host::task::spawn_in;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::page::Page;
use super::{Observed, figures};

/// Maximum number of concurrent connections. Further ones wait.
const MAX_CONNECTIONS: usize = 16;
/// Timeout of a connection.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for receiving the head of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay after a failed `accept`.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Maximum size of a request's head in bytes.
const MAX_HEAD_BYTES: usize = 8 << 10;

const TEXT: &str = "text/plain; charset=utf-8";
/// The content type of Prometheus's text format.
const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Serves requests until it is dropped.
pub(super) async fn serve(listener: TcpListener, observed: Arc<Observed>) {
    let places = Arc::new(Semaphore::new(MAX_CONNECTIONS));
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        // The semaphore is never closed.
        let Ok(place) = places.clone().acquire_owned().await else { return };
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let observed = observed.clone();
        spawn_in(&mut connections, async move {
            // Clients retry requests that fail.
            let _ = timeout(CONNECTION_TIMEOUT, answer(&mut stream, &observed)).await;
            drop(place);
        });
    }
}

async fn answer(stream: &mut TcpStream, observed: &Observed) -> io::Result<()> {
    let Some(head) = timeout(HEAD_TIMEOUT, read_head(stream)).await?? else { return Ok(()) };
    let mut words = head.split(' ');
    let (method, target) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let path = target.split('?').next().unwrap_or_default();
    let scrape = (path == "/metrics").then(|| observed.scrapes.try_acquire());
    let (status, kind, text) = match (method, path) {
        ("GET" | "HEAD", "/metrics") if matches!(scrape, Some(Ok(_))) => ("200 OK", METRICS, ""),
        ("GET" | "HEAD", "/metrics") => (
            "503 Service Unavailable",
            TEXT,
            "Other scrapes are still being answered: try later.\n",
        ),
        ("GET" | "HEAD", "/ready") if observed.is_ready() => ("200 OK", TEXT, "ready\n"),
        ("GET" | "HEAD", "/ready") => ("503 Service Unavailable", TEXT, "not ready\n"),
        ("GET" | "HEAD", _) => ("404 Not Found", TEXT, "There are /metrics and /ready.\n"),
        _ => ("405 Method Not Allowed", TEXT, "There is nothing to change here: GET.\n"),
    };
    // The end of the connection marks the end of the response, so no length is needed.
    let head = format!("HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nConnection: close\r\n\r\n");
    stream.write_all(head.as_bytes()).await?;
    if method != "HEAD" {
        stream.write_all(text.as_bytes()).await?;
        if kind == METRICS {
            let mut page = Page::new(stream);
            figures::write(observed, &mut page).await?;
            page.send().await?;
        }
    }
    // Released before the connection closes, so that the client can scrape again immediately.
    drop(scrape);
    stream.shutdown().await
}

/// Reads the head of a request and returns its first line, or `None` if the head is incomplete or
/// too long.
async fn read_head(stream: &mut TcpStream) -> io::Result<Option<String>> {
    let mut head = Vec::new();
    while !head.windows(4).any(|end| end == b"\r\n\r\n") {
        if head.len() > MAX_HEAD_BYTES || stream.read_buf(&mut head).await? == 0 {
            return Ok(None);
        }
    }
    let line = head.split(|byte| *byte == b'\r').next().unwrap_or_default();
    Ok(Some(String::from_utf8_lossy(line).into_owned()))
}
