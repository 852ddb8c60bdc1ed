//! Starts `kraftig dev` with several nodes, and sends it commands.

use std::env;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

/// The options of a [`DevCluster`].
#[derive(Clone, Debug)]
#[must_use]
pub struct DevClusterBuilder {
    program: PathBuf,
    brokers: u16,
    controllers: u16,
    /// The flags for topics and properties.
    flags: Vec<String>,
}

impl DevClusterBuilder {
    /// Sets the number of brokers. The default is 3.
    pub fn brokers(self, brokers: u16) -> Self {
        Self { brokers, ..self }
    }

    /// Sets the number of controllers. The default is 1.
    pub fn controllers(self, controllers: u16) -> Self {
        Self { controllers, ..self }
    }

    /// Adds a topic. It has a replica for each broker, but at most 3, unless the property
    /// `default.replication.factor` is set.
    pub fn topic(mut self, name: &str, partitions: u32) -> Self {
        self.flags.push(format!("--topic={name}:{partitions}"));
        self
    }

    /// Sets a key of `server.properties` on every node.
    pub fn property(mut self, key: &str, value: &str) -> Self {
        self.flags.push(format!("--override={key}={value}"));
        self
    }

    /// Sets the path of the program `kraftig`. The default is the variable `KRAFTIG`, and without
    /// it the program in `PATH`.
    pub fn program(self, path: impl Into<PathBuf>) -> Self {
        Self { program: path.into(), ..self }
    }

    /// Starts the cluster. Returns when every partition has a leader, and all of its replicas are
    /// in sync.
    pub fn start(self) -> io::Result<DevCluster> {
        let mut command = Command::new(&self.program);
        command.arg("dev").arg(format!("--brokers={}", self.brokers));
        command.arg(format!("--controllers={}", self.controllers)).args(&self.flags);
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = spawned.map_err(|error| {
            let program = self.program.display();
            let why = format!(
                "Cannot run {program}: {error}. Install kraftig, or set the variable KRAFTIG to its path."
            );
            io::Error::new(error.kind(), why)
        })?;
        let commands = process.stdin.take().expect("the input is a pipe");
        let responses = BufReader::new(process.stdout.take().expect("the output is a pipe"));
        let mut cluster = DevCluster { process, commands, responses, description: Value::Null };
        cluster.description = cluster.read_response()?;
        Ok(cluster)
    }
}

/// A cluster on free ports of 127.0.0.1, whose nodes a test can kill, pause and restart.
///
/// Each node is a process of the [program](DevClusterBuilder::program) `kraftig`, and logs its
/// warnings to standard error. The ids of the brokers begin at 1, those of the controllers at 101.
/// The nodes end and their data is deleted on drop, and also if the test's process is killed.
///
/// All methods block. A wait of more than a minute fails, with the condition that is not met.
///
/// ```no_run
/// use kraftig_server::dev::DevCluster;
///
/// # fn main() -> std::io::Result<()> {
/// let mut cluster = DevCluster::builder().brokers(3).topic("orders", 6).start()?;
/// println!("connect to {}", cluster.bootstrap_servers());
///
/// cluster.kill(2)?;
/// cluster.wait()?; // Brokers 1 and 3 lead all partitions.
/// cluster.restart(2)?;
/// cluster.wait()?; // Broker 2 is in sync again.
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct DevCluster {
    process: Child,
    commands: ChildStdin,
    responses: BufReader<ChildStdout>,
    /// The first response. Its addresses and paths never change.
    description: Value,
}

impl DevCluster {
    /// Returns the options of a cluster with three brokers, one controller and no topics.
    pub fn builder() -> DevClusterBuilder {
        let program = env::var_os("KRAFTIG").filter(|path| !path.is_empty());
        let program = program.map_or_else(|| PathBuf::from("kraftig"), PathBuf::from);
        DevClusterBuilder { program, brokers: 3, controllers: 1, flags: Vec::new() }
    }

    /// Returns the addresses of all brokers, separated by commas: `bootstrap.servers`.
    pub fn bootstrap_servers(&self) -> String {
        self.text("bootstrap_servers").to_owned()
    }

    /// Returns the addresses of all controllers, separated by commas: `bootstrap.controllers`.
    pub fn bootstrap_controllers(&self) -> String {
        self.text("bootstrap_controllers").to_owned()
    }

    /// Returns `HOST:PORT` of a node, or `None` if no node has this id.
    pub fn address(&self, id: i32) -> Option<&str> {
        let nodes = self.description["nodes"].as_array()?;
        nodes.iter().find(|node| node["id"] == id)?["address"].as_str()
    }

    /// Returns the directory that contains the log directories `node-1`, `node-2` and so on.
    pub fn directory(&self) -> &Path {
        Path::new(self.text("directory"))
    }

    /// Ends a node with SIGKILL, like a crash. Returns when its process has ended.
    pub fn kill(&mut self, id: i32) -> io::Result<()> {
        self.execute(&format!("kill {id}"))
    }

    /// Shuts a node down cleanly, with SIGTERM. Returns when its process has ended.
    pub fn stop(&mut self, id: i32) -> io::Result<()> {
        self.execute(&format!("stop {id}"))
    }

    /// Freezes a node with SIGSTOP. Its connections stay open, but it does not respond.
    pub fn pause(&mut self, id: i32) -> io::Result<()> {
        self.execute(&format!("pause {id}"))
    }

    /// Lets a paused node continue.
    pub fn resume(&mut self, id: i32) -> io::Result<()> {
        self.execute(&format!("resume {id}"))
    }

    /// Starts a node again, with its port and its data. Kills it first if it has not ended.
    ///
    /// Returns when the node responds to requests. A broker needs a majority of the controllers for
    /// that; without one, this returns at once.
    pub fn restart(&mut self, id: i32) -> io::Result<()> {
        self.execute(&format!("restart {id}"))
    }

    /// Waits until the cluster has adapted to the preceding calls: a running controller is active,
    /// and the leader and the in-sync replicas of each partition are its running replicas.
    pub fn wait(&mut self) -> io::Result<()> {
        self.execute("wait")
    }

    fn text(&self, field: &str) -> &str {
        self.description[field].as_str().unwrap_or_default()
    }

    fn execute(&mut self, command: &str) -> io::Result<()> {
        writeln!(self.commands, "{command}")?;
        self.read_response().map(drop)
    }

    fn read_response(&mut self) -> io::Result<Value> {
        let mut line = String::new();
        if self.responses.read_line(&mut line)? == 0 {
            return Err(io::Error::other("kraftig dev has ended. See its standard error."));
        }
        let response: Value = serde_json::from_str(&line)?;
        if let Some(error) = response["error"].as_str() {
            return Err(io::Error::other(error));
        }
        Ok(response)
    }
}

impl Drop for DevCluster {
    fn drop(&mut self) {
        // The process may have ended before. Its id is not reused until it is waited for.
        let _ = kill_process(Pid::from_child(&self.process), Signal::TERM);
        let _ = self.process.wait();
    }
}
