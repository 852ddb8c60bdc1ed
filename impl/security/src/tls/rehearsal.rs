//! Handshakes in memory, which check a configuration before it is used.

use std::sync::Arc;

use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, Connection, Error, ServerConfig, ServerConnection};

use super::errors::describe;
use super::trust::Role;

/// Performs a handshake between a client and a server. An error describes why one of them rejects
/// the other.
pub(super) fn handshake(
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
) -> Result<(), String> {
    let host = ServerName::try_from("localhost").expect("a valid name");
    let mut client =
        Connection::from(ClientConnection::new(client, host).map_err(|error| error.to_string())?);
    let mut server =
        Connection::from(ServerConnection::new(server).map_err(|error| error.to_string())?);
    while client.wants_write() || server.wants_write() {
        deliver(&mut client, &mut server).map_err(|error| describe(&error, Role::Client))?;
        deliver(&mut server, &mut client).map_err(|error| describe(&error, Role::Server))?;
    }
    Ok(())
}

/// Moves all pending messages from one side to the other, which processes them.
fn deliver(sender: &mut Connection, receiver: &mut Connection) -> Result<(), Error> {
    let io_error = |error: std::io::Error| Error::General(error.to_string());
    let mut messages = Vec::new();
    while sender.wants_write() {
        sender.write_tls(&mut messages).map_err(io_error)?;
    }
    let mut unread = messages.as_slice();
    while !unread.is_empty() {
        receiver.read_tls(&mut unread).map_err(io_error)?;
        receiver.process_new_packets()?;
    }
    Ok(())
}
