//! The client of the active controller, which runs on this node or on another one.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use kraftig_host::clock::Instant;
use kraftig_host::sync::lock;
use kraftig_spec::types::{Epoch, NodeId};
use kraftig_wire::messages::api_versions_response::ApiVersion;
use kraftig_wire::{ErrorCode, Request};
use tokio::sync::{Semaphore, watch};
use tokio::time::{sleep, timeout};

use super::ControllerHandle;
use crate::config::Config;
use crate::net::client::{ClientError, ClientOptions, Connection};
use crate::quorum::{QuorumHandle, QuorumStatus};

/// Delay before a request is sent again to a controller that failed or is not active, unless
/// another one is elected first.
const RETRY: Duration = Duration::from_millis(50);
/// Time to wait for a pending response after another controller was elected. A resigning controller
/// still sends the responses to its decisions.
const GRACE: Duration = Duration::from_millis(100);
/// Time to wait for a pending response after the same controller was elected again. If it only lost
/// an election, it will respond. But if its host failed, a new process may have replaced it, which
/// does not know the request, and the old connection may never be closed.
const LONG_GRACE: Duration = Duration::from_secs(2);
/// Time after which a leader that is not active gets new connections. Its host name may have led to
/// another controller, and they resolve it again.
const RECONNECT_AFTER: Duration = Duration::from_secs(1);

/// A request to the active controller.
pub trait ControllerRequest: Sync {
    /// The response.
    type Answer: Send;

    /// Sends the request to this node's controller. Returns `None` if it is not active.
    fn handle_locally(
        &self,
        controller: &ControllerHandle,
    ) -> impl Future<Output = Option<Self::Answer>> + Send;

    /// Sends the request to a controller over the network. Returns `None` if it is not active.
    fn send(
        &self,
        connection: &Connection,
    ) -> impl Future<Output = Result<Option<Self::Answer>, ClientError>> + Send;
}

/// A request of the protocol that nodes send to the active controller unchanged.
pub trait Direct: Request + Sync {
    /// Handles the latest version of the request on this node's controller.
    fn serve(self, controller: &ControllerHandle) -> impl Future<Output = Self::Response> + Send;

    /// Returns the error code of a response.
    fn error(response: &Self::Response) -> ErrorCode;
}

impl<R: Direct + Clone + Send> ControllerRequest for R
where
    R::Response: Send,
{
    type Answer = R::Response;

    async fn handle_locally(&self, controller: &ControllerHandle) -> Option<R::Response> {
        Some(controller.observer.call(self, self.clone().serve(controller)).await)
            .filter(|response| R::error(response) != ErrorCode::NOT_CONTROLLER)
    }

    async fn send(&self, connection: &Connection) -> Result<Option<R::Response>, ClientError> {
        let response = connection.send(self).await?;
        // The leader is of this cluster, so the second error shows that its name has led elsewhere.
        let of_others = [ErrorCode::NOT_CONTROLLER, ErrorCode::INCONSISTENT_CLUSTER_ID];
        Ok(Some(response).filter(|response| !of_others.contains(&R::error(response))))
    }
}

/// The error for a request without a response in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no active controller answered within {} ms", .0.as_millis())]
pub struct NoAnswer(pub Duration);

/// Sends requests to the active controller and retries them until it responds.
///
/// A controller handles the requests of one connection in order. With several connections,
/// simultaneous requests are decided and flushed together.
pub struct ControllerChannel {
    /// This node, if it is a controller.
    local: Option<(NodeId, ControllerHandle)>,
    quorum: QuorumHandle,
    options: ClientOptions,
    /// Unused connections to the leader of one epoch.
    idle: Mutex<Idle>,
    /// The API versions of the controller that was connected last.
    served: ArcSwapOption<Vec<ApiVersion>>,
    /// Limits the number of connections in use.
    connection_permits: Semaphore,
}

#[derive(Default)]
struct Idle {
    to: Leadership,
    connections: Vec<Connection>,
    /// The time since which all responses have been from a controller that is not active.
    inactive_since: Option<Instant>,
    /// How often the leader's address has failed. Its addresses take turns.
    failures: usize,
}

/// An epoch and its leader.
pub(crate) type Leadership = (Epoch, Option<NodeId>);

fn leadership(status: &QuorumStatus) -> Leadership {
    (status.epoch, status.leader)
}

impl ControllerChannel {
    /// Creates a client with its own connections, of which there are at most `connections`.
    pub fn new(
        config: &Config,
        controller: &ControllerHandle,
        quorum: QuorumHandle,
        options: ClientOptions,
        connections: usize,
    ) -> Self {
        Self {
            local: config.roles.controller.then(|| (config.node_id, controller.clone())),
            quorum,
            options,
            idle: Mutex::default(),
            served: ArcSwapOption::empty(),
            connection_permits: Semaphore::new(connections),
        }
    }

    /// Also configures connections so that the operating system does not resend data of abandoned
    /// requests.
    #[must_use]
    pub fn resetting(mut self) -> Self {
        self.options.resets = true;
        self
    }

    /// Sends a request until an active controller responds. After a lost connection the request is
    /// repeated, so it may have been executed before, as in Kafka.
    pub async fn send_request<R: ControllerRequest>(
        &self,
        request: &R,
        within: Duration,
    ) -> Result<R::Answer, NoAnswer> {
        timeout(within, self.until_answered(request)).await.map_err(|_| NoAnswer(within))
    }

    /// Returns the API versions of the active controller, if it is another node and was connected.
    pub(crate) fn served(&self) -> Option<Arc<Vec<ApiVersion>>> {
        let leader = self.leadership().1;
        let is_here = self.local.as_ref().is_some_and(|(id, _)| leader == Some(*id));
        if is_here { None } else { self.served.load_full() }
    }

