//! `kraftig console`: a read-only web page for a cluster.
//!
//! The console is a client of the cluster, and an HTTP server for the browser. `routes` has its
//! URLs: the files in `page/`, and the JSON that they display. Everything runs on one thread.

mod access;
mod brokers;
mod groups;
mod http;
mod monitor;
mod overview;
mod query;
mod records;
mod routes;
mod settings;
mod sizes;
mod timeline;
mod topics;

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread;

use clap::Args;
use kraftig_client::{HostPort, Options};
use kraftig_http::{Hosts, parse_host_name};
use kraftig_log::meta_properties::random_uuid;
use kraftig_tools_common::client::{address, block_on, client_config};
use kraftig_tools_common::output::{Failure, Output};
use kraftig_tools_common::running::interrupted;
use tokio::task::LocalSet;

use self::access::Access;
use self::routes::Site;

/// The address of the page, unless a flag names another one.
pub(crate) const DEFAULT_ADDRESS: &str = "127.0.0.1:9080";

#[derive(Args)]
pub(crate) struct Console {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, default_value = "localhost:9092")]
    bootstrap_server: Vec<HostPort>,
    /// A client's properties file, for example with security.protocol
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// The address of the page. With port 0, a free port is chosen
    #[arg(long, value_name = "HOST:PORT", value_parser = address, default_value = DEFAULT_ADDRESS)]
    address: HostPort,
    /// A further host name by which browsers may request the page, such as that of a proxy. Can be
    /// repeated
    #[arg(long, value_name = "NAME", value_parser = parse_host_name)]
    allow_host: Vec<String>,
    /// Serve the page only to those who have its URL, which then contains a random token
    #[arg(long)]
    require_token: bool,
    /// Controllers from which to read the metadata log [default: those that the brokers report]
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address)]
    controllers: Vec<HostPort>,
    /// The properties file for connections to controllers [default: that of --command-config]
    #[arg(long, value_name = "FILE")]
    controller_config: Option<PathBuf>,
}

impl Console {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        let mut cluster = Cluster::new(self.bootstrap_server, self.command_config)?;
        cluster.controllers = self.controllers;
        if let Some(file) = &self.controller_config {
            let (options, has_credentials) = options(Some(file))?;
            cluster.controller_options = options;
            cluster.has_credentials |= has_credentials;
        }
        let mut server = Server::bind(&self.address, self.allow_host, "--address")?;
        if self.require_token {
            server.require_token()?;
        }
        out.line(format!("The console is at {}\nCtrl-C stops it.", server.url()));
        server.warn_of_access(&cluster, out);
        block_on(async {
            tokio::select! {
                error = server.serve(cluster) => Err(Failure::from(error)),
                status = interrupted() => Ok(ExitCode::from(status)),
            }
        })
    }
}

/// The cluster that a console shows, and how to connect to it.
pub(crate) struct Cluster {
    pub(crate) brokers: Vec<HostPort>,
    options: Options,
    /// The source of `options`, for the commands that the page suggests.
    command_config: Option<PathBuf>,
    /// Whether a file has a login or a private key.
    has_credentials: bool,
    /// If empty, the controllers are those that the brokers report.
    pub(crate) controllers: Vec<HostPort>,
    pub(crate) controller_options: Options,
}

impl Cluster {
    pub(crate) fn new(
        brokers: Vec<HostPort>,
        command_config: Option<PathBuf>,
    ) -> Result<Self, Failure> {
        let (options, has_credentials) = options(command_config.as_deref())?;
        let (controllers, controller_options) = (Vec::new(), options.clone());
        Ok(Self {
            brokers,
            options,
            command_config,
            has_credentials,
            controllers,
            controller_options,
        })
    }
}

/// Returns the options in a file, and whether they have credentials.
fn options(file: Option<&Path>) -> Result<(Options, bool), Failure> {
    let properties = client_config(file, &[])?;
    let options = Options::from_properties(&properties)?;
    let has_key =
        ["ssl.keystore.location", "ssl.keystore.key"].map(|it| properties.contains_key(it));
    let has_credentials = options.security.current().login.is_some() || has_key.contains(&true);
    Ok((options, has_credentials))
}

/// The socket of a console.
pub(crate) struct Server {
    listener: TcpListener,
    address: SocketAddr,
    access: Access,
}

impl Server {
    /// Opens the socket. `flag` is the flag that sets the address, for the error message.
    pub(crate) fn bind(
        address: &HostPort,
        mut allowed_hosts: Vec<String>,
        flag: &str,
    ) -> Result<Self, Failure> {
        let listener = TcpListener::bind((address.host.as_str(), address.port)).map_err(|error| {
            let example = match error.kind() {
                ErrorKind::AddrInUse => "127.0.0.1:0 for a free port",
                _ => DEFAULT_ADDRESS,
            };
            Failure(format!(
                "The console cannot listen on {address}: {error}. Choose another address of this machine, such as {flag} {example}."
            ))
        })?;
        listener.set_nonblocking(true)?;
        allowed_hosts.push(address.host.clone());
        let address = listener.local_addr()?;
        let access = Access { hosts: Hosts::new(allowed_hosts, address.ip()), token: None };
        Ok(Self { listener, address, access })
    }

    pub(crate) fn require_token(&mut self) -> Result<(), Failure> {
        self.access.token = Some(random_uuid()?.to_string());
        Ok(())
    }

    pub(crate) fn url(&self) -> String {
        let query = self.access.token.as_ref().map_or_default(|it| format!("/?token={it}"));
        if self.address.ip().is_unspecified() {
            format!("http://localhost:{}{query}", self.address.port())
        } else {
            format!("http://{}{query}", self.address)
        }
    }

    /// Warns if others can read the cluster through the console.
    pub(crate) fn warn_of_access(&self, cluster: &Cluster, out: &Output) {
        let (address, is_public) = (self.address, !self.address.ip().is_loopback());
        if self.access.token.is_some() {
            if is_public {
                out.warn("Warning: The console has no TLS. Its token and the records cross the network in the clear.");
            }
        } else if cluster.has_credentials {
            out.warn(format!(
                "Warning: The console has no login and no TLS. Every client that can connect to {address}, also of another user of this machine, reads the cluster with your credentials. --require-token prevents that."
            ));
        } else if is_public {
            out.warn(format!(
                "Warning: The console has no login and no TLS. Every client that can connect to {address} can read the records of the cluster. --require-token prevents that."
            ));
        }
    }

    /// Serves the page on a new thread, until the process ends.
    pub(crate) fn spawn(self, cluster: Cluster) {
        let serve = || {
            let result = block_on(async { Ok(self.serve(cluster).await) });
            let Failure(why) = result.map_or_else(|failure| failure, Failure::from);
            tracing::error!(target: "kraftig::console", "The console has stopped: {why}");
        };
        if let Err(error) = thread::Builder::new().name("console".to_owned()).spawn(serve) {
            tracing::error!(target: "kraftig::console", "Cannot start the console: {error}");
        }
    }

    /// Serves the page. Returns only if the socket cannot be used.
    async fn serve(self, cluster: Cluster) -> io::Error {
        let listener = match tokio::net::TcpListener::from_std(self.listener) {
            Ok(listener) => listener,
            Err(error) => return error,
        };
        let site = Site::new(&cluster, self.access);
        let sizes = Box::pin(site.sizes.run(&site.monitor, &cluster.options));
        let tasks = async {
            tokio::select! {
                never = site.monitor.run(&cluster) => match never {},
                never = sizes => match never {},
                never = http::serve(listener, &site) => match never {},
            }
        };
        LocalSet::new().run_until(tasks).await
    }
}
