//! What a replica does when its files are damaged: it notices that, contains it, and repairs it.
//!
//! A committed record survives while one replica has it intact. There are two kinds of damage:
//!
//! * A *hole* is a range of offsets inside a log whose batches are missing or wrong. The log still
//!   has its end and its leader epochs, so the replica continues to replicate. A [`Scan`] finds the
//!   holes of a segment. Readers get an error for them: see [`Holes`].
//! * A [`LostEnd`] is a log that ends before records that it had flushed. It looks like the log of
//!   a slow follower, so replication repairs it. But if it led, the others would truncate to it.
//!
//! A [`start`] finds much of both by comparing the files with the [`manifest`] and the checkpoints.
//!
//! In both cases the replica *resigns*: it has itself removed from the in-sync and the eligible
//! replicas, like one on a failed disk. A replica that would mislead the others as their leader is
//! also *withheld*: it does not lead, even if it is elected. [`Containment`] decides both.
//!
//! A hole closes if its [file is intact](OwnFile) again. An error is no sign that records are gone:
//! see [`Reading`].
//!
//! Otherwise it gets the batches of another replica, the *donor*, if they are the same history
//! ([`Offered::fits`], [`Evidence::required_trust`]) and no compaction stands in the way
//! ([`Splice::verdict`]). A [`round`] selects the donors, and decides when the whole log is copied
//! again instead. A hole without a donor stays until an operator gives it up. Only if no donor can
//! exist does a replica give up [missing](Remains::are_missing) records by itself.
//!
//! A replica whose disk is full resigns in the same way, so that the others go on without it.
//!
//! The rules that need the state of a replica are methods of
//! [`Replica`](crate::partition::Replica), and run in its [`step`](crate::partition::step).

mod containment;
mod epoch_scan;
mod excerpt;
mod holes;
pub mod manifest;
#[cfg(feature = "mutants")]
pub mod mutant;
mod notice;
mod own_file;
mod replica;
pub mod round;
mod scan;
mod splice;
pub mod start;
pub mod trace;
mod trust;

#[cfg(all(test, not(feature = "model")))]
mod tests;

pub use containment::{Condition, Containment, Situation, Verdict};
#[cfg(feature = "model")]
pub(crate) use containment::{Disk, Outlook, Phase};
pub use epoch_scan::EpochScan;
pub use excerpt::{AbortCheck, is_in_place};
pub use holes::Holes;
pub use notice::{
    Doubts, LostEnd, Remains, Repeats, Rereads, ValidFile, gap_is_hole, log_start, truncates_at_gap,
};
pub use own_file::{OwnFile, Reading};
pub use replica::committed_cut;
pub use scan::Scan;
pub use splice::{Offered, Remedy, Splice};
pub use trust::{Digest, Evidence, Trust};
