//! Throttles the moves of a plan (KIP-73), and restores the earlier configuration.
//!
//! The earlier values are also stored in a file until they are restored. If the command is killed,
//! the next one restores them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::{env, fs, io};

use kraftig_client::{Error, To};
use kraftig_tools_common::client::refuse;
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use kraftig_wire::{ErrorCode, Str};
use serde::{Deserialize, Serialize};

use super::plan::Plan;
use crate::common::throttles::{BROKER, BROKER_SOURCE, RATES, REPLICAS, TOPIC, TOPIC_SOURCE};
use crate::kafka::reassign_partitions::cluster::Cluster;

/// Maximum number of topics in a request.
const MAX_TOPICS: usize = 1000;
/// Maximum length of a list of replicas. Controllers refuse values above 32,767 bytes.
const MAX_LIST_BYTES: usize = 30_000;

/// The values of a resource's keys for leaders and for followers. `None` if a key is not set.
type Values = [Option<String>; 2];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Resource {
    Broker(i32),
    Topic(String),
}

impl Resource {
    /// Returns its type, its name and its keys in requests.
    fn in_request(&self) -> (i8, Str, [Str; 2]) {
        match self {
            Self::Broker(id) => (BROKER, id.to_string().into(), RATES.map(Str::from_static)),
            Self::Topic(name) => (TOPIC, name.into(), REPLICAS.map(Str::from_static)),
        }
    }

    /// Only a broker itself describes and changes its configuration.
    fn receiver(&self) -> To<'static> {
        match self {
            Self::Broker(id) => To::Node(*id),
            Self::Topic(_) => To::Any,
        }
    }
}

/// A changed configuration.
#[derive(Serialize, Deserialize)]
struct Setting {
    earlier: Values,
    throttled: Values,
}

pub(super) struct Throttle<'a> {
    cluster: &'a Cluster,
    file: Option<PathBuf>,
    settings: BTreeMap<Resource, Setting>,
}

impl<'a> Throttle<'a> {
    /// Returns the throttle that a killed command has left. Usually it is empty.
    pub(super) async fn load(cluster: &'a Cluster, cluster_id: &str) -> Result<Self, Failure> {
        let file = file_of(cluster_id);
        let stored = file.as_ref().and_then(|file| fs::read(file).ok()).unwrap_or_default();
        let stored: Vec<(Resource, Setting)> = serde_json::from_slice(&stored).unwrap_or_default();
        let mut settings: BTreeMap<Resource, Setting> = stored.into_iter().collect();
        let current = read(cluster, settings.keys().collect()).await?;
        // What an operator has set since then remains.
        settings
            .retain(|resource, it| current.get(resource).is_none_or(|now| *now == it.throttled));
        Ok(Self { cluster, file, settings })
    }

    /// Limits all moves of a plan to `rate` bytes per second on each broker.
    pub(super) async fn set(
        &mut self,
        plan: &Plan,
        rate: i64,
        out: &Output,
    ) -> Result<(), Failure> {
        let mut replicas: BTreeMap<Resource, [Vec<String>; 2]> = BTreeMap::new();
        for change in plan.active.iter().chain(&plan.changes).filter(|it| !it.added.is_empty()) {
            let (topic, index) = &change.key;
            for (side, brokers) in [&change.before, &change.added].into_iter().enumerate() {
                for id in brokers.iter().filter(|id| plan.running_brokers.contains(*id)) {
                    replicas.entry(Resource::Broker(*id)).or_default();
                    let lists = replicas.entry(Resource::Topic(topic.to_string())).or_default();
                    lists[side].push(format!("{index}:{id}"));
                }
            }
        }
        for (resource, earlier) in read(self.cluster, replicas.keys().collect()).await? {
            let throttled = [0, 1].map(|side| match resource {
                Resource::Broker(_) => Some(rate.to_string()),
                Resource::Topic(_) => {
                    Some(merged(earlier[side].as_deref(), &replicas[&resource][side]))
                }
            });
            let earlier = self.settings.remove(&resource).map_or(earlier, |it| it.earlier);
            self.settings.insert(resource, Setting { earlier, throttled });
        }
        if let Err(error) = self.store() {
            out.warn(format!(
                "Warning: Cannot store the earlier throttles: {error}. If this command is killed, remove its throttle by hand."
            ));
        }
        self.write(|it| &it.throttled).await?;
        Ok(())
    }

    /// Returns the lowest rate that this command, or a killed one, has set on a broker.
    pub(super) fn rate(&self) -> Option<i64> {
        let brokers = self.settings.iter().filter(|(it, _)| matches!(it, Resource::Broker(_)));
        brokers.filter_map(|(_, it)| it.throttled[0].as_ref()?.parse().ok()).min()
    }

    pub(super) async fn restore(&mut self, out: &Output) -> Result<(), Failure> {
        let stopped = self.write(|it| &it.earlier).await?;
        for id in &stopped {
            out.warn(format!(
                "Warning: Broker {id} is not running, and keeps its throttle until the next --execute."
            ));
        }
        self.settings.retain(|it, _| matches!(it, Resource::Broker(id) if stopped.contains(id)));
        // An outdated file is harmless, because `load` compares it with the cluster.
        let _ = self.store();
        Ok(())
    }

