//! The choice of the quota that applies to a client.

use std::cmp::Ordering;
use std::sync::Arc;

use equivalent::{Comparable, Equivalent};
use imbl::OrdMap;

use crate::controller::record::{QuotaEntity, QuotaValue};

/// The quotas in the metadata: values by entity and key.
pub type ClientQuotas = OrdMap<Arc<QuotaEntity>, OrdMap<Arc<str>, QuotaValue>>;

/// A resource with a quota for users and client ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Quota {
    /// Bytes of Produce requests per second.
    Produce,
    /// Bytes of Fetch responses per second.
    Fetch,
    /// Processing time: 100 is one thread.
    Request,
    /// Created and deleted partitions per second.
    ControllerMutation,
}

impl Quota {
    /// All quotas.
    pub const ALL: [Self; 4] =
        [Self::Produce, Self::Fetch, Self::Request, Self::ControllerMutation];

    /// Returns the key of the quota's value.
    pub fn key(self) -> &'static str {
        match self {
            Self::Produce => "producer_byte_rate",
            Self::Fetch => "consumer_byte_rate",
            Self::Request => "request_percentage",
            Self::ControllerMutation => "controller_mutation_rate",
        }
    }
}

/// The clients that share a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// The clients of a user with the same client id.
    UserAndClientId,
    /// All clients of a user.
    User,
    /// All clients with the same client id.
    ClientId,
}

/// The limit for a client.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Limit {
    /// The maximum rate per second.
    pub value: f64,
    /// The clients that share it.
    pub scope: Scope,
}

const CLIENT_ID: &str = "client-id";
const IP: &str = "ip";
const USER: &str = "user";

/// A type of entity and a name, or `None` for the default entity.
type Part<'a> = (&'static str, Option<&'a str>);

/// An entity with borrowed names, for look-ups without an allocation. The parts are sorted by type.
struct EntityRef<'a>(&'a [Part<'a>]);

impl Equivalent<Arc<QuotaEntity>> for EntityRef<'_> {
    fn equivalent(&self, key: &Arc<QuotaEntity>) -> bool {
        self.compare(key).is_eq()
    }
}

impl Comparable<Arc<QuotaEntity>> for EntityRef<'_> {
    fn compare(&self, key: &Arc<QuotaEntity>) -> Ordering {
        let parts = key.iter().map(|(kind, name)| (kind.as_str(), name.as_deref()));
        self.0.iter().copied().cmp(parts)
    }
}

/// Returns the limit of the most specific entity that has a value for `quota`. A client without a
/// client id has an empty one, to which only the quotas of users and of default entities apply.
#[kraftig_mutable::mutable]
pub fn find(quotas: &ClientQuotas, quota: Quota, user: &str, client_id: &str) -> Option<Limit> {
    let (own_id, any_id) = ((CLIENT_ID, Some(client_id)), (CLIENT_ID, None));
    let (own_user, any_user) = ((USER, Some(user)), (USER, None));
    let precedence: [(&[Part<'_>], Scope); 8] = [
        (&[own_id, own_user], Scope::UserAndClientId),
        (&[any_id, own_user], Scope::UserAndClientId),
        (&[own_user], Scope::User),
        (&[own_id, any_user], Scope::UserAndClientId),
        (&[any_id, any_user], Scope::UserAndClientId),
        (&[any_user], Scope::User),
        (&[own_id], Scope::ClientId),
        (&[any_id], Scope::ClientId),
    ];
    precedence.into_iter().find_map(|(entity, scope)| {
        let value = quotas.get(&EntityRef(entity))?.get(quota.key())?;
        Some(Limit { value: value.0, scope })
    })
}

/// Returns the values of `connection_creation_rate` with their hosts: addresses or names, or `None`
/// for the default.
pub fn connection_rates(quotas: &ClientQuotas) -> impl Iterator<Item = (Option<&str>, f64)> {
    quotas.iter().filter_map(|(entity, values)| {
        let host = entity.get(IP)?.as_deref();
        Some((host, values.get("connection_creation_rate")?.0))
    })
}
