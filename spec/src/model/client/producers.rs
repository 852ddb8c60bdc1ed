//! The writes of the producers and of their transaction coordinator, and when each may be sent.

use super::bounds::{Bounds, MAX_TRANSACTIONS, Switch};
use crate::producer::{Batch, Entry, Guard, Marker, needs_new_epoch};

/// The id of the idempotent producer. Transactional producers have the following ones.
const IDEMPOTENT_ID: i64 = 0;

/// A batch of one record, or a marker. Records and transactions are numbered from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Write {
    /// A record of the idempotent producer.
    Idempotent(u8),
    /// A record of a transaction.
    Transactional {
        /// The transaction.
        transaction: u8,
        /// The sequence number, from 0 in each transaction.
        sequence: u8,
    },
    /// The marker that ends a transaction.
    Marker {
        /// The transaction.
        transaction: u8,
        /// Whether it is aborted; otherwise it is committed.
        aborts: bool,
    },
}

/// The content of a successful response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Acknowledgement {
    pub(super) write: Write,
    pub(super) offset: u8,
}

/// The producers and their transaction coordinator.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Producers {
    /// All acknowledgements that a broker has sent, sorted.
    pub(super) acknowledged: Vec<Acknowledgement>,
    /// For each transaction, the marker that its coordinator has decided on. `None` while it is
    /// open.
    pub(super) decisions: [Option<Write>; MAX_TRANSACTIONS],
}

impl Write {
    pub(super) fn is_marker(self) -> bool {
        matches!(self, Self::Marker { .. })
    }

    /// Whether the producer gives up this record, and receives no response for it.
    pub(super) fn expires(self, bounds: Bounds) -> bool {
        matches!(self, Self::Idempotent(record) if record < bounds.expired_records())
    }

    /// Whether this is a marker of `transaction`.
    pub(super) fn ends(self, transaction: u8) -> bool {
        matches!(self, Self::Marker { transaction: ended, .. } if ended == transaction)
    }

    /// Returns the fields that a broker receives. Each transaction has its own producer epoch, and
    /// its marker has the next one (KIP-890), unless the producer reuses sequence numbers.
    pub(super) fn entry(self, bounds: Bounds) -> Entry {
        let keeps_epoch = bounds.has(Switch::SameEpoch)
            || bounds.has(Switch::ReusedSequences) && !needs_new_epoch(false);
        let producer_of = |transaction: u8| {
            if bounds.has(Switch::Concurrent) {
                (IDEMPOTENT_ID + 1 + i64::from(transaction), 0)
            } else {
                (IDEMPOTENT_ID + 1, if keeps_epoch { 0 } else { i16::from(transaction) })
            }
        };
        let batch = |(producer_id, epoch), sequence: u8, is_transactional| {
            Entry::Batch(Batch {
                producer_id,
                epoch,
                first_sequence: sequence.into(),
                offset_delta: 0,
                timestamp: 0,
                is_transactional,
            })
        };
        match self {
            Self::Idempotent(record) if self.expires(bounds) => {
                batch((IDEMPOTENT_ID, 0), record, false)
            }
            Self::Idempotent(record) => {
                let expired = bounds.expired_records();
                let epoch = i16::from(expired > 0 && !bounds.has(Switch::SameEpoch));
                batch((IDEMPOTENT_ID, epoch), record - expired, false)
            }
            Self::Transactional { transaction, sequence } => {
                batch(producer_of(transaction), sequence, true)
            }
            Self::Marker { transaction, aborts } => {
                let (producer_id, epoch) = producer_of(transaction);
                let epoch = epoch + i16::from(!bounds.reuses_sequences());
                Entry::Marker(Marker {
                    producer_id,
                    epoch,
                    aborts,
                    coordinator_epoch: 0,
                    timestamp: 0,
                })
            }
        }
    }
}

impl Producers {
    pub(super) fn acknowledge(&mut self, acknowledgement: Acknowledgement) {
        if let Err(index) = self.acknowledged.binary_search(&acknowledgement) {
            self.acknowledged.insert(index, acknowledgement);
        }
    }

    pub(super) fn is_acknowledged(&self, write: Write) -> bool {
        self.acknowledged.iter().any(|it| it.write == write)
    }

    /// Whether a `read_committed` consumer is meant to receive this write.
    pub(super) fn is_committed_record(&self, write: Write) -> bool {
        match write {
            Write::Idempotent(_) => true,
            Write::Transactional { transaction, .. } => {
                self.decision(transaction) == Some(Write::Marker { transaction, aborts: false })
            }
            Write::Marker { .. } => false,
        }
    }

    fn decision(&self, transaction: u8) -> Option<Write> {
        self.decisions[usize::from(transaction)]
    }

    /// Returns the writes that may arrive at a broker: the next ones, and all earlier ones.
    pub(super) fn writes(&self, bounds: Bounds) -> Vec<Write> {
        let expired = bounds.expired_records();
        let mut writes: Vec<Write> = (0..expired).map(Write::Idempotent).collect();
        self.add_in_order(&mut writes, (expired..bounds.records).map(Write::Idempotent));
        let of_transactions = writes.len();
        for transaction in 0..bounds.transactions {
            if bounds.has(Switch::Punctual) {
                writes.truncate(of_transactions);
            }
            let is_aborted = bounds.reuses_sequences() && transaction + 1 < bounds.transactions;
            let records = (0..bounds.records_per_transaction())
                .map(|sequence| Write::Transactional { transaction, sequence });
            let may_commit = self.add_in_order(&mut writes, records) && !is_aborted;
            let decision = self.decision(transaction);
            if let Some(marker) = decision {
                writes.push(marker);
            } else {
                // A transaction can time out at any time.
                writes.push(Write::Marker { transaction, aborts: true });
                writes.extend(may_commit.then_some(Write::Marker { transaction, aborts: false }));
            }
            let is_complete = decision.is_some_and(|marker| self.is_acknowledged(marker));
            if !is_complete && !bounds.has(Switch::Concurrent) {
                break;
            }
        }
        writes
    }

    /// Adds `records` up to the first one without an acknowledgement. Returns whether all have one.
    fn add_in_order(&self, writes: &mut Vec<Write>, records: impl Iterator<Item = Write>) -> bool {
        for record in records {
            writes.push(record);
            if !self.is_acknowledged(record) {
                return false;
            }
        }
        true
    }

    /// Notes that `write` is sent. The first marker of a transaction is its decision.
    pub(super) fn send(&mut self, write: Write) {
        if let Write::Marker { transaction, .. } = write {
            self.decisions[usize::from(transaction)] = Some(write);
        }
    }

    /// Returns the result of a verification with the coordinator, which confirms a transaction
    /// until it has decided on it.
    pub(super) fn verify(&self, write: Write) -> Option<Guard> {
        match write {
            Write::Transactional { transaction, .. } if self.decision(transaction).is_none() => {
                Some(Guard::UNVERIFIED)
            }
            _ => None,
        }
    }
}
