//! `ApiVersions` (key 18): returns the supported APIs, versions and features (KIP-35, KIP-511,
//! KIP-584).

use kraftig_spec::controller::{FEATURES, KRAFT_VERSION};
use kraftig_wire::messages::api_versions_request::ApiVersionsRequest;
use kraftig_wire::messages::api_versions_response::{
    ApiVersion, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use kraftig_wire::messages::produce_request::ProduceRequest;
use kraftig_wire::{ErrorCode, Request, Str};

use super::handler::Api;
use super::{Services, table};
use crate::net::RequestContext;
use crate::net::client::in_common;
use crate::quorum::REACHED_ITSELF;

/// Returns the APIs of the listener.
pub(super) fn handle(
    services: &Services,
    context: &RequestContext,
    version: i16,
    request: &ApiVersionsRequest,
) -> ApiVersionsResponse {
    let broker = &services.broker;
    let named = is_software_name(&request.client_software_name)
        && is_software_name(&request.client_software_version);
    let refuse =
        |error: ErrorCode| ApiVersionsResponse { error_code: error.0, ..Default::default() };
    if version >= 3 && !named || request.cluster_id.is_some() != (request.node_id != -1) {
        return refuse(ErrorCode::INVALID_REQUEST);
    }
    // The client has an outdated address, which now belongs to another broker (KIP-1242).
    let is_other =
        |cluster: &Str| *cluster != broker.cluster_id || request.node_id != broker.id().0;
    if !context.listener.is_controller && request.cluster_id.as_ref().is_some_and(is_other) {
        return refuse(ErrorCode::REBOOTSTRAP_REQUIRED);
    }
    if context.client_id.as_ref().is_some_and(|id| broker.quorum.is_own_check(id)) {
        return refuse(REACHED_ITSELF);
    }
    if named {
        let (name, version) = (&request.client_software_name, &request.client_software_version);
        context.connection.set_software(name, version);
    }
    // Requests are forwarded unchanged, so only versions that the active controller supports are
    // advertised (KIP-590). The connection for heartbeats always leads to it.
    let controller = broker.to_controller_alone.served();
    let offered = |api: &Api| match &controller {
        Some(served) if api.is_forwarded_on(&context.listener) => {
            in_common(&api_version(api), served)
        }
        _ => Some(api_version(api)),
    };
    let served = table::all().filter(|api| services.serves(api, context));
    let mut response = ApiVersionsResponse {
        api_keys: served.filter_map(offered).collect(),
        ..ApiVersionsResponse::default()
    };
    if version >= 3 {
        let image = broker.metadata.load();
        response.supported_features = FEATURES
            .iter()
            // Clients of version 3 reject a minimum level of 0 (KAFKA-17011).
            .filter(|feature| version >= 4 || feature.min > 0)
            .map(|feature| SupportedFeatureKey {
                name: Str::from_static(feature.name),
                min_version: feature.min,
                max_version: feature.max,
            })
            .collect();
        response.finalized_features = image
            .features
            .iter()
            .map(|(name, level)| FinalizedFeatureKey {
                name: Str::from(name.as_ref()),
                max_version_level: *level,
                min_version_level: *level,
            })
            .collect();
        // This level is not in a metadata record. Level 0 is omitted.
        let kraft_version = broker.quorum.voters().kraft_version;
        if kraft_version > 0 {
            response.finalized_features.push(FinalizedFeatureKey {
                name: Str::from_static(KRAFT_VERSION),
                max_version_level: kraft_version,
                min_version_level: kraft_version,
            });
        }
        let epoch = if context.listener.is_controller { image.features_end } else { image.end };
        response.finalized_features_epoch = epoch.0 - 1;
    }
    response
}

/// Returns the response to an unsupported version, in version 0. The client retries with a
/// supported version.
pub(super) fn unsupported_version() -> ApiVersionsResponse {
    ApiVersionsResponse {
        error_code: ErrorCode::UNSUPPORTED_VERSION.0,
        api_keys: table::by_key(ApiVersionsRequest::KEY).map(api_version).into_iter().collect(),
        ..ApiVersionsResponse::default()
    }
}

fn api_version(api: &Api) -> ApiVersion {
    ApiVersion {
        api_key: api.key,
        // Versions 0 to 2 were removed in 4.0. But librdkafka before 2.6 uses obsolete formats
        // unless version 0 is advertised (KAFKA-18659).
        min_version: if api.key == ProduceRequest::KEY { 0 } else { api.min_version },
        max_version: api.max_version,
    }
}

/// Returns whether the text has only letters, digits, and `-` and `.` between them.
fn is_software_name(name: &str) -> bool {
    let is_end = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = name.as_bytes();
    is_end(bytes.first())
        && is_end(bytes.last())
        && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(byte))
}
