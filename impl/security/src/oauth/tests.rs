//! Tokens that pyca/cryptography and OpenSSL signed, and tokens of a key that the tests create.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};

use super::*;

const NOW_MS: i64 = 1_700_000_100_000;
const NOW: i64 = NOW_MS / 1000;

fn settings(values: &[(&str, &str)]) -> Settings {
    let mut settings = Settings::default();
    for (key, value) in values {
        settings.set(key, key, value);
    }
    settings
}

/// Returns a validator of tokens for the audience `kafka` that `keys` verify.
fn signed(path: &str) -> Validator {
    let url = format!("file://{path}");
    Validator::new(&settings(&[
        (HANDLER, SIGNED),
        (URL, &url),
        ("sasl.oauthbearer.expected.issuer", "https://issuer.test"),
        ("sasl.oauthbearer.expected.audience", "kafka, another"),
    ]))
    .unwrap()
}

fn encode(header: &Value, claims: &Value) -> String {
    let part = |json: &Value| BASE64.encode(json.to_string());
    format!("{}.{}", part(header), part(claims))
}

/// Returns the claims with one changed, or without it if the value is null.
fn with(mut claims: Value, name: &str, value: &Value) -> Value {
    match value {
        Value::Null => drop(claims.as_object_mut().unwrap().remove(name)),
        value => claims[name] = value.clone(),
    }
    claims
}

