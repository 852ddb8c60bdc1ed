//! The nodes of a cluster: their start, the commands of a test, and their end.

use std::collections::BTreeMap;
use std::path::PathBuf;

use kraftig_client::HostPort;
use kraftig_server::dev::{DevDirectory, configure};
use kraftig_tools_common::output::{Failure, Output, fail};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::console::Console;
use super::ports::Ports;
use super::process::{Process, State};
use super::readiness::{self, Running, Wait};
use super::settings::{NodePorts, Settings, Topic, is_broker, is_controller};
use crate::start::secured::{CLIENT_FILE, ClientSettings, KCAT_FILE};

/// Dropping a cluster kills its nodes, and then deletes its directory.
pub(super) struct Cluster {
    nodes: Vec<Process>,
    directory: DevDirectory,
    /// The URL of the console.
    pub(super) console: Option<String>,
    /// The settings of a client with librdkafka.
    client: ClientSettings,
    _ports: [Ports; 2],
}

impl Cluster {
    /// Starts the nodes, creates the topics, and waits until all of them are ready.
    pub(super) async fn start(settings: &Settings<'_>, out: &Output) -> Result<Self, Failure> {
        let console = settings.console.map(|at| Console::bind(at, out)).transpose()?;
        let mut cluster = Self::format(settings)?;
        // Brokers that find no active controller would log warnings, and retry after a delay.
        cluster.start_nodes(is_controller).await?;
        cluster.wait(&[]).await?;
        Box::pin(readiness::create_user(cluster.plaintext(is_controller), &settings.secured))
            .await?;
        cluster.start_nodes(is_broker).await?;
        if !settings.topics.is_empty() {
            let first = &cluster.nodes[0];
            let broker = readiness::connect(first.id, first.ports.plaintext).await?;
            readiness::create_topics(&broker, settings).await?;
        }
        cluster.wait(settings.topics).await?;
        cluster.nodes.iter_mut().try_for_each(Process::check_not_ended)?;
        cluster.console = console
            .map(|it| it.spawn(cluster.plaintext(is_broker), cluster.plaintext(is_controller)));
        Ok(cluster)
    }

    /// Checks the configuration of each node, and formats its log directory.
    fn format(settings: &Settings<'_>) -> Result<Self, Failure> {
        settings.check()?;
        let ports = Ports::reserve(&settings.requested_ports()?)?;
        let secured = ports.of_nodes.iter().filter(|(id, _)| settings.is_secured(*id));
        let further = Ports::reserve(&secured.map(|(id, _)| (*id, 0)).collect::<Vec<_>>())?;
        let directory = DevDirectory::create_empty()?;
        let mut nodes = Vec::new();
        for &(id, port) in &ports.of_nodes {
            let log_dir = directory.path().join(format!("node-{id}"));
            let plaintext = further.of_nodes.iter().find(|it| it.0 == id).map_or(port, |it| it.1);
            let own = NodePorts { of_clients: port, plaintext };
            let properties = settings.properties(id, own, &ports.of_nodes);
            let mut all: Vec<(&str, &str)> =
                properties.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
            all.extend_from_slice(settings.overrides);
            let config = configure(&log_dir, &all)?;
            config.check_served()?;
            directory.format(&log_dir, config.node_id)?;
            nodes.push(Process::new(id, own, log_dir, properties));
        }
        let mut cluster =
            Self { nodes, directory, console: None, client: Vec::new(), _ports: [ports, further] };
        let servers = cluster.bootstrap(is_broker);
        cluster.client = settings.secured.write(cluster.directory.path(), Some(&servers))?;
        Ok(cluster)
    }

    /// Starts the selected nodes at the same time, and waits until each of them responds.
    async fn start_nodes(&mut self, is_selected: fn(i32) -> bool) -> Result<(), Failure> {
        for node in self.nodes.iter_mut().filter(|node| is_selected(node.id)) {
            node.spawn()?;
        }
        for node in self.nodes.iter_mut().filter(|node| is_selected(node.id)) {
            wait_for_response(node, &self.directory.cluster_id).await?;
        }
        Ok(())
    }

    /// Returns the node whose id a command has.
    pub(super) fn node(&mut self, id: &str) -> Result<&mut Process, Failure> {
        let number = id.parse::<i32>().ok();
        let ids: Vec<i32> = self.nodes.iter().map(|node| node.id).collect();
        let node = self.nodes.iter_mut().find(|node| Some(node.id) == number);
        node.ok_or_else(|| Failure(format!("No node has the id {id}. The ids are {ids:?}.")))
    }

