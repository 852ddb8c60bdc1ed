//! The keys of a broker for itself and for its groups, and the values that its steps use.

use kraftig_spec::broker::trace::Line as Lifecycle;
use kraftig_spec::controller::record::GROUP_RESOURCE;
use kraftig_spec::group::{Config as GroupConfig, Options};
use kraftig_spec::share::partition::Config as ShareConfig;
use kraftig_spec::share::trace::Line as ShareLine;
use kraftig_spec::trace::Line;
use kraftig_spec::transaction::trace::Line as TransactionLine;

use super::sources::{View, number};
use Own::{Any, Between, Never};

pub(super) const LOCK: &str = "group.share.record.lock.duration.ms";
pub(super) const ASSIGNMENT_INTERVAL: &str = ".assignment.interval.ms";
/// The defaults of the bounds for all kinds of groups.
const ASSIGNMENT_BOUNDS: (i64, i64) = (0, 15_000);
const INITIALIZE_RETRY: &str = "group.share.initialize.retry.interval.ms";
/// Only groups have these two keys.
const READ_COMMITTED: &str = "share.isolation.level=read_committed";
const RENEWAL: &str = "share.renew.acknowledge.enable";
const NO_LIMIT: i64 = i32::MAX as i64;

/// Whether a group can set a key itself, by its name without `group.`.
#[derive(Clone, Copy)]
enum Own {
    Never,
    Any,
    /// Its value is moved between `group.KIND.min.NAME` and `group.KIND.max.NAME`, which have these
    /// defaults.
    Between((i64, i64)),
}

/// The keys with their defaults.
const KEYS: [(&str, i64, Own); 35] = [
    ("broker.heartbeat.interval.ms", 2000, Never),
    ("broker.session.timeout.ms", 9000, Never),
    ("controlled.shutdown.enable", 1, Never),
    ("group.consumer.assignment.interval.ms", 0, Any),
    ("group.consumer.heartbeat.interval.ms", 5000, Any),
    ("group.consumer.max.size", NO_LIMIT, Never),
    ("group.consumer.regex.refresh.interval.ms", 600_000, Never),
    ("group.consumer.session.timeout.ms", 45_000, Any),
    ("group.initial.rebalance.delay.ms", 3000, Never),
    ("group.max.session.timeout.ms", 1_800_000, Never),
    ("group.max.size", NO_LIMIT, Never),
    ("group.min.session.timeout.ms", 6000, Never),
    ("group.share.assignment.interval.ms", 0, Between(ASSIGNMENT_BOUNDS)),
    ("group.share.delivery.count.limit", 5, Between((2, 10))),
    ("group.share.heartbeat.interval.ms", 5000, Between((5000, 15_000))),
    (INITIALIZE_RETRY, 30_000, Never),
    ("group.share.max.share.sessions", 2000, Never),
    ("group.share.max.size", 200, Never),
    ("group.share.partition.max.record.locks", 2000, Between((100, 4000))),
    (LOCK, 30_000, Between((15_000, 60_000))),
    ("group.share.session.timeout.ms", 45_000, Between((45_000, 60_000))),
    ("group.streams.assignment.interval.ms", 1000, Between(ASSIGNMENT_BOUNDS)),
    ("group.streams.heartbeat.interval.ms", 5000, Between((5000, 15_000))),
    ("group.streams.initial.rebalance.delay.ms", 3000, Any),
    ("group.streams.max.size", NO_LIMIT, Never),
    ("group.streams.num.standby.replicas", 0, Between((0, 2))),
    ("group.streams.session.timeout.ms", 45_000, Between((45_000, 60_000))),
    ("initial.broker.registration.timeout.ms", 60_000, Never),
    ("offset.metadata.max.bytes", 4096, Never),
    ("offsets.commit.timeout.ms", 5000, Never),
    ("offsets.retention.minutes", 10_080, Never),
    ("share.coordinator.cold.partition.snapshot.interval.ms", 300_000, Never),
    ("share.coordinator.snapshot.update.records.per.snapshot", 500, Never),
    ("transaction.max.timeout.ms", 900_000, Never),
    ("transactional.id.expiration.ms", 604_800_000, Never),
];

