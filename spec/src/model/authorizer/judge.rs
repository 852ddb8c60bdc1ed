//! Checks the properties of a change.

use super::acl::{CLIENTS, QUERIED_OPERATIONS, Question, TOPICS, questions};
use super::witness::Witness;
use super::world::Action;
use crate::authorizer::properties::{Property, Violations, matches, scan};
use crate::authorizer::{
    ALLOW, Acls, Decision, Operation, ResourceType, Rule, Rules, authorize, authorize_any, is_for,
};
use crate::controller::record::Acl;

/// The questions that are answered with "allowed", a bit for each.
pub(super) type Allowed = u32;

/// The ACLs after a change.
pub(super) struct Judge<'a> {
    pub(super) acls: &'a [&'a Acl],
    /// The index that the change led to.
    pub(super) index: &'a Acls,
    /// A new index of the same ACLs.
    pub(super) new_index: &'a Acls,
    /// The decisions before the change.
    pub(super) before: Allowed,
    pub(super) action: Action,
    pub(super) changed: &'a Acl,
}

impl Question {
    fn decide<'a>(&self, index: &'a Acls, rules: &Rules) -> Decision<'a> {
        let Self { client, operation, resource_type, name } = *self;
        authorize(index, rules, client, operation, resource_type, name)
    }
}

/// Returns the questions that are answered with "allowed".
pub(super) fn allowed(index: &Acls) -> Allowed {
    let rules = Rules::default();
    questions().enumerate().fold(0, |allowed, (bit, question)| {
        allowed | Allowed::from(question.decide(index, &rules).is_allowed) << bit
    })
}

impl Judge<'_> {
    /// Returns the violated properties, and the witnesses that the decisions show.
    pub(super) fn judge(&self) -> (Violations, u64) {
        let mut violations = 0;
        let mut seen = 0;
        if self.index != self.new_index {
            violations |= Property::IndexIsExact.bit();
        }
        let rules = Rules::default();
        for (bit, question) in questions().enumerate() {
            let decision = question.decide(self.index, &rules);
            let was_allowed = self.before >> bit & 1 == 1;
            violations |= self.of_decision(question, &decision);
            violations |= self.of_change(question.operation, was_allowed, decision.is_allowed);
            violations |= self.of_default(question);
            seen |= Witness::of(&decision, was_allowed, self.changed);
        }
        (violations | self.of_any_topic(), seen)
    }

    fn of_decision(&self, question: Question, decision: &Decision<'_>) -> Violations {
        let Question { client, operation, resource_type, name } = question;
        let mut violations = 0;
        if *decision != scan(self.acls, &Rules::default(), client, operation, resource_type, name) {
            violations |= Property::IndexFindsAll.bit();
        }
        let denies = |acl: &&Acl| {
            acl.permission_type != ALLOW
                && [Operation::All as i8, operation as i8].contains(&acl.operation)
                && matches(acl, resource_type, name)
                && is_for(acl, client)
        };
        if decision.is_allowed && self.acls.iter().any(denies) {
            violations |= Property::DenyTakesPrecedence.bit();
        }
        violations
    }

    fn of_change(&self, operation: Operation, was: bool, is: bool) -> Violations {
        let Acl { permission_type, operation: named, .. } = *self.changed;
        let is_named = [Operation::All as i8, operation as i8].contains(&named);
        let is_expected = if permission_type == ALLOW { is } else { !is && is_named };
        let is_addition = matches!(self.action, Action::Add(_));
        if is_addition && was != is && !is_expected { Property::AclsChangeOneWay.bit() } else { 0 }
    }

    fn of_default(&self, question: Question) -> Violations {
        let rules = Rules { allow_everyone_if_no_acl_found: true, ..Rules::default() };
        let is_default = question.decide(self.index, &rules).rule == Rule::DefaultAllow;
        let has_acl =
            || self.acls.iter().any(|acl| matches(acl, question.resource_type, question.name));
        if is_default && has_acl() { Property::DefaultNeedsNoAcl.bit() } else { 0 }
    }

    fn of_any_topic(&self) -> Violations {
        let (rules, topic) = (Rules::default(), ResourceType::Topic);
        let differs = CLIENTS.into_iter().any(|client| {
            QUERIED_OPERATIONS.into_iter().any(|operation| {
                let may = |name: &&str| {
                    authorize(self.index, &rules, client, operation, topic, name).is_allowed
                };
                let any = authorize_any(self.index, &rules, client, operation, topic);
                any.is_allowed != TOPICS.iter().any(may)
            })
        });
        if differs { Property::AnyMeansSome.bit() } else { 0 }
    }
}
