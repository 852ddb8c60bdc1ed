//! Queries controllers for their troubles. A broker forwards requests only to the leader.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use kraftig_client::ConnectionError::{Connect, NoAddress, Resolve};
use kraftig_client::HostPort;
use kraftig_wire::messages::describe_cluster_request::DescribeClusterRequest;
use kraftig_wire::messages::describe_cluster_response::DescribeClusterResponse;
use tokio::time::Instant;

use super::Voter;
use super::description::Description;
use super::nodes::{NoResult, Stage};
use super::quorum::describe_log;
use crate::operate::quorum::Trouble;

const CONTROLLER_ENDPOINTS: i8 = 2;
/// Delay before the next request to a controller that has rejected this client, which it may log.
const REJECTION_BACKOFF: Duration = Duration::from_mins(1);

/// The controllers that have rejected this client, by address, with the time and the error.
#[derive(Default)]
pub(super) struct Rejections(BTreeMap<Option<String>, (Instant, NoResult)>);

/// What a voter reports about itself.
#[derive(Default)]
pub(crate) struct SelfReport {
    pub(crate) trouble: Option<Trouble>,
    pub(crate) disk_full: bool,
}

/// Queries each voter, and adds the result to it. Returns their descriptions.
pub(super) async fn probe(
    stage: Stage<'_>,
    voters: &mut [Voter],
    cluster_id: &str,
    Rejections(rejections): &mut Rejections,
) -> Vec<Description> {
    rejections.retain(|_, (time, _)| time.elapsed() < REJECTION_BACKOFF);
    let probe = async |voter: &Voter| {
        if let Some((_, why)) = rejections.get(&voter.address) {
            return Err(why.clone());
        }
        let report = query(stage, voter, cluster_id).await?;
        Ok((report, Description::query(stage, &address_of(voter)?).await))
    };
    let results = join_all(voters.iter().map(probe)).await;
    let mut all = Vec::new();
    for (voter, result) in voters.iter_mut().zip(results) {
        if let Err(why) = &result
            && !is_absent(why)
        {
            rejections.entry(voter.address.clone()).or_insert((Instant::now(), why.clone()));
        }
        voter.probe = Some(result.map(|(report, description)| {
            voter.trouble = report.trouble.or(voter.trouble.take());
            voter.disk_full = report.disk_full;
            all.extend(description);
        }));
    }
    all
}

fn address_of(voter: &Voter) -> Result<HostPort, NoResult> {
    voter.host_port().ok_or(NoResult::Connection(NoAddress))
}

async fn describe(stage: Stage<'_>, at: &HostPort) -> Result<DescribeClusterResponse, NoResult> {
    let request =
        DescribeClusterRequest { endpoint_type: CONTROLLER_ENDPOINTS, ..Default::default() };
    let response = stage.send(at, &request).await?;
    // At a low `metadata.version`, kraftig's response has an error and the id.
    if response.cluster_id.is_empty() {
        NoResult::check(response.error_code)?;
    }
    Ok(response)
}

/// Returns the cluster id and the voters of a controller. One of Kafka lists only the registered
/// controllers.
pub(super) async fn list(
    stage: Stage<'_>,
    at: &HostPort,
) -> Result<(String, Vec<Voter>), NoResult> {
    let (cluster, (log, _)) = (describe(stage, at).await?, describe_log(stage, at).await?);
    let voter = |id, host: &str, port| {
        let address = Some(HostPort { host: host.to_owned(), port }.to_string());
        Voter { id: Some(id), address, ..Voter::default() }
    };
    let mut voters: Vec<Voter> = if log.standing.voters.is_empty() {
        cluster.brokers.iter().map(|it| voter(it.broker_id, &it.host, it.port as u16)).collect()
    } else {
        log.standing.voters.iter().map(|it| voter(it.voter_id, &it.host, it.port)).collect()
    };
    voters.sort_by_key(|voter| voter.id);
    Ok((cluster.cluster_id.to_string(), voters))
}

/// Whether no process responds at an address.
pub(super) fn is_absent(why: &NoResult) -> bool {
    matches!(why, NoResult::Timeout | NoResult::Connection(Connect { .. } | Resolve(_) | NoAddress))
}

/// Returns what a voter reports about itself.
pub(crate) async fn query(
    stage: Stage<'_>,
    voter: &Voter,
    cluster_id: &str,
) -> Result<SelfReport, NoResult> {
    let at = address_of(voter)?;
    // From here, the address may lead to another cluster, or to another node.
    NoResult::check_cluster(&describe(stage, &at).await?.cluster_id, cluster_id)?;
    let standing = match describe_log(stage, &at).await {
        Ok((log, _)) => log.standing,
        // It has responded to the first request.
        Err(why) if is_absent(&why) => return Ok(SelfReport::default()),
        Err(why) => return Err(why),
    };
    if voter.id.is_some_and(|id| id != standing.node_id) {
        return Ok(SelfReport::default());
    }
    Ok(SelfReport { trouble: Trouble::of(&standing), disk_full: standing.disk_full })
}
