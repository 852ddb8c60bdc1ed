//! The known bugs of replicas and of their producer state that the model of clients searches for.

mutants_of_both! {
    /// A bug in replication, acknowledgements or reads.
    Replica: partition::IN_CLIENT,
    /// A bug in a partition's producer state.
    Producers: producer::IN_CLIENT,
}
