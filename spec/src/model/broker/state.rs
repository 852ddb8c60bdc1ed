//! The state of the broker model: the controller's state, the machines with their processes, and a
//! delayed request.

use super::bounds::Bounds;
use super::invariants::Violations;
use crate::broker::Stage;
use crate::model::metadata::Leadership;
use crate::model::set::{MAX_BROKERS, Set, waits_for_leader};

/// Maximum number of machines: one for each broker, and a rival.
pub(super) const MACHINES: usize = MAX_BROKERS + 1;

/// A state of the model. Brokers and machines are numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    pub(super) known: Known,
    pub(super) machines: [Machine; MACHINES],
    /// A delayed request, which may arrive any number of times.
    pub(super) late: Option<Late>,
    /// Whether no more faults occur.
    pub(in crate::model) faults_stopped: bool,
    pub(super) violations: Violations,
}

/// The metadata, and the sessions of the active controller.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Known {
    pub(super) brokers: [Option<Registered>; MAX_BROKERS],
    pub(super) partition: Leadership,
}

impl Known {
    /// Whether a broker is online if it leads or is in the ISR.
    pub(super) fn is_online_if_in_sync(&self, id: u8) -> bool {
        let is_in_sync = self.partition.isr.contains(id) || self.partition.leader == Some(id);
        !is_in_sync || self.brokers[usize::from(id)].is_some_and(Registered::is_online)
    }
}

/// A broker's registration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Registered {
    /// The registered process.
    pub(super) process: Process,
    pub(super) is_fenced: bool,
    /// Whether the broker is in controlled shutdown.
    pub(super) stops: bool,
    /// Whether the controller has permitted the broker to stop.
    pub(super) was_stopped: bool,
    pub(super) session: Option<Session>,
}

impl Registered {
    pub(super) fn is_online(self) -> bool {
        !self.is_fenced && !self.stops
    }
}

/// A run of a broker on a machine. Only equality matters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Process {
    pub(super) machine: u8,
    pub(super) run: u8,
}

/// The active controller's session of a broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Session {
    /// The metadata that the broker had replayed at its last heartbeat.
    pub(super) replayed: Replayed,
    /// Whether the broker may stop only after the others have replayed that it leads no partitions.
    pub(super) waits: bool,
}

/// The metadata that a broker has replayed. Its own bit: its registration. The bit of another
/// broker: that this one, which wants to stop, leads no partitions.
pub(super) type Replayed = Set;

/// A broker epoch that a process or a request contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Epoch {
    #[default]
    None,
    /// The epoch of a registration that was replaced or removed.
    Former,
    /// The epoch of the current registration.
    Present,
}

/// A machine with a log directory, and the process that runs there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Machine {
    /// The stage of the process; `None` if none runs.
    pub(super) stage: Option<Stage>,
    /// The number of the run.
    pub(super) run: u8,
    /// The broker epoch that the process knows.
    pub(super) epoch: Epoch,
    /// The epoch stored by the last process that stopped cleanly. The next process reads it. A
    /// process that stops before it is registered leaves it unchanged.
    pub(super) found: Epoch,
    pub(super) replayed: Replayed,
    /// Whether the replica lacks records that the broker had when it was in sync.
    pub(super) lacks: bool,
}

/// A delayed request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Late {
    Registration {
        process: Process,
        found: Epoch,
    },
    /// `is_former`: whether the registration that it names was replaced or removed.
    Heartbeat {
        broker: u8,
        replayed: Replayed,
        stops: bool,
        is_former: bool,
    },
}

impl State {
    pub(super) fn machine_mut(&mut self, machine: u8) -> &mut Machine {
        &mut self.machines[usize::from(machine)]
    }

    pub(super) fn machine(&self, machine: u8) -> &Machine {
        &self.machines[usize::from(machine)]
    }

    pub(super) fn registered(&self, broker: u8) -> Option<Registered> {
        self.known.brokers[usize::from(broker)]
    }

