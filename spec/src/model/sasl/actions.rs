//! The actions of the model, and the successors of a state.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use super::account::Account;
use super::connection::Connection;
use super::impostor::meet_impostor;
use super::invariants::{Check, Violations};
use super::model::Authentication;
use super::state::{ATTACKER, SECOND_MS, State};
use crate::model::System as _;
use crate::sasl::{Action as Decision, Event, Mechanism, Response, Secret, step};

/// An action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// A client sends a frame.
    Send {
        /// The number of the connection.
        connection: u8,
        /// The frame.
        frame: Frame,
    },
    /// The client authenticates by SCRAM to a server of the attacker.
    MeetImpostor,
    /// A second passes.
    Wait,
}

/// A frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Frame {
    /// `ApiVersions`.
    ApiVersions,
    /// `SaslHandshake`.
    Handshake(Mechanism),
    /// A request that only authenticated clients may send.
    Request,
    /// The token of PLAIN.
    Plain {
        /// The user.
        user: Account,
        /// The account whose password is sent.
        password: Account,
        /// The name as which the client wants to act, or `None` for that of the user.
        acts_as: Option<Account>,
    },
    /// The first token of SCRAM.
    First {
        /// The user or delegation token.
        account: Account,
        /// The name as which the client wants to act, or `None` for that of the user.
        acts_as: Option<Account>,
    },
    /// The last token of SCRAM.
    Proof {
        /// The account whose password is proved.
        password: Account,
        /// Whether it contains the nonce of the exchange, and not only the client's part.
        has_nonce: bool,
    },
    /// A proof that the client has sent before, in the order of their first use.
    Repeated(u8),
    /// The first token of OAUTHBEARER.
    Oauth {
        /// The user whose token is sent, or `None` for an invalid one.
        owner: Option<Account>,
        /// The name as which the client wants to act, or `None` for that of the owner.
        acts_as: Option<Account>,
    },
    /// The client acknowledges an error of OAUTHBEARER.
    Acknowledge,
}

/// An action and the resulting state.
pub type Transition = crate::model::Transition<Action, State>;

/// The client's part of each nonce. A server must be safe even if a client repeats it.
pub(super) const CLIENT_NONCE: &str = "c";

/// The frames that a client can send, with the resulting state and the witnesses.
pub(super) type Steps = Arc<[(Frame, State, u64)]>;

/// The proofs that the client has sent, in the order of their first use.
pub(super) type Proofs = Vec<Vec<u8>>;

impl Authentication {
    pub(super) fn find_successors(&self, state: &State, enabled: Violations) -> Vec<Transition> {
        let mut found = Vec::new();
        if state.clock < self.bounds.seconds {
            let next = State { clock: state.clock + 1, violations: 0, ..*state };
            found.push(Transition { action: Action::Wait, next, seen: 0, is_fault: false });
        }
        // The result depends on no state, so that the initial one suffices.
        if usize::from(self.bounds.connections) > ATTACKER && *state == self.initial() {
            found.push(meet_impostor(state, enabled));
        }
        for number in 0..usize::from(self.bounds.connections) {
            // A step depends on no other connection, so that most steps are known.
            let fingerprint = state.connections[number];
            let part = State { connections: [fingerprint; 2], violations: 0, ..*state };
            let steps = self.steps.get_or_insert((part, number), || self.steps_of(&part, number));
            for (frame, next, seen) in steps.iter() {
                let mut connections = state.connections;
                connections[number] = next.connections[number];
                let next = State { connections, violations: next.violations & enabled, ..*next };
                let action = Action::Send { connection: number as u8, frame: *frame };
                found.push(Transition { action, next, seen: *seen, is_fault: false });
            }
        }
        found
    }

    /// Returns the steps of one connection.
    fn steps_of(&self, state: &State, number: usize) -> Steps {
        let proofs = self.proofs.get(state.proofs);
        let connection = self.connections.get(state.connections[number]);
        // Without the server's message, a client cannot create a proof.
        let has_challenge = connection.server.signed_messages().is_some();
        let frames = frames(number, proofs.len() as u8).into_iter();
        let frames = frames.filter(|it| has_challenge || !matches!(it, Frame::Proof { .. }));
        let step = |frame| {
            let event = self.event(&connection, frame, &proofs);
            let (next, seen) = self.send(state, &connection, number, frame, event, &proofs)?;
            Some((frame, next, seen))
        };
        frames.filter_map(step).collect()
    }

