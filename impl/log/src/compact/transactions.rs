//! Decides which batches of transactions can be removed: those of an aborted transaction
//! immediately, a marker once no batch of its transaction remains.

use kraftig_host::hash::{HashMap, HashSet};
use kraftig_wire::batch::BatchHeader;

use crate::transactions::{AbortedTransaction, Marker};

/// The state of the transactions at the current batch. The batches are read in order.
#[derive(Debug, Default)]
pub(super) struct Passed {
    /// Aborted transactions that have not begun yet, the next one last.
    aborted: Vec<AbortedTransaction>,
    /// Aborted transactions that have begun, by producer id, and whether they had a batch.
    open: HashMap<i64, (AbortedTransaction, bool)>,
    /// Producers with a remaining batch of a committed transaction.
    committed: HashSet<i64>,
}

impl Passed {
    /// `aborted` must contain all aborted transactions that overlap the batches to read.
    pub(super) fn new(mut aborted: Vec<AbortedTransaction>) -> Self {
        aborted.sort_by_key(|transaction| std::cmp::Reverse(transaction.first_offset));
        Self { aborted, ..Self::default() }
    }

    fn begin_up_to(&mut self, offset: i64) {
        while let Some(next) = self.aborted.pop_if(|next| next.first_offset <= offset) {
            self.open.entry(next.producer_id).or_insert((next, false));
        }
    }

    /// Processes a data batch. Returns whether its transaction was aborted.
    pub(super) fn records(&mut self, batch: &BatchHeader) -> bool {
        self.begin_up_to(batch.last_offset());
        if !batch.is_transactional() {
            return false;
        }
        if let Some((_, has_batches)) = self.open.get_mut(&batch.producer_id) {
            *has_batches = true;
            return true;
        }
        self.committed.insert(batch.producer_id);
        false
    }

    /// Processes a control batch, or `None` if its marker was removed before. Returns whether no
    /// batch of its transaction remains, and the transaction if it was aborted and some do.
    pub(super) fn control(
        &mut self,
        batch: &BatchHeader,
        marker: Option<Marker>,
    ) -> (bool, Option<AbortedTransaction>) {
        self.begin_up_to(batch.last_offset());
        match marker {
            None => (true, None),
            Some(Marker { aborts: false, .. }) => {
                (!self.committed.remove(&batch.producer_id), None)
            }
            Some(Marker { aborts: true, .. }) => match self.open.remove(&batch.producer_id) {
                Some((transaction, true)) => (false, Some(transaction)),
                _ => (true, None),
            },
        }
    }
}
