//! A connection: the server's state, and what the model knows of it independently.

use super::account::TOKEN_END;
use super::actions::Frame;
use super::invariants::{Check, Violations};
use super::witnesses::Witness;
use crate::sasl::{Action, Mechanism, Response, State, User};

/// The duration of sessions by SCRAM in seconds.
pub(super) const SESSION_SECONDS: u8 = 1;

/// A connection.
#[derive(Clone, Debug, Default)]
pub(super) struct Connection {
    pub(super) server: State,
    pub(super) stage: Stage,
    /// The mechanism of the last handshake.
    pub(super) mechanism: Option<Mechanism>,
    /// The user as which the client was last authenticated.
    pub(super) user: Option<String>,
    /// The last nonce that the client has received.
    pub(super) nonce: Option<String>,
}

/// What a client may do on a connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    /// It may send `ApiVersions`.
    #[default]
    New,
    /// It authenticates.
    Authenticating,
    /// Its requests are served until this second.
    Authenticated { until: Option<u8> },
    /// The connection is closed.
    Closed,
}

impl Stage {
    /// Whether the connection has a session that has ended by this second.
    pub(super) fn has_expired(self, clock: u8) -> bool {
        matches!(self, Self::Authenticated { until: Some(until) } if clock >= until)
    }
}

impl Connection {
    /// Checks an action of the server, and updates the model's part of the connection. Returns the
    /// violated properties and the witnesses.
    pub(super) fn observe(
        &mut self,
        number: usize,
        frame: Frame,
        nonce: Option<&str>,
        action: &Action,
        clock: u8,
    ) -> (Violations, u64) {
        let (mut broken, mut seen) = (0, 0);
        match action {
            Action::Serve => {
                broken |= Check::serve(self.stage, frame, clock);
                let is_authenticated = matches!(self.stage, Stage::Authenticated { .. });
                seen |= Witness::Served.when(is_authenticated && !self.stage.has_expired(clock));
            }
            Action::Respond(Response::Handshake) => {
                if self.stage != Stage::Closed {
                    self.stage = Stage::Authenticating;
                }
                if let Frame::Handshake(mechanism) = frame {
                    self.mechanism = Some(mechanism);
                }
            }
            Action::Accept(User { name, by_token }, _) => {
                broken |= Check::accept(self, number, name, nonce);
                seen |= match (&self.user, by_token) {
                    (Some(_), _) => Witness::Renewed.bit(),
                    (None, true) => Witness::ByToken.bit(),
                    (None, false) => Witness::Authenticated.bit(),
                };
                let token = (*by_token || self.mechanism == Some(Mechanism::OauthBearer))
                    .then_some(TOKEN_END);
                let session = (self.mechanism == Some(Mechanism::ScramSha256))
                    .then_some(clock + SESSION_SECONDS);
                let until = [token, session].into_iter().flatten().min();
                self.user = Some(name.clone());
                self.stage = Stage::Authenticated { until };
            }
            Action::Expire => {
                seen |= Witness::Expired.bit();
                self.stage = Stage::Closed;
            }
            Action::Refuse { .. } => {
                if let Frame::Repeated(_) = frame {
                    seen |= Witness::RepetitionFails.bit();
                }
                if let (Some(_), Stage::Authenticating) = (&self.user, self.stage) {
                    seen |= Witness::RenewalFails.bit();
                }
                self.stage = Stage::Closed;
            }
            Action::Respond(_) | Action::LookUp(_) => {}
        }
        (broken, seen)
    }
}
