//! Parses `controller.quorum.voters` and `controller.quorum.bootstrap.servers`.

use kraftig_spec::types::NodeId;

use super::values::{entries, trim};
use super::{ConfigError, HostPort, config_error};

/// A static voter of the metadata quorum (KIP-595).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// The node id.
    pub id: NodeId,
    /// The address of its controller listener.
    pub address: HostPort,
}

const VOTERS: &str = "controller.quorum.voters";
const BOOTSTRAP_SERVERS: &str = "controller.quorum.bootstrap.servers";

/// Parses `1@host:9093,2@...`. As in Kafka, ids may repeat, and hosts need not exist.
pub(super) fn parse_voters(text: &str) -> Result<Vec<Voter>, ConfigError> {
    let refuse = |rule: String| {
        let way_out = "Write each voter as id@host:port, with commas between them: controller.quorum.voters=1@localhost:9093";
        config_error(VOTERS, Some(text), rule, way_out)
    };
    let form = "Each entry should be in the form `{id}@{host}:{port}`.";
    entries(text)
        .into_iter()
        .map(|entry| {
            let Some((id, address)) = entry.split_once('@').filter(|(_, rest)| !rest.contains('@'))
            else {
                return Err(refuse(format!("Invalid configuration value for {VOTERS}. {form}")));
            };
            let id = id
                .parse()
                .map_err(|_| refuse(format!("Failed to parse voter ID as an integer from {id}")))?;
            let address = parse_host_port(address).map_err(|why| match why {
                NoHostPort::Form => refuse(format!(
                    "Failed to parse host name from entry {entry} for the configuration {VOTERS}. {form}"
                )),
                NoHostPort::Port(port) => out_of_range(VOTERS, text, &port),
            })?;
            Ok(Voter { id: NodeId(id), address })
        })
        .collect()
}

/// Parses `host:9093,...`.
pub(super) fn parse_bootstrap_servers(text: &str) -> Result<Vec<HostPort>, ConfigError> {
    entries(text)
        .into_iter()
        .map(|entry| {
            parse_host_port(entry).map_err(|why| match why {
                NoHostPort::Form => {
                    let rule = format!(
                        "Failed to parse host name from {entry} for the configuration {BOOTSTRAP_SERVERS}. Each entry should be in the form \"{{host}}:{{port}}\""
                    );
                    let way_out = "Write each controller as host:port, with commas between them.";
                    config_error(BOOTSTRAP_SERVERS, Some(text), rule, way_out)
                }
                NoHostPort::Port(port) => out_of_range(BOOTSTRAP_SERVERS, text, &port),
            })
        })
        .collect()
}

/// Why an address is invalid.
pub(super) enum NoHostPort {
    /// It does not have the form `host:port`.
    Form,
    /// The port is invalid.
    Port(String),
}

/// Instructions for an invalid port.
pub(super) const PORTS: &str = "Write a port from 1 to 65535.";

fn out_of_range(key: &str, text: &str, port: &str) -> ConfigError {
    config_error(key, Some(text), format!("port out of range:{port}"), PORTS)
}

/// Parses a port.
pub(super) fn parse_port(text: &str) -> Result<u16, NoHostPort> {
    if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(NoHostPort::Form);
    }
    text.parse().map_err(|_| NoHostPort::Port(text.to_owned()))
}

/// Parses `host:port` or `[host]:port`. The last colon is the separator, so an IPv6 address needs
/// no brackets. As in Kafka, the name of a listener can precede: `NAME://host:port`.
fn parse_host_port(text: &str) -> Result<HostPort, NoHostPort> {
    let address = match trim(text).split_once("://") {
        Some((name, address)) if is_host(name) && !name.contains(':') => address,
        _ => trim(text),
    };
    let (host, port) = address.rsplit_once(':').ok_or(NoHostPort::Form)?;
    let host = host.strip_prefix('[').unwrap_or(host);
    let host = host.strip_suffix(']').unwrap_or(host);
    if !is_host(host) {
        return Err(NoHostPort::Form);
    }
    Ok(HostPort { host: host.to_owned(), port: parse_port(port)? })
}

/// Whether the text contains only characters that Kafka accepts in a host: letters, digits, and the
/// punctuation of names and addresses.
pub(super) fn is_host(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-%._:".contains(&byte))
}
