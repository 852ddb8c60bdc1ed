//! Writes new records to the disk steadily, so that few pages are ever dirty.
//!
//! Left to itself, the system collects gigabytes and then writes them at once. Appends that need
//! the disk meanwhile, for example to allocate blocks, wait behind all of them.

use std::sync::OnceLock;

use kraftig_host::thread::{self, channel};
use kraftig_log::WriteBack;

/// Maximum number of parts that wait for the thread. If the disk is slower than the appends,
/// further parts are left to the system.
const MAX_QUEUED_PARTS: usize = 1024;

/// The thread that writes back the segments of a log directory. It starts with the first part, and
/// ends when this is dropped.
#[derive(Debug, Default)]
pub(in crate::storage) struct WriteBackThread {
    queue: OnceLock<channel::Sender<WriteBack>>,
}

impl WriteBackThread {
    /// Schedules the write-back of a part. Does not block.
    pub(in crate::storage) fn add(&self, part: WriteBack) {
        let _ = self.queue.get_or_init(start).try_send(part);
    }
}

fn start() -> channel::Sender<WriteBack> {
    let (sender, mut receiver) = channel::to_thread::<WriteBack>(MAX_QUEUED_PARTS);
    let body = async move {
        while let Ok(part) = receiver.recv(None).await {
            part.start();
        }
    };
    let builder = std::thread::Builder::new().name("write-back".to_owned());
    if let Err(error) = thread::spawn(builder, body) {
        tracing::warn!("Cannot start a write-back thread: {error}. Writes may pause at times");
    }
    sender
}
