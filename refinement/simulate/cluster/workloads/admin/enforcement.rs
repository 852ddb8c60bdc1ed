//! Checks that each broker enforces a changed ACL, quota and topic setting.
//!
//! An administrator sets one [`Policy`] after the other. When a broker shows the latest one, its
//! [`Prober`] writes a batch to the [canary](super::canary), on the connection of its last write.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use kraftig_host::clock::unix_ms;
use kraftig_host::simulated::now;
use kraftig_spec::controller::record::{Acl, TOPIC_RESOURCE};
use kraftig_spec::controller::{ConfigResource, METADATA_VERSION, MetadataVersion};
use kraftig_wire::ErrorCode;
use kraftig_wire::batch::{Batch, BatchBuilder};
use kraftig_wire::messages::describe_client_quotas_request::DescribeClientQuotasRequest;
use tokio::sync::watch;
use tokio::time::sleep;

use super::access::{self, PRODUCER_RATE};
use super::administrator::Administrator;
use super::canary::CANARY;
use super::observer::TIMEOUT;
use super::{Rule, Shared, configs};
use crate::cluster::context::Context;
use crate::cluster::settings::{SASL_USER, Settings, pick};
use crate::cluster::workloads::brokers::Brokers;
use crate::cluster::workloads::metadata::{CLIENT_ID, Listener, Role, View, line};
use crate::cluster::workloads::pause;
use crate::cluster::workloads::topics::Topic;

const MAX_BYTES: &str = "max.message.bytes";
const CONFIGS: View = View::Configs(&[(TOPIC_RESOURCE, CANARY)]);
/// The size of the record of a probe.
const PROBE_BYTES: u32 = 3000;
/// The code of the operation `Write`.
const WRITE: i8 = 4;
const RETRY: Duration = Duration::from_millis(100);
/// Maximum number of requests with which a prober waits for its broker to show a policy.
const MAX_POLLS: usize = 4;

/// What a prober may do.
#[derive(Clone, Copy, Debug, Default)]
pub struct Policy {
    /// Whether an ACL allows its writes. `None` without an authorizer.
    pub is_allowed: Option<bool>,
    /// Its `producer_byte_rate`. One probe exceeds what any of them allows in all windows.
    pub rate: Option<f64>,
    /// `max.message.bytes` of the topic, which the canary's own batches never reach. It is set
    /// last, and differs from those before it. So a broker that shows it has the whole policy.
    pub max_bytes: u32,
}

impl Policy {
    fn new(round: u32, settings: &Settings, random: &mut Rng) -> Self {
        let number = round % 100;
        Self {
            is_allowed: settings.has_security().then_some(round % 3 != 1),
            rate: (random.u8(..4) == 0).then_some(f64::from(100 + number)),
            max_bytes: pick(random, &[PROBE_BYTES - 1000, PROBE_BYTES + 1000]) + number,
        }
    }

    /// Returns `None` unless all changes are acknowledged.
    async fn set(self, admin: &mut Administrator) -> Option<()> {
        let succeeded = |error: ErrorCode| (error == ErrorCode::NONE).then_some(());
        let (acl, entity) = (acl(admin.settings()), entity(admin.settings()));
        if let Some(is_allowed) = self.is_allowed {
            succeeded(access::set_acl(admin, acl, is_allowed).await?)?;
        }
        succeeded(access::set_quota(admin, entity, self.rate).await?)?;
        let limit = vec![(MAX_BYTES, Some(self.max_bytes.to_string()))];
        succeeded(configs::change(admin, ConfigResource::topic(CANARY), limit).await?)
    }

