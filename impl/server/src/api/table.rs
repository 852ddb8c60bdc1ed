//! The table of all APIs, ordered by key.
//!
//! A row defines the listeners and the handler of an API, and its remark in `docs/apis.md`. `node!`
//! runs the handler on the receiving node. `controller!` runs it on the active controller: brokers
//! forward the request in an Envelope, and the second function creates the response if the first
//! one fails or if no controller is reachable in time. `waiting_for` sets what requests may wait
//! for, for a long time. `overlapping` allows concurrent requests on one connection. `reading`
//! marks requests that have no effect but their response.

use kraftig_host::process::Local;
use kraftig_host::task::block_in_place;
use kraftig_wire::messages as wire;
use tokio::sync::Semaphore;

use super::handler::Listeners::{Both, Brokers, Controllers};
use super::handler::{Api, Handler, controller, node};
use super::{api_versions, configs, delegation_tokens, forward, records, telemetry};
use crate::broker::{
    acls, alter_replica_log_dirs, delete_records, describe_client_quotas, describe_cluster,
    describe_configs, describe_log_dirs, describe_producers, describe_topic_partitions,
    describe_user_scram_credentials, init_producer_id, list_config_resources, list_offsets,
    metadata, offset_for_leader_epoch, sasl, write_txn_markers,
};
use crate::controller::{
    alter_client_quotas, alter_partition, alter_partition_reassignments,
    alter_user_scram_credentials, comparisons, create_partitions, create_topics, delete_topics,
    describe_quorum, elect_leaders, list_partition_reassignments, messages, unregister_broker,
    unregister_controller, update_features, voters,
};
use crate::coordinator::{
    consumer_group_describe, consumer_group_heartbeat, delete_groups, describe_groups,
    find_coordinator, heartbeat, join_group, leave_group, list_groups, offset_commit,
    offset_delete, offset_fetch, sync_group, transactions, txn_offset_commit,
};
use crate::net::WaitsFor;
use crate::quotas;

/// Each request waits for all disks. Only one is processed at a time, because each would block a
/// thread if a disk stalls.
static DESCRIBING_LOG_DIRS: Local<Semaphore> = Local::new(|| Semaphore::new(1));

const DELEGATION_TOKENS: &str =
    "For clients with a user or certificate, if `delegation.token.secret.key` is set";
const TELEMETRY: &str =
    "[Metrics of clients](metrics.md#metrics-of-clients), only with `kraftig.metrics.listener`";
const NO_AUTHORIZER: &str = "SECURITY_DISABLED without an authorizer";
const NO_SASL: &str = "ILLEGAL_SASL_STATE on a listener without SASL";

