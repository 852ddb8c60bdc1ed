//! Changes of quotas, credentials, ACLs and delegation tokens. Only those of
//! [`enforcement`](super::enforcement) concern a client of the run.

use bytes::Bytes;
use kraftig_spec::controller::record::{Acl, QuotaEntity};
use kraftig_wire::ErrorCode;
use kraftig_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use kraftig_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kraftig_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use kraftig_wire::messages::create_delegation_token_request::CreateDelegationTokenRequest;
use kraftig_wire::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use kraftig_wire::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use kraftig_wire::messages::renew_delegation_token_request::RenewDelegationTokenRequest;

use super::administrator::{Administrator, RESPONSE_TIMEOUT, Reply, send};
use crate::cluster::workloads::metadata::{Listener, State};

const USERS: [&str; 2] = ["alice", "bob"];
const SCRAM_SHA_256: i8 = 1;
pub(super) const PRODUCER_RATE: &str = "producer_byte_rate";
/// The beginning of the names of the resources for which [`alter_acl`] creates ACLs.
const SECRET: &str = "secret-";

pub(super) async fn alter_quota(admin: &mut Administrator) -> Option<()> {
    let entity = (admin.pick(&["user", "client-id"]), admin.pick(&USERS));
    let rate = (admin.random.u8(..4) > 0).then_some(f64::from(1000 + admin.unique()));
    set_quota(admin, entity, rate).await.map(drop)
}

/// Sets or removes the quota of an entity with this type and name. Returns the result.
pub(super) async fn set_quota(
    admin: &mut Administrator,
    (kind, name): (&str, &str),
    rate: Option<f64>,
) -> Option<ErrorCode> {
    let entry = EntryData {
        entity: vec![EntityData { entity_type: kind.into(), entity_name: Some(name.into()) }],
        ops: vec![OpData {
            key: PRODUCER_RATE.into(),
            value: rate.unwrap_or(0.0),
            remove: rate.is_none(),
        }],
    };
    let request = AlterClientQuotasRequest { entries: vec![entry], validate_only: false };
    let call = admin.send(&request, |it| Some(it.entries.first()?.error_code)).await?.call;
    let error = call.error;
    if error == ErrorCode::NONE {
        let entity = QuotaEntity::from([(kind.to_owned(), Some(name.to_owned()))]);
        admin.expect(call, move |state| {
            let quotas = state.image.client_quotas.get(&entity);
            quotas.and_then(|quotas| quotas.get(PRODUCER_RATE)).map(|quota| quota.0) == rate
        });
    }
    Some(error)
}

pub(super) async fn alter_credential(admin: &mut Administrator) -> Option<()> {
    let (user, mechanism) = (admin.pick(&USERS), SCRAM_SHA_256);
    let iterations = (admin.random.u8(..3) > 0).then_some(4096 + admin.unique());
    let mut request = AlterUserScramCredentialsRequest::default();
    match iterations {
        Some(iterations) => request.upsertions.push(ScramCredentialUpsertion {
            name: user.into(),
            mechanism,
            iterations,
            salt: Bytes::from_static(b"salt"),
            salted_password: Bytes::from_static(&[7; 32]),
        }),
        None => request.deletions.push(ScramCredentialDeletion { name: user.into(), mechanism }),
    }
    let call = admin.send(&request, |it| Some(it.results.first()?.error_code)).await?.call;
    if [ErrorCode::NONE, ErrorCode::RESOURCE_NOT_FOUND].contains(&call.error) {
        admin.expect(call, move |state| {
            let credential = state.image.scram_credentials.get(&(mechanism, user.into()));
            credential.map(|it| it.iterations) == iterations
        });
    }
    Some(())
}

/// Allows a user to read a topic, or deletes such an ACL.
pub(super) async fn alter_acl(admin: &mut Administrator) -> Option<()> {
    let known = admin.known().image;
    let own = known.acls.values().filter(|acl| acl.resource_name.starts_with(SECRET));
    let deleted = admin.random.choice(own.cloned().collect::<Vec<_>>());
    let deleted = deleted.filter(|_| admin.random.bool());
    let acl = deleted.as_deref().cloned().unwrap_or_else(|| Acl {
        resource_type: 2,
        resource_name: format!("{SECRET}{}", admin.unique()),
        pattern_type: admin.pick(&[3, 4]),
        principal: format!("User:{}", admin.pick(&USERS)),
        host: "*".to_owned(),
        operation: 3,
        permission_type: 3,
    });
    set_acl(admin, acl, deleted.is_none()).await.map(drop)
}

/// Creates an ACL, or deletes it. Returns the result.
pub(super) async fn set_acl(
    admin: &mut Administrator,
    acl: Acl,
    exists: bool,
) -> Option<ErrorCode> {
    let call = if exists {
        let creations = vec![AclCreation {
            resource_type: acl.resource_type,
            resource_name: (&acl.resource_name).into(),
            resource_pattern_type: acl.pattern_type,
            principal: (&acl.principal).into(),
            host: (&acl.host).into(),
            operation: acl.operation,
            permission_type: acl.permission_type,
        }];
        let request = CreateAclsRequest { creations };
        admin.send(&request, |it| Some(it.results.first()?.error_code)).await?.call
    } else {
        let filters = vec![DeleteAclsFilter {
            resource_type_filter: acl.resource_type,
            resource_name_filter: Some((&acl.resource_name).into()),
            pattern_type_filter: acl.pattern_type,
            principal_filter: None,
            host_filter: None,
            operation: acl.operation,
            permission_type: acl.permission_type,
        }];
        let request = DeleteAclsRequest { filters };
        admin.send(&request, |it| Some(it.filter_results.first()?.error_code)).await?.call
    };
    let error = call.error;
    if error == ErrorCode::NONE {
        admin.expect(call, move |state| state.image.acls.values().any(|it| **it == acl) == exists);
    }
    Some(error)
}

/// Creates a token, renews it, and lets it expire.
pub(super) async fn use_token(admin: &mut Administrator) -> Option<()> {
    let brokers = admin.settings().brokers();
    let listener = Listener::with_sasl(admin.pick(&brokers), RESPONSE_TIMEOUT);
    let request = CreateDelegationTokenRequest::default();
    let created = send(&listener, &request, |it| Some(it.error_code)).await;
    let Reply { call, response: token } = created.filter(|it| it.call.error == ErrorCode::NONE)?;
    let id = token.token_id.to_string();
    let expires_at = |expiry_ms: Option<i64>| {
        let id = id.clone();
        move |state: &State| {
            let token = state.image.delegation_tokens.get(id.as_str());
            token.map(|token| token.expiration_timestamp) == expiry_ms
        }
    };
    admin.expect(call, expires_at(Some(token.expiry_timestamp_ms)));

    let request = RenewDelegationTokenRequest { hmac: token.hmac.clone(), renew_period_ms: 1000 };
    let Reply { call, response } = send(&listener, &request, |it| Some(it.error_code)).await?;
    if call.error == ErrorCode::NONE {
        admin.expect(call, expires_at(Some(response.expiry_timestamp_ms)));
    }
    // Otherwise the controller removes it when its time has passed.
    if admin.random.bool() {
        let request = ExpireDelegationTokenRequest { hmac: token.hmac, expiry_time_period_ms: -1 };
        let call = send(&listener, &request, |it| Some(it.error_code)).await?.call;
        if call.error == ErrorCode::NONE {
            admin.expect(call, expires_at(None));
        }
    }
    Some(())
}
