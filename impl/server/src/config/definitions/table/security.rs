//! The keys for authorization, TLS, SASL and delegation tokens.

use crate::config::definitions::Default::{Null, Value};
use crate::config::definitions::Effect::{AtStart, NoEffect, OnlyDefault, TakesEffect};
use crate::config::definitions::Kind::{
    Boolean, Class, Double, Int, List, Long, Password, Short, String,
};
use crate::config::definitions::Rule::{
    Any, AtLeast, Between, ListOrEmpty, OneOf, OneOfIgnoringCase,
};
use crate::config::definitions::Update::{PerBroker, PerListener, ReadOnly};

use super::{Effect, JAVA, Section, internal, key};

const KAFKAS_CLASSES: Effect = OnlyDefault(
    "This node does not load Java classes. It accepts the names of those that Kafka uses by default, and for OAuth tokens from a file or for client credentials.",
);
const JAVA_CRYPTOGRAPHY: Effect =
    NoEffect("Selects cryptographic algorithms and providers of Java.");
const KERBEROS: Effect = NoEffect("This node does not support Kerberos (GSSAPI).");
const LOGIN_REFRESH: Effect = NoEffect(
    "A request for an OAuth token may take 10 s, and is repeated after 1 s, or after 80 % of the token's lifetime.",
);
const ASSERTIONS: Effect = NoEffect("This node does not request OAuth tokens with assertions.");

#[rustfmt::skip]
pub(super) static AUTHORIZATION: Section = Section {
    title: "Authorization",
    introduction: "Two more settings belong to the authorizer: `super.users` contains principals that may perform all operations, separated \
        by semicolons (`User:admin;User:CN=node1,O=Example`). Brokers and controllers need that, too. \
        `allow.everyone.if.no.acl.found=true` allows all operations on resources without ACLs.",
    keys: &[
        key("authorizer.class.name", String, Value(""), Any, ReadOnly,
            TakesEffect("`org.apache.kafka.metadata.authorizer.StandardAuthorizer` enables ACLs. Set it on all nodes. Without it, \
                every client may perform every operation.")),
        key("alter.config.policy.class.name", Class, Null, Any, ReadOnly, JAVA),
        key("create.topic.policy.class.name", Class, Null, Any, ReadOnly, JAVA),
        key("principal.builder.class", Class, Value("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"), Any, PerBroker,
            JAVA),
    ],
};

