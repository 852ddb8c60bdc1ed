//! `kraftig quickstart`: creates and runs a node for clients with one command.

mod instructions;
mod tiered;

use std::error::Error as _;
use std::fmt::Write as _;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf, absolute};
use std::process::ExitCode;

use clap::Args;
use kraftig_log::lock::{DirLock, LockError};
use kraftig_log::meta_properties::{self, random_uuid};
use kraftig_server::ServerOptions;
use kraftig_server::config::{Config, HostPort, SecurityProtocol, escape, parse_properties};
use kraftig_server::net::Bound;
use kraftig_spec::sasl::Mechanism;
use kraftig_tools_common::client::address;
use kraftig_tools_common::logging::Logging;
use kraftig_tools_common::output::{Failure, Output, fail};

use super::secured::{self, Secured};
use crate::kafka::server;
use crate::kafka::storage::NewNode;
use crate::operate::console::{self, Cluster};

/// The listener of `--tls`, with the name of its protocol.
const SECURED: &str = "SASL_SSL";

#[derive(Args)]
pub(crate) struct Quickstart {
    /// The directory for all data of the node
    #[arg(long, default_value = "kraftig-data")]
    dir: PathBuf,
    /// The port for clients. The controller uses the next one [default: 9092, or the port in an
    /// existing directory]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=65534))]
    port: Option<u16>,
    /// The address to listen on and to advertise to clients. With 0.0.0.0 the node listens on every
    /// interface and advertises the host name of this machine [default: 127.0.0.1, or the address
    /// in an existing directory]
    #[arg(long)]
    host: Option<String>,
    /// Require TLS and a password: creates a certificate, a user, and files with the settings for
    /// clients
    #[arg(long)]
    tls: bool,
    /// Enable tiered storage, with the subdirectory `remote` as its store
    #[arg(long)]
    tiered: bool,
    /// Also serve the web page of `kraftig console`, at 127.0.0.1:9080 or at the given address
    #[arg(long, value_name = "HOST:PORT", value_parser = address, num_args = 0..=1, default_missing_value = console::DEFAULT_ADDRESS)]
    console: Option<HostPort>,
    /// Serve the console only to those who have its URL, which then contains a random token
    #[arg(long, requires = "console")]
    require_token: bool,
    #[command(flatten)]
    logging: Logging,
}

/// The configuration for starting the directory again. Its first line identifies directories that
/// quickstart created.
const FILE: &str = "server.properties";
const MARK: &str = "# Made by kraftig quickstart.\n";
/// The address of the controller, which only this node uses.
const LOCAL: &str = "127.0.0.1";
const DEFAULT_PORT: u16 = 9092;
/// The listener for clients without TLS.
const PLAINTEXT: &str = "PLAINTEXT";

