//! Determines the role of a new controller in a dynamic quorum (KIP-853).

use kraftig_server::config::Config;

use super::Variables;
use crate::kafka::storage::DynamicQuorum;

/// The variable with the first voters, in the format of `storage format --initial-controllers`.
pub(super) const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";

/// Returns how the node is formatted at its first start. Returns `None` for a broker, for static
/// voters, and if the variables do not determine it.
pub(super) fn dynamic_quorum(config: &Config, variables: &Variables) -> Option<DynamicQuorum> {
    if !config.roles.controller || !config.voters.is_empty() {
        return None;
    }
    if let Some(voters) = initial_controllers(variables) {
        Some(DynamicQuorum::InitialControllers(voters.to_owned()))
    } else if is_only_bootstrap_server(config, variables) {
        Some(DynamicQuorum::Standalone)
    } else {
        config.quorum.auto_join_enable.then_some(DynamicQuorum::Join)
    }
}

pub(super) fn initial_controllers(variables: &Variables) -> Option<&str> {
    variables.get(INITIAL_CONTROLLERS).map(|voters| voters.trim()).filter(|text| !text.is_empty())
}

fn is_only_bootstrap_server(config: &Config, variables: &Variables) -> bool {
    let ([server], Some(listener)) =
        (&config.bootstrap_servers[..], config.listeners.advertised_controller.first())
    else {
        return false;
    };
    let host =
        if listener.host.is_empty() { variables.get("HOSTNAME") } else { Some(&listener.host) };
    let is_loopback = matches!(server.host.as_str(), "localhost" | "127.0.0.1" | "::1");
    server.port == listener.port && (is_loopback || host == Some(&server.host))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::configuration;
    use super::*;

    const SERVERS: &str = "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS";
    const AUTO_JOIN: (&str, &str) = ("KAFKA_CONTROLLER_QUORUM_AUTO_JOIN_ENABLE", "true");
    const VOTERS: &str = "1@a:9093:4L6g3nShT-eMCtK--X86sw";

    /// Returns the result for a controller on the host `a` with these additional variables.
    fn quorum_of(more: &[(&str, &str)]) -> Option<DynamicQuorum> {
        let common = [
            ("HOSTNAME", "a"),
            ("KAFKA_NODE_ID", "1"),
            ("KAFKA_PROCESS_ROLES", "controller"),
            ("KAFKA_LISTENERS", "CONTROLLER://:9093"),
            ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ];
        let all = common.iter().chain(more);
        let variables: Variables =
            all.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let (config, _) = configuration(&variables, Path::new("/no/such/root")).unwrap();
        dynamic_quorum(&config, &variables)
    }

    #[test]
    fn only_a_controller_that_is_its_own_bootstrap_server_starts_alone() {
        for servers in ["a:9093", "localhost:9093"] {
            assert_eq!(
                quorum_of(&[(SERVERS, servers), AUTO_JOIN]),
                Some(DynamicQuorum::Standalone)
            );
        }
        for servers in ["b:9093", "a:9094", "localhost:9094", "a:9093,b:9093"] {
            assert_eq!(quorum_of(&[(SERVERS, servers)]), None, "{servers}");
            assert_eq!(quorum_of(&[(SERVERS, servers), AUTO_JOIN]), Some(DynamicQuorum::Join));
        }
    }

    #[test]
    fn initial_controllers_apply_only_to_controllers_without_static_voters() {
        let initial = (INITIAL_CONTROLLERS, VOTERS);
        assert_eq!(
            quorum_of(&[initial, (SERVERS, "a:9093"), AUTO_JOIN]),
            Some(DynamicQuorum::InitialControllers(VOTERS.to_owned()))
        );
        assert_eq!(quorum_of(&[(INITIAL_CONTROLLERS, " "), (SERVERS, "b:9093")]), None);
        assert_eq!(quorum_of(&[initial, ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@a:9093")]), None);
        let broker = [
            initial,
            (SERVERS, "b:9093"),
            ("KAFKA_PROCESS_ROLES", "broker"),
            ("KAFKA_LISTENERS", "PLAINTEXT://:9092"),
        ];
        assert_eq!(quorum_of(&broker), None);
    }
}
