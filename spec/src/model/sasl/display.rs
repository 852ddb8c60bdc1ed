//! States and actions as text.

use std::fmt;

use super::actions::{Action, Frame};
use super::bounds::Bounds;
use super::connection::{Connection, Stage};
use super::drawing::SERVER;
use super::model::Authentication;
use super::state::{ATTACKER, State};
use crate::model::Lane;
use crate::model::kit::Fields;

display_as_debug!(State);

/// The lanes of the client, the server, and the attacker if there is one.
pub(super) fn lanes(bounds: Bounds) -> Vec<Lane> {
    let names = ["client", "server", "attacker"].into_iter();
    names.take(usize::from(bounds.connections) + 1).map(Lane::node).collect()
}

/// The fields of each lane.
pub(super) fn state_fields(model: &Authentication, state: &State) -> Vec<Fields> {
    let connections = state.connections.iter().take(model.bounds.connections.into());
    let mut lanes: Vec<_> = connections
        .map(|fingerprint| connection_fields(&model.connections.get(*fingerprint)))
        .collect();
    lanes.insert(SERVER, vec![("time", format!("{} s", state.clock))]);
    lanes
}

fn connection_fields(connection: &Connection) -> Fields {
    let (stage, until) = match connection.stage {
        Stage::New => ("connected", None),
        Stage::Authenticating => ("authenticating", None),
        Stage::Authenticated { until } => ("authenticated", until),
        Stage::Closed => ("closed", None),
    };
    vec![
        ("role", stage.to_owned()),
        ("user", connection.user.clone().unwrap_or_default()),
        ("session ends at", until.map_or_default(|until| format!("{until} s"))),
        ("nonce", connection.nonce.clone().unwrap_or_default()),
    ]
}

/// The name of a connection's client.
pub(super) fn client(connection: usize) -> &'static str {
    if connection == ATTACKER { "attacker" } else { "client" }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Send { connection, frame } => {
                write!(f, "{} sends {frame}", client(usize::from(*connection)))
            }
            Self::MeetImpostor => f.write_str("client authenticates to the attacker's server"),
            Self::Wait => f.write_str("a second passes"),
        }
    }
}

impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let acts_as = match self {
            Self::ApiVersions => return f.write_str("ApiVersions"),
            Self::Handshake(mechanism) => return write!(f, "SaslHandshake {}", mechanism.name()),
            Self::Request => return f.write_str("a request"),
            Self::Plain { user, password, acts_as } => {
                write!(f, "the user name {user} and the password of {password}")?;
                acts_as
            }
            Self::First { account, acts_as } => {
                write!(f, "the user name {account}")?;
                acts_as
            }
            Self::Proof { password, has_nonce } => {
                let nonce = if *has_nonce { "" } else { " with an incomplete nonce" };
                return write!(f, "a proof of {password}'s password{nonce}");
            }
            Self::Repeated(number) => return write!(f, "proof {} of the client", number + 1),
            Self::Oauth { owner, acts_as } => {
                match owner {
                    Some(owner) => write!(f, "an OAuth token of {owner}")?,
                    None => f.write_str("an invalid OAuth token")?,
                }
                acts_as
            }
            Self::Acknowledge => return f.write_str("an acknowledgement"),
        };
        acts_as.map_or(Ok(()), |name| write!(f, " to act as {name}"))
    }
}
