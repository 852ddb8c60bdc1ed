//! Callers that wait until records are committed: producers with `acks=all`, and group
//! coordinators.

use std::collections::VecDeque;

use kraftig_wire::ErrorCode;
use tokio::sync::oneshot;

/// Completes when the records are committed, or with an error when they may never be.
pub(crate) type Commit = oneshot::Receiver<Result<(), ErrorCode>>;

/// Pending callers, by the high watermark that they wait for.
#[derive(Debug, Default)]
pub(super) struct DelayedProduces {
    waiting: VecDeque<(i64, oneshot::Sender<Result<(), ErrorCode>>)>,
    /// Size of `waiting` at which closed callers are removed.
    prune_at: usize,
}

/// Minimum value of `prune_at`.
const MIN_PRUNE_AT: usize = 64;

impl DelayedProduces {
    pub(super) fn watch(&mut self, end: i64) -> Commit {
        let (sender, commit) = oneshot::channel();
        // Most callers wait for the newest record.
        let behind = self.waiting.iter().rev().take_while(|(other, _)| *other > end).count();
        self.waiting.insert(self.waiting.len() - behind, (end, sender));
        if self.waiting.len() > self.prune_at {
            self.waiting.retain(|(_, sender)| !sender.is_closed());
            self.prune_at = (2 * self.waiting.len()).max(MIN_PRUNE_AT);
        }
        commit
    }

    /// Completes callers up to the high watermark. `has_min_isr`: the ISR has at least
    /// `min.insync.replicas` members.
    pub(super) fn complete_up_to(&mut self, high_watermark: i64, has_min_isr: bool) {
        let outcome =
            if has_min_isr { Ok(()) } else { Err(ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND) };
        while let Some((_, sender)) = self.waiting.pop_front_if(|(end, _)| *end <= high_watermark) {
            // The caller may have disconnected, here and below.
            let _ = sender.send(outcome);
        }
    }

    pub(super) fn fail(&mut self, error: ErrorCode) {
        for (_, sender) in self.waiting.drain(..) {
            let _ = sender.send(Err(error));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_are_completed_by_offset() {
        let mut delayed = DelayedProduces::default();
        let mut waiting = [5, 3, 7].map(|end| delayed.watch(end));
        delayed.complete_up_to(4, true);
        assert_eq!(waiting[1].try_recv(), Ok(Ok(())));
        assert!(waiting[0].try_recv().is_err());
        delayed.complete_up_to(5, false);
        let error = ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND;
        assert_eq!(waiting[0].try_recv(), Ok(Err(error)));
        delayed.fail(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        assert_eq!(waiting[2].try_recv(), Ok(Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)));
    }

    #[test]
    fn closed_callers_are_removed() {
        let mut delayed = DelayedProduces::default();
        let kept = delayed.watch(0);
        for end in 1..1000 {
            drop(delayed.watch(end));
        }
        assert!(delayed.waiting.len() <= MIN_PRUNE_AT + 1);
        delayed.complete_up_to(0, true);
        assert_eq!(kept.blocking_recv(), Ok(Ok(())));
    }
}
