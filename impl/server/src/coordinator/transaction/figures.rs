//! Reads the open transactions for metrics, without waiting for a disk or for a commit.

use kraftig_spec::transaction::{State, Transaction};

use super::Coordinator;

/// The transactions that have begun, and whose markers are not all written.
#[derive(Debug, Default)]
pub(crate) struct OpenTransactions {
    pub(crate) count: usize,
    /// The start of the oldest one, in milliseconds since 1970.
    pub(crate) oldest_start_ms: Option<i64>,
}

impl Coordinator {
    /// Returns the open transactions, except those of partitions that are being loaded.
    pub(crate) fn open_transactions(&self) -> OpenTransactions {
        let mut open = OpenTransactions::default();
        for shard in self.partitions.current() {
            let _ = shard.read(|transactions| {
                for value in transactions.ids.values().filter_map(Transaction::value) {
                    if matches!(
                        value.state,
                        State::Ongoing | State::PrepareCommit | State::PrepareAbort
                    ) {
                        open.add(value.started);
                    }
                }
            });
        }
        open
    }
}

impl OpenTransactions {
    /// Adds a transaction. `start_ms` is negative if it is unknown.
    fn add(&mut self, start_ms: i64) {
        self.count += 1;
        if start_ms >= 0 && self.oldest_start_ms.is_none_or(|oldest| start_ms < oldest) {
            self.oldest_start_ms = Some(start_ms);
        }
    }
}
