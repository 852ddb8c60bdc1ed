use std::sync::Weak;

use super::instances::{MAX_BYTES, MAX_INSTANCES};
use super::protobuf::Malformed;
use super::series::MAX_SERIES;
use super::*;

const GAUGE: (u8, &[u8]) = (5, &[]);
const DELTA_COUNTER: (u8, &[u8]) = (7, &[2 << 3, 1, 3 << 3, 1]);
const CUMULATIVE_COUNTER: (u8, &[u8]) = (7, &[2 << 3, 2, 3 << 3, 1]);
const DELTA_SUM: (u8, &[u8]) = (7, &[2 << 3, 1]);
const HISTOGRAM: (u8, &[u8]) = (9, &[]);

/// Encodes a field with a length.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let (mut bytes, mut length) = (vec![number << 3 | 2], content.len());
    while length >= 0x80 {
        bytes.push(length as u8 | 0x80);
        length >>= 7;
    }
    bytes.push(length as u8);
    [&bytes[..], content].concat()
}

/// Encodes a metric with one point. Several of them in a row are a push.
fn metric(name: &str, kind: (u8, &[u8]), attributes: &[(&str, &str)], value: f64) -> Vec<u8> {
    let mut point = [&[4 << 3 | 1][..], &value.to_le_bytes()].concat();
    for (key, text) in attributes {
        let text = field(2, &field(1, text.as_bytes()));
        point.extend(field(7, &[field(1, key.as_bytes()), text].concat()));
    }
    let data = field(kind.0, &[&field(1, &point)[..], kind.1].concat());
    field(1, &field(2, &field(2, &[field(1, name.as_bytes()), data].concat())))
}

fn numbered(number: usize) -> Client {
    let instance_id = Uuid((1000 + number as u128).to_be_bytes());
    Client { instance_id, id: Some("app".into()), ..Client::default() }
}

fn subscribed(metrics: &str) -> Instances {
    let mut instances = Instances::default();
    instances.subscribe(vec![Subscription::new(metrics, "100", "")]);
    instances
}

fn everything() -> Selection {
    subscribed("*").get(numbered(0), Weak::new(), 0).unwrap()
}

/// Requests the selection of a client, and pushes metrics.
fn push(instances: &mut Instances, client: Client, metrics: &[Vec<u8>], now_ms: u64) {
    let (metrics, instance_id) = (metrics.concat(), client.instance_id);
    let push = Push {
        instance_id,
        subscription_id: instances.get(client.clone(), Weak::new(), now_ms).unwrap().id(),
        is_terminating: false,
        compression_type: 0,
        bytes: metrics.len(),
    };
    let admitted = instances.admit(client, Weak::new(), &push, usize::MAX, now_ms);
    if let Some(selection) = admitted.unwrap() {
        instances.store(instance_id, &selection, Received::read(&metrics, &selection).unwrap());
    }
}

/// Returns the series without their common prefix and the labels of their clients.
fn shown(instances: &Instances) -> Vec<String> {
    let snapshot = instances.snapshot();
    let lines = snapshot.series().into_iter().map(|(key, _, value)| {
        format!("{}{} {value}", key.name.strip_prefix("kafka_client_").unwrap(), key.labels)
    });
    lines.collect()
}

#[test]
fn deltas_add_up_and_other_values_are_replaced() {
    let mut instances = subscribed("*");
    let all = |value| {
        vec![
            metric("org.apache.kafka.a.total", DELTA_COUNTER, &[], value),
            metric("b", CUMULATIVE_COUNTER, &[], value),
            metric("c.total", GAUGE, &[], value),
            metric("d", DELTA_SUM, &[], -value),
        ]
    };
    push(&mut instances, numbered(0), &all(2.0), 0);
    push(&mut instances, numbered(0), &all(3.0), 100);
    assert_eq!(shown(&instances), ["a_total 5", "b_total 3", "c_total_value 3", "d -5"]);
    let invalid = [
        metric("a", DELTA_COUNTER, &[], -1.0),
        metric("d", DELTA_SUM, &[], f64::NAN),
        metric("e", GAUGE, &[], f64::NAN),
    ];
    push(&mut instances, numbered(0), &invalid, 200);
    assert_eq!(shown(&instances), ["a_total 5", "d -5", "e NaN"]);
    assert_eq!(instances.snapshot().dropped_points.invalid, 2);
}

