//! Sends requests to single nodes, once and with a timeout.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use kraftig_client::{HostPort, Options};
use kraftig_tools_common::client::client_config;
use kraftig_tools_common::output::Failure;
use kraftig_wire::Str;
use kraftig_wire::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use kraftig_wire::messages::metadata_request::MetadataRequest;
use kraftig_wire::messages::metadata_response::MetadataResponse;
use tokio::time::Instant;

use crate::operate::survey::{Cluster, NoResult, Pool, Stage, discover};

/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Nodes {
    bootstrap: Vec<HostPort>,
    pool: Pool,
}

impl Nodes {
    pub(super) fn new(bootstrap: Vec<HostPort>, file: Option<&Path>) -> Result<Self, Failure> {
        let options = Options::from_properties(&client_config(file, &[])?)?;
        Ok(Self { bootstrap, pool: Pool::new(&options, TIMEOUT) })
    }

    /// Returns the stage for a request that starts now.
    pub(super) fn stage(&self) -> Stage<'_> {
        Stage { pool: &self.pool, deadline: Instant::now() + TIMEOUT }
    }

    /// Returns the registered brokers, or why each bootstrap address has no result.
    pub(super) async fn cluster(&self) -> Result<Cluster, String> {
        discover(self.stage(), &self.bootstrap, None).await.map_err(|errors| {
            let failures = self.bootstrap.iter().zip(errors);
            let failures: Vec<_> = failures.map(|(at, why)| format!("{at} {why}")).collect();
            failures.join("; ")
        })
    }

    /// Returns the metadata of a broker. It silently omits the topics that the user may not
    /// describe.
    pub(super) async fn metadata(&self, broker: &HostPort) -> Result<MetadataResponse, NoResult> {
        let request = MetadataRequest {
            topics: None,
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        let response = self.stage().send(broker, &request).await?;
        NoResult::check(response.error_code)?;
        Ok(response)
    }

    /// Returns the topics with a replica on a broker, regardless of the ACLs of topics. The request
    /// requires Describe on the cluster.
    pub(super) async fn stored_topics(&self, broker: &HostPort) -> Result<BTreeSet<Str>, NoResult> {
        let response = self.stage().send(broker, &DescribeLogDirsRequest { topics: None }).await?;
        NoResult::check(response.error_code)?;
        let topics = response.results.into_iter().flat_map(|directory| directory.topics);
        Ok(topics.filter(|it| !it.partitions.is_empty()).map(|it| it.name).collect())
    }
}