fn is_invalid(result: Result<Claims, OauthError>) -> bool {
    result.is_err_and(|error| error.json() == r#"{"status":"invalid_token"}"#)
}

#[test]
fn every_algorithm_is_verified() {
    let data = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/oauth");
    let validator = signed(&format!("{data}/keys.json"));
    let tokens = include_str!("../../tests/data/oauth/tokens.txt");
    assert_eq!(tokens.lines().count(), 11);
    for token in tokens.lines() {
        let claims = validator.validate(token, NOW_MS).unwrap();
        let expected = Claims { principal: "alice".to_owned(), expires_at_ms: 4_000_000_000_000 };
        assert_eq!(claims, expected);
        // Another user in an otherwise valid token.
        let (header, rest) = token.split_once('.').unwrap();
        let (claims, signature) = rest.split_once('.').unwrap();
        let claims = String::from_utf8(BASE64.decode(claims).unwrap()).unwrap();
        let claims = BASE64.encode(claims.replace("alice", "admin"));
        assert!(is_invalid(validator.validate(&format!("{header}.{claims}.{signature}"), NOW_MS)));
    }
}

#[test]
fn claims_are_checked() {
    let random = SystemRandom::new();
    let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(algorithm, pkcs8.as_ref(), &random).unwrap();
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let (x, y) = (BASE64.encode(x), BASE64.encode(y));
    let set = json!({ "keys": [{ "kty": "EC", "crv": "P-256", "kid": "one", "x": x, "y": y }] });
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("keys.json");
    std::fs::write(&path, set.to_string()).unwrap();
    let validator = signed(path.to_str().unwrap());

    let claims = json!({
        "sub": "alice", "iss": "https://issuer.test", "aud": "kafka", "iat": NOW, "exp": NOW + 60,
    });
    let sign = |header: &Value, claims: &Value| {
        let signed = encode(header, claims);
        let signature = key.sign(&random, signed.as_bytes()).unwrap();
        format!("{signed}.{}", BASE64.encode(signature))
    };
    let header = json!({ "alg": "ES256", "kid": "one" });
    let validate =
        |header: &Value, claims: &Value| validator.validate(&sign(header, claims), NOW_MS);
    for (name, value) in [
        ("sub", json!("alice")),
        ("aud", json!(["elsewhere", "another"])),
        ("exp", json!(NOW - 29)),
        ("exp", json!(1_700_000_100.5)),
        ("nbf", json!(NOW + 29)),
    ] {
        let mut claims = with(claims.clone(), name, &value);
        claims["iat"] = json!(NOW - 100);
        assert!(validate(&header, &claims).is_ok(), "{name} {value}");
    }
    for (name, value) in [
        ("sub", json!(null)),
        ("sub", json!(" ")),
        ("sub", json!(["alice"])),
        ("iss", json!(null)),
        ("iss", json!("https://other.test")),
        ("aud", json!(null)),
        ("aud", json!("elsewhere")),
        ("iat", json!(null)),
        ("iat", json!(NOW + 61)),
        ("exp", json!(null)),
        ("exp", json!("never")),
        ("exp", json!(NOW - 30)),
        ("nbf", json!(NOW + 31)),
    ] {
        let claims = with(claims.clone(), name, &value);
        assert!(is_invalid(validate(&header, &claims)), "{name} {value}");
    }
    for header in [
        json!({ "alg": "none" }),
        json!({ "alg": "HS256", "kid": "one" }),
        json!({ "alg": "RS256", "kid": "one" }),
        json!({ "alg": "ES384", "kid": "one" }),
        json!({ "alg": "ES256", "kid": "two" }),
        json!({ "alg": "ES256", "kid": "one", "crit": ["b64"], "b64": false }),
        json!({ "kid": "one" }),
    ] {
        assert!(is_invalid(validate(&header, &claims)), "{header}");
    }
    let unsigned = encode(&json!({ "alg": "none" }), &claims);
    for token in [&format!("{unsigned}."), &unsigned, "", "..", "a.b.c"] {
        assert!(is_invalid(validator.validate(token, NOW_MS)), "{token}");
    }
}

#[test]
fn unsecured_tokens_are_accepted_only_without_a_validator() {
    let options = [("jaas.unsecuredValidatorRequiredScope", "read write")];
    let validator = Validator::new(&settings(&options)).unwrap();
    let claims = json!({ "sub": "carol", "exp": NOW + 60, "scope": ["write", "read"] });
    let header = json!({ "alg": "none" });
    let validate = |name, value| {
        let token = encode(&header, &with(claims.clone(), name, &value)) + ".";
        validator.validate(&token, NOW_MS)
    };
    let expected = Claims { principal: "carol".to_owned(), expires_at_ms: NOW_MS + 60_000 };
    assert_eq!(validate("sub", json!("carol")), Ok(expected));
    for (name, value) in [
        ("sub", json!(null)),
        ("exp", json!(null)),
        ("exp", json!(NOW)),
        ("iat", json!(NOW + 1)),
        ("iat", json!(NOW + 60)),
    ] {
        assert!(is_invalid(validate(name, value.clone())), "{name} {value}");
    }
    let error = validate("scope", json!("read")).unwrap_err();
    assert_eq!(error.json(), r#"{"status":"insufficient_scope", "scope":"[read, write]"}"#);
    let signed = encode(&json!({ "alg": "RS256" }), &claims) + ".AA";
    assert!(is_invalid(validator.validate(&signed, NOW_MS)));
}

#[test]
fn signed_tokens_need_keys_and_expectations() {
    let keys = concat!("file://", env!("CARGO_MANIFEST_DIR"), "/tests/data/oauth/keys.json");
    let issuer = ("sasl.oauthbearer.expected.issuer", "i");
    let audience = ("sasl.oauthbearer.expected.audience", "a");
    let any_audience = ("sasl.oauthbearer.allow.unverified.audience", "true");
    let (handler, url) = ((HANDLER, SIGNED), (URL, keys));
    for (values, key) in [
        (&[handler, issuer, audience][..], URL),
        (&[handler, url, audience], issuer.0),
        (&[handler, url, issuer], audience.0),
        (&[url, issuer, audience], URL),
        (&[(HANDLER, "org.example.Handler")], HANDLER),
    ] {
        assert_eq!(Validator::new(&settings(values)).unwrap_err().key, key);
    }
    assert!(Validator::new(&settings(&[handler, url, issuer, any_audience])).is_ok());
}
