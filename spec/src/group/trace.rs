//! The lines of a broker's [trace](crate::trace) for consumer groups: the calls of a
//! [`Store`], and the requests and responses of clients. The records are in the lines of the
//! [coordinator](crate::coordinator::trace).

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Commit, Config, Event, Options, Store, Text, Topic, Topics};
use crate::trace::digest;
use crate::types::TopicId;

/// A line of a trace.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Line {
    /// A request has arrived.
    Request {
        /// Distinguishes the requests of a process.
        number: u64,
        /// Its header and body.
        #[serde(with = "crate::trace::base64")]
        frame: Bytes,
        /// Whether an authorizer may remove topics from the response.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_authorizer: bool,
    },
    /// A response is about to be sent.
    Response {
        /// The number of its request.
        number: u64,
        /// Its header and body.
        #[serde(with = "crate::trace::base64")]
        frame: Bytes,
    },
    /// The groups are about to start: after a load, and when the log no longer lacks replicas.
    Starting {
        /// The coordinator.
        coordinator: u64,
        /// The [digest](digest_of_groups) of its groups.
        groups: u64,
    },
    /// A step of a group.
    Step(Box<Step>),
    /// The transactional batch that was appended last is applied to its group.
    Pending {
        /// The coordinator.
        coordinator: u64,
    },
    /// The coordinator is notified of a transaction marker.
    Marker {
        /// The coordinator.
        coordinator: u64,
        /// The producer whose transaction it ends.
        producer_id: i64,
        /// Its offset in the log.
        offset: i64,
        /// Whether it commits the transaction.
        is_committed: bool,
    },
    /// The offsets of a group are read for `OffsetFetch`.
    Read {
        /// The coordinator.
        coordinator: u64,
        /// The group.
        group: Text,
        /// The existing topics among those that are read.
        topics: Vec<(Text, TopicId)>,
    },
    /// The options of the following steps. Steps before the first such line of a coordinator have
    /// [`Options::KAFKA_4_2`].
    Options {
        /// The coordinator.
        coordinator: u64,
        /// The options.
        options: Options,
    },
}

/// A step of a group with its [context](super::Context).
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Step {
    /// The coordinator.
    pub coordinator: u64,
    /// The group.
    pub group: Text,
    /// What the step processes.
    pub input: Input,
    /// Milliseconds since 1970.
    pub now: i64,
    /// Maximum size of its records.
    pub max_bytes: usize,
    /// The configuration, unless it is that of the previous step since the load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub config: Option<Config>,
    /// What it has read of the cluster's topics.
    #[serde(default, skip_serializing_if = "Lookups::is_empty")]
    pub topics: Lookups,
    /// The [`digest`] of its result.
    pub result: u64,
}

/// The input of a step.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Input {
    /// [`Store::start`].
    Start,
    /// [`Store::step`] or [`Store::step_read_only`].
    Event(Event),
    /// [`Store::commit_in_transaction`], with the id and epoch of the producer.
    CommitInTransaction(Commit, (i64, i16)),
}

/// Returns a digest of all groups that does not depend on their order.
pub fn digest_of_groups(store: &Store) -> u64 {
    store.groups().iter().map(|group| digest(&group)).fold(0, u64::wrapping_add)
}

/// The results of calls of [`Topics`]. It returns them again in a replay.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Lookups {
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    created: Option<i64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_incomplete: bool,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    topics: BTreeMap<Text, Topic>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    ids: BTreeMap<Text, TopicId>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    names: BTreeMap<TopicId, Text>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    regex_errors: BTreeMap<Text, String>,
}

impl Lookups {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Topics for Lookups {
    fn version(&self) -> i64 {
        self.version.unwrap_or_default()
    }

    fn created(&self) -> i64 {
        self.created.unwrap_or_default()
    }

    fn is_complete(&self) -> bool {
        !self.is_incomplete
    }

    fn by_name(&self, name: &str) -> Option<Topic> {
        self.topics.get(name).cloned()
    }

    fn id(&self, name: &str) -> Option<TopicId> {
        self.ids.get(name).copied()
    }

    fn name(&self, id: TopicId) -> Option<Text> {
        self.names.get(&id).cloned()
    }

    fn regex_error(&self, regex: &str) -> Option<String> {
        self.regex_errors.get(regex).cloned()
    }
}

/// Passes calls on to other [`Topics`], and records their results.
pub struct Recorder<'a> {
    topics: &'a dyn Topics,
    lookups: RefCell<Lookups>,
}

impl<'a> Recorder<'a> {
    /// Starts without lookups.
    pub fn new(topics: &'a dyn Topics) -> Self {
        Self { topics, lookups: RefCell::default() }
    }

    /// Returns the lookups.
    pub fn finish(self) -> Lookups {
        self.lookups.into_inner()
    }
}

impl Topics for Recorder<'_> {
    fn version(&self) -> i64 {
        *self.lookups.borrow_mut().version.insert(self.topics.version())
    }

    fn created(&self) -> i64 {
        *self.lookups.borrow_mut().created.insert(self.topics.created())
    }

    fn is_complete(&self) -> bool {
        let is_complete = self.topics.is_complete();
        self.lookups.borrow_mut().is_incomplete = !is_complete;
        is_complete
    }

    fn by_name(&self, name: &str) -> Option<Topic> {
        let topic = self.topics.by_name(name)?;
        self.lookups.borrow_mut().topics.insert(name.into(), topic.clone());
        Some(topic)
    }

    fn id(&self, name: &str) -> Option<TopicId> {
        let id = self.topics.id(name)?;
        self.lookups.borrow_mut().ids.insert(name.into(), id);
        Some(id)
    }

    fn name(&self, id: TopicId) -> Option<Text> {
        let name = self.topics.name(id)?;
        self.lookups.borrow_mut().names.insert(id, name.clone());
        Some(name)
    }

    fn regex_error(&self, regex: &str) -> Option<String> {
        let error = self.topics.regex_error(regex)?;
        self.lookups.borrow_mut().regex_errors.insert(regex.into(), error.clone());
        Some(error)
    }
}
