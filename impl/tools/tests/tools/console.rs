//! Writes and reads records with `kraftig console-producer` and `kraftig console-consumer`, as a
//! user does.

use std::io::Write;
use std::process::Stdio;

use serde_json::Value;

use super::*;

const READ: &str = "console-consumer --from-beginning --topic";

/// Calls the producer with this standard input. Returns the standard error and the exit status.
pub(super) fn produce(node: &Node, flags: &str, input: &str) -> (String, i32) {
    let address = node.0.bootstrap_servers();
    let mut program = Command::new(env!("CARGO_BIN_EXE_kraftig"));
    program.args(["console-producer", "--bootstrap-server", &address]).args(flags.split(' '));
    program.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut running = program.spawn().unwrap();
    running.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = running.wait_with_output().unwrap();
    (String::from_utf8(output.stderr).unwrap(), output.status.code().unwrap())
}

fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<_> = text.lines().collect();
    lines.sort_unstable();
    lines
}

#[test]
fn the_producer_fails_if_a_record_is_not_written() {
    let node = Node::start();
    node.run("topics --create --topic small --config max.message.bytes=200");
    let input = format!("one\n{}\ntwo\n", "x".repeat(300));
    let (why, status) = produce(&node, "--topic small --request-timeout-ms 60000", &input);
    assert!(why.contains("1 of 3 records were not acknowledged"), "{why}");
    assert_eq!(status, 1);
    assert_eq!(node.run(&format!("{READ} small --max-messages 2")).0, "one\ntwo\n");
    let call = "producer-perf-test --topic small --num-records 1 --throughput -1 --record-size 300";
    assert_eq!(node.run(call).1, 1);
    node.run("topics --create --topic keys --config cleanup.policy=compact");
    assert_eq!(node.run("verifiable-producer --topic keys --max-messages 1").1, 1);
}

#[test]
fn lines_become_records_and_lines_again() {
    let node = Node::start();
    let done = (String::new(), 0);
    assert_eq!(produce(&node, "--topic plain", "one\ntwo\r\n\nlast"), done);
    assert_eq!(node.run(&format!("{READ} plain --max-messages 4")).0, "one\ntwo\n\nlast\n");

    let flags = "--topic keyed --sync --reader-property parse.key=true --reader-property parse.headers=true --reader-property null.marker=-";
    assert_eq!(produce(&node, flags, "a:1,b:-\tk\tv\n-\t-\t-\n"), done);
    let format = "--formatter-property print.key=true --formatter-property print.headers=true --formatter-property print.offset=true";
    let (text, status) = node.run(&format!("{READ} keyed --max-messages 2 {format}"));
    assert_eq!(
        (&*text, status),
        ("Offset:0\ta:1,b:null\tk\tv\nOffset:1\tNO_HEADERS\tnull\tnull\n", 0)
    );
    let (json, _) = node.run(&format!("{READ} keyed --max-messages 1 --json"));
    let record: Value = serde_json::from_str(&json).unwrap();
    assert_eq!((&record["key"], &record["timestampType"]), (&"k".into(), &"CreateTime".into()));

    let call = "console-consumer --topic keyed --partition 0 --offset 1 --max-messages 1";
    assert_eq!(node.run(call), ("null\n".to_owned(), 0));
    let (why, status) = produce(&node, "--topic keyed --reader-property parse.key=true", "x");
    assert!(why.contains("No key separator found on line number 1: 'x'"), "{why}");
    assert_eq!(status, 1);
}

#[test]
fn codecs_and_keys_work_with_several_partitions() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic t --partitions 3").1, 0);
    let mut expected = Vec::new();
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"] {
        let lines: Vec<_> = (0..300).map(|number| format!("{number}:{codec}{number}")).collect();
        let flags = format!(
            "--topic t --compression-codec {codec} --batch-size 1000 --reader-property parse.key=true --reader-property key.separator=:"
        );
        assert_eq!(produce(&node, &flags, &lines.join("\n")), (String::new(), 0));
        expected.extend(lines);
    }
    expected.sort_unstable();
    let format = "--formatter-property print.key=true --formatter-property key.separator=:";
    let (text, _) = node.run(&format!("{READ} t --max-messages 1500 {format}"));
    assert_eq!(sorted(&text), expected);
    // All records of a key are in one partition.
    let of = |partition: i32| {
        let call = format!("{READ} t --partition {partition} --timeout-ms 1000");
        node.run(&format!("{call} --formatter-property print.key=true")).0
    };
    let partitions = [of(0), of(1), of(2)];
    assert_eq!(partitions.iter().map(|text| text.lines().count()).sum::<usize>(), 1500);
    for key in 0..300 {
        let start = format!("{key}\t");
        let has_key = |text: &&String| text.lines().any(|line| line.starts_with(&start));
        assert_eq!(partitions.iter().filter(has_key).count(), 1, "{key}");
    }
}

#[test]
fn a_group_continues_at_its_offsets() {
    let node = Node::start();
    assert_eq!(produce(&node, "--topic t", "1\n2\n3\n4\n5\n").1, 0);
    for protocol in ["classic", "consumer"] {
        let read = |count: u32| {
            let property = format!("--command-property group.protocol={protocol}");
            node.run(&format!("{READ} t --group {protocol} --max-messages {count} {property}"))
        };
        assert_eq!(read(2), ("1\n2\n".to_owned(), 0));
        assert_eq!(read(1), ("3\n".to_owned(), 0));
        assert_eq!(read(2), ("4\n5\n".to_owned(), 0));
    }
}

#[test]
fn invalid_calls_are_one_line() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic t").1, 0);
    let address = node.0.bootstrap_servers();
    for (flags, why) in [
        ("--topic t --partition 9", "t has no partition 9. It has 1 partitions."),
        ("--topic t --group a --command-property group.id=b", "contradicts group.id=b"),
        ("--topic t --command-property isolation.level=x", "isolation.level=x: write"),
        ("--topic t --value-deserializer com.example.X", "Java classes cannot be loaded"),
    ] {
        let output =
            kraftig(&["console-consumer", "--bootstrap-server", &address], flags.split(' '));
        let text = String::from_utf8(output.stderr).unwrap();
        assert!(text.contains(why), "{text}");
        assert_eq!(output.status.code(), Some(1), "{text}");
    }
}
