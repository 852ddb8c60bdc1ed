//! `kraftig reassign-partitions`: the flags and the output of `kafka-reassign-partitions.sh`.

pub(crate) mod cluster;
mod directories;
mod execute;
mod generate;
mod plan;
mod throttle;
mod verify;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{ArgGroup, Args};
use kraftig_tools_common::client::{Bootstrap, block_on, client};
use kraftig_tools_common::output::{Failure, Output};
use serde_json::{Value, json};

use self::cluster::Cluster;
use self::plan::Plan;
use crate::common::partition_file::names;

const EXAMPLES: &str = "\
Examples:
  kraftig reassign-partitions --bootstrap-server localhost:9092 --generate --topics-to-move-json-file topics.json --broker-list 1,2,3
  kraftig reassign-partitions --bootstrap-server localhost:9092 --execute --reassignment-json-file plan.json --throttle 50000000
  kraftig reassign-partitions --bootstrap-server localhost:9092 --verify --reassignment-json-file plan.json
  kraftig reassign-partitions --bootstrap-server localhost:9092 --cancel --reassignment-json-file plan.json
  kraftig reassign-partitions --bootstrap-server localhost:9092 --list

topics.json:
  {\"version\": 1, \"topics\": [{\"topic\": \"orders\"}]}
plan.json, which --generate proposes:
  {\"version\": 1, \"partitions\": [{\"topic\": \"orders\", \"partition\": 0, \"replicas\": [1, 2]}]}";

/// Move partitions to other brokers or log directories (kafka-reassign-partitions.sh)
///
/// The output is that of Kafka's tool, errors included. After --execute with a throttle, run
/// --verify until the reassignment is completed: it removes the throttle.
#[derive(Args)]
#[group(skip)]
#[command(after_help = EXAMPLES)]
#[command(group(ArgGroup::new("action").required(true).args(["generate", "execute", "verify", "cancel", "list"])))]
pub(crate) struct ReassignPartitions {
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// A client's properties file, for example with security.protocol or default.api.timeout.ms
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
    /// Propose new replicas for topics, without any change
    #[arg(
        long,
        requires = "topics_to_move_json_file",
        requires = "broker_list",
        conflicts_with = "bootstrap_controller"
    )]
    generate: bool,
    /// Start the reassignment in a file
    #[arg(long, requires = "reassignment_json_file", conflicts_with = "bootstrap_controller")]
    execute: bool,
    /// Print the progress of the reassignment in a file. Removes all throttles when no reassignment
    /// is active
    #[arg(long, requires = "reassignment_json_file", conflicts_with = "bootstrap_controller")]
    verify: bool,
    /// Cancel the reassignments of the partitions in a file
    #[arg(long, requires = "reassignment_json_file")]
    cancel: bool,
    /// Print all active reassignments
    #[arg(long)]
    list: bool,
    /// A JSON file with the replicas of partitions
    #[arg(long, value_name = "FILE", conflicts_with_all = ["generate", "list"])]
    reassignment_json_file: Option<PathBuf>,
    /// A JSON file with topics
    #[arg(long, value_name = "FILE", conflicts_with_all = ["execute", "verify", "cancel", "list"])]
    topics_to_move_json_file: Option<PathBuf>,
    /// The brokers for the topics: 1,2,3
    #[arg(long, value_name = "ID", value_delimiter = ',', conflicts_with_all = ["execute", "verify", "cancel", "list"])]
    broker_list: Vec<i32>,
    /// Ignore the racks of the brokers
    #[arg(long, conflicts_with_all = ["execute", "verify", "cancel", "list"])]
    disable_rack_aware: bool,
    /// Maximum rate of replication between brokers, in bytes per second
    #[arg(long, value_name = "RATE", conflicts_with_all = ["generate", "verify", "cancel", "list"])]
    throttle: Option<i64>,
    /// Maximum rate of copying between the log directories of a broker, in bytes per second
    #[arg(long, value_name = "RATE", conflicts_with_all = ["generate", "verify", "cancel", "list"])]
    replica_alter_log_dirs_throttle: Option<i64>,
    /// Maximum time until the moves between log directories have started [default: 10000]
    #[arg(long, value_name = "MS", conflicts_with_all = ["generate", "verify", "list"])]
    timeout: Option<i64>,
    /// Start the reassignment although others are active. To change a throttle, repeat the active
    /// reassignment with this flag
    #[arg(long, conflicts_with_all = ["generate", "verify", "cancel", "list"])]
    additional: bool,
    /// Refuse to change the number of replicas
    #[arg(long, conflicts_with_all = ["generate", "verify", "cancel", "list"])]
    disallow_replication_factor_change: bool,
    /// Do not remove throttles
    #[arg(long, conflicts_with_all = ["generate", "execute", "list"])]
    preserve_throttles: bool,
    /// Print JSON, with --list or --generate
    #[arg(long, conflicts_with_all = ["execute", "verify", "cancel"])]
    json: bool,
}