#[test]
fn names_and_labels_stay_text_and_series_stay_distinct() {
    let mut instances = subscribed("a");
    let attributes =
        [("z", "\"\\\n\r"), ("__name__", "x"), ("client-id", "x"), ("z", "x"), ("empty", "")];
    let metrics = [
        metric("a{\n", GAUGE, &attributes, 1.0),
        metric("a.b", GAUGE, &[("x", "1"), ("y", "2")], 2.0),
        metric("a-b", GAUGE, &[("y", "2"), ("x", "1"), ("z", "")], 3.0),
        metric("a.long", GAUGE, &[("x", &"x".repeat(1024))], 4.0),
        metric(&"a".repeat(1020), GAUGE, &[], 4.0),
        metric("a.histogram", HISTOGRAM, &[], 5.0),
        metric("b", GAUGE, &[], 6.0),
    ];
    let id = format!("\"{}", "é".repeat(200));
    push(&mut instances, Client { id: Some(id), ..numbered(0) }, &metrics, 0);
    let first = "a__,key___name__=\"x\",z=\"\\\"\\\\\\n\u{fffd}\" 1";
    assert_eq!(shown(&instances), [first, "a_b,x=\"1\",y=\"2\" 2"]);
    let snapshot = instances.snapshot();
    let expected = series::DroppedPoints { unselected: 1, unsupported: 1, invalid: 1, limit: 2 };
    assert_eq!(snapshot.dropped_points, expected);
    let shortened = format!("client_id=\"\\\"{}\",client_instance_id=", "é".repeat(127));
    assert!(snapshot.series()[0].1.starts_with(&shortened));
}

#[test]
fn malformed_metrics_are_refused() {
    let selection = everything();
    let read = |bytes: &[u8]| Received::read(bytes, &selection).map(drop);
    let valid = metric("a", DELTA_COUNTER, &[("key", "value")], 1.0);
    assert_eq!(read(&valid), Ok(()));
    for end in 1..valid.len() {
        assert_eq!(read(&valid[..end]), Err(Malformed), "{end}");
    }
    let huge_length = [&[0x0a][..], &[0xff; 9], &[1]].concat();
    let no_text = field(1, &field(2, &field(2, &field(1, &[0xff]))));
    for bytes in [huge_length, no_text, vec![0x80; 11], vec![0, 0], vec![1 << 3 | 3]] {
        assert_eq!(read(&bytes), Err(Malformed), "{bytes:?}");
    }
    // A changed byte may leave the message valid, but must not cause a panic.
    for at in 0..valid.len() {
        for byte in 0..=u8::MAX {
            let mut changed = valid.clone();
            changed[at] = byte;
            let _ = read(&changed);
        }
    }
}

#[test]
fn the_limit_of_a_push_applies_after_decompression() {
    let plain = metric("a", GAUGE, &[], 1.0);
    // A Snappy block with one literal.
    let block = [&[plain.len() as u8, (plain.len() as u8 - 1) << 2][..], &plain].concat();
    let is_read = |codec, max| decode(block.clone().into(), codec, max, &everything()).is_ok();
    assert!(is_read(2, plain.len()));
    assert!(!is_read(2, plain.len() - 1));
    assert!([1, 3, 4].into_iter().all(|other| !is_read(other, 1000)));
}

#[test]
fn instances_are_stored_only_while_they_are_selected_and_active() {
    let metrics = [metric("a", GAUGE, &[], 1.0)];
    let mut instances = Instances::default();
    let size = |it: &Instances| (it.snapshot().instance_count(), it.snapshot().bytes);
    for (regex, count) in [("ap", 0), ("(?=a)app", 0), ("x|a.*", 1), ("app", 1)] {
        instances.subscribe(vec![Subscription::new("a", "100", &format!("client_id={regex}"))]);
        instances.expire(1_000_000);
        if size(&instances).0 == 0 {
            push(&mut instances, numbered(0), &metrics, 1_000_000);
        }
        assert_eq!((size(&instances).0, shown(&instances).len()), (count, count), "{regex}");
    }
    instances.expire(1_060_000);
    assert_eq!(size(&instances), (0, 0));
    push(&mut instances, numbered(0), &metrics, 1_060_000);
    instances.subscribe(Vec::new());
    assert_eq!(size(&instances), (0, 0));
}

#[test]
fn instances_are_limited() {
    let mut instances = subscribed("*");
    for number in 0..MAX_INSTANCES {
        instances.get(numbered(number), Weak::new(), 0).unwrap();
    }
    push(&mut instances, numbered(MAX_INSTANCES), &[metric("a", GAUGE, &[], 1.0)], 0);
    let snapshot = instances.snapshot();
    assert_eq!((snapshot.instance_count(), snapshot.dropped_pushes.limit), (MAX_INSTANCES, 1));
}

#[test]
fn series_and_memory_are_limited() {
    let mut instances = subscribed("*");
    let counter = |number: usize| metric(&format!("{number}"), DELTA_COUNTER, &[], 1.0);
    let metrics: Vec<_> = (0..=MAX_SERIES).map(counter).collect();
    push(&mut instances, numbered(0), &metrics, 0);
    push(&mut instances, numbered(0), &[counter(MAX_SERIES)], 100);
    assert_eq!(shown(&instances).len(), MAX_SERIES);
    assert_eq!(instances.snapshot().dropped_points.limit, 1, "the second push replaces a sum");

    for number in 1..2000 {
        let client = Client { id: Some("x".repeat(32_000)), ..numbered(number) };
        instances.get(client, Weak::new(), 100).unwrap();
    }
    push(&mut instances, numbered(2000), &metrics, 100);
    push(&mut instances, numbered(0), &[counter(0)], 200);
    assert!((MAX_BYTES - 1000..=MAX_BYTES).contains(&instances.snapshot().bytes));
    assert!(shown(&instances).contains(&"0_total 2".to_owned()));
}
