//! Groups of both protocols, and their committed offsets.
//!
//! The clients only cause operations, and wait for progress after the faults. The [`history`]
//! checks what they receive. [`streams`] is a workload of its own with the same history.

mod client;
mod consumers;
mod descriptions;
mod embedded;
pub mod history;
mod members;
mod offsets;
mod removals;
mod stream;
pub mod streams;
mod transactions;

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use kraftig_client::GroupProtocol;
use kraftig_host::simulated::now;
use kraftig_wire::Str;

use super::pause;
use super::topics::Topic;
use crate::cluster::context::Context;
use crate::cluster::settings::pick;

anomalies! {
    /// A fetched offset is one that a client has committed, with its leader epoch and metadata.
    OffsetWasWritten,
    /// An offset is never fetched if its commit was refused, or its transaction is open or aborted.
    RefusedOffsetIsInvisible,
    /// An offset does not return after its replacement or deletion was acknowledged or fetched.
    /// Only a former coordinator may still return it.
    OffsetsAreDurable,
    /// A partition or an active task has one owner in an epoch, and is not taken from a member that
    /// is alive and has not given it up. In a group with both protocols, only its descriptions are
    /// checked.
    OneOwner,
    /// No process of a streams group has a task twice, in any roles.
    OneRole,
    /// A member never joins with a lower generation or epoch than the group has given out, if the
    /// group has offsets and one protocol.
    EpochsIncrease,
    /// A member can neither commit nor continue after it has lost a partition. With an old epoch
    /// it can only commit, and not in the classic protocol.
    FencedMemberFails,
    /// A dynamic member of a streams group cannot commit for a task that another member has
    /// received in a later epoch than that of the commit.
    MovedTaskIsFenced,
    /// The internal topics of a streams group get the numbers of partitions that follow from its
    /// topology.
    InternalTopicsAreCreated,
    /// A member is not removed before its session ends.
    LiveMemberStays,
    /// The consumers of a group skip no record.
    GroupSkipsNothing,
    /// A client of a group receives no error that its requests cannot cause.
    GroupErrorIsExpected,
}

/// The beginning of the names of all clients, groups and topics.
const PREFIX: &str = "groups";
/// A topic without records, whose offsets have unique values.
const OFFSETS_TOPIC: &str = "groups-offsets";
/// The number of its partitions.
const PARTITIONS: i32 = 3;
/// The time between two checks for progress.
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// What the clients of the workload share.
struct Shared {
    context: Context,
    offsets_topic: Topic,
    /// The partition of `__consumer_offsets` that has all groups. The others stay without records.
    partition: i32,
    /// The last value of an offset in that topic.
    last_offset: Cell<i64>,
}

impl Shared {
    /// Returns the id of the group that has this purpose.
    fn group(&self, purpose: &str) -> Str {
        group_in(&self.context, purpose, self.partition)
    }

    fn unique_offset(&self) -> i64 {
        self.last_offset.set(self.last_offset.get() + 1);
        self.last_offset.get()
    }
}

pub(crate) async fn run(context: Context) {
    let mut random = context.random(PREFIX);
    let (has_consumers, has_members) = pick(
        &mut random,
        &[(true, false), (true, false), (false, true), (false, true), (true, true)],
    );
    let (offsets_topic, stream_topic) =
        tokio::join!(Topic::create(&context, OFFSETS_TOPIC, PARTITIONS, &[]), async {
            if has_consumers { Some(stream::create_topic(&context).await) } else { None }
        });
    let topics = stream_topic.iter().chain([&offsets_topic]);
    history::observe(
        &context,
        PREFIX,
        topics.map(|topic| (topic.id, topic.name.clone())).collect(),
    );
    let partition = random.i32(0..offsets_partitions(&context));
    let shared = Rc::new(Shared { context, offsets_topic, partition, last_offset: Cell::new(0) });

    let consumers = async {
        if let Some(topic) = stream_topic {
            consumers::run(&shared, topic).await;
        }
    };
    let members = async {
        if has_members {
            members::run(&shared).await;
        }
    };
    let offsets = offsets::run(&shared);
    tokio::join!(consumers, members, offsets, transactions::run(&shared), removals::run(&shared));
    offsets::read_all(&shared).await;
}

/// The protocols of the members of a group.
#[derive(Clone, Copy)]
enum Protocols {
    One(GroupProtocol),
    Mixed,
    /// Members that start after this time use the second one.
    Migrating(GroupProtocol, Duration, GroupProtocol),
}

impl Protocols {
    fn new(random: &mut Rng) -> Self {
        let (classic, consumer) = (GroupProtocol::Classic, GroupProtocol::Consumer);
        let at = now() + Duration::from_millis(random.u64(500..4000));
        match random.u8(..8) {
            0..=1 => Self::One(classic),
            2..=4 => Self::One(consumer),
            5 => Self::Mixed,
            6 => Self::Migrating(classic, at, consumer),
            _ => Self::Migrating(consumer, at, classic),
        }
    }

    /// Returns the protocol of a member that starts now.
    fn next(self, random: &mut Rng) -> GroupProtocol {
        match self {
            Self::One(protocol) => protocol,
            Self::Mixed => pick(random, &[GroupProtocol::Classic, GroupProtocol::Consumer]),
            Self::Migrating(before, at, _) if now() < at => before,
            Self::Migrating(_, _, after) => after,
        }
    }
}

/// Returns the session timeout of the members of both protocols. It is their rebalance timeout,
/// too.
fn session_timeout(context: &Context) -> Duration {
    context.settings().duration("group.consumer.session.timeout.ms")
}

fn heartbeat_interval(context: &Context) -> Duration {
    context.settings().duration("group.consumer.heartbeat.interval.ms")
}

fn offsets_partitions(context: &Context) -> i32 {
    context.settings().number("offsets.topic.num.partitions").unwrap_or(50) as i32
}

/// Returns the id of a group in a partition of `__consumer_offsets`, which Java's hash selects.
fn group_in(context: &Context, purpose: &str, partition: i32) -> Str {
    let count = offsets_partitions(context);
    let hash = |id: &str| {
        id.bytes().fold(0_i32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()))
    };
    let mut ids = (0..1000).map(|number| format!("{PREFIX}-{purpose}-{number}"));
    let id = ids.find(|id| hash(id).checked_abs().unwrap_or(0) % count == partition);
    id.expect("the ids reach all partitions").into()
}
