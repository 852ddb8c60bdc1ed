//! Loads stores that openssl and keytool have written.

use kraftig_security::Settings;
use kraftig_security::tls::Server;

const DATA: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data");

/// Loads a key store. Values that start with `@` are read from a file. An error contains the key
/// and the rule.
fn load(values: &[(&str, &str)]) -> Result<Server, String> {
    let mut settings = Settings::default();
    for (key, value) in values {
        let value = value.strip_prefix('@').map_or_else(
            || (*value).to_owned(),
            |file| std::fs::read_to_string(path(file)).unwrap(),
        );
        let value = if key.ends_with("location") { path(&value) } else { value };
        settings.set(key, key, &value);
    }
    Server::new(&settings).map_err(|error| {
        assert!(error.way_out.ends_with('.'), "{}", error.way_out);
        format!("{}: {}", error.key, error.rule)
    })
}

fn path(file: &str) -> String {
    std::path::Path::new(DATA).join(file).display().to_string()
}

const TYPE: &str = "ssl.keystore.type";
const LOCATION: &str = "ssl.keystore.location";
const PASSWORD: &str = "ssl.keystore.password";
const KEY_PASSWORD: &str = "ssl.key.password";
const KEY: &str = "ssl.keystore.key";
const CHAIN: &str = "ssl.keystore.certificate.chain";
const TRUST_TYPE: &str = "ssl.truststore.type";
const TRUST_LOCATION: &str = "ssl.truststore.location";
const TRUST_PASSWORD: &str = "ssl.truststore.password";
const NODE: [(&str, &str); 3] =
    [(TYPE, "PEM"), (LOCATION, "node.pem"), ("ssl.client.auth", "required")];

#[test]
fn key_stores_of_all_types_are_loaded() {
    for values in [
        vec![(LOCATION, "key.jks"), (PASSWORD, "store-secret"), (KEY_PASSWORD, "key-secret")],
        // The content determines the format.
        vec![
            (TYPE, "PKCS12"),
            (LOCATION, "key.jks"),
            (PASSWORD, "store-secret"),
            (KEY_PASSWORD, "key-secret"),
        ],
        vec![(LOCATION, "key.p12"), (PASSWORD, "store-secret")],
        vec![
            (TYPE, "PKCS12"),
            (LOCATION, "key-3des.p12"),
            (PASSWORD, "store-secret"),
            (KEY_PASSWORD, "store-secret"),
        ],
        vec![(TYPE, "PEM"), (LOCATION, "node.pem"), (PASSWORD, "")],
        vec![(TYPE, "PEM"), (LOCATION, "unsorted.pem")],
        vec![(TYPE, "PEM"), (LOCATION, "encrypted-3des.pem"), (KEY_PASSWORD, "key-secret")],
        vec![(TYPE, "PEM"), (LOCATION, "encrypted-aes.pem"), (KEY_PASSWORD, "key-secret")],
        vec![(TYPE, "PEM"), (KEY, "@node.pem"), (CHAIN, "@node.crt")],
    ] {
        assert!(load(&values).is_ok(), "{values:?}: {}", load(&values).unwrap_err());
    }
}

#[test]
fn a_mac_that_cannot_be_read_is_not_absent() {
    let mut store = std::fs::read(path("key.p12")).unwrap();
    // The content follows the header and the version, and has a length of two bytes.
    let mac = 11 + usize::from(u16::from_be_bytes([store[9], store[10]]));
    assert_eq!(store[mac], 0x30);
    store[mac] = 0x04;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, store).unwrap();
    let values = [(LOCATION, file.path().to_str().unwrap()), (PASSWORD, "store-secret")];
    assert!(load(&values).unwrap_err().starts_with(LOCATION));
}

