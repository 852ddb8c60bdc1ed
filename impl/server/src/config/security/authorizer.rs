//! `authorizer.class.name` and the keys of Kafka's `StandardAuthorizer`.

use std::collections::BTreeSet;

use kraftig_spec::authorizer::Rules;

use super::super::values::{Values, trim};
use super::super::{ConfigError, Properties, config_error};
use super::names;

const CLASS: &str = "authorizer.class.name";
const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// Classes that stored ACLs in `ZooKeeper`.
const FORMER: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];
const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// Returns the configuration of the authorizer, or `None` without an authorizer.
pub(super) fn rules(
    properties: &Properties,
    values: &Values,
    warnings: &mut Vec<String>,
) -> Result<Option<Rules>, ConfigError> {
    let class = values.text(CLASS).unwrap_or_default();
    let set: Vec<&str> = [SUPER_USERS, ALLOW_EVERYONE]
        .into_iter()
        .filter(|key| properties.contains_key(*key))
        .collect();
    match class {
        "" => {
            if !set.is_empty() {
                warnings.push(format!(
                    "{} has no effect without an authorizer: every client may perform every operation. Set {CLASS}={STANDARD}",
                    set.join(", ")
                ));
            }
            return Ok(None);
        }
        STANDARD => {}
        former if FORMER.contains(&former) => {
            let rule = format!("Kafka 4.0 removed {former}, which stored ACLs in ZooKeeper.");
            let way_out = format!("Set {CLASS}={STANDARD}.");
            return Err(config_error(CLASS, Some(class), rule, way_out));
        }
        _ => {
            let rule = format!(
                "Unsupported value for configuration {CLASS}: This node does not load Java classes."
            );
            let way_out = format!("Set {CLASS}={STANDARD}, or remove it.");
            return Err(config_error(CLASS, Some(class), rule, way_out));
        }
    }
    let text = properties.get(SUPER_USERS).map_or_default(String::as_str);
    // Rules can produce any name.
    let has_mapping_rules =
        properties.keys().any(|key| key.ends_with("ssl.principal.mapping.rules"));
    let mut super_users = BTreeSet::new();
    for user in text.split(';').map(trim).filter(|user| !user.is_empty()) {
        if !user.contains(':') {
            let rule =
                format!("expected a string in format principalType:principalName but got {user}");
            let way_out = format!(
                "Write the type of each principal, and separate them by semicolons: {SUPER_USERS}=User:{user}"
            );
            return Err(config_error(SUPER_USERS, Some(text), rule, way_out));
        }
        let name = user.split_once(':').map_or("", |(_, name)| name);
        if !has_mapping_rules && let Some(corrected) = names::corrected(name) {
            warnings.push(format!(
                "{SUPER_USERS}: {user} is probably not the name of a certificate. Did you mean User:{corrected}? (In a properties file, write each backslash twice.)"
            ));
        }
        super_users.insert(user.to_owned());
    }
    // Like Java's `Boolean.parseBoolean`.
    let allow =
        properties.get(ALLOW_EVERYONE).is_some_and(|text| trim(text).eq_ignore_ascii_case("true"));
    Ok(Some(Rules { super_users, allow_everyone_if_no_acl_found: allow }))
}
