//! Calls `kraftig configs` as a user does, with a running node.

use std::fs;
use std::net::TcpListener;

use serde_json::Value;

use super::*;

fn ok(text: &str) -> (String, i32) {
    (text.to_owned(), 0)
}

#[test]
fn topics_are_configured() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic orders").1, 0);
    let done = ok("Completed updating config for topic orders.\n");
    let set = "configs --alter --topic orders --add-config retention.ms=5000,cleanup.policy=[compact,delete]";
    assert_eq!(node.run(set), done);
    let described = node.run("configs --describe --entity-type topics --entity-name orders").0;
    let lines: Vec<&str> = described.lines().collect();
    assert_eq!(lines[0], "Dynamic configs for topic orders are:");
    assert_eq!(
        lines[1],
        "  cleanup.policy=compact,delete sensitive=false synonyms={DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete, DEFAULT_CONFIG:log.cleanup.policy=delete}"
    );
    assert!(lines[2].starts_with("  retention.ms=5000 sensitive=false synonyms={"), "{described}");
    assert_eq!(lines.len(), 3);
    assert_eq!(node.run("configs --describe --entity-type topics").0, described);
    let all = node.run("configs --describe --topic orders --all").0;
    assert!(all.starts_with("All configs for topic orders are:\n"), "{all}");
    assert!(all.contains("\n  segment.bytes=1073741824 "), "{all}");

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("topic.properties");
    fs::write(&file, "retention.ms=6000\n").unwrap();
    let set = format!("configs --alter --topic orders --add-config-file {}", file.display());
    assert_eq!(node.run(&set), done);
    assert_eq!(node.run("configs --alter --topic orders --delete-config cleanup.policy"), done);
    let json = node.run("configs --describe --topic orders --json").0;
    let topic = &serde_json::from_str::<Value>(&json).unwrap()[0];
    assert_eq!(topic["configs"].as_array().unwrap().len(), 1);
    assert_eq!(topic["configs"][0]["value"], "6000");

    // A configuration that is not set, a wrong value, and a topic that does not exist.
    assert_eq!(node.run("configs --alter --topic orders --delete-config segment.ms"), done);
    assert_eq!(
        node.run("configs --alter --topic orders --add-config segment.ms=x"),
        (String::new(), 1)
    );
    assert_eq!(
        node.run("configs --describe --topic missing"),
        ok("The topic 'missing' doesn't exist and doesn't have dynamic config.\n")
    );
}

#[test]
fn brokers_loggers_groups_and_metrics_are_configured() {
    let node = Node::start();
    for (flags, entity, config) in [
        ("--broker 1", "config for broker 1", "log.cleaner.threads=2"),
        (
            "--entity-type brokers --entity-default",
            "default config for brokers in the cluster",
            "log.retention.ms=7000",
        ),
        ("--group readers", "config for group readers", "consumer.session.timeout.ms=50000"),
        ("--client-metrics all", "config for client-metric all", "interval.ms=5000"),
        ("--broker-logger 1", "config for broker-logger 1", "kraftig_server.net=DEBUG"),
    ] {
        let changed = node.run(&format!("configs --alter {flags} --add-config {config}"));
        assert_eq!(changed, ok(&format!("Completed updating {entity}.\n")));
        let described = node.run(&format!("configs --describe {flags}")).0;
        assert!(described.contains(&format!("\n  {config} sensitive=false ")), "{described}");
    }
    let all = node.run("configs --describe --entity-type brokers").0;
    assert!(all.starts_with("Dynamic configs for broker 1 are:\n"), "{all}");
    assert!(all.contains("\nDefault configs for brokers in the cluster are:\n"), "{all}");
    assert_eq!(node.run("configs --alter --broker-logger 1 --add-config missing=DEBUG").1, 1);
    assert_eq!(node.run("configs --describe --entity-type groups").0.lines().count(), 2);
    assert_eq!(
        node.run("configs --describe --broker 7"),
        ok("The broker '7' doesn't exist and doesn't have dynamic config.\n")
    );
}

#[test]
fn clients_have_quotas() {
    let node = Node::start();
    for (flags, done, described) in [
        (
            "--entity-type users --entity-name ann --entity-type clients --entity-default",
            "config for user ann",
            "user-principal 'ann', the default client-id",
        ),
        ("--client-defaults", "default config for clients in the cluster", "the default client-id"),
        ("--user ann", "config for user ann", "user-principal 'ann'"),
    ] {
        let set = format!("configs --alter {flags} --add-config producer_byte_rate=10000000");
        assert_eq!(node.run(&set), ok(&format!("Completed updating {done}.\n")));
        let line = format!("Quota configs for {described} are producer_byte_rate=1.0E7\n");
        assert_eq!(node.run(&format!("configs --describe {flags}")), ok(&line));
    }
    let delete = "configs --alter --user ann --delete-config producer_byte_rate";
    assert_eq!(node.run(delete), ok("Completed updating config for user ann.\n"));
    assert_eq!(node.run(delete), (String::new(), 1));
    assert_eq!(node.run("configs --describe --user ann"), ok(""));
    let ip = "configs --alter --ip 127.0.0.1 --add-config connection_creation_rate=5";
    assert_eq!(node.run(ip), ok("Completed updating config for ip 127.0.0.1.\n"));
    assert_eq!(
        node.run("configs --describe --entity-type ips"),
        ok("Quota configs for ip '127.0.0.1' are connection_creation_rate=5.0\n")
    );
}

#[test]
fn wrong_calls_are_explained() {
    // A call that is accepted by mistake reaches only this test.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    for (args, what) in [
        ("--describe", "At least one entity type must be specified"),
        ("--describe --topic a --group b", "may be specified together"),
        ("--alter --entity-type topics --add-config a=b", "An entity name must be specified"),
        ("--alter --topic a", "--add-config"),
        ("--alter --topic a --add-config a", "key=val"),
        ("--describe --broker x", "must be a valid integer broker id, but it is: x"),
        ("--describe --entity-type topic", "broker-loggers"),
        ("--describe --entity-type topics --entity-default", "There are no defaults for topics"),
    ] {
        let server = ["configs", "--bootstrap-server", &address];
        let output = kraftig(&server, args.split(' '));
        let printed = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{args}");
        assert!(printed.contains(what), "{args}: {printed}");
    }
}

#[test]
fn an_invalid_value_with_a_password_is_not_shown() {
    let output = kraftig(&["configs", "--alter", "--add-config"], ["SCRAM-SHA-256=[password=pear"]);
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(message.starts_with("error: invalid value for '--add-config"), "{message}");
    assert!(!message.contains("pear"), "{message}");
}
