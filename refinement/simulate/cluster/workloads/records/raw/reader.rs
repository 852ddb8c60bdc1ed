//! A consumer that waits for records at any replica, mostly in a fetch session.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use kraftig_wire::ErrorCode;
use kraftig_wire::batch::batches;
use kraftig_wire::messages::fetch_request::{FetchPartition, FetchRequest};
use kraftig_wire::messages::fetch_response::PartitionData;

use super::RawClient;
use crate::cluster::settings::pick;
use crate::cluster::workloads::records::record::Record;
use crate::cluster::workloads::records::shared::Shared;
use crate::cluster::workloads::topics::{EARLIEST, LATEST, position};

/// The first version of Fetch that followers serve.
const FOLLOWER_VERSION: i16 = 11;

struct Reader {
    client: RawClient,
    /// The next offset of each partition that has not returned a last record yet.
    offsets: BTreeMap<i32, i64>,
}

/// Reads until it has received a last record of each partition.
pub(in super::super) async fn run(shared: Rc<Shared>, name: &str) {
    let offsets = (0..shared.partitions).map(|partition| (partition, 0)).collect();
    let mut reader = Reader { client: RawClient::open(shared, name).await, offsets };
    while let Some(partition) = reader.client.random.choice(reader.offsets.keys().copied()) {
        let client = &mut reader.client;
        let node = pick(&mut client.random, &client.partitions[partition as usize].replica_nodes);
        if reader.read_from(node).await.is_none() {
            reader.follow_leaders(node).await;
        }
    }
}

impl Reader {
    /// Fetches the partitions of a broker for a while. Returns `None` after an error.
    async fn read_from(&mut self, node: i32) -> Option<()> {
        let random = &mut self.client.random;
        let version = pick(random, &[FOLLOWER_VERSION, 12, i16::MAX, i16::MAX]);
        let (has_epochs, isolation_level) = (random.u8(..5) > 0, random.bool().into());
        let (mut session_id, mut session_epoch) = (0, if random.u8(..4) > 0 { 0 } else { -1 });
        let is_hosted =
            |index: &i32| self.client.partitions[*index as usize].replica_nodes.contains(&node);
        let hosted: BTreeSet<i32> = self.offsets.keys().copied().filter(is_hosted).collect();
        let mut in_session = Vec::new();
        for _ in 0..self.client.random.u8(5..30) {
            let mut positions = Vec::new();
            for partition in &hosted {
                // The next call continues without a partition that is finished.
                let Some(offset) = self.offsets.get(partition) else { return Some(()) };
                let epoch = if has_epochs { self.client.leader(*partition).epoch } else { -1 };
                let at = position(*partition, *offset);
                positions.push(FetchPartition { current_leader_epoch: epoch, ..at });
            }
            let changed =
                positions.iter().filter(|it| !in_session.contains(*it)).cloned().collect();
            let request = FetchRequest {
                max_wait_ms: 700,
                isolation_level,
                session_id,
                session_epoch,
                ..self.client.shared.topic.fetch(changed)
            };
            let response = self.client.brokers.send_version(node, version, &request).await;
            let response = response.filter(|response| response.error_code == 0)?;
            if response.session_id != 0 {
                (session_id, in_session) = (response.session_id, positions);
                session_epoch += 1;
            }
            for data in response.responses.into_iter().flat_map(|topic| topic.partitions) {
                self.advance(node, data).await?;
            }
        }
        Some(())
    }

    async fn advance(&mut self, node: i32, data: PartitionData) -> Option<()> {
        let (client, partition) = (&mut self.client, data.partition_index);
        let offset = self.offsets.get_mut(&partition)?;
        if ErrorCode(data.error_code) == ErrorCode::OFFSET_OUT_OF_RANGE {
            let (topic, brokers) = (&client.shared.topic, &mut client.brokers);
            let start = topic.log_offset(brokers, node, partition, EARLIEST).await?;
            let end = topic.log_offset(brokers, node, partition, LATEST).await?;
            *offset = start.max(end.min(*offset));
        }
        (data.error_code == 0).then_some(())?;
        let Some(batch) = batches(data.records?).map_while(Result::ok).last() else {
            return Some(());
        };
        *offset = batch.header().next_offset();
        if Record::decode_all(&batch).ok()?.iter().any(|(_, it)| client.shared.is_last(it.id)) {
            self.offsets.remove(&partition);
        }
        // The leader must have committed what a follower serves.
        let leader = client.leader(partition);
        if node != leader.node && client.random.u8(..3) == 0 {
            client.latest_offset(leader).await;
        }
        Some(())
    }

    /// Updates the metadata after an error of a broker. An election ends a waiting fetch, so a new
    /// leader receives a request for the latest offset before it has committed anything.
    async fn follow_leaders(&mut self, node: i32) {
        let client = &mut self.client;
        let before: Vec<i32> = client.partitions.iter().map(|it| it.leader_epoch).collect();
        let is_new =
            |client: &RawClient, index: i32| client.leader(index).epoch > before[index as usize];
        client.refresh(node).await;
        if !(0..client.shared.partitions).any(|index| is_new(client, index)) {
            client.recover().await;
        }
        for partition in 0..client.shared.partitions {
            if is_new(client, partition) {
                client.latest_offset(client.leader(partition)).await;
            }
        }
    }
}
