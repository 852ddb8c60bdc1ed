//! The active controller of a cluster with 6 brokers, and 100 topics of 12 partitions with three
//! replicas.

use std::collections::BTreeMap;

use kraftig_spec::controller::record::{Endpoint, SupportedFeature};
use kraftig_spec::controller::{
    ApiError, BrokerRegistration, Context, CreatableTopic, CreateTopics, Decision, Event, FEATURES,
    Heartbeat, Image, Metadata, MetadataVersion, Now, Record, Response, Sessions, Settings,
    activate, bootstrap_records, step,
};
use kraftig_spec::types::{DirectoryId, Epoch, NodeId, TopicId, Uuid};

const BROKERS: i32 = 6;
pub(crate) const TOPICS: usize = 100;
pub(crate) const PARTITIONS_PER_TOPIC: usize = 12;
const SESSION_MS: i64 = 9000;

/// The result of a step of the controller.
pub(crate) type Decided = Result<Decision<Response>, ApiError>;

#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) metadata: Metadata,
    sessions: Sessions,
    settings: Settings,
    now_ms: i64,
    last_id: u128,
}

impl Cluster {
    /// Returns the cluster with all brokers unfenced, and all replicas in sync.
    pub(crate) fn new() -> Self {
        let mut cluster = Self {
            metadata: Metadata::default(),
            sessions: Sessions::new(&Image::default(), SESSION_MS, 0),
            settings: Settings {
                cluster_id: Uuid([7; 16]).to_string(),
                node_id: NodeId(100),
                num_partitions: 1,
                default_replication_factor: 3,
                delete_topic_enable: true,
                static_config: BTreeMap::new(),
                kraft_version: 1,
            },
            now_ms: 0,
            // Lower ids are reserved.
            last_id: 1000,
        };
        let bootstrap = bootstrap_records(MetadataVersion::DEFAULT);
        let activation = activate(&cluster.metadata, &bootstrap, &cluster.settings).unwrap();
        replay(&mut cluster.metadata, &activation.records);
        for id in (1..=BROKERS).map(NodeId) {
            let registration = cluster.registration(id);
            cluster.apply(&registration);
            let heartbeat = Event::Heartbeat(cluster.heartbeat(id));
            cluster.apply(&heartbeat);
            assert!(cluster.image().is_active(id), "broker {id} is fenced");
        }
        for number in 0..TOPICS {
            let creation = cluster.creation(format!("topic-{number}"));
            cluster.apply(&creation);
        }
        assert_eq!(cluster.image().partitions().count(), TOPICS * PARTITIONS_PER_TOPIC);
        cluster
    }

    pub(crate) fn image(&self) -> &Image {
        self.metadata.image()
    }

    /// Runs the step, but does not replay its records.
    pub(crate) fn decide(&mut self, event: &Event) -> Decided {
        let context = Context {
            metadata: &self.metadata,
            settings: &self.settings,
            bootstrap: &[],
            now: Now { ms: self.now_ms, next_offset: self.metadata.end() },
            is_regex: &|_| true,
        };
        step(&mut self.sessions, context, event)
    }

    /// Runs the step, and replays and returns its records.
    pub(crate) fn apply(&mut self, event: &Event) -> Vec<Record> {
        let decision = self.decide(event).unwrap_or_else(|error| panic!("{event:?}: {error}"));
        replay(&mut self.metadata, &decision.records);
        decision.records
    }

    /// Advances the time until the session of this broker is over, and no other.
    pub(crate) fn end_session(&mut self, silent: NodeId) {
        self.now_ms += SESSION_MS + 1;
        for id in (1..=BROKERS).map(NodeId).filter(|id| *id != silent) {
            let heartbeat = Event::Heartbeat(self.heartbeat(id));
            self.apply(&heartbeat);
        }
    }

    /// Returns the registration of a new process that cannot prove a clean shutdown.
    pub(crate) fn registration(&mut self, id: NodeId) -> Event {
        let features = FEATURES.iter().map(|feature| SupportedFeature {
            name: feature.name.to_owned(),
            min_supported_version: feature.min,
            max_supported_version: feature.max,
        });
        let listener = Endpoint {
            name: "PLAINTEXT".to_owned(),
            host: format!("broker-{id}"),
            port: 9092,
            security_protocol: 0,
        };
        let registration = BrokerRegistration {
            broker_id: id,
            cluster_id: self.settings.cluster_id.clone(),
            incarnation_id: self.new_id(),
            listeners: vec![listener],
            features: features.collect(),
            rack: None,
            is_migrating_zk_broker: false,
            log_dirs: vec![DirectoryId(Uuid([id.0 as u8; 16]))],
            previous_broker_epoch: Some(-1),
        };
        Event::RegisterBroker { registration, kraft_version: self.settings.kraft_version }
    }

    /// Returns the heartbeat of a registered broker that has replayed all records.
    pub(crate) fn heartbeat(&self, id: NodeId) -> Heartbeat {
        Heartbeat {
            broker_id: id,
            broker_epoch: self.image().brokers[&id].epoch,
            current_metadata_offset: self.metadata.end().plus(-1),
            want_fence: false,
            want_shut_down: false,
            offline_log_dirs: Vec::new(),
        }
    }

    /// Returns the request for a topic like the others.
    pub(crate) fn creation(&mut self, name: String) -> Event {
        let topic = CreatableTopic {
            name,
            topic_id: TopicId(self.new_id()),
            num_partitions: PARTITIONS_PER_TOPIC as i32,
            replication_factor: 3,
            assignments: Vec::new(),
            configs: Vec::new(),
        };
        let placement_seed = self.last_id as u64;
        let topics = vec![topic];
        Event::CreateTopics(CreateTopics { topics, validate_only: false, placement_seed })
    }

    fn new_id(&mut self) -> Uuid {
        self.last_id += 1;
        Uuid(self.last_id.to_be_bytes())
    }
}

/// Applies records to the end of the metadata.
pub(crate) fn replay(metadata: &mut Metadata, records: &[Record]) {
    for record in records {
        let offset = metadata.end();
        metadata.replay(record, offset, Epoch(1)).unwrap();
    }
}
