"""The metrics of lags, disks, errors, logins, transactions and the cleaner have the values that their causes imply."""

import os
import socket

import pytest

from tests.harness.connection import Closed
from tests.harness.metrics import scrape
from tests.harness.node import Node
from tests.harness.node_client import fetch_fields
from tests.harness.ports import free_ports
from tests.harness.records import batch, keyed_batch
from tests.harness.waiting import LIMIT_S, until
from tests.operations.monitoring.activity import Transaction, await_samples, commit, create_topic, find_coordinator, produce, start_cluster

LAG, OMITTED = "kafka_consumergroup_lag", "kraftig_group_lag_omitted_offsets"


def start_node(directory, **properties):
    node = Node("kraftig", directory, kraftig_metrics_listener=f"127.0.0.1:{free_ports(1)[0]}", **properties)
    node.format()
    return node.start()


def lags(topic, *values, group="g"):
    labels = f'consumergroup="{group}",topic="{topic}"'
    return {f'{{{labels},partition="{index}"}}': value for index, value in enumerate(values)} | {f"_sum{{{labels}}}": sum(values)}


def test_the_lag_of_a_group_is_reported_also_while_a_leader_is_frozen(tmp_path):
    cluster = start_cluster(tmp_path)
    coordinator = find_coordinator(cluster, "g")
    other = cluster[5 - coordinator.node_id]
    for topic, leader in (("near", coordinator), ("far", other)):
        create_topic(cluster, topic, [leader.node_id], partitions=3)
        produce(leader, topic, batch(*[b"x"] * 10), 0)
        produce(leader, topic, batch(*[b"x"] * 5), 1)
        commit(coordinator, "g", topic, [3, 4, 0])
    commit(coordinator, "g" * 257, "near", [0])
    near = lags("near", 7, 1, 0)
    assignments = [{"PartitionIndex": index, "BrokerIds": [leader.node_id]} for index, leader in enumerate((coordinator, other))]
    with coordinator.connect() as client:
        client.send("CreateTopics", 7, Topics=[{"Name": "split", "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": assignments}])
    cluster.in_sync("split")
    commit(coordinator, "g", "split", [0, 0])
    split = lags("split", 0, 0)
    await_samples(coordinator, LAG, near | split | lags("far", 7, 1, 0))
    assert scrape(other, LAG) == {}

    other.pause()
    # A topic has no sum unless all of its ends are known.
    await_samples(coordinator, LAG, near | {'{consumergroup="g",topic="split",partition="0"}': 0})
    await_samples(coordinator, OMITTED, {'{reason="limit"}': 1, '{reason="unknown_end"}': 4})
    other.resume()
    commit(coordinator, "g", "far", [10, 99, 0])
    await_samples(coordinator, LAG, near | split | lags("far", 0, 0, 0))

    with coordinator.connect() as client:
        assert client.send("DeleteTopics", 5, TopicNames=["far"])["Responses"][0]["ErrorCode"] == 0
    await_samples(coordinator, LAG, near | split)


def test_the_leader_reports_the_lag_of_a_frozen_replica(tmp_path):
    cluster = start_cluster(tmp_path)
    create_topic(cluster, "t", [2, 3], partitions=2)
    for partition in (0, 1):
        produce(cluster[2], "t", batch(b"x"), partition)
    await_samples(cluster[2], "kraftig_replica_lag_offsets", {'{replica="3"}': 0})
    cluster[3].pause()
    os.waitid(os.P_PID, cluster[3].process.pid, os.WSTOPPED | os.WNOWAIT)
    for partition in (0, 1):
        produce(cluster[2], "t", batch(b"x", b"y", b"z"), partition, Acks=1)
    await_samples(cluster[2], "kraftig_replica_lag_offsets", {'{replica="3"}': 6})
    with cluster[2].connect() as client:
        assert client.create_topic("never-fetched", 1, [2, 3])["ErrorCode"] == 0
    produce(cluster[2], "never-fetched", batch(b"x"), Acks=1)
    await_samples(cluster[2], "kraftig_replica_lag_offsets", {'{replica="3"}': 7})
    cluster[3].resume()
    await_samples(cluster[2], "kraftig_replica_lag_offsets", {'{replica="3"}': 0})


@pytest.mark.parametrize(("age_s", "late"), [(0, 0), (3600, 1)])
def test_open_transactions_are_counted(tmp_path, age_s, late):
    cluster = start_cluster(tmp_path)
    create_topic(cluster, "t", [2, 3])
    transaction = Transaction(cluster, cluster[2], "t", age_s)
    unstable, hanging = "kafka_cluster_partition_laststableoffsetlag", "kafka_server_replicamanager_partitionswithlatetransactionscount"
    await_samples(transaction.coordinator, "kraftig_transactions_open", {"": 1})
    await_samples(cluster[2], unstable, {'{topic="t",partition="0"}': 2})
    await_samples(cluster[2], hanging, {"": late})
    assert scrape(cluster[3], unstable) == {}
    if late:
        age = "kraftig_transactions_oldest_age_seconds"
        until("the transaction is a second old", lambda: 1 <= scrape(transaction.coordinator, age)[age] < age_s)
    transaction.commit()
    await_samples(transaction.coordinator, "kraftig_transactions_", {"open": 0, "oldest_age_seconds": 0})
    await_samples(cluster[2], unstable, {})
    await_samples(cluster[2], hanging, {"": 0})


