//! The known bugs of coordinators and partitions that the model of transactions searches for.

mutants_of_both! {
    /// A bug of the coordinator.
    Coordinator: transaction::ALL,
    /// A bug in a partition's producer state.
    Partition: producer::IN_TRANSACTION,
}