impl View<'_> {
    /// Returns the value of a key by the node's file.
    pub(super) fn of_node(self, key: &str) -> Option<i64> {
        let (_, default, _) = KEYS.iter().find(|row| row.0 == key)?;
        let value = self.property(key).and_then(number).unwrap_or(*default);
        Some(match key {
            INITIALIZE_RETRY => value.max(self.of_node("offsets.commit.timeout.ms")?),
            "offset.metadata.max.bytes" => value.max(0),
            _ if key.ends_with(ASSIGNMENT_INTERVAL) => self.limit(key, value, ASSIGNMENT_BOUNDS),
            _ => value,
        })
    }

    /// Returns the value that a group has to use.
    pub fn of_group(self, group: &str, key: &str) -> Option<i64> {
        let text = |name: &str| self.config(GROUP_RESOURCE, group, name);
        match key {
            READ_COMMITTED => {
                Some((text("share.isolation.level") == Some("read_committed")).into())
            }
            RENEWAL => Some(text(RENEWAL).and_then(number).unwrap_or(1)),
            _ => {
                let own = key.strip_prefix("group.").and_then(text).and_then(number);
                match (own, KEYS.iter().find(|row| row.0 == key)?.2) {
                    (Some(own), Any) => Some(own),
                    (Some(own), Between(bounds)) => Some(self.limit(key, own, bounds)),
                    _ => self.of_node(key),
                }
            }
        }
    }

    /// Moves a value of the key `group.KIND.NAME` between its bounds. Their keys omit `num.`.
    fn limit(self, key: &str, value: i64, (min, max): (i64, i64)) -> i64 {
        let (kind, name) = key.trim_start_matches("group.").split_once('.').unwrap_or_default();
        let bound = |side: &str| {
            let key = format!("group.{kind}.{side}.{}", name.trim_start_matches("num."));
            self.property(&key).and_then(number)
        };
        value.min(bound("max").unwrap_or(max)).max(bound("min").unwrap_or(min))
    }
}

/// Returns the values in a line that depend only on the node's file.
pub(super) fn used_by_node(line: &Line) -> Option<Vec<(&'static str, i64)>> {
    Some(match line {
        Line::Lifecycle(Lifecycle::Settings(it)) => vec![
            ("broker.heartbeat.interval.ms", it.heartbeat_interval_ms.into()),
            ("broker.session.timeout.ms", it.session_timeout_ms.into()),
            ("controlled.shutdown.enable", it.controlled_shutdown_enable.into()),
            ("initial.broker.registration.timeout.ms", it.registration_timeout_ms.into()),
        ],
        Line::Transaction(TransactionLine::Config(it)) => vec![
            ("transaction.max.timeout.ms", it.transaction_max_timeout_ms.into()),
            ("transactional.id.expiration.ms", it.transactional_id_expiration_ms),
        ],
        Line::Share(ShareLine::Session { config, .. }) => {
            vec![("group.share.max.share.sessions", config.max_sessions as i64)]
        }
        Line::Share(ShareLine::State { config, .. }) => {
            let updates = i64::from(config.updates_per_snapshot);
            vec![
                ("share.coordinator.cold.partition.snapshot.interval.ms", config.cold_snapshot_ms),
                ("share.coordinator.snapshot.update.records.per.snapshot", updates),
            ]
        }
        _ => return None,
    })
}

/// Returns the values in a step of a group.
pub(super) fn used_by_group(
    config: &GroupConfig,
    options: Options,
    is_share: bool,
) -> Vec<(&'static str, i64)> {
    let (share, streams) = (options.share(), options.streams());
    let of_all = [
        ("group.consumer.assignment.interval.ms", options.assignment_interval_ms()),
        ("group.consumer.heartbeat.interval.ms", config.group_consumer_heartbeat_interval_ms),
        ("group.consumer.max.size", config.group_consumer_max_size),
        ("group.consumer.session.timeout.ms", config.group_consumer_session_timeout_ms),
        ("group.initial.rebalance.delay.ms", config.group_initial_rebalance_delay_ms),
        ("group.max.session.timeout.ms", config.group_max_session_timeout_ms),
        ("group.max.size", config.group_max_size),
        ("group.min.session.timeout.ms", config.group_min_session_timeout_ms),
        ("group.streams.assignment.interval.ms", streams.assignment_interval_ms),
        ("group.streams.heartbeat.interval.ms", streams.heartbeat_interval_ms),
        ("group.streams.initial.rebalance.delay.ms", streams.initial_rebalance_delay_ms),
        ("group.streams.max.size", streams.max_size),
        ("group.streams.num.standby.replicas", streams.num_standby_replicas),
        ("group.streams.session.timeout.ms", streams.session_timeout_ms),
    ];
    let of_share_groups = [
        ("group.share.assignment.interval.ms", share.assignment_interval_ms),
        ("group.share.heartbeat.interval.ms", share.heartbeat_interval_ms),
        (INITIALIZE_RETRY, share.initialize_retry_interval_ms),
        ("group.share.max.size", share.max_size),
        ("group.share.session.timeout.ms", share.session_timeout_ms),
    ];
    let refresh_ms = config.group_consumer_regex_refresh_interval_ms;
    let wide = [
        ("group.consumer.regex.refresh.interval.ms", refresh_ms),
        ("offset.metadata.max.bytes", config.offset_metadata_max_bytes as i64),
        ("offsets.retention.minutes", config.offsets_retention_ms / 60_000),
    ];
    let narrow = of_all.into_iter().chain(of_share_groups.into_iter().filter(|_| is_share));
    narrow.map(|(key, value)| (key, i64::from(value))).chain(wide).collect()
}

/// Returns the values in a step of a share partition.
pub(super) fn used_by_share_partition(config: &ShareConfig) -> [(&'static str, i64); 5] {
    [
        (LOCK, config.lock_ms),
        ("group.share.delivery.count.limit", config.delivery_limit.into()),
        ("group.share.partition.max.record.locks", config.window),
        (READ_COMMITTED, config.is_read_committed.into()),
        (RENEWAL, config.allows_renewal.into()),
    ]
}
