//! `kraftig storage give-up`: accepts the loss of records that no replica has intact. Kafka lacks
//! this command.

use clap::{Args, value_parser};
use kraftig_client::{Client, Error, To, check};
use kraftig_tools_common::client::{Brokers, block_on};
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::messages::describe_damage_request::DescribeDamageRequest;
use kraftig_wire::messages::describe_damage_response::DamagedPartition;
use kraftig_wire::messages::give_up_records_request::GiveUpRecordsRequest;
use kraftig_wire::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};

use crate::common::offset_range::OffsetRange;
use crate::common::words::subject;

/// The replica id with which `ListOffsets` also gets the log end offset of a follower.
const DEBUGGING_REPLICA_ID: i32 = -2;
/// The timestamp in a request for the end offset.
const LATEST: i64 = -1;

#[derive(Args)]
pub(crate) struct GiveUp {
    #[command(flatten)]
    brokers: Brokers,
    /// The topic of the partition
    #[arg(long, value_name = "NAME")]
    topic: String,
    /// The index of the partition
    #[arg(long, value_name = "INDEX", value_parser = value_parser!(i32).range(0..))]
    partition: i32,
    /// Only the damaged ranges within these offsets, even if another replica may have them. Without
    /// this flag, all ranges that no running replica has
    #[arg(long, value_name = "FIRST-LAST", value_parser = OffsetRange::parse)]
    offsets: Option<OffsetRange>,
    /// Give the records up. Without this flag, the command only prints what would be lost
    #[arg(long)]
    accept_loss: bool,
}

/// A damaged range of one replica.
struct Loss {
    broker: i32,
    offsets: OffsetRange,
    request: GiveUpRecordsRequest,
}

/// A replica on a running broker.
struct Replica {
    broker: i32,
    damage: Option<DamagedPartition>,
    /// The offsets that it is known not to have.
    absent: Vec<OffsetRange>,
}

impl Replica {
    fn may_have_part_of(&self, offsets: OffsetRange) -> bool {
        !OffsetRange::merged(self.absent.clone()).iter().any(|absent| absent.contains(offsets))
    }
}

fn tries_donors(damage: &DamagedPartition) -> bool {
    !damage.holes.is_empty() && !damage.lacks_donor
}

impl GiveUp {
    pub(crate) fn run(&self, out: &mut Output) -> Result<(), Failure> {
        block_on(self.give_up(out))
    }

    async fn give_up(&self, out: &mut Output) -> Result<(), Failure> {
        let client = self.brokers.client()?;
        let name = format!("{}-{}", self.topic, self.partition);
        let (replicas, is_all) = self.running_replicas(&client, &name, out).await?;
        let mut losses = Vec::new();
        for Replica { broker, damage, .. } in &replicas {
            match damage {
                // The broker may reach a donor that this tool does not.
                Some(damage) if !is_all && self.offsets.is_none() && tries_donors(damage) => {
                    out.line(format!("Broker {broker} has not tried all other replicas yet."));
                }
                Some(damage) => losses.extend(self.select(*broker, damage, &replicas, out)),
                None => out.line(format!("Broker {broker} reports no damage in {name}.")),
            }
        }
        if losses.is_empty() {
            return fail(match self.offsets {
                Some(offsets) => {
                    format!("No replica reports a damaged range within {offsets} of {name}.")
                }
                None => format!("No range of {name} is missing on all running replicas."),
            });
        }
        if !self.accept_loss {
            return fail("Nothing was changed. To lose these records for good, add --accept-loss.");
        }
        for Loss { broker, offsets, request } in losses {
            let response = client.send(To::Node(broker), &request, |it| it.error_code).await;
            match response.and_then(|it| check(it.error_code, it.error_message.as_ref())) {
                Ok(()) => {
                    out.line(format!("Broker {broker} has given up offsets {offsets} of {name}."));
                }
                // A follower needs no request once its leader has given up the same lost end.
                Err(_)
                    if self.replica(&client, broker).await.is_ok_and(|it| it.damage.is_none()) =>
                {
                    out.line(format!("Broker {broker} no longer reports damage in {name}."));
                }
                Err(error) => {
                    out.warn(format!(
                        "Cannot give up offsets {offsets} on broker {broker}: {error}"
                    ));
                    out.set_failed();
                }
            }
        }
        Ok(())
    }

