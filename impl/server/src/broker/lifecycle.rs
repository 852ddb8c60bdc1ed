//! The lifecycle of a broker: registration, heartbeats and controlled shutdown (KIP-631).

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use kraftig_spec::broker::{Answer, Process, Stage, is_waited_for};
use kraftig_spec::controller::{Heartbeat, HeartbeatReply, Image};
use kraftig_spec::types::{DirectoryId, NodeId, Offset};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use kraftig_wire::messages::broker_registration_request::BrokerRegistrationRequest;
use kraftig_wire::messages::broker_registration_response::BrokerRegistrationResponse;

use super::Broker;
use crate::controller::NoAnswer;
use crate::quorum::{Contact, Peer};

/// Delay before a refused registration is retried.
const REGISTRATION_RETRY: Duration = Duration::from_millis(100);
/// Delay before the next heartbeat while the broker waits to be unfenced or to shut down.
const HEARTBEAT_RETRY: Duration = Duration::from_millis(50);
/// Time without a response from a controller until the first warning, and the interval of further
/// warnings.
const SILENCE: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(10));
/// Maximum duration of a controlled shutdown, as in Kafka.
const MAX_SHUTDOWN: Duration = Duration::from_mins(5);

/// The reason why a request to the controller has failed.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum Failure {
    #[error("the controller responded with {0}")]
    Refused(ErrorCode),
    #[error(
        "the controller responded with DUPLICATE_BROKER_REGISTRATION: the cluster already has a broker with node.id={0}. After a \
         crash, its session expires soon. Otherwise stop the other broker, or give this node another node.id in its \
         configuration and in its formatted directories"
    )]
    SameId(NodeId),
    #[error("{same}; then {1}", same = Failure::SameId(*.0))]
    SameIdThenNoAnswer(NodeId, NoAnswer),
    #[error(transparent)]
    NoAnswer(#[from] NoAnswer),
}

impl From<&Failure> for Answer {
    fn from(failure: &Failure) -> Self {
        match failure {
            Failure::SameId(_) => Self::SameId,
            Failure::Refused(_) => Self::Refused,
            Failure::SameIdThenNoAnswer(..) | Failure::NoAnswer(_) => Self::Silence,
        }
    }
}

/// Logs a recurring error once, and its end.
#[derive(Default)]
struct Trouble {
    last_error: Option<String>,
}

impl Trouble {
    fn report(&mut self, text: String) {
        if self.last_error.as_ref() != Some(&text) {
            tracing::warn!("{text}");
            self.last_error = Some(text);
        }
    }

    fn resolved(&mut self, text: &str) {
        if self.last_error.take().is_some() {
            tracing::info!("{text}");
        }
    }
}

/// The registration of the broker has failed.
#[derive(Debug, thiserror::Error)]
#[error(
    "Shutting down because we were unable to register with the controller quorum within {timeout_ms} ms \
     (initial.broker.registration.timeout.ms): {last}"
)]
pub struct RegistrationError {
    timeout_ms: u64,
    last: Failure,
}

/// Registers the broker and returns its broker epoch.
///
/// If the previous process did not shut down cleanly, its session has to end first. `on_same_id` is
/// called after each such response.
pub(crate) async fn register(
    broker: &Broker,
    registration: BrokerRegistrationRequest,
    mut on_same_id: impl FnMut(),
) -> Result<i64, RegistrationError> {
    let timeout_ms = broker.config.broker.initial_registration_timeout_ms;
    let timeout_ms = u64::try_from(timeout_ms).unwrap_or_default();
    let until = Instant::now() + Duration::from_millis(timeout_ms);
    let mut waits = false;
    let mut trouble = Trouble::default();
    loop {
        let left = until.saturating_duration_since(Instant::now());
        let refused = match send_registration(broker, &registration, left).await {
            Ok(response) if response.error_code == ErrorCode::NONE.0 => {
                broker.set_epoch(response.broker_epoch);
                trouble.resolved("this broker is registered");
                return Ok(response.broker_epoch);
            }
            Ok(response) => match ErrorCode(response.error_code) {
                ErrorCode::DUPLICATE_BROKER_REGISTRATION => {
                    on_same_id();
                    Failure::SameId(broker.id())
                }
                error => Failure::Refused(error),
            },
            // The timeout has expired.
            Err(error) if waits => Failure::SameIdThenNoAnswer(broker.id(), error),
            Err(error) => Failure::from(error),
        };
        // Until its ACLs are loaded, a controller responds with this error to all but super users.
        let next = if matches!(refused, Failure::Refused(ErrorCode::UNKNOWN_SERVER_ERROR)) {
            Stage::Registering
        } else {
            Stage::Registering.after(Answer::from(&refused))
        };
        if next != Stage::Registering || Instant::now() >= until {
            return Err(RegistrationError { timeout_ms, last: refused });
        }
        trouble.report(format!("this broker is not registered yet: {refused}"));
        waits = true;
        tokio::time::sleep(REGISTRATION_RETRY).await;
    }
}

