//! A client that records the responses it has received.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use kraftig_wire::batch::{BatchBuilder, batches};
use kraftig_wire::messages::create_topics_request::{CreatableTopic, CreateTopicsRequest};
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::task::JoinSet;

use crate::common::client::Client;
use crate::common::requests;

/// The client has received no response, because the node has ended.
pub(crate) const GONE: &str = "the node is gone";

/// Whether the broker is temporarily fenced because of late heartbeats. In that case the request
/// had no effect and can be retried.
async fn is_fenced(error: i16) -> bool {
    let codes = [
        ErrorCode::LEADER_NOT_AVAILABLE,
        ErrorCode::NOT_LEADER_OR_FOLLOWER,
        ErrorCode::INVALID_REPLICATION_FACTOR,
    ];
    let fenced = codes.contains(&ErrorCode(error));
    if fenced {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    fenced
}

/// A batch as it was sent, without the base offset and leader epoch that the node sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sent {
    base_offset: i64,
    from_magic_on: Bytes,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Topic {
    id: Uuid,
    /// The acknowledged batches of each partition.
    partitions: Vec<Vec<Sent>>,
}

/// The acknowledged and unacknowledged requests of a client.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    topics: BTreeMap<String, Topic>,
    /// Topics in requests without a response. Such a topic may exist in its old or new form, or not
    /// at all.
    in_doubt: Vec<String>,
    /// Unacknowledged batches, with their topic and partition.
    sent: Vec<(String, usize, Bytes)>,
    /// Batches that were sent twice, because the broker was fenced while it waited for the disk.
    /// The first copy may exist, too.
    repeated: Vec<Bytes>,
    /// The number of batches, which makes each one unique.
    written: usize,
}

pub(crate) type Shared = Arc<Mutex<History>>;

/// Creates topics in one request. They flush each batch.
async fn create(client: &mut Client, history: &Shared, topics: &[(&str, i32)]) -> Option<()> {
    let configs = [
        ("flush.messages", "1"),
        ("internal.segment.bytes", "3000"),
        ("index.interval.bytes", "500"),
        ("file.delete.delay.ms", "0"),
    ];
    let topic = |(name, partitions): &(&str, i32)| CreatableTopic {
        name: Str::from(*name),
        num_partitions: *partitions,
        replication_factor: 1,
        configs: requests::topic_configs(&configs),
        ..CreatableTopic::default()
    };
    let request = CreateTopicsRequest {
        topics: topics.iter().map(topic).collect(),
        timeout_ms: 30_000,
        ..CreateTopicsRequest::default()
    };
    history.lock().unwrap().in_doubt.extend(topics.iter().map(|(name, _)| (*name).to_owned()));
    let response = loop {
        let response = client.try_call(7, &request).await?;
        if !is_fenced(response.topics[0].error_code).await {
            break response;
        }
    };
    let mut history = history.lock().unwrap();
    for created in response.topics {
        if created.error_code != 0 {
            return None;
        }
        let name = created.name.as_str().to_owned();
        let partitions = vec![Vec::new(); created.num_partitions as usize];
        history.in_doubt.retain(|one| *one != name);
        history.topics.insert(name, Topic { id: created.topic_id, partitions });
    }
    Some(())
}

pub(crate) struct Session<'a> {
    pub(crate) address: SocketAddr,
    pub(crate) client: Client,
    pub(crate) history: &'a Shared,
}