def test_each_directory_has_the_space_of_its_file_system(tmp_path):
    node = start_node(tmp_path, dirs=("a", "b"), metadata_log_dir=tmp_path / "metadata")
    system = os.statvfs(tmp_path)
    size = system.f_blocks * system.f_frsize
    labels = [f'{{directory="{tmp_path / name}"}}' for name in ("a", "b", "metadata")]
    await_samples(node, "kraftig_disk_size_bytes", dict.fromkeys(labels, size))
    available = until("all have responded", lambda: len(found := scrape(node, "kraftig_disk_available_bytes")) == 3 and found)
    assert all(0 < value < size for value in available.values())


def test_errors_are_counted_by_request(tmp_path):
    node = start_node(tmp_path)
    with node.connect() as client:
        assert client.create_topic("t")["ErrorCode"] == 0
        produce(node, "t", batch(b"x"))
        before = scrape(node, "kafka_network_requestmetrics_errors_total")
        client.create_topic("t")
        client.metadata("unknown", "missing")
        client.produce("t", batch(b"x"), Acks=7)
        client.send("Fetch", 11, **fetch_fields("t", offset=99))
    after = scrape(node, "kafka_network_requestmetrics_errors_total")
    assert {name.partition("{")[2]: value - before.get(name, 0) for name, value in after.items() if value != before.get(name)} == {
        'request="CreateTopics",error="TOPIC_ALREADY_EXISTS"}': 1,
        'request="Metadata",error="UNKNOWN_TOPIC_OR_PARTITION"}': 2,
        'request="Produce",error="INVALID_REQUIRED_ACKS"}': 1,
        'request="FetchConsumer",error="OFFSET_OUT_OF_RANGE"}': 1,
    }


def test_failed_logins_are_counted_by_listener(tmp_path):
    node, (port,) = Node("kraftig", tmp_path), free_ports(1)
    node.configure(**{
        "kraftig.metrics.listener": f"127.0.0.1:{free_ports(1)[0]}",
        "listeners": f"{node.properties['listeners']},USERS://127.0.0.1:{port}",
        "listener.security.protocol.map": node.properties["listener.security.protocol.map"] + ",USERS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "connections.max.reauth.ms": 3_600_000,  # without it, a client cannot authenticate again
        "listener.name.users.plain.sasl.jaas.config": 'org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="right";',
    })
    node.format()
    node.start()

    def is_accepted(client, password):
        try:
            client.send("SaslHandshake", 1, Mechanism="PLAIN")
            return client.send("SaslAuthenticate", 1, AuthBytes=b"\0ann\0" + password)["ErrorCode"] == 0
        except Closed:
            return False

    socket.create_connection(("127.0.0.1", port), LIMIT_S).close()  # a health check
    for passwords, accepted in (([b"wrong"], [False]), ([b"wrong"], [False]), ([b"right"], [True]), ([b"right", b"wrong"], [True, False])):
        with node.connect(port) as client:
            assert [is_accepted(client, password) for password in passwords] == accepted
    for kind, count in (("authentication", 2), ("reauthentication", 1)):
        expected = {'{listener="CONTROLLER"}': 0, '{listener="PLAINTEXT"}': 0, '{listener="USERS"}': count}
        await_samples(node, f"kafka_server_socket_server_metrics_failed_{kind}_total", expected)


def test_the_cleaner_reports_its_work(tmp_path):
    node = start_node(tmp_path, log_cleanup_policy="compact", log_cleaner_backoff_ms=20, log_cleaner_min_cleanable_ratio=1, log_roll_ms=1)
    with node.connect() as client:
        assert client.create_topic("t")["ErrorCode"] == 0
        for age_s in (30, 20, 10):
            produce(node, "t", keyed_batch({b"key": b"value"}, age_s=age_s))
        await_samples(node, "kafka_log_logcleanermanager_max_dirty_percent", {"": 100})
        await_samples(node, "kraftig_log_compactions_total", {"": 0})
        resource = {"ResourceType": 2, "ResourceName": "t", "Configs": [{"Name": "min.cleanable.dirty.ratio", "ConfigOperation": 0, "Value": "0"}]}
        assert client.send("IncrementalAlterConfigs", 1, Resources=[resource])["Responses"][0]["ErrorCode"] == 0
    await_samples(node, "kafka_log_logcleanermanager_max_dirty_percent", {"": 0})
    figures = scrape(node, ("kafka_log_logcleanermanager_", "kraftig_log_compactions_total"))
    assert figures["kraftig_log_compactions_total"] >= 1
    assert figures["kafka_log_logcleanermanager_uncleanable_partitions_count"] == 0
    assert "kafka_log_logcleanermanager_time_since_last_run_ms" in figures
