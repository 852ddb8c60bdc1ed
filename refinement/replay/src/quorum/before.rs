//! The disk before the last effect, which a crash may have prevented.

use kraftig_spec::quorum::properties::Entry;
use kraftig_spec::quorum::{Effect, ElectionState, VotersAt};
use kraftig_spec::types::{Offset, SnapshotId};

use super::disk::{Content, Disk};

/// The data to undo the last effect on the disk.
pub enum Before {
    Election(ElectionState),
    Appended {
        batches: usize,
        voters: Vec<VotersAt>,
    },
    Truncated {
        removed: Vec<Entry<Content>>,
        voters: Vec<VotersAt>,
    },
    /// A snapshot was renamed to its final name.
    Installed {
        latest: SnapshotId,
    },
    Cleaned {
        start: SnapshotId,
    },
    /// The log files were removed one by one.
    Replaced {
        log: Vec<Entry<Content>>,
        start: SnapshotId,
        voters: Vec<VotersAt>,
    },
}

impl Before {
    pub fn of(effect: &Effect<u32>, disk: &Disk) -> Option<Self> {
        match effect {
            Effect::WriteElectionState { .. } => Some(Self::Election(disk.election)),
            Effect::Append { .. } => {
                Some(Self::Appended { batches: disk.log.len(), voters: disk.voters.clone() })
            }
            Effect::Truncate { to } => {
                let removed = disk.log.iter().filter(|entry| entry.end > *to).cloned().collect();
                Some(Self::Truncated { removed, voters: disk.voters.clone() })
            }
            Effect::InstallSnapshot { .. } => Some(Self::Installed { latest: disk.latest }),
            Effect::CleanLog { .. } => Some(Self::Cleaned { start: disk.start }),
            Effect::ReplaceLog { .. } => {
                let (log, voters) = (disk.log.clone(), disk.voters.clone());
                Some(Self::Replaced { log, start: disk.start, voters })
            }
            _ => None,
        }
    }

    /// Returns the disks on which the effect that has resulted in `disk` is not complete.
    pub fn incomplete(self, disk: &Disk) -> Vec<Disk> {
        // A log without files begins at offset 0, wherever the removed ones began.
        let without_files = matches!(self, Self::Replaced { .. }).then(|| Disk {
            log: Vec::new(),
            flushed: Offset::ZERO,
            start: SnapshotId::NONE,
            voters: Vec::new(),
            ..*disk
        });
        [self.undo(disk.clone())].into_iter().chain(without_files).collect()
    }

    fn undo(self, mut disk: Disk) -> Disk {
        match self {
            Self::Election(election) => disk.election = election,
            Self::Appended { batches, voters } => {
                disk.log.truncate(batches);
                disk.voters = voters;
            }
            // An interrupted truncation may have removed a part of the entries, so none of them
            // count as flushed.
            Self::Truncated { removed, voters } => {
                disk.log.extend(removed);
                disk.voters = voters;
            }
            Self::Installed { latest } => disk.latest = latest,
            Self::Cleaned { start } => disk.start = start,
            Self::Replaced { log, start, voters } => {
                (disk.log, disk.start, disk.flushed) = (log, start, start.end);
                disk.voters = voters;
            }
        }
        disk
    }
}
