use std::os::unix::ffi::OsStringExt as _;

use clap::Parser as _;

use super::*;

/// Translates a call. `~` stands for a space within an argument.
fn translated(call: &str) -> Result<Translated, String> {
    let words = std::iter::once("kraftig").chain(call.split(' '));
    translate(words.map(|word| word.replace('~', " ").into()).collect())
}

#[test]
fn calls_that_kafka_accepts_are_translated() {
    for (call, expected, warnings) in [
        ("topics --list --list", "--list", 0),
        ("storage ver", "version-mapping", 0),
        ("storage verify --json", "verify --json", 0),
        ("topics -list -topic a -topic=a", "--list --topic=a", 0),
        ("topics --list orders -- --delete", "--list", 2),
        ("acls --cluster kafka-cluster --topic a --topic b", "--cluster --topic=a --topic=b", 1),
        ("acls --remove --cluster kafka-cluster --force true ~", "--remove --cluster --force", 3),
        ("acls --add --operation Read Write", "--add --operation=Read", 1),
        ("topics --zookeeper a:1 --delete", "--zookeeper --delete", 1),
        ("console-consumer --from-beginning true", "--from-beginning", 1),
        ("console-consumer --from-beginning=false --group -g", "--from-beginning --group=-g", 1),
        ("console-producer --compression-codec --sync", "--compression-codec --sync", 0),
        ("consumer-groups --state stable --type", "--state=stable --type", 0),
        ("consumer-groups --to-offset 1 --to-offset 2", "--to-offset=1", 1),
        ("reassign-partitions --throttle -1", "--throttle=-1", 0),
        ("topics --bootstrap-server ~a:1~,,~b:2,", "--bootstrap-server=a:1,b:2", 0),
        ("configs --entity-default --entity-default", "--entity-default --entity-default", 0),
        ("dump-log -files a, b", "--files=a", 1),
        ("cluster unreg -b a:1 -b b:2 -i 3", "unregister --bootstrap-server=b:2 --id=3", 1),
        ("features --bootstrap-s a:1 desc", "--bootstrap-server=a:1 describe", 0),
        ("transactions describe", "describe", 0),
        ("storage format -c a b -gs", "format --config=a --config=b -gs", 0),
        ("metadata-shell -s a ls /", "--snapshot=a ls /", 0),
        ("topics -h", "-h", 0),
    ] {
        let found = translated(call).unwrap();
        assert_eq!(found.args[2..].join(OsStr::new(" ")), expected, "{call}");
        assert_eq!(found.warnings.len(), warnings, "{call}: {:?}", found.warnings);
    }
}

#[test]
fn ambiguous_calls_are_refused() {
    for (call, expected) in [
        ("topics --delete --topic a --topic b", "--topic is given more than once"),
        ("consumer-groups --execute false", "'false' would not turn it off"),
        ("acls --remove --force=No", "'No' would not turn it off"),
        ("acls --remove --topic a –allow-principal User:b", "starts with two hyphens"),
        ("acls --add --allow-principal User:b ~--operation Read", "starts with two hyphens"),
        ("acls --remove --cluster User:b", "'User:b' after --cluster"),
        ("topics --topic my topic --delete", "'topic' after --topic"),
        ("configs --alter --add-config retention.ms=7 days", "'days' after --add-config"),
        ("configs --alter --entity-default=1", "'1' after --entity-default"),
        ("consumer-groups --all-topics orders --execute", "'orders' after --all-topics"),
        ("leader-election --election-type unclean --all-topic-partitions a", "'a' after"),
        ("storage @/no/such/file", "Cannot read /no/such/file"),
    ] {
        assert!(translated(call).unwrap_err().contains(expected), "{call}");
    }
    for call in [
        "topics --bootstrap-server a:1 --del --topic a",
        "topics --bootstrap-server a:1 --delete --topic --if-exists a",
        "topics --bootstrap-server , --list",
        "cluster cluster-id --bootstrap a:1",
        "cluster cluster-id -b a:1 word",
        "features --bootstrap-server a:1 d",
    ] {
        assert!(Cli::try_parse_from(translated(call).unwrap().args).is_err(), "{call}");
    }
}

