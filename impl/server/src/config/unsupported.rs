//! Checks for features of Kafka that this node does not support.

use kraftig_security::classes;

use super::definitions::{self, Definition, Effect};
use super::replication::RACK_AWARE;
use super::security::definition_of;
use super::{Config, ConfigError, config_error};

const SELECTOR: &str = "replica.selector.class";

impl Config {
    /// Checks whether this node supports all features that the configuration requires. Unsupported
    /// ones are errors, because a node without the configured security or quorum would be
    /// dangerous.
    pub fn check_served(&self) -> Result<(), ConfigError> {
        let selector = self.values.text(SELECTOR).filter(|class| *class != RACK_AWARE);
        if selector.is_some() {
            let rule = format!(
                "Unsupported value for configuration {SELECTOR}: This node does not load Java classes."
            );
            let way_out = format!("Remove {SELECTOR}, or set it to {RACK_AWARE}.");
            return Err(config_error(SELECTOR, selector, rule, way_out));
        }
        for key in definitions::broker() {
            check_default(key, key.name, self.values.show(key.name).as_deref())?;
        }
        for (key, value) in &self.originals {
            if let Some(definition) = definition_of(key) {
                check_default(definition, key, Some(value.trim()))?;
            }
        }
        Ok(())
    }
}

/// Checks the value of a key for which only the default is supported. `key` may have the prefix of
/// a listener.
fn check_default(
    definition: &Definition,
    key: &str,
    value: Option<&str>,
) -> Result<(), ConfigError> {
    let is_built_in = value.is_some_and(|class| classes::is_built_in(definition.name, class));
    match definition.effect {
        Effect::OnlyDefault(reason) if value != definition.default_value() && !is_built_in => {
            let rule = format!("Unsupported value for configuration {key}: {reason}");
            Err(config_error(key, value, rule, format!("Remove {key}.")))
        }
        _ => Ok(()),
    }
}
