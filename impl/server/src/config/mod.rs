//! The configuration: `server.properties` of Kafka 4.4 and `--override key=value`, parsed and
//! validated as a [`Config`].
//!
//! The table in [`definitions`] has a row for each key. Each value is checked on its own, then
//! together with others (`rules`). Errors contain Kafka's message and a fix. Unknown keys cause
//! warnings, because they may be typing errors (`typos`). A valid configuration may still require
//! features that this node does not support: see [`Config::check_served`].

mod by_listener;
mod controller_names;
mod cordoned;
pub mod definitions;
pub mod dynamic;
mod error;
mod file;
mod group_bounds;
mod groups;
mod listeners;
mod providers;
mod removed;
mod repair;
mod replication;
mod resources;
mod rules;
mod sections;
mod security;
mod share;
mod sources;
mod streams;
mod tiering;
mod transactions;
mod typos;
mod unsupported;
mod values;
mod voters;

use std::fmt;
use std::path::{Path, PathBuf};

use kraftig_spec::types::NodeId;

pub use error::LoadError;
use error::config_error;
pub use file::{FileError, escape, parse_file, parse_properties};
pub use group_bounds::Bounded;
pub use groups::GroupsConfig;
pub use kraftig_connection::{ConfigError, HostPort, Properties};
pub use listeners::{Listener, Listeners, SecurityProtocol};
pub use repair::RepairConfig;
pub use replication::ReplicationConfig;
pub use resources::Resources;
pub use sections::{
    BrokerConfig, CleanerConfig, ElectionConfig, ListenerLimits, LogConfig, MetadataLogConfig,
    QuorumConfig, SocketConfig, TopicDefaults,
};
pub use security::{
    ListenerSecurity, MechanismConfig, QuotaConfig, SaslConfig, SecurityConfig, TokenConfig,
    security_key,
};
pub use share::{ShareConfig, ShareStateConfig};
pub use sources::{read, read_client, read_file, resolve};
pub use streams::StreamsConfig;
pub use tiering::TieringConfig;
pub use transactions::TransactionsConfig;
pub use typos::nearest;
use typos::{Unknown, is_of_plugin};
use values::Values;
pub use voters::Voter;

/// The roles of a node: broker, controller, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Roles {
    /// Whether the node stores partitions and serves clients.
    pub broker: bool,
    /// Whether the node can be a voter of the metadata quorum.
    pub controller: bool,
}

impl Roles {
    /// A dedicated broker.
    pub const BROKER: Self = Self { broker: true, controller: false };
}

/// A valid configuration. Times are in milliseconds and sizes in bytes, as in the keys.
#[derive(Clone, PartialEq)]
pub struct Config {
    /// `process.roles`.
    pub roles: Roles,
    /// `node.id`.
    pub node_id: NodeId,
    /// `controller.quorum.voters`: the static voters, or none if the quorum is dynamic.
    pub voters: Vec<Voter>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<HostPort>,
    /// `listeners` and related keys.
    pub listeners: Listeners,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// `log.dirs`, or `log.dir`: at least one, without duplicates.
    pub log_dirs: Vec<PathBuf>,
    /// `metadata.log.dir`, or the first of [`Self::log_dirs`].
    pub metadata_log_dir: PathBuf,
    /// `controller.quorum.*`.
    pub quorum: QuorumConfig,
    /// `metadata.*`.
    pub metadata: MetadataLogConfig,
    /// Automatic elections of partition leaders by the active controller.
    pub elections: ElectionConfig,
    /// The broker's registration and the limits of its requests.
    pub broker: BrokerConfig,
    /// The replication of partitions.
    pub replication: ReplicationConfig,
    /// The scrub, and the repair of damaged replicas.
    pub repair: RepairConfig,
    /// Tiered storage, if this node is a broker that has it.
    pub tiering: Option<TieringConfig>,
    /// The processors and the memory of the node.
    pub resources: Resources,
    /// The configuration of connections.
    pub sockets: SocketConfig,
    /// The defaults for new topics.
    pub topics: TopicDefaults,
    /// `log.*`: the defaults for partitions, which topics can override.
    pub log: LogConfig,
    /// `group.*` and `offsets.*`.
    pub groups: GroupsConfig,
    /// `group.share.*` and `errors.deadletterqueue.*`.
    pub share: ShareConfig,
    /// `share.coordinator.*`.
    pub share_state: ShareStateConfig,
    /// `group.streams.*`.
    pub streams: StreamsConfig,
    /// `transaction.*` and `transactional.*`.
    pub transactions: TransactionsConfig,
    /// `log.cleaner.*`.
    pub cleaner: CleanerConfig,
    /// The security of the listeners, the authorizer, quotas and delegation tokens.
    pub security: SecurityConfig,
    /// Warnings, which the caller should log.
    pub warnings: Vec<String>,
    values: Values,
    originals: Properties,
}

impl Config {
    /// Returns whether this node is a static voter of a quorum in which a majority can elect a
    /// leader without the other voters.
    pub fn is_one_of_many_voters(&self) -> bool {
        self.voters.len() > 2 && self.voters.iter().any(|voter| voter.id == self.node_id)
    }

    /// Loads a file with `overrides`, and resolves the variables of config providers.
    pub fn load(path: &Path, overrides: &[(String, String)]) -> Result<Self, LoadError> {
        let mut warnings = Vec::new();
        let properties = read(path, overrides, &mut warnings)?;
        let mut config = Self::from_properties(properties).map_err(file::explain)?;
        config.warnings.splice(..0, warnings);
        Ok(config)
    }

