//! Finds the producers, partitions or transactions that violate a property.

use super::action::{Action, name};
use super::bytes::partition;
use super::checked::Transactions;
use super::world::World;
use crate::model::walk::name_violators;
use crate::transaction::properties::{Property, will_hear};

impl Transactions {
    /// Names the producers, partitions or transactions that violate a property after a step, and describes the violation.
    pub(super) fn accuse(self, property: Property, action: Action, after: &World) -> String {
        let actor = match action {
            Action::Asks { by, .. } => Some(name(by)),
            _ => None,
        };
        let World { transaction, logs, clients, attempts, .. } = after;
        let producers = |is_one: &dyn Fn(usize) -> bool, how: &str| {
            name_violators(
                "producer",
                (0..clients.len()).filter(|at| is_one(*at)).map(|at| name(at as u8)),
                how,
            )
        };
        match property {
            Property::AllOrNothing => {
                let differs = attempts
                    .iter()
                    .enumerate()
                    .filter(|(_, it)| it.aborted != 0 && (it.committed != 0 || it.is_promised));
                let differs: Vec<_> = differs.map(|(at, _)| format!("t{at}")).collect();
                if differs.is_empty() {
                    return name_violators("producer", actor, "whose transaction is incomplete");
                }
                name_violators("transaction", differs, "which was committed and aborted")
            }
            Property::CommitsAreWanted => {
                let unwanted = attempts
                    .iter()
                    .enumerate()
                    .filter(|(_, it)| it.committed != 0 && !it.is_wanted);
                let unwanted = unwanted.map(|(at, _)| format!("t{at}"));
                name_violators("transaction", unwanted, "which was committed without a request")
            }
            Property::OpenIsKnown => {
                let is_unknown = |at: &u8| {
                    (1..).zip(&logs[usize::from(*at)]).any(|(id, log)| {
                        log.open != 0 && !will_hear(transaction, id, &partition(*at))
                    })
                };
                let found = (0..logs.len() as u8).filter(is_unknown);
                name_violators(
                    "partition",
                    found,
                    "whose open transaction the coordinator does not know",
                )
            }
            Property::OneWriter => {
                let [one, other] = clients.map(|client| client.producer);
                if one.is_some() && one == other {
                    return producers(&|_| true, "which have the same epoch");
                }
                name_violators("producer", actor, "which wrote after a newer one")
            }
            Property::FormerChangesNothing => {
                name_violators("producer", actor, "which was replaced")
            }
            Property::GivenIsWritten => {
                let bounds = self.bounds;
                let latest = transaction.value().map(|value| bounds.age(value.successor()));
                let is_later = |at: usize| {
                    clients[at].producer.is_some_and(|it| Some(bounds.age(it)) > latest)
                };
                producers(&is_later, "whose epoch is not in the log")
            }
        }
    }
}
