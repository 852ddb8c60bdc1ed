//! The sorted lists of the index.

use std::sync::Arc;

use imbl::Vector;

use crate::controller::record::Acl;

/// At least one ACL. Most lists have only one, for which a `Vector` would double the size of the index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum List {
    One(Arc<Acl>),
    /// Two or more.
    Many(Box<Vector<Arc<Acl>>>),
}

impl List {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Acl> {
        let get = move |index| match self {
            Self::One(acl) => (index == 0).then_some(acl),
            Self::Many(acls) => acls.get(index),
        };
        (0..).map_while(get).map(Arc::as_ref)
    }

    /// Returns the position of an ACL that is equal to this one.
    pub(super) fn position(&self, acl: &Acl) -> Option<usize> {
        match self {
            Self::One(only) => (**only == *acl).then_some(0),
            Self::Many(acls) => acls.binary_search_by(|other| other.as_ref().cmp(acl)).ok(),
        }
    }

    pub(super) fn insert(&mut self, acl: Arc<Acl>) {
        if let Self::One(only) = self {
            *self = Self::Many(Box::new(Vector::unit(only.clone())));
        }
        if let Self::Many(acls) = self {
            acls.insert_ord(acl);
        }
    }

    /// Returns the list without the ACL at a position, or `None` if that is the only one.
    pub(super) fn without(self, position: usize) -> Option<Self> {
        let Self::Many(mut acls) = self else { return None };
        acls.remove(position);
        if acls.len() == 1 { acls.pop_front().map(Self::One) } else { Some(Self::Many(acls)) }
    }
}
