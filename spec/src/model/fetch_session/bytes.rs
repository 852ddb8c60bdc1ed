//! States as bytes.

use super::ghost::{Ghost, Lag, Unread};
use super::state::{Follower, Header, Partition, Phase, Session, State};
use crate::fetch_session::{Agenda, Place};
use crate::model::kit::bytes::{Bytes, fields, variants};
use crate::partition::lag::Seen;
use crate::types::Offset;

impl Bytes for Seen {
    fn put(&self, to: &mut Vec<u8>) {
        [self.end.0, self.at_ms, self.leader_end.0, self.caught_up_ms].map(|it| it as i8).put(to);
    }

    fn take(from: &mut &[u8]) -> Self {
        let [end, at_ms, leader_end, caught_up_ms] = <[i8; 4]>::take(from).map(i64::from);
        Self { end: Offset(end), at_ms, leader_end: Offset(leader_end), caught_up_ms }
    }
}

fields!(Place { is_active, is_subscribed });
fields!(Agenda { active, places });
variants!(Phase {
    0 => Unopened,
    1 => NoFetch,
    2 => Comparing,
    3 => Reading,
    4 => Agreeing,
    5 => Subscribing,
    6 => Ending,
    7 => Checked,
    8 => Waiting,
});
variants!(Header { 0 => Changed, 1 => Found, 2 => Sent });
fields!(Session {
    phase,
    agenda,
    offset,
    header,
    may_redirect,
    is_notified,
    ignores_commits,
    is_first_check,
    needs_comparison,
    has_recent_fetch,
    has_begun
});
fields!(Partition { end, high_watermark, changes, subscriptions });
fields!(Follower { seen, is_in_sync, is_idle, awaits_lag_check });
variants!(Unread { 0 => Nothing, 1 => Commit, 2 => Other });
fields!(Lag { has_arrived, is_caught_up, first_end, may_be_caught_up });
fields!(Ghost { unread, lag });
state!(State { session, partition, follower, ghost });
