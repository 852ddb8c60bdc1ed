//! Tests `DevCluster`, which runs `kraftig dev`.

use std::net::TcpStream;

use kraftig_server::dev::{DevCluster, DevClusterBuilder};

use super::kraftig;

fn builder() -> DevClusterBuilder {
    DevCluster::builder().program(env!("CARGO_BIN_EXE_kraftig"))
}

/// Returns the number of partitions that lack an in-sync replica.
fn under_replicated(cluster: &DevCluster) -> usize {
    let command = ["topics", "--bootstrap-server", cluster.address(1).unwrap()];
    let output = kraftig(&command, ["--describe", "--under-replicated-partitions"]);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().matches("Partition: ").count()
}

#[test]
fn nodes_are_killed_paused_and_restarted() {
    let mut cluster = builder().brokers(3).topic("orders", 6).start().unwrap();
    let address = cluster.address(2).unwrap().to_owned();
    assert_eq!(cluster.bootstrap_servers().split(',').nth(1), Some(address.as_str()));
    assert_eq!(cluster.address(101), Some(cluster.bootstrap_controllers().as_str()));
    assert_eq!(under_replicated(&cluster), 0);

    cluster.kill(2).unwrap();
    assert!(TcpStream::connect(&address).is_err());
    cluster.wait().unwrap();
    assert_eq!(under_replicated(&cluster), 6);
    assert!(cluster.pause(2).unwrap_err().to_string().starts_with("Node 2 has ended."));

    cluster.restart(2).unwrap();
    TcpStream::connect(&address).unwrap();
    cluster.pause(3).unwrap();
    cluster.resume(3).unwrap();
    cluster.wait().unwrap();
    assert_eq!(under_replicated(&cluster), 0);

    cluster.stop(2).unwrap();
    let directory = cluster.directory().to_owned();
    assert!(directory.join("node-2/meta.properties").exists());
    drop(cluster);
    assert!(!directory.exists());
}

#[test]
fn a_failed_start_has_its_reason() {
    let error = builder().property("num.partitions", "none").start().unwrap_err();
    assert!(error.to_string().contains("num.partitions=none"), "{error}");
    let error = builder().program("/no/such/program").start().unwrap_err();
    assert!(error.to_string().contains("KRAFTIG"), "{error}");
}