    /// Returns the rules that apply to the response to a probe, and whether each holds.
    pub fn judge(self, error: ErrorCode, is_throttled: bool) -> Vec<(Rule, bool)> {
        let mut results = vec![(Rule::QuotaTakesEffect, is_throttled == self.rate.is_some())];
        let is_denied = error == ErrorCode::TOPIC_AUTHORIZATION_FAILED;
        // Other errors concern the partition, which may be offline.
        let is_validated = error == ErrorCode::NONE || error == ErrorCode::MESSAGE_TOO_LARGE;
        if let Some(is_allowed) = self.is_allowed.filter(|_| is_denied || is_validated) {
            results.push((Rule::AclTakesEffect, is_allowed != is_denied));
        }
        if is_validated {
            let fits = self.max_bytes > PROBE_BYTES;
            results.push((Rule::TopicSettingTakesEffect, fits == (error == ErrorCode::NONE)));
        }
        results
    }
}

/// Returns the ACL that allows the probes.
fn acl(settings: &Settings) -> Acl {
    let has_ranges = settings.feature(METADATA_VERSION) >= MetadataVersion::ADDRESS_RANGES.0;
    Acl {
        resource_type: 2,
        resource_name: CANARY.to_owned(),
        pattern_type: 3,
        principal: format!("User:{SASL_USER}"),
        host: if has_ranges { "0.0.0.0/0" } else { "*" }.to_owned(),
        operation: WRITE,
        permission_type: 3,
    }
}

/// Returns the type and the name of the entity with the quota. Only the probers write as it.
fn entity(settings: &Settings) -> (&'static str, &'static str) {
    if settings.has_security() { ("user", SASL_USER) } else { ("client-id", CLIENT_ID) }
}

/// Sets and probes policies while there are faults.
pub(super) async fn run(shared: Rc<Shared>) {
    let context = &shared.context;
    let topic = loop {
        let id = shared.known.borrow().image.topic(CANARY).map(|topic| topic.id.0);
        match id {
            Some(id) => break Topic { name: CANARY.into(), id },
            None if context.has_faults() => sleep(RETRY).await,
            None => return,
        }
    };
    let policies = watch::Sender::new(Policy::default());
    let start = |(partition, node): (i32, i32)| {
        let prober = Prober::new(context, topic.clone(), partition, node);
        context.spawn(&format!("prober-{node}"), prober.run(policies.subscribe()))
    };
    let probers: Vec<_> = (0..).zip(context.settings().brokers()).map(start).collect();
    let mut admin = Administrator::new(&shared, Role::Broker);
    let (mut round, mut policy) = (0, Policy::new(0, context.settings(), &mut admin.random));
    while context.has_faults() {
        if policy.set(&mut admin).await.is_none() {
            sleep(RETRY).await;
            continue;
        }
        policies.send_replace(policy);
        pause(context, &mut admin.random, 1000..2000).await;
        round += 1;
        policy = Policy::new(round, context.settings(), &mut admin.random);
    }
    drop(policies);
    for prober in probers {
        prober.join().await;
    }
}

/// A client that writes to the partition of one broker.
struct Prober {
    context: Context,
    topic: Topic,
    partition: i32,
    /// It reads the policy, and is subject to none.
    reader: Listener,
    writer: Listener,
    /// The keys of the records that were refused, with their errors.
    refused: Vec<(String, ErrorCode)>,
}

impl Prober {
    fn new(context: &Context, topic: Topic, partition: i32, node: i32) -> Self {
        let plain = || Listener::new(node, Role::Broker, TIMEOUT);
        let has_security = context.settings().has_security();
        let writer = if has_security { Listener::with_sasl(node, TIMEOUT) } else { plain() };
        let (context, reader) = (context.clone(), plain());
        Self { context, topic, partition, reader, writer, refused: Vec::new() }
    }

    async fn run(mut self, mut policies: watch::Receiver<Policy>) {
        while policies.changed().await.is_ok() {
            let policy = *policies.borrow_and_update();
            for _ in 0..MAX_POLLS {
                if self.shows_limit(policy).await {
                    self.probe(policy).await;
                    break;
                }
                sleep(RETRY).await;
            }
        }
        if !self.refused.is_empty() {
            self.check_log().await;
        }
    }

