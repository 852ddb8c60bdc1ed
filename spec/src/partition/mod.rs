//! Replication of a partition: the state of one replica (KIP-101, 279, 320, 497, 841, 903, 966).
//!
//! Followers fetch the records after their log end offset from the leader, which acknowledges all
//! records before it. The leader maintains the set of in-sync replicas (ISR): it requests changes
//! from the controller when a replica has caught up or lags. It advances the high watermark to the
//! smallest log end offset in the ISR. All records before the high watermark are committed.
//!
//! [`step`] applies an [`Event`] and returns the [`Effect`]s to run. [`requests`] returns the
//! request to send. The log belongs to the caller: a step reads its offsets and epochs through
//! [`Log`], but no records. Only [`lag`] and [`Retries`] depend on time.
//!
//! Clients do not change the replica. [`Replica::admit`], [`Replica::delay`] and [`PendingWrites`]
//! decide when their writes are acknowledged. [`Replica::serves`] and [`Isolation::visible_end`]
//! decide what they may read.

mod alter;
pub mod client_trace;
mod epochs;
mod event;
mod follower;
pub mod lag;
mod leader;
#[cfg(feature = "mutants")]
pub mod mutant;
pub mod properties;
mod read;
mod report;
mod state;
pub mod trace;
mod write;

#[cfg(all(test, not(feature = "model")))]
mod log_start_tests;
#[cfg(all(test, not(feature = "model")))]
mod tests;

pub use alter::{IsrRequest, Retries, Retry};
pub use epochs::Epochs;
pub use event::{
    AlterFailure, Altered, Answer, Effect, EpochEnd, Event, Fetch, FetchAnswer, FetchError,
    Fetched, IsrMember, Request,
};
pub use read::{Ends, Isolation, Reader};
pub use report::{LogReport, MAX_REPORTED_EPOCHS, must_flush_to_report};
pub use state::{Asked, Known, Leader, Log, NotWritable, Peer, Replica, Role, Unreadable};
pub use write::{Acks, Delay, PendingWrites, WriteFailure, safe_end};

use crate::types::NodeId;

/// Applies an event and returns the effects, which must run in their order.
///
/// `joins` returns whether a live replica outside the ISR is about to join it. The high watermark
/// waits for such a replica, which could otherwise never catch up with a busy partition.
pub fn step(
    replica: &mut Replica,
    log: &impl Log,
    joins: &dyn Fn(NodeId) -> bool,
    event: Event,
) -> Vec<Effect> {
    let mut effects = Vec::new();
    match event {
        Event::Known(known) => replica.apply_metadata(known, log, &mut effects),
        Event::Grown => {}
        Event::Fetch(fetch) => replica.handle_fetch_request(&fetch, log, &mut effects),
        Event::Fetched(answer) => replica.handle_fetch_response(&answer, log, &mut effects),
        Event::NotAppended => replica.handle_failed_append(log),
        Event::Add(id) => replica.maybe_expand_isr(id),
        Event::Drop(ids) => replica.maybe_shrink_isr(&ids),
        Event::Altered(altered) => replica.handle_alter_partition_response(altered),
    }
    replica.maybe_advance_high_watermark(log, joins, &mut effects);
    effects
}

/// Returns the request that the replica has to send now. Requests are a function of the state, so a
/// lost one is sent again.
pub fn requests(replica: &Replica, log: &impl Log) -> Option<Request> {
    match replica.role() {
        Role::Idle => None,
        Role::Follower => replica.fetch_request(log),
        Role::Leader(leader) => leader.alter_partition_request(replica),
    }
}
