//! The handlers of `CreateDelegationToken`, `RenewDelegationToken` and `ExpireDelegationToken`
//! (keys 38 to 40, KIP-48).

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use kraftig_host::clock;
use kraftig_host::hash::HashMap;
use kraftig_host::sync::lock;
use kraftig_log::meta_properties::random_uuid;
use kraftig_spec::controller::record::DelegationToken;
use kraftig_spec::controller::{
    CreateDelegationToken, ExpireDelegationToken, Image, RenewDelegationToken,
};
use kraftig_wire::messages::create_delegation_token_request::CreateDelegationTokenRequest;
use kraftig_wire::messages::create_delegation_token_response::CreateDelegationTokenResponse;
use kraftig_wire::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use kraftig_wire::messages::expire_delegation_token_response::ExpireDelegationTokenResponse;
use kraftig_wire::messages::renew_delegation_token_request::RenewDelegationTokenRequest;
use kraftig_wire::messages::renew_delegation_token_response::RenewDelegationTokenResponse;
use kraftig_wire::{ErrorCode, Str};
use sha2::{Digest, Sha256, Sha512};

use super::create_topics::no_random;
use crate::config::TokenConfig;
use crate::controller::{ControllerError, ControllerHandle};
use crate::net::Principal;

/// The timestamps in a response with an error.
const NO_TIMESTAMP: i64 = -1;
/// The first version with the requester of a token.
const REQUESTER_SINCE: i16 = 3;

/// Returns the HMAC of a token's id. In Base64, it is the password of the token.
pub fn hmac(secret_key: &str, token_id: &str) -> Vec<u8> {
    let mac = Hmac::<Sha512>::new_from_slice(secret_key.as_bytes());
    let mac = mac.expect("HMAC accepts keys of any length");
    mac.chain_update(token_id).finalize().into_bytes().to_vec()
}

/// The configuration of the delegation tokens, and an index of their HMACs: requests identify a
/// token by its HMAC.
pub struct DelegationTokens {
    config: TokenConfig,
    index: Mutex<Index>,
}

#[derive(Default)]
struct Index {
    /// The tokens in `ids`.
    tokens: OrdMap<Arc<str>, Arc<DelegationToken>>,
    /// The ids by a hash of the HMAC. So the time of a look-up reveals nothing about the HMACs.
    ids: HashMap<[u8; 32], Arc<str>>,
}

impl DelegationTokens {
    /// Creates an empty index.
    pub fn new(config: &TokenConfig) -> Self {
        Self { config: config.clone(), index: Mutex::default() }
    }

    /// Returns `delegation.token.secret.key`, or an error if it is not set.
    pub fn secret_key(&self) -> Result<&str, ControllerError> {
        let key = self.config.secret_key.as_deref().filter(|key| !key.is_empty());
        key.ok_or_else(|| error(ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED))
    }

    /// Returns the id of the token with this HMAC.
    fn find(&self, image: &Image, hmac_of_id: &[u8]) -> Result<Option<String>, ControllerError> {
        let secret_key = self.secret_key()?;
        let mut index = lock(&self.index);
        let Index { tokens, ids } = &mut *index;
        let key = |id: &str| <[u8; 32]>::from(Sha256::digest(hmac(secret_key, id)));
        for change in tokens.diff(&image.delegation_tokens) {
            match change {
                DiffItem::Add(id, _) => drop(ids.insert(key(id), id.clone())),
                DiffItem::Remove(id, _) => drop(ids.remove(&key(id))),
                DiffItem::Update { .. } => {}
            }
        }
        tokens.clone_from(&image.delegation_tokens);
        let id = ids.get(&<[u8; 32]>::from(Sha256::digest(hmac_of_id)));
        Ok(id.map(ToString::to_string))
    }
}

