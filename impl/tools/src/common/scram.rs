//! The parameters of new SCRAM credentials.

use std::ops::RangeInclusive;

use kraftig_spec::sasl::ScramHash;
use kraftig_tools_common::output::Failure;
use kraftig_wire::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;

/// The number of iterations if none is given.
pub(crate) const DEFAULT_ITERATIONS: u32 = 4096;
/// The numbers of iterations that a controller accepts.
pub(crate) const ITERATIONS: RangeInclusive<u32> = 4096..=16384;

/// Returns a random salt.
pub(crate) fn new_salt() -> Result<Vec<u8>, Failure> {
    let mut salt = vec![0; 16];
    getrandom::fill(&mut salt)?;
    Ok(salt)
}

/// Derives a credential for a request, which then contains only the salted password.
pub(crate) fn upsertion(
    user: &str,
    hash: ScramHash,
    password: &str,
    iterations: u32,
) -> Result<ScramCredentialUpsertion, Failure> {
    let salt = new_salt()?;
    Ok(ScramCredentialUpsertion {
        name: user.into(),
        mechanism: hash.id(),
        iterations: iterations as i32,
        salted_password: hash.salted_password(password, &salt, iterations).into(),
        salt: salt.into(),
    })
}