/// Sends the registration to the active controller. Without a response, logs the controllers and
/// the reason why each has not responded.
async fn send_registration(
    broker: &Broker,
    registration: &BrokerRegistrationRequest,
    within: Duration,
) -> Result<BrokerRegistrationResponse, NoAnswer> {
    let mut answer = pin!(broker.to_controller_alone.send_request(registration, within));
    let (mut silence, between) = SILENCE;
    loop {
        if let Ok(answer) = tokio::time::timeout(silence, answer.as_mut()).await {
            return answer;
        }
        silence = between;
        let contacts = broker.quorum.contacts();
        if !contacts.is_empty() {
            let leader = broker.quorum.status().leader;
            tracing::warn!("Waiting for the active controller: {}", described(&contacts, leader));
        }
    }
}

fn described(contacts: &[(Peer, Contact)], leader: Option<NodeId>) -> String {
    let described = contacts.iter().map(|(peer, contact)| {
        let what = match contact {
            Contact::Failed(why) => why.as_str(),
            _ if leader == Some(peer.id) => "it leads, and has not registered this broker yet",
            Contact::Answered if leader.is_none() => "it knows no leader",
            Contact::Answered => "it responds, but does not lead",
            Contact::NotContacted => "not asked yet",
        };
        format!("{peer}: {what}")
    });
    described.collect::<Vec<_>>().join("; ")
}

/// Waits until the registered broker with this epoch is unfenced in this node's metadata. Its
/// partitions are already open.
pub(crate) async fn serve(broker: &Broker, epoch: i64) {
    broker.controller.broker_is_registered(Offset(epoch));
    let mut shown = broker.controller.shown();
    // This fails when the controller's task has ended, and then the start of the node fails too.
    let _ = shown.wait_for(|end| *end > Offset(epoch)).await;
    let serves = || {
        let image = broker.metadata.load();
        image.brokers.get(&broker.id()).is_some_and(|broker| !broker.fenced)
    };
    let mut trouble = Trouble::default();
    loop {
        match heartbeat(broker, Stage::Joining, session(broker)).await {
            Ok(reply) if Stage::Joining.after(Answer::Heartbeat(reply)) == Stage::Serving => {
                // The broker may be fenced again before it has replayed that it was unfenced, so
                // the heartbeats continue.
                let shown = shown.wait_for(|_| serves());
                if tokio::time::timeout(interval(broker), shown).await.is_ok() {
                    trouble.resolved("this broker serves");
                    return;
                }
            }
            Ok(_) => {}
            Err(error) => trouble.report(format!("this broker does not serve yet: {error}")),
        }
        tokio::time::sleep(HEARTBEAT_RETRY).await;
    }
}

/// Sends a heartbeat every `broker.heartbeat.interval.ms`. Sends one immediately to a new
/// controller, when a log directory fails, when another broker waits for this one, and when this
/// broker is fenced. Never returns.
pub(crate) async fn keep_alive(broker: Arc<Broker>) {
    let interval = interval(&broker);
    let channel = &broker.to_controller_alone;
    let mut seen = channel.leadership();
    let mut trouble = Trouble::default();
    loop {
        // Created before the heartbeat that reports the failed directories, so that no failure is
        // missed.
        let failed = broker.replicas.directory_offline();
        let reported = broker.metadata.load().end;
        match heartbeat(&broker, Stage::Serving, session(&broker)).await {
            Ok(_) => trouble.resolved("this broker's heartbeats are taken again"),
            Err(error) => {
                trouble.report(format!("this broker's heartbeat is not taken: {error}"));
            }
        }
        tokio::select! {
            () = tokio::time::sleep(interval) => {}
            () = channel.moved(&mut seen) => {}
            () = failed => {}
            () = needed(&broker, reported) => {}
        }
    }
}

