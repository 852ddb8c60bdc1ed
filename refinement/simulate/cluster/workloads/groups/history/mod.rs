//! The history of the groups: each request to a coordinator and each response, at the moment when
//! it is written. So it also has the operations of `kraftig_client::Consumer`.

mod member_messages;
pub mod members;
mod offset_messages;
pub mod offsets;
mod streams_messages;
pub mod view;

use std::collections::{BTreeMap, BTreeSet};

use kraftig_client::Partition;
use kraftig_host::simulated::now;
use kraftig_wire::{Str, Uuid};

use super::session_timeout;
use crate::cluster::anomaly::Anomaly;
use crate::cluster::cases::{LOST_RECORDS, with_excuse};
use crate::cluster::context::Context;
use crate::cluster::settings::Mode;
use crate::cluster::wire::{self, Message, Verdict};
use members::Members;
use offsets::{Durability, Offsets};
use view::{Horizons, View};

/// All groups of the workload share a partition of `__consumer_offsets`, and so their horizons.
struct History {
    context: Context,
    /// The beginning of the names of the workload's clients.
    prefix: &'static str,
    /// The names of the topics whose offsets and assignments are checked.
    topics: BTreeMap<Uuid, Str>,
    horizons: Horizons,
    offsets: Offsets,
    groups: BTreeMap<Str, Members>,
    /// The epochs in which each group has assigned partitions.
    rebalances: BTreeSet<(Str, i32)>,
}

/// Checks all later messages of the workload's clients that concern these topics.
pub(super) fn observe(context: &Context, prefix: &'static str, topics: BTreeMap<Uuid, Str>) {
    let settings = context.settings();
    let durability = match (settings.mode, settings.min_insync_replicas()) {
        (Mode::Beyond, _) => Durability::None,
        (Mode::Within, 1) => Durability::NeverLacksReplicas,
        (Mode::Within, _) => Durability::MayLackReplicas,
    };
    let mut history = History {
        context: context.clone(),
        prefix,
        topics,
        horizons: Horizons::default(),
        offsets: Offsets::new(durability),
        groups: BTreeMap::new(),
        rebalances: BTreeSet::new(),
    };
    wire::observe(move |message| {
        let result = history.add(message);
        history.context.check(result);
        Verdict::Deliver
    });
}

impl History {
    fn add(&mut self, message: &Message) -> Result<(), Anomaly> {
        let (client, node) = if message.is_request() {
            (&message.from, &message.to)
        } else {
            (&message.to, &message.from)
        };
        if !client.starts_with(self.prefix) {
            return Ok(());
        }
        let view = View {
            client: client.clone(),
            node: node.clone(),
            connection: message.connection,
            correlation_id: message.correlation_id(),
            sent: message.requested_at,
            now: now(),
            horizon: self.horizons.at(node, message.requested_at),
        };
        self.add_to_offsets(&view, message)?;
        // A coordinator that has lost records may have any earlier members.
        let excuse = (self.context.settings().mode == Mode::Beyond).then_some(LOST_RECORDS);
        with_excuse(excuse, || self.add_to_members(&view, message))
    }

    fn members(&mut self, group: &Str) -> &mut Members {
        let new = || Members::new(group.clone(), session_timeout(&self.context));
        self.groups.entry(group.clone()).or_insert_with(new)
    }

    /// Returns a partition if its topic is checked. A message has either its name or its id.
    fn partition(&self, name: &str, id: Uuid, index: i32) -> Option<Partition> {
        let by_name = || self.topics.values().find(|known| known.as_str() == name);
        Some((self.topics.get(&id).or_else(by_name)?.clone(), index))
    }
}
