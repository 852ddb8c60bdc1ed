//! The Java classes of Kafka whose behavior is built in. A configuration may name them.

use kraftig_spec::sasl::Mechanism;

use crate::{SettingError, Settings};

const PACKAGE: &str = "org.apache.kafka.common.security.";

pub(crate) const LOGIN_HANDLER: &str = "sasl.login.callback.handler.class";
/// The login handlers that obtain a token from a file or a server. Kafka 4.0 removed the second.
const TOKEN_LOGINS: &[&str] = &[
    "oauthbearer.OAuthBearerLoginCallbackHandler",
    "oauthbearer.secured.OAuthBearerLoginCallbackHandler",
];
pub(crate) const UNSECURED_LOGIN: &str =
    "oauthbearer.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler";
/// The validators of signed tokens. Kafka 4.0 removed the second.
pub(crate) const SIGNED_VALIDATORS: &[&str] = &[
    "oauthbearer.OAuthBearerValidatorCallbackHandler",
    "oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
];
pub(crate) const UNSECURED_VALIDATOR: &str =
    "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";

/// The keys of clients that name a class, with the classes that are built in.
const CLASSES: [(&str, &[&str]); 6] = [
    (
        "ssl.engine.factory.class",
        &["ssl.DefaultSslEngineFactory", "ssl.CommonNameLoggingSslEngineFactory"],
    ),
    (
        "sasl.client.callback.handler.class",
        &[
            "authenticator.SaslClientCallbackHandler",
            "oauthbearer.internals.OAuthBearerSaslClientCallbackHandler",
        ],
    ),
    (
        "sasl.login.class",
        &["authenticator.DefaultLogin", "oauthbearer.internals.OAuthBearerRefreshingLogin"],
    ),
    (
        LOGIN_HANDLER,
        &[
            TOKEN_LOGINS[0],
            TOKEN_LOGINS[1],
            UNSECURED_LOGIN,
            "authenticator.AbstractLogin$DefaultLoginCallbackHandler",
        ],
    ),
    (
        "sasl.oauthbearer.jwt.retriever.class",
        &[
            "oauthbearer.DefaultJwtRetriever",
            "oauthbearer.FileJwtRetriever",
            "oauthbearer.ClientCredentialsJwtRetriever",
        ],
    ),
    (
        "sasl.oauthbearer.jwt.validator.class",
        &[
            "oauthbearer.DefaultJwtValidator",
            "oauthbearer.BrokerJwtValidator",
            "oauthbearer.ClientJwtValidator",
        ],
    ),
];

/// Returns whether `class` is one of `names`, which lack Kafka's package.
pub(crate) fn is_one_of(class: &str, names: &[&str]) -> bool {
    class.trim().strip_prefix(PACKAGE).is_some_and(|name| names.contains(&name))
}

/// Returns whether the class is built in as the value of a key that clients have, too.
pub fn is_built_in(key: &str, class: &str) -> bool {
    CLASSES.iter().any(|(one, names)| *one == key && is_one_of(class, names))
}

/// Returns whether the class is the login handler that obtains tokens from a file or a server.
pub fn obtains_tokens(class: &str) -> bool {
    is_one_of(class, TOKEN_LOGINS)
}

/// Returns whether the class is the default of `sasl.server.callback.handler.class`.
pub fn is_default_server_handler(mechanism: Mechanism, class: &str) -> bool {
    let name = match mechanism {
        Mechanism::Plain => "plain.internals.PlainServerCallbackHandler",
        Mechanism::ScramSha256 | Mechanism::ScramSha512 => {
            "scram.internals.ScramServerCallbackHandler"
        }
        Mechanism::OauthBearer => UNSECURED_VALIDATOR,
    };
    is_one_of(class, &[name])
}

/// Checks that the keys with the prefix name only classes that are built in.
pub(crate) fn check(settings: &Settings, prefix: &str) -> Result<(), SettingError> {
    for (key, names) in CLASSES.iter().filter(|(key, _)| key.starts_with(prefix)) {
        if settings.get(key).is_some_and(|class| !class.is_empty() && !is_one_of(class, names)) {
            let rule = "This client does not load Java classes.";
            return Err(settings.error(key, rule, format!("Remove {}.", settings.source(key))));
        }
    }
    Ok(())
}
