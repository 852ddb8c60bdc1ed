//! Fetch, whose responses need special handling.

use std::sync::Arc;

use kraftig_wire::messages::fetch_request::FetchRequest;

use super::authorizer::Verdict;
use super::handler::Call;
use crate::broker::handlers::fetch::{self, Fetched, Permissions};
use crate::net::{Answer, RequestError};
use crate::repair;

/// Handles Fetch. On a controller listener, it reads the metadata log.
pub(super) async fn fetch(mut call: Call<'_>) -> Result<Option<Answer>, RequestError> {
    let mut request: FetchRequest = call.decode()?;
    if let Verdict::Respond(response) = call.authorize(&mut request) {
        return Ok(Some(call.encode::<FetchRequest>(response)?.into()));
    }
    if call.context.listener.is_controller {
        let peers = &call.broker.peers;
        let response = peers.fetch(call.version, &request, |id| call.controller(id)).await;
        return Ok(Some(call.encode::<FetchRequest>(response)?.into()));
    }
    // Any other client is served as a consumer.
    if repair::is_for_repair(&request)
        && call.access::<FetchRequest>().is_none_or(|access| access.may_replicate())
    {
        if let Some(usage) = &call.usage {
            usage.exempt();
        }
        let response = Box::pin(repair::donate(call.broker, &request)).await;
        return Ok(Some(call.encode::<FetchRequest>(response)?.into()));
    }
    // The versions have one of the two fields.
    call.exempt_follower::<FetchRequest>(request.replica_id.max(request.replica_state.replica_id));
    let usage = call.usage.as_deref();
    if let Some(usage) = usage {
        request.max_bytes = usage.max_fetch_bytes(request.max_bytes);
    }
    let leaders = call.broker.leaders(call.context);
    let (replicas, sessions) = (&call.broker.replicas, &call.broker.fetch_sessions);
    let authorize = |topics: &mut dyn Iterator<Item = &Arc<str>>, is_follower| {
        call.access::<FetchRequest>().map(|access| access.unreadable(topics, is_follower))
    };
    let admit = |bytes| usage.is_none_or(|usage| usage.may_receive(bytes));
    let permissions = Permissions { authorize, admit };
    let hurried = call.context.connection.hurried();
    let Fetched { mut response, slices } =
        fetch::handle(replicas, sessions, leaders, call.version, request, permissions, hurried)
            .await;
    if let Some(usage) = usage.filter(|_| slices.is_empty()) {
        response.throttle_time_ms = usage.respond();
    }
    call.count_errors::<FetchRequest>(&response);
    Answer::fetched(call.correlation_id, call.version, response, slices).map(Some)
}
