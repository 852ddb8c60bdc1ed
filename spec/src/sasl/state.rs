//! The states of a connection.

use std::collections::BTreeMap;

use kraftig_mutable::mutable;

use super::exchange::{Exchange, Failure, Identity, Progress};
use super::{Found, Lookup, Mechanism, Secret};

/// Minimum time between two re-authentications of a connection.
const MIN_REAUTHENTICATION_INTERVAL_MS: i64 = 1000;
/// Maximum number of characters of a client's text in a message.
const MAX_EXCERPT: usize = 50;

/// The configuration of a listener.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// The enabled mechanisms, with the maximum duration of a session in milliseconds. 0: no limit.
    pub mechanisms: BTreeMap<Mechanism, i64>,
}

/// An authenticated user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The name.
    pub name: String,
    /// Whether the client has authenticated by a delegation token.
    pub by_token: bool,
}

/// A received frame, or the result of a lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// An `ApiVersions` request.
    ApiVersions {
        /// Whether the server supports its version. The client repeats the request otherwise.
        is_supported: bool,
    },
    /// A `SaslHandshake` request.
    Handshake {
        /// The version. From 1 on, the client sends its tokens in `SaslAuthenticate` requests,
        /// otherwise without headers.
        version: i16,
        /// The name of the mechanism that the client has selected.
        mechanism: String,
    },
    /// A token in a `SaslAuthenticate` request, or without a header if
    /// [`State::expects_bare_token`].
    Token(Secret<Vec<u8>>),
    /// Any other request.
    Request,
    /// The result of a lookup.
    Found(Found),
}

/// What the server does after an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// It processes the request.
    Serve,
    /// It sends a response.
    Respond(Response),
    /// It sends a response. The client is authenticated from now on.
    Accept(User, Response),
    /// It looks something up. The result is the next event.
    LookUp(Lookup),
    /// It closes the connection after a delay, which slows attackers down.
    Refuse {
        /// A response to send before.
        response: Option<Response>,
        /// The reason for the log.
        reason: String,
    },
    /// It closes the connection, because the session has expired.
    Expire,
}

/// A response to the received frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// `SaslHandshake` without an error, with the enabled mechanisms.
    Handshake,
    /// `SaslHandshake` with the error `UNSUPPORTED_SASL_MECHANISM` and the enabled mechanisms.
    UnsupportedMechanism,
    /// A token: `SaslAuthenticate` without an error, or only the token if the client's had no
    /// header.
    Token {
        /// The token.
        token: Secret<Vec<u8>>,
        /// The duration of the session, or 0 if it has no limit or has not begun.
        session_lifetime_ms: i64,
    },
    /// `SaslAuthenticate` with the error `SASL_AUTHENTICATION_FAILED` and this message.
    Failure(String),
    /// The response of any API with the error `ILLEGAL_SASL_STATE`.
    IllegalState,
}

/// The authentication of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    pub(crate) phase: Phase,
    /// The session of an authenticated client. While it authenticates again, this is still the
    /// previous one.
    pub(crate) session: Option<Session>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Expects `ApiVersions` or `SaslHandshake`.
    #[default]
    Start,
    /// Expects `SaslHandshake`.
    Handshake,
    /// Expects a token or the result of a lookup.
    Exchange {
        mechanism: Mechanism,
        /// Whether tokens have headers.
        has_headers: bool,
        exchange: Exchange,
    },
    /// The client authenticates again by another mechanism. Its next token fails.
    OtherMechanism { mechanism: Mechanism, has_headers: bool },
    /// Serves requests.
    Ready,
    /// Closes the connection.
    Failed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Session {
    pub(crate) user: User,
    pub(crate) mechanism: Mechanism,
    pub(crate) expires_at_ms: Option<i64>,
    /// When the client last began to authenticate again.
    pub(crate) reauthenticated_at_ms: Option<i64>,
}