#[rustfmt::skip]
pub(super) static TLS: Section = Section {
    title: "TLS",
    introduction: "These settings apply to listeners with `SSL` or `SASL_SSL`, and to connections of this node to others. A setting for one \
        listener has a prefix with its name in lower case, such as `listener.name.internal.ssl.keystore.location`, and takes \
        precedence. The settings of the stores need the prefix to change while the node runs.",
    keys: &[
        key("ssl.keystore.type", String, Value("JKS"), Any, PerListener,
            TakesEffect("Format of the keystore: `JKS`, `JCEKS`, `PKCS12` or `PEM`. With `JKS`, a PKCS12 file works, too.")),
        key("ssl.keystore.location", String, Null, Any, PerListener,
            TakesEffect("File with the private key and the certificates of this node.")),
        key("ssl.keystore.password", Password, Null, Any, PerListener,
            TakesEffect("Password of the keystore. PEM files have none.")),
        key("ssl.key.password", Password, Null, Any, PerListener,
            TakesEffect("Password of the private key. Default for JKS and PKCS12: that of the keystore.")),
        key("ssl.keystore.key", Password, Null, Any, PerListener,
            TakesEffect("Private key as PEM text (PKCS8), instead of a file.")),
        key("ssl.keystore.certificate.chain", Password, Null, Any, PerListener,
            TakesEffect("Certificates for `ssl.keystore.key` as PEM text.")),
        key("ssl.truststore.type", String, Value("JKS"), Any, PerListener,
            TakesEffect("Format of the truststore: `JKS`, `JCEKS`, `PKCS12` or `PEM`.")),
        key("ssl.truststore.location", String, Null, Any, PerListener,
            TakesEffect("File with the certificates that this node trusts. Default: `-Djavax.net.ssl.trustStore`, or those of the operating system.")),
        key("ssl.truststore.password", Password, Null, Any, PerListener, TakesEffect("Password of the truststore.")),
        key("ssl.truststore.certificates", Password, Null, Any, PerListener,
            TakesEffect("Trusted certificates as PEM text, instead of a file.")),
        internal("ssl.crl.location", String, Null, Any, PerListener,
            TakesEffect("File with [revocation lists](security.md#revoke-a-certificate) as PEM or DER. Apache Kafka does not have this setting.")),
        key("ssl.client.auth", String, Value("none"), OneOf(&["required", "requested", "none"]), PerBroker,
            TakesEffect("Whether clients need a certificate. For `SASL_SSL`, only the setting with the prefix of the listener applies.")),
        key("ssl.principal.mapping.rules", String, Value("DEFAULT"), Any, ReadOnly,
            TakesEffect("Rules that derive the name of a user from the subject of its certificate: \
                `RULE:^CN=([^,]+),.*$/$1/L,DEFAULT`. The first rule that matches the whole subject applies. In this file, write each \
                backslash twice.")),
        key("ssl.endpoint.identification.algorithm", String, Value("https"), Any, PerBroker,
            TakesEffect("`https`: this node verifies the host names in the certificates of other nodes. Empty: it does not.")),
        key("ssl.enabled.protocols", List, Value("TLSv1.2,TLSv1.3"), ListOrEmpty(&[]), PerBroker,
            TakesEffect("Versions of TLS: `TLSv1.2`, `TLSv1.3`.")),
        key("ssl.protocol", String, Value("TLSv1.3"), Any, PerBroker, TakesEffect("Highest version of TLS.")),
        key("ssl.cipher.suites", List, Value(""), ListOrEmpty(&[]), PerBroker,
            TakesEffect("Cipher suites by their names in Java, such as `TLS_AES_256_GCM_SHA384`. Default: all secure ones.")),
        key("ssl.allow.dn.changes", Boolean, Value("false"), Any, ReadOnly,
            TakesEffect("Allow a new certificate with another subject while the node runs.")),
        key("ssl.allow.san.changes", Boolean, Value("false"), Any, ReadOnly,
            TakesEffect("Allow a new certificate without all former host names while the node runs.")),
        key("ssl.engine.factory.class", Class, Null, Any, PerBroker, KAFKAS_CLASSES),
        key("ssl.keymanager.algorithm", String, Value("SunX509"), Any, PerBroker, JAVA_CRYPTOGRAPHY),
        key("ssl.provider", String, Null, Any, PerBroker, JAVA_CRYPTOGRAPHY),
        key("ssl.secure.random.implementation", String, Null, Any, PerBroker, JAVA_CRYPTOGRAPHY),
        key("ssl.trustmanager.algorithm", String, Value("PKIX"), Any, PerBroker, JAVA_CRYPTOGRAPHY),
        key("security.providers", String, Null, Any, ReadOnly, JAVA_CRYPTOGRAPHY),
    ],
};

