//! Decisions by 10,000 ACLs: each of 1000 users may read nine topics and those with a prefix.

use std::hint::black_box;
use std::sync::Arc;

use criterion::Criterion;
use kraftig_spec::authorizer::{
    ALLOW, Acls, Client, LITERAL, Operation, PREFIXED, ResourceType, Rule, Rules, WILDCARD,
    authorize,
};
use kraftig_spec::controller::record::Acl;

use crate::rows::Rows;

const CLIENT: Client<'static> = Client { principal: "User:service-500", host: "10.0.0.1" };

fn may_read(user: usize, pattern_type: i8, resource_name: String) -> Arc<Acl> {
    Arc::new(Acl {
        resource_type: ResourceType::Topic as i8,
        resource_name,
        pattern_type,
        principal: format!("User:service-{user}"),
        host: WILDCARD.to_owned(),
        operation: Operation::Read as i8,
        permission_type: ALLOW,
    })
}

pub(crate) fn bench(c: &mut Criterion) {
    let mut rows = Rows::new(c, "authorizer");
    let mut all = Vec::new();
    for user in 0..1000 {
        all.push(may_read(user, PREFIXED, format!("team-{user}.")));
        all.extend((0..9).map(|topic| may_read(user, LITERAL, format!("topic-{user}-{topic}"))));
    }
    let acls: Acls = all.into_iter().collect();
    let rules = Rules::default();
    let read = |topic: &'static str| {
        authorize(&acls, &rules, CLIENT, Operation::Read, ResourceType::Topic, black_box(topic))
    };

    rows.repeat(
        "allowed by a prefix",
        || read("team-500.orders"),
        |decision| matches!(decision.rule, Rule::Acl(_)) && decision.is_allowed,
    );
    rows.repeat(
        "denied: the topic of another user",
        || read("topic-499-0"),
        |decision| decision.rule == Rule::DefaultDeny && !decision.is_allowed,
    );
}
