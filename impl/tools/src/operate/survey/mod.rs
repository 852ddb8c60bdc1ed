//! Surveys a cluster as a client, for `kraftig status` and `kraftig console`.
//!
//! A survey ends within its timeout, whichever nodes are frozen. It has three stages, and the
//! requests of a stage run concurrently:
//!
//! 1. Find the broker with the newest metadata, or else a controller.
//! 2. Query the quorum, and every broker for its disks, offsets and groups.
//! 3. Query the voters, and examine what looks wrong: elections, `min.insync.replicas`, lag, open
//!    transactions.

mod availability;
mod balance;
mod brokers;
mod certificates;
mod contact;
mod controllers;
mod damage;
mod description;
mod elections;
mod findings;
mod gaps;
mod groups;
mod histories;
mod nodes;
mod outside;
mod partitions;
mod progress;
mod quorum;
mod rates;
mod report;
pub(crate) mod tiering;
mod transactions;

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use kraftig_client::{Bootstrap, Client, ConnectionError, HostPort, Options};
use tokio::time::{Instant, timeout_at};

pub(crate) use brokers::{Cluster, discover};
pub(crate) use contact::Addresses;
use contact::{Contact, ControllerView};
use controllers::Rejections;
pub(crate) use controllers::query as query_voter;
use findings::Commands;
pub(crate) use findings::Finding;
use gaps::{Gaps, Subject};
use groups::Candidate;
pub(crate) use nodes::{NoResult, Pool, Stage};
use progress::Stalls;
pub(crate) use quorum::query as query_quorum;
use rates::Rates;
pub(crate) use report::*;
pub(crate) use tiering::{TieredStorage, summary as tiering_summary};

/// The ends of the three stages, in percent of the timeout.
const STAGE_ENDS_PERCENT: [u32; 3] = [50, 80, 100];
/// Maximum wait for the voters of a quorum with a leader, in percent of the timeout. Firewalls
/// often drop the connections of clients to controllers.
const VOTERS_WAIT_PERCENT: u32 = 20;
/// Maximum wait in the first stage for a node while others have responded, in the same unit.
const PATIENCE_PERCENT: u32 = 12;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// Maximum duration of a survey.
    pub(crate) timeout: Duration,
    /// Maximum age of the unread records of a group with members.
    pub(crate) max_lag: Duration,
}

impl Limits {
    pub(crate) const DEFAULT_TIMEOUT_MS: u32 = 2500;
    pub(crate) const DEFAULT_MAX_LAG_SECONDS: u32 = 60;
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            timeout: Duration::from_millis(Self::DEFAULT_TIMEOUT_MS.into()),
            max_lag: Duration::from_secs(Self::DEFAULT_MAX_LAG_SECONDS.into()),
        }
    }
}

/// Surveys one cluster, once or repeatedly.
pub(crate) struct Surveyor {
    /// It has at least one address.
    bootstrap: Bootstrap,
    options: Options,
    command_config: Option<PathBuf>,
    limits: Limits,
    pool: Pool,
    history: History,
}

/// What remains of earlier surveys.
#[derive(Default)]
struct History {
    /// Its brokers are contacted if those of the bootstrap addresses fail.
    cluster: Option<Cluster>,
    /// Only a leader reports the voters.
    voters: Vec<Voter>,
    rejections: Rejections,
    rates: Rates,
    stalls: Stalls,
}

impl Surveyor {
    /// `command_config` is the file of `options`, for the suggested commands.
    pub(crate) fn new(
        bootstrap: Bootstrap,
        options: Options,
        command_config: Option<&Path>,
        limits: Limits,
    ) -> Self {
        let pool = Pool::new(&options, limits.timeout);
        let command_config = command_config.map(Path::to_owned);
        Self { bootstrap, options, command_config, limits, pool, history: History::default() }
    }

