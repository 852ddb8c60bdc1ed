//! One partition of a coordinator's topic, as request handlers access it.

use std::sync::Arc;

use kraftig_host::clock::Instant;
use kraftig_wire::ErrorCode;
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::timeout_at;

use super::cell::StateCell;
use super::{Output, StateMachine, Step};
use crate::net::ConnectionContext;
use crate::storage::Partition;

/// Sends the response to a request. The request fails if this is dropped.
pub(crate) type Reply<T> = oneshot::Sender<Result<T, ErrorCode>>;

/// A partition that this broker leads. Only its task changes the state.
pub(crate) struct Shard<C: StateMachine> {
    pub(crate) partition: Arc<Partition>,
    pub(super) leader_epoch: i32,
    pub(crate) state: Arc<StateCell<C>>,
    /// Requests with their times of arrival.
    pub(super) requests: mpsc::Sender<(Instant, Step<C>)>,
    pub(super) steps: mpsc::UnboundedSender<Step<C>>,
    pub(super) task: AbortHandle,
}

impl<C: StateMachine> Shard<C> {
    /// Stops the task. Pending requests fail.
    pub(super) fn stop(&self) {
        self.state.resign();
        self.task.abort();
    }

    /// Applies a request and returns its response, when all records that it depends on are
    /// committed. Requests of one connection are applied in the order in which they were sent.
    /// Fails immediately while the state is being loaded.
    pub(crate) async fn request<T: Send + 'static>(
        &self,
        connection: Option<&ConnectionContext>,
        request: impl FnOnce(&mut C, Reply<T>, &mut Output<C>) + Send + 'static,
    ) -> Result<T, ErrorCode> {
        let received = Instant::now();
        self.check()?;
        let (reply, response) = oneshot::channel();
        let step: Step<C> = Box::new(move |state, output| request(state, reply, output));
        let sent = match connection {
            Some(connection) => connection.send(&self.requests, (received, step)).await.is_ok(),
            None => self.requests.send((received, step)).await.is_ok(),
        };
        if !sent {
            return Err(ErrorCode::NOT_COORDINATOR);
        }
        response.await.unwrap_or_else(|_| {
            // The request was dropped.
            Err(self.check().err().unwrap_or(ErrorCode::COORDINATOR_NOT_AVAILABLE))
        })
    }

    /// Schedules a step that has no response.
    pub(crate) fn schedule(&self, step: impl FnOnce(&mut C, &mut Output<C>) + Send + 'static) {
        // The task may have stopped.
        let _ = self.steps.send(Box::new(step));
    }

    /// Reads the current state, which may include uncommitted changes.
    pub(crate) fn read<T>(&self, read: impl FnOnce(&C) -> T) -> Result<T, ErrorCode> {
        self.state.with(|state| read(state)).map_err(of_log)
    }

    /// Returns the error if requests would fail immediately.
    pub(crate) fn check(&self) -> Result<(), ErrorCode> {
        self.state.check()
    }
}

/// Waits for a response until `deadline`. Converts errors to those that clients of a coordinator
/// handle.
pub(crate) async fn with_deadline<T>(
    deadline: Instant,
    response: impl Future<Output = Result<T, ErrorCode>>,
) -> Result<T, ErrorCode> {
    let response = timeout_at(deadline, response).await;
    response.unwrap_or(Err(ErrorCode::REQUEST_TIMED_OUT)).map_err(of_log)
}

/// Maps an error of the log to one that clients of a coordinator handle.
pub(crate) fn of_log(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::NOT_LEADER_OR_FOLLOWER
        | ErrorCode::KAFKA_STORAGE_ERROR
        | ErrorCode::CORRUPT_MESSAGE => ErrorCode::NOT_COORDINATOR,
        // An error of the transaction coordinator: producers retry, and do not look up the group
        // coordinator again.
        ErrorCode::NETWORK_EXCEPTION => ErrorCode::COORDINATOR_LOAD_IN_PROGRESS,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        | ErrorCode::REQUEST_TIMED_OUT => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::MESSAGE_TOO_LARGE
        | ErrorCode::RECORD_LIST_TOO_LARGE
        | ErrorCode::INVALID_FETCH_SIZE => ErrorCode::UNKNOWN_SERVER_ERROR,
        error => error,
    }
}