/// Returns the principal that a new token authenticates: that in the request, or the client.
pub fn owner(requester: &Principal, request: &CreateDelegationTokenRequest) -> (Str, Str) {
    match request.owner_principal_name.as_ref().filter(|name| !name.is_empty()) {
        Some(name) => (request.owner_principal_type.clone().unwrap_or_default(), name.clone()),
        None => (requester.kind.clone(), requester.name.clone()),
    }
}

/// Whether a client can manage tokens: only if it is authenticated, and not by a token.
pub fn is_allowed(client: &Principal) -> bool {
    !client.token_authenticated && *client != Principal::ANONYMOUS
}

/// Creates a token.
pub async fn create(
    controller: &ControllerHandle,
    tokens: &DelegationTokens,
    client: &Principal,
    version: i16,
    request: &CreateDelegationTokenRequest,
) -> Result<CreateDelegationTokenResponse, ControllerError> {
    check(client)?;
    let secret_key = tokens.secret_key()?;
    let (kind, name) = owner(client, request);
    let renewers = request.renewers.iter();
    let creation = CreateDelegationToken {
        token_id: random_uuid().map_err(no_random)?.to_string(),
        owner: format!("{kind}:{name}"),
        requester: text(client),
        renewers: renewers
            .map(|renewer| (renewer.principal_type.to_string(), renewer.principal_name.to_string()))
            .collect(),
        max_lifetime_ms: request.max_lifetime_ms,
        allowed_lifetime_ms: tokens.config.max_lifetime_ms,
        expiry_time_ms: tokens.config.expiry_time_ms,
        now_ms: now_ms(),
    };
    let token = controller.create_delegation_token(creation).await?;
    Ok(CreateDelegationTokenResponse {
        error_code: ErrorCode::NONE.0,
        issue_timestamp_ms: token.issue_timestamp,
        expiry_timestamp_ms: token.expiration_timestamp,
        max_timestamp_ms: token.max_timestamp,
        hmac: Bytes::from(hmac(secret_key, &token.token_id)),
        token_id: Str::from(token.token_id),
        ..response(client, version, request)
    })
}

/// Returns the response to a failed `CreateDelegationToken`.
pub fn refuse_creation(
    client: &Principal,
    version: i16,
    request: &CreateDelegationTokenRequest,
    error: &ControllerError,
) -> CreateDelegationTokenResponse {
    CreateDelegationTokenResponse {
        error_code: error.code.0,
        issue_timestamp_ms: NO_TIMESTAMP,
        expiry_timestamp_ms: NO_TIMESTAMP,
        max_timestamp_ms: NO_TIMESTAMP,
        ..response(client, version, request)
    }
}

/// Returns a response with the owner and the requester.
fn response(
    client: &Principal,
    version: i16,
    request: &CreateDelegationTokenRequest,
) -> CreateDelegationTokenResponse {
    let (principal_type, principal_name) = owner(client, request);
    let requester = (version >= REQUESTER_SINCE).then_some(client);
    let (kind, name) =
        requester.map_or_default(|client| (client.kind.clone(), client.name.clone()));
    CreateDelegationTokenResponse {
        principal_type,
        principal_name,
        token_requester_principal_type: kind,
        token_requester_principal_name: name,
        ..CreateDelegationTokenResponse::default()
    }
}

/// Extends the time until a token expires.
pub async fn renew(
    controller: &ControllerHandle,
    tokens: &DelegationTokens,
    image: &Image,
    client: &Principal,
    request: &RenewDelegationTokenRequest,
) -> Result<RenewDelegationTokenResponse, ControllerError> {
    check(client)?;
    let renewal = RenewDelegationToken {
        token_id: tokens.find(image, &request.hmac)?,
        requester: text(client),
        renew_period_ms: request.renew_period_ms,
        expiry_time_ms: tokens.config.expiry_time_ms,
        now_ms: now_ms(),
    };
    let expiry_timestamp_ms = controller.renew_delegation_token(renewal).await?;
    Ok(RenewDelegationTokenResponse { expiry_timestamp_ms, ..Default::default() })
}

