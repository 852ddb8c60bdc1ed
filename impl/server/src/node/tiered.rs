//! Opens the store of tiered storage. A broker without one must not open the replicas of tiered
//! topics: it could not serve their remote records.

use std::collections::BTreeSet;
use std::sync::Arc;

use kraftig_log::disk;
use kraftig_log::partition_dir::PartitionDir;
use kraftig_spec::controller::record::TOPIC_RESOURCE;
use kraftig_spec::controller::{Image, Metadata};
use kraftig_tiering::{Place, Store, Stores, directory};

use super::NodeError;
use super::stored_metadata::visit;
use crate::config::{Config, ConfigError};
use crate::quorum::Recovered;
use crate::summary::Summary;

const KEY: &str = "remote.storage.enable";
const URL: &str = "kraftig.remote.storage.url";
const CONFIG_RECORD: i16 = 4;
/// The types of the records that determine the configurations of topics: `TopicRecord`,
/// `ConfigRecord`, `RemoveTopicRecord`, and the begin, end and abort of a transaction.
const OF_CONFIGS: [i16; 6] = [2, CONFIG_RECORD, 9, 23, 24, 25];

/// Returns the store, if tiered storage is enabled. It is not contacted.
pub(super) fn open_store(
    config: &Config,
    stores: Option<&dyn Stores>,
) -> Result<Option<Arc<dyn Store>>, ConfigError> {
    let Some(place) = config.tiering.as_ref().map(|tiering| &tiering.place) else {
        return Ok(None);
    };
    let refused = |rule: String, way_out: &str| ConfigError {
        key: URL.to_owned(),
        value: Some(place.to_string()),
        rule,
        way_out: way_out.to_owned(),
    };
    match (stores, place) {
        (Some(stores), _) => stores.open(place).map(Some).map_err(|error| {
            let rule = format!("The store cannot be opened: {error}.");
            refused(rule, "Correct this setting, or those that begin with rsm.config.storage.")
        }),
        (None, Place::Directory(root)) => Ok(Some(directory(root.clone()))),
        (None, Place::S3(_)) => Err(refused(
            "This program has no client for S3.".to_owned(),
            "Use a directory, or set ServerOptions::stores.",
        )),
    }
}

/// Checks the metadata on the disk of a node, before its replicas are opened.
pub(super) fn check_stored(config: &Config, recovered: &mut Recovered) -> Result<(), NodeError> {
    if !config.roles.broker || config.tiering.is_some() {
        return Ok(());
    }
    // Most clusters have never set the key, and need not decode their topics twice.
    let mut is_named = false;
    visit(recovered, &mut |record| {
        is_named |= record.has_type(&[CONFIG_RECORD])
            && record.value.windows(KEY.len()).any(|bytes| bytes == KEY.as_bytes());
        !is_named
    })?;
    let mut metadata = Metadata::default();
    if is_named {
        visit(recovered, &mut |record| {
            record.replay_if(&OF_CONFIGS, &mut metadata);
            true
        })?;
    }
    Ok(check_tiered_topics(config, metadata.image())?)
}

/// Returns an error if a broker without tiered storage has a replica of a tiered topic.
pub fn check_tiered_topics(config: &Config, image: &Image) -> Result<(), ConfigError> {
    let tiered = image.configs.keys().filter(|resource| {
        resource.resource_type == TOPIC_RESOURCE
            && image.config(resource, KEY).is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
    });
    let mut tiered: BTreeSet<&str> = tiered.map(|resource| &*resource.name).collect();
    let mut held = Summary::default();
    if config.roles.broker && config.tiering.is_none() && !tiered.is_empty() {
        // A directory that cannot be listed is not opened either.
        for name in config.log_dirs.iter().flat_map(|dir| disk::list(dir).unwrap_or_default()) {
            if let Some(PartitionDir::Replica { topic, .. }) = PartitionDir::parse(&name)
                && tiered.remove(topic.as_str())
            {
                held.add(&topic);
            }
        }
    }
    if held.is_empty() {
        return Ok(());
    }
    Err(ConfigError {
        key: KEY.to_owned(),
        value: Some("true".to_owned()),
        rule: format!(
            "This broker has replicas of tiered topics, but no store for their remote segments: \
             {held}. They were not changed."
        ),
        way_out: format!(
            "Set {URL} to the store of the other brokers, or set \
             remote.log.storage.system.enable=true and the settings of Kafka's plugin (rsm.config.*)."
        ),
    })
}
