//! The share session with a leader. Its requests have consecutive epochs, so only one is pending.

use std::collections::BTreeMap;
use std::mem;

use kraftig_wire::messages::share_acknowledge_request::{
    self, AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest,
};
use kraftig_wire::messages::share_fetch_request::{
    self, FetchPartition, FetchTopic, ForgottenTopic, ShareFetchRequest,
};
use kraftig_wire::messages::share_fetch_response::PartitionData;
use kraftig_wire::{Str, Uuid};

use super::ShareConsumerOptions;
use super::acknowledgements::{Acknowledgements, Run};
use crate::attempts::Attempts;
use crate::consumer::by_topic;
use crate::{Client, Error, Partition, To, check};

/// The epochs that open and close a session.
const OPEN: i32 = 0;
const CLOSE: i32 = -1;

/// A partition, by the id of its topic.
pub(super) type Key = (Uuid, i32);

#[derive(Debug, Default)]
pub(super) struct Session {
    /// The number of earlier sessions with this leader. Their records cannot be acknowledged.
    pub(super) number: u64,
    /// The epoch of the next request.
    epoch: i32,
    /// The partitions that the leader fetches.
    pub(super) partitions: BTreeMap<Key, Partition>,
    /// The acknowledgements for the next request.
    pub(super) queued: BTreeMap<Key, Acknowledgements>,
    pub(super) pending: Option<Pending>,
}

/// A request without a response.
#[derive(Debug)]
pub(super) struct Pending {
    pub(super) is_fetch: bool,
    pub(super) acknowledgements: BTreeMap<Key, Acknowledgements>,
}

#[derive(Debug)]
pub(super) enum Request {
    Fetch(ShareFetchRequest),
    Acknowledge(ShareAcknowledgeRequest),
}

/// The response to either request.
#[derive(Debug, Default)]
pub(super) struct Response {
    pub(super) acknowledged: BTreeMap<Key, Result<(), Error>>,
    pub(super) fetched: Vec<(Key, PartitionData)>,
    /// Not positive if the response has none.
    pub(super) lock_timeout_ms: i32,
}

impl Session {
    pub(super) fn is_open(&self) -> bool {
        self.epoch > OPEN
    }

    pub(super) fn has_acknowledgements(&self) -> bool {
        let is_sent = self.pending.as_ref().is_some_and(|it| !it.acknowledgements.is_empty());
        is_sent || !self.queued.is_empty()
    }

    pub(super) fn queue(&mut self, key: Key, added: Acknowledgements) {
        let queued = self.queued.entry(key);
        let queued = queued.or_insert_with(|| Acknowledgements::new(added.partition));
        queued.runs.extend(added.runs);
        queued.renewed.extend(added.renewed);
    }

    /// Returns whether a fetch of these partitions can carry the queued acknowledgements. It would
    /// add other partitions to the session, and with a renewal it acquires nothing.
    pub(super) fn can_fetch(&self, partitions: &BTreeMap<Key, Partition>) -> bool {
        let fits = |(key, it): (&Key, &Acknowledgements)| {
            partitions.contains_key(key) && it.renewed.is_empty()
        };
        self.queued.iter().all(fits)
    }

    /// Starts a fetch. It lists the changes of the partitions, and the acknowledgements.
    pub(super) fn fetch(
        &mut self,
        partitions: BTreeMap<Key, Partition>,
        options: &ShareConsumerOptions,
        member_id: &Str,
    ) -> Request {
        let previous = mem::replace(&mut self.partitions, partitions);
        let acknowledgements = self.take_queued();
        let batch = |run: &Run| share_fetch_request::AcknowledgementBatch {
            first_offset: run.first,
            last_offset: run.last,
            acknowledge_types: vec![run.code()],
        };
        let listed = self.partitions.keys().filter_map(|key| {
            let runs = acknowledgements.get(key).map_or(&[][..], |it| &it.runs[..]);
            let partition = FetchPartition {
                partition_index: key.1,
                acknowledgement_batches: runs.iter().map(batch).collect(),
            };
            (!runs.is_empty() || !previous.contains_key(key)).then_some((key.0, partition))
        });
        let forgotten = previous.keys().filter(|key| !self.partitions.contains_key(*key)).copied();
        let request = ShareFetchRequest {
            group_id: Some(Str::from(&options.group_id)),
            member_id: Some(member_id.clone()),
            share_session_epoch: self.epoch,
            max_wait_ms: options.max_wait.as_millis() as i32,
            min_bytes: options.min_bytes,
            max_bytes: options.max_bytes,
            max_records: options.max_records,
            batch_size: options.max_records,
            share_acquire_mode: options.limits_records.into(),
            is_renew_ack: false,
            topics: by_topic(listed, |topic_id, partitions| FetchTopic { topic_id, partitions }),
            forgotten_topics_data: by_topic(forgotten, |topic_id, partitions| ForgottenTopic {
                topic_id,
                partitions,
            }),
        };
        self.pending = Some(Pending { is_fetch: true, acknowledgements });
        Request::Fetch(request)
    }