impl Session<'_> {
    pub(crate) async fn create(&mut self, topics: &[(&str, i32)]) -> Option<()> {
        create(&mut self.client, self.history, topics).await
    }

    /// Creates topics concurrently, each with its own client, so that their records are combined in
    /// the metadata log.
    pub(crate) async fn create_together(
        &mut self,
        names: &[&'static str],
        partitions: i32,
    ) -> Option<()> {
        let mut clients = JoinSet::new();
        for &name in names {
            let mut client = Client::try_connect(self.address).await?;
            let history = self.history.clone();
            clients
                .spawn(async move { create(&mut client, &history, &[(name, partitions)]).await });
        }
        let created = clients.join_all().await;
        created.into_iter().collect()
    }

    pub(crate) async fn delete(&mut self, name: &str) -> Option<()> {
        let request = requests::delete_topics(&[name], 30_000);
        self.history.lock().unwrap().in_doubt = vec![name.to_owned()];
        let response = self.client.try_call(5, &request).await?;
        let mut history = self.history.lock().unwrap();
        if response.responses[0].error_code != 0 {
            return None;
        }
        history.topics.remove(name);
        history.in_doubt.clear();
        Some(())
    }

    /// Returns the leader of the first partition of each topic, sorted by name, or -1 if there is
    /// none.
    pub(crate) async fn leaders(&mut self) -> Option<Vec<i32>> {
        let request = requests::all_topics();
        let mut topics = self.client.try_call(12, &request).await?.topics;
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        Some(topics.iter().map(|topic| topic.partitions[0].leader_id).collect())
    }

    /// Sends a batch of about `size` bytes.
    pub(crate) async fn produce(
        &mut self,
        topic: &str,
        partition: usize,
        size: usize,
    ) -> Option<()> {
        let batch = {
            let mut history = self.history.lock().unwrap();
            history.written += 1;
            let mut batch = BatchBuilder::new(0, -1, 1_700_000_000_000 + history.written as i64);
            let records = 1 + history.written % 3;
            for record in 0..records {
                let text = format!("{} {record} ", history.written);
                batch.push(None, Some(text.repeat(1 + size / records / text.len()).as_bytes()));
            }
            let batch = batch.build();
            history.sent.push((topic.to_owned(), partition, batch.slice(16..)));
            batch
        };
        let request = requests::produce(topic, partition as i32, -1, batch);
        let answer = loop {
            let mut response = self.client.try_call(9, &request).await?;
            let answer = response.responses.remove(0).partition_responses.remove(0);
            if !is_fenced(answer.error_code).await {
                break answer;
            }
            let mut history = self.history.lock().unwrap();
            let (.., from_magic_on) = history.sent.last().cloned().expect("one at a time");
            history.repeated.push(from_magic_on);
        };
        if answer.error_code != 0 {
            return None;
        }
        let mut history = self.history.lock().unwrap();
        let (.., from_magic_on) = history.sent.pop().expect("one at a time");
        let sent = Sent { base_offset: answer.base_offset, from_magic_on };
        history.topics.get_mut(topic).unwrap().partitions[partition].push(sent);
        Some(())
    }

    /// Returns all batches of a partition.
    async fn fetch(&mut self, topic: &str, partition: usize) -> Result<Vec<Sent>, String> {
        let request = requests::fetch(topic, partition as i32, 0);
        let mut found = Vec::new();
        loop {
            let mut next = request.clone();
            next.topics[0].partitions[0].fetch_offset =
                found.last().map_or(0, |(_, next): &(Sent, i64)| *next);
            // Before version 6, the error of a hole looks like that of a fenced broker.
            let response = self.client.try_call(6, &next).await.ok_or(GONE)?;
            let answer = &response.responses[0].partitions[0];
            if is_fenced(answer.error_code).await {
                continue;
            }
            if answer.error_code != 0 {
                return Err(format!("{topic}-{partition}: error {}", answer.error_code));
            }
            let before = found.len();
            for batch in batches(answer.records.clone().unwrap_or_default()) {
                let batch = batch.map_err(|e| format!("{topic}-{partition}: {e}"))?;
                batch.verify_crc().map_err(|e| format!("{topic}-{partition}: {e}"))?;
                let header = batch.header();
                let from_magic_on = batch.bytes().slice(16..);
                let sent = Sent { base_offset: header.base_offset, from_magic_on };
                found.push((sent, header.next_offset()));
            }
            if found.len() == before {
                return Ok(found.into_iter().map(|(sent, _)| sent).collect());
            }
        }
    }
}

/// Checks that all acknowledged changes exist, and nothing that was never sent. The result counts
/// as acknowledged from now on, because consumers that have read it rely on it.
pub(crate) async fn check(session: &mut Session<'_>) -> Result<(), String> {
    let request = requests::all_topics();
    let response = session.client.try_call(12, &request).await.ok_or(GONE)?;
    let history = session.history.lock().unwrap().clone();
    let mut seen = BTreeMap::new();
    for topic in response.topics {
        let name = topic.name.as_deref().unwrap_or_default().to_owned();
        let partitions = vec![Vec::new(); topic.partitions.len()];
        seen.insert(name, Topic { id: topic.topic_id, partitions });
    }
    let certain = |name: &str| !history.in_doubt.iter().any(|one| one == name);
    for (name, topic) in history.topics.iter().filter(|(name, _)| certain(name)) {
        let there = seen.get(name).map(|topic| (topic.id, topic.partitions.len()));
        let expected = (topic.id, topic.partitions.len());
        if there != Some(expected) {
            return Err(format!("topic {name} is {there:?}, not {expected:?}"));
        }
    }
    for (name, topic) in &mut seen {
        let known = history.topics.get(name).filter(|known| known.id == topic.id);
        if known.is_none() && certain(name) {
            return Err(format!("topic {name} was never requested"));
        }
        for (partition, there) in topic.partitions.iter_mut().enumerate() {
            let acknowledged = known.map_or(&[][..], |known| &known.partitions[partition]);
            let mut found = session.fetch(name, partition).await?;
            found.retain(|sent| {
                acknowledged.contains(sent) || !history.repeated.contains(&sent.from_magic_on)
            });
            if !found.starts_with(acknowledged) {
                let (found, expected) = (offsets(&found), offsets(acknowledged));
                return Err(format!(
                    "{name}-{partition} has the batches {found:?}, not {expected:?}"
                ));
            }
            let sent =
                history.sent.iter().filter(|(topic, at, _)| topic == name && *at == partition);
            let mut in_doubt = sent.map(|(.., batch)| batch);
            if !found[acknowledged.len()..]
                .iter()
                .all(|b| in_doubt.next() == Some(&b.from_magic_on))
            {
                return Err(format!("{name}-{partition} has a batch that was never sent there"));
            }
            *there = found;
        }
    }
    let History { written, repeated, .. } = history;
    *session.history.lock().unwrap() =
        History { topics: seen, written, repeated, ..History::default() };
    Ok(())
}

fn offsets(batches: &[Sent]) -> Vec<i64> {
    batches.iter().map(|batch| batch.base_offset).collect()
}
