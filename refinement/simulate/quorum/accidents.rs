//! Accidents, in which a disk loses what it has flushed or a voter has a wrong configuration, and
//! the operator that resolves them.
//!
//! There is one accident at a time, and only within the guarantees:
//!
//! * The marks of a damaged log say how far it was flushed, but are not flushed with each commit.
//!   So the files of the victim are flushed, and it keeps its power while it runs on damaged ones.
//! * Only another node can reveal a blank disk, an older copy or a lone voter. The first message
//!   of any voter must do so. So all other voters have stored that the victim held more.

use std::time::Duration;

use kraftig_log::quorum_state;
use kraftig_server::quorum::{QuorumError, Trouble, fetch_again};
use kraftig_spec::quorum::{Claim, Position};
use kraftig_spec::types::Offset;

use super::cluster::Cluster;
use super::disks::{self, Archive, Damage};
use super::network::MAX_DELAY;
use super::node::{Node, id};
use super::{Counts, Failure};

/// The kind of an accident.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The node may be running.
    Damage(Damage),
    /// Its `quorum-state` is emptied.
    EmptyState,
    /// Its `quorum-state` is removed.
    LostState,
    BlankDisk,
    /// Its directory is replaced by an older copy.
    OldCopy,
    /// It is configured as the only voter.
    LoneVoter,
}

const KINDS: [Kind; 10] = [
    Kind::Damage(Damage::FlippedBit),
    Kind::Damage(Damage::ZeroSector),
    Kind::Damage(Damage::CutSegment),
    Kind::Damage(Damage::LostSegment),
    Kind::Damage(Damage::BadSnapshot),
    Kind::EmptyState,
    Kind::LostState,
    Kind::BlankDisk,
    Kind::OldCopy,
    Kind::LoneVoter,
];

impl Kind {
    fn count(self, counts: &mut Counts) -> &mut u64 {
        match self {
            Self::Damage(Damage::FlippedBit) => &mut counts.flipped_bits,
            Self::Damage(Damage::ZeroSector) => &mut counts.zero_sectors,
            Self::Damage(Damage::CutSegment) => &mut counts.cut_segments,
            Self::Damage(Damage::LostSegment) => &mut counts.lost_segments,
            Self::Damage(Damage::BadSnapshot) => &mut counts.bad_snapshots,
            Self::EmptyState => &mut counts.empty_states,
            Self::LostState => &mut counts.lost_states,
            Self::BlankDisk => &mut counts.blank_disks,
            Self::OldCopy => &mut counts.old_copies,
            Self::LoneVoter => &mut counts.lone_voters,
        }
    }

    /// Whether the victim can notice the accident only by the claims of other nodes.
    fn needs_witnesses(self) -> bool {
        matches!(self, Self::BlankDisk | Self::OldCopy | Self::LoneVoter)
    }
}

/// An accident that is not resolved yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Accident {
    pub(super) victim: usize,
    pub(super) kind: Kind,
    /// The end of the committed records that the victim had flushed.
    pub(super) held: Position,
    /// The number of batches that were committed before the accident.
    committed: usize,
    stage: Stage,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// The victim has not started since its files were damaged. It is restarted at `until`.
    Latent { until: Duration },
    /// The victim is configured as the only voter.
    Misconfigured,
    /// The victim needs no more help. The accident is not resolved before `until`.
    Recovering { until: Duration },
}

/// A copy of a node's directory.
struct Backup {
    node: usize,
    /// The end of the log in it.
    end: Offset,
    files: Archive,
}

/// The accidents of a run.
pub(super) struct Accidents {
    pub(super) is_enabled: bool,
    pub(super) current: Option<Accident>,
    /// The accidents and the actions of the operator so far, for the report of a failure.
    pub(super) timeline: Vec<String>,
    /// The next accident, which waits for its preconditions.
    next: Kind,
    backup: Option<Backup>,
}

impl Accidents {
    /// Consecutive seeds begin with different kinds, so that few seeds have them all.
    pub(super) fn new(seed: u64, is_enabled: bool) -> Self {
        let next = KINDS[(seed % KINDS.len() as u64) as usize];
        Self { is_enabled, current: None, timeline: Vec::new(), next, backup: None }
    }

