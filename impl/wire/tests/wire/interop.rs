//! Tests our codec with random messages, and compares it with Kafka. `impl/wire/interop` compares
//! the same messages with other libraries.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::dispatch::decode_encode;
use crate::frames::each;

/// The APIs from this key on exist only in kraftig.
const FIRST_OWN_KEY: i16 = 20000;

#[test]
fn what_the_schemas_write_comes_back_byte_for_byte() {
    each(|message, version, body| {
        let ours = decode_encode(message, body.clone(), version);
        assert_eq!(ours.as_ref(), Ok(&body), "{} v{version}", message.name());
    });
}

#[test]
#[ignore = "needs Java and Kafka's jars: run pytest tests/kafka/apache"]
fn kafka_agrees() {
    let jars = std::env::var("KAFKA_JARS").expect("KAFKA_JARS: the folder of Kafka's jars");
    let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/kafka/apache/Codec.java");
    let mut lines = Vec::new();
    let mut compared = 0;
    each(|message, version, body| {
        if message.key >= Some(FIRST_OWN_KEY) {
            return;
        }
        let ours = decode_encode(message, body, version).expect("we read it");
        writeln!(lines, "{} {version} {ours:x}", message.name()).expect("memory takes text");
        compared += 1;
    });
    let mut java = Command::new("java")
        .arg("-cp")
        .arg(format!("{jars}/*"))
        .arg(program)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("java starts");
    let mut stdin = java.stdin.take().expect("it has an input");
    let feeder = std::thread::spawn(move || stdin.write_all(&lines));
    let output = java.wait_with_output().expect("java ends");
    feeder.join().expect("the feeder ends").expect("java reads everything");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{printed}");
    assert_eq!(printed, format!("{compared} compared\n"));
}
