//! The known bugs of brokers and replicas that the model of clusters searches for.

mutants_of_both! {
    /// A bug in the lifecycle of brokers.
    Life: broker::IN_CLUSTER,
    /// A bug in replication.
    Replica: partition::IN_CLUSTER,
}