    /// Shuts a node down cleanly, and waits for its end.
    pub(super) async fn stop(&mut self, id: &str) -> Result<(), Failure> {
        let node = self.node(id)?;
        node.signal(Signal::TERM);
        node.signal(Signal::CONT);
        let wait = Wait::begin();
        while node.state() != State::Ended {
            wait.retry("The node is still shutting down.").await?;
        }
        Ok(())
    }

    /// Starts a node again. Waits until it responds, unless it is a broker that cannot register.
    pub(super) async fn restart(&mut self, id: &str) -> Result<(), Failure> {
        let has_majority = self.has_majority();
        let cluster_id = self.directory.cluster_id.clone();
        let node = self.node(id)?;
        node.spawn()?;
        if has_majority || is_controller(node.id) {
            wait_for_response(node, &cluster_id).await?;
        }
        Ok(())
    }

    /// Waits until a controller is active, `topics` exist, and the leaders and in-sync replicas of
    /// all partitions are the running ones.
    pub(super) async fn wait(&mut self, topics: &[Topic]) -> Result<(), Failure> {
        let wait = Wait::begin();
        loop {
            if !self.has_majority() {
                return fail("No majority of the controllers is running. Restart or resume them.");
            }
            let (controllers, brokers) = self.running();
            let checked = async {
                readiness::check_controllers(&controllers).await?;
                readiness::check_brokers(&brokers, topics).await
            };
            let Err(Failure(unmet)) = checked.await else { return Ok(()) };
            wait.retry(&unmet).await?;
        }
    }

    /// Returns the controllers and the brokers that are neither paused nor ended.
    fn running(&mut self) -> (Running, Running) {
        let nodes = self.nodes.iter_mut();
        let running = nodes.filter_map(|node| {
            (node.state() == State::Running).then_some((node.id, node.ports.plaintext))
        });
        running.partition(|(id, _)| is_controller(*id))
    }

    fn has_majority(&mut self) -> bool {
        let voters = self.nodes.iter().filter(|node| is_controller(node.id)).count();
        self.running().0.len() > voters / 2
    }

    fn plaintext(&self, is_selected: fn(i32) -> bool) -> Vec<HostPort> {
        self.nodes.iter().filter(|it| is_selected(it.id)).map(Process::plaintext_address).collect()
    }

    /// Returns the addresses for clients, with commas between them.
    pub(super) fn bootstrap(&self, is_selected: fn(i32) -> bool) -> String {
        let selected = self.nodes.iter().filter(|it| is_selected(it.id));
        selected.map(|it| it.address().to_string()).collect::<Vec<_>>().join(",")
    }

    /// Returns the files with the settings of Java's clients, and of kcat.
    pub(super) fn client_files(&self) -> [PathBuf; 2] {
        [CLIENT_FILE, KCAT_FILE].map(|name| self.directory.path().join(name))
    }

    /// Returns the addresses, paths and states that every response has.
    pub(super) fn describe(&mut self) -> Value {
        let nodes: Vec<Value> = self.nodes.iter_mut().map(Process::describe).collect();
        let [client_file, kcat_file] = self.client_files();
        json!({
            "bootstrap_servers": self.bootstrap(is_broker),
            "bootstrap_controllers": self.bootstrap(is_controller),
            "client": self.client.iter().cloned().collect::<BTreeMap<_, _>>(),
            "client_file": client_file,
            "kcat_file": kcat_file,
            "console": self.console,
            "cluster_id": self.directory.cluster_id,
            "directory": self.directory.path(),
            "pid": std::process::id(),
            "nodes": nodes,
        })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // Otherwise each node would log the end of those that are killed before it.
        for node in &self.nodes {
            node.signal(Signal::STOP);
        }
    }
}

/// Waits until a node responds to requests. Fails if it ends.
async fn wait_for_response(node: &mut Process, cluster_id: &str) -> Result<(), Failure> {
    let wait = Wait::begin();
    while let Err(Failure(unmet)) =
        readiness::check_node(node.id, node.ports.plaintext, cluster_id).await
    {
        node.check_not_ended()?;
        wait.retry(&unmet).await?;
    }
    Ok(())
}