    /// Returns the current epoch and leader, as known to this node.
    pub(crate) fn leadership(&self) -> Leadership {
        leadership(&self.quorum.status())
    }

    /// Waits until the leader differs from `seen`, and updates `seen`.
    pub(crate) async fn moved(&self, seen: &mut Leadership) {
        let mut status = self.quorum.watch();
        let now = status.wait_for(|now| leadership(now) != *seen).await;
        match now.map(|now| leadership(&now)) {
            Ok(now) => *seen = now,
            // The quorum has stopped, so the node is about to stop.
            Err(_) => std::future::pending().await,
        }
    }

    async fn until_answered<R: ControllerRequest>(&self, request: &R) -> R::Answer {
        let mut status = self.quorum.watch();
        loop {
            let mut seen = leadership(&status.borrow_and_update());
            let answer = match (seen.1, &self.local) {
                (None, _) => None,
                (Some(leader), Some((id, controller))) if leader == *id => {
                    request.handle_locally(controller).await
                }
                (Some(leader), _) => tokio::select! {
                    answer = self.send_to(leader, seen, request) => answer,
                    () = until_superseded(status.clone(), seen, LONG_GRACE) => None,
                },
            };
            if let Some(answer) = answer {
                return answer;
            }
            tokio::select! {
                () = self.moved(&mut seen) => {}
                () = sleep(RETRY), if seen.1.is_some() => {}
            }
        }
    }

    async fn send_to<R: ControllerRequest>(
        &self,
        leader: NodeId,
        seen: Leadership,
        request: &R,
    ) -> Option<R::Answer> {
        let Ok(_held_permit) = self.connection_permits.acquire().await else { return None };
        if let Some(connection) = self.take_idle(seen)
            && let Ok(answer) = self.send_over(seen, connection, request).await
        {
            return answer;
        }
        // A missing or closed connection does not mean that the controller failed.
        let attempts = async {
            let connection = self.connect(leader).await?;
            self.send_over(seen, connection, request).await
        };
        attempts.await.unwrap_or_else(|error| {
            tracing::debug!("controller {leader} does not answer: {error}");
            None
        })
    }

    async fn send_over<R: ControllerRequest>(
        &self,
        seen: Leadership,
        connection: Connection,
        request: &R,
    ) -> Result<Option<R::Answer>, ClientError> {
        let answer = request.send(&connection).await?;
        self.put_idle(seen, connection);
        self.close_if_useless(answer.is_some());
        Ok(answer)
    }

    /// Closes the unused connections if the controller has not been active for [`RECONNECT_AFTER`].
    fn close_if_useless(&self, is_active: bool) {
        let mut idle = lock(&self.idle);
        if is_active {
            idle.inactive_since = None;
        } else if idle.inactive_since.get_or_insert_with(Instant::now).elapsed() >= RECONNECT_AFTER
        {
            idle.connections.clear();
            idle.inactive_since = None;
            idle.failures += 1;
        }
    }

    async fn connect(&self, leader: NodeId) -> Result<Connection, ClientError> {
        let addresses = self.quorum.addresses(leader);
        let turn = lock(&self.idle).failures.checked_rem(addresses.len());
        let at = &addresses[turn.ok_or(ClientError::NoAddress)?];
        let opened = Connection::open(&at.host, at.port, &self.options).await;
        let connection = opened.inspect_err(|_| lock(&self.idle).failures += 1)?;
        self.served.store(Some(connection.served().clone()));
        Ok(connection)
    }

    fn take_idle(&self, seen: Leadership) -> Option<Connection> {
        let mut idle = lock(&self.idle);
        if idle.to != seen {
            // Connections to a former leader are useless, even if the same node leads again: it may
            // be a new process.
            *idle = Idle { to: seen, ..Idle::default() };
        }
        idle.connections.pop()
    }

    fn put_idle(&self, seen: Leadership, connection: Connection) {
        let mut idle = lock(&self.idle);
        if idle.to == seen {
            idle.connections.push(connection);
        }
    }
}

/// Waits until the response of a former leader can no longer be expected: for a short time after
/// another node is elected, or for `long_grace` after the same one is elected again.
async fn until_superseded(
    mut status: watch::Receiver<QuorumStatus>,
    seen: Leadership,
    long_grace: Duration,
) {
    // An error, here and below, means that the quorum has stopped.
    let _ = status.wait_for(|now| now.leader.is_some() && leadership(now) != seen).await;
    let another = status.wait_for(|now| now.leader.is_some_and(|now| Some(now) != seen.1));
    let _ = timeout(long_grace, another).await;
    sleep(GRACE).await;
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[tokio::test]
    async fn a_request_outlives_the_loss_of_an_election_but_not_its_leader() {
        let status = |epoch, leader: Option<i32>| QuorumStatus {
            epoch: Epoch(epoch),
            leader: leader.map(NodeId),
            ..QuorumStatus::default()
        };
        let seen = leadership(&status(1, Some(2)));
        let (status_sender, status_receiver) = watch::channel(status(1, Some(2)));
        let mut waits =
            pin!(until_superseded(status_receiver.clone(), seen, Duration::from_hours(1)));
        for next in [status(2, None), status(3, Some(2))] {
            status_sender.send_replace(next);
            assert!(timeout(2 * GRACE, &mut waits).await.is_err(), "{next:?}");
        }
        status_sender.send_replace(status(4, Some(3)));
        waits.await;

        // It is elected again, and may be a new process.
        status_sender.send_replace(status(5, Some(2)));
        until_superseded(status_receiver, seen, Duration::ZERO).await;
    }
}
