//! The parts of a state that the traces of a real cluster show too.

use super::state::{Message, State, Work};
use crate::broker;
use crate::controller::{Image, Sessions};
use crate::model::kit::metadata::Leadership;
use crate::types::{NodeId, Offset};

/// What the active controller stores about a registered broker, apart from times and reported
/// offsets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registration {
    /// The broker epoch.
    pub epoch: i64,
    /// Whether the broker is fenced.
    pub is_fenced: bool,
    /// Whether the broker is in controlled shutdown.
    pub is_stopping: bool,
    /// The offset that the other brokers must replay before this one may stop.
    pub handover: Option<Offset>,
    /// Whether the controller has allowed the broker to stop.
    pub may_stop: bool,
}

impl Registration {
    /// Returns the registration of a broker at a real controller.
    pub fn of(image: &Image, sessions: &Sessions, id: NodeId) -> Option<Self> {
        let broker = image.brokers.get(&id)?;
        Some(Self {
            epoch: broker.epoch,
            is_fenced: broker.fenced,
            is_stopping: broker.in_controlled_shutdown,
            handover: sessions.of(id).and_then(|session| session.shutdown_offset),
            may_stop: sessions.has_allowed_shutdown(id, broker.epoch),
        })
    }
}

/// Who leads a partition, and who may. Brokers have the numbers of the model, in ascending order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Leaders {
    /// The leader.
    pub leader: Option<u8>,
    /// The in-sync replicas.
    pub isr: Vec<u8>,
    /// The eligible leader replicas.
    pub elr: Vec<u8>,
}

impl State {
    /// Returns the leaders of the partition. It has none before its creation.
    pub fn leaders(&self) -> Leaders {
        let Leadership { leader, isr, elr, .. } = self.controller.partition;
        Leaders { leader, isr: isr.iter().collect(), elr: elr.iter().collect() }
    }

    /// Returns the registration of a broker at the controller.
    pub fn registration(&self, id: u8) -> Option<Registration> {
        let (registered, offsets) = (self.controller.registered(id)?, self.broker(id).offsets);
        let waits = self.controller.waits().contains(id);
        Some(Registration {
            epoch: offsets.epoch.into(),
            is_fenced: registered.is_fenced,
            is_stopping: registered.stops,
            handover: waits.then_some(Offset(offsets.handover.into())),
            may_stop: registered.was_stopped,
        })
    }

    /// Returns the end offset of the metadata log.
    pub fn metadata_end(&self) -> Offset {
        Offset(self.log_end.into())
    }

    /// Returns the core of a broker's running process.
    pub fn core(&self, id: u8) -> Option<&broker::State> {
        Some(&self.process(id)?.core)
    }

    /// Returns the effect that a broker's process completes next.
    pub fn next_work(&self, id: u8) -> Option<Work> {
        self.process(id)?.work.first().copied()
    }

    /// Returns the number of changes of the metadata that a broker's process can replay one by one.
    pub fn unreplayed_changes(&self, id: u8) -> u8 {
        self.process(id).map_or(0, |process| process.unreplayed.len() as u8)
    }

    /// Returns the request of a broker's process or its response, while it is in flight.
    pub fn in_flight(&self, id: u8) -> Option<Message> {
        self.broker(id).message
    }

    /// Whether a late copy of a broker's request is in flight. The model has at most one.
    pub fn has_late_request(&self, id: u8) -> bool {
        self.broker(id).late.is_some()
    }

    /// Returns the broker epoch in a broker's file of a clean shutdown.
    pub fn clean_shutdown(&self, id: u8) -> Option<i8> {
        self.broker(id).disk.clean_shutdown
    }

    /// Whether a power loss would lose records of a broker.
    pub fn has_unflushed_records(&self, id: u8) -> bool {
        self.broker(id).disk.has_unflushed_records
    }
}
