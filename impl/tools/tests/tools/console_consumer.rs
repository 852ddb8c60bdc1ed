//! Tests that `kraftig console-consumer` prints each record before it commits it, and its formats.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::console::produce;
use super::*;

/// Returns the call of the consumer.
fn consumer(node: &Node, flags: &str) -> Command {
    let mut program = Command::new(env!("CARGO_BIN_EXE_kraftig"));
    program.args(["console-consumer", "--bootstrap-server", &node.0.bootstrap_servers()]);
    program.args(flags.split(' '));
    program
}

/// Returns the standard output, the standard error and the exit status.
fn finish(program: &mut Command) -> (String, String, i32) {
    let output = program.output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (text(output.stdout), text(output.stderr), output.status.code().unwrap())
}

/// A consumer without a limit.
struct Running(Child);

impl Running {
    fn start(node: &Node, flags: &str) -> Self {
        Self(consumer(node, flags).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap())
    }

    fn lines(&mut self) -> impl Iterator<Item = String> + use<> {
        BufReader::new(self.0.stdout.take().unwrap()).lines().map(Result::unwrap)
    }

    fn stop(mut self) -> Option<i32> {
        kill_process(Pid::from_child(&self.0), Signal::INT).unwrap();
        self.0.wait().unwrap().code()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // It has ended unless the test has failed.
        let _ = self.0.kill();
    }
}

/// Returns the committed offset of a group in the only partition of the topic t.
fn committed(node: &Node, group: &str) -> String {
    let (text, _) = node.run(&format!("consumer-groups --describe --group {group}"));
    let rows = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let mut rows = rows.filter(|columns| columns.get(1) == Some(&"t"));
    rows.next().map_or_default(|columns| columns[3].to_owned())
}

#[test]
fn records_before_a_marker_are_printed_at_once() {
    let node = Node::start();
    let write = "producer-perf-test --topic t --num-records 3 --record-size 5 --throughput -1";
    assert_eq!(node.run(&format!("{write} --transactional-id x")).1, 0);
    let flags = "--topic t --from-beginning --group g --isolation-level read_committed";
    let mut running = Running::start(&node, flags);
    let mut lines = running.lines();
    assert_eq!(lines.by_ref().take(3).count(), 3);
    assert_eq!(running.stop(), Some(130));
    assert!(["3", "4"].contains(&&*committed(&node, "g")));
}

#[test]
fn only_printed_records_are_committed() {
    let node = Node::start();
    assert_eq!(produce(&node, "--topic t", "AA\nAB\nlong\nAC\n").1, 0);
    let read = "--topic t --from-beginning --group g --max-messages 4";

    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let (_, why, _) = finish(consumer(&node, read).stdout(writer));
    assert!(why.contains("Processed a total of 0 messages"), "{why}");
    assert_eq!(committed(&node, "g"), "0");

    if let Ok(full) = File::options().write(true).open("/dev/full") {
        let (_, why, status) = finish(consumer(&node, read).stdout(full));
        assert!(why.contains("Cannot write the output") && status == 1, "{why}");
        assert_eq!(committed(&node, "g"), "0");
    }

    let shorts = "--value-deserializer ShortDeserializer --formatter-property print.offset=true";
    let (text, why, status) = finish(&mut consumer(&node, &format!("{read} {shorts}")));
    assert_eq!((&*text, status), ("Offset:0\t16705\nOffset:1\t16706\n", 1), "{why}");
    assert_eq!(committed(&node, "g"), "2");
}

