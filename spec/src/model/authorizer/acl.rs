//! The ACLs and queries of the model.

use std::sync::Arc;

use crate::authorizer::{
    ALLOW, Acls, Client, DENY, Decision, LITERAL, Operation, PREFIXED, ResourceType, Rules,
    WILDCARD, WILDCARD_PRINCIPAL, authorize,
};
use crate::controller::record::Acl;

const ALICE: &str = "User:alice";
const HOST: &str = "10.0.0.1";
/// A range that is not written with its first address.
pub(super) const RANGE: &str = "10.0.0.3/31";
/// The only address of a client in [`RANGE`].
pub(super) const HOST_IN_RANGE: &str = "10.0.0.2";

const PATTERNS: [(ResourceType, i8, &str); 6] = [
    (ResourceType::Topic, LITERAL, "a"),
    (ResourceType::Topic, PREFIXED, "a"),
    (ResourceType::Topic, PREFIXED, "ab"),
    (ResourceType::Topic, LITERAL, WILDCARD),
    (ResourceType::Group, LITERAL, "a"),
    (ResourceType::Group, LITERAL, WILDCARD),
];
const SUBJECTS: [(&str, &str); 4] =
    [(ALICE, WILDCARD), (ALICE, HOST), (ALICE, RANGE), (WILDCARD_PRINCIPAL, WILDCARD)];
const OPERATIONS: [Operation; 3] = [Operation::All, Operation::Read, Operation::Describe];
const PERMISSIONS: [i8; 2] = [DENY, ALLOW];

/// The number of different ACLs.
pub const ACLS: u8 = (PATTERNS.len() * SUBJECTS.len() * OPERATIONS.len() * PERMISSIONS.len()) as u8;

/// Returns the ACL with a number below [`ACLS`].
pub(super) fn acl(number: u8) -> Arc<Acl> {
    let mut number = usize::from(number);
    let mut next = |count: usize| {
        let index = number % count;
        number /= count;
        index
    };
    let (resource_type, pattern_type, resource_name) = PATTERNS[next(PATTERNS.len())];
    let (principal, host) = SUBJECTS[next(SUBJECTS.len())];
    let operation = OPERATIONS[next(OPERATIONS.len())] as i8;
    let permission_type = PERMISSIONS[next(PERMISSIONS.len())];
    Arc::new(Acl {
        resource_type: resource_type as i8,
        resource_name: resource_name.to_owned(),
        pattern_type,
        principal: principal.to_owned(),
        host: host.to_owned(),
        operation,
        permission_type,
    })
}

/// Describes an ACL, for example `ALLOW User:alice@* Read Topic prefix a` for topics that begin
/// with `a`.
pub(super) fn text(acl: &Acl) -> String {
    let operation = OPERATIONS.into_iter().find(|it| *it as i8 == acl.operation);
    let is_topic = acl.resource_type == ResourceType::Topic as i8;
    format!(
        "{} {}@{} {} {} {}{}",
        if acl.permission_type == ALLOW { "ALLOW" } else { "DENY" },
        acl.principal,
        acl.host,
        operation.map_or_default(|it| format!("{it:?}")),
        if is_topic { "Topic" } else { "Group" },
        if acl.pattern_type == PREFIXED { "prefix " } else { "" },
        acl.resource_name,
    )
}

/// The clients in queries.
pub(super) const CLIENTS: [Client<'static>; 3] = [
    Client { principal: ALICE, host: HOST },
    Client { principal: ALICE, host: HOST_IN_RANGE },
    Client { principal: "User:bob", host: HOST },
];

/// The operations that clients perform.
pub(super) const QUERIED_OPERATIONS: [Operation; 2] = [Operation::Read, Operation::Describe];

/// A topic for each set of patterns that can match a name.
pub(super) const TOPICS: [&str; 4] = ["a", "aa", "ab", "b"];

/// A query: may this client perform an operation on a resource?
#[derive(Clone, Copy, Debug)]
pub(super) struct Query {
    pub(super) client: Client<'static>,
    pub(super) operation: Operation,
    pub(super) resource_type: ResourceType,
    pub(super) name: &'static str,
}

/// Returns all queries, always in the same order. One group is enough to show that its ACLs are not
/// those of topics.
pub(super) fn queries() -> impl Iterator<Item = Query> {
    let topics = TOPICS.map(|name| (ResourceType::Topic, name)).into_iter();
    let resources = topics.chain([(ResourceType::Group, "a")]);
    resources.flat_map(|(resource_type, name)| {
        CLIENTS.into_iter().flat_map(move |client| {
            QUERIED_OPERATIONS.map(|operation| Query { client, operation, resource_type, name })
        })
    })
}

impl Query {
    pub(super) fn decide<'a>(&self, index: &'a Acls, rules: &Rules) -> Decision<'a> {
        let Self { client, operation, resource_type, name } = *self;
        authorize(index, rules, client, operation, resource_type, name)
    }

    /// Whether an ACL names the operation of this query, or all operations.
    pub(super) fn is_operation_of(&self, acl: &Acl) -> bool {
        [Operation::All as i8, self.operation as i8].contains(&acl.operation)
    }
}
