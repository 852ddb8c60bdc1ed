//! Reads the files of a running node with `kraftig metadata-shell`.

use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;

use serde_json::{Value, json};

use super::*;

fn shell(path: &Path, command: &str) -> String {
    with_status(path, command, 0)
}

fn with_status(path: &Path, command: &str, status: i32) -> String {
    let path = path.to_str().unwrap();
    let output = kraftig(&["metadata-shell", "--snapshot", path], command.split(' '));
    assert_eq!(output.status.code(), Some(status), "{command}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Except for its values, the expected output is that of Kafka 4.2.0.
#[test]
fn metadata_is_a_file_system() {
    let node = Node::start();
    assert_eq!(node.run("topics --create --topic orders --config retention.ms=1000").1, 0);
    let log = node.0.directory().join("__cluster_metadata-0/00000000000000000000.log");
    for path in [node.0.directory(), &log] {
        assert_eq!(shell(path, "ls"), "image\nlocal\n");
        assert_eq!(shell(path, "ls /image/topics/byName/orders"), "0\nid\nname\n");
        assert_eq!(shell(path, "cat /image/configs/TOPIC:orders/retention.ms"), "1000\n");
        let partition = shell(path, "cat /image/topics/*/orders/{0,1}");
        assert!(partition.starts_with("PartitionRegistration(replicas=[1], directories=["));
        assert!(partition.ends_with(
            "], isr=[1], removingReplicas=[], addingReplicas=[], elr=[], lastKnownElr=[], leader=1, \
             leaderRecoveryState=RECOVERED, leaderEpoch=0, partitionEpoch=0)\n"
        ));
    }
    let path = node.0.directory();
    assert_eq!(
        shell(path, "tree /image/features/finalized_g* /image/scram"),
        "1\nSCRAM-SHA-256:\nSCRAM-SHA-512:\n"
    );
    assert_eq!(
        shell(path, "ls /image/producerIds/nextProducerId /image/acls /image/topics/byName"),
        "nextProducerId\n\nacls:\nbyId\n\nbyName:\norders\n"
    );
    assert_eq!(
        shell(path, "find /image/cluster/brokers"),
        "/image/cluster/brokers\n/image/cluster/brokers/1\n"
    );
    assert_eq!(with_status(path, "cat /image", 1), "cat: /image: Is a directory\n");
    assert_eq!(with_status(path, "cat /none", 1), "cat: /none: No such file or directory.\n");
    assert!(with_status(path, "cd /image", 1).starts_with("invalid choice: 'cd' (choose from "));
    let config: Value = serde_json::from_str(&shell(path, "--json tree /image/configs")).unwrap();
    assert_eq!(config["TOPIC:orders"], json!({ "retention.ms": "1000" }));
}

#[test]
fn commands_without_arguments_are_read_from_standard_input() {
    let node = Node::start();
    let mut program = Command::new(env!("CARGO_BIN_EXE_kraftig"))
        .args(["metadata-shell", "-s"])
        .arg(node.0.directory())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let commands =
        b"cd image/cluster\npwd\nls\ncd ../none\ncat brokers/../../producerIds/*\nexit\nls\n";
    program.stdin.take().unwrap().write_all(commands).unwrap();
    let output = program.wait_with_output().unwrap();
    assert_eq!(
        String::from_utf8(output.stdout).unwrap(),
        "[ Kafka Metadata Shell ]\n>> >> /image/cluster\n>> brokers\ncontrollers\n>> cd: ../none: no such directory.\n>> -1\n>> "
    );
}

#[test]
fn other_files_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("00000000000000000003-0000000001.checkpoint");
    std::fs::write(&file, "no snapshot").unwrap();
    for path in [dir.path().join("missing"), dir.path().to_path_buf(), file] {
        let output = kraftig(&["metadata-shell", "ls", "--snapshot"], path.to_str());
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        assert!(String::from_utf8(output.stderr).unwrap().contains(dir.path().to_str().unwrap()));
    }
}
