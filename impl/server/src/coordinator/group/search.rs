//! Searches for topics that match the regular expressions of a group (KIP-848).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kraftig_host::task::spawn_blocking;
use kraftig_spec::authorizer::{Operation, ResourceType, authorize};
use kraftig_spec::collect::CollectTree as _;
use kraftig_spec::controller::Image;
use kraftig_spec::group::{Event, Kind, Text, Topics as _};
use tokio::sync::mpsc;

use super::Shared;
use super::state::Groups;
use crate::broker::Broker;
use crate::coordinator::regex::{compile, error};
use crate::coordinator::runtime::{Output, Step};
use crate::net::{Identity, RequestContext};

/// The topics that each regular expression matches. `None` if the expression is invalid.
type Found = BTreeMap<Text, Option<BTreeSet<Text>>>;

/// The member that causes a search. The group receives only topics that this member may describe,
/// as in Kafka.
pub(super) struct Searcher {
    broker: Arc<Broker>,
    identity: Arc<Identity>,
}

impl Searcher {
    /// Returns `None` without an authorizer.
    pub(super) fn new(broker: &Arc<Broker>, context: &RequestContext) -> Option<Self> {
        broker
            .config
            .security
            .authorizer
            .is_some()
            .then(|| Self { broker: broker.clone(), identity: context.identity() })
    }

    fn may_describe(&self, image: &Image, topic: &str) -> bool {
        let client = self.identity.client();
        self.broker.config.security.authorizer.as_ref().is_none_or(|rules| {
            let (operation, resource_type) = (Operation::Describe, ResourceType::Topic);
            authorize(&image.acl_index, rules, client, operation, resource_type, topic).is_allowed
        })
    }
}

/// Searches all topics on a background thread, and passes them to the group.
pub(super) async fn search(
    shared: Arc<Shared>,
    searcher: Option<Searcher>,
    group: Text,
    regexes: BTreeSet<Text>,
    steps: mpsc::UnboundedSender<Step<Groups>>,
) {
    let _permit = shared.searches.acquire().await;
    let image = shared.image.load_full();
    let version = image.version();
    let found = spawn_blocking(move || {
        let topics = |regex: Text| {
            let compiled = compile(&regex).ok();
            let is_visible = |name: &Text| {
                searcher.as_ref().is_none_or(|member| member.may_describe(&image.metadata, name))
            };
            // Kafka's internal topics are matched like all others.
            let names = image.metadata.topic_ids.keys();
            let matches = compiled.map(|compiled| {
                names.filter(|name| compiled.is_match(name) && is_visible(name)).cloned().collect()
            });
            (regex, matches)
        };
        regexes.into_iter().map(topics).collect_tree::<Found>()
    });
    if let Ok(found) = found.await {
        // The partition may have another leader.
        let _ = steps.send(Box::new(move |groups, output| {
            groups.apply_search(&group, found, version, output);
        }));
    }
}

impl Groups {
    /// Applies the result of a search. Invalid expressions, which another node has accepted, match
    /// the same topics as before.
    fn apply_search(&mut self, id: &Text, found: Found, version: i64, output: &mut Output<Self>) {
        let before = self.store.groups().get(id).and_then(|group| match &group.kind {
            Kind::Consumer(consumer) => Some(&consumer.regexes),
            _ => None,
        });
        let topics = found.into_iter().map(|(regex, topics)| {
            let topics = topics.unwrap_or_else(|| {
                let error = error(&regex).unwrap_or_default();
                tracing::warn!("Group {id}: invalid regular expression {regex}: {error}");
                let before = before.and_then(|regexes| regexes.get(&regex));
                before.map_or_default(|before| before.topics.clone())
            });
            (regex, topics)
        });
        let event = Event::RegexesResolved { topics: topics.collect_tree(), version };
        self.apply(id, event, None, output);
    }
}