    /// Checks keys and values.
    pub fn from_properties(originals: Properties) -> Result<Self, ConfigError> {
        removed::check_zookeeper(&originals)?;
        let unknown = Unknown::find(&originals);
        Self::checked(originals, unknown.warnings()).map_err(|error| unknown.explain(error))
    }

    fn checked(originals: Properties, mut warnings: Vec<String>) -> Result<Self, ConfigError> {
        let values = parse(&tiering::with_implied(&originals), &mut warnings)?;
        if values.int("node.id") != values.int("broker.id") {
            let rule = "You must set `node.id` to the same value as `broker.id`.";
            let set = originals.get("broker.id").map(String::as_str);
            return Err(config_error("broker.id", set, rule, "Remove broker.id."));
        }
        let roles = values.list("process.roles");
        let log_dirs: Vec<PathBuf> = match values.list("log.dirs") {
            [] => values.list("log.dir"),
            dirs => dirs,
        }
        .iter()
        .map(PathBuf::from)
        .collect();
        let listeners = Listeners::parse(&values)?;
        let limits = by_listener::limits(&originals, &values, &listeners, &mut warnings)?;
        let security = SecurityConfig::new(&originals, &values, &listeners, &mut warnings)?;
        let mut config = Self {
            roles: Roles {
                broker: roles.iter().any(|role| role == "broker"),
                controller: roles.iter().any(|role| role == "controller"),
            },
            node_id: NodeId(values.int("node.id")),
            voters: voters::parse_voters(&values.list("controller.quorum.voters").join(","))?,
            bootstrap_servers: voters::parse_bootstrap_servers(
                &values.list("controller.quorum.bootstrap.servers").join(","),
            )?,
            listeners,
            rack: values.text("broker.rack").map(str::to_owned),
            metadata_log_dir: match values.text("metadata.log.dir") {
                Some(dir) => PathBuf::from(dir),
                None => log_dirs[0].clone(),
            },
            log_dirs,
            quorum: QuorumConfig::new(&values),
            metadata: MetadataLogConfig::new(&values),
            elections: ElectionConfig::new(&values),
            broker: BrokerConfig::new(&values),
            replication: ReplicationConfig::new(&values),
            repair: RepairConfig::new(&values),
            tiering: None,
            resources: Resources::new(&values),
            sockets: SocketConfig::new(&values, limits)?,
            topics: TopicDefaults::new(&values),
            log: LogConfig::new(&values),
            groups: GroupsConfig::new(&values),
            share: ShareConfig::new(&values),
            share_state: ShareStateConfig::new(&values),
            streams: StreamsConfig::new(&values),
            transactions: TransactionsConfig::new(&values),
            cleaner: CleanerConfig::new(&values),
            security,
            warnings: Vec::new(),
            values,
            originals,
        };
        rules::check(&config, &config.values, &mut warnings)?;
        config.tiering = TieringConfig::new(&config, &mut warnings)?;
        resources::fit_into_memory(&mut config);
        warn_of_no_effect(&config, &mut warnings);
        config.warnings = warnings;
        Ok(config)
    }

    /// Returns the value of a key in [`definitions::broker`], or its default, in the form of
    /// `DescribeConfigs`. Returns `None` for unknown keys and for keys without a value. The value
    /// may be a secret: see [`definitions::Definition::is_sensitive`].
    pub fn value(&self, key: &str) -> Option<String> {
        self.values.show(key)
    }

    /// Whether the file or the command line sets the key.
    pub fn is_set(&self, key: &str) -> bool {
        self.values.is_set(key)
    }

    /// Returns the original keys and values, including unknown keys.
    pub fn originals(&self) -> &Properties {
        &self.originals
    }
}

impl fmt::Debug for Config {
    /// Shows only what distinguishes nodes, because the values include secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Config");
        shown.field("node_id", &self.node_id).field("roles", &self.roles).finish_non_exhaustive()
    }
}

fn warn_of_no_effect(config: &Config, warnings: &mut Vec<String>) {
    let Config { originals, values, .. } = config;
    let is_changed = |key: &definitions::Definition| {
        values.is_set(key.name) && values.show(key.name).as_deref() != key.default_value()
    };
    let changed = definitions::broker().iter().filter(|key| !key.has_effect() && is_changed(key));
    let is_used = |key: &str| config.tiering.is_some() && definitions::find(key).is_some();
    let keys = originals.keys().map(String::as_str);
    let of_plugins = keys.filter(|key| is_of_plugin(key) && !is_used(key));
    let names: Vec<&str> = changed.map(|key| key.name).chain(of_plugins).collect();
    if !names.is_empty() {
        warnings.push(format!("These settings have no effect on this node: {}", names.join(", ")));
    }
}

/// Parses all keys. `node.id` and `broker.id` are synonyms.
fn parse(originals: &Properties, warnings: &mut Vec<String>) -> Result<Values, ConfigError> {
    let (node, broker) = ("node.id", "broker.id");
    let (set, other) = match (originals.get(node), originals.get(broker)) {
        (Some(_), None) => (node, broker),
        (None, Some(_)) => (broker, node),
        _ => return Values::parse(originals, warnings),
    };
    let mut known = originals.clone();
    known.insert(other.to_owned(), originals[set].clone());
    Values::parse(&known, warnings).map_err(|error| {
        if error.key == node || error.key == broker {
            // The rules are those of `node.id`, but errors must name the key that is set.
            known.remove(broker);
            let error = Values::parse(&known, &mut Vec::new()).err().unwrap_or(error);
            let way_out = error.way_out.replace(node, set);
            ConfigError {
                key: set.to_owned(),
                rule: error.rule.replace(node, set),
                way_out,
                ..error
            }
        } else {
            error
        }
    })
}

#[cfg(test)]
mod tests;
