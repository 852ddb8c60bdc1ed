//! The rows for client telemetry (KIP-714). Only a node with a metrics page serves them, as Kafka
//! advertises them only with a plugin that receives the metrics.

use kraftig_wire::Request;
use kraftig_wire::messages::get_telemetry_subscriptions_request::GetTelemetrySubscriptionsRequest;
use kraftig_wire::messages::push_telemetry_request::PushTelemetryRequest;

use super::handler::Listeners::Brokers;
use super::handler::{Api, Call, node};
use crate::net::RequestError;
use crate::telemetry::Telemetry;

pub(super) const KEYS: [i16; 2] =
    [GetTelemetrySubscriptionsRequest::KEY, PushTelemetryRequest::KEY];

pub(super) const fn get_subscriptions() -> Api {
    node!(Brokers, GetTelemetrySubscriptionsRequest, |call, request| {
        let telemetry = receiver(&call, GetTelemetrySubscriptionsRequest::KEY)?;
        telemetry.get_subscriptions(call.broker, call.context, &request)
    })
}

pub(super) const fn push() -> Api {
    node!(Brokers, PushTelemetryRequest, |call, request| {
        receiver(&call, PushTelemetryRequest::KEY)?.push(call.broker, call.context, request)
    })
}

fn receiver<'a>(call: &Call<'a>, key: i16) -> Result<&'a Telemetry, RequestError> {
    call.services.telemetry.as_ref().ok_or(RequestError::NotServed(key))
}