#[test]
fn warnings_contain_no_secret() {
    let found = translated("configs --add-config SCRAM-SHA-256=[password=a hunter2]").unwrap();
    let expected = "Ignoring a word after --add-config: it is no flag, and no value of a flag.";
    assert_eq!(found.warnings, [expected]);
}

#[test]
fn file_names_need_not_be_utf8() {
    let name = OsString::from_vec(vec![b'a', 0xff]);
    let args = ["kraftig".into(), "dump-log".into(), "--files".into(), name.clone(), name];
    let found = translate(args.into()).unwrap();
    assert_eq!(found.args[2].as_bytes(), b"--files=a\xff");
    assert_eq!(found.warnings.len(), 1);
}

#[test]
fn the_version_is_requested_only_by_a_flag() {
    assert!(translated("dump-log -version").unwrap().requests_version);
    assert!(translated("topics --list --version").unwrap().requests_version);
    assert!(!translated("topics --topic=--version").unwrap().requests_version);
}

#[test]
fn every_command_with_brokers_has_the_short_flag() {
    fn check(command: &Command) {
        for flag in command.get_arguments().filter(|flag| long(flag) == "bootstrap-server") {
            assert_eq!(flag.get_short(), Some('b'), "{}", command.get_name());
        }
        command.get_subcommands().for_each(check);
    }
    check(&Cli::definition());
}

#[test]
fn variables_stand_for_flags_that_are_missing() {
    let with_variables = |call: &str, servers: &str, config: &str| {
        let mut args = translated(call).unwrap().args;
        environment::add_values(&mut args, Some(servers.as_ref()), Some(config.as_ref()))?;
        Ok::<_, String>(args[1..].join(OsStr::new(" ")).into_string().unwrap())
    };
    for (call, expected) in [
        ("topics --list", "topics CONFIG SERVER --list"),
        ("topics -b x:1 --config a=b", "topics CONFIG --bootstrap-server=x:1 --config=a=b"),
        ("status -bx:1 --command-config f", "status -bx:1 --command-config f"),
        ("features describe", "features CONFIG SERVER describe"),
        ("cluster cluster-id", "cluster cluster-id CONFIG SERVER"),
        ("cluster cluster-id --config f", "cluster cluster-id SERVER --config=f"),
        ("acls --bootstrap-controller x:1", "acls CONFIG --bootstrap-controller=x:1"),
        ("console-consumer --consumer.config f", "console-consumer SERVER --consumer.config=f"),
        ("quorum explain", "quorum explain CONFIG --bootstrap-controller=a:1,b:2"),
        ("quorum explain --bootstrap-server x:1", "quorum explain CONFIG --bootstrap-server x:1"),
        ("metadata-quorum add-controller", "metadata-quorum SERVER add-controller"),
        ("producer-perf-test", "producer-perf-test CONFIG"),
        ("storage random-uuid", "storage random-uuid"),
        ("help topics", "help topics"),
    ] {
        let expected = expected.replace("CONFIG", "--command-config=/dev/null");
        let expected = expected.replace("SERVER", "--bootstrap-server=a:1,b:2");
        assert_eq!(with_variables(call, "a:1, b:2", "/dev/null"), Ok(expected));
    }
    let error = with_variables("topics", "a", "/dev/null").unwrap_err();
    assert_eq!(error, "KRAFTIG_BOOTSTRAP_SERVER: a is not HOST:PORT. Add the port, as in a:9092.");
    let error = with_variables("topics", "a:1", "/no/such/file").unwrap_err();
    assert_eq!(error, "KRAFTIG_COMMAND_CONFIG: /no/such/file does not exist.");
}