impl Quickstart {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        self.logging.prepare();
        let dir = absolute(&self.dir)?;
        let file = dir.join(FILE);
        let is_new = is_new(&dir)?;
        if !is_new {
            check_own(&dir, &file)?;
            check_stopped(&dir, &file)?;
        }
        let bind = |address| console::Server::bind(address, Vec::new(), "--console");
        let mut console = self.console.as_ref().map(bind).transpose()?;
        if let Some(console) = console.as_mut().filter(|_| self.require_token) {
            console.require_token()?;
        }
        let config = if is_new {
            let host = self.host.as_deref().unwrap_or(LOCAL);
            let create = || Secured::create(Some(host), Some(Mechanism::Plain));
            let secured = self.tls.then(create).transpose()?;
            let port = self.port.unwrap_or(DEFAULT_PORT);
            let mut text = properties(utf8(&dir)?, host, port, secured.as_ref());
            if self.tiered {
                for (key, value) in tiered::properties(&dir) {
                    // Writing to a String cannot fail.
                    let _ = writeln!(text, "{key}={}", escape(&value));
                }
            }
            let config = new_config(&dir, &text)?;
            check_free(&config)?;
            format(&dir, &file, &text, &config)?;
            if let Some(secured) = secured {
                secured.write(&dir, None)?;
            }
            config
        } else {
            let config = self.config_again(&dir, &file)?;
            check_free(&config)?;
            config
        };
        let instructions = instructions::for_node(&config, &dir);
        let cluster = console.as_ref().map(|_| own_cluster(&config, &dir)).transpose()?;
        self.logging.start("info", config.node_id);
        server::run(config, ServerOptions::default(), |_| {
            if !is_new {
                out.line(format!("{} was made before; it is started as it is.", dir.display()));
            }
            out.line(instructions);
            if let Some((console, cluster)) = console.zip(cluster) {
                out.line(format!("The console is at {}\n", console.url()));
                console.warn_of_access(&cluster, out);
                console.spawn(cluster);
            }
        })
    }

    /// Returns the configuration of an existing directory, with the flags applied.
    fn config_again(&self, dir: &Path, file: &Path) -> Result<Config, Failure> {
        // The directory may have been moved.
        let mut overrides = vec![("log.dirs".to_owned(), utf8(dir)?.to_owned())];
        let config = Config::load(file, &overrides)?;
        if self.tiered && config.tiering.is_none() {
            return fail(format!(
                "{} was made without --tiered. Name a new directory with --dir.",
                dir.display()
            ));
        }
        if let Ok(written) = Config::load(file, &[]) {
            overrides.extend(tiered::moved(&config, &written.log_dirs[0], dir));
        }
        let listeners = &config.listeners;
        let before = listeners.all.iter().find(|one| !listeners.is_controller(one));
        let is_secured = before.is_some_and(|one| one.protocol != SecurityProtocol::Plaintext);
        if self.tls && !is_secured {
            return fail(format!(
                "{} was made without --tls. Name a new directory with --dir.",
                dir.display()
            ));
        }
        if self.host.is_none() && self.port.is_none() {
            return Ok(Config::load(file, &overrides)?);
        }
        let (host, port) =
            before.map_or((LOCAL, DEFAULT_PORT), |one| (one.host.as_str(), one.port));
        let host = self.host.as_deref().unwrap_or(host);
        let listener = if is_secured { SECURED } else { PLAINTEXT };
        overrides.extend(addresses(listener, host, self.port.unwrap_or(port)));
        Ok(Config::load(file, &overrides)?)
    }
}

