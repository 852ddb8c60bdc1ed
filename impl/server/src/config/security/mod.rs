//! The security of the listeners, the authorizer, quotas and delegation tokens.

mod authorizer;
mod changes;
mod listener;
mod login_modules;
mod names;
mod scope;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use kraftig_security::Settings;
use kraftig_spec::authorizer::Rules;
use kraftig_spec::collect::CollectTree as _;
use kraftig_spec::sasl::{Login, Mechanism};

use super::listeners::{Listeners, SecurityProtocol};
use super::values::Values;
use super::{ConfigError, Properties};
pub use changes::security_key;
pub(super) use listener::used;
use login_modules::LoginModules;
pub(super) use login_modules::{JAAS_FILE, read_jaas_file};
pub(super) use scope::{definition_of, is_for_listener};

/// The security configuration of a node.
#[derive(Clone, Debug, PartialEq)]
pub struct SecurityConfig {
    /// The security of each listener that this node listens on or connects to, by name.
    pub listeners: BTreeMap<String, Arc<ListenerSecurity>>,
    /// `early.start.listeners`: the listeners that respond before the ACLs are loaded.
    pub early_start_listeners: BTreeSet<String>,
    /// An error if a login module is missing. The node does not start then. Other commands need no
    /// login modules, and the variable `KAFKA_OPTS`, which can name a file with them, may be set
    /// only for the server.
    pub missing_login_module: Option<ConfigError>,
    /// The classes of the listeners' login modules, which Java options can restrict.
    pub login_module_classes: BTreeSet<String>,
    /// The configuration of the authorizer, or `None` if every client may perform every operation.
    pub authorizer: Option<Rules>,
    /// `delegation.token.*`.
    pub tokens: TokenConfig,
    /// `quota.*` and `controller.quota.*`.
    pub quotas: QuotaConfig,
}

/// The security of one listener.
#[derive(Clone, Debug, PartialEq)]
pub struct ListenerSecurity {
    /// The protocol.
    pub protocol: SecurityProtocol,
    /// The values of `ssl.*` for this listener.
    pub tls: Settings,
    /// The configuration of SASL for clients of this listener, or `None` if its protocol does not
    /// include SASL.
    pub sasl: Option<SaslConfig>,
    /// The credentials of this node for connections to this listener of other nodes.
    pub login: Option<Login>,
    /// The settings for the OAuth tokens of this node, if it uses them instead of `login`.
    pub tokens: Option<Settings>,
}

/// The configuration of SASL on a listener.
#[derive(Clone, Debug, PartialEq)]
pub struct SaslConfig {
    /// `sasl.enabled.mechanisms`, without those that this node does not support.
    pub mechanisms: BTreeMap<Mechanism, MechanismConfig>,
    /// `connection.failed.authentication.delay.ms`.
    pub failure_delay_ms: i32,
    /// `sasl.server.max.receive.size`.
    pub max_receive_bytes: i32,
}

/// The configuration of a mechanism on a listener.
#[derive(Clone, Default, PartialEq)]
pub struct MechanismConfig {
    /// `connections.max.reauth.ms`: the maximum duration of a session, or 0 for no limit.
    pub max_reauth_ms: i64,
    /// The users of PLAIN with their passwords.
    pub users: BTreeMap<String, String>,
    /// The settings of the validator for OAUTHBEARER: `sasl.oauthbearer.*`,
    /// `sasl.server.callback.handler.class`, and the options of the login module with the prefix
    /// `jaas.`.
    pub oauth: Settings,
}

impl fmt::Debug for MechanismConfig {
    /// Does not show secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MechanismConfig")
            .field("max_reauth_ms", &self.max_reauth_ms)
            .finish_non_exhaustive()
    }
}

/// The configuration of delegation tokens.
#[derive(Clone, PartialEq)]
pub struct TokenConfig {
    /// `delegation.token.secret.key`. Without it there are no delegation tokens.
    pub secret_key: Option<String>,
    /// `delegation.token.max.lifetime.ms`.
    pub max_lifetime_ms: i64,
    /// `delegation.token.expiry.time.ms`.
    pub expiry_time_ms: i64,
    /// `delegation.token.expiry.check.interval.ms`.
    pub expiry_check_interval_ms: i64,
}

impl fmt::Debug for TokenConfig {
    /// Does not show secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenConfig").finish_non_exhaustive()
    }
}

/// The windows in which quotas are measured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaConfig {
    /// `quota.window.num`.
    pub windows: i32,
    /// `quota.window.size.seconds`.
    pub window_seconds: i32,
    /// `controller.quota.window.num`.
    pub controller_windows: i32,
    /// `controller.quota.window.size.seconds`.
    pub controller_window_seconds: i32,
}

impl SecurityConfig {
    pub(super) fn new(
        properties: &Properties,
        values: &Values,
        listeners: &Listeners,
        warnings: &mut Vec<String>,
    ) -> Result<Self, ConfigError> {
        let early_start_listeners = match values.list("early.start.listeners") {
            [] if !values.is_set("early.start.listeners") => &listeners.controller_names,
            names => names,
        };
        let modules = LoginModules::new(values)?;
        Ok(Self {
            early_start_listeners: early_start_listeners.iter().cloned().collect_tree(),
            listeners: listener::all(properties, values, listeners, &modules, warnings)?,
            missing_login_module: modules.missing.into_inner(),
            login_module_classes: modules.classes.into_inner(),
            authorizer: authorizer::rules(properties, values, warnings)?,
            tokens: TokenConfig {
                secret_key: values.text("delegation.token.secret.key").map(str::to_owned),
                max_lifetime_ms: values.long("delegation.token.max.lifetime.ms"),
                expiry_time_ms: values.long("delegation.token.expiry.time.ms"),
                expiry_check_interval_ms: values.long("delegation.token.expiry.check.interval.ms"),
            },
            quotas: QuotaConfig {
                windows: values.int("quota.window.num"),
                window_seconds: values.int("quota.window.size.seconds"),
                controller_windows: values.int("controller.quota.window.num"),
                controller_window_seconds: values.int("controller.quota.window.size.seconds"),
            },
        })
    }
}
