use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use kraftig_spec::sasl::{Login, Mechanism};

use super::*;

fn options(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

/// Compares the parser with Kafka's. `java/Vectors.java` writes the file.
#[test]
fn accepts_what_kafka_accepts() {
    let vectors = match std::env::var("JAAS_VECTORS") {
        Ok(file) => std::fs::read_to_string(file).unwrap(),
        Err(_) => include_str!("java/vectors.txt").to_owned(),
    };
    let mut accepted = 0;
    for line in vectors.lines() {
        let (text, expected) =
            match serde_json::from_str::<Vec<serde_json::Value>>(line).unwrap().as_slice() {
                [text] => (text.as_str().unwrap().to_owned(), None),
                [text, class, options] => {
                    let class = class.as_str().unwrap().to_owned();
                    let options = serde_json::from_value(options.clone()).unwrap();
                    (text.as_str().unwrap().to_owned(), Some(LoginModule { class, options }))
                }
                _ => panic!("{line}"),
            };
        match (parse_module(&text), expected) {
            (Ok(found), Some(expected)) => {
                assert!(found == expected, "{text:?}: {:?}", found.options);
                accepted += 1;
            }
            (Err(_), None) => {}
            // Kafka ends a text at the end of the line, and so loses a part of a password.
            (Err(error), Some(_)) if error.rule.contains("closing quotation mark") => {}
            (found, expected) => panic!("{text:?}: {found:?} instead of {expected:?}"),
        }
    }
    assert!(accepted > 100, "{accepted}");
}

#[test]
fn errors_have_a_position_and_no_secret() {
    for (text, position, rule) in [
        ("", "character 1", "Login module not specified"),
        ("a", "character 2", "control flag"),
        ("a needed;", "character 3", "control flag"),
        ("a required", "character 11", "not terminated by semi-colon"),
        ("a required password=secret@x;", "character 27", "Invalid option"),
        ("a required password=1secret;", "character 21", "Invalid value"),
        ("a required password=;secret;", "character 21", "Invalid value"),
        (
            "a required\n password=\"secret\"secret\";",
            "line 2, character 25",
            "closing quotation mark",
        ),
        ("a required password=\"secret\"secret=;", "character 36", "Invalid value"),
        ("a required password=\"secret\"secret;", "character 35", "Value not specified"),
        ("a required password=\"secret", "character 21", "closing quotation mark"),
        ("a required; secret required;", "character 13", "should be 1 module"),
    ] {
        let error = parse_module(text).expect_err(text);
        assert!(error.to_string().ends_with(&format!(" at {position}")), "{text}: {error}");
        assert!(error.rule.contains(rule), "{text}: {error}");
        assert!(!format!("{error:?}").contains("secret"), "{error:?}");
    }
}

#[test]
fn files_have_blocks() {
    let text = "// For all.\nKafkaServer {\n  a.B required\n  c=d;\n  e.F optional;\n};\n/* This one\n */ x.KafkaServer { a.B required user_a=\"b\"; };";
    let blocks = parse_file(text).unwrap();
    assert_eq!(blocks.keys().collect::<Vec<_>>(), ["KafkaServer", "x.KafkaServer"]);
    assert_eq!(blocks["KafkaServer"][0].options, options(&[("c", "d")]));
    assert_eq!(blocks["KafkaServer"][1].class, "e.F");
    assert_eq!(blocks["x.KafkaServer"][0].options, options(&[("user_a", "b")]));
    assert_eq!(parse_file(" // Nothing."), Ok(BTreeMap::new()));
    for (text, rule) in [
        ("{}", "The name of a block"),
        ("a;", "The { of a block"),
        ("a { b required;", "The } of a block"),
        ("a { b required; }", "The ; after a block"),
        ("a { b required };", "Invalid option"),
        ("a { }; a { };", "A second block"),
    ] {
        let error = parse_file(text).expect_err(text);
        assert!(error.rule.starts_with(rule), "{text}: {error}");
    }
}

#[test]
fn login_modules_contain_credentials() {
    let module = |text: &str| parse_module(&format!("a required {text};")).unwrap();
    let of = |mechanism, text: &str| login(mechanism, &module(text));
    let (username, password) = ("a".to_owned(), "b".to_owned());
    assert_eq!(
        of(Mechanism::Plain, "username=a password=b"),
        Ok(Some(Login::Plain { username: username.clone(), password: password.clone() }))
    );
    let mechanism = Mechanism::ScramSha512;
    assert_eq!(
        of(mechanism, "username=a password=b tokenauth=True"),
        Ok(Some(Login::Scram { mechanism, username, password, is_token: true }))
    );
    assert_eq!(of(Mechanism::Plain, "user_a=b"), Ok(None));
    assert_eq!(of(Mechanism::OauthBearer, ""), Ok(None));
}

#[test]
fn unsecured_tokens_have_claims() {
    let token = |text: &str| {
        let module = parse_module(&format!("a required {text};")).unwrap();
        match login(Mechanism::OauthBearer, &module)? {
            Some(Login::OauthBearer { token }) => Ok::<_, String>(token),
            other => panic!("{other:?}"),
        }
    };
    let text =
        token("unsecuredLoginStringClaim_sub=\"a\\\"b\" unsecuredLoginListClaim_scope=\"|x|y\"")
            .unwrap();
    let parts: Vec<&str> = text.split('.').collect();
    assert_eq!(parts.len(), 3);
    assert_eq!(parts[2], "");
    let decode = |part: &str| {
        let json = URL_SAFE_NO_PAD.decode(part).unwrap();
        serde_json::from_slice::<serde_json::Value>(&json).unwrap()
    };
    assert_eq!(decode(parts[0]), serde_json::json!({"alg": "none"}));
    let claims = decode(parts[1]);
    assert_eq!(
        (&claims["sub"], &claims["scope"]),
        (&"a\"b".into(), &serde_json::json!(["x", "y"]))
    );
    for wrong in [
        "unsecuredLoginStringClaim_exp=\"1\"",
        "unsecuredLoginStringClaim_x=a",
        "unsecuredLoginNumberClaim_x=a",
    ] {
        token(wrong).expect_err(wrong);
    }
}

#[test]
fn placeholders_in_files_are_replaced_or_refused() {
    let directory = tempfile::tempdir().unwrap();
    let option = format!("-D{FILE_PROPERTY}==file:${{user.home}}/jaas -Dp=a\"\\${{q}} -Dempty");
    let home = directory.path().to_str().unwrap();
    let java = crate::JavaOptions::of(&[("KAFKA_OPTS", &option), ("HOME", home)]).unwrap();
    let read = |options: &str| {
        let block = format!("A {{ b.C required {options}; }};");
        std::fs::write(format!("{home}/jaas"), [b"// \xe9\n", block.as_bytes()].concat()).unwrap();
        read_file(&java).map(|text| parse_file(&text.unwrap()).unwrap()["A"][0].options.clone())
    };
    let expected = options(&[("user_a@b", "<a\"\\${q}>"), ("c", "x*"), ("d", "")]);
    assert_eq!(read("\"user_a@b\"=\"<${p}>\" c=x* d=\"\""), Ok(expected));
    for (value, shown) in [("${q}", "${q}"), ("${empty}", "${NAME}"), ("a${secret}", "${NAME}")] {
        let error = read(&format!("user_a=\"{value}\"")).unwrap_err();
        assert!(error.rule.contains("user_a") && error.rule.contains(shown), "{error}");
    }
}
