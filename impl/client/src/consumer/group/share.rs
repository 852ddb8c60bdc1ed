//! The membership in a share group (KIP-932). A member never has to give up a partition before
//! another one reads it, so heartbeats do not wait for the consumer.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use kraftig_host::task::spawn;
use kraftig_spec::collect::CollectTree as _;
use kraftig_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use kraftig_wire::{ErrorCode, Str, Uuid};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::coordinator::{Coordinator, LEAVE};
use super::new_member_id;
use crate::consumer::{GroupOptions, with_context};
use crate::delays;
use crate::{Bootstrap, Error, Options, check};

/// Minimum time between two heartbeats.
const MIN_INTERVAL: Duration = Duration::from_millis(100);

/// Partitions, by the ids of their topics.
type Assignment = BTreeSet<(Uuid, i32)>;

#[derive(Debug)]
pub(in crate::consumer) struct ShareGroup {
    pub(in crate::consumer) member_id: Str,
    coordinator: Arc<Coordinator>,
    assignments: watch::Receiver<Result<Assignment, Error>>,
    task: JoinHandle<()>,
}

impl ShareGroup {
    pub(in crate::consumer) fn join(
        bootstrap: Bootstrap,
        options: &Options,
        group_id: &str,
        rack: Option<&str>,
        topics: Vec<Str>,
    ) -> Result<Self, Error> {
        let member_id = new_member_id()?;
        let coordinator =
            Arc::new(Coordinator::new(bootstrap, options, &GroupOptions::new(group_id)));
        // The response to a request with topics has the assignment, even if an earlier one is lost.
        let request = ShareGroupHeartbeatRequest {
            group_id: group_id.into(),
            member_id: member_id.clone(),
            member_epoch: 0,
            rack_id: rack.map(Str::from),
            subscribed_topic_names: Some(topics),
        };
        let (sender, assignments) = watch::channel(Ok(Assignment::new()));
        let shared = coordinator.clone();
        let task = spawn(async move {
            let error = send_heartbeats(&shared, request, &sender).await;
            // The consumer may have stopped.
            let _ = sender.send(Err(with_context(&format!("Group {}", shared.options.id), error)));
        });
        Ok(Self { member_id, coordinator, assignments, task })
    }

    /// Waits for another assignment, or for the error that has ended the heartbeats.
    pub(in crate::consumer) async fn next_assignment(&mut self) -> Result<Assignment, Error> {
        // After the end of the task, its error remains.
        let _ = self.assignments.changed().await;
        self.assignments.borrow_and_update().clone()
    }

    /// Returns why the last heartbeat is repeated.
    pub(in crate::consumer) fn problem(&self) -> Option<Error> {
        self.coordinator.problem()
    }

    pub(in crate::consumer) async fn leave(mut self) -> Result<(), Error> {
        self.task.abort();
        // A later heartbeat could join the group again.
        let _ = (&mut self.task).await;
        // A member that could not join does not wait for the coordinator again.
        let has_failed = self.assignments.borrow().is_err() || self.problem().is_some();
        if has_failed && self.coordinator.member().epoch.is_none() {
            return Ok(());
        }
        let request = ShareGroupHeartbeatRequest {
            group_id: self.coordinator.group_id(),
            member_id: self.member_id.clone(),
            member_epoch: LEAVE,
            ..ShareGroupHeartbeatRequest::default()
        };
        let leave = async { self.coordinator.send(&request, |it| it.error_code).await.map(drop) };
        self.coordinator.leave_by(leave).await
    }
}

impl Drop for ShareGroup {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Reports why a heartbeat is repeated, once that has taken long.
async fn report_problems(coordinator: &Coordinator) -> Infallible {
    loop {
        sleep(delays::REPORT_AFTER).await;
        if let Some(error) = coordinator.problem() {
            let cause = format!(
                "Share group {} waits for its coordinator: {error}",
                coordinator.group_id()
            );
            delays::report(&cause, &delays::trying_again(None));
        }
    }
}

/// Sends heartbeats until the coordinator rejects the member for good.
async fn send_heartbeats(
    coordinator: &Coordinator,
    mut request: ShareGroupHeartbeatRequest,
    assignments: &watch::Sender<Result<Assignment, Error>>,
) -> Error {
    let mut assignment = Assignment::new();
    let mut delay = MIN_INTERVAL;
    loop {
        let sent = tokio::select! {
            biased;
            sent = coordinator.send(&request, |it| it.error_code) => sent,
            never = report_problems(coordinator) => match never {},
        };
        let response = match sent {
            Ok(response) => response,
            Err(error) => return error,
        };
        let is_removed = match ErrorCode(response.error_code) {
            ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_MEMBER_EPOCH => true,
            // The coordinator has no log of the group any more.
            ErrorCode::GROUP_ID_NOT_FOUND => request.member_epoch > 0,
            _ => false,
        };
        if is_removed {
            (request.member_epoch, delay) = (0, MIN_INTERVAL);
            sleep(delay).await;
            continue;
        }
        if let Err(error) = check(response.error_code, response.error_message.as_ref()) {
            return error;
        }
        request.member_epoch = response.member_epoch;
        coordinator.member().epoch = Some(response.member_epoch);
        if let Some(assigned) = response.assignment {
            let partitions = assigned.topic_partitions.into_iter().flat_map(|topic| {
                topic.partitions.into_iter().map(move |index| (topic.topic_id, index))
            });
            let partitions: Assignment = partitions.collect_tree();
            if partitions != assignment {
                assignment = partitions;
                // If the consumer has stopped, this task is about to be aborted.
                let _ = assignments.send(Ok(assignment.clone()));
            }
        }
        let interval = u64::try_from(response.heartbeat_interval_ms).unwrap_or_default();
        let interval = Duration::from_millis(interval).max(MIN_INTERVAL);
        // A new group gets its partitions with the first heartbeat after their initialization.
        sleep(if assignment.is_empty() { delay.min(interval) } else { interval }).await;
        delay = (delay * 2).min(interval);
    }
}