    /// Starts a request with the queued acknowledgements. If it closes the session, the leader
    /// releases all other records.
    pub(super) fn acknowledge(&mut self, closes: bool, group_id: &str, member_id: &Str) -> Request {
        if closes {
            self.epoch = CLOSE;
        }
        let acknowledgements = self.take_queued();
        let batch = |run: &Run| share_acknowledge_request::AcknowledgementBatch {
            first_offset: run.first,
            last_offset: run.last,
            acknowledge_types: vec![run.code()],
        };
        let listed = acknowledgements.iter().map(|(&(topic_id, partition_index), it)| {
            let acknowledgement_batches = it.runs.iter().map(batch).collect();
            (topic_id, AcknowledgePartition { partition_index, acknowledgement_batches })
        });
        let topic = |topic_id, partitions| AcknowledgeTopic { topic_id, partitions };
        let request = ShareAcknowledgeRequest {
            group_id: Some(group_id.into()),
            member_id: Some(member_id.clone()),
            share_session_epoch: self.epoch,
            is_renew_ack: acknowledgements.values().any(|it| !it.renewed.is_empty()),
            topics: by_topic(listed, topic),
        };
        self.pending = Some(Pending { is_fetch: false, acknowledgements });
        Request::Acknowledge(request)
    }

    fn take_queued(&mut self) -> BTreeMap<Key, Acknowledgements> {
        self.queued.values_mut().for_each(Acknowledgements::sort);
        mem::take(&mut self.queued)
    }

    /// Completes the pending request, and returns its acknowledgements. After a failure the session
    /// ends, and the queued acknowledgements are returned as well.
    pub(super) fn complete(&mut self, has_failed: bool) -> Vec<(Key, Acknowledgements)> {
        let sent = self.pending.take().map_or_default(|it| it.acknowledgements);
        let mut completed: Vec<_> = sent.into_iter().collect();
        if has_failed || self.epoch == CLOSE {
            completed.extend(self.take_queued());
            *self = Self { number: self.number + 1, ..Self::default() };
        } else {
            self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        }
        completed
    }
}

impl Request {
    /// Sends the request once: the leader would refuse its epoch a second time.
    pub(super) async fn send(self, client: &Client, leader: i32) -> Result<Response, Error> {
        let (to, attempts) = (To::Node(leader), Attempts::new(client.options()));
        let mut result = Response::default();
        match self {
            Self::Fetch(request) => {
                let response = client.send_once(to, &request, &attempts).await?;
                check(response.error_code, response.error_message.as_ref())?;
                result.lock_timeout_ms = response.acquisition_lock_timeout_ms;
                for topic in response.responses {
                    for it in topic.partitions {
                        let key = (topic.topic_id, it.partition_index);
                        let message = it.acknowledge_error_message.as_ref();
                        result.acknowledged.insert(key, check(it.acknowledge_error_code, message));
                        result.fetched.push((key, it));
                    }
                }
            }
            Self::Acknowledge(request) => {
                let response = client.send_once(to, &request, &attempts).await?;
                check(response.error_code, response.error_message.as_ref())?;
                result.lock_timeout_ms = response.acquisition_lock_timeout_ms;
                for topic in response.responses {
                    for it in topic.partitions {
                        let checked = check(it.error_code, it.error_message.as_ref());
                        result.acknowledged.insert((topic.topic_id, it.partition_index), checked);
                    }
                }
            }
        }
        Ok(result)
    }
}
