//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::bounds::Bounds;

witnesses! {
    |bounds: Bounds|
    /// A client is authenticated by a password.
    Authenticated = "authenticated by a password",
    /// A client is authenticated by a delegation token.
    ByToken = "authenticated by a delegation token",
    /// A request is served.
    Served = "request served",
    /// A client authenticates again.
    Renewed = "authenticated again",
    /// A client fails to authenticate again.
    RenewalFails = "second authentication fails",
    /// A request arrives after the end of its session.
    Expired = "session expired" if bounds.seconds > 0,
    /// The attacker repeats a proof, and is rejected.
    RepetitionFails = "repeated proof rejected" if bounds.connections > 1,
    /// The client rejects a server of the attacker.
    ImpostorFails = "attacker's server rejected" if bounds.connections > 1,
}
