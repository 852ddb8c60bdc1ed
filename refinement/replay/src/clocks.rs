//! Compares the clocks of coordinators and share partitions with that of the lifecycle.
//!
//! The rules for timers use the clock of the driver that they check, so they would accept a driver
//! whose clock is too fast or too slow. All these clocks have their own origins, and lines may be
//! written long after a clock was read. But the order of the lines puts each reading between two
//! readings of the lifecycle, and a single difference between the origins must fit all of them.

use std::collections::HashMap;
use std::mem::{replace, take};

use kraftig_spec::broker::trace::{Line as Lifecycle, Wakeup};
use kraftig_spec::coordinator::Event;
use kraftig_spec::coordinator::trace::Line as CoordinatorLine;
use kraftig_spec::partition::trace::TraceRecord;
use kraftig_spec::share::trace::Line as ShareLine;
use kraftig_spec::trace::Line;
use kraftig_spec::types::NodeId;

use crate::Deviation;
use crate::broker_trace::At;

deviations! {
    /// The clocks of coordinators and of the locks of share partitions advance as fast as that of
    /// the lifecycle.
    ClocksAgree,
}

/// The clocks of all nodes.
#[derive(Default)]
pub(crate) struct Clocks(HashMap<NodeId, Process>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Clock {
    Coordinator(u64),
    SharePartitions,
}

#[derive(Default)]
pub struct Process {
    /// The last time of the lifecycle.
    now_ms: Option<i64>,
    /// That time at the last line of each coordinator and share partition, by its clock and its
    /// number. It reads its clock again only after that line.
    previous_ms: HashMap<(Clock, u64), i64>,
    /// The least and the greatest number of ms by which each clock may be ahead.
    leads: HashMap<Clock, (i64, i64)>,
    /// The readings since the last line of the lifecycle. Its next time may precede them.
    recent: Vec<(Clock, i64)>,
    /// The readings before that line, which precede its next time.
    earlier: Vec<(Clock, i64)>,
}

impl Clocks {
    /// Checks the next line of a node.
    pub(crate) fn observe(&mut self, at: &At<'_>, line: &Line) -> Result<(), Deviation> {
        let process = self.0.entry(at.node).or_default();
        match *line {
            Line::Partition(TraceRecord::Gap | TraceRecord::Start { .. }) => {
                *process = Process::default();
            }
            Line::Lifecycle(Lifecycle::Step { ms, .. } | Lifecycle::Wakeup(Wakeup { ms, .. })) => {
                return process.advance(ms as i64);
            }
            Line::Coordinator(CoordinatorLine::Round { coordinator, clock_ms, .. }) => {
                return process.read(Clock::Coordinator(coordinator), coordinator, clock_ms);
            }
            Line::Coordinator(CoordinatorLine::Steps { coordinator, ref steps })
                if steps.iter().any(|(event, _)| matches!(event, Event::AppendFailed)) =>
            {
                process.restart(Clock::Coordinator(coordinator));
            }
            Line::Share(ShareLine::Partition { number, now_ms, .. }) => {
                return process.read(Clock::SharePartitions, number, now_ms);
            }
            _ => {}
        }
        Ok(())
    }
}

impl Process {
    /// Adds a time of the lifecycle. All times are rounded down.
    pub fn advance(&mut self, now_ms: i64) -> Result<(), Deviation> {
        self.now_ms = Some(now_ms);
        for (clock, ms) in replace(&mut self.earlier, take(&mut self.recent)) {
            Rule::ClocksAgree.checked();
            self.narrow(clock, (ms.saturating_sub(now_ms).saturating_sub(1), i64::MAX))?;
        }
        Ok(())
    }

    /// Adds a time that the coordinator or the share partition with this number has read.
    pub fn read(&mut self, clock: Clock, number: u64, ms: i64) -> Result<(), Deviation> {
        self.recent.push((clock, ms));
        let previous_ms = self.now_ms.and_then(|now| self.previous_ms.insert((clock, number), now));
        let Some(previous_ms) = previous_ms else { return Ok(()) };
        self.narrow(clock, (i64::MIN, ms.saturating_sub(previous_ms).saturating_add(1)))
    }

    /// A coordinator gets a new origin after a failure.
    fn restart(&mut self, clock: Clock) {
        self.leads.remove(&clock);
        self.recent.retain(|(it, _)| *it != clock);
        self.earlier.retain(|(it, _)| *it != clock);
    }

    fn narrow(&mut self, clock: Clock, (least, greatest): (i64, i64)) -> Result<(), Deviation> {
        let lead = self.leads.entry(clock).or_insert((least, greatest));
        *lead = (lead.0.max(least), lead.1.min(greatest));
        if lead.0 <= lead.1 {
            return Ok(());
        }
        let ms = lead.0.saturating_sub(lead.1);
        Err(Rule::ClocksAgree.broken(format!("the clock of {clock:?} has gained or lost {ms} ms")))
    }
}
