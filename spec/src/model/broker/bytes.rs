//! States as bytes.

use super::world::{Epoch, Known, Late, Machine, Process, Registered, Session, World};
use crate::broker::Stage;
use crate::model::bytes::{Bytes, fields};
use crate::model::metadata::Leadership;

const STAGES: [Stage; 5] =
    [Stage::Registering, Stage::Joining, Stage::Serving, Stage::Leaving, Stage::Stopping];
const EPOCHS: [Epoch; 3] = [Epoch::None, Epoch::Former, Epoch::Present];

impl Bytes for Stage {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(*self as u8);
    }

    fn take(from: &mut &[u8]) -> Self {
        STAGES[usize::from(u8::take(from))]
    }
}

impl Bytes for Epoch {
    fn put(&self, to: &mut Vec<u8>) {
        to.push(*self as u8);
    }

    fn take(from: &mut &[u8]) -> Self {
        EPOCHS[usize::from(u8::take(from))]
    }
}

impl Bytes for Late {
    fn put(&self, to: &mut Vec<u8>) {
        match self {
            Self::Registration { process, found } => {
                to.push(0);
                process.put(to);
                found.put(to);
            }
            Self::Heartbeat { broker, replayed, stops, is_former } => {
                to.push(1);
                broker.put(to);
                replayed.put(to);
                stops.put(to);
                is_former.put(to);
            }
        }
    }

    fn take(from: &mut &[u8]) -> Self {
        if u8::take(from) == 0 {
            let process = Process::take(from);
            Self::Registration { process, found: Epoch::take(from) }
        } else {
            let (broker, replayed) = (u8::take(from), Bytes::take(from));
            let (stops, is_former) = (bool::take(from), bool::take(from));
            Self::Heartbeat { broker, replayed, stops, is_former }
        }
    }
}

fields!(Process { machine, run });
fields!(Session { replayed, waits });
fields!(Registered { process, is_fenced, stops, was_stopped, session });
fields!(Leadership { leader, isr, elr, last_known });
fields!(Known { brokers, partition });
fields!(Machine { stage, run, epoch, found, replayed, lacks });
fields!(World { known, machines, late, faults_stopped, violations });
