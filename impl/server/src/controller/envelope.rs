//! Forwards client requests to another controller. Each is wrapped in an `Envelope` request with
//! the client's principal (KIP-590).

use std::net::IpAddr;

use bytes::Bytes;
use kraftig_wire::messages::envelope_request::EnvelopeRequest;
use kraftig_wire::{EncodeError, ErrorCode};

use crate::net::RequestContext;
use crate::net::client::{ClientError, Connection};

/// Wraps a request, including its header.
pub(crate) fn wrap(
    context: &RequestContext,
    request: Bytes,
) -> Result<EnvelopeRequest, EncodeError> {
    Ok(EnvelopeRequest {
        request_data: request,
        request_principal: Some(context.principal.encode()?),
        client_host_address: match context.peer.ip().to_canonical() {
            IpAddr::V4(address) => Bytes::copy_from_slice(&address.octets()),
            IpAddr::V6(address) => Bytes::copy_from_slice(&address.octets()),
        },
    })
}

/// Returns the response to the wrapped request, or an error of the envelope. `None` means that the
/// controller is not active.
pub(crate) async fn send(
    connection: &Connection,
    envelope: &EnvelopeRequest,
) -> Result<Option<Result<Bytes, ErrorCode>>, ClientError> {
    let response = connection.send(envelope).await?;
    Ok(match ErrorCode(response.error_code) {
        ErrorCode::NOT_CONTROLLER => None,
        ErrorCode::NONE => Some(unwrapped(&envelope.request_data, response.response_data)),
        error => Some(Err(error)),
    })
}

/// Returns the response in an envelope if its correlation id matches the request.
fn unwrapped(request: &Bytes, response: Option<Bytes>) -> Result<Bytes, ErrorCode> {
    // The correlation id follows the key and the version in the request. It is the first field of
    // the response.
    let correlation_id = request.get(4..8);
    response.filter(|data| data.get(..4) == correlation_id).ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_answer_to_the_request_is_handed_back() {
        // API key, version, correlation id 9.
        let request = Bytes::from_static(&[0, 19, 0, 7, 0, 0, 0, 9, 1, 2, 3]);
        let unwrapped = |data| unwrapped(&request, Option::map(data, Bytes::from_static));
        assert_eq!(unwrapped(Some(&[0, 0, 0, 9, 7])).unwrap()[..], [0, 0, 0, 9, 7]);
        for wrong in [None, Some(&[0, 0, 0, 8, 7][..]), Some(&[0, 0]), Some(&[])] {
            assert_eq!(unwrapped(wrong), Err(ErrorCode::UNKNOWN_SERVER_ERROR), "{wrong:?}");
        }
    }
}
