//! The rules for a topology that do not depend on the cluster's topics.

use std::collections::BTreeSet;

use super::{Subtopology, Topology};
use crate::controller::{GROUPS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC, check_topic_name};
use crate::group::Text;
use crate::group::streams::Error;

const KAFKAS_TOPICS: [&str; 3] = [GROUPS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC];

impl Topology {
    /// The maximum number of subtopologies.
    pub const MAX_SUBTOPOLOGIES: usize = 1_000;
    /// The maximum number of topics in the lists of all subtopologies, and in their copartition
    /// groups.
    pub const MAX_TOPICS: usize = 10_000;
    /// The maximum number of active tasks.
    pub const MAX_TASKS: usize = 100_000;
    /// The maximum length of a subtopology's id, which each of its tasks repeats.
    pub const MAX_ID_BYTES: usize = 255;

    /// Validates the size, and the names of the topics. This precedes their authorization.
    pub fn check_names(&self) -> Result<(), Error> {
        self.check_size()?;
        let names_where = |is_wrong: &dyn Fn(&str) -> bool| {
            let mut seen = BTreeSet::new();
            let names = self.subtopologies.iter().flat_map(Subtopology::topics).map(|it| &**it);
            let wrong: Vec<_> = names.filter(|name| is_wrong(name) && seen.insert(*name)).collect();
            (!wrong.is_empty()).then(|| wrong.join(","))
        };
        if let Some(names) = names_where(&|name| KAFKAS_TOPICS.contains(&name)) {
            return invalid(format!(
                "Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited."
            ));
        }
        if let Some(names) = names_where(&|name| check_topic_name(name).is_err()) {
            return invalid(format!("Topic names {names} are not valid topic names."));
        }
        Ok(())
    }

    fn check_size(&self) -> Result<(), Error> {
        let topics = self.subtopologies.iter().map(|subtopology| {
            let groups = subtopology.copartition_groups.iter();
            let joined = groups.map(|it| (it.sources.len() + it.repartition_sources.len()).max(1));
            subtopology.topics().count() + joined.sum::<usize>()
        });
        Self::check_limit("subtopologies", self.subtopologies.len(), Self::MAX_SUBTOPOLOGIES)?;
        Self::check_limit("references to topics", topics.sum(), Self::MAX_TOPICS)
    }

    pub(super) fn check_limit(what: &str, count: usize, max: usize) -> Result<(), Error> {
        if count > max {
            return invalid(format!(
                "The topology has {count} {what}, but at most {max} are supported. Split the \
                 application."
            ));
        }
        Ok(())
    }

    pub(in crate::group::streams) fn check_features(&self) -> Result<(), Error> {
        if self.subtopologies.iter().any(|it| !it.source_regexes.is_empty()) {
            let message = "Regular expressions for source topics are not supported yet.";
            return Err(Error::InvalidRequest(message.into()));
        }
        Ok(())
    }

    /// Validates the epoch, the ids, the numbers of partitions and the copartition groups.
    pub(in crate::group::streams) fn check(&self) -> Result<(), Error> {
        if self.epoch < 0 {
            return invalid("Topology epoch must be non-negative.".into());
        }
        let mut ids = BTreeSet::new();
        for subtopology in &self.subtopologies {
            if !ids.insert(&subtopology.id) {
                return invalid(format!("Two subtopologies have the id {}.", subtopology.id));
            }
            subtopology.check()?;
        }
        self.check_inputs()
    }
}

impl Subtopology {
    fn check(&self) -> Result<(), Error> {
        let max = Topology::MAX_ID_BYTES;
        if self.id.len() > max {
            return invalid(format!("The id of a subtopology can have at most {max} bytes."));
        }
        if let Some(topic) = self.changelogs.iter().find(|topic| topic.partitions != 0) {
            return invalid(format!(
                "Changelog topic {} must have an undefined partition count, but it is set to {}.",
                topic.name, topic.partitions
            ));
        }
        if let Some(topic) = self.repartition_sources.iter().find(|topic| topic.partitions < 0) {
            return invalid(format!(
                "Repartition topic {} must have a positive partition count or 0, but it has {}.",
                topic.name, topic.partitions
            ));
        }
        self.copartitioned().map(drop)
    }

    /// Returns the names in each copartition group.
    pub(super) fn copartitioned(&self) -> Result<Vec<BTreeSet<&Text>>, Error> {
        let index = |index: &i16| usize::try_from(*index).ok();
        let groups = self.copartition_groups.iter().map(|group| {
            let sources = group.sources.iter().map(|i| self.sources.get(index(i)?));
            let repartitions = group.repartition_sources.iter();
            let repartitions =
                repartitions.map(|i| Some(&self.repartition_sources.get(index(i)?)?.name));
            sources.chain(repartitions).collect::<Option<_>>()
        });
        groups.collect::<Option<_>>().ok_or_else(|| {
            Error::InvalidTopology(format!(
                "A copartition group of subtopology {} has an index that refers to no topic.",
                self.id
            ))
        })
    }
}

fn invalid(message: String) -> Result<(), Error> {
    Err(Error::InvalidTopology(message))
}
