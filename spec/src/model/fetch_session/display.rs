//! States and actions as text.

use std::fmt;

use super::actions::Action;
use super::model::FetchSession;
use super::state::{Client, Follower, Header, Phase, State};
use crate::model::kit::text::{join, text};
use crate::model::kit::{Describe, Fields, Model};
use crate::model::{Drawing, Lane, Transit};

display_as_debug!(State);

impl Describe for FetchSession {
    fn lanes(&self) -> Vec<Lane> {
        ["session", "partition"].map(Lane::node).into()
    }

    fn fields(&self, state: &State) -> Vec<Fields> {
        let State { session, partition, .. } = state;
        let marks = words([
            (!session.agenda.active().is_empty(), "active"),
            (session.is_notified, "notified"),
            (session.header != Header::Sent, "unsent"),
        ]);
        let follower = |it: Follower| {
            words([
                (it.is_in_sync, "in sync"),
                (!it.is_in_sync, "out of sync"),
                (it.is_idle, "idle"),
                (state.counts_as_lagging(), "lagging"),
                (!it.awaits_lag_check, "unchecked"),
            ])
        };
        vec![
            vec![
                ("state", phase(session.phase).to_owned()),
                ("offset", session.offset.to_string()),
                ("partition", marks),
                ("ignores", words([(session.ignores_commits, "commits")])),
            ],
            vec![
                ("end", partition.end.to_string()),
                ("high watermark", partition.high_watermark.to_string()),
                ("subscriptions", partition.subscriptions.to_string()),
                ("follower", text(state.follower.map(follower))),
            ],
        ]
    }

    fn draw(&self, _: &State, action: Action, _: &State) -> Drawing {
        use Action::{Agree, Alter, Append, CheckLag, Commit, Compare, Expand, Redirect, Shrink};
        let lane = match action {
            Compare | Action::Read { .. } | Agree | Action::Subscribe => {
                return Drawing::default().request(0, 1, action.to_string(), Transit::Delivered);
            }
            Append | Commit | Alter | Redirect | Shrink | Expand | CheckLag => 1,
            _ => 0,
        };
        Drawing::default().note(lane, action.to_string()).fault_if(Self::is_fault(action))
    }
}

fn words<const N: usize>(words: [(bool, &str); N]) -> String {
    join(words.into_iter().filter_map(|(applies, word)| applies.then_some(word)), " + ")
}

fn phase(phase: Phase) -> &'static str {
    match phase {
        Phase::Unopened => "not open",
        Phase::NoFetch => "no fetch",
        Phase::Comparing => "will compare",
        Phase::Reading => "will read",
        Phase::Agreeing => "will query the leader",
        Phase::Subscribing => "will subscribe",
        Phase::Ending => "will store the time",
        Phase::Checked => "has checked",
        Phase::Waiting => "waits",
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match *self {
            Self::Open(Client::Consumer) => "a consumer opens the session",
            Self::Open(Client::RackConsumer) => "a consumer in another rack opens the session",
            Self::Open(Client::Follower) => "a follower opens the session",
            Self::Fetch { listed, ignores_commits } => {
                let offset = text(listed.map(|offset| format!(" with offset {offset}")));
                let commits = if ignores_commits { ", and ignores commits" } else { "" };
                return write!(f, "a fetch arrives{offset}{commits}");
            }
            Self::Compare => "the leader sees the fetch",
            Self::Read { is_full: false } => "the check reads the partition",
            Self::Read { is_full: true } => "the check reads the partition for a full response",
            Self::Agree => "the leader decides whether the follower is idle",
            Self::Subscribe => "the check subscribes",
            Self::StoreTime => "the session stores the time of the fetch",
            Self::Respond => "the broker responds",
            Self::Throttle => "the broker throttles the response",
            Self::Wait => "the fetch waits",
            Self::Wake => "the fetch wakes up",
            Self::CommitTimer => "the timer for commits wakes the fetch",
            Self::Append => "the leader appends a record",
            Self::Commit => "a record is committed",
            Self::Alter => "the partition changes otherwise",
            Self::Redirect => "a replica in the consumer's rack catches up",
            Self::Shrink => "the follower is removed from the ISR",
            Self::Expand => "the follower joins the ISR",
            Self::CheckLag => "the leader checks for lag",
            Self::Elapse => "the maximum lag passes",
        })
    }
}
