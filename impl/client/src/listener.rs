//! Detects a listener of another kind than the client is configured for.

use kraftig_connection::{ClientError, ClientOptions, Connection, HostPort};
use kraftig_wire::messages::controller_registration_request::ControllerRegistrationRequest;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::sasl_handshake_request::SaslHandshakeRequest;
use kraftig_wire::{ErrorCode, Str};

use crate::Error;

/// Returns whether the peer is the listener of a controller.
pub(crate) fn is_controller(connection: &Connection) -> bool {
    connection.version::<MetadataRequest>().is_err()
        && connection.version::<ControllerRegistrationRequest>().is_ok()
}

/// Returns the error of a request for a broker that was sent to a controller.
pub(crate) fn not_a_broker(address: &HostPort) -> Error {
    let message = format!(
        "{address} is a controller's port, and this request needs a broker. Use the address of a broker's listener, whose port is usually 9092."
    );
    Error::Response { code: ErrorCode::MISMATCHED_ENDPOINT_TYPE, message: Some(message.into()) }
}

/// Returns an error if a listener requires SASL. Such a listener closes the connection of a client
/// without SASL and gives no reason, but it lists its mechanisms in the response to a handshake.
pub(crate) async fn missing_sasl(
    address: &HostPort,
    options: &ClientOptions,
) -> Option<ClientError> {
    let connection = Connection::open(&address.host, address.port, options).await.ok()?;
    let response = connection.send(&SaslHandshakeRequest::default()).await.ok()?;
    let mechanisms: Vec<&str> = response.mechanisms.iter().map(Str::as_str).collect();
    let protocol =
        if options.security.current().tls.is_some() { "SASL_SSL" } else { "SASL_PLAINTEXT" };
    (ErrorCode(response.error_code) == ErrorCode::UNSUPPORTED_SASL_MECHANISM).then(|| {
        ClientError::Authentication(format!(
            "the listener requires SASL. Set security.protocol={protocol}, sasl.mechanism ({}) and sasl.jaas.config in the client's properties",
            mechanisms.join(" or ").escape_debug()
        ))
    })
}
