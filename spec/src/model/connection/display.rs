//! States and actions as text.

use std::fmt;

use super::actions::Action;
use super::state::{Outcome, Request, Response, State};
use crate::model::system::Fields;

/// The names of the lanes.
pub(super) const LANES: [&str; 3] = ["client", "connection", "partition"];

/// The fields of each lane.
pub(super) fn state_fields(state: &State) -> Vec<Fields> {
    let unread = state.numbered().skip(state.started.into());
    let unread = unread.map(|(number, request)| format!("#{} {request}", number + 1));
    let status = match (state.is_closed, state.pipeline.is_closing) {
        (true, _) => "closed",
        (false, true) => "closing",
        (false, false) => "",
    };
    vec![
        vec![("received", list(&state.responses))],
        vec![
            ("", status.to_owned()),
            ("unread", list(unread)),
            ("pending", list(&state.pipeline.pending)),
        ],
        vec![
            ("log", list(state.log.iter().map(|number| format!("#{}", number + 1)))),
            ("high watermark", state.high_watermark.to_string()),
        ],
    ]
}

fn list(items: impl IntoIterator<Item = impl fmt::Display>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Produce { acks, is_valid } = *self else { return f.write_str("read") };
        let acks = if acks == -1 { "all".to_owned() } else { acks.to_string() };
        write!(f, "{}write with acks={acks}", if is_valid { "" } else { "refused " })
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "#{} ", self.request + 1)?;
        match self.outcome {
            Outcome::Committed(offset) => write!(f, "commit at {offset}"),
            Outcome::Appended(offset) => write!(f, "append at {offset}"),
            Outcome::Failed => f.write_str("error"),
            Outcome::HighWatermark(offset) => write!(f, "high watermark {offset}"),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Send(request) => write!(f, "the client sends a {request}"),
            Self::Start(count) => write!(f, "{count} request(s) start"),
            Self::Commit => f.write_str("a record is committed"),
            Self::Fail(request) => write!(f, "#{} fails while it waits", request + 1),
            Self::Respond => f.write_str("a response is sent"),
            Self::Close => f.write_str("the connection is closed"),
        }
    }
}
