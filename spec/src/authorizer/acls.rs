//! The index of the ACLs.

use std::collections::BTreeMap;
use std::sync::Arc;

use kraftig_mutable::mutable;
use twox_hash::{XxHash3_64, XxHash3_128};

use super::hosts::is_for_host;
use super::sorted::Sorted;
use super::{Client, LITERAL, PREFIXED, WILDCARD, WILDCARD_PRINCIPAL};
use crate::controller::record::Acl;

/// The ACLs of a cluster, indexed for decisions. A clone is cheap.
///
/// An index depends only on its ACLs, not on the order in which they were added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acls {
    /// The ACLs by their keys. Few have the same key, because a principal rarely has several ACLs
    /// for a pattern.
    entries: Sorted<(Key, Arc<Acl>)>,
    /// The hash of each ACL's pattern.
    patterns: Sorted<u128>,
    /// The number of prefixed ACLs by resource type and length of the prefix.
    prefix_lengths: Arc<BTreeMap<(i8, usize), usize>>,
}

/// The position of an ACL in the index. Hashes can be equal by chance, so a search also compares
/// the ACLs that it finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    /// The hash of the resource type and the principal.
    principal: u64,
    /// The lower half of the hash of the pattern.
    pattern: u64,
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

fn hash_principal(resource_type: i8, principal: &str) -> u64 {
    XxHash3_64::oneshot_with_seed(resource_type.cast_unsigned().into(), principal.as_bytes())
}

impl Key {
    fn new(resource_type: i8, principal: &str, pattern_hash: u128) -> Self {
        Self { principal: hash_principal(resource_type, principal), pattern: pattern_hash as u64 }
    }

    /// Returns the key of an ACL, and the hash of its pattern.
    fn of(acl: &Acl) -> (Self, u128) {
        let pattern_hash = Pattern::of(acl).hash();
        (Self::new(acl.resource_type, &acl.principal, pattern_hash), pattern_hash)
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
            let key = Key::new(pattern.resource_type, principal, hash);
            acls.in_range(key, key).filter(move |acl| {
                Pattern::of(acl) == pattern
                    && acl.principal == principal
                    && is_for_host(acl, client.host)
            })
        })
    }
}

/// For many ACLs this is several times as fast as [`Acls::insert`].
impl FromIterator<Arc<Acl>> for Acls {
    fn from_iter<I: IntoIterator<Item = Arc<Acl>>>(acls: I) -> Self {
        let mut index = Self::default();
        let (mut entries, mut patterns) = (Vec::new(), Vec::new());
        for acl in acls {
            index.add_prefix(&acl);
            let (key, pattern_hash) = Key::of(&acl);
            entries.push((key, acl));
            patterns.push(pattern_hash);
        }
        Self { entries: entries.into(), patterns: patterns.into(), ..index }
    }
}

#[mutable]
impl Acls {
    /// Adds an ACL.
    pub fn insert(&mut self, acl: Arc<Acl>) {
        self.add_prefix(&acl);
        let (key, pattern_hash) = Key::of(&acl);
        self.entries.insert((key, acl));
        self.patterns.insert(pattern_hash);
    }

    /// Removes one ACL that is equal to this one.
    pub fn remove(&mut self, acl: &Arc<Acl>) {
        let (key, pattern_hash) = Key::of(acl);
        if !self.entries.remove(&(key, acl.clone())) {
            return;
        }
        self.patterns.remove(&pattern_hash);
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
        let (key, _) = Key::of(acl);
        let mut rest = self.entries.starting_at(|entry| (entry.0, &*entry.1) < (key, acl));
        rest.next().is_some_and(|(_, first)| **first == *acl)
    }

    /// Returns the ACLs with the keys from `first` to `last`.
    fn in_range(&self, first: Key, last: Key) -> impl Iterator<Item = &Acl> {
        let entries = self.entries.starting_at(move |(key, _)| *key < first);
        entries.take_while(move |(key, _)| *key <= last).map(|(_, acl)| &**acl)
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
        self.patterns.contains(&hash).then_some(PatternAcls { acls: self, pattern, hash })
    }

    /// Returns the ACLs for a client's principal and host, including wildcards, and any resource of
    /// a type.
    pub(super) fn of_client<'a>(
        &'a self,
        resource_type: i8,
        client: Client<'_>,
    ) -> impl Iterator<Item = &'a Acl> {
        let acls = [client.principal, WILDCARD_PRINCIPAL].map(|principal| {
            let key = |pattern_hash| Key::new(resource_type, principal, pattern_hash);
            self.in_range(key(0), key(u128::MAX))
        });
        let acls = acls.into_iter().flatten();
        acls.filter(move |acl| acl.resource_type == resource_type && super::is_for(acl, client))
    }
}
