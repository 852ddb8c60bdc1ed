//! The steps of the replicas of one partition.

use std::collections::HashMap;

use kraftig_spec::model::Drawing;
use kraftig_spec::partition::trace::{LogSummary, Opened, Step, TraceRecord};
use kraftig_spec::partition::{Effect, Event, Fetched, Known};
use kraftig_spec::trace::Line;
use kraftig_spec::types::{Epoch, NodeId, Offset};

use super::merge::{Fields, NodeStep, Recording, key, lane, message};
use super::{Refusal, broker_line, each_line, log_text};

/// Returns the replica that a refused line is about, if any.
pub(super) fn at(refusal: &Refusal) -> Result<Option<Opened>, String> {
    let (mut replicas, mut found) = (HashMap::new(), None);
    each_line(&refusal.file, |number, text| {
        if number <= refusal.line
            && let Some(Line::Partition(record)) = broker_line(text)
        {
            let replica = record.replica();
            if let TraceRecord::Opened(opened) = record {
                replicas.insert(opened.replica, opened);
            }
            if number == refusal.line {
                found = replica.and_then(|replica| replicas.remove(&replica));
            }
        }
    })?;
    Ok(found)
}

/// What the trace has shown of a replica.
#[derive(Default)]
struct Replica {
    /// Its number in the trace of the current process.
    number: Option<u64>,
    known: Option<Known>,
    epochs: Vec<(Epoch, Offset)>,
    end: Offset,
    high_watermark: Offset,
}

/// Returns the function that reads the lines about the partition of this replica.
pub(super) fn reader(of: &Opened) -> impl FnMut(&[u8], &mut Recording) + use<> {
    let partition = (of.topic_id, of.partition);
    let (mut node, mut replica) = (NodeId(0), Replica::default());
    // The last leader epoch of the node, also while it restarts.
    let mut epoch = -1;
    move |text, recording| {
        let Some(Line::Partition(record)) = broker_line(text) else { return };
        let mut step = match record {
            TraceRecord::Start { node: started } => {
                node = started;
                if !recording.start(node) {
                    (replica, epoch) = (Replica::default(), -1);
                    return;
                }
                (replica.number, replica.known) = (None, None);
                let drawing = Drawing::default().crash(lane(node), "restarts");
                NodeStep { action: format!("{node} restarts"), drawing, ..NodeStep::default() }
            }
            TraceRecord::Opened(it) if (it.topic_id, it.partition) == partition => {
                let (number, high_watermark) = (Some(it.replica), it.high_watermark);
                replica = Replica { number, high_watermark, ..Replica::default() };
                replica.set_log(it.log);
                note(node, "opens its replica")
            }
            record if replica.number.is_none() || record.replica() != replica.number => return,
            TraceRecord::Log { log, .. } => {
                replica.set_log(log);
                // A follower's log grows only after that of its leader.
                let leader = replica.known.as_ref().and_then(|known| known.leader);
                let receives = leader.filter(|id| *id != node).map(|id| key((id, replica.end)));
                NodeStep { is_routine: true, receives, ..note(node, "changes its log") }
            }
            TraceRecord::Step(step) => replica.apply(node, step),
            TraceRecord::Loaded(_) => {
                NodeStep { is_routine: true, ..note(node, "loads its producers") }
            }
            TraceRecord::Closed { .. } => note(node, "closes its replica"),
            TraceRecord::Deleted { .. } => note(node, "deletes its replica"),
            _ => return,
        };
        step.fields = replica.fields(node);
        step.is_routine &= recording.fields() == Some(&step.fields);
        step.sends.push(key((node, replica.end)));
        epoch = replica.known.as_ref().map_or(epoch, |known| known.leader_epoch.0.into());
        // A restart is the last step of its epoch.
        step.rank = (epoch, if replica.known.is_some() { replica.end.0 } else { i64::MAX });
        recording.push(step);
    }
}