impl ReassignPartitions {
    pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
        match block_on(self.perform(out)) {
            // Kafka's tool reports errors on standard output.
            Err(Failure(why)) if !self.json => {
                out.line(format!("Error: {why}"));
                Ok(ExitCode::FAILURE)
            }
            result => result,
        }
    }

    fn timeout(&self) -> Duration {
        Duration::from_millis(u64::try_from(self.timeout.unwrap_or(10_000)).unwrap_or_default())
    }

    async fn perform(&self, out: &mut Output) -> Result<ExitCode, Failure> {
        let nodes = self.bootstrap.nodes();
        let knows_brokers = matches!(nodes, kraftig_client::Bootstrap::Brokers(_));
        let cluster =
            Cluster { client: client(nodes, self.command_config.as_deref())?, knows_brokers };
        if let Some(file) = &self.topics_to_move_json_file {
            generate::generate(self, &cluster, file, out).await?;
            return Ok(ExitCode::SUCCESS);
        }
        let Some(file) = &self.reassignment_json_file else {
            return list(&cluster, self.json, out).await;
        };
        let plan = Plan::read(file, out)?;
        if self.execute {
            execute::execute(self, &cluster, &plan, out).await
        } else if self.verify {
            verify::verify(&cluster, &plan, self.preserve_throttles, out).await
        } else {
            cancel(self, &cluster, &plan, out).await
        }
    }
}

async fn list(cluster: &Cluster, is_json: bool, out: &mut Output) -> Result<ExitCode, Failure> {
    let active = cluster.reassignments().await?;
    if is_json {
        let object = |((topic, partition), it): (&(_, i32), &cluster::Reassignment)| {
            let topic: &kraftig_wire::Str = topic;
            json!({
                "topic": &**topic,
                "partition": partition,
                "replicas": it.replicas,
                "adding": it.adding_replicas,
                "removing": it.removing_replicas,
            })
        };
        out.line(active.iter().map(object).collect::<Value>());
        return Ok(ExitCode::SUCCESS);
    }
    if active.is_empty() {
        out.line("No partition reassignments found.");
        return Ok(ExitCode::SUCCESS);
    }
    out.line("Current partition reassignments:");
    for ((topic, partition), it) in &active {
        let change = |what: &str, brokers: &[i32]| match brokers {
            [] => String::new(),
            brokers => format!(" {what}: {}.", join(brokers)),
        };
        out.line(format!(
            "{topic}-{partition}: replicas: {}.{}{}",
            join(&it.replicas),
            change("adding", &it.adding_replicas),
            change("removing", &it.removing_replicas)
        ));
    }
    Ok(ExitCode::SUCCESS)
}

async fn cancel(
    flags: &ReassignPartitions,
    cluster: &Cluster,
    plan: &Plan,
    out: &mut Output,
) -> Result<ExitCode, Failure> {
    let mut active = cluster.reassignments().await?;
    active.retain(|partition, _| plan.partitions.iter().any(|(planned, _)| planned == partition));
    if active.is_empty() {
        out.line("None of the specified partition reassignments are active.");
    } else {
        let without_target = active.keys().map(|partition| (partition, None));
        let failed = cluster.reassign(without_target, true).await?;
        if !failed.is_empty() {
            let plural = if failed.len() == 1 { "" } else { "s" };
            let what = format!("Error cancelling partition reassignment{plural} for:");
            return Ok(refused(&what, &failed, out));
        }
        let plural = if active.len() == 1 { "" } else { "s" };
        let cancelled = names(active.keys()).join(",");
        out.line(format!("Successfully cancelled partition reassignment{plural} for: {cancelled}"));
    }
    if cluster.knows_brokers {
        directories::cancel(cluster, plan, flags.timeout(), out).await?;
    } else if !plan.directories.is_empty() {
        out.warn("Moves between log directories continue. Cancel them with --bootstrap-server.");
    }
    if !flags.preserve_throttles {
        throttle::clear(cluster, plan, out).await?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Prints the errors of partitions.
fn refused(what: &str, failed: &cluster::Failures, out: &mut Output) -> ExitCode {
    out.line(what);
    for ((topic, partition), error) in failed {
        out.line(format!("{topic}-{partition}: {error}"));
    }
    ExitCode::FAILURE
}

fn join(ids: &[i32]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}
