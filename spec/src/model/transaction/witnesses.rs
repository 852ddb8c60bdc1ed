//! Witnesses: situations that a search must reach for its result to be meaningful.

use super::bounds::{Bounds, Protocol};

witnesses! {
    |bounds: Bounds|
    /// A transaction is committed in several partitions. Without that, the properties hold
    /// trivially.
    CommittedInSeveral = "committed in several partitions",
    /// The coordinator aborts a transaction because of its timeout or a newer producer.
    AbortedByCoordinator = "aborted by the coordinator" if bounds.epochs > 1,
    /// A producer that was replaced is fenced.
    FormerIsRefused = "former producer refused" if bounds.epochs > 2 && bounds.producers > 1,
    /// A producer repeats `EndTxn`, and receives its new epoch.
    EndIsAskedAgain = "end asked again"
        if bounds.epochs > 1 && bounds.protocol == Protocol::Current,
    /// The coordinator fails while partitions still wait for markers.
    FailsWhilePrepared = "coordinator fails before all partitions know" if bounds.epochs > 1,
    /// A delayed request arrives.
    LateArrives = "late request arrives" if bounds.epochs > 1 && bounds.late > 0,
    /// A producer gets another producer id, because its epochs are exhausted.
    IdIsReplaced = "epochs used up" if bounds.epochs > 3 && bounds.is_exhausted,
}