#[rustfmt::skip]
pub(super) static SASL: Section = Section {
    title: "SASL",
    introduction: "These settings apply to listeners with `SASL_PLAINTEXT` or `SASL_SSL`. As for TLS, a setting can have the prefix of a listener. \
        It can also be for one mechanism of it: `listener.name.internal.scram-sha-512.sasl.jaas.config`. [Login \
        modules](#login-modules) contain users and passwords.",
    keys: &[
        key("sasl.enabled.mechanisms", List, Value("GSSAPI"), ListOrEmpty(&[]), PerBroker,
            AtStart("Mechanisms for clients: `PLAIN`, `SCRAM-SHA-256`, `SCRAM-SHA-512`, `OAUTHBEARER`. The default, Kerberos, is not \
                supported.")),
        key("sasl.jaas.config", Password, Null, Any, PerBroker,
            TakesEffect("Login module. Must have the prefix of a listener and a mechanism. Only the users of `PLAIN` can change while the node runs.")),
        internal("kraftig.jaas.file", Password, Null, Any, ReadOnly,
            TakesEffect("Text of a JAAS file, whose login modules apply if `sasl.jaas.config` is not set. Default: the file that \
                `-Djava.security.auth.login.config=FILE` in the variable `KAFKA_OPTS` names. Apache Kafka does not have this setting.")),
        key("sasl.mechanism.inter.broker.protocol", String, Value("GSSAPI"), Any, PerBroker,
            AtStart("Mechanism for connections between brokers.")),
        key("sasl.mechanism.controller.protocol", String, Value("GSSAPI"), Any, ReadOnly,
            TakesEffect("Mechanism for connections to controllers. SCRAM does not work between several controllers.")),
        key("connections.max.reauth.ms", Long, Value("0"), Any, ReadOnly,
            TakesEffect("Clients must authenticate again after this time. 0: only when their token expires.")),
        key("connection.failed.authentication.delay.ms", Int, Value("100"), AtLeast(0), ReadOnly,
            TakesEffect("Delay of the response to a failed authentication.")),
        key("sasl.server.max.receive.size", Int, Value("524288"), Any, ReadOnly,
            TakesEffect("Maximum size of a request before the client is authenticated.")),
        key("sasl.server.callback.handler.class", Class, Null, Any, ReadOnly,
            TakesEffect("Validator of tokens, with the prefix of a listener and `oauthbearer`. \
                `org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler` accepts signed tokens. Default: \
                unsigned ones, for tests. Other classes are not supported.")),
        key("sasl.oauthbearer.jwks.endpoint.url", String, Null, Any, ReadOnly,
            TakesEffect("File or HTTPS address of the public keys (JWKS) that verify tokens. A file is read for each token.")),
        key("sasl.oauthbearer.jwks.endpoint.refresh.ms", Long, Value("3600000"), Any, ReadOnly,
            TakesEffect("Interval at which these keys are downloaded again.")),
        key("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", Long, Value("100"), Any, ReadOnly,
            TakesEffect("Delay before a failed read is repeated.")),
        key("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", Long, Value("10000"), Any, ReadOnly,
            TakesEffect("Maximum of this delay, and of the time for which a starting node retries.")),
        key("sasl.oauthbearer.expected.issuer", String, Null, Any, ReadOnly, TakesEffect("Required issuer (`iss`) of tokens.")),
        key("sasl.oauthbearer.expected.audience", List, Value(""), ListOrEmpty(&[]), ReadOnly,
            TakesEffect("Audiences, one of which a token must name (`aud`).")),
        key("sasl.oauthbearer.allow.unverified.issuer", Boolean, Value("false"), Any, ReadOnly,
            TakesEffect("Accept tokens of any issuer if `sasl.oauthbearer.expected.issuer` is not set.")),
        key("sasl.oauthbearer.allow.unverified.audience", Boolean, Value("false"), Any, ReadOnly,
            TakesEffect("Accept tokens for any audience if `sasl.oauthbearer.expected.audience` is not set.")),
        key("sasl.oauthbearer.clock.skew.seconds", Int, Value("30"), Any, ReadOnly,
            TakesEffect("Tolerated difference between the clocks of this node and the issuer.")),
        key("sasl.oauthbearer.scope.claim.name", String, Value("scope"), Any, ReadOnly,
            NoEffect("This node requires no scopes in signed tokens.")),
        key("sasl.oauthbearer.sub.claim.name", String, Value("sub"), Any, ReadOnly, TakesEffect("Claim with the name of the user.")),
        key("sasl.oauthbearer.jwt.validator.class", Class, Value("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"), Any, ReadOnly,
            TakesEffect("The default and `org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator` are equivalent. Other \
                classes are not supported.")),
        key("sasl.client.callback.handler.class", Class, Null, Any, ReadOnly, KAFKAS_CLASSES),
        key("sasl.login.callback.handler.class", Class, Null, Any, ReadOnly, KAFKAS_CLASSES),
        key("sasl.login.class", Class, Null, Any, ReadOnly, KAFKAS_CLASSES),
        key("sasl.oauthbearer.jwt.retriever.class", Class, Value("org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever"), Any, ReadOnly,
            KAFKAS_CLASSES),
        key("sasl.kerberos.kinit.cmd", String, Value("/usr/bin/kinit"), Any, PerBroker, KERBEROS),
        key("sasl.kerberos.min.time.before.relogin", Long, Value("60000"), Any, PerBroker, KERBEROS),
        key("sasl.kerberos.principal.to.local.rules", List, Value("DEFAULT"), ListOrEmpty(&[]), PerBroker, KERBEROS),
        key("sasl.kerberos.service.name", String, Null, Any, PerBroker, KERBEROS),
        key("sasl.kerberos.ticket.renew.jitter", Double, Value("0.05"), Any, PerBroker, KERBEROS),
        key("sasl.kerberos.ticket.renew.window.factor", Double, Value("0.8"), Any, PerBroker, KERBEROS),
        key("sasl.login.connect.timeout.ms", Int, Null, Any, ReadOnly, LOGIN_REFRESH),
        key("sasl.login.read.timeout.ms", Int, Null, Any, ReadOnly, LOGIN_REFRESH),
        key("sasl.login.refresh.buffer.seconds", Short, Value("300"), Any, PerBroker, LOGIN_REFRESH),
        key("sasl.login.refresh.min.period.seconds", Short, Value("60"), Any, PerBroker, LOGIN_REFRESH),
        key("sasl.login.refresh.window.factor", Double, Value("0.8"), Any, PerBroker, LOGIN_REFRESH),
        key("sasl.login.refresh.window.jitter", Double, Value("0.05"), Any, PerBroker, LOGIN_REFRESH),
        key("sasl.login.retry.backoff.max.ms", Long, Value("10000"), Any, ReadOnly, LOGIN_REFRESH),
        key("sasl.login.retry.backoff.ms", Long, Value("100"), Any, ReadOnly, LOGIN_REFRESH),
        key("sasl.oauthbearer.assertion.algorithm", String, Value("RS256"), OneOfIgnoringCase(&["ES256", "RS256"]), ReadOnly,
            ASSERTIONS),
        key("sasl.oauthbearer.assertion.claim.aud", String, Null, Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.claim.exp.seconds", Int, Value("300"), Between(0, 86400), ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.claim.iss", String, Null, Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.claim.jti.include", Boolean, Value("false"), Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.claim.nbf.seconds", Int, Value("60"), Between(0, 3600), ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.claim.sub", String, Null, Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.file", String, Null, Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.private.key.file", String, Null, Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.private.key.passphrase", Password, Null, Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.assertion.template.file", String, Null, Any, ReadOnly, ASSERTIONS),
        key("sasl.oauthbearer.client.credentials.client.id", String, Null, Any, ReadOnly,
            TakesEffect("Id with which this node requests tokens. Default: the option `clientId` of the login module.")),
        key("sasl.oauthbearer.client.credentials.client.secret", Password, Null, Any, ReadOnly,
            TakesEffect("Secret for this id. Default: the option `clientSecret`.")),
        key("sasl.oauthbearer.scope", String, Null, Any, ReadOnly,
            TakesEffect("Scope of the requested tokens. Default: the option `scope`.")),
        key("sasl.oauthbearer.token.endpoint.url", String, Null, Any, ReadOnly,
            TakesEffect("File or HTTPS address from which this node gets its tokens for connections to other nodes.")),
    ],
};

#[rustfmt::skip]
pub(super) static TOKENS: Section = Section {
    title: "Delegation tokens",
    introduction: "",
    keys: &[
        key("delegation.token.secret.key", Password, Null, Any, ReadOnly,
            TakesEffect("Secret from which the passwords of tokens are derived, the same on all nodes. Without it, there are no \
                delegation tokens.")),
        key("delegation.token.max.lifetime.ms", Long, Value("604800000"), AtLeast(1), ReadOnly,
            TakesEffect("Time after which a token can no longer be renewed.")),
        key("delegation.token.expiry.time.ms", Long, Value("86400000"), AtLeast(1), ReadOnly,
            TakesEffect("Time after which a token expires if it is not renewed.")),
        key("delegation.token.expiry.check.interval.ms", Long, Value("3600000"), AtLeast(1), ReadOnly,
            TakesEffect("Interval at which expired tokens are deleted.")),
    ],
};
