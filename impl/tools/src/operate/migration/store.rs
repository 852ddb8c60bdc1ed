//! Checks tiered storage: the store in a node's file, which is only read, and what the brokers of
//! kraftig report about theirs.

use std::collections::BTreeSet;
use std::path::PathBuf;

use kraftig_client::ConnectionError;
use kraftig_s3::AllStores;
use kraftig_server::config::Config;
use kraftig_spec::controller::{ConfigResource, Image};
use kraftig_spec::tiering::METADATA_TOPIC;
use kraftig_tiering::{Failure, Name, Objects, StoreError, Stores as _};
use kraftig_wire::Uuid;
use kraftig_wire::messages::describe_tiering_request::DescribeTieringRequest;

use super::report::{Kind, Report};
use super::segments::{Segment, Segments};
use crate::common::words::{count, list, subject};
use crate::operate::nodes::Nodes;
use crate::operate::survey::tiering::{described, with_other_store};
use crate::operate::survey::{Cluster, NoResult};

const AS_THE_NODE: &str =
    "Run this where the node will run: as its user, with its mounts and its variables AWS_*.";
const CORRECT_ACCESS: &str = "Correct the settings of the store, or the permissions in it.";
const CORRECT_PLACE: &str = "All brokers need the same bucket or directory, and the prefix of the \
                             uploads. Correct the settings, or copy the objects there.";
const ASK_CLUSTER: &str = "Add --bootstrap-server, with a user that has Read on \
                           __remote_log_metadata, while that topic has all its leaders.";

/// The store that the file of a broker names.
pub(super) struct Store {
    subject: String,
    place: String,
    objects: Objects,
    log_dirs: Vec<PathBuf>,
    /// The ids of the tiered topics. The records of deleted ones may outlive their objects.
    topic_ids: BTreeSet<Uuid>,
}

impl Store {
    /// Opens it as a start does, without contacting it.
    pub(super) fn open(report: &mut Report, subject: &str, config: &Config) -> Option<Self> {
        let tiering = config.tiering.as_ref()?;
        let opened = AllStores.open(&tiering.place).inspect_err(|error| {
            let advice = format!("{CORRECT_ACCESS}\n{AS_THE_NODE}");
            report.add(Kind::Obstacle, subject, error, &advice);
        });
        let prefix = tiering.prefix.clone();
        Some(Self {
            subject: subject.to_owned(),
            place: format!("{}/{prefix}", tiering.place),
            objects: Objects::new(
                opened.ok()?,
                prefix,
                tiering.chunk_bytes,
                tiering.request_timeout,
            ),
            log_dirs: config.log_dirs.clone(),
            topic_ids: BTreeSet::new(),
        })
    }

    pub(super) fn select_topics(&mut self, image: &Image) {
        for topic in image.topics.values() {
            let value = image.config(&ConfigResource::topic(&topic.name), "remote.storage.enable");
            if value.is_some_and(|it| it.trim().eq_ignore_ascii_case("true")) {
                self.topic_ids.insert(topic.id.0);
            }
        }
    }

    /// Looks for a sample of the remote segments of the `cluster`, or else of the node's files.
    pub(super) async fn check(&self, report: &mut Report, cluster: Option<(&Nodes, &Cluster)>) {
        if let Err(error) = self.look(report, cluster).await {
            let (kind, advice) = match error.failure {
                Failure::Unavailable => (Kind::Unchecked, "Check again when the store responds."),
                _ => (Kind::Obstacle, CORRECT_ACCESS),
            };
            report.add(kind, &self.subject, error, &format!("{advice}\n{AS_THE_NODE}"));
        }
    }

    async fn look(
        &self,
        report: &mut Report,
        cluster: Option<(&Nodes, &Cluster)>,
    ) -> Result<(), StoreError> {
        self.objects.check().await?;
        let Some((segments, is_current)) = self.segments(report, cluster).await else {
            return Ok(());
        };
        let sample = segments.sample(&self.topic_ids);
        if sample.is_empty() {
            self.look_for_nothing(report, is_current).await;
        }
        let mut missing = Vec::new();
        for &segment in &sample {
            match self.objects.find(&segment.name).await {
                Err(error) if error.failure != Failure::Unavailable => {
                    missing.push((segment, error));
                }
                result => result?,
            }
        }
        // The start of a deletion is committed before an object is removed.
        if !missing.is_empty()
            && let Some((later, is_current)) = self.segments(report, cluster).await
        {
            missing.retain(|(segment, _)| later.contains(segment));
            self.add_missing(report, &missing, sample.len(), is_current);
        }
        report.checked(format!("{} in {}", count(sample.len(), "remote segment"), self.place));
        let text = "The store was read from this process. Writes and deletions were not tried.";
        report.add(Kind::Note, &self.subject, text, AS_THE_NODE);
        Ok(())
    }

