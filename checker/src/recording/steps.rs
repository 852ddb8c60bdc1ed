//! A run that is only known by its steps in the proof. Replication is routine.

use std::collections::BTreeMap;

use kraftig_spec::model::Drawing;
use kraftig_spec::types::{Epoch, NodeId, Offset};

use super::log_text;
use super::merge::{Fields, NodeStep, Recording, lane, message};
use crate::counterexample::Counterexample;
use crate::runs::proof::{Step, View};

/// Collects the steps of a path for its diagram.
#[derive(Default)]
pub(crate) struct StepDiagram {
    recording: Recording,
    nodes: BTreeMap<NodeId, Node>,
    /// The number of steps so far.
    count: i64,
    last: Option<NodeId>,
}

#[derive(Default)]
struct Node {
    role: &'static str,
    epoch: Epoch,
    voted: Option<NodeId>,
    committed: Option<Offset>,
    /// Its latest step. If that is routine, the next routine step replaces it.
    latest: Option<NodeStep>,
}

impl StepDiagram {
    /// Adds the next step of the path, with the state of its node afterwards.
    pub(crate) fn add(&mut self, id: NodeId, step: &Step, view: &View) {
        if !self.nodes.contains_key(&id) {
            let empty = View { epoch: Epoch(0), log: Vec::new(), end: Offset::ZERO };
            let fields = self.nodes.entry(id).or_default().fields(&empty);
            self.push(id, NodeStep { fields, ..NodeStep::default() });
        }
        let (text, is_routine) = describe(step);
        if !is_routine {
            self.push_latest();
        }
        let drawing = match step {
            Step::Vote { epoch, candidate } => {
                message(id, *candidate, format!("vote e{epoch}"), true)
            }
            Step::Crash { .. } => Drawing::default().crash(lane(id), "restarts"),
            _ => Drawing::default().note(lane(id), &text),
        };
        (self.count, self.last) = (self.count + 1, Some(id));
        let node = self.nodes.entry(id).or_default();
        node.apply(id, step, view);
        let (action, fields, rank) = (format!("{id} {text}"), node.fields(view), (self.count, 0));
        let step = NodeStep { action, drawing, fields, is_routine, rank, ..NodeStep::default() };
        if let Some(former) = node.latest.replace(step).filter(|former| !former.is_routine) {
            self.push(id, former);
        }
    }

    /// Returns the diagram. `why` describes the violation in the last step, if there is one.
    pub(crate) fn draw(mut self, why: Option<&str>) -> Option<Counterexample> {
        self.push_latest();
        let (Some(why), Some(last)) = (why, self.last) else {
            return self.recording.draw("Elections of the quorum", "");
        };
        self.recording.start(last);
        self.recording.end();
        self.recording.draw("The steps up to the one that cannot be taken", why)
    }

    fn push_latest(&mut self) {
        let latest =
            self.nodes.iter_mut().filter_map(|(id, node)| Some((*id, node.latest.take()?)));
        for (id, step) in latest.collect::<Vec<_>>() {
            self.push(id, step);
        }
    }

    fn push(&mut self, id: NodeId, step: NodeStep) {
        self.recording.start(id);
        self.recording.push(step);
    }
}

impl Node {
    fn apply(&mut self, id: NodeId, step: &Step, view: &View) {
        if view.epoch != self.epoch {
            (self.role, self.epoch, self.voted) = ("", view.epoch, None);
        }
        match step {
            Step::Campaign { .. } => (self.role, self.voted) = ("Candidate", Some(id)),
            Step::Vote { candidate, .. } => self.voted = Some(*candidate),
            Step::Lead { .. } => self.role = "Leader",
            Step::Fetch { .. } | Step::Truncate { .. } | Step::Load { .. } => {
                self.role = "Follower";
            }
            Step::Commit { end, .. } | Step::Learn { end } => self.committed = Some(*end),
            Step::Crash { .. } => (self.role, self.committed) = ("", None),
            _ => {}
        }
    }

    fn fields(&self, view: &View) -> Fields {
        vec![
            ("role", self.role.to_owned()),
            ("epoch", view.epoch.to_string()),
            ("voted", self.voted.map_or_default(|id| id.to_string())),
            ("log", log_text(&view.log, view.end)),
            ("high watermark", self.committed.map_or_default(|end| end.to_string())),
        ]
    }
}

/// Returns what the node does, and whether that is routine.
fn describe(step: &Step) -> (String, bool) {
    match step {
        Step::Enter { epoch } => (format!("enters epoch {epoch}"), true),
        Step::Campaign { epoch } => (format!("campaigns in epoch {epoch}"), false),
        Step::Vote { candidate, .. } => (format!("votes for {candidate}"), false),
        Step::Lead { .. } => ("becomes the leader".to_owned(), false),
        Step::Append { voters: Some(_), .. } => ("appends a set of voters".to_owned(), false),
        Step::Append { end, .. } => (format!("appends up to {end}"), true),
        Step::Fetch { end, .. } => (format!("fetches up to {end}"), true),
        Step::Truncate { end } => (format!("truncates to {end}"), false),
        Step::Load { end, .. } => (format!("loads a snapshot up to {end}"), false),
        Step::Flush { end } => (format!("flushes up to {end}"), true),
        Step::Acknowledge { end } => (format!("acknowledges up to {end}"), true),
        Step::Commit { end, .. } => (format!("commits up to {end}"), true),
        Step::Learn { end } => (format!("learns of the commit up to {end}"), true),
        Step::Crash { .. } => ("restarts".to_owned(), false),
    }
}
