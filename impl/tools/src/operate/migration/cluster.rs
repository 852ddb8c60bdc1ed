//! Checks a running cluster, as a client.

use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::HostPort;
use kraftig_server::config::{Properties, definitions};
use kraftig_spec::controller::topic_config::ConfigSource;
use kraftig_spec::controller::{METADATA_VERSION, MetadataVersion};
use kraftig_tools_common::client::address;
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::describe_acls_request::DescribeAclsRequest;
use kraftig_wire::messages::describe_configs_request::{
    DescribeConfigsRequest, DescribeConfigsResource,
};
use kraftig_wire::messages::describe_configs_response::DescribeConfigsResourceResult as Entry;
use kraftig_wire::messages::list_groups_request::ListGroupsRequest;
use kraftig_wire::{ErrorCode, Str};

use super::files::Local;
use super::report::{Kind, Report};
use super::rules::{self, SetKeys};
use super::store;
use crate::common::words::count;
use crate::operate::nodes::Nodes;
use crate::operate::survey::{Cluster, NoResult, query_quorum};

const TOPIC_RESOURCE: i8 = 2;
const BROKER_RESOURCE: i8 = 4;
const GROUP_RESOURCE: i8 = 32;
/// Maximum number of topics or groups in one request.
const MAX_RESOURCES: usize = 200;
/// The value of an ACL filter that matches everything.
const ANY: i8 = 1;
const STORE_BACKEND: &str = "rsm.config.storage.backend.class";
const CLUSTER: &str = "the cluster";
const DESCRIBE_CLUSTER: &str = "Describe on the cluster";

/// Checks the cluster, and returns it. The files of the `local` nodes have been checked.
pub(super) async fn check(report: &mut Report, nodes: &Nodes, local: &[Local]) -> Option<Cluster> {
    let cluster = match nodes.cluster().await {
        Ok(cluster) => cluster,
        Err(why) => {
            let advice = "See why, with the same addresses and --command-config: kraftig status";
            report.add(Kind::Unchecked, CLUSTER, why, advice);
            return None;
        }
    };
    let (own, foreign): (Vec<_>, Vec<_>) = local.iter().partition(|it| it.cluster_id == cluster.id);
    for Local { id, cluster_id, .. } in foreign {
        let text = format!("Its directories are of cluster {cluster_id}, not of {}.", cluster.id);
        report.add(Kind::Unchecked, &format!("node {id}"), text, "Name a file of this cluster.");
    }
    let local = own.iter().map(|node| node.id).collect();
    let mut check = Check { report, nodes, cluster: &cluster, local };
    check.levels().await;
    let mut topics = BTreeSet::new();
    for (id, broker) in &cluster.brokers {
        let subject = format!("broker {id}");
        check.broker_keys(&subject, *id, &broker.address).await;
        check.groups(&subject, &broker.address).await;
        // Without this permission, the lists of groups and topics may be incomplete.
        match nodes.stored_topics(&broker.address).await {
            Ok(stored) => topics.extend(stored),
            Err(why) => {
                check.report.no_result(&subject, "all topics and groups", &why, DESCRIBE_CLUSTER);
            }
        }
        check.note_files(&subject, *id);
    }
    check.controllers().await;
    check.topics(topics).await;
    store::check_brokers(report, nodes, &cluster).await;
    Some(cluster)
}

struct Check<'a> {
    report: &'a mut Report,
    nodes: &'a Nodes,
    cluster: &'a Cluster,
    /// The nodes whose files were checked.
    local: BTreeSet<i32>,
}

