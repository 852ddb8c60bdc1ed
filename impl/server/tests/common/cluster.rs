//! The directories and configurations of several nodes.

use std::path::Path;

use kraftig_server::config::Config;
use kraftig_server::{Node, ServerOptions};
use tempfile::TempDir;

use super::ports::free_port;
use super::{config, format_as};

/// Controllers 1, 2, ... and brokers 11, 12, ..., each with its own directory.
pub(crate) struct Cluster {
    /// `process.roles` of the controllers.
    roles: &'static str,
    pub(crate) voters: String,
    pub(crate) ports: Vec<u16>,
    dirs: Vec<(i32, TempDir)>,
}

impl Cluster {
    pub(crate) fn new(controllers: i32, brokers: i32) -> Self {
        let ports: Vec<u16> = (0..controllers).map(|_| free_port()).collect();
        let voter = |(index, port): (usize, &u16)| format!("{}@127.0.0.1:{port}", index + 1);
        let voters: Vec<String> = ports.iter().enumerate().map(voter).collect();
        let ids = (1..=controllers).chain((1..=brokers).map(|broker| 10 + broker));
        let dirs = ids.map(|id| {
            let dir = tempfile::tempdir().unwrap();
            format_as(dir.path(), id);
            (id, dir)
        });
        Self { roles: "controller", voters: voters.join(","), dirs: dirs.collect(), ports }
    }

    /// Creates nodes 1, 2, ... that are both broker and controller.
    pub(crate) fn combined(nodes: i32) -> Self {
        Self { roles: "broker,controller", ..Self::new(nodes, 0) }
    }

    pub(crate) fn dir(&self, id: i32) -> &Path {
        self.dirs.iter().find(|(of, _)| *of == id).unwrap().1.path()
    }

    pub(crate) async fn start(&self, id: i32) -> Node {
        Node::start(self.config(id, &[]), ServerOptions::default()).await.unwrap()
    }

    pub(crate) fn config(&self, id: i32, more: &[(&str, &str)]) -> Config {
        let is_controller = id <= 10;
        let node_id = id.to_string();
        let roles = if is_controller { self.roles } else { "broker" };
        let mut listeners = Vec::new();
        if roles.contains("controller") {
            listeners.push(format!("CONTROLLER://127.0.0.1:{}", self.ports[(id - 1) as usize]));
        }
        if roles.contains("broker") {
            listeners.push("PLAINTEXT://127.0.0.1:0".to_owned());
        }
        let listeners = listeners.join(",");
        let keys = [
            ("process.roles", roles),
            ("node.id", &node_id),
            ("listeners", &listeners),
            ("controller.quorum.voters", &self.voters),
            // Long enough that running brokers are not fenced on a busy machine.
            ("broker.session.timeout.ms", "10000"),
            ("broker.heartbeat.interval.ms", "200"),
        ];
        config(self.dir(id), &[&keys[..], more].concat())
    }
}
