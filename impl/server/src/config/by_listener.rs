//! Keys for a single listener: `listener.name.NAME.KEY`, with the name in lower case. Those for
//! security are in [`super::security`].

use std::collections::BTreeMap;

use kraftig_spec::collect::CollectTree as _;

use super::listeners::Listeners;
use super::sections::ListenerLimits;
use super::security::{definition_of, is_for_listener, used};
use super::typos::nearest;
use super::values::{self, Values};
use super::{ConfigError, Properties, SecurityProtocol, definitions};

pub(super) const PREFIX: &str = "listener.name.";
const CONNECTIONS: &str = "max.connections";
const CREATION_RATE: &str = "max.connection.creation.rate";

/// Returns the limits of each listener. Missing keys default to those for all listeners. Keys
/// without an effect are added to `warnings`.
pub(super) fn limits(
    properties: &Properties,
    values: &Values,
    listeners: &Listeners,
    warnings: &mut Vec<String>,
) -> Result<BTreeMap<String, ListenerLimits>, ConfigError> {
    let common = ListenerLimits {
        max_connections: values.int(CONNECTIONS),
        max_connection_creation_rate: values.int(CREATION_RATE),
    };
    let names = listeners.all.iter().map(|listener| &listener.name);
    let mut limits: BTreeMap<_, _> =
        names.map(|name| (name.clone(), common.clone())).collect_tree();
    let used = used(values, listeners);
    for (key, text) in properties {
        let Some(rest) = key.strip_prefix(PREFIX) else { continue };
        // A name may contain dots and start with another name, so the longest match counts.
        let of_listener = used.iter().rev().find_map(|name| {
            Some((name, rest.strip_prefix(&name.to_lowercase())?.strip_prefix('.')?))
        });
        let Some((name, own)) = of_listener else {
            let names: Vec<_> = used.iter().map(|name| name.to_lowercase()).collect();
            warnings.push(format!(
                "Ignoring {key}: this node has no such listener. Its listeners are {}",
                names.join(", ")
            ));
            continue;
        };
        let number = || values::int_of(key, own, text);
        match (own, limits.get_mut(name)) {
            (CONNECTIONS, Some(limits)) => limits.max_connections = number()?,
            (CREATION_RATE, Some(limits)) => limits.max_connection_creation_rate = number()?,
            (CONNECTIONS | CREATION_RATE, None) => warnings.push(format!(
                "Ignoring {key}: this node connects to the listener, but does not listen on it"
            )),
            _ => {
                let protocol = listeners.protocols.get(name).copied();
                warnings.extend(warning(key, own, protocol.unwrap_or(SecurityProtocol::Plaintext)));
            }
        }
    }
    Ok(limits)
}

/// Returns a warning if a key has no effect on a listener with this protocol. Values are not
/// logged, because they may be secrets.
fn warning<'a>(key: &str, own: &'a str, protocol: SecurityProtocol) -> Option<String> {
    let Some(definition) = definition_of(key) else {
        let known = definitions::broker().iter().map(|definition| definition.name);
        let known = known.filter(|name| is_for_listener(name)).chain([CONNECTIONS, CREATION_RATE]);
        // The key may be for a mechanism.
        let names = [Some(own), own.split_once('.').map(|(_, rest)| rest)];
        let near = |name: &'a str| Some((name, nearest(name, known.clone())?));
        return Some(match names.into_iter().flatten().find_map(near) {
            Some((name, near)) => {
                let listener = key.strip_suffix(name).unwrap_or_default();
                format!("Ignoring the unknown setting {key}: did you mean {listener}{near}?")
            }
            None => format!("Ignoring {key}, which Kafka 4.4 does not have"),
        });
    };
    let name = definition.name;
    if !is_for_listener(name) {
        return Some(format!("Ignoring {key}: {name} cannot be set for a single listener"));
    }
    let has_effect =
        if name.starts_with("ssl.") { protocol.has_tls() } else { protocol.has_sasl() };
    (!has_effect)
        .then(|| format!("Ignoring {key}: the protocol of the listener is {}", protocol.name()))
}
