//! Forwards the requests of a browser to Stateright's explorer, and corrects its verdicts.
//!
//! Stateright shows "Safety holds" for each property without a counterexample once its search has
//! ended. But the search does not continue after a state that violates any property, may end at
//! the memory limit, and omits the properties of `--without`.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::Value;

use crate::commands::explore::http::Page;
use crate::commands::explore::json::expectation;

const SCRIPT: &str = include_str!("verdicts.js");

/// Stateright's explorer, and the limits of its search.
pub(super) struct Upstream {
    pub(super) address: SocketAddr,
    pub(super) left_out: Vec<&'static str>,
    /// Whether the search has reached the memory limit.
    pub(super) is_full: Arc<AtomicBool>,
}

impl Upstream {
    /// Returns the body of a successful response.
    pub(super) fn request(&self, method: &str, path: &str) -> Option<String> {
        let mut stream = TcpStream::connect(self.address).ok()?;
        // Responses to HTTP/1.0 are not chunked.
        stream.write_all(format!("{method} {path} HTTP/1.0\r\n\r\n").as_bytes()).ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        (head.split(' ').nth(1) == Some("200")).then(|| body.to_owned())
    }

    /// Returns the corrected page at a path.
    pub(super) fn page(&self, path: &str) -> Option<Page> {
        let body = self.request("GET", path)?;
        let (kind, text) = match (path, path.strip_prefix("/.states")) {
            (_, Some(indices)) => ("application/json", self.states(indices, &body)?.to_string()),
            ("/.status", _) => ("application/json", self.status(&body)?.to_string()),
            ("/", _) => ("text/html", body),
            ("/app.css", _) => ("text/css", body),
            ("/app.js", _) => ("text/javascript", body + SCRIPT),
            _ => ("text/javascript", body),
        };
        Some(Page { kind, text, refresh: None })
    }

    fn status(&self, body: &str) -> Option<Value> {
        let mut status: Value = serde_json::from_str(body).ok()?;
        let is_done = status["done"] == true;
        let is_cut = self.correct(&mut status["properties"], is_done)?;
        status["complete"] = (is_done && !is_cut).into();
        Some(status)
    }

    /// Corrects the steps after `indices`. A state that violates a property is its counterexample,
    /// even if the search has not visited it.
    fn states(&self, indices: &str, body: &str) -> Option<Value> {
        let mut views: Value = serde_json::from_str(body).ok()?;
        for view in views.as_array_mut()? {
            let outcome = view["outcome"].as_str().unwrap_or_default().to_owned();
            let path = format!("{}/{}", indices.trim_matches('/'), view["actionIndex"]);
            self.correct(&mut view["properties"], true)?;
            for property in view["properties"].as_array_mut()? {
                if outcome.contains(&super::violation(property[1].as_str()?)) {
                    property[0] = "Always".into();
                    property[2] = path.as_str().into();
                }
            }
        }
        Some(views)
    }

    /// Corrects the kind of each property. Returns whether the search omits states.
    fn correct(&self, properties: &mut Value, is_done: bool) -> Option<bool> {
        let properties = properties.as_array_mut()?;
        let is_violated = |property: &Value| !property[2].is_null();
        let is_cut = self.is_full.load(Ordering::Relaxed) || properties.iter().any(is_violated);
        for property in properties {
            let is_left_out = self.left_out.contains(&property[1].as_str()?);
            let is_undecided = is_done && is_cut && !is_violated(property);
            property[0] = expectation(is_left_out, is_undecided).into();
        }
        Some(is_cut)
    }
}
