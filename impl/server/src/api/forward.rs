//! Forwards client requests to the active controller, on this node or in an Envelope to another one
//! (KIP-590).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use kraftig_wire::messages::envelope_request::EnvelopeRequest;
use kraftig_wire::messages::envelope_response::EnvelopeResponse;
use kraftig_wire::{ErrorCode, Reader, decode_request_header};

use super::handler::{Call, ControllerResponse, Handler, Reply};
use super::{Services, table};
use crate::controller::{ControllerError, ControllerHandle, ControllerRequest, envelope};
use crate::net::client::{ClientError, Connection};
use crate::net::{Principal, RequestContext, RequestError};

/// Returns the active controller's response to a client's request. The inner error is sent to the
/// client. The outer error closes the client's connection.
///
/// If the active controller is on this node, `handle` processes the decoded request. Otherwise
/// `request` is sent: its header and body as they were received.
pub(super) async fn forward<'a>(
    call: &Call<'_>,
    request: Bytes,
    handle: &(dyn Fn() -> Reply<'a, ControllerResponse> + Sync),
) -> Result<Result<BytesMut, ControllerError>, RequestError> {
    let Call { broker, context, version, .. } = call;
    let error = |code| ControllerError { code, message: None };
    let envelope = match envelope::wrap(context, request) {
        Ok(envelope) => envelope,
        Err(why) => {
            tracing::error!("Cannot forward a request: {why}");
            return Ok(Err(error(ErrorCode::UNKNOWN_SERVER_ERROR)));
        }
    };
    let forward = Forward { handle, envelope };
    Ok(match broker.to_controller.send_request(&forward, broker.request_timeout()).await {
        Ok(Ok(frame)) => Ok(frame),
        // The active controller has changed since the client requested the API versions. The client
        // requests them again when it reconnects.
        Ok(Err(ErrorCode::UNSUPPORTED_VERSION)) => {
            return Err(RequestError::ControllerVersion(*version));
        }
        Ok(Err(code)) => {
            tracing::warn!("The active controller rejected a forwarded request: {code}");
            Err(error(ErrorCode::UNKNOWN_SERVER_ERROR))
        }
        Err(why) => {
            tracing::warn!("Cannot forward a request: {why}");
            Err(error(ErrorCode::REQUEST_TIMED_OUT))
        }
    })
}

/// A client's request to the active controller.
struct Forward<'a, 'h> {
    /// Handles the request on this node.
    handle: &'h (dyn Fn() -> Reply<'a, ControllerResponse> + Sync),
    /// Contains the request for another node.
    envelope: EnvelopeRequest,
}

impl ControllerRequest for Forward<'_, '_> {
    /// The frame of the response, or an error of the envelope.
    type Answer = Result<BytesMut, ErrorCode>;

    async fn handle_locally(&self, controller: &ControllerHandle) -> Option<Self::Answer> {
        let arrival = controller.observer.arrival();
        let response = frame((self.handle)().await).transpose();
        if let (Some(arrival), Some(Ok(frame))) = (arrival, &response) {
            // Without the size field.
            controller.observer.sent(arrival, &self.envelope.request_data, &frame[4..]);
        }
        response
    }

    async fn send(&self, connection: &Connection) -> Result<Option<Self::Answer>, ClientError> {
        let response = envelope::send(connection, &self.envelope).await?;
        Ok(response.map(|response| response.and_then(|response| framed(&response))))
    }
}

/// Returns a response as a frame.
fn framed(response: &Bytes) -> Result<BytesMut, ErrorCode> {
    let size = u32::try_from(response.len()).map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
    let mut frame = BytesMut::with_capacity(4 + response.len());
    frame.put_u32(size);
    frame.extend_from_slice(response);
    Ok(frame)
}

/// Returns the frame of a response, `None` if another controller is active, or an error of the
/// envelope.
fn frame(
    response: Result<ControllerResponse, RequestError>,
) -> Result<Option<BytesMut>, ErrorCode> {
    match response {
        Ok(response) => Ok((!response.is_elsewhere).then_some(response.frame)),
        Err(RequestError::Decode(_)) => Err(ErrorCode::UNSUPPORTED_VERSION),
        Err(error) => {
            tracing::error!("Cannot process a forwarded request: {error}");
            Err(ErrorCode::UNKNOWN_SERVER_ERROR)
        }
    }
}

/// Handles a request that another node has forwarded.
async fn handle(
    services: &Arc<Services>,
    mut context: RequestContext,
    request: Bytes,
) -> Result<Option<BytesMut>, ErrorCode> {
    let mut reader = Reader::new(request);
    let header = decode_request_header(&mut reader).map_err(|_| ErrorCode::UNSUPPORTED_VERSION)?;
    let api = table::by_key(header.request_api_key).ok_or(ErrorCode::INVALID_REQUEST)?;
    let Handler::Controller { handle, .. } = api.handler else {
        return Err(ErrorCode::INVALID_REQUEST);
    };
    if !api.has_version(header.request_api_version) {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    context.client_id.clone_from(&header.client_id);
    frame(handle(Call::new(services, &context, &header, reader)).await)
}

/// Handles an Envelope. The request in it belongs to a client, not to the broker that sends the
/// Envelope.
pub(super) async fn open(call: &Call<'_>, request: EnvelopeRequest) -> EnvelopeResponse {
    let response = async {
        let principal = request.request_principal.as_ref().and_then(Principal::decode);
        let principal = principal.ok_or(ErrorCode::PRINCIPAL_DESERIALIZATION_FAILURE)?;
        let address = address(&request.client_host_address).ok_or(ErrorCode::INVALID_REQUEST)?;
        let context = RequestContext {
            listener: call.context.listener.clone(),
            peer: SocketAddr::new(address, 0),
            principal,
            client_id: None,
            arrived: call.context.arrived,
            connection: call.context.connection.clone(),
        };
        handle(call.services, context, request.request_data).await
    };
    match response.await {
        Ok(Some(frame)) => EnvelopeResponse {
            // Without the size field.
            response_data: Some(frame.freeze().slice(4..)),
            error_code: ErrorCode::NONE.0,
        },
        Ok(None) => rejected(ErrorCode::NOT_CONTROLLER),
        Err(error) => rejected(error),
    }
}

fn rejected(error: ErrorCode) -> EnvelopeResponse {
    EnvelopeResponse { response_data: None, error_code: error.0 }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    if let Ok(octets) = <[u8; 4]>::try_from(bytes) {
        return Some(Ipv4Addr::from(octets).into());
    }
    <[u8; 16]>::try_from(bytes).ok().map(|octets| Ipv6Addr::from(octets).into())
}
