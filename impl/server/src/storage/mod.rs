//! The partitions of this node and their log directories, in layers. Each uses only those before
//! it, which a test checks: `directories`, `shared`, `partition`, `upkeep`, `hosting`.

mod directories;
mod hosting;
mod partition;
mod shared;
mod upkeep;

pub use directories::LogDir;
pub(crate) use directories::LogDirectory;
pub use hosting::ReplicaManager;
pub(crate) use hosting::TopicRef;
pub(crate) use hosting::blocked_disks::BlockedDisks;
pub(crate) use hosting::observe::trace_shutdown_files;
pub use hosting::recovery::OpenError;
pub(crate) use hosting::recovery::holds_replica;
pub(crate) use kraftig_spec::partition::{Isolation, Reader};
pub(crate) use partition::observe::describe_batches;
pub(crate) use partition::validate::{MAX_DECOMPRESSED, Prepared, Refusal, prepare};
pub(crate) use partition::{
    Aborts, Appended, Commit, Extent, FetchPosition, Figures, Located, Next, Offered, Partition,
    Readable, ReplicaFetch, SessionLink, Source, Taken, Visible, Waiter, Wanted, flush,
};
pub(crate) use shared::{
    COUNTS, Count, Download, Dropped, Key, MAX_WINDOW_BYTES, Prefix, RemoteJob, RemotePartition,
    RemoteReads, Search, Window,
};

/// Returns the time in milliseconds since 1970.
pub(crate) fn now_ms() -> i64 {
    kraftig_host::clock::unix_ms()
}
