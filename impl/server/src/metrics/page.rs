//! The text format of Prometheus.

use std::fmt::{Display, Write as _};
use std::io;

use kraftig_http::Stream;
use tokio::io::AsyncWriteExt;

/// Maximum size of the buffered text in bytes. With many partitions, a page has hundreds of
/// megabytes.
const KEPT: usize = 64 << 10;

/// A page that is being sent to a client.
pub(super) struct Page<'a> {
    stream: &'a mut dyn Stream,
    text: String,
    /// The name of the current metric.
    name: &'static str,
}

impl<'a> Page<'a> {
    pub(super) fn new(stream: &'a mut dyn Stream) -> Self {
        Self { stream, text: String::new(), name: "" }
    }

    /// Starts a metric. Its samples follow.
    pub(super) fn metric(&mut self, name: &'static str, help: &str) -> &mut Self {
        // Counts of timed events are counters. Other counts are gauges.
        let is_counter = name.ends_with("_total") || name.ends_with("ms_count");
        let kind = if is_counter { "counter" } else { "gauge" };
        self.name = name;
        self.put(format_args!("# HELP {name} {help}\n# TYPE {name} {kind}\n"));
        self
    }

    /// Adds a sample.
    pub(super) fn sample(&mut self, labels: &[(&str, &dyn Display)], value: impl Display) {
        self.put(self.name);
        for (index, (label, text)) in labels.iter().enumerate() {
            self.put(if index == 0 { '{' } else { ',' });
            self.put(format_args!("{label}=\"{}\"", escaped(text)));
        }
        self.put(if labels.is_empty() { "" } else { "}" });
        self.put(format_args!(" {value}\n"));
    }

    /// Sends the buffered text if it exceeds the limit.
    pub(super) async fn relieve(&mut self) -> io::Result<()> {
        if self.text.len() >= KEPT { self.send().await } else { Ok(()) }
    }

    /// Sends the buffered text.
    pub(super) async fn send(&mut self) -> io::Result<()> {
        self.stream.write_all(self.text.as_bytes()).await?;
        self.text.clear();
        // All connections share a task. A scrape that never waits would use up each of its turns.
        tokio::task::yield_now().await;
        Ok(())
    }

    /// Adds text that is already in the format of the page.
    pub(super) fn put(&mut self, text: impl Display) {
        // Writing to a String cannot fail.
        let _ = write!(self.text, "{text}");
    }
}

/// Escapes the value of a label.
fn escaped(text: &dyn Display) -> String {
    text.to_string().replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}
