//! The requests of a producer, and the meaning of their errors.

use std::time::Duration;

use kraftig_spec::sender::Response;
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::messages::produce_response::ProduceResponse;
use kraftig_wire::{ErrorCode, Request};

use super::link::Link;
use super::transaction::{TransactionalProduce, Transactions, UpTo};
use crate::attempts::Attempts;
use crate::{Client, Error, Options, To, check};

/// Delay before a request is repeated while the coordinator ends the previous transaction, as in
/// Kafka.
const COORDINATOR_BACKOFF: Duration = Duration::from_millis(20);

/// How a request has ended.
pub(super) enum Outcome {
    /// The request has not left the client.
    NotSent(Error),
    /// The leader may have received the request.
    NoResponse(Error),
    Responded(ProduceResponse),
}

/// Sends a request once, after its partitions have been added to the transaction.
pub(super) async fn produce(
    client: &Client,
    transactions: Option<&Transactions>,
    link: &Link,
    request: ProduceRequest,
) -> Outcome {
    let Some(transactions) = transactions else {
        return link.send(client, &request).await;
    };
    for topic in &request.topic_data {
        let partitions = topic.partition_data.iter().map(|partition| partition.index);
        if let Err(error) = transactions.add(&topic.name, partitions.collect()).await {
            return Outcome::NotSent(error);
        }
    }
    let request: TransactionalProduce = UpTo(request);
    let outcome = link.send(client, &request).await;
    if matches!(outcome, Outcome::NoResponse(_)) {
        transactions.expect_late_request();
    }
    outcome
}

impl Outcome {
    /// Returns the result for the batch of a partition, and its error unless it is written.
    pub(super) fn classify(&self, partition: usize) -> (Response, Option<Error>) {
        let response = match self {
            Self::Responded(response) => response,
            Self::NotSent(error) => {
                let kind = if is_retriable(error) { Response::NotSent } else { Response::Rejected };
                return (kind, Some(error.clone()));
            }
            Self::NoResponse(error) => {
                let kind =
                    if error.is_unsupported() { Response::Rejected } else { Response::Unknown };
                return (kind, Some(error.clone()));
            }
        };
        let mut results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        let Some(result) = results.find(|result| result.index == partition as i32) else {
            let message = Some("The response of the broker lacks the partition.".into());
            let error = Error::Response { code: ErrorCode::UNKNOWN_SERVER_ERROR, message };
            return (Response::Unknown, Some(error));
        };
        // The message about a single record is more specific than that about its batch.
        let of_record =
            result.record_errors.iter().find_map(|it| it.batch_index_error_message.as_ref());
        let error = check(result.error_code, of_record.or(result.error_message.as_ref())).err();
        match ErrorCode(result.error_code) {
            ErrorCode::NONE => (Response::Written(result.base_offset), None),
            ErrorCode::DUPLICATE_SEQUENCE_NUMBER => (Response::Written(-1), None),
            code => (classify_error(code), error),
        }
    }
}

fn classify_error(code: ErrorCode) -> Response {
    match code {
        ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER | ErrorCode::UNKNOWN_PRODUCER_ID => {
            Response::OutOfOrder
        }
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE => Response::TooLarge,
        // A leader returns these only before it appends.
        ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::CORRUPT_MESSAGE
        | ErrorCode::CONCURRENT_TRANSACTIONS => Response::Unavailable,
        // NOT_LEADER_OR_FOLLOWER, for example, also ends the wait for the followers.
        code if is_retriable_code(code) => Response::Unknown,
        _ => Response::Rejected,
    }
}

/// Sends a request to a coordinator until it succeeds, its error is final, or the time is used up.
/// Calls `on_no_response` after each attempt that the coordinator may still receive.
pub(super) async fn send_until_final<R: Request>(
    client: &Client,
    to: To<'_>,
    request: &R,
    error_code: fn(&R::Response) -> i16,
    on_no_response: &(dyn Fn() + Sync),
) -> Result<R::Response, Error> {
    let options = Options { backoff: COORDINATOR_BACKOFF, ..client.options().clone() };
    let mut attempts = Attempts::new(&options);
    loop {
        let response = client.send_observed(to, request, error_code, on_no_response).await?;
        let code = error_code(&response);
        if !is_retriable_code(ErrorCode(code)) || !attempts.next(None).await {
            return check(code, None).map(|()| response);
        }
    }
}

/// Returns whether the same request may succeed a moment later.
pub(super) fn is_retriable(error: &Error) -> bool {
    match error {
        Error::Response { code, .. } => is_retriable_code(*code),
        Error::UnknownNode(_) => true,
        error => error.is_transient() || error.may_be_restart(),
    }
}

/// Returns whether an error is a `RetriableException` in Kafka's client.
fn is_retriable_code(code: ErrorCode) -> bool {
    crate::error::is_transient(code)
        || matches!(
            code,
            ErrorCode::CORRUPT_MESSAGE
                | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
                | ErrorCode::UNKNOWN_TOPIC_ID
                | ErrorCode::INCONSISTENT_TOPIC_ID
                | ErrorCode::REQUEST_TIMED_OUT
                | ErrorCode::NETWORK_EXCEPTION
                | ErrorCode::NOT_ENOUGH_REPLICAS
                | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
                | ErrorCode::KAFKA_STORAGE_ERROR
                | ErrorCode::LISTENER_NOT_FOUND
                | ErrorCode::CONCURRENT_TRANSACTIONS
                | ErrorCode::THROTTLING_QUOTA_EXCEEDED
        )
}

#[cfg(test)]
mod tests {
    use kraftig_wire::messages::produce_response::{
        PartitionProduceResponse, TopicProduceResponse,
    };

    use super::*;

    fn classified(code: ErrorCode) -> Response {
        let result =
            PartitionProduceResponse { error_code: code.0, base_offset: 7, ..Default::default() };
        let topic =
            TopicProduceResponse { partition_responses: vec![result], ..Default::default() };
        let response = ProduceResponse { responses: vec![topic], ..Default::default() };
        Outcome::Responded(response).classify(0).0
    }

    #[test]
    fn errors_after_an_append_leave_the_result_unknown() {
        for code in [
            ErrorCode::REQUEST_TIMED_OUT,
            ErrorCode::NOT_LEADER_OR_FOLLOWER,
            ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND,
            ErrorCode::KAFKA_STORAGE_ERROR,
        ] {
            assert_eq!(classified(code), Response::Unknown, "{code:?}");
        }
        assert_eq!(classified(ErrorCode::NONE), Response::Written(7));
        assert_eq!(classified(ErrorCode::DUPLICATE_SEQUENCE_NUMBER), Response::Written(-1));
        assert_eq!(classified(ErrorCode::NOT_ENOUGH_REPLICAS), Response::Unavailable);
        assert_eq!(classified(ErrorCode::UNKNOWN_PRODUCER_ID), Response::OutOfOrder);
        assert_eq!(classified(ErrorCode::MESSAGE_TOO_LARGE), Response::TooLarge);
        assert_eq!(classified(ErrorCode::INVALID_RECORD), Response::Rejected);
        assert_eq!(classified(ErrorCode::INVALID_PRODUCER_EPOCH), Response::Rejected);
    }

    #[test]
    fn only_a_request_that_has_left_the_client_is_an_attempt() {
        let error = || Error::UnknownNode(1);
        assert_eq!(Outcome::NotSent(error()).classify(0).0, Response::NotSent);
        assert_eq!(Outcome::NoResponse(error()).classify(0).0, Response::Unknown);
        let empty = Outcome::Responded(ProduceResponse::default());
        assert_eq!(empty.classify(0).0, Response::Unknown);
    }
}
