//! `kraftig migration wait`.
//!
//! After a broker is killed, the others list it as in sync until its session ends, and its new
//! process may already have opened its port. But a broker responds to Metadata only when it has
//! replayed its new registration, which follows its removal from the ISRs. So each broker is asked
//! for its own view.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, value_parser};
use kraftig_client::HostPort;
use kraftig_tools_common::client::address;
use kraftig_tools_common::output::{Failure, Output, fail};
use kraftig_wire::Str;
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::metadata_response::{MetadataResponse, MetadataResponsePartition};
use tokio::runtime::Builder;
use tokio::time::{Instant, sleep, timeout};

use crate::common::words::list;
use crate::operate::nodes::Nodes;
use crate::operate::survey::{Cluster, NoResult, Voter, VoterState, query_quorum};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum time between two lines about what is missing.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Args)]
pub(crate) struct Wait {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, required = true)]
    bootstrap_server: Vec<HostPort>,
    /// A client's properties file, for example with security.protocol
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// The node.id of the restarted broker or voter
    #[arg(long, value_name = "ID", value_parser = value_parser!(i32).range(0..))]
    node: i32,
    /// Maximum time to wait
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = value_parser!(u32).range(1..))]
    timeout_seconds: u32,
}

/// Why the next node may not be stopped.
enum Missing {
    Yet(String),
    /// Waiting does not help.
    Permission(String),
}

impl Missing {
    fn response(node: &str, why: &NoResult) -> Self {
        if why.is_denied() {
            Self::Permission(
                "Use --command-config with a user that has Describe on the cluster.".into(),
            )
        } else {
            Self::Yet(format!("{node} {why}"))
        }
    }
}

impl Wait {
    pub(super) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        let (node, seconds) = (self.node, self.timeout_seconds);
        let nodes = Nodes::new(self.bootstrap_server, self.command_config.as_deref())?;
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let mut last = "the first responses have not arrived".to_owned();
        let polling = Box::pin(poll(&nodes, node, &mut last, out));
        let limit = Duration::from_secs(seconds.into());
        let result = runtime.block_on(async { timeout(limit, polling).await });
        // Do not wait for pending DNS lookups.
        runtime.shutdown_background();
        result.unwrap_or_else(|_| {
            fail(format!("Do not stop another node. After {seconds} s, {last}."))
        })?;
        out.line(format!("Node {node} is back, and all replicas are in sync. The next may go."));
        Ok(ExitCode::SUCCESS)
    }
}

/// Returns when the next node may be stopped. Stores in `last` what is missing.
async fn poll(nodes: &Nodes, node: i32, last: &mut String, out: &Output) -> Result<(), Failure> {
    let mut reported = Instant::now();
    loop {
        match is_back(nodes, node).await {
            Ok(()) => return Ok(()),
            Err(Missing::Permission(advice)) => return fail(format!("Not permitted. {advice}")),
            Err(Missing::Yet(what)) => *last = what,
        }
        if reported.elapsed() >= REPORT_INTERVAL {
            out.warn(format!("Waiting: {last}."));
            reported = Instant::now();
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn is_back(nodes: &Nodes, node: i32) -> Result<(), Missing> {
    let cluster = nodes.cluster().await.map_err(Missing::Yet)?;
    if cluster.brokers.get(&node).is_some_and(|broker| broker.is_fenced) {
        return Err(Missing::Yet(format!("broker {node} is fenced")));
    }
    // The voters come first, because they take a second or two.
    let voters = caught_up_voters(nodes, &cluster).await?;
    match voters.iter().find(|voter| voter.id == Some(node)) {
        Some(voter) => listens(nodes, node, voter).await?,
        None if cluster.brokers.contains_key(&node) => {}
        None => return Err(Missing::Yet(format!("node {node} is neither a broker nor a voter"))),
    }
    // Another fenced broker matters only if it has replicas, which are then not in sync.
    for (id, broker) in cluster.brokers.iter().filter(|(_, broker)| !broker.is_fenced) {
        let name = format!("broker {id}");
        let failed = |why| Missing::response(&name, &why);
        let metadata = nodes.metadata(&broker.address).await.map_err(failed)?;
        in_sync(&metadata, *id).map_err(Missing::Yet)?;
        let stored = nodes.stored_topics(&broker.address).await.map_err(failed)?;
        let seen: BTreeSet<Str> = metadata.topics.into_iter().filter_map(|it| it.name).collect();
        if !stored.is_subset(&seen) {
            // They may also have just been created or deleted.
            let hidden = list(stored.difference(&seen));
            return Err(Missing::Yet(format!("this user may not describe the topics {hidden}")));
        }
    }
    Ok(())
}

/// Returns the voters if all of them fetch, and have the leader's whole log.
async fn caught_up_voters(nodes: &Nodes, cluster: &Cluster) -> Result<Vec<Voter>, Missing> {
    let quorum = query_quorum(nodes.stage(), &cluster.contact).await;
    let quorum = quorum.map_err(|why| Missing::response("the controller", &why))?;
    if quorum.leader_id.is_none() {
        return Err(Missing::Yet("the quorum has no leader".to_owned()));
    }
    for voter in &quorum.voters {
        let state = match voter.state {
            VoterState::NotFetching => "does not fetch the metadata log",
            _ if voter.lag != Some(0) => "has not caught up with the metadata log",
            _ => continue,
        };
        return Err(Missing::Yet(format!("controller {} {state}", voter.id.unwrap_or(-1))));
    }
    Ok(quorum.voters)
}

/// A controller of Kafka fetches before it opens its listener, and cannot vote until then. Clients
/// often may not use this listener, so only a refused connection counts.
async fn listens(nodes: &Nodes, id: i32, voter: &Voter) -> Result<(), Missing> {
    let Some(Ok(at)) = voter.address.as_deref().map(address) else { return Ok(()) };
    match nodes.stage().send(&at, &DescribeClusterRequest::default()).await {
        Err(why) if why.is_refused() => Err(Missing::Yet(format!("controller {id} at {at} {why}"))),
        _ => Ok(()),
    }
}

/// Checks the metadata of a broker: it is unfenced, and all replicas are in sync.
fn in_sync(metadata: &MetadataResponse, broker: i32) -> Result<(), String> {
    if metadata.brokers.iter().all(|it| it.node_id != broker) {
        return Err(format!("broker {broker} is fenced"));
    }
    let is_complete = |it: &MetadataResponsePartition| {
        it.leader_id >= 0 && it.replica_nodes.iter().all(|id| it.isr_nodes.contains(id))
    };
    let mut behind = Vec::new();
    for topic in &metadata.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        let partitions = topic.partitions.iter().filter(|it| !is_complete(it));
        behind.extend(partitions.map(|it| format!("{name}-{}", it.partition_index)));
    }
    if behind.is_empty() {
        return Ok(());
    }
    Err(format!("not all replicas of {} are in sync", list(behind)))
}
