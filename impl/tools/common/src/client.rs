//! The nodes that a tool contacts.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::sync::Mutex;
use std::time::Duration;

use clap::Args;
use kraftig_client::{Client, Error, Options, To, check};
use kraftig_host::sync::lock;
use kraftig_server::config::{self, HostPort, Properties};
use kraftig_wire::{Request, Str};
use tokio::runtime::Builder;
use tracing::Level;

use crate::logging;
use crate::output::{Failure, fail};

/// Timeout for a response.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// The brokers to contact, and how.
#[derive(Args)]
pub struct Brokers {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, required = true)]
    bootstrap_server: Vec<HostPort>,
    /// A client's properties file, for example with security.protocol or default.api.timeout.ms
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl Brokers {
    /// Returns a client, which connects with its first request.
    pub fn client(&self) -> Result<Client, Failure> {
        let brokers = kraftig_client::Bootstrap::Brokers(self.bootstrap_server.clone());
        client(brokers, self.command_config.as_deref())
    }
}

/// Returns a client that is configured by the file of `--command-config`.
pub fn client(
    bootstrap: kraftig_client::Bootstrap,
    file: Option<&Path>,
) -> Result<Client, Failure> {
    let properties = file.map(client_properties).transpose()?.unwrap_or_default();
    Ok(Client::new(bootstrap, Options::from_properties(&properties)?))
}

/// Makes all clients write to standard error why they wait.
pub fn report_delays() {
    kraftig_client::report_delays(logging::warn);
}

/// The nodes to contact.
#[derive(Args)]
#[group(required = true, multiple = false)]
#[expect(clippy::struct_field_names, reason = "the fields have the names of the flags")]
pub struct Bootstrap {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_delimiter = ',', value_parser = address)]
    bootstrap_server: Vec<HostPort>,
    /// Controllers to contact: HOST:PORT,...
    #[arg(long, value_delimiter = ',', value_parser = address)]
    bootstrap_controller: Vec<HostPort>,
    /// The configuration of the client.
    #[arg(skip)]
    options: Options,
}

/// Parses `HOST:PORT`. As in Kafka, `PROTOCOL://` before it is ignored, and an empty host is this
/// machine.
pub fn address(text: &str) -> Result<HostPort, String> {
    let trimmed = text.trim();
    let rest = trimmed.split_once("://").map_or(trimmed, |(_, rest)| rest);
    // The last colon is the separator, so IPv6 addresses need no brackets.
    let parts = rest.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let wrong = || format!("{text} is not HOST:PORT");
    let (host, port) = parts.ok_or_else(|| match rest {
        host if host.is_empty() || host.contains(':') => wrong(),
        host => format!("{}. Add the port, as in {host}:9092", wrong()),
    })?;
    let host = host.strip_prefix('[').unwrap_or(host);
    let host = host.strip_suffix(']').unwrap_or(host);
    if host.contains(|c: char| c.is_whitespace() || "/;\"'".contains(c)) {
        return Err(
            wrong() + ". Write addresses without quotation marks, and with commas between them"
        );
    }
    Ok(HostPort { host: if host.is_empty() { "localhost" } else { host }.to_owned(), port })
}

/// Returns a list with commas, without the spaces around its entries and without empty entries.
pub fn tidy_list(list: &str) -> String {
    let entries = list.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    entries.collect::<Vec<_>>().join(",")
}

/// Reads the file of `--command-config`.
pub fn client_properties(file: &Path) -> Result<Properties, Failure> {
    client_config(Some(file), &[])
}

/// Returns the configuration of a client: a file, and `overrides`, which have priority.
pub fn client_config(
    file: Option<&Path>,
    overrides: &[(String, String)],
) -> Result<Properties, Failure> {
    let (properties, mut warnings) = read_config(file, overrides)?;
    let url = "sasl.oauthbearer.token.endpoint.url";
    if properties.get(url).is_some_and(|url| url.trim().starts_with("http:")) {
        warnings.push(format!("{url} has no TLS, so the secret and the token are not encrypted"));
    }
    for warning in warnings {
        logging::write(Level::WARN, &warning);
    }
    Ok(properties)
}

/// Like [`client_config`], but returns the warnings instead of writing them.
pub fn read_config(
    file: Option<&Path>,
    overrides: &[(String, String)],
) -> Result<WithWarnings, Failure> {
    let (in_file, mut warnings) = file.map(read_once).transpose()?.unwrap_or_default();
    let all: Vec<_> = in_file.into_iter().chain(overrides.iter().cloned()).collect();
    let mut properties = config::read_client(None, &all, &mut warnings)?;
    if let Some(addresses) = properties.get_mut("bootstrap.servers") {
        *addresses = tidy_list(addresses);
    }
    Ok((properties, warnings))
}

