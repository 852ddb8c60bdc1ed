//! The properties of a process, and each version of the configurations in its metadata.

use std::collections::BTreeMap;

use kraftig_spec::controller::record::BROKER_RESOURCE;
use kraftig_spec::trace::settings::Change;
use kraftig_spec::types::{NodeId, Offset};

use super::Rule;
use crate::Deviation;

/// The number of images that have changed the configurations.
pub(super) type Version = usize;

/// The values of a key, each with its first version.
type Values = Vec<(Version, Option<String>)>;

pub struct Sources {
    /// The name of the node as a resource.
    node: String,
    properties: BTreeMap<String, String>,
    /// By the type and the name of the resource, and the key.
    configs: BTreeMap<i8, BTreeMap<String, BTreeMap<String, Values>>>,
    /// The end offsets of the images with changes.
    ends: Vec<Offset>,
    /// The positions of the lines from which on the replicas and the published image had a version.
    applied: Vec<(u64, Version)>,
    /// The same for the group coordinators.
    applied_to_groups: Vec<(u64, Version)>,
}

/// The sources in one version.
#[derive(Clone, Copy)]
pub struct View<'a> {
    sources: &'a Sources,
    version: Version,
}

impl Sources {
    pub fn new(node: NodeId, properties: BTreeMap<String, String>) -> Self {
        Self {
            node: node.0.to_string(),
            properties,
            configs: BTreeMap::new(),
            ends: Vec::new(),
            applied: Vec::new(),
            applied_to_groups: Vec::new(),
        }
    }

    /// Adds a version.
    pub fn change(&mut self, end: Offset, changes: &[Change]) {
        self.ends.push(end);
        for Change { resource_type, resource, key, value } in changes {
            let resources = self.configs.entry(*resource_type).or_default();
            let values = resources.entry(resource.clone()).or_default().entry(key.clone());
            values.or_default().push((self.ends.len(), value.clone()));
        }
    }

    pub(super) fn applied(&mut self, position: u64) {
        self.applied.push((position, self.ends.len()));
    }

    pub fn applied_to_groups(&mut self, end: Offset, position: u64) {
        self.applied_to_groups.push((position, self.ends.partition_point(|it| *it <= end)));
    }

    /// Returns the oldest version that a replica or a request can have after a position.
    pub(super) fn applied_before(&self, position: u64) -> Version {
        last_before(&self.applied, position)
    }

    /// Returns the oldest version that a group can have in a round after a position.
    pub fn applied_to_groups_before(&self, position: u64) -> Version {
        last_before(&self.applied_to_groups, position)
    }

    /// Whether any version has set a key of assignment intervals for this broker or for all. The
    /// other defaults of groups are not dynamic.
    pub(super) fn has_had_default(&self, key: &str) -> bool {
        let is_set = |broker: &str| self.values(BROKER_RESOURCE, broker, key).is_some();
        key.ends_with(super::brokers::ASSIGNMENT_INTERVAL) && (is_set(&self.node) || is_set(""))
    }

    /// Requires that each used value is the `expected` one in some version from `oldest` on. A key
    /// without an expected value is one of a later release.
    pub fn require(
        &self,
        rule: Rule,
        oldest: Version,
        used: &[(&str, i64)],
        expected: &dyn Fn(View<'_>, &str) -> Option<i64>,
    ) -> Result<(), Deviation> {
        rule.checked();
        let latest = self.ends.len();
        for &(key, value) in used {
            let in_version = |version: Version| expected(View { sources: self, version }, key);
            let Some(current) = in_version(latest) else { continue };
            // All negative values mean that there is no limit.
            let is_used = |it: i64| it.max(-1) == value.max(-1);
            if !is_used(current) && !(oldest..latest).rev().filter_map(in_version).any(is_used) {
                return Err(rule.broken(format!(
                    "{key} is {value}, but {current} by the metadata and the node's properties"
                )));
            }
        }
        Ok(())
    }

    fn values(&self, resource_type: i8, resource: &str, key: &str) -> Option<&Values> {
        self.configs.get(&resource_type)?.get(resource)?.get(key)
    }
}

impl<'a> View<'a> {
    /// Returns the value in the node's file.
    pub(super) fn property(self, key: &str) -> Option<&'a str> {
        self.sources.properties.get(key).map(|value| value.trim())
    }

    /// Returns the value that the metadata log has for a resource.
    pub(super) fn config(self, resource_type: i8, resource: &str, key: &str) -> Option<&'a str> {
        let values = self.sources.values(resource_type, resource, key)?;
        let (_, value) = values.iter().rfind(|(first, _)| *first <= self.version)?;
        value.as_deref().map(str::trim)
    }

    /// Returns the values that the metadata log has for this broker, and then for all brokers.
    pub(super) fn dynamic(self, key: &str) -> impl Iterator<Item = &'a str> {
        let brokers = [self.sources.node.as_str(), ""];
        brokers.map(|broker| self.config(BROKER_RESOURCE, broker, key)).into_iter().flatten()
    }
}

/// Parses a number, or a boolean as 0 or 1.
pub(super) fn number(text: &str) -> Option<i64> {
    let boolean = || text.to_ascii_lowercase().parse::<bool>().ok().map(i64::from);
    text.parse().ok().or_else(boolean)
}

fn last_before(versions: &[(u64, Version)], position: u64) -> Version {
    let count = versions.partition_point(|(it, _)| *it < position);
    versions[..count].last().map_or(0, |(_, version)| *version)
}
