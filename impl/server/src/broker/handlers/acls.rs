//! `DescribeAcls`, `CreateAcls` and `DeleteAcls` (keys 29 to 31, KIP-140).

use std::collections::BTreeMap;

use kraftig_spec::controller::record::Acl;
use kraftig_spec::controller::{AclFilter, ApiError, DeleteAcls, describe_acls};
use kraftig_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use kraftig_wire::messages::create_acls_response::{AclCreationResult, CreateAclsResponse};
use kraftig_wire::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use kraftig_wire::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsResponse,
};
use kraftig_wire::messages::describe_acls_request::DescribeAclsRequest;
use kraftig_wire::messages::describe_acls_response::{
    AclDescription, DescribeAclsResource, DescribeAclsResponse,
};
use kraftig_wire::{ErrorCode, Str};

use crate::broker::Broker;
use crate::controller::ControllerError;

/// Adds ACLs. Each one succeeds or fails by itself.
pub async fn create(
    broker: &Broker,
    request: &CreateAclsRequest,
) -> Result<CreateAclsResponse, ControllerError> {
    check_authorizer(broker)?;
    let acls: Vec<Acl> = request.creations.iter().map(acl).collect();
    let errors = broker.controller.create_acls(acls.iter().cloned()).await?;
    let created = acls.iter().zip(&errors).filter(|(_, error)| error.is_none());
    let mut warnings = created.filter_map(|(acl, _)| mismatch(acl));
    if let Some(first) = warnings.next() {
        match warnings.count() {
            0 => tracing::warn!("{first}"),
            others => tracing::warn!("{first}. Further such ACLs in this request: {others}"),
        }
    }
    let results = errors.into_iter().map(|error| creation_result(error.map(Into::into).as_ref()));
    Ok(CreateAclsResponse { results: results.collect(), ..CreateAclsResponse::default() })
}

/// Deletes the ACLs that match a filter.
pub async fn delete(
    broker: &Broker,
    request: &DeleteAclsRequest,
) -> Result<DeleteAclsResponse, ControllerError> {
    check_authorizer(broker)?;
    let filters = request.filters.iter().map(filter).collect();
    let deleted = broker.controller.delete_acls(DeleteAcls { filters }).await?;
    let results = deleted.into_iter().map(|deleted| match deleted {
        Ok(acls) => DeleteAclsFilterResult {
            error_code: ErrorCode::NONE.0,
            error_message: None,
            matching_acls: acls.iter().map(|acl| matching(acl)).collect(),
        },
        Err(error) => deletion_error(&error.into()),
    });
    Ok(DeleteAclsResponse { filter_results: results.collect(), ..DeleteAclsResponse::default() })
}

/// Returns the ACLs that match a filter, by resource.
pub fn describe(broker: &Broker, request: &DescribeAclsRequest) -> DescribeAclsResponse {
    if broker.config.security.authorizer.is_none() {
        return description_error(
            ErrorCode::SECURITY_DISABLED,
            "No Authorizer is configured on the broker".to_owned(),
        );
    }
    let filter = AclFilter {
        resource_type: request.resource_type_filter,
        resource_name: request.resource_name_filter.as_ref().map(Str::to_string),
        pattern_type: request.pattern_type_filter,
        principal: request.principal_filter.as_ref().map(Str::to_string),
        host: request.host_filter.as_ref().map(Str::to_string),
        operation: request.operation,
        permission_type: request.permission_type,
    };
    let image = broker.metadata.load();
    let acls = match describe_acls(&image, &filter) {
        Ok(acls) => acls,
        Err(ApiError { code, message }) => {
            return description_error(ErrorCode(code.code()), message.unwrap_or_default());
        }
    };
    let mut resources: BTreeMap<(i8, &str, i8), Vec<AclDescription>> = BTreeMap::new();
    for (_, acl) in acls {
        let resource = (acl.resource_type, acl.resource_name.as_str(), acl.pattern_type);
        resources.entry(resource).or_default().push(AclDescription {
            principal: Str::from(&acl.principal),
            host: Str::from(&acl.host),
            operation: acl.operation,
            permission_type: acl.permission_type,
        });
    }
    let resources = resources.into_iter().map(|((resource_type, name, pattern_type), acls)| {
        let resource_name = Str::from(name);
        DescribeAclsResource { resource_type, resource_name, pattern_type, acls }
    });
    DescribeAclsResponse { resources: resources.collect(), ..DescribeAclsResponse::default() }
}

