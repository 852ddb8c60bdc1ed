//! Subscriptions by regular expression. The caller looks up the matching topics, for all
//! expressions of a group at once.

use std::collections::{BTreeMap, BTreeSet};

use super::{Consumer, Member};
use crate::group::event::Effect;
use crate::group::record::{Record, ResolvedRegex};
use crate::group::state::Text;
use crate::group::step::Step;

/// Minimum interval between two lookups.
const MIN_INTERVAL_MS: i64 = 10_000;

impl Member {
    /// The member's regular expression, if any.
    pub(super) fn regex(&self) -> Option<&Text> {
        self.about.regex.as_ref().filter(|regex| !regex.is_empty())
    }
}

impl Consumer {
    /// Whether a member has subscribed to this regular expression.
    pub(super) fn has_regex(&self, regex: &Text) -> bool {
        self.members.values().any(|member| member.regex() == Some(regex))
    }

    /// Returns the time and metadata version of the last lookup, which included all expressions.
    pub(super) fn last_search(&self) -> Option<(i64, i64)> {
        self.regexes.values().next().map(|resolved| (resolved.since, resolved.version))
    }
}

impl Step<'_> {
    /// Requests a lookup of matching topics if an expression is new, topics have been created since
    /// the last one, or it was too long ago.
    pub(super) fn search(&mut self, last: Option<(i64, i64)>) {
        let consumer = self.consumer();
        let wanted = consumer.members.values().filter_map(Member::regex);
        if consumer.soft.is_searching || wanted.clone().next().is_none() {
            return;
        }
        let is_new = wanted.clone().any(|regex| !consumer.regexes.contains_key(regex));
        let is_due = last.is_none_or(|(since, version)| {
            let age = self.context.now.saturating_sub(since);
            let max = self.context.config.group_consumer_regex_refresh_interval_ms;
            age > MIN_INTERVAL_MS
                && (is_new || version < self.context.topics.created() || age > max)
        });
        if is_due {
            let wanted = wanted.cloned().collect();
            self.soft(|soft| soft.is_searching = true);
            self.effects.push(Effect::ResolveRegexes(wanted));
        }
    }

    /// Applies the result of a lookup.
    pub(in crate::group) fn regexes_resolved(
        &mut self,
        topics: BTreeMap<Text, BTreeSet<Text>>,
        version: i64,
    ) {
        self.soft(|soft| soft.is_searching = false);
        let mut has_changed = false;
        for (regex, topics) in topics {
            let consumer = self.consumer();
            if !consumer.has_regex(&regex) {
                continue;
            }
            let before = consumer.regexes.get(&regex);
            let before = before.map_or_default(|before| before.topics.clone());
            let mut resolved = ResolvedRegex { topics, version, since: self.context.now };
            if !self.context.fits_record(&Record::Regex(regex.clone(), Some(resolved.clone()))) {
                // The names do not fit into a record. The expression retains its previous matches.
                resolved.topics.clone_from(&before);
            }
            has_changed |= resolved.topics != before;
            self.append(Record::Regex(regex, Some(resolved)));
        }
        self.maybe_bump_group_epoch(has_changed);
    }
}