#[test]
fn values_in_pem_format_need_no_line_breaks() {
    let text = std::fs::read_to_string(path("node.pem")).unwrap().replace('\n', " ");
    assert!(load(&[(TYPE, "PEM"), (KEY, &text), (CHAIN, &text)]).is_ok());
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn each_error_of_a_key_store_names_its_cause() {
    for (values, expected) in [
        (vec![], "ssl.keystore.location: A listener with TLS needs a key store"),
        (
            vec![(LOCATION, "key.jks")],
            "ssl.keystore.password: The store cannot be read without its password",
        ),
        (
            vec![(PASSWORD, "x")],
            "ssl.keystore.location: ssl.keystore.password is not allowed without ssl.keystore.location",
        ),
        (
            vec![(LOCATION, "key.jks"), (PASSWORD, "x")],
            "ssl.keystore.password: Wrong password of the store",
        ),
        (
            vec![(LOCATION, "key.p12"), (PASSWORD, "x")],
            "ssl.keystore.password: Wrong password of the store",
        ),
        (
            vec![(LOCATION, "key-3des.p12"), (PASSWORD, "x")],
            "ssl.keystore.password: Wrong password of the store",
        ),
        (
            vec![(LOCATION, "key.jks"), (PASSWORD, "store-secret")],
            "ssl.key.password: The private key has a password of its own",
        ),
        (
            vec![(LOCATION, "key.jks"), (PASSWORD, "store-secret"), (KEY_PASSWORD, "x")],
            "ssl.key.password: Wrong password of the private key",
        ),
        (
            vec![(LOCATION, "key.p12"), (PASSWORD, "store-secret"), (KEY_PASSWORD, "x")],
            "ssl.key.password: Wrong password of the private key",
        ),
        (
            vec![(LOCATION, "trust.jks"), (PASSWORD, "store-secret")],
            "ssl.keystore.location: The key store contains no private key",
        ),
        (
            vec![(LOCATION, "trust.p12"), (PASSWORD, "store-secret")],
            "ssl.keystore.location: The key store contains no private key",
        ),
        (
            vec![(LOCATION, "missing"), (PASSWORD, "x")],
            "ssl.keystore.location: Cannot read the store: No such file or directory (os error 2)",
        ),
        (
            vec![(LOCATION, ""), (PASSWORD, "x")],
            "ssl.keystore.location: Cannot read the store: it is not a file",
        ),
        (
            vec![(LOCATION, "node.pem"), (PASSWORD, "x")],
            "ssl.keystore.location: Cannot load the store: it is a PEM file",
        ),
        (
            vec![(LOCATION, "CheckChains.java"), (PASSWORD, "x")],
            "ssl.keystore.location: Cannot load the store: it is neither a JKS nor a PKCS12 store, or it is damaged",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "key.jks")],
            "ssl.keystore.location: Cannot load the store: it contains no certificate in PEM format",
        ),
        (
            vec![(TYPE, "BCFKS"), (LOCATION, "key.jks"), (PASSWORD, "x")],
            "ssl.keystore.type: Unknown type of a store",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "node.pem"), (PASSWORD, "x")],
            "ssl.keystore.password: A store in PEM format has no password",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "node.pem"), (KEY_PASSWORD, "x")],
            "ssl.keystore.location: Cannot load the private key: ssl.key.password is set, but the key is not encrypted",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "encrypted-aes.pem")],
            "ssl.key.password: The private key has a password of its own",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "encrypted-aes.pem"), (KEY_PASSWORD, "x")],
            "ssl.key.password: Wrong password of the private key",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "encrypted-3des.pem"), (KEY_PASSWORD, "x")],
            "ssl.key.password: Wrong password of the private key",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "not-pkcs8.pem")],
            "ssl.keystore.location: Cannot load the private key: 'EC PRIVATE KEY' is not the format PKCS8",
        ),
        (
            vec![(TYPE, "PEM"), (LOCATION, "node.crt")],
            "ssl.keystore.location: Cannot load the private key: exactly one private key in PEM format is expected",
        ),
        (
            vec![(KEY, "@node.pem"), (CHAIN, "@node.crt")],
            "ssl.keystore.type: ssl.keystore.certificate.chain is allowed only with the type PEM",
        ),
        (
            vec![(TYPE, "PEM"), (KEY, "@node.pem")],
            "ssl.keystore.certificate.chain: ssl.keystore.key is not allowed without ssl.keystore.certificate.chain",
        ),
        (
            vec![(TYPE, "PEM"), (CHAIN, "@node.crt")],
            "ssl.keystore.key: ssl.keystore.certificate.chain is not allowed without ssl.keystore.key",
        ),
        (
            vec![(TYPE, "PEM"), (KEY, "@node.pem"), (CHAIN, "@ca.crt")],
            "ssl.keystore.key: The key store contains no certificate for its private key",
        ),
        (
            vec![(TYPE, "PEM"), (KEY, "@node.pem"), (CHAIN, "@node.crt"), (LOCATION, "node.pem")],
            "ssl.keystore.location: ssl.keystore.location is not allowed with ssl.keystore.certificate.chain",
        ),
    ] {
        assert_eq!(load(&values).unwrap_err(), expected, "{values:?}");
    }
}