    /// Whether the node has not started since its files were damaged.
    pub(super) fn is_latent_on(&self, node: usize) -> bool {
        self.current.is_some_and(|it| it.victim == node && matches!(it.stage, Stage::Latent { .. }))
    }

    /// Whether the node may stop with this error, because it has read damaged files.
    pub(super) fn excuses(&self, node: usize, error: &QuorumError) -> bool {
        let is_of_files = matches!(
            error,
            QuorumError::Batch { .. }
                | QuorumError::Unreadable(_)
                | QuorumError::Cut { .. }
                | QuorumError::Log(_)
                | QuorumError::Disk(_)
                | QuorumError::Snapshot(_)
        );
        is_of_files && self.is_latent_on(node)
    }

    fn enter(&mut self, stage: Stage) {
        if let Some(accident) = &mut self.current {
            accident.stage = stage;
        }
    }
}

/// Whether a claim says that the node has held records beyond `end`.
fn shows_more(claim: Option<&Claim>, node: usize, end: Offset) -> bool {
    claim.is_some_and(|claim| claim.held.iter().any(|held| held.0 == id(node) && held.1 > end))
}

impl Cluster {
    /// Attends to the current accident, or possibly causes the next one.
    pub(super) fn operate(&mut self) -> Result<(), Failure> {
        match self.accidents.current {
            Some(accident) if self.nodes[accident.victim].is_up() => self.attend_to(accident),
            None if !self.faults_ended => self.try_next_accident(),
            _ => Ok(()),
        }
    }

    /// Prepares the start of a node, which then finds its latent damage.
    pub(super) fn end_latent_damage(&mut self, node: usize) -> Result<(), Failure> {
        if self.accidents.is_latent_on(node) {
            self.flush_files(node)?;
            self.nodes[node].begin_trace();
            self.note(node, "starts with its damage");
            self.accidents.enter(Stage::Recovering { until: self.now });
        }
        Ok(())
    }

    fn try_next_accident(&mut self) -> Result<(), Failure> {
        if self.accidents.backup.is_none() {
            self.take_backup()?;
        }
        if !self.random.percent(25) {
            return Ok(());
        }
        let kind = self.accidents.next;
        // `kept` is the end of the log that the victim is left with, as far as witnesses matter.
        let (victim, kept) = if kind == Kind::OldCopy {
            let Some(backup) = &self.accidents.backup else { return Ok(()) };
            (backup.node, backup.end)
        } else {
            (self.pick_node(), Offset::ZERO)
        };
        if !self.is_possible(kind, victim, kept)? {
            return Ok(());
        }
        if kind.needs_witnesses() {
            for node in 0..self.nodes.len() {
                self.flush_files(node)?;
            }
            self.drop_requests(victim, |claim| !shows_more(claim, victim, kept));
        }
        self.accidents.next = self.random.pick(&KINDS);
        *kind.count(&mut self.counts) += 1;
        let held = self.nodes[victim].claim.as_ref().map_or_default(|it| it.committed);
        let committed = self.log.committed();
        let stage = self.strike(kind, victim)?;
        self.accidents.current = Some(Accident { victim, kind, held, committed, stage });
        Ok(())
    }

    fn take_backup(&mut self) -> Result<(), Failure> {
        let node = self.pick_node();
        if self.nodes[node].has_records() {
            let files = Archive::of(&self.nodes[node].directory())?;
            self.accidents.backup = Some(Backup { node, end: self.nodes[node].status.end, files });
        }
        Ok(())
    }

    /// Whether the accident can happen now, within the guarantees.
    fn is_possible(&self, kind: Kind, victim: usize, kept: Offset) -> Result<bool, Failure> {
        if !self.nodes[victim].has_records() {
            return Ok(false);
        }
        if let Kind::Damage(damage) = kind {
            return Ok(!damage.targets(&self.nodes[victim].directory())?.is_empty());
        }
        let is_witness =
            |node: &Node| node.is_up() && shows_more(node.claim.as_deref(), victim, kept);
        let mut others = self.nodes.iter().filter(|node| node.index != victim);
        Ok(!kind.needs_witnesses() || others.all(is_witness))
    }