/// Processes an event. `now_ms` is a time in milliseconds that never decreases, of any origin.
#[mutable]
pub fn step(state: &mut State, rules: &Rules, event: Event, now_ms: i64) -> Action {
    match event {
        Event::Found(found) => state.go_on(rules, now_ms, |exchange| exchange.found(found, now_ms)),
        Event::Token(token) if state.is_in_exchange() => {
            state.go_on(rules, now_ms, |exchange| exchange.receive(&token.0))
        }
        Event::Handshake { version, mechanism } if state.accepts_handshake(now_ms) => {
            state.begin(rules, version, &mechanism, now_ms)
        }
        Event::ApiVersions { is_supported } if state.phase == Phase::Start => {
            if is_supported {
                state.phase = Phase::Handshake;
            }
            Action::Serve
        }
        _ if state.is_ready() => state.serve(now_ms),
        _ => state.refuse_request(),
    }
}

#[mutable]
impl State {
    /// Returns whether the next frame contains only a token, without the header of a request.
    pub fn expects_bare_token(&self) -> bool {
        matches!(
            self.phase,
            Phase::Exchange { has_headers: false, .. }
                | Phase::OtherMechanism { has_headers: false, .. }
        )
    }

    /// Returns whether the client has authenticated at least once.
    pub fn is_authenticated(&self) -> bool {
        self.session.is_some()
    }

    /// Returns whether requests are served until the session expires.
    pub fn is_ready(&self) -> bool {
        self.phase == Phase::Ready
    }

    /// Returns the messages that the client's proof must cover, while the server expects one.
    #[cfg(feature = "model")]
    pub(crate) fn signed_messages(&self) -> Option<&str> {
        match &self.phase {
            Phase::Exchange { exchange: Exchange::ScramProof(proof), .. } => {
                Some(&proof.challenge.messages)
            }
            _ => None,
        }
    }

    fn is_in_exchange(&self) -> bool {
        matches!(self.phase, Phase::Exchange { .. } | Phase::OtherMechanism { .. })
    }

    /// Returns whether the client may begin to authenticate.
    fn accepts_handshake(&self, now_ms: i64) -> bool {
        match (&self.phase, &self.session) {
            (Phase::Start | Phase::Handshake, _) => true,
            (Phase::Ready, Some(Session { expires_at_ms: Some(_), reauthenticated_at_ms, .. })) => {
                reauthenticated_at_ms
                    .is_none_or(|last| now_ms - last >= MIN_REAUTHENTICATION_INTERVAL_MS)
            }
            _ => false,
        }
    }

    /// Processes a request of an authenticated client.
    fn serve(&mut self, now_ms: i64) -> Action {
        let expires_at_ms = self.session.as_ref().and_then(|session| session.expires_at_ms);
        if expires_at_ms.is_some_and(|time| now_ms >= time) {
            self.phase = Phase::Failed;
            return Action::Expire;
        }
        Action::Serve
    }

    fn begin(&mut self, rules: &Rules, version: i16, name: &str, now_ms: i64) -> Action {
        let enabled =
            Mechanism::find(name).filter(|mechanism| rules.mechanisms.contains_key(mechanism));
        let Some(mechanism) = enabled else {
            let name: String = name.chars().take(MAX_EXCERPT).collect();
            let reason = format!("Unsupported SASL mechanism {name}");
            return self.fail(Some(Response::UnsupportedMechanism), reason);
        };
        let has_headers = version > 0;
        if let Some(session) = &mut self.session {
            session.reauthenticated_at_ms = Some(now_ms);
        }
        let former = self.session.as_ref().map(|session| session.mechanism);
        self.phase = if former.is_none_or(|former| former == mechanism) {
            let exchange = Exchange::Start(mechanism);
            Phase::Exchange { mechanism, has_headers, exchange }
        } else {
            Phase::OtherMechanism { mechanism, has_headers }
        };
        Action::Respond(Response::Handshake)
    }