    /// Writes a batch, and checks the response. Returns `None` if there is none.
    async fn probe(&mut self, policy: Policy) -> Option<()> {
        let began = now();
        let key = format!("{began:?}");
        let mut batch = BatchBuilder::new(0, -1, unix_ms());
        batch.push(Some(key.as_bytes()), Some(&[0; PROBE_BYTES as usize]));
        let request = self.topic.produce(self.partition, 1, batch.build(), 1000);
        let response = self.writer.send(&request).await?;
        let error = ErrorCode(response.responses.first()?.partition_responses.first()?.error_code);
        if [ErrorCode::TOPIC_AUTHORIZATION_FAILED, ErrorCode::MESSAGE_TOO_LARGE].contains(&error) {
            self.refused.push((key, error));
        }
        let throttle = Duration::from_millis(response.throttle_time_ms.unsigned_abs().into());
        for (rule, holds) in policy.judge(error, !throttle.is_zero()) {
            // The next policy, or a late copy of an earlier change, may have reached the broker.
            let may_be_replaced = !holds && self.still_shows(policy).await != Some(true);
            let excuse = may_be_replaced.then_some("the broker may have had a later change");
            self.context.check(rule.require_unless(excuse, holds, || {
                format!(
                    "{} shows {policy:?}, and responds to a record of {PROBE_BYTES} bytes with \
                     {error} and a throttle time of {throttle:?}",
                    self.writer
                )
            }));
        }
        if !throttle.is_zero() {
            self.check_pause(began, throttle).await;
        }
        Some(())
    }

    /// Checks that the broker does not serve the connection of a throttled request. The timeout
    /// then ends that connection.
    async fn check_pause(&self, began: Duration, throttle: Duration) {
        let connection = self.writer.opened();
        let response = self.writer.send(&DescribeClientQuotasRequest::default()).await;
        if self.writer.opened() == connection {
            // The clocks of two hosts differ by up to a step.
            let is_paused = response.is_none() || now() >= began + throttle / 2;
            self.context.check(Rule::QuotaTakesEffect.require(is_paused, || {
                format!(
                    "{} serves a connection that it has throttled for {throttle:?}",
                    self.writer
                )
            }));
        }
    }

    async fn shows_limit(&self, policy: Policy) -> bool {
        let lines = CONFIGS.read(&self.reader).await.unwrap_or_default();
        lines.contains(&line(CANARY, MAX_BYTES, policy.max_bytes))
    }

    /// Returns whether the broker shows all parts of the policy. The limit is read last, because
    /// only its values do not return.
    async fn still_shows(&self, policy: Policy) -> Option<bool> {
        let settings = self.context.settings();
        if let Some(is_allowed) = policy.is_allowed {
            let own = line(CANARY, acl(settings).principal, WRITE);
            if View::Acls.read(&self.reader).await?.contains(&own) != is_allowed {
                return Some(false);
            }
        }
        let (_, name) = entity(settings);
        let quotas = View::Quotas.read(&self.reader).await?;
        let own = quotas.into_iter().find(|quota| quota.starts_with(name));
        let expected = policy.rate.map(|rate| line(name, PRODUCER_RATE, rate));
        Some(own == expected && self.shows_limit(policy).await)
    }

    async fn check_log(&self) {
        let (mut brokers, node) = (Brokers::new(CANARY), self.writer.node);
        let log = loop {
            match self.topic.read_replica(&mut brokers, node, self.partition).await {
                Some(log) => break log,
                None => sleep(RETRY).await,
            }
        };
        let stored: BTreeSet<Vec<u8>> = log.batches.iter().filter_map(first_key).collect();
        for (key, error) in &self.refused {
            let why = || format!("broker {node} stores the probe at {key}, despite {error}");
            let holds = !stored.contains(key.as_bytes());
            self.context.check(Rule::RefusedProbeIsNotStored.require(holds, why));
        }
    }
}

fn first_key(batch: &Batch) -> Option<Vec<u8>> {
    let records = batch.records(usize::MAX).ok()?;
    let first = records.iter().next()?.ok()?;
    first.key.map(<[u8]>::to_vec)
}
