//! Runs [`History`](kraftig_spec::quorum::History): stores its marks, asks for its verdict on each
//! message, and reports what it has found.

use std::fmt::Write as _;
use std::time::Duration;

use kraftig_spec::quorum::{Claim, Conflict, Event, Position, Stranger, Verdict};
use kraftig_spec::types::NodeId;

use super::super::Trouble;
use super::{Driver, Environment, QuorumError};

/// A stranger is forgotten after this time without a message.
const STRANGER_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before the next request to a stranger.
pub(super) const STRANGER_BACKOFF: Duration = Duration::from_millis(200);

impl<E: Environment> Driver<E> {
    /// Stores the marks that must be durable before the effects of a step.
    pub(super) fn mark_before_effects(&mut self) -> Result<(), QuorumError> {
        self.history.note_change(self.storage.changed_end);
        self.history.follow(&self.state);
        let marks = self.history.marks();
        if marks.must_precede_effects(self.storage.marks.written()) {
            // The effects may be needed to make a higher position true.
            let (mut early, written) = (marks.clone(), self.storage.marks.written());
            early.flushed = early.flushed.min(written.flushed);
            early.committed = early.committed.min(written.committed);
            early.changed = early.changed.min(written.changed);
            self.storage.marks.write_durably(&early)?;
        }
        Ok(())
    }

    /// Stores the marks, once the log and the snapshots have all that they say.
    pub(super) fn mark_after_effects(&mut self) -> Result<(), QuorumError> {
        self.take_stamps();
        Ok(self.storage.marks.write(self.history.marks())?)
    }

    pub(super) fn take_stamps(&mut self) {
        for (epoch, stamp) in self.storage.stamps.drain(..) {
            self.history.stamp(epoch, stamp);
        }
    }

    /// Acts on the verdict on a message from `sender`. Returns whether the message is admitted.
    pub(super) fn admits(&mut self, verdict: Verdict, sender: NodeId) -> Result<bool, QuorumError> {
        match verdict {
            Verdict::Admit => return Ok(true),
            Verdict::Forgot => return self.step(Event::Forgot).map(|_| true),
            Verdict::Stop => drop(self.step(Event::Contradicted)?),
            Verdict::Ignore => {}
        }
        if self.history.strangers().contains_key(&sender) {
            self.strangers_seen.insert(sender, self.env.now());
            self.publish_status();
        }
        Ok(false)
    }

    /// Forgets the strangers that have been silent for a while. A node that has given up keeps them
    /// as the reason.
    pub(super) fn forget_silent_strangers(&mut self) {
        let (now, known) = (self.env.now(), self.strangers_seen.len());
        if self.state.is_contradicted() {
            return;
        }
        self.strangers_seen.retain(|id, seen| {
            let is_recent = now < *seen + STRANGER_TIMEOUT;
            if !is_recent {
                self.history.forget(*id);
            }
            is_recent
        });
        if self.strangers_seen.len() < known {
            self.publish_status();
        }
    }

    /// Returns the most serious trouble with the history.
    pub(super) fn trouble(&self) -> Option<Trouble> {
        if self.state.is_contradicted() {
            Some(Trouble::Contradicted)
        } else if !self.history.strangers().is_empty() {
            Some(Trouble::Strangers)
        } else if self.state.loss().is_some() {
            Some(Trouble::Repairing)
        } else {
            self.damaged_before.map(|_| Trouble::Damaged)
        }
    }

    /// Publishes the description of the trouble, and logs it when it begins or ends.
    pub(super) fn report(&mut self, trouble: Option<Trouble>) {
        if trouble.is_none() && self.reported.is_none() {
            return;
        }
        let text = trouble.map(|trouble| self.describe_trouble(trouble));
        if std::mem::replace(&mut self.reported, trouble) != trouble {
            match (trouble, &text) {
                (Some(Trouble::Contradicted), Some(text)) => tracing::error!("{text}"),
                (_, Some(text)) => tracing::warn!("{text}"),
                (_, None) => tracing::info!("The metadata log of this node is in order again"),
            }
        }
        self.env.trouble(text);
    }

    fn describe_trouble(&self, trouble: Trouble) -> String {
        let own = self.history.claim(&self.state);
        let (id, mut others) = (own.replica.id, String::new());
        for (id, stranger) in self.history.strangers() {
            // Writing to a string cannot fail.
            let _ = write!(others, " {}.", describe_stranger(*id, stranger));
        }
        let own = format!("Node {id} {}.", describe_claim(&own));
        let reset = "kraftig quorum reset --config FILE --fetch-again";
        let is_static = !self.state.config().voters.is_empty();
        let key =
            format!("controller.quorum.{}", if is_static { "voters" } else { "bootstrap.servers" });
        // The node cannot distinguish a new disk from an accident, so it states only what it finds.
        let finding = if self.state.log().position() == Position::default() {
            "has an empty metadata log, as on a new disk or in a new cluster"
        } else {
            "may have lost metadata records or votes"
        };
        match trouble {
            Trouble::Contradicted => format!(
                "The cluster has two histories of metadata, so node {id} has stopped serving and keeps its files. {own}{others} \
                 Stop this node. If the others are right, run `{reset}` with its configuration, check its {key}, and \
                 start it. If this node is right, stop the others too, and give them their disks back or reset them"
            ),
            Trouble::Strangers => format!(
                "Node {id} ignores nodes that do not share its history of metadata. {own}{others} \
                 Stop the nodes that are wrong, check their {key}, and run `{reset}` with their configuration"
            ),
            Trouble::Repairing if self.state.is_unsure() => format!(
                "Node {id} {finding}. It neither votes nor counts for a majority until \
                 all other voters have answered it{}. If a voter is gone for good, stop this node and run `kraftig quorum reset \
                 --config FILE --accept-loss`",
                missing(&self.state.unanswered())
            ),
            Trouble::Repairing => format!(
                "Node {id} has lost metadata records: its log ends at {}, and may have reached {}. Until it has fetched them from a leader, \
                 it does not lead, and votes only for a node that has them. If no node has them, stop it and run `kraftig quorum reset \
                 --config FILE --accept-loss`",
                at(self.state.log().position()),
                at(self.state.loss().map_or_default(|loss| loss.had)),
            ),
            Trouble::Damaged => format!(
                "The metadata log or a snapshot of node {id} is damaged on its disk. The node does not send that part, and replaces it by a \
                 snapshot of the metadata in its memory"
            ),
        }
    }
}

fn at(Position { epoch, end }: Position) -> String {
    format!("offset {end} of epoch {epoch}")
}

fn ids(nodes: &[NodeId]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

fn missing(voters: &[NodeId]) -> String {
    if voters.is_empty() { String::new() } else { format!(". Missing: {}", ids(voters)) }
}

fn describe_claim(claim: &Claim) -> String {
    let role = if claim.leads { "leads" } else { "is in" };
    let (epoch, voters, committed) = (claim.epoch, ids(&claim.voters), at(claim.committed));
    format!("{role} epoch {epoch} with the voters [{voters}], and has committed up to {committed}")
}

fn describe_stranger(id: NodeId, Stranger { conflict, claim }: &Stranger) -> String {
    let has = claim.as_ref().map_or_else(|| "leads".to_owned(), describe_claim);
    let why = match conflict {
        Conflict::Origin => "their first records differ".to_owned(),
        Conflict::TwoLeaders(epoch) => format!("they have different records of epoch {epoch}"),
        Conflict::Committed(record) => {
            format!("only one of them has the committed record before {}", at(*record))
        }
        Conflict::Voters => "they are configured with different voters".to_owned(),
    };
    format!("Node {id} {has}: {why}")
}