/// Returns when metadata after `reported` requires a heartbeat: another broker waits until this one
/// has replayed it, or this broker is fenced although it is running.
async fn needed(broker: &Broker, reported: Offset) {
    // Limits the rate of heartbeats while the metadata changes continuously.
    tokio::time::sleep(HEARTBEAT_RETRY).await;
    let is_fenced = |image: &Image| {
        let registered = image.brokers.get(&broker.id());
        registered.is_some_and(|it| it.fenced && it.epoch == broker.epoch())
    };
    let is_news = |end: &Offset| {
        let image = broker.metadata.load();
        *end > reported && (is_waited_for(&image, broker.id()) || is_fenced(&image))
    };
    if broker.controller.shown().wait_for(is_news).await.is_err() {
        // The node is shutting down.
        std::future::pending::<()>().await;
    }
}

/// Performs a controlled shutdown: the controller elects other leaders and fences the broker. If no
/// controller responds for the session timeout, the broker stops anyway and is fenced when its
/// session expires.
pub(crate) async fn leave(broker: &Broker) {
    broker.begin_leaving();
    let until = Instant::now() + MAX_SHUTDOWN;
    let mut has_waited = false;
    loop {
        match heartbeat(broker, Stage::Leaving, session(broker)).await {
            Ok(reply) if Stage::Leaving.after(Answer::Heartbeat(reply)) == Stage::Stopping => {
                return;
            }
            Ok(_) if Instant::now() < until => {
                // A single node has no others to wait for, so the second response is final.
                if has_waited {
                    tokio::time::sleep(HEARTBEAT_RETRY).await;
                }
                has_waited = true;
            }
            Ok(_) => {
                let most = MAX_SHUTDOWN.as_secs();
                return tracing::warn!(
                    "The controlled shutdown has not finished within {most} s. Stopping anyway"
                );
            }
            // With many partitions, the response of this node's own controller may take longer than
            // the session timeout.
            Err(Failure::NoAnswer(_))
                if broker.to_controller_alone.leadership().1 == Some(broker.id())
                    && !broker.controller.has_ended()
                    && Instant::now() < until => {}
            Err(error) => return tracing::warn!("The controlled shutdown failed: {error}"),
        }
    }
}

/// `broker.heartbeat.interval.ms`.
fn interval(broker: &Broker) -> Duration {
    let ms = u64::try_from(broker.config.broker.heartbeat_interval_ms).unwrap_or_default();
    Duration::from_millis(ms.max(1))
}

/// `broker.session.timeout.ms`.
fn session(broker: &Broker) -> Duration {
    let ms = u64::try_from(broker.config.broker.session_timeout_ms).unwrap_or_default();
    Duration::from_millis(ms)
}

async fn heartbeat(
    broker: &Broker,
    stage: Stage,
    within: Duration,
) -> Result<HeartbeatReply, Failure> {
    let process = Process {
        id: broker.id(),
        epoch: broker.epoch(),
        metadata_end: broker.metadata.load().end,
        offline_log_dirs: broker.replicas.failed_directories(),
    };
    let request = request(stage.heartbeat(&process));
    let response = broker.to_controller_alone.send_request(&request, within).await?;
    tracing::debug!("Sent {request:?} and received {response:?}");
    match ErrorCode(response.error_code) {
        ErrorCode::NONE => Ok(HeartbeatReply {
            is_caught_up: response.is_caught_up,
            is_fenced: response.is_fenced,
            should_shut_down: response.should_shut_down,
        }),
        error => Err(Failure::Refused(error)),
    }
}

fn request(heartbeat: Heartbeat) -> BrokerHeartbeatRequest {
    let id = |directory: DirectoryId| directory.0;
    BrokerHeartbeatRequest {
        broker_id: heartbeat.broker_id.0,
        broker_epoch: heartbeat.broker_epoch,
        current_metadata_offset: heartbeat.current_metadata_offset.0,
        want_fence: heartbeat.want_fence,
        want_shut_down: heartbeat.want_shut_down,
        offline_log_dirs: heartbeat.offline_log_dirs.into_iter().map(id).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unavailable_controller_has_a_reason() {
        let peer = |id, port| Peer { id: NodeId(id), host: "host".to_owned(), port };
        let contacts = [
            (peer(-2, 9090), Contact::NotContacted),
            (peer(1, 9091), Contact::Failed("connection refused".to_owned())),
            (peer(2, 9092), Contact::Answered),
        ];
        assert_eq!(
            described(&contacts, None),
            "the controller at host:9090: not asked yet; node 1 at host:9091: connection refused; \
             node 2 at host:9092: it knows no leader"
        );
        let leads = "node 2 at host:9092: it leads, and has not registered this broker yet";
        assert!(described(&contacts, Some(NodeId(2))).ends_with(leads));
    }
}
