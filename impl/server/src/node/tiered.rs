//! Keeps a broker from opening the replicas of topics that Kafka has tiered. It would take their
//! first local segment for the start of the log, and Kafka would later delete the remote ones.

use std::collections::BTreeSet;

use kraftig_log::disk;
use kraftig_log::partition_dir::PartitionDir;
use kraftig_spec::controller::record::TOPIC_RESOURCE;
use kraftig_spec::controller::{Image, Metadata};

use super::NodeError;
use super::stored_metadata::visit;
use crate::config::{Config, ConfigError};
use crate::quorum::Recovered;
use crate::summary::Summary;

const KEY: &str = "remote.storage.enable";
const CONFIG_RECORD: i16 = 4;
/// The types of the records that determine the configurations of topics: `TopicRecord`,
/// `ConfigRecord`, `RemoveTopicRecord`, and the begin, end and abort of a transaction.
const OF_CONFIGS: [i16; 6] = [2, CONFIG_RECORD, 9, 23, 24, 25];

/// Checks the metadata on the disk of a node, before its replicas are opened.
pub(super) fn check_stored(config: &Config, recovered: &mut Recovered) -> Result<(), NodeError> {
    if !config.roles.broker {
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

/// Returns an error if a broker has a replica of a topic with tiered storage.
pub fn check_tiered_topics(config: &Config, image: &Image) -> Result<(), ConfigError> {
    let tiered = image.configs.keys().filter(|resource| {
        resource.resource_type == TOPIC_RESOURCE
            && image.config(resource, KEY).is_some_and(|it| it.trim().eq_ignore_ascii_case("true"))
    });
    let mut tiered: BTreeSet<&str> = tiered.map(|resource| &*resource.name).collect();
    let mut held = Summary::default();
    if config.roles.broker && !tiered.is_empty() {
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
            "This broker has replicas of tiered topics, but does not support tiered storage: {held}. \
             They were not changed."
        ),
        way_out: format!(
            "Run Kafka on these directories again. There, move the replicas to other brokers; or set \
             {KEY}=false and remote.log.delete.on.disable=true for the topics, which deletes their \
             remote records."
        ),
    })
}
