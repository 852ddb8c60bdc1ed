//! The index of the ACLs.

use std::collections::BTreeMap;
use std::sync::Arc;

use imbl::OrdMap;
use kraftig_mutable::mutable;
use twox_hash::{XxHash3_64, XxHash3_128};

use super::list::List;
use super::{Client, LITERAL, PREFIXED, WILDCARD, WILDCARD_PRINCIPAL};
use crate::controller::record::Acl;

/// The ACLs of a cluster, indexed for decisions. A clone is cheap.
///
/// An index depends only on its ACLs, not on the order in which they were added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    /// The ACLs in sorted lists. Lists contain few ACLs, because a principal rarely has several for the same pattern.
    lists: OrdMap<ListKey, List>,
    /// The number of ACLs by the hash of their pattern.
    patterns: OrdMap<u128, u32>,
    /// The number of prefixed ACLs by resource type and length of the prefix.
    prefix_lengths: Arc<BTreeMap<(i8, usize), usize>>,
}

/// The ACLs of a list have the same values. If two hashes are equal by chance, the list also contains others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ListKey {
    resource_type: i8,
    /// The hash of the principal.
    principal: u64,
    /// The hash of the pattern.
    pattern: u128,
}

/// The resource that an ACL names, or the set of resources.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_field_names, reason = "the names are those of `Acl`")]
pub(super) struct Pattern<'a> {
    resource_type: i8,
    pattern_type: i8,
    name: &'a str,
}

impl<'a> Pattern<'a> {
    fn of(acl: &'a Acl) -> Self {
        let Acl { resource_type, pattern_type, resource_name, .. } = acl;
        Self { resource_type: *resource_type, pattern_type: *pattern_type, name: resource_name }
    }

    fn hash(self) -> u128 {
        let types = [self.resource_type, self.pattern_type].map(i8::cast_unsigned);
        let seed = u16::from_le_bytes(types).into();
        XxHash3_128::oneshot_with_seed(seed, self.name.as_bytes())
    }
}

fn hash_principal(principal: &str) -> u64 {
    XxHash3_64::oneshot(principal.as_bytes())
}

impl ListKey {
    fn of(acl: &Acl) -> Self {
        Self {
            resource_type: acl.resource_type,
            principal: hash_principal(&acl.principal),
            pattern: Pattern::of(acl).hash(),
        }
    }
}

/// A pattern with at least one ACL.
#[derive(Clone, Copy)]
pub(super) struct PatternAcls<'a, 'q> {
    acls: &'a Acls,
    pattern: Pattern<'q>,
    hash: u128,
}

impl<'a, 'q> PatternAcls<'a, 'q> {
    /// Returns the ACLs for the client's principal and host, including wildcards.
    pub(super) fn of_client(self, client: Client<'q>) -> impl Iterator<Item = &'a Acl> {
        let Self { acls, pattern, hash } = self;
        [client.principal, WILDCARD_PRINCIPAL].into_iter().flat_map(move |principal| {
            let resource_type = pattern.resource_type;
            let key =
                ListKey { resource_type, principal: hash_principal(principal), pattern: hash };
            acls.lists.get(&key).into_iter().flat_map(List::iter).filter(move |acl| {
                Pattern::of(acl) == pattern
                    && acl.principal == principal
                    && [client.host, WILDCARD].contains(&acl.host.as_str())
            })
        })
    }
}

/// Builds the index in the order of its keys. For many ACLs this is several times as fast as [`Acls::insert`], which misses the
/// processor's caches at each level of a tree.
impl FromIterator<Arc<Acl>> for Acls {
    fn from_iter<I: IntoIterator<Item = Arc<Acl>>>(acls: I) -> Self {
        let mut index = Self::default();
        let mut entries = Vec::new();
        for acl in acls {
            index.add_prefix(&acl);
            entries.push((ListKey::of(&acl), acl));
        }
        let mut patterns: Vec<u128> = entries.iter().map(|(key, _)| key.pattern).collect();
        patterns.sort_unstable();
        for same in patterns.chunk_by(u128::eq) {
            index.patterns.insert(same[0], same.len() as u32);
        }
        entries.sort_unstable_by_key(|(key, _)| *key);
        let mut entries = entries.into_iter().peekable();
        while let Some((key, first)) = entries.next() {
            let mut list = List::One(first);
            while let Some((_, acl)) = entries.next_if(|(next, _)| *next == key) {
                list.insert(acl);
            }
            index.lists.insert(key, list);
        }
        index
    }
}

#[mutable]
impl Acls {
    /// Adds an ACL.
    pub fn insert(&mut self, acl: Arc<Acl>) {
        self.add_prefix(&acl);
        let key = ListKey::of(&acl);
        // Each of these is a search. `entry` needs up to four.
        match self.patterns.get_mut(&key.pattern) {
            Some(count) => *count += 1,
            None => drop(self.patterns.insert(key.pattern, 1)),
        }
        match self.lists.get_mut(&key) {
            Some(list) => list.insert(acl),
            None => drop(self.lists.insert(key, List::One(acl))),
        }
    }