    /// Returns the state of the cluster. From the second call on, it has rates.
    pub(crate) async fn survey(&mut self) -> Survey {
        let start = Instant::now();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut survey = Survey { time_ms: now.as_millis() as i64, ..Survey::default() };
        let (pool, limits) = (&self.pool, self.limits);
        let [first, second, third] = STAGE_ENDS_PERCENT
            .map(|end| Stage { pool, deadline: start + limits.timeout * end / 100 });
        let previous = self.history.cluster.as_ref();
        let patience = limits.timeout * PATIENCE_PERCENT / 100;
        let contact =
            match Box::pin(contact::find(first, patience, &self.bootstrap, previous)).await {
                Ok(contact) => contact,
                Err(errors) => {
                    survey.problems = self.no_contact(errors, third.deadline).await;
                    return survey;
                }
            };
        let Contact { cluster, controller, voters, fallback } = contact;
        if previous.is_some_and(|previous| previous.id != cluster.id) {
            self.history = History::default();
        }
        if !voters.is_empty() {
            self.history.voters = voters;
        }
        survey.cluster_id = Some(cluster.id.clone());
        let is_controller = fallback.is_some();
        let mut run = Run { cluster: &cluster, controller, limits, survey, gaps: Gaps::default() };
        // On the heap, because the states of all requests would make each caller's future large.
        let (partitions, mut groups) = match fallback {
            None => Box::pin(run.query(second)).await,
            Some(view) => (Box::pin(run.query_controller(second, view)).await, Vec::new()),
        };
        let Run { survey, .. } = &mut run;
        survey.records_per_second = self.history.rates.measure_topics(&mut survey.topics, start);
        self.history.rates.measure_groups(&mut groups, start);
        self.history.stalls.update(&mut groups, start, limits.max_lag);
        Box::pin(run.examine(third, partitions, groups, &mut self.history)).await;
        let Run { mut survey, gaps, .. } = run;
        let command_config = self.command_config.as_deref();
        let commands = Commands { contact: &cluster.contact, is_controller, command_config };
        (survey.problems, survey.notes) = findings::of(&survey, &gaps, limits, &commands);
        survey.healthy = survey.problems.is_empty();
        survey.unchecked = gaps.unchecked(&survey.brokers);
        if is_controller {
            (survey.is_of_controllers, survey.hanging_transactions) = (true, None);
            survey.unchecked.extend(gaps::without_brokers());
        }
        if let Some(quorum) = &survey.quorum {
            self.history.voters.clone_from(&quorum.voters);
        }
        self.history.cluster = Some(cluster);
        survey
    }

    async fn no_contact(&self, errors: Vec<NoResult>, deadline: Instant) -> Vec<Finding> {
        use ConnectionError::{Closed, Tls};
        let addresses = self.bootstrap.addresses();
        let failures: Vec<(&HostPort, NoResult)> = addresses.iter().zip(errors).collect();
        let closed =
            failures.iter().find(|it| matches!(it.1, NoResult::Connection(Closed | Tls(_))));
        let mut details = None;
        if let Some((address, _)) = closed {
            // A client finds out which security the listener requires.
            let options = Options { retries: 0, ..self.options.clone() };
            let client = Client::new(Bootstrap::Brokers(vec![(*address).clone()]), options);
            if let Ok(Err(error)) = timeout_at(deadline, Box::pin(client.cluster())).await {
                details = Some(error.to_string());
            }
        }
        let command_config = self.command_config.as_deref();
        let is_controller = matches!(self.bootstrap, Bootstrap::Controllers(_));
        let commands = Commands { contact: &addresses[0], is_controller, command_config };
        findings::no_contact(&failures, details, &commands)
    }
}

/// A survey in progress.
struct Run<'a> {
    cluster: &'a Cluster,
    /// The node that receives the requests for the active controller.
    controller: HostPort,
    limits: Limits,
    survey: Survey,
    gaps: Gaps,
}

