//! Dynamic changes of security keys. Each takes effect, or is refused.

use std::collections::BTreeSet;

use kraftig_spec::sasl::{Login, Mechanism};

use super::super::by_listener::PREFIX;
use super::super::definitions;
use super::super::{Config, ConfigError, config_error};
use super::ListenerSecurity;

const MODULE: &str = "sasl.jaas.config";

/// Returns the key of TLS or SASL that `key` is meant to set. Its prefix may be misspelled.
pub fn security_key(key: &str) -> Option<&'static str> {
    let is_prefixed = key.get(..8).is_some_and(|start| start.eq_ignore_ascii_case("listener"));
    let mut suffixes = key.match_indices('.').filter(|_| is_prefixed).map(|(at, _)| &key[at + 1..]);
    let name = definitions::find(key).or_else(|| suffixes.find_map(definitions::find))?.name;
    ["ssl.", "sasl.", "connections.max.reauth."]
        .iter()
        .any(|one| name.starts_with(one))
        .then_some(name)
}

impl ListenerSecurity {
    /// Returns whether `new` drops the user of PLAIN as which this node connects to this listener.
    /// The other nodes usually have the same credentials, which cannot change while they run.
    pub(crate) fn is_locked_out_by(&self, new: &Self) -> bool {
        let Some(Login::Plain { username, password }) = &self.login else { return false };
        let accepts = |listener: &Self| {
            let plain =
                listener.sasl.as_ref().and_then(|one| one.mechanisms.get(&Mechanism::Plain));
            plain.is_some_and(|plain| plain.users.get(username) == Some(password))
        };
        accepts(self) && !accepts(new)
    }
}

impl Config {
    /// Checks that the security keys among `written`, which lead to this configuration, take effect
    /// on a node that has started with `at_start`. Returns the listeners whose stores they name.
    pub(crate) fn check_security_change(
        &self,
        at_start: &Self,
        written: &[&str],
    ) -> Result<BTreeSet<&str>, ConfigError> {
        let mut reloaded = BTreeSet::new();
        for key in written.iter().filter(|key| self.originals.contains_key(**key)) {
            match security_key(key) {
                Some(name) if name.starts_with("ssl.") => {
                    reloaded.extend(self.reloaded(key, name)?);
                }
                Some(name) => self.check_sasl(at_start, key, name)?,
                None => {}
            }
        }
        Ok(reloaded)
    }

    /// Returns the listeners to which `key`, which stands for `name`, applies.
    fn reloaded(&self, key: &str, name: &str) -> Result<Vec<&str>, ConfigError> {
        let all = || self.security.listeners.iter().map(|(name, one)| (name.as_str(), one));
        let with_tls = || all().filter(|(_, one)| one.protocol.has_tls());
        // A node without TLS has no certificate that could become outdated.
        if key == name || with_tls().next().is_none() {
            return Ok(with_tls().map(|(listener, _)| listener).collect());
        }
        let own_key = |listener: &str| format!("{PREFIX}{}.{name}", listener.to_lowercase());
        let named =
            all().map(|(listener, _)| listener).find(|one| own_key(one).eq_ignore_ascii_case(key));
        let value = self.originals[key].trim();
        // As in Kafka, a key with a wrong prefix reloads the files, but cannot change a value.
        let applies = |(listener, one): &(&str, &std::sync::Arc<ListenerSecurity>)| {
            own_key(listener) == key
                || named.is_none_or(|named| named == *listener) && one.tls.get(name) == Some(value)
        };
        let listeners: Vec<_> = with_tls().filter(applies).map(|(listener, _)| listener).collect();
        if listeners.is_empty() {
            let keys: Vec<_> = with_tls().map(|(listener, _)| own_key(listener)).collect();
            let rule = format!("{key} has no effect: it names no listener with TLS in lower case.");
            return Err(config_error(key, None, rule, format!("Set {}.", keys.join(" or "))));
        }
        Ok(listeners)
    }

    /// Checks that a key of SASL changes nothing but the users of PLAIN.
    fn check_sasl(&self, at_start: &Self, key: &str, name: &str) -> Result<(), ConfigError> {
        let listeners = &self.security.listeners;
        let without_users = |listener: &ListenerSecurity| {
            let mut sasl = listener.sasl.clone();
            for mechanism in sasl.iter_mut().flat_map(|sasl| sasl.mechanisms.values_mut()) {
                mechanism.users.clear();
            }
            (sasl, listener.login.clone(), listener.tokens.clone())
        };
        let before = at_start.security.listeners.values().map(|one| without_users(one));
        if self.security.missing_login_module.is_some()
            || !listeners.values().map(|one| without_users(one)).eq(before)
        {
            let rule = format!(
                "Cannot apply {key}: of SASL, only the users of PLAIN can change while the node runs."
            );
            return Err(config_error(
                key,
                None,
                rule,
                "Set it in the file of the node, and restart the node.",
            ));
        }
        let mut pairs = at_start.security.listeners.values().zip(listeners.values());
        if pairs.any(|(old, new)| old.is_locked_out_by(new)) {
            let rule =
                format!("Cannot apply {key}: the nodes could no longer log in to each other.");
            let way_out = "Keep the option user_NAME for the username and password of the module.";
            return Err(config_error(key, None, rule, way_out));
        }
        let keys = listeners.iter().flat_map(|(listener, one)| {
            let mechanisms = one.sasl.iter().flat_map(|sasl| sasl.mechanisms.keys().copied());
            let of_listener =
                move |one| format!("{PREFIX}{listener}.{one}.{MODULE}").to_lowercase();
            mechanisms.map(Mechanism::name).map(of_listener)
        });
        let keys: Vec<String> = keys.collect();
        if name == MODULE && !keys.is_empty() && !keys.iter().any(|one| one == key) {
            let rule =
                format!("{key} has no effect: it names no listener and mechanism in lower case.");
            return Err(config_error(key, None, rule, format!("Set {}.", keys.join(" or "))));
        }
        Ok(())
    }
}
