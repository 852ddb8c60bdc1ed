//! Compares the records that any controller has received as committed with the decisions of the
//! active one. That one may end, or lose its leader, before it receives them itself.

use std::collections::BTreeMap;

use kraftig_spec::controller::trace::{Batch, Stored, Taken};
use kraftig_spec::types::{Epoch, Offset};

use super::{Place, Rule};
use crate::ReplayError;

/// The records of all traces, by their epoch and offset.
#[derive(Default)]
pub(super) struct Copies {
    decided: BTreeMap<(Epoch, Offset), Stored>,
    /// The first copy of each committed record.
    received: BTreeMap<(Epoch, Offset), (Stored, Place)>,
}

impl Copies {
    pub(super) fn decide(&mut self, epoch: Epoch, taken: &Taken) {
        for (index, record) in (0..).zip(&taken.records) {
            self.decided.insert((epoch, taken.offset.plus(index)), record.clone());
        }
    }

    pub(super) fn receive(&mut self, batches: &[Batch], place: &Place) {
        for batch in batches {
            for (index, record) in (0..).zip(&batch.records) {
                let entry = self.received.entry((batch.epoch, batch.base.plus(index)));
                entry.or_insert_with(|| (record.clone(), place.clone()));
            }
        }
    }

    /// Checks the records whose decisions are in the traces.
    pub(super) fn check(&self) -> Result<(), ReplayError> {
        for (key @ (_, offset), (record, place)) in &self.received {
            let Some(decided) = self.decided.get(key) else { continue };
            let why =
                || format!("the log has {record} at offset {offset}, and the decision {decided}");
            let checked = Rule::LogHasDecidedRecords.require(record == decided, why);
            checked.map_err(|deviation| place.error(deviation))?;
        }
        Ok(())
    }
}