impl Run<'_> {
    /// The second stage. The partitions are `None` if the metadata is unknown.
    async fn query(&mut self, stage: Stage<'_>) -> (Option<partitions::Reading>, Vec<Candidate>) {
        let (cluster, survey, gaps) = (self.cluster, &mut self.survey, &mut self.gaps);
        let unfenced = cluster.brokers.iter().filter(|(_, broker)| !broker.is_fenced);
        let unfenced: Vec<i32> = unfenced.map(|(id, _)| *id).collect();
        let (brokers, quorum, reassignments, partitions, groups) = tokio::join!(
            brokers::query(stage, cluster),
            quorum::query_with_brokers(stage, &self.controller, &unfenced),
            partitions::reassignments(stage, &self.controller),
            partitions::query(stage, cluster),
            groups::query(stage, cluster),
        );
        survey.quorum = gaps.accept(Subject::Quorum, None, quorum);
        survey.reassignments = gaps.accept(Subject::Reassignments, None, reassignments);
        survey.uncreatable_topics =
            brokers.iter().flat_map(brokers::Reading::uncreatable_topics).collect();
        let mut brokers: Vec<Broker> =
            brokers.into_iter().map(|it| it.into_broker(survey, gaps)).collect();
        survey
            .damaged_replicas
            .sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        brokers::mark_misadvertised(&mut brokers, &cluster.contact);
        if let Some(quorum) = &mut survey.quorum {
            // A broker that does not respond is a problem of its own.
            let is_online =
                |id| brokers.iter().any(|it| it.id == id && it.state == BrokerState::Online);
            quorum.stalled_brokers.retain(|broker| is_online(broker.id));
        }
        let partitions = gaps.accept(Subject::Partitions, None, partitions);
        let unknown = partitions::Reading::default();
        let known = partitions.as_ref().unwrap_or(&unknown);
        survey.topics = known.topics(&brokers, gaps);
        survey.brokers = brokers::with_replicas(brokers, &survey.topics);
        let groups = groups::with_lag(groups, known, gaps);
        (partitions, groups)
    }

    /// The second stage if no broker responds.
    async fn query_controller(
        &mut self,
        stage: Stage<'_>,
        view: Result<ControllerView, NoResult>,
    ) -> Option<partitions::Reading> {
        let Self { controller, survey, gaps, .. } = self;
        let (quorum, reassignments) = tokio::join!(
            quorum::query(stage, controller),
            partitions::reassignments(stage, controller)
        );
        survey.quorum = gaps.accept(Subject::Quorum, None, quorum);
        survey.reassignments = gaps.accept(Subject::Reassignments, None, reassignments);
        let view = gaps.accept(Subject::Partitions, None, view)?;
        let brokers = view.brokers(survey.has_controller());
        let partitions = partitions::Reading::of_controller(&view.metadata.topics);
        survey.topics = partitions.topics(&brokers, gaps);
        survey.brokers = brokers::with_replicas(brokers, &survey.topics);
        Some(partitions)
    }

    /// The third stage.
    async fn examine(
        &mut self,
        stage: Stage<'_>,
        partitions: Option<partitions::Reading>,
        mut groups: Vec<Candidate>,
        history: &mut History,
    ) {
        let (cluster, survey, gaps) = (self.cluster, &mut self.survey, &mut self.gaps);
        let has_metadata = partitions.is_some();
        let partitions = partitions.unwrap_or_default();
        let online = survey.brokers.iter().find(|broker| broker.state == BrokerState::Online);
        let online = online.and_then(|it| Some((it.id, &cluster.brokers.get(&it.id)?.address)));
        let has_controller = survey.has_controller();
        let min_isr_request = availability::min_isr_request(survey);
        let quorum = survey.quorum.as_mut();
        let voters_wait = self.limits.timeout * VOTERS_WAIT_PERCENT / 100;
        let probes = async {
            let Some(Quorum { voters, .. }) = quorum else { return Vec::new() };
            if has_controller {
                let (stage, rejections) = (stage.within(voters_wait), &mut history.rejections);
                return controllers::probe(stage, voters, &cluster.id, rejections).await;
            }
            let known = if voters.is_empty() { history.voters.clone() } else { voters.clone() };
            *voters =
                quorum::find_voters(stage.within(voters_wait / 2), known, online, &cluster.id)
                    .await;
            let found =
                controllers::probe(stage, voters, &cluster.id, &mut Rejections::default()).await;
            // The listener of a controller may reject this client, and that also takes a process.
            for voter in voters {
                if matches!(&voter.probe, Some(Err(why)) if controllers::is_absent(why)) {
                    voter.state = VoterState::Unreachable;
                }
            }
            found
        };
        let is_administrator = !gaps.is_denied(Subject::Disks);
        let now_ms = survey.time_ms;
        let limit_ms = now_ms.saturating_sub(self.limits.max_lag.as_millis() as i64).max(0);
        let offsets = outside::suspects(&groups, &partitions);
        let (descriptions, bounds, waiting, min_isrs, failures, hanging, throttles) = tokio::join!(
            probes,
            outside::query(stage, cluster, &partitions, &offsets),
            elections::query(stage, &self.controller, &partitions, has_controller),
            availability::min_isrs(stage, &cluster.contact, &min_isr_request),
            progress::mark(stage, cluster, &partitions, &mut groups, limit_ms),
            transactions::find_hanging(stage, cluster, &partitions, is_administrator, now_ms),
            balance::throttles(stage, cluster, &survey.brokers),
        );
        for description in descriptions {
            description.add_to(survey);
        }
        let (min_isrs, missing) = min_isrs;
        if let Some(why) = missing {
            gaps.add(Subject::Partitions, None, why);
        }
        survey.throttles = throttles;
        bounds.mark(&mut groups);
        for (broker, why) in failures {
            gaps.add(Subject::Groups, Some(broker), why);
        }
        match hanging {
            Ok(hanging) => survey.hanging_transactions = has_metadata.then_some(hanging),
            Err((broker, why)) => gaps.add(Subject::Transactions, Some(broker), why),
        }
        survey.waiting_partitions = waiting.filter(|_| has_metadata);
        survey.partitions = has_metadata.then(|| availability::assess(survey, &min_isrs));
        survey.groups = groups.into_iter().map(|candidate| candidate.group).collect();
    }
}