    /// The machine on which a broker's registered process runs; `None` if the process has ended.
    pub(super) fn runs(&self, broker: u8) -> Option<u8> {
        let Process { machine, run } = self.registered(broker)?.process;
        let on = self.machine(machine);
        (on.stage.is_some() && on.run == run).then_some(machine)
    }

    /// The brokers that may stop only after others have replayed a change of leaderships.
    pub(in crate::model) fn waits(&self) -> Set {
        let session = |id| self.registered(id)?.session;
        Set::ALL.filter(|id| session(id).is_some_and(|session| session.waits))
    }

    pub(in crate::model) fn leadership(&self) -> Leadership {
        self.known.partition
    }

    pub(in crate::model) fn set_leadership(&mut self, leadership: Leadership) {
        self.known.partition = leadership;
    }

    /// The brokers that are registered, unfenced, and not about to stop.
    pub(in crate::model) fn online(&self) -> Set {
        Set::ALL.filter(|id| self.registered(id).is_some_and(Registered::is_online))
    }

    pub(in crate::model) fn is_fenced(&self, id: u8) -> bool {
        self.registered(id).is_none_or(|broker| broker.is_fenced)
    }

    /// Whether any broker wants to stop.
    pub(in crate::model) fn wants_to_stop(&self) -> bool {
        self.machines.iter().any(|machine| machine.stage == Some(Stage::Leaving))
    }

    /// Whether the partition keeps its leader while that broker is down after a clean stop.
    pub(super) fn waits_for_leader(&self, bounds: Bounds) -> bool {
        waits_for_leader(self.known.partition.leader, Set::first(bounds.brokers))
    }

    /// A broker has a new registration record, which no process has replayed yet.
    pub(super) fn is_registered(&mut self, broker: u8, brokers: u8) {
        let own = Set::of(broker);
        for (at, machine) in (0..).zip(&mut self.machines) {
            if broker_on(at, brokers) == broker {
                machine.replayed = machine.replayed.without(own);
            }
        }
        if let Some(Late::Heartbeat { broker: by, replayed, .. }) = &mut self.late
            && *by == broker
        {
            *replayed = replayed.without(own);
        }
    }

    /// A broker's leaderships have moved, which the other brokers have not replayed yet.
    pub(super) fn has_moved(&mut self, broker: u8, brokers: u8) {
        let moved = Set::of(broker);
        for (at, machine) in (0..).zip(&mut self.machines) {
            if broker_on(at, brokers) != broker {
                machine.replayed = machine.replayed.without(moved);
            }
        }
        for (id, other) in (0..).zip(&mut self.known.brokers) {
            if let Some(Registered { session: Some(session), .. }) = other
                && id != broker
            {
                session.replayed = session.replayed.without(moved);
            }
        }
        if let Some(Late::Heartbeat { broker: by, replayed, .. }) = &mut self.late
            && *by != broker
        {
            *replayed = replayed.without(moved);
        }
    }

    /// Marks all copies of a broker's current epoch as former.
    pub(super) fn epoch_is_former(&mut self, broker: u8, brokers: u8) {
        let former = |epoch: &mut Epoch| {
            if *epoch == Epoch::Present {
                *epoch = Epoch::Former;
            }
        };
        let machines = (0..).zip(&mut self.machines);
        for (_, machine) in machines.filter(|(at, _)| broker_on(*at, brokers) == broker) {
            former(&mut machine.epoch);
            former(&mut machine.found);
        }
        match &mut self.late {
            Some(Late::Registration { process, found })
                if broker_on(process.machine, brokers) == broker =>
            {
                former(found);
            }
            Some(Late::Heartbeat { broker: by, replayed, is_former, .. }) if *by == broker => {
                (*replayed, *is_former) = (Replayed::NONE, true);
            }
            _ => {}
        }
    }
}

/// The configured broker id of a machine: the rival has the id of the first broker.
pub(super) fn broker_on(machine: u8, brokers: u8) -> u8 {
    if machine < brokers { machine } else { 0 }
}
