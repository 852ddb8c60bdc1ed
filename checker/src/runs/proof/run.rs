//! Puts the steps of all nodes into one order. There is no common clock: a node keeps the order of
//! its steps, and each step waits until its rules hold.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use kraftig_spec::types::{Epoch, NodeId};

use super::path::{Extent, Obstacle, Path, View};
use super::step::Step;
use crate::runs::{Followed, NotFollowed, Place};

const ENDS_EARLY: &str = "A log may end early: stop all nodes before you copy their logs. If they \
                          are complete, this may be a fault of a node";

/// The steps of a node. They are read when they are needed, so a long run needs little memory.
pub(super) type Steps = Box<dyn Iterator<Item = Result<(Place, Step), NotFollowed>>>;

/// Is told of each step in the order of the path, with the state of its node afterwards. A step
/// that cannot be taken comes last.
pub type Observer<'a> = &'a mut dyn FnMut(NodeId, &Step, View);

/// Whether a run has reached its end, or why it has not.
pub type End = Result<(), NotFollowed>;

/// A node with one disk, which is a node of the proof.
pub(super) struct Replica {
    pub(super) number: NodeId,
    pub(super) steps: Box<dyn Fn() -> Steps>,
}

/// How much a step that cannot be taken says about the nodes.
pub(super) enum Evidence {
    /// The steps are all that the nodes have done.
    Complete,
    /// The steps of this voter are absent. It may never have run, or the others may wait for it.
    Lacks(NodeId),
    /// The end of a node's steps may be missing, so only a broken rule counts.
    MayEndEarly,
}

/// A real run, of any implementation.
pub struct Run {
    pub(super) first_voters: BTreeSet<NodeId>,
    pub(super) extent: Extent,
    pub(super) replicas: Vec<Replica>,
    pub(super) evidence: Evidence,
    /// What the reader has assumed or omitted, a sentence for each.
    pub assumptions: Vec<String>,
}

/// A replica on its way through its steps.
struct Cursor {
    number: NodeId,
    next: Option<(Place, Step)>,
    later: Steps,
    /// Why the next step was not possible at the last attempt.
    obstacle: Option<Obstacle>,
}

impl Cursor {
    fn advance(&mut self) -> Result<(), NotFollowed> {
        (self.next, self.obstacle) = (self.later.next().transpose()?, None);
        Ok(())
    }

    /// Returns the epoch of the next step.
    fn epoch(&self, path: &Path) -> Option<Epoch> {
        let (_, step) = self.next.as_ref()?;
        Some(step.epoch().unwrap_or_else(|| path.epoch(self.number)))
    }
}

impl Run {
    /// Takes steps until no node can go on. Returns the path so far, and how it ends. Fails if the
    /// run exceeds the limits, or cannot be read.
    pub fn follow(&self, mut observer: Option<Observer>) -> Result<(Followed, End), NotFollowed> {
        let numbers = self.replicas.iter().map(|replica| replica.number);
        let mut path = Path::new(numbers.collect(), &self.first_voters, &self.extent)?;
        let mut cursors = Vec::new();
        for Replica { number, steps } in &self.replicas {
            let mut cursor = Cursor { number: *number, next: None, later: steps(), obstacle: None };
            cursor.advance()?;
            cursors.push(cursor);
        }

        // Any order has the same verdict. A reader expects that earlier epochs come first.
        let mut horizon = Some(Epoch(0));
        while let Some(last_epoch) = horizon {
            let mut has_moved = false;
            for cursor in &mut cursors {
                while cursor.epoch(&path).is_some_and(|epoch| epoch <= last_epoch)
                    && let Some((_, step)) = &cursor.next
                {
                    if let Err(obstacle) = path.take(cursor.number, step) {
                        cursor.obstacle = Some(obstacle);
                        break;
                    }
                    if let Some(observer) = &mut observer {
                        observer(cursor.number, step, path.view(cursor.number));
                    }
                    cursor.advance()?;
                    has_moved = true;
                }
            }
            if !has_moved {
                let epochs = cursors.iter().filter_map(|cursor| cursor.epoch(&path));
                horizon = epochs.filter(|epoch| *epoch > last_epoch).min();
            }
        }

        // One replica is the cause, and the others wait for its later steps.
        let waiting = cursors.iter().filter_map(|cursor| {
            let (own, epoch) = (cursor.obstacle?, path.epoch(cursor.number));
            let obstacle = settle(own, cursor.number, &cursors, &path);
            Some((
                (obstacle.rank(), own.rank(), epoch),
                obstacle,
                cursor.number,
                cursor.next.as_ref()?,
            ))
        });
        let Some((_, obstacle, node, (place, step))) = waiting.min_by_key(|(rank, ..)| *rank)
        else {
            return Ok((path.summary(), Ok(())));
        };
        if let Some(observer) = &mut observer {
            observer(node, step, path.view(node));
        }
        Ok((path.summary(), Err(self.evidence.verdict(obstacle, place.clone()))))
    }
}

/// A leader has counted a node that lacks the vote or the acknowledgement. That breaks the rule if
/// no missing step of a third node can explain it: the node has left the epoch, or waits for the
/// log of this epoch's leader, or is this leader.
fn settle(obstacle: Obstacle, leader: NodeId, cursors: &[Cursor], path: &Path) -> Obstacle {
    let Obstacle::Minority { broken, awaited: Some(awaited) } = obstacle else { return obstacle };
    let waits_for_log = |cursor: &Cursor| {
        let step = cursor.next.as_ref().map(|(_, step)| step);
        matches!(step, Some(Step::Fetch { .. } | Step::Truncate { .. } | Step::Load { .. }))
            && matches!(cursor.obstacle, Some(Obstacle::Missing(_)))
    };
    let is_certain = match path.epoch(awaited).cmp(&path.epoch(leader)) {
        Ordering::Less => false,
        Ordering::Equal => {
            awaited == leader || cursors.iter().any(|it| it.number == awaited && waits_for_log(it))
        }
        Ordering::Greater => true,
    };
    if is_certain { Obstacle::Rule(broken) } else { obstacle }
}

impl Evidence {
    fn verdict(&self, obstacle: Obstacle, place: Place) -> NotFollowed {
        match (self, obstacle) {
            (Self::Lacks(voter), Obstacle::Minority { .. } | Obstacle::Missing(_)) => {
                NotFollowed::Unmapped(format!("the trace of voter {voter} is missing"))
            }
            (Self::MayEndEarly, Obstacle::Minority { awaited: Some(awaited), .. }) => {
                NotFollowed::Unmapped(format!(
                    "{place} depends on steps of node {awaited} that the logs lack. {ENDS_EARLY}"
                ))
            }
            (Self::MayEndEarly, Obstacle::Differs(why) | Obstacle::Missing(why)) => {
                NotFollowed::Unmapped(format!(
                    "{place} does not fit the other logs: {why}. {ENDS_EARLY}"
                ))
            }
            (_, Obstacle::Rule(broken) | Obstacle::Minority { broken, .. }) => {
                NotFollowed::Unproved { place, broken }
            }
            (_, Obstacle::Differs(why) | Obstacle::Missing(why)) => {
                NotFollowed::NotAllowed { place, why: why.to_owned() }
            }
        }
    }
}