type WithWarnings = (Properties, Vec<String>);

/// The file may be a pipe, and is needed both for the address and for the client.
fn read_once(file: &Path) -> Result<WithWarnings, Failure> {
    static FILES: Mutex<BTreeMap<PathBuf, Result<WithWarnings, String>>> =
        Mutex::new(BTreeMap::new());
    if !file.exists() {
        return fail(format!("Properties file {} does not exist.", file.display()));
    }
    let read = || {
        let mut warnings = Vec::new();
        let properties = config::read_file(file, &mut warnings).map_err(|why| why.to_string())?;
        Ok((properties, warnings))
    };
    lock(&FILES).entry(file.to_owned()).or_insert_with(read).clone().map_err(Failure)
}

impl Bootstrap {
    /// Returns the addresses for a client.
    pub fn nodes(&self) -> kraftig_client::Bootstrap {
        if self.bootstrap_server.is_empty() {
            kraftig_client::Bootstrap::Controllers(self.bootstrap_controller.clone())
        } else {
            kraftig_client::Bootstrap::Brokers(self.bootstrap_server.clone())
        }
    }

    /// Applies the security in the file of `--command-config` to all clients, and returns its
    /// properties.
    pub fn configure(&mut self, file: Option<&Path>) -> Result<Option<Properties>, Failure> {
        let properties = file.map(client_properties).transpose()?;
        if let Some(properties) = &properties {
            self.options.security = Options::from_properties(properties)?.security;
        }
        Ok(properties)
    }

    /// Returns a client that sends each request only once.
    pub fn client(&self, request_timeout: Duration) -> Client {
        let once = Options { request_timeout, retries: 0, ..self.options.clone() };
        Client::new(self.nodes(), once)
    }

    /// Sends a request once and waits for the response.
    pub async fn send<R: Request>(&self, to: To<'_>, request: &R) -> Result<R::Response, Failure> {
        let response = self.client(TIMEOUT).send(to, request, |_| 0).await;
        response.map_err(|error| self.failure(&error))
    }

    /// Returns the message for an error. If there may be no active controller, it names the command
    /// that explains why.
    pub fn failure(&self, error: &Error) -> Failure {
        match error {
            Error::Unreachable(_) | Error::UnknownNode(_) | Error::Response { .. } => {
                Failure(error.to_string())
            }
            // A broker may be waiting for an active controller.
            Error::NoActiveController | Error::Timeout { .. } | Error::Connection { .. } => {
                Failure(format!(
                    "{error} To see why: kraftig quorum explain --bootstrap-controller {self}"
                ))
            }
        }
    }

    /// Returns the flag as it was given.
    pub fn flag(&self) -> String {
        let kind = if self.bootstrap_server.is_empty() { "controller" } else { "server" };
        format!("--bootstrap-{kind} {self}")
    }
}

impl fmt::Display for Bootstrap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = self.nodes();
        let addresses: Vec<_> = nodes.addresses().iter().map(ToString::to_string).collect();
        f.write_str(&addresses.join(","))
    }
}

/// Returns the error in a response, if there is one.
pub fn refuse(code: i16, message: Option<&Str>) -> Result<(), Failure> {
    Ok(check(code, message)?)
}

/// Runs a future to completion.
pub fn block_on<T>(work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    run_on(&mut Builder::new_current_thread(), pin!(work))
}

/// Runs a future to completion on a new runtime. With `dyn`, the runtime's code is not compiled
/// again for each tool.
pub fn run_on<T>(
    runtime: &mut Builder,
    work: Pin<&mut dyn Future<Output = Result<T, Failure>>>,
) -> Result<T, Failure> {
    runtime.enable_all().build()?.block_on(work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_those_of_kafka() {
        for (text, expected) in [
            ("a:1", "a:1"),
            (" a_b.c:1\r", "a_b.c:1"),
            ("PLAINTEXT://a:1", "a:1"),
            ("SASL_SSL://10.0.0.1:09092", "10.0.0.1:9092"),
            ("://a:1", "a:1"),
            ("PLAINTEXT://:1", "localhost:1"),
            (":1", "localhost:1"),
            ("::1:2", "[::1]:2"),
            ("tcp://[fe80::1%lo]:2", "[fe80::1%lo]:2"),
        ] {
            assert_eq!(address(text).unwrap().to_string(), expected);
        }
        for wrong in ["", "a", "a:", "a:65536", "a:-1", "SSL://a", "a:1 b:2", "a:1;b:2", "a:1/"] {
            assert!(address(wrong).unwrap_err().contains("is not HOST:PORT"), "{wrong}");
        }
    }
}