fn note(node: NodeId, text: &str) -> NodeStep {
    let drawing = Drawing::default().note(lane(node), text);
    NodeStep { action: format!("{node} {text}"), drawing, ..NodeStep::default() }
}

impl Replica {
    fn set_log(&mut self, log: Option<LogSummary>) {
        let Some(log) = log else { return };
        self.end = log.end;
        if let Some(epochs) = log.epochs {
            self.epochs = epochs;
        }
    }

    fn fields(&self, node: NodeId) -> Fields {
        let known = self.known.as_ref();
        let role = match known.map(|known| known.leader) {
            None => "offline",
            Some(None) => "no leader",
            Some(Some(leader)) if leader == node => "Leader",
            Some(Some(_)) => "Follower",
        };
        let isr = known.iter().flat_map(|known| &known.isr).map(NodeId::to_string);
        vec![
            ("role", role.to_owned()),
            ("epoch", known.map_or_default(|known| known.leader_epoch.to_string())),
            ("ISR", isr.collect::<Vec<_>>().join(", ")),
            ("log", log_text(&self.epochs, self.end)),
            ("high watermark", self.high_watermark.to_string()),
        ]
    }

    /// Describes a step. It is routine unless it changes a field or truncates the log.
    fn apply(&mut self, node: NodeId, Step { event, effects, .. }: Step) -> NodeStep {
        let mut step = match event {
            Event::Fetch(fetch) => NodeStep {
                action: format!("Fetch {} -> {node}", fetch.from),
                drawing: message(fetch.from, node, format!("Fetch from {}", fetch.offset), false),
                receives: Some(key((fetch.from, fetch.offset))),
                sends: vec![key((fetch.from, fetch.offset, fetch.leader_epoch))],
                ..NodeStep::default()
            },
            Event::Fetched(answer) => {
                let label = match answer.outcome {
                    Fetched::Records { end, .. } => format!("records up to {end}"),
                    Fetched::PurgedRecords { end, purges, .. } => {
                        format!("records up to {end}, purged below {}", purges.end)
                    }
                    Fetched::Diverging(at) => format!("epoch {} ends at {}", at.epoch, at.end),
                    Fetched::OutOfRange { .. } => "out of range".to_owned(),
                    Fetched::Tiered { end, .. } => format!("in tiered storage up to {end}"),
                };
                let leader = self.known.as_ref().and_then(|known| known.leader);
                NodeStep {
                    action: format!("{node} receives the response to Fetch"),
                    drawing: message(leader.unwrap_or(node), node, label, true),
                    receives: Some(key((node, answer.offset, Some(answer.leader_epoch)))),
                    ..NodeStep::default()
                }
            }
            Event::Known(known) => {
                self.known = Some(known);
                note(node, "replays metadata")
            }
            Event::Grown => note(node, "checks its log"),
            Event::NotAppended => note(node, "fails to append"),
            Event::Purged => note(node, "purges tombstones or markers"),
            Event::Withhold(true) => note(node, "must not lead"),
            Event::Withhold(false) => note(node, "may lead again"),
            Event::CopyAgain(_) => note(node, "copies the log again"),
            Event::Add(id) => note(node, &format!("requests to add {id} to the ISR")),
            Event::Drop(_) => note(node, "requests a smaller ISR"),
            Event::Altered(Ok(_)) => note(node, "has changed the ISR"),
            Event::Altered(Err(_)) => note(node, "fails to change the ISR"),
        };
        step.is_routine = true;
        for effect in effects {
            match effect {
                Effect::HighWatermark(offset) => self.high_watermark = offset,
                Effect::Truncate(to) | Effect::Restart(to) => {
                    step.drawing = step.drawing.note(lane(node), format!("truncates to {to}"));
                    step.is_routine = false;
                }
                Effect::Bootstrap { end, .. } => {
                    self.high_watermark = end;
                    step.drawing = step.drawing.note(lane(node), format!("continues at {end}"));
                    step.is_routine = false;
                }
                _ => {}
            }
        }
        step
    }
}
