//! The actions of the model, and the successors of a state.

use super::bounds::Bounds;
use super::state::{Outcome, Request, Response, State};
use crate::connection::{Kind, ends_group};

/// An action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The client sends a request.
    Send(Request),
    /// The node starts this number of requests as one group.
    Start(u8),
    /// The high watermark passes a record.
    Commit,
    /// The request with this number fails while it waits for its commit.
    Fail(u8),
    /// The node sends a response.
    Respond,
    /// The node closes the connection.
    Close,
}

impl State {
    /// Returns the possible actions.
    pub(super) fn actions(&self, bounds: Bounds) -> Vec<Action> {
        let mut actions = Vec::new();
        if self.is_closed {
            return actions;
        }
        if self.requests.len() < usize::from(bounds.requests) {
            actions.extend(Request::ALL.map(Action::Send));
        }
        actions.extend((1..=self.largest_group() as u8).map(Action::Start));
        if usize::from(self.high_watermark) < self.log.len() {
            actions.push(Action::Commit);
        }
        actions.extend(self.waiting().map(|response| Action::Fail(response.request)));
        if self.clone().next_response().is_some() {
            actions.push(Action::Respond);
        }
        if self.pipeline.is_finished() {
            actions.push(Action::Close);
        }
        actions
    }

    /// Executes a possible action.
    pub(super) fn apply(&mut self, action: Action) {
        match action {
            Action::Send(request) => self.requests.push(request),
            Action::Start(count) => (0..count).for_each(|_| self.start_next()),
            Action::Commit => self.high_watermark += 1,
            Action::Fail(request) => {
                let mut pending = self.pipeline.pending.iter_mut();
                let response = pending.find(|response| response.request == request);
                response.expect("the request waits").outcome = Outcome::Failed;
            }
            Action::Respond => {
                let response = self.next_response();
                self.responses.extend(response);
            }
            Action::Close => self.is_closed = true,
        }
    }

    /// Returns the maximum number of unread requests that may start together.
    fn largest_group(&self) -> usize {
        if self.unread().first() == Some(&Request::Read) {
            return self.pipeline.startable(Kind::Other);
        }
        let mut count = 0;
        for request in self.unread().iter().take(self.pipeline.startable(Kind::Produce)) {
            let Request::Produce { acks, .. } = *request else { break };
            count += 1;
            if ends_group(acks) {
                break;
            }
        }
        count
    }

    fn start_next(&mut self) {
        let (request, number, offset) = (self.unread()[0], self.started, self.log.len() as u8);
        self.started += 1;
        let outcome = match request {
            Request::Read => Outcome::HighWatermark(self.high_watermark),
            Request::Produce { is_valid: false, .. } => Outcome::Failed,
            Request::Produce { acks, is_valid: true } => {
                self.log.push(number);
                if acks == -1 { Outcome::Committed(offset) } else { Outcome::Appended(offset) }
            }
        };
        if request.has_response() {
            self.pipeline.push(Response { request: number, outcome });
        } else if outcome == Outcome::Failed {
            self.pipeline.close();
        }
    }

    fn next_response(&mut self) -> Option<Response> {
        let high_watermark = self.high_watermark;
        self.pipeline.pop_ready(|response| response.is_ready(high_watermark))
    }
}
