//! Selects the node whose metadata a survey uses.

use std::cmp::Reverse;
use std::time::Duration;

use clap::Args;
use futures_util::future::join_all;
use kraftig_client::{Bootstrap, HostPort};
use kraftig_tools_common::client::address;
use kraftig_wire::messages::describe_metadata_request::DescribeMetadataRequest;
use kraftig_wire::messages::describe_metadata_response::{
    DescribeMetadataResponse, RegisteredBroker,
};

use super::brokers::{self, Cluster};
use super::nodes::{NoResult, Stage, first_success};
use super::{Broker, BrokerState, Voter, controllers, quorum};

/// The flags that name the first nodes.
#[derive(Args)]
pub(crate) struct Addresses {
    /// Brokers to contact: HOST:PORT,...
    #[arg(short = 'b', long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, default_value = "localhost:9092")]
    bootstrap_server: Vec<HostPort>,
    /// Controllers to contact instead. They also show brokers and partitions if no broker responds
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = address, conflicts_with = "bootstrap_server")]
    bootstrap_controller: Vec<HostPort>,
}

impl Addresses {
    pub(crate) fn bootstrap(&self) -> Bootstrap {
        if self.bootstrap_controller.is_empty() {
            Bootstrap::Brokers(self.bootstrap_server.clone())
        } else {
            Bootstrap::Controllers(self.bootstrap_controller.clone())
        }
    }
}

/// The nodes through which a cluster is surveyed.
pub(super) struct Contact {
    /// If only controllers respond, its contact is one of them, and it lists no brokers.
    pub(super) cluster: Cluster,
    /// The node that receives the requests for the active controller.
    pub(super) controller: HostPort,
    /// The voters, if a controller has listed them.
    pub(super) voters: Vec<Voter>,
    /// The metadata of that controller, if only controllers respond.
    pub(super) fallback: Option<Result<ControllerView, NoResult>>,
}

/// What a controller has in place of the responses of brokers.
pub(super) struct ControllerView {
    pub(super) metadata: DescribeMetadataResponse,
    /// For each broker, its first address and why it has no result.
    failures: Vec<Option<(HostPort, NoResult)>>,
}

/// Finds the nodes. `patience` is the time to wait for one while others have responded. The error
/// is that of each bootstrap address.
pub(super) async fn find(
    stage: Stage<'_>,
    patience: Duration,
    bootstrap: &Bootstrap,
    previous: Option<&Cluster>,
) -> Result<Contact, Vec<NoResult>> {
    match bootstrap {
        Bootstrap::Brokers(addresses) => {
            let first = brokers::discover(stage, addresses, previous).await?;
            let cluster = newest(stage, patience, first).await;
            let controller = cluster.contact.clone();
            Ok(Contact { cluster, controller, voters: Vec::new(), fallback: None })
        }
        Bootstrap::Controllers(addresses) => through_controllers(stage, patience, addresses).await,
    }
}

async fn metadata(
    stage: Stage<'_>,
    node: &HostPort,
    cluster_id: &str,
    only_offset: bool,
) -> Result<DescribeMetadataResponse, NoResult> {
    let response = stage.send(node, &DescribeMetadataRequest { only_offset }).await?;
    NoResult::check(response.error_code)?;
    NoResult::check_cluster(&response.cluster_id, cluster_id)?;
    Ok(response)
}

/// Returns the cluster according to the broker with the newest metadata. A broker that is cut off
/// or lacks disk space still responds, with what it had before.
async fn newest(stage: Stage<'_>, patience: Duration, first: Cluster) -> Cluster {
    let id = &first.id;
    let offset = async |stage, at| Some((metadata(stage, at, id, true).await.ok()?.end_offset, at));
    let others = first.brokers.values().map(|it| &it.address).filter(|at| **at != first.contact);
    let queries: Vec<_> = others.map(|at| offset(stage.within(patience), at)).collect();
    let offsets = join_all(queries).await.into_iter().flatten();
    // The first broker is queried last, so that it does not seem to be behind.
    if let Some((highest, address)) = offsets.min_by_key(|(offset, _)| Reverse(*offset))
        && offset(stage, &first.contact).await.is_some_and(|(own, _)| own < highest)
        && let Ok(cluster) = brokers::describe(stage, address, Some(id)).await
    {
        return cluster;
    }
    first
}

async fn through_controllers(
    stage: Stage<'_>,
    patience: Duration,
    bootstrap: &[HostPort],
) -> Result<Contact, Vec<NoResult>> {
    let list = async |at| controllers::list(stage, at).await.map(|listed| (at, listed));
    let (first, (id, voters)) = first_success(bootstrap.iter().map(list).collect()).await?;
    let addresses: Vec<HostPort> = voters.iter().filter_map(Voter::host_port).collect();
    let brief = stage.within(patience);
    let leads = async |at| {
        NoResult::check_cluster(&controllers::list(brief, at).await?.0, &id)?;
        quorum::describe(brief, at).await.map(|_| at)
    };
    let others = addresses.iter().filter(|at| !bootstrap.contains(at));
    let leader = first_success(bootstrap.iter().chain(others).map(leads).collect()).await;
    let controller = leader.unwrap_or(first).clone();
    let cluster = Cluster::without_brokers(id.clone(), controller.clone());
    let mut contact = Contact { cluster, controller, voters, fallback: None };
    let metadata = match metadata(stage, &contact.controller, &id, false).await {
        Ok(metadata) => metadata,
        Err(why) => return Ok(Contact { fallback: Some(Err(why)), ..contact }),
    };
    let brief = stage.within(patience);
    match first_success(metadata.brokers.iter().map(|it| reach(brief, it, &id)).collect()).await {
        Ok(cluster) => contact.cluster = newest(stage, patience, cluster).await,
        Err(failures) => contact.fallback = Some(Ok(ControllerView { metadata, failures })),
    }
    Ok(contact)
}

/// Tries the listeners of a broker. The error is that of the first one.
async fn reach(
    stage: Stage<'_>,
    broker: &RegisteredBroker,
    cluster_id: &str,
) -> Result<Cluster, Option<(HostPort, NoResult)>> {
    let mut failure = None;
    for endpoint in &broker.endpoints {
        let address = HostPort { host: endpoint.host.to_string(), port: endpoint.port };
        match brokers::describe(stage, &address, Some(cluster_id)).await {
            Ok(cluster) => return Ok(cluster),
            Err(why) => failure = failure.or(Some((address, why))),
        }
    }
    Err(failure)
}

impl ControllerView {
    /// Returns the brokers. This client may just be unable to reach them, so one that an active
    /// controller has not fenced is online.
    pub(super) fn brokers(&self, has_controller: bool) -> Vec<Broker> {
        let broker = |(it, failure): (&RegisteredBroker, &Option<(HostPort, NoResult)>)| {
            let (address, why) = failure.clone().unzip();
            let counts = |why: &NoResult| {
                it.is_fenced || why.is_expired_certificate() || !has_controller && why.is_refused()
            };
            let mut broker = Broker::new(it.broker_id, it.is_fenced, why.filter(counts));
            if broker.state == BrokerState::Fenced {
                // It has no listener for this client. Most fenced brokers do not run.
                (broker.state, broker.error) = (BrokerState::Down, Some("is fenced".to_owned()));
            }
            broker.address = address.map(|address| address.to_string());
            Broker { rack: it.rack.as_ref().map(ToString::to_string), ..broker }
        };
        self.metadata.brokers.iter().zip(&self.failures).map(broker).collect()
    }
}