/// Returns the response to a failed `RenewDelegationToken`.
pub fn refuse_renewal(error: &ControllerError) -> RenewDelegationTokenResponse {
    RenewDelegationTokenResponse {
        error_code: error.code.0,
        expiry_timestamp_ms: NO_TIMESTAMP,
        ..RenewDelegationTokenResponse::default()
    }
}

/// Changes the time at which a token expires, or removes the token.
pub async fn expire(
    controller: &ControllerHandle,
    tokens: &DelegationTokens,
    image: &Image,
    client: &Principal,
    request: &ExpireDelegationTokenRequest,
) -> Result<ExpireDelegationTokenResponse, ControllerError> {
    check(client)?;
    let expiry = ExpireDelegationToken {
        token_id: tokens.find(image, &request.hmac)?,
        requester: text(client),
        expiry_period_ms: request.expiry_time_period_ms,
        now_ms: now_ms(),
    };
    let expiry_timestamp_ms = controller.expire_delegation_token(expiry).await?;
    Ok(ExpireDelegationTokenResponse { expiry_timestamp_ms, ..Default::default() })
}

/// Returns the response to a failed `ExpireDelegationToken`.
pub fn refuse_expiry(error: &ControllerError) -> ExpireDelegationTokenResponse {
    ExpireDelegationTokenResponse {
        error_code: error.code.0,
        expiry_timestamp_ms: NO_TIMESTAMP,
        ..ExpireDelegationTokenResponse::default()
    }
}

/// Returns the time in milliseconds since 1970.
pub(in crate::controller) fn now_ms() -> i64 {
    clock::unix_ms()
}

fn check(client: &Principal) -> Result<(), ControllerError> {
    if is_allowed(client) {
        return Ok(());
    }
    Err(error(ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED))
}

fn text(principal: &Principal) -> String {
    format!("{}:{}", principal.kind, principal.name)
}

/// The responses have no field for a message.
fn error(code: ErrorCode) -> ControllerError {
    ControllerError { code, message: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(id: &str) -> (Arc<str>, Arc<DelegationToken>) {
        let token = DelegationToken {
            token_id: id.to_owned(),
            owner: "User:alice".to_owned(),
            requester: "User:alice".to_owned(),
            renewers: Vec::new(),
            issue_timestamp: 0,
            max_timestamp: 2,
            expiration_timestamp: 1,
        };
        (id.into(), Arc::new(token))
    }

    fn tokens(secret_key: Option<&str>) -> DelegationTokens {
        DelegationTokens::new(&TokenConfig {
            secret_key: secret_key.map(str::to_owned),
            max_lifetime_ms: 1,
            expiry_time_ms: 1,
            expiry_check_interval_ms: 1,
        })
    }

    #[test]
    fn tokens_are_found_by_their_hmac_while_they_exist() {
        let tokens = tokens(Some("secret"));
        let mut image = Image::default();
        let find = |image: &Image, id| tokens.find(image, &hmac("secret", id)).unwrap();
        assert_eq!(find(&image, "a"), None);
        image.delegation_tokens = [token("a"), token("b")].into_iter().collect();
        assert_eq!(find(&image, "a").as_deref(), Some("a"));
        assert_eq!(tokens.find(&image, &hmac("other", "a")), Ok(None));
        assert_eq!(tokens.find(&image, b""), Ok(None));
        image.delegation_tokens.remove("a");
        assert_eq!((find(&image, "a"), find(&image, "b")), (None, Some("b".to_owned())));
    }

    #[test]
    fn without_a_key_there_are_no_tokens() {
        for key in [None, Some("")] {
            let error = tokens(key).find(&Image::default(), b"").unwrap_err();
            assert_eq!(error.code, ErrorCode::DELEGATION_TOKEN_AUTH_DISABLED);
        }
    }
}