/// Returns whether the directory is missing or empty, so that formatting is safe.
fn is_new(dir: &Path) -> Result<bool, Failure> {
    match fs::read_dir(dir) {
        // The Finder of macOS creates this file in directories that it shows.
        Ok(mut entries) => Ok(entries.all(|it| it.is_ok_and(|it| it.file_name() == ".DS_Store"))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
        Err(error) => fail(format!("Cannot look into {}: {error}", dir.display())),
    }
}

/// Returns an error if a directory with files was not created by quickstart.
fn check_own(dir: &Path, file: &Path) -> Result<(), Failure> {
    let shown = dir.display();
    let own = fs::read(file).is_ok_and(|bytes| bytes.starts_with(MARK.as_bytes()));
    let formatted = dir.join(meta_properties::FILE_NAME).try_exists()?;
    match (own, formatted) {
        (true, true) => Ok(()),
        (true, false) => fail(format!(
            "{shown} was not formatted to its end. Remove it, or name another directory with --dir."
        )),
        (false, true) => fail(format!(
            "{shown} is the log directory of a node that quickstart did not make. Start it with its own configuration: kraftig server start FILE. Or name a new directory with --dir."
        )),
        (false, false) => fail(format!(
            "{shown} is not empty. Quickstart formats a new directory, never an old one: name one with --dir."
        )),
    }
}

/// Returns an error if a node is running in the directory, whatever its port.
fn check_stopped(dir: &Path, file: &Path) -> Result<(), Failure> {
    if !matches!(DirLock::acquire(dir), Err(LockError::Held(_))) {
        return Ok(());
    }
    let clients = Config::load(file, &[]).ok();
    let clients = clients.and_then(|config| config.listeners.advertised_broker.first().cloned());
    let at = clients.map_or_else(String::new, |listener| format!(" on port {}", listener.port));
    fail(format!(
        "A node already runs in {}{at}. For a second one, name another directory and port: kraftig quickstart --dir OTHER --port 9292",
        dir.display()
    ))
}

/// Returns an error if an address of the node is in use. Called before anything is written or
/// printed.
fn check_free(config: &Config) -> Result<(), Failure> {
    let listeners = &config.listeners;
    for listener in &listeners.all {
        if let Err(error) =
            Bound::bind(listener, listeners.is_controller(listener), &config.sockets)
        {
            let source = error.source().and_then(|source| source.downcast_ref::<io::Error>());
            let why = source.map_or_else(|| error.to_string(), ToString::to_string);
            let port = listener.port;
            let way_out = match source.map(io::Error::kind) {
                Some(ErrorKind::AddrInUse) => {
                    format!("Stop what uses port {port}, or choose another one with --port.")
                }
                Some(ErrorKind::PermissionDenied) => {
                    format!(
                        "Port {port} is for privileged users: choose one above 1023 with --port."
                    )
                }
                _ => format!(
                    "This machine has no name or address {}: name one with --host, such as {LOCAL}, or 0.0.0.0 for every interface.",
                    listener.host
                ),
            };
            return fail(format!("Cannot listen on {listener}: {why}. {way_out}"));
        }
    }
    Ok(())
}

/// Parses the configuration in `text`, so that errors are reported before anything is written.
fn new_config(dir: &Path, text: &str) -> Result<Config, Failure> {
    let config = Config::from_properties(parse_properties(text.as_bytes())?)?;
    if config.log_dirs != [dir] {
        return fail(format!(
            "{} has a comma or a blank at its end in its name, which log.dirs cannot hold. Name another directory with --dir.",
            dir.display()
        ));
    }
    Ok(config)
}

fn format(dir: &Path, file: &Path, text: &str, config: &Config) -> Result<(), Failure> {
    fs::create_dir_all(dir)?;
    secured::write_private(file, text)?;
    if config.tiering.is_some() {
        fs::create_dir(tiered::store(dir))?;
    }
    NewNode::latest(random_uuid()?.to_string(), config.node_id)?.write(dir, true)
}

fn utf8(path: &Path) -> Result<&str, Failure> {
    path.to_str().ok_or_else(|| Failure(format!("{} is no UTF-8 text.", path.display())))
}

/// Returns the keys for the node's addresses.
fn addresses(listener: &str, host: &str, port: u16) -> [(String, String); 3] {
    let controller = port + 1;
    let in_url =
        |host: &str| if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
    // A wildcard address cannot be advertised to clients.
    let is_everywhere = ["", "0.0.0.0", "::"].contains(&host);
    let advertised = if is_everywhere { String::new() } else { in_url(host) };
    let host = in_url(host);
    [
        ("listeners", format!("{listener}://{host}:{port},CONTROLLER://{LOCAL}:{controller}")),
        ("advertised.listeners", format!("{listener}://{advertised}:{port}")),
        ("controller.quorum.voters", format!("1@{LOCAL}:{controller}")),
    ]
    .map(|(key, value)| (key.to_owned(), value))
}

fn properties(dir: &str, host: &str, port: u16, secured: Option<&Secured>) -> String {
    let mut text = MARK.to_owned();
    text.push_str(
        "# Start it again: kraftig quickstart --dir DIRECTORY, or kraftig server start THIS-FILE\n",
    );
    let mut line = |key: &str, value: &str| {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{key}={}", escape(value));
    };
    line("process.roles", "broker,controller");
    line("node.id", "1");
    let listener = if secured.is_some() { SECURED } else { PLAINTEXT };
    let of_listener = secured.map_or_default(Secured::properties);
    for (key, value) in addresses(listener, host, port).into_iter().chain(of_listener) {
        line(&key, &value);
    }
    if secured.is_some() {
        line(
            "listener.security.protocol.map",
            &format!("CONTROLLER:PLAINTEXT,{SECURED}:{SECURED}"),
        );
        line("inter.broker.listener.name", SECURED);
        line("sasl.mechanism.inter.broker.protocol", "PLAIN");
    }
    line("controller.listener.names", "CONTROLLER");
    line("log.dirs", dir);
    // A cluster with one node cannot have more than one replica.
    for key in [
        "offsets.topic.replication.factor",
        "transaction.state.log.replication.factor",
        "transaction.state.log.min.isr",
        "share.coordinator.state.topic.replication.factor",
        "share.coordinator.state.topic.min.isr",
    ] {
        line(key, "1");
    }
    // In a first experiment, members are started one by one, and each would wait for the delay.
    line("group.initial.rebalance.delay.ms", "0");
    text
}

/// Returns the address at which clients of this machine reach the node.
fn client_address(config: &Config) -> HostPort {
    let advertised = config.listeners.advertised_broker.first();
    let (host, port) = advertised.map_or((LOCAL, DEFAULT_PORT), |it| (it.host.as_str(), it.port));
    HostPort { host: if host.is_empty() { "localhost" } else { host }.to_owned(), port }
}

fn requires_login(config: &Config) -> bool {
    let advertised = config.listeners.advertised_broker.first();
    advertised.is_some_and(|listener| listener.protocol != SecurityProtocol::Plaintext)
}

/// Returns the node as the cluster of a console.
fn own_cluster(config: &Config, dir: &Path) -> Result<Cluster, Failure> {
    let client_file = requires_login(config).then(|| dir.join(secured::CLIENT_FILE));
    let mut cluster = Cluster::new(vec![client_address(config)], client_file)?;
    let listeners = &config.listeners;
    let controllers = listeners.all.iter().filter(|listener| listeners.is_controller(listener));
    cluster.controllers =
        controllers.map(|it| HostPort { host: it.host.clone(), port: it.port }).collect();
    // The controller has no TLS, because it only listens on loopback.
    cluster.controller_options = kraftig_client::Options::default();
    Ok(cluster)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_directory_survives_its_file() {
        for dir in ["/data", "/a b\\c=d:#!", "/é\u{1f600}"] {
            let config = new_config(Path::new(dir), &properties(dir, LOCAL, 9092, None)).unwrap();
            assert_eq!(config.warnings, Vec::<String>::new());
            assert_eq!(config.check_served(), Ok(()));
        }
    }

    #[test]
    fn a_store_moves_with_its_directory() {
        let (old, new) = (Path::new("/a b"), Path::new("/c"));
        let mut keys = parse_properties(properties("/a b", LOCAL, 9092, None).as_bytes()).unwrap();
        keys.extend(tiered::properties(old));
        let config = Config::from_properties(keys).unwrap();
        assert_eq!(config.warnings, Vec::<String>::new());
        assert_eq!(tiered::moved(&config, old, new).unwrap().1, "file:///c/remote");
        assert_eq!(tiered::moved(&config, Path::new("/other"), new), None);
    }

    #[test]
    fn advertised_addresses_are_reachable() {
        let advertised = |host: &str| {
            let config =
                new_config(Path::new("/data"), &properties("/data", host, 9092, None)).unwrap();
            config.listeners.advertised_broker[0].to_string()
        };
        assert_eq!(advertised("192.0.2.7"), "PLAINTEXT://192.0.2.7:9092");
        assert_eq!(advertised("::1"), "PLAINTEXT://[::1]:9092");
        for everywhere in ["0.0.0.0", "::", ""] {
            assert_eq!(advertised(everywhere), "PLAINTEXT://:9092");
        }
    }
}
