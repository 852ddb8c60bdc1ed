//! A server of the attacker, which does not know the client's password.

use super::account::Account;
use super::actions::{Action, Transition};
use super::invariants::{Check, Violations};
use super::state::State;
use super::witnesses::Witness;
use crate::sasl::{ClientExchange, ExchangeError, Login, Mechanism};

/// Lets the client authenticate to the attacker's server.
pub(super) fn meet_impostor(state: &State, enabled: Violations) -> Transition {
    let is_accepted = is_accepted();
    let violations = Check::impostor(is_accepted) & enabled;
    Transition {
        action: Action::MeetImpostor,
        next: State { violations, ..*state },
        seen: Witness::ImpostorFails.when(!is_accepted),
        is_fault: false,
    }
}

/// Whether the client accepts the attacker's server.
pub(super) fn is_accepted() -> bool {
    authenticate() == Ok(None)
}

/// Returns the client's response to the last message of the attacker's server.
fn authenticate() -> Result<Option<Vec<u8>>, ExchangeError> {
    let login = Login::Scram {
        mechanism: Mechanism::ScramSha256,
        username: Account::Alice.name().to_owned(),
        password: Account::Alice.name().to_owned(),
        is_token: false,
    };
    let (mut client, _) = ClientExchange::start(&login, "c");
    let proof = client.receive(b"r=c0,s=AA==,i=4096")?.unwrap_or_default();
    // The server has no signature of its own, and returns the client's proof.
    let proof = String::from_utf8_lossy(&proof);
    let (_, signature) = proof.rsplit_once(",p=").unwrap_or_default();
    client.receive(format!("v={signature}").as_bytes())
}
