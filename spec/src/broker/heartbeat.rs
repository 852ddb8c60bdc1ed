//! When a process sends heartbeats, and what follows from their results.

use kraftig_mutable::mutable;

use super::event::{Effect, Effects, HeartbeatResult, Timer};
use super::state::{Exchange, Metadata, Phase, State};
use crate::types::DirectoryId;

#[mutable]
impl State {
    pub(super) fn send_heartbeat(&mut self, effects: &mut Effects) {
        self.heartbeat = Exchange::Pending;
        self.is_heartbeat_due = false;
        self.has_unreported_metadata = false;
        effects.push(Effect::SendHeartbeat(self.heartbeat_request()));
    }

    /// Sends a heartbeat now, or after the result of the pending one.
    pub(super) fn request_heartbeat(&mut self, effects: &mut Effects) {
        if self.heartbeat == Exchange::Pending {
            self.is_heartbeat_due = true;
        } else {
            self.send_heartbeat(effects);
        }
    }

    /// Limits the rate of heartbeats.
    pub(super) fn pause_heartbeats(&mut self, effects: &mut Effects) {
        self.heartbeat = Exchange::Paused;
        effects.push(Effect::SetTimer(Timer::HeartbeatPause));
    }

    /// Handles the result of a heartbeat of a process that does not serve yet.
    pub(super) fn handle_joining_heartbeat(
        &mut self,
        result: HeartbeatResult,
        effects: &mut Effects,
    ) {
        match result {
            HeartbeatResult::Accepted(reply) if reply.is_caught_up && !reply.is_fenced => {
                self.phase = Phase::Unfenced;
                self.heartbeat = Exchange::Idle;
                // The broker may be fenced again before it has replayed that it was unfenced, so
                // the heartbeats continue.
                effects.push(Effect::SetTimer(Timer::HeartbeatInterval));
                self.maybe_serve(effects);
            }
            _ => {
                self.phase = Phase::Fenced;
                self.pause_heartbeats(effects);
            }
        }
    }

    /// Schedules the next heartbeat of a serving broker, whatever the result of the last one was.
    pub(super) fn handle_serving_heartbeat(&mut self, effects: &mut Effects) {
        if self.is_heartbeat_due {
            self.send_heartbeat(effects);
        } else {
            effects.push(Effect::SetTimer(Timer::HeartbeatInterval));
            self.pause_heartbeats(effects);
        }
    }

    pub(super) fn end_heartbeat_pause(&mut self, effects: &mut Effects) {
        self.heartbeat = Exchange::Idle;
        if self.phase == Phase::Serving {
            self.maybe_report_metadata(effects);
        } else {
            self.send_heartbeat(effects);
        }
    }

    pub(super) fn handle_metadata(&mut self, metadata: Metadata, effects: &mut Effects) {
        self.has_unreported_metadata |= metadata.end > self.metadata.end;
        self.metadata = metadata;
        match self.phase {
            Phase::CatchingUp => self.maybe_finish_catching_up(effects),
            Phase::Unfenced => self.maybe_serve(effects),
            Phase::Serving => {
                self.maybe_report_metadata(effects);
                self.maybe_register_directories(effects);
            }
            _ => {}
        }
    }

    /// Sends a heartbeat before its time if another broker waits for it, or if this broker is
    /// fenced although it runs.
    fn maybe_report_metadata(&mut self, effects: &mut Effects) {
        let is_fenced = self.own_registration().is_some_and(|registered| registered.is_fenced);
        let is_needed = self.metadata.is_waited_for || is_fenced;
        if self.heartbeat == Exchange::Idle && self.has_unreported_metadata && is_needed {
            self.send_heartbeat(effects);
        }
    }

    /// The controller moves the leaderships of a failed directory when a heartbeat reports it.
    pub(super) fn handle_failed_directory(&mut self, id: DirectoryId, effects: &mut Effects) {
        if self.failed_directories.contains(&id) {
            return;
        }
        self.failed_directories.push(id);
        if self.phase == Phase::Serving {
            self.request_heartbeat(effects);
        }
    }
}