/// The table.
static APIS: &[Row] = &[
    Api::new::<wire::produce_request::ProduceRequest>(Brokers, Handler::Produce)
    .documented(
        "All codecs and `acks`, idempotent producers, transactions that their \
        coordinator confirms (KIP-890)",
    ),
    Api::new::<wire::fetch_request::FetchRequest>(
        Both,
        Handler::Node(|call| Box::pin(records::fetch(call))),
    )
    .waiting_for(WaitsFor::Others)
    .reading()
    .documented(
        "Long polling, sessions (KIP-227), followers. Controllers return the metadata \
        log",
    ),
    node!(Brokers, wire::list_offsets_request::ListOffsetsRequest, |call, request| {
        call.exempt_follower::<wire::list_offsets_request::ListOffsetsRequest>(request.replica_id);
        list_offsets::handle(&call.broker.replicas, call.version, request)
    })
    .reading()
    .documented("Earliest and latest offset, by timestamp, largest timestamp"),
    node!(Brokers, wire::metadata_request::MetadataRequest, |call, request| {
        metadata::handle(call.broker, call.context, call.version, &request)
    })
    .reading()
    .documented("Creates topics on first use if `auto.create.topics.enable` is set"),
    node!(Brokers, wire::offset_commit_request::OffsetCommitRequest, |call, request| {
        offset_commit::handle(
            &call.services.coordinator,
            &call.context.connection,
            call.version,
            request,
        )
        .await
    })
    // Groups process them in order, and write them together.
    .overlapping()
    .documented(""),
    node!(Brokers, wire::offset_fetch_request::OffsetFetchRequest, |call, request| {
        offset_fetch::handle(&call.services.coordinator, call.version, request).await
    })
    .reading()
    .documented("Several groups in one request"),
    node!(Brokers, wire::find_coordinator_request::FindCoordinatorRequest, |call, request| {
        find_coordinator::handle(call.broker, call.context, call.version, &request).await
    })
    .documented("For groups and transactional ids"),
    node!(Brokers, wire::join_group_request::JoinGroupRequest, |call, request| {
        join_group::handle(&call.services.coordinator, call.context, call.version, request).await
    })
    .waiting_for(WaitsFor::Others)
    .documented("Classic protocol"),
    node!(Brokers, wire::heartbeat_request::HeartbeatRequest, |call, request| {
        heartbeat::handle(&call.services.coordinator, &request).await
    })
    .documented("Classic protocol"),
    node!(Brokers, wire::leave_group_request::LeaveGroupRequest, |call, request| {
        leave_group::handle(&call.services.coordinator, call.version, &request).await
    })
    .documented("Classic protocol"),
    node!(Brokers, wire::sync_group_request::SyncGroupRequest, |call, request| {
        let (coordinator, connection) = (&call.services.coordinator, &call.context.connection);
        sync_group::handle(coordinator, connection, call.version, request).await
    })
    .waiting_for(WaitsFor::Others)
    .documented("Classic protocol"),
    node!(Brokers, wire::describe_groups_request::DescribeGroupsRequest, |call, request| {
        describe_groups::handle(&call.services.coordinator, call.version, &request)
    })
    .reading()
    .documented(""),
    node!(Brokers, wire::list_groups_request::ListGroupsRequest, |call, request| {
        list_groups::handle(&call.services.coordinator, &request)
    })
    .reading()
    .documented(""),
    node!(Both, wire::sasl_handshake_request::SaslHandshakeRequest, |_call, _request| {
        sasl::handshake()
    })
    .documented(NO_SASL),
    node!(Both, wire::api_versions_request::ApiVersionsRequest, |call, request| {
        api_versions::handle(call.services, call.context, call.version, &request)
    })
    .reading()
    .documented(
        "For requests that a broker forwards, only the versions that the active \
        controller supports",
    ),
    controller!(
        Both,
        wire::create_topics_request::CreateTopicsRequest,
        |call, request| {
            let usage = call.usage.as_deref();
            quotas::create_topics(usage, &call.broker.controller, request, call.version).await
        },
        |error| create_topics::refuse(request, error)
    )
    .documented(""),
    controller!(
        Both,
        wire::delete_topics_request::DeleteTopicsRequest,
        |call, request| {
            let usage = call.usage.as_deref();
            quotas::delete_topics(usage, &call.broker.controller, request, call.version).await
        },
        |error| delete_topics::refuse(call.version, request, error)
    )
    .documented(""),
    node!(Brokers, wire::delete_records_request::DeleteRecordsRequest, |call, request| {
        delete_records::handle(&call.broker.replicas, request).await
    })
    .documented(""),
    node!(Brokers, wire::init_producer_id_request::InitProducerIdRequest, |call, request| {
        if request.transactional_id.is_some() {
            let coordinator = &call.services.transactions;
            transactions::init_producer_id::handle(coordinator, call.version, request).await
        } else {
            let broker = call.broker.clone();
            let allocate = async move { broker.allocate_producer_ids().await };
            init_producer_id::handle(&call.broker.producer_ids, request, allocate).await
        }
    })
    // For the end of a transaction, as the next three.
    .waiting_for(WaitsFor::Others)
    .documented(""),
    node!(
        Brokers,
        wire::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest,
        |call, request| {
            call.exempt_follower::<wire::offset_for_leader_epoch_request::OffsetForLeaderEpochRequest>(request.replica_id);
            offset_for_leader_epoch::handle(&call.broker.replicas, request)
        }
    )
    .reading()
    .documented(""),
    node!(
        Brokers,
        wire::add_partitions_to_txn_request::AddPartitionsToTxnRequest,
        |call, request| {
            let coordinator = &call.services.transactions;
            transactions::add_partitions_to_txn::handle(coordinator, call.version, request).await
        }
    )
    .waiting_for(WaitsFor::Others)
    .documented(
        "Up to version 3 from producers, later versions from the leaders of partitions \
        (KIP-890)",
    ),
    node!(Brokers, wire::add_offsets_to_txn_request::AddOffsetsToTxnRequest, |call, request| {
        let coordinator = &call.services.transactions;
        transactions::add_offsets_to_txn::handle(coordinator, call.version, &request).await
    })
    .waiting_for(WaitsFor::Others)
    .documented(""),
    node!(Brokers, wire::end_txn_request::EndTxnRequest, |call, request| {
        let coordinator = &call.services.transactions;
        transactions::end_txn::handle(coordinator, call.version, &request).await
    })
    .waiting_for(WaitsFor::Others)
    .documented(""),
    node!(Brokers, wire::write_txn_markers_request::WriteTxnMarkersRequest, |call, request| {
        let (replicas, transactions) = (&call.broker.replicas, &call.broker.transactions);
        let patience = call.broker.request_timeout();
        write_txn_markers::handle(replicas, transactions, patience, request).await
    })
    .documented("Ends transactions in partitions"),
    node!(Brokers, wire::txn_offset_commit_request::TxnOffsetCommitRequest, |call, request| {
        txn_offset_commit::handle(&call.services.coordinator, call.version, request).await
    })
    // For the end of the previous transaction.
    .waiting_for(WaitsFor::Others)
    .documented(""),
    node!(Both, wire::describe_acls_request::DescribeAclsRequest, |call, request| {
        acls::describe(call.broker, &request)
    })
    .reading()
    .documented(NO_AUTHORIZER),
    controller!(
        Both,
        wire::create_acls_request::CreateAclsRequest,
        |call, request| acls::create(call.broker, request).await,
        |error| acls::refuse_creation(request, error)
    )
    .documented(NO_AUTHORIZER),
    controller!(
        Both,
        wire::delete_acls_request::DeleteAclsRequest,
        |call, request| acls::delete(call.broker, request).await,
        |error| acls::refuse_deletion(request, error)
    )
    .documented(NO_AUTHORIZER),
    node!(Both, wire::describe_configs_request::DescribeConfigsRequest, |call, request| {
        describe_configs::handle(call.broker, &request)
    })
    .reading()
    .documented("Topics, brokers, loggers, groups, client metrics"),
    configs::row::<wire::alter_configs_request::AlterConfigsRequest>().documented(
        "Topics, brokers, groups, client metrics (`match` without look-ahead and \
        back-references)",
    ),
    node!(
        Brokers,
        wire::alter_replica_log_dirs_request::AlterReplicaLogDirsRequest,
        |call, request| { alter_replica_log_dirs::handle(call.broker, &request).await }
    )
    .documented("[Moves replicas](disks.md#move-a-replica) between the directories of a broker"),
    node!(Brokers, wire::describe_log_dirs_request::DescribeLogDirsRequest, |call, request| {
        let _permit = DESCRIBING_LOG_DIRS.get().acquire().await;
        block_in_place(|| describe_log_dirs::handle(&call.broker.replicas, &request))
    })
    .reading()
    .documented("Sizes of partitions, and free disk space"),
    node!(Both, wire::sasl_authenticate_request::SaslAuthenticateRequest, |_call, _request| {
        sasl::authenticate()
    })
    .documented(NO_SASL),
    controller!(
        Both,
        wire::create_partitions_request::CreatePartitionsRequest,
        |call, request| {
            let usage = call.usage.as_deref();
            quotas::create_partitions(usage, &call.broker.controller, request, call.version).await
        },
        |error| create_partitions::refuse(request, error)
    )
    .documented(
        "Not for `__consumer_offsets` and `__transaction_state`: groups and \
        transactional ids would belong to other partitions",
    ),
    delegation_tokens::create().documented(DELEGATION_TOKENS),
    delegation_tokens::renew().documented(DELEGATION_TOKENS),
    delegation_tokens::expire().documented(DELEGATION_TOKENS),
    delegation_tokens::describe().reading().documented(DELEGATION_TOKENS),
    node!(Brokers, wire::delete_groups_request::DeleteGroupsRequest, |call, request| {
        delete_groups::handle(&call.services.coordinator, &request).await
    })
    .documented(""),
    controller!(
        Both,
        wire::elect_leaders_request::ElectLeadersRequest,
        |call, request| elect_leaders::handle(&call.broker.controller, request).await,
        |error| elect_leaders::refuse(call.version, request, error)
    )
    .documented("Preferred and unclean elections"),
    configs::row::<wire::incremental_alter_configs_request::IncrementalAlterConfigsRequest>()
        .documented("The same resources as AlterConfigs, and the levels of loggers"),
    controller!(
        Both,
        wire::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest,
        |call, request| {
            alter_partition_reassignments::handle(&call.broker.controller, request).await
        },
        |error| alter_partition_reassignments::refuse(request, error)
    )
    .documented(""),
    controller!(
        Both,
        wire::list_partition_reassignments_request::ListPartitionReassignmentsRequest,
        |call, request| {
            let image = call.broker.metadata.load_full();
            list_partition_reassignments::handle(&call.broker.controller, &image, request)
        },
        |error| list_partition_reassignments::refuse(request, error)
    )
    .documented(""),
    node!(Brokers, wire::offset_delete_request::OffsetDeleteRequest, |call, request| {
        offset_delete::handle(&call.services.coordinator, &request).await
    })
    .documented(""),
    node!(
        Brokers,
        wire::describe_client_quotas_request::DescribeClientQuotasRequest,
        |call, request| { describe_client_quotas::handle(&call.broker.metadata.load(), &request) }
    )
    .reading()
    .documented("KIP-546, KIP-612"),
    controller!(
        Both,
        wire::alter_client_quotas_request::AlterClientQuotasRequest,
        |call, request| alter_client_quotas::handle(&call.broker.controller, request).await,
        |error| alter_client_quotas::refuse(request, error)
    )
    .documented("KIP-546, KIP-612"),
    node!(
        Both,
        wire::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest,
        |call, request| {
            describe_user_scram_credentials::handle(&call.broker.metadata.load(), &request)
        }
    )
    .reading()
    .documented("KIP-554"),
    controller!(
        Both,
        wire::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest,
        |call, request| {
            alter_user_scram_credentials::handle(&call.broker.controller, request).await
        },
        |error| alter_user_scram_credentials::refuse(request, error)
    )
    .documented("KIP-554"),
    node!(Controllers, wire::vote_request::VoteRequest, |call, request| {
        call.broker.peers.vote(call.version, &request, |id| call.controller(id)).await
    })
    .documented("KIP-595, pre-votes (KIP-996)"),
    node!(
        Controllers,
        wire::begin_quorum_epoch_request::BeginQuorumEpochRequest,
        |call, request| {
            let peers = &call.broker.peers;
            peers.begin_quorum_epoch(call.version, &request, |id| call.controller(id)).await
        }
    )
    .documented(""),
    node!(Controllers, wire::end_quorum_epoch_request::EndQuorumEpochRequest, |call, request| {
        let peers = &call.broker.peers;
        peers.end_quorum_epoch(call.version, &request, |id| call.controller(id)).await
    })
    .documented(""),
    controller!(
        Both,
        wire::describe_quorum_request::DescribeQuorumRequest,
        |call, request| {
            let (quorum, config) = (&call.broker.quorum, &call.broker.config);
            describe_quorum::handle(quorum, config, call.version, request).await
        },
        |error| describe_quorum::refuse(&call.broker.quorum, &call.broker.config, error)
    )
    .documented(""),
    node!(Controllers, wire::alter_partition_request::AlterPartitionRequest, |call, request| {
        alter_partition::handle(&call.broker.controller, call.version, request).await
    })
    .documented("Leaders change the in-sync replicas (KIP-497)"),
    controller!(
        Both,
        wire::update_features_request::UpdateFeaturesRequest,
        |call, request| {
            let node = &call.broker;
            let controllers = update_features::Controllers {
                controller: &node.controller,
                quorum: &node.quorum,
                voters: &node.voters,
                config: &node.config,
                image: &node.metadata.load_full(),
            };
            update_features::handle(controllers, call.version, request).await
        },
        |error| update_features::refuse(error)
    )
    .documented("All [features](features.md) of Kafka 4.4"),
    // The request inside is handled by the active controller.
    node!(Controllers, wire::envelope_request::EnvelopeRequest, |call, request| forward::open(
        &call, request
    )
    .await)
    .waiting_for(WaitsFor::Controller)
    .documented("Requests that brokers forward (KIP-590)"),
    node!(Controllers, wire::fetch_snapshot_request::FetchSnapshotRequest, |call, request| {
        call.broker.peers.fetch_snapshot(call.version, &request, |id| call.controller(id)).await
    })
    .documented("KIP-630"),
    node!(Both, wire::describe_cluster_request::DescribeClusterRequest, |call, request| {
        describe_cluster::handle(call.broker, call.context, call.version, &request)
    })
    .reading()
    .documented(""),
    node!(Brokers, wire::describe_producers_request::DescribeProducersRequest, |call, request| {
        describe_producers::handle(&call.broker.replicas, request)
    })
    .reading()
    .documented(""),
    node!(
        Controllers,
        wire::broker_registration_request::BrokerRegistrationRequest,
        |call, request| {
            let sender = call.context.into();
            messages::register_broker(&call.broker.controller, call.version, request, sender).await
        }
    )
    .documented(""),
    node!(Controllers, wire::broker_heartbeat_request::BrokerHeartbeatRequest, |call, request| {
        messages::heartbeat(&call.broker.controller, request, call.context.into()).await
    })
    .documented(""),
    controller!(
        Both,
        wire::unregister_broker_request::UnregisterBrokerRequest,
        |call, request| unregister_broker::handle(&call.broker.controller, request).await,
        |error| unregister_broker::refuse(error)
    )
    .documented(""),
    node!(
        Brokers,
        wire::describe_transactions_request::DescribeTransactionsRequest,
        |call, request| {
            transactions::describe_transactions::handle(&call.services.transactions, request).await
        }
    )
    .reading()
    .documented(""),
    node!(Brokers, wire::list_transactions_request::ListTransactionsRequest, |call, request| {
        transactions::list_transactions::handle(&call.services.transactions, request).await
    })
    .reading()
    .documented(""),
    node!(
        Controllers,
        wire::allocate_producer_ids_request::AllocateProducerIdsRequest,
        |call, request| { messages::allocate_producer_ids(&call.broker.controller, request).await }
    )
    .documented(""),
    node!(
        Brokers,
        wire::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest,
        |call, request| {
            let (context, version) = (call.context, call.version);
            let coordinator = &call.services.coordinator;
            consumer_group_heartbeat::handle(coordinator, context, version, &request).await
        }
    )
    .documented("Consumer protocol (KIP-848)"),
    node!(
        Brokers,
        wire::consumer_group_describe_request::ConsumerGroupDescribeRequest,
        |call, request| { consumer_group_describe::handle(&call.services.coordinator, &request) }
    )
    .reading()
    .documented("Consumer protocol (KIP-848)"),
    node!(
        Controllers,
        wire::controller_registration_request::ControllerRegistrationRequest,
        |call, request| { messages::register_controller(&call.broker.controller, request).await }
    )
    .documented(""),
    telemetry::get_subscriptions().documented(TELEMETRY),
    telemetry::push().documented(TELEMETRY),
    node!(
        Controllers,
        wire::assign_replicas_to_dirs_request::AssignReplicasToDirsRequest,
        |call, request| {
            messages::assign_replicas_to_dirs(&call.broker.controller, request).await
        }
    )
    .documented(""),
    node!(
        Brokers,
        wire::list_config_resources_request::ListConfigResourcesRequest,
        |call, request| {
            let (image, listener) = (call.broker.metadata.load(), &call.context.listener.name);
            list_config_resources::handle(&image, listener, call.version, &request)
        }
    )
    .reading()
    .documented(""),
    node!(
        Brokers,
        wire::describe_topic_partitions_request::DescribeTopicPartitionsRequest,
        |call, request| { describe_topic_partitions::handle(call.broker, call.context, &request) }
    )
    .reading()
    .documented(""),
    controller!(
        Both,
        wire::add_raft_voter_request::AddRaftVoterRequest,
        |call, request| call.broker.voters.add_raft_voter(request).await,
        |error| voters::refuse_add(error)
    )
    .documented("Dynamic voters, one at a time (KIP-853). Rejected if the voters are static"),
    controller!(
        Both,
        wire::remove_raft_voter_request::RemoveRaftVoterRequest,
        |call, request| call.broker.voters.remove_raft_voter(request).await,
        |error| voters::refuse_remove(error)
    )
    .documented("Dynamic voters, one at a time (KIP-853). Rejected if the voters are static"),
    node!(Controllers, wire::update_raft_voter_request::UpdateRaftVoterRequest, |call, request| {
        call.broker.voters.update_raft_voter(&request, |id| call.controller(id)).await
    })
    .documented("The addresses of a voter. With static voters they are stored for an upgrade"),
    controller!(
        Both,
        wire::unregister_controller_request::UnregisterControllerRequest,
        |call, request| unregister_controller::handle(&call.broker.controller, request).await,
        |error| unregister_controller::refuse(error)
    )
    .documented("From `metadata.version` 33 (KIP-1312)"),
    node!(Controllers, wire::report_logs_request::ReportLogsRequest, |call, request| {
        comparisons::report_logs(&call.broker.controller, &request).await
    })
    .documented("Only in kraftig: the logs of replicas [without a leader](replication.md#comparing-logs)"),
    controller!(
        Both,
        wire::describe_elections_request::DescribeElectionsRequest,
        |call, request| comparisons::describe_elections(&call.broker.controller, request).await,
        |error| comparisons::refuse_description(error)
    )
    .documented("Only in kraftig: what these partitions wait for, for `kraftig status`"),
];