    /// Removes one ACL that is equal to this one.
    pub fn remove(&mut self, acl: &Arc<Acl>) {
        let key = ListKey::of(acl);
        let Some(position) = self.lists.get(&key).and_then(|list| list.position(acl)) else {
            return;
        };
        if let Some(rest) = self.lists.remove(&key).and_then(|list| list.without(position)) {
            self.lists.insert(key, rest);
        }
        if let Some(count) = self.patterns.get_mut(&key.pattern) {
            *count -= 1;
            if *count == 0 {
                self.patterns.remove(&key.pattern);
            }
        }
        if acl.pattern_type == PREFIXED {
            self.remove_prefix((acl.resource_type, acl.resource_name.len()));
        }
    }

    fn add_prefix(&mut self, acl: &Acl) {
        if acl.pattern_type == PREFIXED {
            let length = (acl.resource_type, acl.resource_name.len());
            *Arc::make_mut(&mut self.prefix_lengths).entry(length).or_default() += 1;
        }
    }

    fn remove_prefix(&mut self, length: (i8, usize)) {
        let lengths = Arc::make_mut(&mut self.prefix_lengths);
        if let Some(count) = lengths.get_mut(&length) {
            *count -= 1;
            if *count == 0 {
                lengths.remove(&length);
            }
        }
    }

    /// Whether there is an ACL that is equal to this one.
    pub fn contains(&self, acl: &Acl) -> bool {
        let list = self.lists.get(&ListKey::of(acl));
        list.is_some_and(|list| list.position(acl).is_some())
    }

    /// Returns the patterns that match a resource, the most specific one first.
    pub(super) fn matching<'a, 'q>(
        &'a self,
        resource_type: i8,
        name: &'q str,
    ) -> impl Iterator<Item = PatternAcls<'a, 'q>> {
        let literal = self.literal(resource_type, name).into_iter();
        literal.chain(self.prefixes(resource_type, name)).chain(self.wildcard(resource_type))
    }

    /// Returns the literal pattern with this name.
    pub(super) fn literal<'q>(
        &self,
        resource_type: i8,
        name: &'q str,
    ) -> Option<PatternAcls<'_, 'q>> {
        self.with_pattern(Pattern { resource_type, pattern_type: LITERAL, name })
    }

    /// Returns the pattern for all resources of a type.
    pub(super) fn wildcard(&self, resource_type: i8) -> Option<PatternAcls<'_, 'static>> {
        self.literal(resource_type, WILDCARD)
    }

    /// Returns the prefixes of a name, the longest first.
    pub(super) fn prefixes<'a, 'q>(
        &'a self,
        resource_type: i8,
        name: &'q str,
    ) -> impl Iterator<Item = PatternAcls<'a, 'q>> {
        let lengths = self.prefix_lengths.range((resource_type, 0)..=(resource_type, name.len()));
        lengths
            .rev()
            .filter_map(move |((_, length), _)| self.prefixed(resource_type, name.get(..*length)?))
    }

    fn prefixed<'q>(&self, resource_type: i8, name: &'q str) -> Option<PatternAcls<'_, 'q>> {
        self.with_pattern(Pattern { resource_type, pattern_type: PREFIXED, name })
    }

    fn with_pattern<'q>(&self, pattern: Pattern<'q>) -> Option<PatternAcls<'_, 'q>> {
        let hash = pattern.hash();
        self.patterns.contains_key(&hash).then_some(PatternAcls { acls: self, pattern, hash })
    }

    /// Returns the ACLs for a client's principal and host, including wildcards, and any resource of a type.
    pub(super) fn of_client<'a>(
        &'a self,
        resource_type: i8,
        client: Client<'_>,
    ) -> impl Iterator<Item = &'a Acl> {
        let lists = [client.principal, WILDCARD_PRINCIPAL].map(hash_principal).map(|principal| {
            let key = |pattern| ListKey { resource_type, principal, pattern };
            self.lists.range(key(0)..=key(u128::MAX))
        });
        let acls = lists.into_iter().flatten().flat_map(|(_, list)| list.iter());
        acls.filter(move |acl| super::is_for(acl, client))
    }
}
