//! The requests to the leader of partitions. Each runs in its own task, so that a failed leader
//! does not delay the others.

use std::collections::BTreeMap;
use std::time::Duration;

use kraftig_host::clock;
use kraftig_spec::collect::CollectTree as _;
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kraftig_wire::messages::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use kraftig_wire::{ErrorCode, Request, Str};

use super::fetch::{self, Fetched};
use super::options::Reset;
use super::partition::{Step, Target};
use super::position::EpochOffset;
use super::{ConsumerOptions, by_topic};
use crate::attempts::Attempts;
use crate::{Client, Error, Partition, To, check};

/// The timestamps that stand for the first and the next offset in a `ListOffsets` request.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;

/// The result of a [`Step`].
#[derive(Debug)]
pub(super) enum Outcome {
    /// The first offset to read.
    Start(EpochOffset),
    /// The leader's last epoch that is not after the requested one, and its end.
    EpochEnd(EpochOffset),
    /// Batches, and the end of the readable records.
    Records(Vec<Fetched>, i64),
}

type Results<T> = BTreeMap<Partition, Result<T, Error>>;

pub(super) struct Leader<'a> {
    pub(super) client: &'a Client,
    pub(super) id: i32,
    pub(super) options: &'a ConsumerOptions,
    /// The time after its response to a fetch for which the leader reads no further request.
    pub(super) throttle: Duration,
}

impl Leader<'_> {
    /// Sends one kind of request: positions are found and validated before records are fetched.
    /// Targets without a result are omitted.
    pub(super) async fn request(
        &mut self,
        targets: Vec<Target>,
        may_wait: bool,
    ) -> Vec<(Target, Result<Outcome, Error>)> {
        let (mut resets, mut epochs, mut offsets) = (Vec::new(), Vec::new(), Vec::new());
        for target in &targets {
            match target.step {
                Step::Reset(reset) => resets.push((target, reset)),
                Step::Validate(epoch) => epochs.push((target, epoch)),
                Step::Fetch(offset) => offsets.push((target, offset)),
            }
        }
        let results = if !resets.is_empty() {
            self.reset(&resets).await
        } else if !epochs.is_empty() {
            self.epoch_ends(&epochs).await
        } else {
            fetch::fetch(self, &offsets, may_wait).await
        };
        let mut results = results.unwrap_or_else(|error| {
            targets.iter().map(|it| (it.partition.clone(), Err(error.clone()))).collect_tree()
        });
        let with_result = |target: Target| results.remove(&target.partition).map(|it| (target, it));
        targets.into_iter().filter_map(with_result).collect()
    }

    pub(super) async fn send<R: Request>(&self, request: &R) -> Result<R::Response, Error> {
        let attempts = Attempts::new(self.client.options());
        self.client.send_once(To::Node(self.id), request, &attempts).await
    }

    async fn reset(&self, resets: &[(&Target, Reset)]) -> Result<Results<Outcome>, Error> {
        let now = clock::since_1970();
        let (mut ends, mut times) = (Vec::new(), Vec::new());
        for &(target, reset) in resets {
            ends.push((target, if reset == Reset::Earliest { EARLIEST } else { LATEST }));
            if let Reset::Before(duration) = reset {
                times.push((target, now.saturating_sub(duration).as_millis() as i64));
            }
        }
        // The end applies if no record is recent enough. It is requested first, so that no record
        // between the two requests is skipped.
        let mut found = self.list_offsets(&ends).await?;
        if !times.is_empty() {
            let by_time = self.list_offsets(&times).await?.into_iter();
            found.extend(by_time.filter(|(_, it)| !it.as_ref().is_ok_and(|it| it.offset < 0)));
        }
        let start = |start: EpochOffset| match start.offset {
            ..0 => Err(Error::Response { code: ErrorCode::OFFSET_NOT_AVAILABLE, message: None }),
            _ => Ok(Outcome::Start(start)),
        };
        Ok(found.into_iter().map(|(partition, it)| (partition, it.and_then(start))).collect_tree())
    }

    async fn list_offsets(&self, times: &[(&Target, i64)]) -> Result<Results<EpochOffset>, Error> {
        let partitions = times.iter().map(|&(target, timestamp)| {
            let (name, partition_index) = target.partition.clone();
            let current_leader_epoch = target.leader_epoch;
            (name, ListOffsetsPartition { partition_index, current_leader_epoch, timestamp })
        });
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: self.options.read_committed.into(),
            topics: by_topic(partitions, |name, partitions| ListOffsetsTopic { name, partitions }),
            // Limits a search in tiered storage.
            timeout_ms: i32::try_from(self.client.options().request_timeout.as_millis())
                .unwrap_or(i32::MAX),
        };
        let mut results = Results::new();
        for topic in self.send(&request).await?.topics {
            for it in topic.partitions {
                let found = EpochOffset { offset: it.offset, epoch: it.leader_epoch };
                let partition = (topic.name.clone(), it.partition_index);
                results.insert(partition, check(it.error_code, None).map(|()| found));
            }
        }
        Ok(results)
    }

    async fn epoch_ends(&self, epochs: &[(&Target, i32)]) -> Result<Results<Outcome>, Error> {
        let partitions = epochs.iter().map(|&(target, leader_epoch)| {
            let (name, partition) = target.partition.clone();
            let current_leader_epoch = target.leader_epoch;
            (name, OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch })
        });
        let topic = |topic: Str, partitions| OffsetForLeaderTopic { topic, partitions };
        let request =
            OffsetForLeaderEpochRequest { replica_id: -1, topics: by_topic(partitions, topic) };
        let mut results = Results::new();
        for topic in self.send(&request).await?.topics {
            for it in topic.partitions {
                let end = EpochOffset { offset: it.end_offset, epoch: it.leader_epoch };
                let result = check(it.error_code, None).map(|()| Outcome::EpochEnd(end));
                results.insert((topic.topic.clone(), it.partition), result);
            }
        }
        Ok(results)
    }
}