#[test]
fn the_consumer_fails_if_its_last_commit_fails() {
    let authorizer = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
    ];
    let node = Node(DevNode::start(&authorizer).unwrap());
    assert_eq!(produce(&node, "--topic t", "one").1, 0);
    // A heartbeat would fail before the commit.
    let flags = "--topic t --from-beginning --group g --max-messages 2 \
        --command-property heartbeat.interval.ms=600000 \
        --command-property session.timeout.ms=1800000";
    let mut running = Running::start(&node, flags);
    let mut lines = running.lines();
    assert_eq!(lines.next().unwrap(), "one");
    let deny = "acls --add --deny-principal User:ANONYMOUS --operation Read --group g";
    assert_eq!(node.run(deny).1, 0);
    while !node.run("acls --list").0.contains("DENY") {}
    assert_eq!(produce(&node, "--topic t", "two").1, 0);
    assert_eq!(lines.next().unwrap(), "two");
    let why = std::io::read_to_string(running.0.stderr.take().unwrap()).unwrap();
    assert!(why.contains("commit the offsets"), "{why}");
    assert_eq!(running.0.wait().unwrap().code(), Some(1), "{why}");
}

#[test]
fn a_topic_that_appears_later_is_read_from_its_start() {
    let node = Node::start();
    let flags = "--topic t --command-property allow.auto.create.topics=false";
    let (_, why, status) = finish(&mut consumer(&node, &format!("{flags} --timeout-ms 100")));
    assert!(why.contains("No record has arrived within --timeout-ms 100") && status == 1, "{why}");

    let mut running = Running::start(&node, flags);
    let mut warnings = BufReader::new(running.0.stderr.take().unwrap()).lines();
    assert!(warnings.any(|line| line.unwrap() == "The topic t does not exist. Waiting."));
    let mut lines = running.lines();
    for value in ["first", "of the next topic with this name"] {
        assert_eq!(node.run("topics --create --topic t").1, 0);
        assert_eq!(produce(&node, "--topic t", value).1, 0);
        assert_eq!(lines.next().unwrap(), value);
        assert_eq!(node.run("topics --delete --topic t").1, 0);
    }
    assert_eq!(running.stop(), Some(130));
}

#[test]
fn a_recreated_topic_may_have_other_partitions() {
    let node = Node::start();
    let create = |count: usize| {
        assert_eq!(node.run(&format!("topics --create --topic t --partitions {count}")).1, 0);
        let record = json!({ "partition": count - 1, "value": count.to_string() }).to_string();
        let flags = "--topic t --json --reader-property parse.partition=true";
        assert_eq!(produce(&node, flags, &record).1, 0);
    };
    let delete = || assert_eq!(node.run("topics --delete --topic t").1, 0);
    let flags = "--topic t --from-beginning --command-property allow.auto.create.topics=false";
    create(1);
    let group = "--group g --command-property heartbeat.interval.ms=100";
    let mut member = Running::start(&node, &format!("{flags} {group}"));
    let mut lines = member.lines();
    assert_eq!(lines.next().unwrap(), "1");

    delete();
    create(2);
    assert_eq!(lines.next().unwrap(), "2");
    let mut second = Running::start(&node, &format!("{flags} --partition 1"));
    let mut lines = second.lines();
    assert_eq!(lines.next().unwrap(), "2");

    delete();
    create(1);
    let why = std::io::read_to_string(second.0.stderr.take().unwrap()).unwrap();
    assert!(why.contains("t has no partition 1"), "{why}");
    assert_eq!(second.0.wait().unwrap().code(), Some(1));
}

#[test]
fn json_keeps_every_byte() {
    let node = Node::start();
    let records = [
        json!({ "key": null, "value": { "base64": "AIA=" }, "headers": [], "timestamp": 5 }),
        json!({ "key": "", "value": null, "headers": [{ "h": null }, { "h": "" }], "timestamp": 6 }),
        json!({ "key": { "base64": "/w==" }, "value": "ä\r\n", "headers": [{ "h": { "base64": "/g==" } }], "timestamp": 7 }),
    ];
    let mut text = records.each_ref().map(Value::to_string).join("\n\n");
    for topic in ["original", "copy"] {
        node.run(&format!("topics --create --topic {topic} --config retention.ms=-1"));
        let write = format!("--topic {topic} --json --reader-property parse.partition=true");
        assert_eq!(produce(&node, &write, &text), (String::new(), 0));
        let read = format!("console-consumer --topic {topic} --from-beginning --max-messages 3");
        text = node.run(&format!("{read} --json --consumer-property client.id=old-flag")).0;
        assert_eq!(text.lines().count(), 3);
        for (line, expected) in text.lines().zip(&records) {
            let found: Value = serde_json::from_str(line).unwrap();
            for (field, value) in expected.as_object().unwrap() {
                assert_eq!(&found[field], value, "{line}");
            }
        }
    }
}

