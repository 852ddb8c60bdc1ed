//! Detects a broker that receives no metadata, although the active controller answers its
//! heartbeats.
//!
//! Offsets do not show that: with `metadata.max.idle.interval.ms=0`, the log of an idle cluster
//! does not grow. But the leader answers each fetch, also without records.

use std::time::Duration;

use kraftig_host::clock::Instant;
use kraftig_spec::types::Offset;

use super::timers::millis;
use crate::broker::Broker;
use crate::quorum::QuorumStatus;

#[derive(Default)]
pub(super) struct Stall {
    /// The end of the metadata log at the last heartbeat.
    end: Offset,
    /// The first of the consecutive answered heartbeats at which the node did not follow.
    since: Option<Instant>,
    is_stalled: bool,
}

impl Stall {
    /// Publishes and logs the begin and the end of a stall.
    pub(super) fn heartbeat_ended(&mut self, broker: &Broker, is_answered: bool) {
        let (status, session_ms) =
            (broker.quorum.status(), broker.config.broker.session_timeout_ms);
        self.observe(&status, is_answered, millis(session_ms), Instant::now());
        match (broker.is_stalled(), self.is_stalled) {
            (false, true) => tracing::warn!(
                "The metadata of this broker has stalled at offset {}: the active controller answers its heartbeats, but no fetch of \
                 the metadata log has succeeded for {session_ms} ms. Check the disk of the metadata log and the earlier warnings, and \
                 run `kraftig quorum explain`",
                status.end
            ),
            (true, false) => tracing::info!("This broker receives metadata again"),
            _ => {}
        }
        broker.set_stalled(self.is_stalled);
    }

    fn observe(&mut self, status: &QuorumStatus, is_answered: bool, limit: Duration, now: Instant) {
        let has_advanced = std::mem::replace(&mut self.end, status.end) < status.end;
        if status.is_following || has_advanced {
            (self.since, self.is_stalled) = (None, false);
        } else if is_answered {
            self.is_stalled |= now - *self.since.get_or_insert(now) > limit;
        } else {
            // Without a controller, there is no metadata to miss.
            self.since = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_answered_heartbeats_without_fetches_are_a_stall() {
        let (mut stall, start, limit) = (Stall::default(), Instant::now(), Duration::from_secs(9));
        for (seconds, end, is_following, is_answered, is_stalled) in [
            // An idle cluster.
            (0, 5, true, true, false),
            (60, 5, true, true, false),
            // An outage of the controllers, and its end.
            (61, 5, false, true, false),
            (80, 5, false, false, false),
            (81, 5, false, true, false),
            // Fetches succeed between the heartbeats.
            (95, 6, false, true, false),
            (96, 6, false, true, false),
            (105, 6, false, true, false),
            (106, 6, false, true, true),
            (120, 6, false, false, true),
            (121, 6, true, true, false),
        ] {
            let status = QuorumStatus { end: Offset(end), is_following, ..QuorumStatus::default() };
            stall.observe(&status, is_answered, limit, start + Duration::from_secs(seconds));
            assert_eq!(stall.is_stalled, is_stalled, "after {seconds} s");
        }
    }
}
