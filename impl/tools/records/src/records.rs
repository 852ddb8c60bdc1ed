//! What the tools that write and read records have in common.

use std::path::{Path, PathBuf};

use clap::Args;
use kraftig_client::{Bootstrap, HostPort, Options, ProducerOptions, Properties};
use kraftig_server::config::nearest;
use kraftig_tools_common::client::address;
use kraftig_tools_common::logging::warn;
use kraftig_tools_common::output::{Failure, Output, fail};

/// The keys that decide which records are read or written. A typo in one of them is reported. Other
/// unknown keys are not, because the file of an application has many that no tool needs.
const DECISIVE_KEYS: [&str; 9] = [
    "acks",
    "auto.offset.reset",
    "bootstrap.servers",
    "enable.auto.commit",
    "enable.idempotence",
    "group.id",
    "isolation.level",
    "partitioner.class",
    "security.protocol",
];

pub(crate) use kraftig_tools_common::client::client_config;
pub(crate) use kraftig_tools_common::running::{block_on, interrupted};

/// The brokers to contact, and the configuration of the client.
#[derive(Args)]
pub(crate) struct Connection {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, required = true)]
    bootstrap_server: Vec<HostPort>,
    /// A client's properties file
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl Connection {
    pub(crate) fn bootstrap(&self) -> Bootstrap {
        Bootstrap::Brokers(self.bootstrap_server.clone())
    }

    /// Returns the value of `--command-config`.
    pub(crate) fn file(&self) -> Option<&str> {
        self.command_config.as_deref()?.to_str()
    }

    /// Returns the configuration of the client: the file, and `properties`, which have priority.
    /// `old_file` is the file of a flag that `--command-config` has replaced.
    pub(crate) fn properties(
        &self,
        old_file: Option<&Path>,
        properties: &[(String, String)],
    ) -> Result<Properties, Failure> {
        let properties = client_config(self.command_config.as_deref().or(old_file), properties)?;
        for key in properties.keys() {
            if let Some(meant) = nearest(key, DECISIVE_KEYS).filter(|meant| meant != key) {
                warn(&format!("Ignoring the property {key}. Did you mean {meant}?"));
            }
        }
        Ok(properties)
    }
}

/// Returns the configuration of the connections. `retries` applies to records, not to other
/// requests.
pub(crate) fn client_options(properties: &Properties) -> Result<Options, Failure> {
    Ok(Options { retries: u32::MAX, ..Options::from_properties(properties)? })
}

/// Parses `KEY=VALUE`. Spaces belong to the value, because it may be a separator.
pub(crate) fn property(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').unwrap_or((text, ""));
    if key.is_empty() {
        return Err("write it as KEY=VALUE, for example acks=all".to_owned());
    }
    Ok((key.to_owned(), value.to_owned()))
}

/// Sets a property that has a flag. The default applies if neither the flag nor the property is
/// present.
pub(crate) fn merge<T: ToString>(
    properties: &mut Properties,
    key: &str,
    flag: Option<T>,
    default: &str,
) {
    match flag {
        Some(value) => drop(properties.insert(key.to_owned(), value.to_string())),
        None => drop(properties.entry(key.to_owned()).or_insert_with(|| default.to_owned())),
    }
}

/// Prints Kafka's message for flags that have a new name.
pub(crate) fn warn_of_old_flags(out: &mut Output, prefix: &str, flags: &[(bool, &str, &str)]) {
    for (_, old, new) in flags.iter().filter(|(is_used, _, _)| *is_used) {
        out.line(format!(
            "{prefix} {old} is deprecated and will be removed in a future version. Use {new} instead."
        ));
    }
}

/// Returns the configuration of a producer for a tool that never commits a transaction.
pub(crate) fn producer_options(properties: &Properties) -> Result<ProducerOptions, Failure> {
    if properties.contains_key("transactional.id") {
        return fail(
            "transactional.id: this tool writes without transactions. Remove the property.",
        );
    }
    Ok(ProducerOptions::from_properties(properties)?)
}

/// Fails unless the broker has acknowledged all records.
pub(crate) fn check_delivered(acknowledged: u64, records: u64) -> Result<(), Failure> {
    match records.saturating_sub(acknowledged) {
        0 => Ok(()),
        failed => fail(format!("{failed} of {records} records were not acknowledged.")),
    }
}
