//! What the requests and responses of a fetch session do not repeat (KIP-227).

use std::collections::HashMap;

use kraftig_spec::partition::client_trace::{FetchRequest, Partition, Position, Read};
use kraftig_spec::types::Offset;

/// The session epochs of a request with all partitions: it starts a session, or has none.
const FULL_REQUEST_EPOCHS: [i32; 2] = [0, -1];
const NO_SESSION: i32 = 0;

pub(super) type Positions = HashMap<Partition, (Position, Sent)>;

/// The offsets that a session has last sent for a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sent {
    /// The partition is new, or has had an error.
    Nothing,
    /// The trace lacks the offsets beside a divergence or a redirection.
    Unknown,
    Offsets {
        high_watermark: Offset,
        log_start: Offset,
    },
}

impl Sent {
    pub(super) fn of(read: &Read) -> Self {
        match read {
            Read::Served(it) | Read::Purged(it, _) => {
                Self::Offsets { high_watermark: it.high_watermark, log_start: it.log_start }
            }
            Read::Diverging(_) | Read::Redirected(_) => Self::Unknown,
            Read::Error(_) => Self::Nothing,
        }
    }
}

/// Returns whether the response with the session `id` has only the changes since the last one.
pub(super) fn is_incremental(request: &FetchRequest, id: i32) -> bool {
    id != NO_SESSION && !FULL_REQUEST_EPOCHS.contains(&request.session.1)
}

/// The sessions of a process, with the epoch of their next request. A session changes with each
/// response. It becomes unknown if a request had none, because the node may have applied it or not.
#[derive(Default)]
pub(super) struct Sessions(HashMap<i32, (i32, Positions)>);

impl Sessions {
    /// Removes the session of a request, and returns its positions after the request if they are
    /// known.
    pub(super) fn take(&mut self, request: &FetchRequest) -> Option<Positions> {
        let (id, epoch) = request.session;
        let known = self.0.remove(&id).filter(|(next, _)| *next == epoch);
        if FULL_REQUEST_EPOCHS.contains(&epoch) {
            let all = request.positions.iter().cloned();
            return Some(all.map(|(partition, it)| (partition, (it, Sent::Nothing))).collect());
        }
        let (_, mut positions) = known?;
        for (partition, position) in request.positions.iter().cloned() {
            positions.entry(partition).or_insert((position, Sent::Nothing)).0 = position;
        }
        for partition in &request.forgotten {
            positions.remove(partition);
        }
        Some(positions)
    }

    /// Stores the positions for the next request of the session `id`.
    pub(super) fn put(&mut self, id: i32, request: &FetchRequest, positions: Positions) {
        if id != NO_SESSION {
            self.0.insert(id, (request.session.1.checked_add(1).unwrap_or(1), positions));
        }
    }
}