/// A row of the table.
struct Row {
    api: Api,
    /// The remark in `docs/apis.md`, in Markdown.
    remark: &'static str,
}

impl Api {
    const fn documented(self, remark: &'static str) -> Row {
        Row { api: self, remark }
    }
}

/// Returns all APIs, sorted by key.
pub(super) fn all() -> impl DoubleEndedIterator<Item = &'static Api> {
    APIS.iter().map(|row| &row.api)
}

/// Returns the API with this key.
pub(super) fn by_key(key: i16) -> Option<&'static Api> {
    all().find(|api| api.key == key)
}

/// Returns the table of `docs/apis.md`.
pub(crate) fn documentation() -> String {
    let row = |Row { api, remark }: &Row| {
        let versions = match (api.min_version, api.max_version) {
            (min, max) if min == max => min.to_string(),
            (min, max) => format!("{min}\u{2013}{max}"),
        };
        let listeners = match api.listeners {
            Brokers => "brokers",
            Controllers => "controllers",
            Both => "both",
        };
        let (key, name, requires) = (api.key, api.name(), api.requires);
        format!("| {key} | {name} | {versions} | {listeners} | {requires} | {remark} |\n")
    };
    let rows: String = APIS.iter().map(row).collect();
    let titles = "| key | API | versions | listeners | requires | remarks |";
    format!("{titles}\n|---:|---|---|---|---|---|\n{rows}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_api_has_one_row() {
        // With duplicate keys, the second row would never be used.
        assert!(all().is_sorted_by(|a, b| a.key < b.key));
    }
}
