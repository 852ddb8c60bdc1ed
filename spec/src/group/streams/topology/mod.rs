//! The topology of an application: its parts and their topics.

mod check;
mod layout;
mod order;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::collect::CollectTree as _;
use crate::group::{Text, Topics};

pub use layout::{Layout, NotReady};

/// The parts of an application, which exchange records only through topics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Topology {
    /// The version that the application has given it.
    pub epoch: i32,
    /// The parts, in the client's order.
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology. Its *inputs* are its source topics and repartition sources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Subtopology {
    /// Its id.
    pub id: Text,
    /// The topics of the user that it reads.
    pub sources: Vec<Text>,
    /// The same as regular expressions, which are refused.
    pub source_regexes: Vec<Text>,
    /// The internal topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// The internal topics that it writes for other subtopologies.
    pub repartition_sinks: Vec<Text>,
    /// The internal topics with its state.
    pub changelogs: Vec<InternalTopic>,
    /// The sets of inputs that it joins.
    pub copartition_groups: Vec<CopartitionGroup>,
}

/// A topic that the coordinator creates for the application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InternalTopic {
    /// Its name.
    pub name: Text,
    /// The number of its partitions, or 0 if that follows from other topics.
    pub partitions: i32,
    /// Its replication factor, or 0 or -1 for the default.
    pub replication_factor: i16,
    /// Its configuration.
    pub configs: Vec<(Text, Text)>,
}

/// Inputs that need the same number of partitions, as indexes into the lists of their subtopology.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[allow(missing_docs, reason = "each refers to the list of its name")]
pub struct CopartitionGroup {
    pub sources: Vec<i16>,
    pub source_regexes: Vec<i16>,
    pub repartition_sources: Vec<i16>,
}

impl Subtopology {
    /// Returns the names of the topics that it reads.
    pub fn inputs(&self) -> impl Iterator<Item = &Text> {
        self.sources.iter().chain(self.repartition_sources.iter().map(|topic| &topic.name))
    }

    /// Returns the names of all its topics. A client needs the permission to describe them.
    pub fn topics(&self) -> impl Iterator<Item = &Text> {
        let internal = self.internal_topics().map(|topic| &topic.name);
        self.sources.iter().chain(&self.repartition_sinks).chain(internal)
    }

    fn internal_topics(&self) -> impl Iterator<Item = &InternalTopic> {
        self.repartition_sources.iter().chain(&self.changelogs)
    }
}

impl Topology {
    /// Returns the topics that must exist before tasks are assigned.
    pub(super) fn required_topics(&self) -> BTreeSet<&Text> {
        let subtopologies = self.subtopologies.iter();
        subtopologies
            .flat_map(|it| it.sources.iter().chain(it.internal_topics().map(|topic| &topic.name)))
            .collect_tree()
    }

    /// Whether the two differ at most in the order of their subtopologies.
    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self.epoch == other.epoch && self.by_id() == other.by_id()
    }

    fn by_id(&self) -> Vec<&Subtopology> {
        let mut sorted: Vec<_> = self.subtopologies.iter().collect();
        sorted.sort_by_key(|it| &it.id);
        sorted
    }

    /// Returns the topology for `StreamsGroupDescribe`: sorted, and with the numbers of partitions
    /// of the internal topics if all topics are ready.
    #[must_use]
    pub fn described(&self, topics: &dyn Topics) -> Self {
        let layout = self.layout(&|name| Some(topics.by_name(name)?.racks.len() as i32));
        let partitions = layout.map_or_default(|layout| layout.partitions);
        let mut subtopologies: Vec<_> = self.by_id().into_iter().cloned().collect();
        for subtopology in &mut subtopologies {
            subtopology.sources.sort();
            subtopology.repartition_sinks.sort();
            subtopology.copartition_groups.clear();
            for internal in [&mut subtopology.repartition_sources, &mut subtopology.changelogs] {
                internal.sort_by(|a, b| a.name.cmp(&b.name));
                for topic in internal {
                    topic.partitions = *partitions.get(&topic.name).unwrap_or(&topic.partitions);
                }
            }
        }
        Self { epoch: self.epoch, subtopologies }
    }
}
