//! Safety properties of the authentication.

properties! {
    /// A property of a step.
    pub enum Property: u8 {
        /// A client is authenticated only as a user whose password or token it has.
        UserIsProved,
        /// Requests are served only between an authentication and the next handshake, except
        /// ApiVersions before the first one.
        ServedIsAuthenticated,
        /// No request is served after a failure.
        FailureIsFinal,
        /// No request is served after the session has expired.
        ExpiredServesNothing,
        /// A client that authenticates again has the same user as before.
        UserStays,
        /// The nonce of an exchange consists of the client's nonce and a new one of the server.
        NonceIsFresh,
        /// A proof is accepted only with the nonce of its exchange.
        NonceIsRepeated,
        /// A client that uses SCRAM accepts only a server that knows its password.
        ServerIsProved,
    }
}