    /// Also returns whether they are all replicas.
    async fn running_replicas(
        &self,
        client: &Client,
        name: &str,
        out: &mut Output,
    ) -> Result<(Vec<Replica>, bool), Failure> {
        let mut partitions = super::partitions(client, &self.topic).await?.into_iter();
        let Some(partition) = partitions.find(|it| it.partition_index == self.partition) else {
            return fail(format!("The partition {name} does not exist."));
        };
        let (mut replicas, count) = (Vec::new(), partition.replica_nodes.len());
        for broker in partition.replica_nodes {
            let mut replica = match self.replica(client, broker).await {
                Ok(replica) => replica,
                // A broker of Kafka can be a donor.
                Err(error) if error.is_unsupported() => {
                    Replica { broker, damage: None, absent: Vec::new() }
                }
                Err(error @ Error::Response { .. }) => return Err(error.into()),
                Err(error) => {
                    out.warn(format!(
                        "Warning: Cannot query broker {broker}, which may have these records: {error}"
                    ));
                    continue;
                }
            };
            // A replica that has fallen behind reports no damage.
            if self.offsets.is_none()
                && let Some(end) = self.end_offset(client, broker).await
            {
                replica.absent.push(OffsetRange::new(end..i64::MAX));
            }
            replicas.push(replica);
        }
        let is_all = replicas.len() == count;
        Ok((replicas, is_all))
    }

    async fn replica(&self, client: &Client, broker: i32) -> Result<Replica, Error> {
        let request = DescribeDamageRequest { max_partitions: i32::MAX };
        let response = client.send(To::Node(broker), &request, |it| it.error_code).await?;
        check(response.error_code, None)?;
        let is_meant = |topic: &str, index: i32| topic == self.topic && index == self.partition;
        let mut damaged = response.partitions.into_iter();
        let damage = damaged.find(|it| is_meant(&it.topic_name, it.partition_index));
        let mut absent = damage.as_ref().map_or_default(OffsetRange::holes_of);
        let lost_end = damage.as_ref().and_then(OffsetRange::lost_end_of);
        absent.extend(lost_end.map(|lost| OffsetRange::new(lost.start_offset..i64::MAX)));
        Ok(Replica { broker, damage, absent })
    }

    /// Returns the log end offset of a replica, unless its broker does not report it.
    async fn end_offset(&self, client: &Client, broker: i32) -> Option<i64> {
        let partition = ListOffsetsPartition {
            partition_index: self.partition,
            current_leader_epoch: -1,
            timestamp: LATEST,
        };
        let topic =
            ListOffsetsTopic { name: self.topic.as_str().into(), partitions: vec![partition] };
        let request = ListOffsetsRequest {
            replica_id: DEBUGGING_REPLICA_ID,
            topics: vec![topic],
            ..ListOffsetsRequest::default()
        };
        let response = client.send(To::Node(broker), &request, |_| 0).await.ok()?;
        let found = response.topics.first()?.partitions.first()?;
        (found.error_code == 0 && found.offset >= 0).then_some(found.offset)
    }

    /// Returns why a damaged range is not to be given up.
    fn objection(&self, range: OffsetRange, replicas: &[Replica]) -> Option<String> {
        if let Some(offsets) = self.offsets {
            return (!offsets.contains(range)).then(|| format!("They are not within {offsets}."));
        }
        let donors = replicas.iter().filter(|replica| replica.may_have_part_of(range));
        let donors: Vec<i32> = donors.map(|replica| replica.broker).collect();
        (!donors.is_empty()).then(|| {
            format!(
                "{} may have some of them. If no repair follows, use --offsets {range}.",
                subject("Broker", &donors)
            )
        })
    }

    /// Prints the damage of a replica, and returns the ranges to give up.
    fn select(
        &self,
        broker: i32,
        damage: &DamagedPartition,
        replicas: &[Replica],
        out: &mut Output,
    ) -> Vec<Loss> {
        let mut selected = Vec::new();
        for range in OffsetRange::missing_in(damage) {
            match self.objection(range, replicas) {
                Some(why) => out.line(format!(
                    "Broker {broker} lacks offsets {range}, which stay damaged. {why}"
                )),
                None => selected.push(range),
            }
        }
        if !selected.is_empty() {
            // The preview omits no range.
            let ranges: Vec<String> = selected.iter().map(ToString::to_string).collect();
            out.line(format!("Broker {broker} lacks offsets {}.", ranges.join(", ")));
            if self.offsets.is_some() && tries_donors(damage) {
                out.warn(format!("Warning: Broker {broker} has not tried all other replicas yet."));
            }
        }
        let loss = |offsets: OffsetRange| Loss {
            broker,
            offsets,
            request: GiveUpRecordsRequest {
                topic_id: damage.topic_id,
                partition_index: damage.partition_index,
                start_offset: offsets.start_offset,
                end_offset: offsets.end_offset,
            },
        };
        selected.into_iter().map(loss).collect()
    }
}
