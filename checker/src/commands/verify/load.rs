//! The load of the real run: a producer that writes all the time, and a consumer at the end.

use std::collections::BTreeMap;

use serde_json::Value;

use super::cluster::{Abort, Cluster};
use super::processes::Process;

/// The topic of the run. It has one partition, with a replica on each node.
pub(super) const TOPIC: &str = "numbers";
const RECORDS_PER_SECOND: u32 = 50;
/// The number of acknowledgements that show that the cluster works.
const PROGRESS: usize = 20;
/// The time after which the consumer expects no more records.
const CONSUMER_TIMEOUT_MS: u32 = 10_000;

/// A running producer with `acks=all`.
pub(super) struct Load {
    producer: Process,
}

impl Load {
    pub(super) fn start(cluster: &Cluster) -> Result<Self, Abort> {
        let brokers = cluster.brokers();
        let arguments = format!(
            "verifiable-producer -b {brokers} --topic {TOPIC} --throughput {RECORDS_PER_SECOND}"
        );
        Ok(Self { producer: cluster.start_tool(&arguments, "producer")? })
    }

    /// Waits until further records are acknowledged.
    pub(super) fn await_progress(&mut self, cluster: &mut Cluster) -> Result<(), Abort> {
        let wanted = acknowledged(cluster)?.len() + PROGRESS;
        cluster.until("records are acknowledged (see producer.log)", &mut |cluster| {
            // The producer gives up at its start if its broker has not replayed the topic yet.
            if self.producer.status()?.is_some() {
                *self = Self::start(cluster)?;
            }
            Ok((acknowledged(cluster)?.len() >= wanted).then_some(()))
        })
    }

    /// Ends the producer, and requires that a consumer finds each acknowledged record at its
    /// offset. Returns their number.
    pub(super) fn read_back(self, cluster: &mut Cluster) -> Result<usize, Abort> {
        drop(self.producer);
        let written = acknowledged(cluster)?;
        let count = written.iter().map(|(offset, _)| offset + 1).max().unwrap_or_default();
        let arguments = format!(
            "console-consumer -b {} --topic {TOPIC} --partition 0 --offset earliest --json \
             --max-messages {count} --timeout-ms {CONSUMER_TIMEOUT_MS}",
            cluster.brokers()
        );
        let output = cluster.until("the records are read", &mut |it| it.tool(&arguments))?;
        match first_lost(&written, &output) {
            Some(offset) => Err(Abort::Failed(format!(
                "the record that was acknowledged at offset {offset} of {TOPIC}-0 is lost"
            ))),
            None => Ok(written.len()),
        }
    }
}

/// Returns the offset and the value of each record that was acknowledged so far.
fn acknowledged(cluster: &Cluster) -> Result<Vec<(u64, String)>, Abort> {
    Ok(records(&cluster.read("producer.out")?))
}

/// Returns the offsets and values in the output of either tool. Other events have no offset, and
/// the last line may be incomplete.
pub fn records(output: &str) -> Vec<(u64, String)> {
    let record = |line: &str| {
        let json: Value = serde_json::from_str(line).ok()?;
        Some((json["offset"].as_u64()?, json["value"].as_str()?.to_owned()))
    };
    output.lines().filter_map(record).collect()
}

/// Returns the offset of the first written record that the output of the consumer lacks.
pub fn first_lost(written: &[(u64, String)], output: &str) -> Option<u64> {
    let read: BTreeMap<u64, String> = records(output).into_iter().collect();
    written.iter().find(|(offset, value)| read.get(offset) != Some(value)).map(|it| it.0)
}