    /// Causes an accident, and returns its first stage.
    fn strike(&mut self, kind: Kind, victim: usize) -> Result<Stage, Failure> {
        let directory = self.nodes[victim].directory();
        self.flush_files(victim)?;
        if let Kind::Damage(damage) = kind
            && self.random.percent(50)
        {
            self.counts.while_running += 1;
            self.note(victim, &format!("{kind:?} while it runs"));
            damage.apply(&directory, &mut self.random)?;
            return Ok(Stage::Latent { until: self.now + self.random.millis(100..=6_000) });
        }
        self.note(victim, &format!("{kind:?} while it is down"));
        self.restart(victim)?;
        self.flush_files(victim)?;
        self.nodes[victim].begin_trace();
        match kind {
            Kind::Damage(damage) => damage.apply(&directory, &mut self.random)?,
            Kind::EmptyState => disks::empty(&directory.join(quorum_state::FILE_NAME))?,
            Kind::LostState => disks::remove(&directory.join(quorum_state::FILE_NAME))?,
            Kind::BlankDisk => disks::wipe(&directory)?,
            Kind::OldCopy => {
                let backup = self.accidents.backup.take().expect("it has determined the victim");
                backup.files.restore(&directory)?;
            }
            Kind::LoneVoter => {
                self.nodes[victim].is_misconfigured = true;
                return Ok(Stage::Misconfigured);
            }
        }
        Ok(Stage::Recovering { until: self.now })
    }

    /// Acts as the controller and the operator of a running victim.
    fn attend_to(&mut self, accident: Accident) -> Result<(), Failure> {
        let Accident { victim, committed, stage, .. } = accident;
        let status = self.nodes[victim].status;
        match stage {
            // A follower may never read its damaged files.
            Stage::Latent { until } if until <= self.now => self.restart(victim)?,
            Stage::Latent { .. } if status.needs_snapshot => self.take_snapshot(victim)?,
            Stage::Latent { .. } => {}
            Stage::Misconfigured => {
                // If the others have deleted the records that contradict the victim's, it reports
                // only strangers. The way out is the same.
                let percent = match status.trouble {
                    Some(Trouble::Contradicted) => 50,
                    Some(Trouble::Strangers) => 10,
                    _ => 0,
                };
                if self.random.percent(percent) {
                    self.reset(victim)?;
                }
            }
            Stage::Recovering { until } => {
                let has_caught_up = self.nodes[victim].delivered > committed;
                let is_quiet = self.nodes.iter().all(|node| node.status.trouble.is_none());
                if until <= self.now && has_caught_up && is_quiet {
                    // After a power loss, outdated marks would begin another repair.
                    self.flush_files(victim)?;
                    self.note(victim, "has recovered");
                    self.counts.resolved += 1;
                    self.accidents.current = None;
                }
            }
        }
        Ok(())
    }

    /// Does what `kraftig quorum reset --fetch-again` does, and corrects the configuration.
    fn reset(&mut self, victim: usize) -> Result<(), Failure> {
        self.note(victim, "is reset");
        self.nodes[victim].keep_power();
        self.restart(victim)?;
        let node = &mut self.nodes[victim];
        fetch_again(&node.directory(), node.replica(), true)
            .map_err(|error| Failure::Reset(id(victim), error))?;
        node.is_misconfigured = false;
        node.begin_trace();
        // Its last responses may still arrive, and make it a stranger again.
        self.accidents.enter(Stage::Recovering { until: self.now + MAX_DELAY });
        Ok(())
    }

    fn flush_files(&self, node: usize) -> Result<(), Failure> {
        self.nodes[node].keep_power();
        Ok(disks::flush(&self.nodes[node].directory())?)
    }

    fn note(&mut self, node: usize, what: &str) {
        let seconds = self.now.as_secs_f64();
        self.accidents.timeline.push(format!("{seconds:7.3} s  node {}: {what}", id(node)));
    }
}