    fn store(&self) -> io::Result<()> {
        let Some(file) = &self.file else { return Err(io::Error::other("HOME is not set")) };
        if self.settings.is_empty() {
            return if file.exists() { fs::remove_file(file) } else { Ok(()) };
        }
        if let Some(folder) = file.parent() {
            fs::create_dir_all(folder)?;
        }
        let temporary = file.with_extension("new");
        fs::write(&temporary, serde_json::to_vec(&self.settings.iter().collect::<Vec<_>>())?)?;
        fs::rename(temporary, file)
    }

    /// Changes the configurations. Returns the brokers that are not running.
    async fn write(&self, values: fn(&Setting) -> &Values) -> Result<Vec<i32>, Failure> {
        let resources: Vec<&Resource> = self.settings.keys().collect();
        let mut stopped = Vec::new();
        for batch in batches(&resources) {
            let mut request = IncrementalAlterConfigsRequest::default();
            for &resource in batch {
                let (resource_type, resource_name, keys) = resource.in_request();
                let config = |(name, value): (Str, &Option<String>)| AlterableConfig {
                    name,
                    // 0 sets a key, and 1 deletes it.
                    config_operation: i8::from(value.is_none()),
                    value: value.as_ref().map(Str::from),
                };
                let configs = keys.into_iter().zip(values(&self.settings[resource]));
                let configs = configs.map(config).collect();
                request.resources.push(AlterConfigsResource {
                    resource_type,
                    resource_name,
                    configs,
                });
            }
            let response = self.cluster.client.send(batch[0].receiver(), &request, |response| {
                response.responses.first().map_or(0, |it| it.error_code)
            });
            match response.await {
                Err(Error::UnknownNode(id)) => stopped.push(id),
                response => {
                    for it in response?.responses.iter().filter(|it| exists(it.error_code)) {
                        refuse(it.error_code, it.error_message.as_ref())?;
                    }
                }
            }
        }
        Ok(stopped)
    }
}

fn file_of(cluster_id: &str) -> Option<PathBuf> {
    let variable = |name: &str| env::var_os(name).filter(|it| !it.is_empty()).map(PathBuf::from);
    let folder =
        variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?;
    let id = cluster_id.replace(|it: char| !it.is_ascii_alphanumeric() && it != '-', "_");
    Some(folder.join(format!("kraftig/throttle-{id}.json")))
}

/// Splits sorted resources into those of each request.
fn batches<'a>(resources: &'a [&'a Resource]) -> Vec<&'a [&'a Resource]> {
    let brokers = resources.partition_point(|it| matches!(it, Resource::Broker(_)));
    resources[..brokers].chunks(1).chain(resources[brokers..].chunks(MAX_TOPICS)).collect()
}

fn exists(error_code: i16) -> bool {
    ErrorCode(error_code) != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
}

/// Returns the values of sorted resources. Deleted topics and stopped brokers are omitted.
async fn read(
    cluster: &Cluster,
    resources: Vec<&Resource>,
) -> Result<BTreeMap<Resource, Values>, Failure> {
    let mut all = BTreeMap::new();
    for batch in batches(&resources) {
        let mut request = DescribeConfigsRequest::default();
        for resource in batch {
            let (resource_type, resource_name, keys) = resource.in_request();
            let configuration_keys = Some(keys.to_vec());
            let resource =
                DescribeConfigsResource { resource_type, resource_name, configuration_keys };
            request.resources.push(resource);
        }
        let results = match cluster.client.send(batch[0].receiver(), &request, |_| 0).await {
            Err(Error::UnknownNode(_)) => continue,
            response => response?.results,
        };
        for result in results.iter().filter(|it| exists(it.error_code)) {
            refuse(result.error_code, result.error_message.as_ref())?;
            let (resource, keys, source) = match batch[0] {
                Resource::Broker(id) => (Resource::Broker(*id), RATES, BROKER_SOURCE),
                Resource::Topic(_) => {
                    (Resource::Topic(result.resource_name.to_string()), REPLICAS, TOPIC_SOURCE)
                }
            };
            let mut values = Values::default();
            for (key, value) in keys.into_iter().zip(&mut values) {
                let mut own = result.configs.iter().filter(|it| it.config_source == source);
                let Some(config) = own.find(|it| it.name == key) else { continue };
                let Some(text) = &config.value else {
                    return fail(format!(
                        "Broker {} hides its {key}, so that cannot be restored. Delete the setting first.",
                        result.resource_name
                    ));
                };
                *value = Some(text.to_string());
            }
            all.insert(resource, values);
        }
    }
    Ok(all)
}

/// Returns a topic's list of throttled replicas with further ones.
fn merged(earlier: Option<&str>, added: &[String]) -> String {
    let earlier = earlier.unwrap_or_default().split(',').map(str::trim).filter(|it| !it.is_empty());
    let all: BTreeSet<&str> = earlier.chain(added.iter().map(String::as_str)).collect();
    let list = all.iter().copied().collect::<Vec<_>>().join(",");
    if all.contains("*") || list.len() > MAX_LIST_BYTES { "*".to_owned() } else { list }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_that_are_throttled_remain_so() {
        let added = ["0:1".to_owned(), "2:1".to_owned()];
        assert_eq!(merged(None, &added), "0:1,2:1");
        assert_eq!(merged(Some("2:1, 1:3"), &added), "0:1,1:3,2:1");
        assert_eq!(merged(Some("*"), &added), "*");
        let many: Vec<String> = (0..10_000).map(|index| format!("{index}:1")).collect();
        assert_eq!(merged(None, &many), "*");
    }
}
