//! The commands that findings suggest.

use std::path::Path;

use kraftig_client::HostPort;
use kraftig_tools_common::client::address;

use super::super::Quorum;
use crate::common::words::quoted;

pub(crate) const START_COMMAND: &str = "kraftig server start server.properties";
/// Shows whether a node is stopped (T), waits for a disk (D), or is busy.
pub(super) const PROCESS_COMMAND: &str =
    "ps -A -o pid,stat,pcpu,args | grep -E '[k]raftig|[k]afka'";

/// Creates the calls of tools, with an address and a file that have just worked.
pub(crate) struct Commands<'a> {
    pub(crate) contact: &'a HostPort,
    /// Whether `contact` is a controller, because no broker responds.
    pub(crate) is_controller: bool,
    pub(crate) command_config: Option<&'a Path>,
}

impl Commands<'_> {
    fn with_flag(&self, tool: &str, flag: &str, addresses: &str, arguments: &str) -> String {
        let file = self.command_config.map(|file| quoted(&file.to_string_lossy()));
        let config = file.map_or_default(|file| format!(" --command-config {file}"));
        let command = format!("kraftig {tool} {flag} {}{config} {arguments}", quoted(addresses));
        command.trim_end().to_owned()
    }

    /// Returns the call of a tool that needs a broker. Without one, all that helps is to wait.
    pub(crate) fn tool(&self, tool: &str, arguments: &str) -> String {
        if self.is_controller { self.watch() } else { self.at_any_node(tool, arguments) }
    }

    /// Returns the call of a tool that also works with a controller.
    pub(crate) fn at_any_node(&self, tool: &str, arguments: &str) -> String {
        let flag = if self.is_controller { "--bootstrap-controller" } else { "-b" };
        self.with_flag(tool, flag, &self.contact.to_string(), arguments)
    }

    pub(crate) fn watch(&self) -> String {
        self.at_any_node("status", "--watch")
    }

    /// Returns the command that shows the most about the voters. Their listeners often require
    /// other credentials than those of brokers, or cannot be reached by clients.
    pub(crate) fn explain_quorum(&self, quorum: &Quorum) -> String {
        let voters = || quorum.voters.iter();
        if voters().any(|voter| matches!(voter.probe, Some(Ok(())))) {
            let addresses: Vec<&str> = voters().filter_map(|it| it.address.as_deref()).collect();
            self.with_flag("quorum explain", "--bootstrap-controller", &addresses.join(","), "")
        } else if quorum.leader_id.is_some() {
            self.at_any_node("metadata-quorum", "describe --replication")
        } else {
            PROCESS_COMMAND.to_owned()
        }
    }
}

/// Returns a command that tests the connection from its machine to an address.
pub(super) fn connect_command(at: &str) -> Option<String> {
    let HostPort { host, port } = address(at).ok()?;
    Some(format!("nc -vz -w 3 -- {} {port}", quoted(&host)))
}