/// Returns a response in which no ACL was created.
pub fn refuse_creation(request: &CreateAclsRequest, error: &ControllerError) -> CreateAclsResponse {
    CreateAclsResponse {
        results: vec![creation_result(Some(error)); request.creations.len()],
        ..CreateAclsResponse::default()
    }
}

/// Returns a response in which no ACL was deleted.
pub fn refuse_deletion(request: &DeleteAclsRequest, error: &ControllerError) -> DeleteAclsResponse {
    DeleteAclsResponse {
        filter_results: vec![deletion_error(error); request.filters.len()],
        ..DeleteAclsResponse::default()
    }
}

fn check_authorizer(broker: &Broker) -> Result<(), ControllerError> {
    if broker.config.security.authorizer.is_some() {
        return Ok(());
    }
    Err(ControllerError::new(ErrorCode::SECURITY_DISABLED, "No Authorizer is configured."))
}

/// Returns a warning if an ACL applies to no client of this node. It is valid, because Kafka's
/// brokers in the same cluster can have other types of principals.
fn mismatch(Acl { principal, resource_name, .. }: &Acl) -> Option<String> {
    (!principal.starts_with("User:")).then(|| {
        format!(
            "The new ACL for {principal} on '{resource_name}' applies to no client: all principals have the type User. \
             Create one for User:NAME"
        )
    })
}

fn acl(creation: &AclCreation) -> Acl {
    Acl {
        resource_type: creation.resource_type,
        resource_name: creation.resource_name.to_string(),
        pattern_type: creation.resource_pattern_type,
        principal: creation.principal.to_string(),
        host: creation.host.to_string(),
        operation: creation.operation,
        permission_type: creation.permission_type,
    }
}

fn filter(filter: &DeleteAclsFilter) -> AclFilter {
    AclFilter {
        resource_type: filter.resource_type_filter,
        resource_name: filter.resource_name_filter.as_ref().map(Str::to_string),
        pattern_type: filter.pattern_type_filter,
        principal: filter.principal_filter.as_ref().map(Str::to_string),
        host: filter.host_filter.as_ref().map(Str::to_string),
        operation: filter.operation,
        permission_type: filter.permission_type,
    }
}

fn matching(acl: &Acl) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_code: ErrorCode::NONE.0,
        error_message: None,
        resource_type: acl.resource_type,
        resource_name: Str::from(&acl.resource_name),
        pattern_type: acl.pattern_type,
        principal: Str::from(&acl.principal),
        host: Str::from(&acl.host),
        operation: acl.operation,
        permission_type: acl.permission_type,
    }
}

fn creation_result(error: Option<&ControllerError>) -> AclCreationResult {
    // As in Kafka, the message of a success is empty here, and null in DeleteAcls.
    error.map_or_else(AclCreationResult::default, |error| AclCreationResult {
        error_code: error.code.0,
        error_message: error.message.as_ref().map(Str::from),
    })
}

fn deletion_error(error: &ControllerError) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult {
        error_code: error.code.0,
        error_message: error.message.as_ref().map(Str::from),
        ..DeleteAclsFilterResult::default()
    }
}

fn description_error(code: ErrorCode, message: String) -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code: code.0,
        error_message: Some(Str::from(message)),
        ..DescribeAclsResponse::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acls_for_no_client_cause_a_warning() {
        let warning = |principal: &str| {
            mismatch(&Acl {
                resource_type: 2,
                resource_name: "t".to_owned(),
                pattern_type: 3,
                principal: principal.to_owned(),
                host: "*".to_owned(),
                operation: 3,
                permission_type: 3,
            })
        };
        assert_eq!(warning("User:alice"), None);
        assert!(warning("Group:admins").unwrap().contains("Create one for User:NAME"));
    }
}