impl Check<'_> {
    async fn levels(&mut self) {
        let request = ApiVersionsRequest {
            client_software_name: Str::from_static("kraftig"),
            client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        let response = self.nodes.stage().send(&self.cluster.contact, &request).await;
        match response.and_then(|it| NoResult::check(it.error_code).map(|()| it)) {
            Ok(response) => {
                let features = response.finalized_features.iter();
                let levels = features.map(|it| (it.name.as_str(), it.max_version_level)).collect();
                rules::levels(self.report, CLUSTER, &levels);
                self.report.checked(format!("the feature levels of cluster {}", self.cluster.id));
                self.acls(levels.get(METADATA_VERSION).copied().map(MetadataVersion)).await;
            }
            Err(why) => self.report.no_result(CLUSTER, "its levels", &why, DESCRIBE_CLUSTER),
        }
    }

    async fn acls(&mut self, version: Option<MetadataVersion>) {
        let request = DescribeAclsRequest {
            resource_type_filter: ANY,
            resource_name_filter: None,
            pattern_type_filter: ANY,
            principal_filter: None,
            host_filter: None,
            operation: ANY,
            permission_type: ANY,
        };
        let response = self.nodes.stage().send(&self.cluster.contact, &request).await;
        match response.and_then(|it| NoResult::check(it.error_code).map(|()| it)) {
            Ok(response) => {
                let acls = response.resources.iter().flat_map(|resource| &resource.acls);
                let hosts = acls.map(|acl| (acl.host.as_str(), acl.permission_type));
                rules::acl_hosts(self.report, CLUSTER, version, hosts);
                self.report.checked("the hosts of the ACLs".to_owned());
            }
            Err(NoResult::Response(ErrorCode::SECURITY_DISABLED)) => {}
            Err(why) => self.report.no_result(CLUSTER, "its ACLs", &why, DESCRIBE_CLUSTER),
        }
    }

    fn note_files(&mut self, subject: &str, id: i32) {
        if !self.local.contains(&id) {
            let text =
                "Secrets, key stores, login modules and directories are not visible to clients.";
            let advice = "On the machine of each node: kraftig migration check --config FILE";
            self.report.add(Kind::Note, subject, text, advice);
        }
    }

    async fn broker_keys(&mut self, subject: &str, id: i32, at: &HostPort) {
        if let Err(why) = self.node_keys(subject, id, at).await {
            self.report.no_result(subject, "its settings", &why, "DescribeConfigs on the cluster");
        }
    }

    /// Checks the keys of a node's file, and these together with its dynamic keys.
    async fn node_keys(&mut self, subject: &str, id: i32, at: &HostPort) -> Result<(), NoResult> {
        let name = Str::from(id.to_string());
        let described = self.describe(at, BROKER_RESOURCE, &[name]).await;
        let entries = described.into_values().next().unwrap_or(Err(NoResult::Timeout))?;
        let mut properties = node_properties(&entries, ConfigSource::StaticBroker);
        self.replace_hidden_store(subject, id, &entries, &mut properties);
        if let Some(file) = rules::node_keys(self.report, subject, properties.clone()) {
            properties.extend(node_properties(&entries, ConfigSource::DynamicDefaultBroker));
            let mut own = node_properties(&entries, ConfigSource::DynamicBroker);
            file.forget_removed_dirs(&mut own);
            properties.extend(own);
            if let Some(all) = rules::node_keys(self.report, subject, properties) {
                rules::dynamic_listeners(self.report, subject, &file, &all);
                rules::warnings(self.report, subject, &all.warnings);
            }
        }
        self.report.checked(format!("the settings of {subject}"));
        Ok(())
    }

    /// Kafka hides the values of its plugin for tiered storage. A store that is never opened takes
    /// their place, so that the other keys can be checked.
    fn replace_hidden_store(
        &mut self,
        subject: &str,
        id: i32,
        all: &[Entry],
        keys: &mut Properties,
    ) {
        let is_enabled = keys
            .get(rules::TIERED_STORAGE)
            .is_some_and(|it| it.trim().eq_ignore_ascii_case("true"));
        let is_hidden = all.iter().any(|it| it.name == STORE_BACKEND && it.is_sensitive);
        if !is_enabled || !is_hidden {
            return;
        }
        keys.insert("kraftig.remote.storage.url".to_owned(), "file:///".to_owned());
        if !self.local.contains(&id) {
            let text = "Kafka does not show whether kraftig can read its tiered storage.";
            // A run on one node's machine is one of several, which check the others.
            let kind = if self.local.is_empty() { Kind::Unchecked } else { Kind::Note };
            self.report.add(kind, subject, text, "Check on its machine, and add: --config FILE");
        }
    }

    /// Checks the keys of the voters that are not brokers.
    async fn controllers(&mut self) {
        let subject = "the controllers";
        let voters = match query_quorum(self.nodes.stage(), &self.cluster.contact).await {
            Ok(quorum) if quorum.leader_id.is_some() => quorum.voters,
            Ok(_) => {
                let text = "The quorum has no leader.";
                return self.report.add(Kind::Unchecked, subject, text, "See why: kraftig status");
            }
            Err(why) => {
                return self.report.no_result(subject, "the voters", &why, DESCRIBE_CLUSTER);
            }
        };
        if voters.len() < 3 {
            let text =
                "With fewer than three voters, no controller is active while one is replaced.";
            self.report.add(Kind::Note, subject, text, "Accept the pause, or add voters first.");
        }
        for voter in voters {
            let Some(id) = voter.id.filter(|id| !self.cluster.brokers.contains_key(id)) else {
                continue;
            };
            let subject = &format!("controller {id}");
            let result = match voter.address.as_deref().map(address) {
                Some(Ok(at)) => self.node_keys(subject, id, &at).await.map_err(|it| it.to_string()),
                _ => Err("has no known address".to_owned()),
            };
            // Clients often cannot reach a controller. Its files have the same keys.
            if let Some(why) = result.err().filter(|_| !self.local.contains(&id)) {
                let text = format!("No response with its settings: the node {why}.");
                let advice = "Check on its machine, and add: --config FILE";
                // A run on one node's machine is one of several, which check the others.
                let kind = if self.local.is_empty() { Kind::Unchecked } else { Kind::Note };
                self.report.add(kind, subject, text, advice);
            }
            self.note_files(subject, id);
        }
    }

    /// Checks the groups that a broker coordinates.
    async fn groups(&mut self, broker: &str, at: &HostPort) {
        let response = self.nodes.stage().send(at, &ListGroupsRequest::default()).await;
        let groups = match response.and_then(|it| NoResult::check(it.error_code).map(|()| it)) {
            Ok(response) => response.groups,
            Err(why) => return self.report.no_result(broker, "its groups", &why, DESCRIBE_CLUSTER),
        };
        let mut with_keys = Vec::new();
        for group in &groups {
            let subject = format!("group {}", group.group_id);
            rules::group_type(self.report, &subject, &group.group_type, &group.group_state);
            // Keys do not apply to classic groups.
            if !["", "classic"].contains(&group.group_type.to_lowercase().as_str()) {
                with_keys.push(group.group_id.clone());
            }
        }
        for (name, entries) in self.describe(at, GROUP_RESOURCE, &with_keys).await {
            let subject = &format!("group {name}");
            match entries.map(|entries| set_keys(entries, ConfigSource::Group)) {
                Ok(keys) => rules::group_keys(self.report, subject, &keys),
                Err(why) => {
                    self.report.no_result(
                        subject,
                        "its settings",
                        &why,
                        "DescribeConfigs on groups",
                    );
                }
            }
        }
        self.report.checked(format!("{} of {broker}", count(groups.len(), "group")));
    }

    /// Checks the topics in the metadata, and the `names` that brokers store.
    async fn topics(&mut self, mut names: BTreeSet<Str>) {
        let contact = &self.cluster.contact;
        let mut replicas = BTreeMap::new();
        match self.nodes.metadata(contact).await {
            Ok(metadata) => replicas.extend(metadata.topics.into_iter().filter_map(|topic| {
                let fewest = topic.partitions.iter().map(|it| it.replica_nodes.len()).min();
                topic.name.zip(fewest)
            })),
            Err(why) => self.report.no_result(CLUSTER, "its topics", &why, "Describe on topics"),
        }
        names.extend(replicas.keys().cloned());
        let names: Vec<Str> = names.into_iter().collect();
        let mut checked = 0;
        for (name, entries) in self.describe(contact, TOPIC_RESOURCE, &names).await {
            let subject = &format!("topic {name}");
            let entries = match entries {
                Ok(entries) => entries,
                // It has just been deleted.
                Err(NoResult::Response(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)) => continue,
                Err(why) => {
                    self.report.no_result(
                        subject,
                        "its settings",
                        &why,
                        "DescribeConfigs on topics",
                    );
                    continue;
                }
            };
            let min_isr = entries.iter().find(|entry| entry.name == "min.insync.replicas");
            let min_isr: usize =
                min_isr.and_then(|it| it.value.as_ref()?.parse().ok()).unwrap_or(1);
            if replicas.get(&name).is_some_and(|replicas| *replicas <= min_isr) {
                let text = "It has no more replicas than min.insync.replicas. Writes pause while \
                            one of its brokers is replaced.";
                self.report.add(Kind::Note, subject, text, "Accept the pause, or add replicas.");
            }
            rules::topic_keys(self.report, subject, &set_keys(entries, ConfigSource::DynamicTopic));
            checked += 1;
        }
        self.report.checked(format!("the settings of {}", count(checked, "topic")));
    }

    /// Returns the configuration of each resource.
    async fn describe(
        &self,
        at: &HostPort,
        resource_type: i8,
        names: &[Str],
    ) -> BTreeMap<Str, Result<Vec<Entry>, NoResult>> {
        let mut described = BTreeMap::new();
        for names in names.chunks(MAX_RESOURCES) {
            let resource = |name: &Str| DescribeConfigsResource {
                resource_type,
                resource_name: name.clone(),
                configuration_keys: None,
            };
            let request = DescribeConfigsRequest {
                resources: names.iter().map(resource).collect(),
                include_synonyms: resource_type == BROKER_RESOURCE,
                include_documentation: false,
            };
            match self.nodes.stage().send(at, &request).await {
                Ok(response) => described.extend(response.results.into_iter().map(|it| {
                    (it.resource_name, NoResult::check(it.error_code).map(|()| it.configs))
                })),
                Err(why) => described.extend(names.iter().map(|it| (it.clone(), Err(why.clone())))),
            }
        }
        described
    }
}

/// Returns the keys that are set for a topic or a group.
fn set_keys(entries: Vec<Entry>, source: ConfigSource) -> SetKeys {
    let set = entries.into_iter().filter(|entry| entry.config_source == source as i8);
    set.map(|entry| (entry.name.to_string(), entry.value.map(|it| it.to_string()))).collect()
}

/// Returns the keys of a node from one source, without those whose values the node hides. Only
/// synonyms have the values as they were set, and those that other sources override.
fn node_properties(entries: &[Entry], source: ConfigSource) -> Properties {
    // Replication throttles are not keys of a file.
    let is_throttle = |key: &str| {
        definitions::resolve(key).is_some() && definitions::find(definitions::base(key)).is_none()
    };
    let synonyms = entries.iter().flat_map(|entry| &entry.synonyms);
    let set = synonyms.filter(|it| it.source == source as i8 && !is_throttle(&it.name));
    set.filter_map(|it| Some((it.name.to_string(), it.value.as_ref()?.to_string()))).collect()
}