#[test]
fn a_duration_selects_the_first_record() {
    let node = Node::start();
    let input = "{\"value\":\"old\",\"timestamp\":1000}\n{\"value\":\"new\"}";
    assert_eq!(produce(&node, "--topic t --json", input).1, 0);
    let read = "--topic t --max-messages 1 --command-property auto.offset.reset=by_duration:P1D";
    let (text, why, _) =
        finish(&mut consumer(&node, &format!("{read} --property print.keys=true")));
    assert!(text.ends_with("\nnew\n") && why.contains("Did you mean print.key?"), "{text}{why}");
}

#[test]
fn internal_topics_are_decoded() {
    let node = Node::start();
    let write = "producer-perf-test --topic t --num-records 1 --record-size 5 --throughput -1";
    assert_eq!(node.run(&format!("{write} --transactional-id x")).1, 0);
    assert_eq!(
        node.run("console-consumer --topic t --from-beginning --group g --max-messages 1").1,
        0
    );
    let offset = json!({ "group": "g", "topic": "t", "partition": 0 });
    for (topic, class, key) in [
        ("__consumer_offsets", "Offsets", offset),
        ("__consumer_offsets", "GroupMetadata", json!({ "group": "g" })),
        ("__transaction_state", "TransactionLog", json!({ "transactionalId": "x" })),
    ] {
        let class = format!("org.apache.kafka.tools.consumer.{class}MessageFormatter");
        let flags = format!("--topic {topic} --from-beginning --json --formatter {class}");
        let mut running = Running::start(&node, &flags);
        let record: Value = serde_json::from_str(&running.lines().next().unwrap()).unwrap();
        assert_eq!(record["key"]["data"], key);
        if key["topic"] == "t" {
            assert_eq!(record["value"]["data"]["leaderEpoch"], 0);
        }
        running.stop();
    }
}

#[test]
fn the_last_records_are_those_of_all_partitions() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic orders --partitions 3").1, 0);
    let record = |(timestamp, partition): (i64, i32)| {
        let value = timestamp.to_string();
        json!({ "partition": partition, "timestamp": timestamp, "value": value }).to_string() + "\n"
    };
    let records: String = (1..).zip([0, 1, 0, 0, 1, 0]).map(record).collect();
    let flags = "--topic orders --json --reader-property parse.partition=true";
    assert_eq!(produce(&node, flags, &records).1, 0);
    for (flags, expected) in [
        ("--last 3", "4\n5\n6\n"),
        ("--last 100", "1\n2\n3\n4\n5\n6\n"),
        ("--last 1 --partition 1", "5\n"),
        ("--last 1 --partition 2", ""),
        ("--last 1 --command-property group.id=readers", "6\n"),
    ] {
        let call = format!("console-consumer --topic orders {flags}");
        assert_eq!(node.run(&call), (expected.to_owned(), 0), "{flags}");
    }
    assert_eq!(node.run("consumer-groups --list"), (String::new(), 0));
    for (flags, expected) in [
        ("--topic returns --last 1", "The topic returns does not exist."),
        ("--topic orders --last 1 --partition 3", "has no partition 3."),
        ("--topic orders --last 0", "invalid value '0'"),
        ("--topic orders --last 1 --group readers", "cannot be used with"),
    ] {
        let (_, error, status) = finish(&mut consumer(&node, flags));
        assert!(error.contains(expected) && status == 1, "{flags}: {error}");
    }
}