    /// Continues the exchange.
    fn go_on(
        &mut self,
        rules: &Rules,
        now_ms: i64,
        next: impl FnOnce(Exchange) -> Result<Progress, Failure>,
    ) -> Action {
        // A failure is final, whatever follows.
        let (mechanism, has_headers, exchange) =
            match std::mem::replace(&mut self.phase, Phase::Failed) {
                Phase::Exchange { mechanism, has_headers, exchange } => {
                    (mechanism, has_headers, exchange)
                }
                Phase::OtherMechanism { mechanism, .. } => return self.refuse_mechanism(mechanism),
                _ => return self.fail(None, "Unexpected SASL token".to_owned()),
            };
        let respond = |token: Vec<u8>, session_lifetime_ms| Response::Token {
            token: Secret(token),
            session_lifetime_ms,
        };
        // A failure has a response only if the client's token had a header.
        let fail = |state: &mut Self, message: String| {
            let response = has_headers.then(|| Response::Failure(message.clone()));
            state.fail(response, message)
        };
        match next(exchange) {
            Ok(Progress::Reply(exchange, token)) => {
                self.phase = Phase::Exchange { mechanism, has_headers, exchange };
                Action::Respond(respond(token, 0))
            }
            Ok(Progress::LookUp(exchange, lookup)) => {
                self.phase = Phase::Exchange { mechanism, has_headers, exchange };
                Action::LookUp(lookup)
            }
            Ok(Progress::Done(identity, token)) => {
                let max_session_ms = rules.mechanisms.get(&mechanism).copied().unwrap_or_default();
                match self.accept(mechanism, identity, max_session_ms, now_ms) {
                    Ok((user, lifetime_ms)) => Action::Accept(user, respond(token, lifetime_ms)),
                    Err(message) => fail(self, message),
                }
            }
            Err(failure) => {
                let message = match failure {
                    Failure::Message(message) => message,
                    Failure::InvalidCredentials => format!(
                        "Authentication failed during {} due to invalid credentials with SASL mechanism {}",
                        if self.is_authenticated() {
                            "re-authentication"
                        } else {
                            "authentication"
                        },
                        mechanism.name()
                    ),
                };
                fail(self, message)
            }
        }
    }

    /// Begins a session. Returns the user and the duration of the session, or an error if the
    /// client has changed its user.
    fn accept(
        &mut self,
        mechanism: Mechanism,
        identity: Identity,
        max_session_ms: i64,
        now_ms: i64,
    ) -> Result<(User, i64), String> {
        let Identity { user, expires_at_ms } = identity;
        let former = self.session.as_ref();
        if let Some(former) = former
            && former.user.name != user.name
        {
            return Err(format!(
                "Cannot change principals during re-authentication from User.{}: User.{}",
                former.user.name, user.name
            ));
        }
        let limit = (max_session_ms > 0).then(|| now_ms.saturating_add(max_session_ms));
        let expires_at_ms = [expires_at_ms, limit].into_iter().flatten().min();
        let reauthenticated_at_ms = former.and_then(|former| former.reauthenticated_at_ms);
        self.session =
            Some(Session { user: user.clone(), mechanism, expires_at_ms, reauthenticated_at_ms });
        self.phase = Phase::Ready;
        let lifetime_ms = expires_at_ms.map_or(0, |time| time.saturating_sub(now_ms).max(0));
        Ok((user, lifetime_ms))
    }

    fn refuse_request(&mut self) -> Action {
        let (response, reason) = if self.is_in_exchange() {
            (Some(Response::IllegalState), "Unexpected Kafka request during SASL authentication")
        } else {
            let reason = "Unexpected Kafka request during SASL handshake: the client may be configured without SASL";
            (None, reason)
        };
        self.fail(response, reason.to_owned())
    }

    fn refuse_mechanism(&mut self, mechanism: Mechanism) -> Action {
        let former = self.session.as_ref().map_or("", |session| session.mechanism.name());
        self.fail(
            None,
            format!(
                "SASL mechanism '{}' requested by client is not supported for re-authentication of mechanism '{former}'",
                mechanism.name()
            ),
        )
    }

    fn fail(&mut self, response: Option<Response>, reason: String) -> Action {
        self.phase = Phase::Failed;
        Action::Refuse { response, reason }
    }
}