    /// Delivers a frame to the server. Returns `None` beyond the bounds.
    fn send(
        &self,
        state: &State,
        connection: &Connection,
        number: usize,
        frame: Frame,
        event: Event,
        proofs: &Proofs,
    ) -> Option<(State, u64)> {
        let mut next = State { violations: 0, ..*state };
        let mut connection = connection.clone();
        let token =
            if let Event::Token(Secret(token)) = &event { token.clone() } else { Vec::new() };
        let (decision, nonce) = self.decide(state, &mut connection, event);
        let new_nonce = nonce.filter(|_| matches!(frame, Frame::First { .. }));
        let (broken, seen) = connection.observe(
            number,
            frame,
            nonce_of(&token).filter(|_| is_proof(frame)),
            &decision,
            state.clock,
        );
        next.violations |= broken;
        if let (Decision::Respond(Response::Token { token, .. }), Some(new)) =
            (&decision, new_nonce)
        {
            let nonce = nonce_of(&token.0).unwrap_or_default();
            next.violations |= Check::challenge(nonce, &new);
            connection.nonce = Some(nonce.to_owned());
            next.nonces += 1;
            if next.nonces > self.bounds.exchanges {
                return None;
            }
        }
        if let Frame::Proof { .. } = frame
            && number != ATTACKER
            && usize::from(self.bounds.connections) > ATTACKER
            && !proofs.contains(&token)
        {
            let mut proofs = proofs.clone();
            proofs.push(token);
            next.proofs = self.proofs.insert(proofs);
        }
        next.connections[number] = self.connections.insert(connection);
        Some((next, seen))
    }

    /// Returns the server's decision on an event. If it needs credentials, also returns the nonce
    /// that is created with them.
    pub(super) fn decide(
        &self,
        state: &State,
        connection: &mut Connection,
        event: Event,
    ) -> (Decision, Option<String>) {
        let now_ms = i64::from(state.clock) * SECOND_MS;
        let decision = step(&mut connection.server, &self.rules, event, now_ms);
        let Decision::LookUp(lookup) = &decision else { return (decision, None) };
        let nonce = state.nonces.to_string();
        let found = self.accounts.find(lookup, state.clock, nonce.clone());
        (step(&mut connection.server, &self.rules, Event::Found(found), now_ms), Some(nonce))
    }

    /// Returns the event for a frame.
    pub(super) fn event(&self, connection: &Connection, frame: Frame, proofs: &Proofs) -> Event {
        let name = |account: Option<Account>| account.map_or("", Account::name);
        let token = match frame {
            Frame::ApiVersions => return Event::ApiVersions { is_supported: true },
            Frame::Request => return Event::Request,
            Frame::Handshake(mechanism) => {
                return Event::Handshake { version: 1, mechanism: mechanism.name().to_owned() };
            }
            Frame::Plain { user, password, acts_as } => {
                format!("{}\0{user}\0{password}", name(acts_as)).into_bytes()
            }
            Frame::First { account, acts_as } => {
                let acts_as = acts_as.map_or_default(|name| format!("a={name}"));
                let extension = if account == Account::Token { ",tokenauth=true" } else { "" };
                format!("n,{acts_as},n={account},r={CLIENT_NONCE}{extension}").into_bytes()
            }
            Frame::Proof { password, has_nonce } => self.prove(connection, password, has_nonce),
            Frame::Repeated(number) => proofs[usize::from(number)].clone(),
            Frame::Oauth { owner, acts_as } => {
                let acts_as = acts_as.map_or_default(|name| format!("a={name}"));
                let token = owner.map_or("invalid", Account::name);
                format!("n,{acts_as},\x01auth=Bearer {token}\x01\x01").into_bytes()
            }
            Frame::Acknowledge => vec![1],
        };
        Event::Token(Secret(token))
    }

    /// Returns a proof for the messages of the current exchange.
    fn prove(&self, connection: &Connection, password: Account, has_nonce: bool) -> Vec<u8> {
        let nonce = connection.nonce.as_deref().filter(|_| has_nonce).unwrap_or(CLIENT_NONCE);
        let last = format!("c=biws,r={nonce}");
        let messages = connection.server.signed_messages().unwrap_or_default();
        let proof = self.accounts.proof(password, &format!("{messages},{last}"));
        format!("{last},p={}", BASE64_STANDARD.encode(proof)).into_bytes()
    }
}

/// Returns the frames that a client may send.
fn frames(connection: usize, proofs: u8) -> Vec<Frame> {
    let mechanisms = [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::OauthBearer];
    let mut frames = vec![Frame::ApiVersions, Frame::Request, Frame::Acknowledge];
    frames.extend(mechanisms.map(Frame::Handshake));
    let foreign = Account::foreign(connection);
    let own = Account::of(connection);
    for acts_as in [None, Some(foreign)] {
        for account in own.iter().copied() {
            frames.push(Frame::Plain { user: account, password: account, acts_as });
            frames.push(Frame::First { account, acts_as });
            frames.push(Frame::Oauth { owner: Some(account), acts_as });
        }
        frames.push(Frame::Oauth { owner: None, acts_as });
    }
    frames.push(Frame::Plain { user: foreign, password: own[0], acts_as: None });
    frames.push(Frame::First { account: foreign, acts_as: None });
    for password in own.iter().copied() {
        frames.extend([true, false].map(|has_nonce| Frame::Proof { password, has_nonce }));
    }
    if connection == ATTACKER {
        frames.extend((0..proofs).map(Frame::Repeated));
    }
    frames
}

fn is_proof(frame: Frame) -> bool {
    matches!(frame, Frame::Proof { .. } | Frame::Repeated(_))
}

/// Returns the nonce in a message of SCRAM.
pub(super) fn nonce_of(message: &[u8]) -> Option<&str> {
    let text = str::from_utf8(message).ok()?;
    text.split(',').find_map(|attribute| attribute.strip_prefix("r="))
}
