//! Calls the tools that measure rates, and those that print an event for each record.

use serde_json::Value;

use super::*;

#[test]
fn rates_are_measured() {
    let node = Node::start();
    let write =
        "producer-perf-test --topic t --num-records 20000 --record-size 100 --throughput -1";
    let (text, status) = node.run(&format!("{write} --command-property acks=all linger.ms=0"));
    let last = text.lines().last().unwrap();
    assert!(last.starts_with("20000 records sent, ") && last.ends_with(" ms 99.9th."), "{text}");
    assert_eq!(status, 0);

    for group in ["", " --group readers"] {
        let read = format!("consumer-perf-test --topic t --num-records 20000{group}");
        let (text, status) = node.run(&read);
        let (header, line) = text.trim_end().split_once('\n').unwrap();
        let columns: Vec<_> = line.split(", ").collect();
        assert_eq!((header.split(", ").count(), columns.len(), status), (10, 10, 0), "{text}");
        // 2,000,000 bytes.
        assert_eq!((columns[2], columns[4]), ("1.9073", "20000"));
    }
    let read = "consumer-perf-test --topic t --num-records 20001 --timeout 300 --hide-header";
    let (text, status) = node.run(read);
    assert_eq!(status, 1);
    assert!(text.starts_with("WARNING: Exiting before consuming the expected number"), "{text}");
}

#[test]
fn keys_follow_their_distribution_and_seed() {
    let node = Node::start();
    let write = "producer-perf-test --num-records 20 --record-size 5 --throughput -1 --topic";
    let records = |topic: &str, flags: &str| -> Vec<String> {
        let (text, status) = node.run(&format!("{write} {topic} --record-key-range 3 {flags}"));
        assert_eq!(status, 0, "{text}");
        let read = "--from-beginning --max-messages 20 --formatter-property print.key=true";
        let (text, _) = node.run(&format!("console-consumer --partition 0 --topic {topic} {read}"));
        text.lines().take(20).map(str::to_owned).collect()
    };
    let keys = |records: &[String]| records.iter().map(|line| &line[..1]).collect::<String>();
    let in_turn = keys(&records("a", "--key-distribution range"));
    assert_eq!(in_turn, "01201201201201201201");
    let random = records("b", "--key-distribution random --random-seed -7");
    assert!(keys(&random).chars().all(|key| "012".contains(key)) && keys(&random) != in_turn);
    assert_eq!(records("c", "--key-distribution random --random-seed -7"), random);
    assert_ne!(keys(&records("d", "--key-distribution random")), keys(&random));
    for flags in ["--key-distribution range", "--record-key-range 3"] {
        assert_eq!(node.run(&format!("{write} e {flags}")).1, 1);
    }
}

#[test]
fn every_record_has_an_event() {
    let node = Node::start();
    let events = |call: &str| -> Vec<Value> {
        let (text, status) = node.run(call);
        assert_eq!(status, 0, "{text}");
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    };
    let names =
        |events: &[Value], name: &str| events.iter().filter(|it| it["name"] == name).count();
    let written = events(
        "verifiable-producer --topic t --max-messages 100 --value-prefix 7 --repeating-keys 3",
    );
    assert_eq!(names(&written, "producer_send_success"), 100);
    assert_eq!((&written[1]["key"], &written[1]["value"]), (&"0".into(), &"7.0".into()));
    assert_eq!(written.last().unwrap()["acked"], 100);

    let read = "verifiable-consumer --topic t --group-id g --verbose --max-messages";
    let first = events(&format!("{read} 60"));
    assert_eq!((names(&first, "record_data"), names(&first, "partitions_assigned")), (60, 1));
    assert!(names(&first, "offsets_committed") > 0);
    let rest = events(&format!("{read} 40 --group-protocol classic"));
    let values = rest.iter().filter(|event| event["name"] == "record_data");
    let values: Vec<_> = values.map(|event| event["value"].as_str().unwrap()).collect();
    assert_eq!((values[0], values[39]), ("7.60", "7.99"));
}

#[test]
fn transactions_are_committed() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic t --partitions 3").1, 0);
    let write = "producer-perf-test --topic t --num-records 3000 --record-size 100 --throughput 30000 --transactional-id payments";
    for flags in ["--transaction-duration-ms 5", "--command-property compression.type=lz4"] {
        let (text, status) = node.run(&format!("{write} {flags}"));
        assert!(text.contains("3000 records sent, ") && status == 0, "{text}");
    }
    let read = "consumer-perf-test --topic t --num-records 6000 --timeout 60000 --command-property isolation.level=read_committed --print-metrics";
    let (text, _) = node.run(read);
    assert!(
        text.ends_with("records-consumed-total:{client-id=perf-consumer-client} : 6000.000\n"),
        "{text}"
    );
    let (text, _) = node.run("transactions describe --transactional-id payments");
    assert!(text.contains("Commit"), "{text}");
}

#[test]
fn a_transaction_with_a_lost_record_is_aborted() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic t --config max.message.bytes=500").1, 0);
    let write = "producer-perf-test --topic t --num-records 3 --record-size 1000 --throughput -1 --transactional-id payments";
    assert_eq!(node.run(write), (String::new(), 1));
    let (text, _) = node.run("transactions describe --transactional-id payments");
    assert!(text.contains("Abort"), "{text}");
}