#[test]
fn trust_stores_of_all_types_are_loaded() {
    for values in [
        vec![(TRUST_LOCATION, "trust.jks"), (TRUST_PASSWORD, "store-secret")],
        vec![(TRUST_LOCATION, "trust.jks")],
        vec![(TRUST_LOCATION, "trust.p12"), (TRUST_PASSWORD, "store-secret")],
        // The certificate of a private key is trusted, too.
        vec![(TRUST_LOCATION, "key.jks"), (TRUST_PASSWORD, "store-secret")],
        vec![(TRUST_LOCATION, "key.p12"), (TRUST_PASSWORD, "store-secret")],
        vec![(TRUST_TYPE, "PEM"), (TRUST_LOCATION, "ca.crt")],
        vec![(TRUST_TYPE, "PEM"), ("ssl.truststore.certificates", "@ca.crt")],
    ] {
        let all = [&NODE[..], &values].concat();
        assert!(load(&all).is_ok(), "{values:?}: {}", load(&all).unwrap_err());
    }
}

#[test]
fn each_error_of_a_trust_store_names_its_cause() {
    for (values, expected) in [
        (
            vec![(TRUST_LOCATION, "trust.jks"), (TRUST_PASSWORD, "x")],
            "ssl.truststore.password: Wrong password of the store",
        ),
        (
            vec![(TRUST_LOCATION, "trust.p12")],
            "ssl.truststore.password: The store cannot be read without its password",
        ),
        (
            vec![(TRUST_PASSWORD, "x")],
            "ssl.truststore.location: ssl.truststore.password is not allowed without ssl.truststore.location",
        ),
        (
            vec![(TRUST_TYPE, "PEM"), (TRUST_LOCATION, "CheckChains.java")],
            "ssl.truststore.location: Cannot load the store: it contains no certificate in PEM format",
        ),
        (
            vec![(TRUST_LOCATION, "ca.crt")],
            "ssl.truststore.location: Cannot load the store: it is a PEM file",
        ),
    ] {
        assert_eq!(load(&[&NODE[..], &values].concat()).unwrap_err(), expected, "{values:?}");
    }
}

#[test]
fn damaged_stores_are_rejected() {
    let directory = std::env::temp_dir().join(format!("kraftig-stores-{}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    let file = directory.join("store");
    for name in ["key.jks", "key.p12", "trust.jks"] {
        let bytes = std::fs::read(path(name)).unwrap();
        for length in (0..bytes.len()).step_by(7) {
            std::fs::write(&file, &bytes[..length]).unwrap();
            let mut settings = Settings::default();
            settings.set(TYPE, TYPE, "PEM");
            settings.set(LOCATION, LOCATION, &path("node.pem"));
            settings.set("ssl.client.auth", "", "required");
            // Without a password, the digest of a JKS store is not compared, so its content is
            // parsed.
            settings.set(TRUST_LOCATION, TRUST_LOCATION, file.to_str().unwrap());
            assert!(Server::new(&settings).is_err(), "{length} bytes of {name}");
        }
    }
    std::fs::remove_dir_all(&directory).unwrap();
}