    /// Returns the remote segments, and whether they are complete and current.
    async fn segments(
        &self,
        report: &mut Report,
        cluster: Option<(&Nodes, &Cluster)>,
    ) -> Option<(Segments, bool)> {
        if self.topic_ids.is_empty() {
            return Some((Segments::default(), true));
        }
        if let Some((nodes, cluster)) = cluster {
            match Segments::of_cluster(nodes, cluster).await {
                Ok(segments) => return Some((segments, true)),
                Err(why) => {
                    let text = format!(
                        "Only its own replicas of {METADATA_TOPIC} were read: a broker {why}."
                    );
                    report.add(Kind::Note, &self.subject, text, ASK_CLUSTER);
                }
            }
        }
        let read = Segments::of_files(&self.log_dirs);
        let read =
            read.map_err(|why| report.add(Kind::Unchecked, &self.subject, why.0, ASK_CLUSTER));
        Some((read.ok()?, false))
    }

    /// Without a segment, only the error for an absent one shows whether reads are allowed.
    async fn look_for_nothing(&self, report: &mut Report, is_current: bool) {
        if !is_current {
            let text = "Its files name no remote segment to look for in the store.";
            report.add(Kind::Unchecked, &self.subject, text, ASK_CLUSTER);
        }
        let (topic, id) = ("kraftig-check".into(), [0; 16]);
        let absent = Name { topic, topic_id: id, partition: 0, base: 0, id, custom: None };
        if let Err(error) = self.objects.find(&absent).await
            && error.failure != Failure::NotFound
        {
            let advice = format!(
                "{CORRECT_ACCESS} Without s3:ListBucket, S3 also denies the read of an absent object."
            );
            report.add(Kind::Unchecked, &self.subject, error, &advice);
        }
    }

    fn add_missing(
        &self,
        report: &mut Report,
        missing: &[(&Segment, StoreError)],
        sampled: usize,
        is_current: bool,
    ) {
        let Some((_, error)) = missing.last() else { return };
        let mut uploaders: Vec<_> = missing.iter().map(|(it, _)| it.uploader).collect();
        uploaders.dedup();
        let text = format!(
            "In {}, kraftig cannot read {} of {}, uploaded by {}.\n{error}",
            self.place,
            missing.len(),
            count(sampled, "sampled segment"),
            subject("broker", &uploaders),
        );
        let remedy = match error.failure {
            Failure::NotFound => CORRECT_PLACE,
            Failure::Unreadable => "Restore these objects, or stay on Kafka until they expire.",
            _ => CORRECT_ACCESS,
        };
        if is_current || error.failure != Failure::NotFound {
            report.add(Kind::Obstacle, &self.subject, text, &format!("{remedy}\n{AS_THE_NODE}"));
        } else {
            let advice = format!(
                "{remedy}\nThe files of a stopped node may also list deleted segments. {ASK_CLUSTER}"
            );
            report.add(Kind::Unchecked, &self.subject, text, &advice);
        }
    }
}

/// Adds what the brokers of kraftig report about their stores.
pub(super) async fn check_brokers(report: &mut Report, nodes: &Nodes, cluster: &Cluster) {
    let mut all = Vec::new();
    for (id, broker) in &cluster.brokers {
        let response =
            nodes.stage().send(&broker.address, &DescribeTieringRequest::default()).await;
        match response.and_then(|it| NoResult::check(it.error_code).map(|()| it)) {
            Ok(response) => all.push(described(*id, &response)),
            Err(NoResult::Connection(ConnectionError::NotServed(_))) => {}
            Err(why) => {
                let subject = &format!("broker {id}");
                report.no_result(subject, "its tiered storage", &why, "Describe on the cluster");
            }
        }
    }
    let apart = with_other_store(&all);
    for storage in &all {
        let subject = &format!("broker {}", storage.broker);
        if storage.enabled {
            report.checked(format!("the tiered storage of {subject}"));
        } else if storage.tiered_replicas > 0 {
            let text = "It has replicas of tiered topics, but no store.";
            report.add(Kind::Obstacle, subject, text, "Give it the store of the other brokers.");
        }
        if let Some(error) = &storage.error {
            let text = format!("Its store fails: {error}");
            report.add(Kind::Obstacle, subject, text, "Correct that first. See: kraftig status");
        }
        if apart.contains(&storage.broker) {
            let text = "It does not share the store of the other brokers.";
            report.add(Kind::Obstacle, subject, text, CORRECT_PLACE);
        } else if !storage.missing_objects.is_empty() {
            let missing = storage.missing_objects.iter();
            let names = missing.map(|it| format!("{}-{} ({})", it.topic, it.partition, it.offsets));
            let text = format!("Its store lacks the objects of {}.", list(names));
            report.add(Kind::Obstacle, subject, text, CORRECT_PLACE);
        }
        if let Some(remark) = &storage.store_remark {
            report.add(Kind::Note, subject, remark, "See docs/reference/tiered-storage.md.");
        }
    }
}
