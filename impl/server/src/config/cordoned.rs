//! `cordoned.log.dirs`: log directories that get no new partitions (KIP-1066).

use std::path::PathBuf;

use super::{Config, ConfigError, Properties, config_error};

const KEY: &str = "cordoned.log.dirs";
const ALL: &str = "*";

impl Config {
    /// Returns the entries of [`Self::log_dirs`] that get no new partitions.
    pub fn cordoned_log_dirs(&self) -> Vec<PathBuf> {
        match self.values.list(KEY) {
            [all] if all == ALL => self.log_dirs.clone(),
            dirs => dirs.iter().map(PathBuf::from).collect(),
        }
    }

    /// Removes the entries of a stored `cordoned.log.dirs` that are not log directories. A
    /// directory is usually removed after it was cordoned, which must not invalidate other keys.
    pub fn forget_removed_dirs(&self, stored: &mut Properties) {
        let Some(value) = stored.get_mut(KEY) else { return };
        let entries = value.split(',').map(str::trim);
        *value = if entries.clone().any(|entry| entry == ALL) {
            ALL.to_owned()
        } else {
            let known = entries.filter(|entry| self.log_dirs.contains(&PathBuf::from(entry)));
            known.collect::<Vec<_>>().join(",")
        };
    }
}

/// Checks that the entries are log directories.
pub(super) fn check(config: &Config) -> Result<(), ConfigError> {
    let entries = config.values.list(KEY);
    let rule = if entries.iter().any(|entry| entry == ALL) {
        if entries.len() == 1 {
            return Ok(());
        }
        format!("When {KEY} is set to {ALL}, it must not contain other values")
    } else {
        let is_unknown = |entry: &&str| !config.log_dirs.contains(&PathBuf::from(entry));
        let unknown: Vec<&str> = entries.iter().map(String::as_str).filter(is_unknown).collect();
        if unknown.is_empty() {
            return Ok(());
        }
        format!(
            "All entries in {KEY} must be present in log.dirs or log.dir. Missing entries : {}",
            unknown.join(", ")
        )
    };
    let way_out = format!("Set {KEY} to entries of log.dirs, or to {ALL} alone.");
    Err(config_error(KEY, config.values.show(KEY).as_deref(), rule, way_out))
}
