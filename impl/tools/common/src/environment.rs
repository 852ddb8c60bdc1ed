//! The variables that stand for `--bootstrap-server` and `--command-config`, and the default
//! address.

use std::env;
use std::ffi::{OsStr, OsString};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::Path;
use std::time::Duration;

use crate::client::{address, tidy_list};

/// The variable for `--bootstrap-server`.
pub const BOOTSTRAP_SERVER: &str = "KRAFTIG_BOOTSTRAP_SERVER";
/// The variable for `--command-config`.
pub const COMMAND_CONFIG: &str = "KRAFTIG_COMMAND_CONFIG";
/// The address without a flag and a variable.
pub const DEFAULT_ADDRESS: &str = "localhost:9092";
/// Timeout for a connection to [`DEFAULT_ADDRESS`].
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns whether the program is called as one of Kafka's scripts, which have no default address.
pub fn is_script() -> bool {
    let program = env::args_os().next().unwrap_or_default();
    Path::new(&program).file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b"kafka-"))
}

/// Fails unless [`DEFAULT_ADDRESS`] accepts connections. A client would retry for a minute.
pub fn probe_default_address() -> Result<(), String> {
    let mut sockets = DEFAULT_ADDRESS.to_socket_addrs().into_iter().flatten();
    if sockets.any(|socket| TcpStream::connect_timeout(&socket, PROBE_TIMEOUT).is_ok()) {
        return Ok(());
    }
    Err(format!(
        "No broker listens at {DEFAULT_ADDRESS}, the default address. Name one with \
         --bootstrap-server HOST:PORT or {BOOTSTRAP_SERVER}, or start one: kraftig quickstart"
    ))
}

/// Returns the value of a variable, unless it is empty.
pub fn variable(name: &str) -> Option<OsString> {
    env::var_os(name).filter(|value| !value.is_empty())
}

/// Returns the addresses in [`BOOTSTRAP_SERVER`], with commas between them, or else the default.
pub fn bootstrap_servers() -> Result<Option<String>, String> {
    match variable(BOOTSTRAP_SERVER) {
        Some(value) => addresses(&value).map(Some),
        None if is_script() => Ok(None),
        None => probe_default_address().map(|()| Some(DEFAULT_ADDRESS.to_owned())),
    }
}

/// Validates the value of [`BOOTSTRAP_SERVER`], and returns it as a list with commas.
pub fn addresses(value: &OsStr) -> Result<String, String> {
    let list = tidy_list(&value.to_string_lossy());
    for entry in list.split(',') {
        address(entry).map_err(|why| format!("{BOOTSTRAP_SERVER}: {why}."))?;
    }
    Ok(list)
}
