//! Kafka's scripts. Each module is the command of that name, except `names`, which maps the names
//! of the scripts to commands. The tools that handle each record, such as `dump-log`, have their
//! modules in `kraftig-record-tools`.
//!
//! To add a tool: create its module, add it below and to the table, and give it a group in
//! `cli/help.rs`. The module has a struct with the flags (`clap::Args`) and a method `run`;
//! `topics` is an example. Nothing else is needed for `kraftig TOOL`, `kafka-TOOL.sh`,
//! `kraftig install-tools` and the message for a wrong call, which shows an example from the tool's
//! help.

mod acls;
mod broker_api_versions;
mod client_metrics;
mod cluster;
mod configs;
mod consumer_groups;
mod delegation_tokens;
mod delete_records;
pub(crate) mod features;
mod get_offsets;
mod groups;
pub(crate) mod install_tools;
mod leader_election;
mod log_dirs;
pub(crate) mod metadata_quorum;
pub(crate) mod metadata_shell;
pub(crate) mod names;
pub(crate) mod reassign_partitions;
pub(crate) mod server;
mod share_groups;
pub(crate) mod storage;
mod streams_groups;
mod topics;
mod transactions;

use std::process::ExitCode;

use clap::{Command, Subcommand};
use kraftig_record_tools::{
    console_consumer, console_producer, console_share_consumer, consumer_perf_test,
    producer_perf_test, replica_verification, share_consumer_perf_test, verifiable_consumer,
    verifiable_producer, verifiable_share_consumer,
};
use kraftig_tools_common::output::{Failure, Output};

macro_rules! table {
    ($($module:ident::$tool:ident,)*) => {
        /// A tool and its flags.
        #[derive(Subcommand)]
        pub(crate) enum Tool {
            $($tool($module::$tool),)*
        }

        impl Tool {
            pub(crate) fn run(self, out: &mut Output) -> Result<ExitCode, Failure> {
                match self {
                    $(Self::$tool(tool) => tool.run(out),)*
                }
            }
        }
    };
}

table! {
    acls::Acls,
    broker_api_versions::BrokerApiVersions,
    client_metrics::ClientMetrics,
    cluster::Cluster,
    configs::Configs,
    console_consumer::ConsoleConsumer,
    console_producer::ConsoleProducer,
    console_share_consumer::ConsoleShareConsumer,
    consumer_groups::ConsumerGroups,
    consumer_perf_test::ConsumerPerfTest,
    delegation_tokens::DelegationTokens,
    delete_records::DeleteRecords,
    get_offsets::GetOffsets,
    groups::Groups,
    leader_election::LeaderElection,
    log_dirs::LogDirs,
    metadata_shell::MetadataShell,
    producer_perf_test::ProducerPerfTest,
    reassign_partitions::ReassignPartitions,
    replica_verification::ReplicaVerification,
    share_consumer_perf_test::ShareConsumerPerfTest,
    share_groups::ShareGroups,
    streams_groups::StreamsGroups,
    topics::Topics,
    transactions::Transactions,
    verifiable_consumer::VerifiableConsumer,
    verifiable_producer::VerifiableProducer,
    verifiable_share_consumer::VerifiableShareConsumer,
}

/// Returns the definition of each tool.
pub(crate) fn all() -> Vec<Command> {
    let mut program =
        Tool::augment_subcommands(Command::new("kraftig").disable_help_subcommand(true));
    // Flags and help texts are added when a command is built.
    program.build();
    program.get_subcommands().cloned().collect()
}

/// Returns the definition of a tool.
pub(crate) fn named(name: &str) -> Option<Command> {
    // Avoids building the definitions for other commands.
    let tools = if Tool::has_subcommand(name) { all() } else { Vec::new() };
    tools.into_iter().find(|tool| tool.get_name() == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_tool_has_examples_that_it_accepts() {
        for tool in all() {
            let help = tool.get_after_help().map_or_default(ToString::to_string);
            let examples: Vec<_> = help.lines().filter(|it| it.contains("kraftig ")).collect();
            assert!(!examples.is_empty(), "{}", tool.get_name());
            for example in examples {
                let words = example.split_whitespace().skip(1).map(|word| word.replace('\'', ""));
                let parsed = tool.clone().try_get_matches_from(words);
                assert!(parsed.is_ok(), "{example}: {}", parsed.unwrap_err());
            }
        }
    }
}
