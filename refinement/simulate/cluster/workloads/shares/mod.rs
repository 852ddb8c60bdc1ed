//! A share group on one topic.
//!
//! The [`producer`] and the [`consumer`]s only cause operations. The [`history`] follows the
//! messages of the consumers. After the faults, the [`administrator`] waits until the group has no
//! lag, and the history is compared with the logs.

mod administrator;
mod consumer;
pub mod history;
mod producer;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use kraftig_host::simulated::now;
use kraftig_wire::Str;

use super::health;
use super::topics::Topic;
use crate::cluster::context::Context;
use crate::cluster::settings::{Mode, pick};
use administrator::Administrator;
use history::History;
use producer::Producer;

anomalies! {
    /// A response has a record for each acquired offset, and that record is the one in the log.
    DeliveredIsInLog,
    /// With `read_committed`, no record of an open or an aborted transaction is acquired.
    OnlyCommittedIsDelivered,
    /// A delivery count is between 1 and the limit, and a fetch with an exact limit acquires no
    /// more records.
    DeliveriesAreLimited,
    /// Once a record is accepted or rejected with success, neither that leader nor one that loads
    /// later delivers it, unless its lock may have ended at the delivery limit before.
    SettledIsNotDelivered,
    /// When the group has no lag, each committed record was accepted or rejected, or may have
    /// reached the delivery limit. With `latest`, this holds from the first delivery on.
    ShareGroupSkipsNothing,
}

/// The name of the group and of its topic, and the beginning of those of the clients.
const NAME: Str = Str::from_static("shares");
/// The delay after a failed request, and between two checks for progress.
const BACKOFF: Duration = Duration::from_millis(200);

/// The configuration of the group.
#[derive(Clone, Copy, Debug)]
pub struct GroupSettings {
    pub delivery_limit: i16,
    pub is_read_committed: bool,
    /// Whether `share.auto.offset.reset` is `latest`.
    pub starts_at_end: bool,
}

/// What the clients share.
struct Shared {
    context: Context,
    topic: Topic,
    partitions: i32,
    history: RefCell<History>,
}

/// Runs the clients, and checks their history.
pub(crate) async fn run(context: Context) {
    let mut random = context.random(&NAME);
    let settings = GroupSettings {
        // With a high limit, few records may have reached it, so the checks excuse few.
        delivery_limit: pick(&mut random, &[2, 3, 5, 10, 10, 25, 25, 25]),
        is_read_committed: random.bool(),
        starts_at_end: random.u8(..4) == 0,
    };
    let mut administrator = Administrator::new(&context);
    // In this order, each broker that has the topic has the configuration.
    administrator.configure(settings).await;
    let partitions = random.i32(1..=3);
    // Clocks jump, so any retention time could pass.
    let configs = [
        ("retention.ms", "-1".to_owned()),
        ("internal.segment.bytes", pick(&mut random, &[4096, 1 << 20]).to_string()),
    ];
    let topic = Topic::create(&context, &NAME, partitions, &configs).await;
    let may_lose_records = context.settings().mode == Mode::Beyond;
    let lock = context.settings().duration("group.share.record.lock.duration.ms");
    let history = RefCell::new(History::new(settings, may_lose_records, lock));
    let shared = Rc::new(Shared { context: context.clone(), topic, partitions, history });
    history::observe(shared.clone());

    let consumer = |number| {
        let name = format!("{NAME}-consumer-{number}");
        context.spawn(&name, consumer::run(shared.clone(), name.clone()))
    };
    let consumers: Vec<_> = (0..random.u8(2..=3)).map(consumer).collect();
    let mut producer = Producer::new(&shared);
    let writes = producer.write_during_faults(settings.delivery_limit);
    tokio::join!(writes, administrator.watch(&shared));
    health::healthy(&context).await;
    let healthy_since = now();
    // The start offset of a partition that has lost records may be beyond its end.
    if !may_lose_records {
        administrator.widen_window().await;
        producer.end_transactions().await;
        let logs = administrator.drain(&shared, &mut producer).await;
        let mut history = shared.history.borrow_mut();
        history.ignore_pending_fetches(healthy_since, now());
        context.check((0..).zip(&logs).try_for_each(|(index, log)| history.check_log(index, log)));
    }
    for consumer in consumers {
        consumer.process.kill();
    }
}
