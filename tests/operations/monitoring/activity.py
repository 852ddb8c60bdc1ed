"""Nodes with metrics, and requests that change these."""

from tests.harness.cluster import Cluster
from tests.harness.metrics import scrape
from tests.harness.ports import free_ports
from tests.harness.records import TRANSACTIONAL, batch
from tests.harness.waiting import LIMIT_S, until


def start_cluster(directory, **properties):
    """Starts controller 1, and brokers 2 and 3. A paused broker is not fenced."""
    limit_ms = LIMIT_S * 1000
    cluster = Cluster(directory, controllers="k", brokers="kk", broker_session_timeout_ms=limit_ms, offsets_topic_num_partitions=1,
                      transaction_state_log_num_partitions=1, **properties)
    for node in cluster.nodes.values():
        node.configure(kraftig_metrics_listener=f"127.0.0.1:{free_ports(1)[0]}")
    cluster.start()
    return cluster


def await_samples(node, prefix, expected):
    """Waits until the series that start with `prefix` are exactly the expected ones, whose names are without it."""
    found = {}

    def matches():
        nonlocal found
        found = {name.removeprefix(prefix): value for name, value in scrape(node, prefix).items()}
        return found == expected
    try:
        until(f"{prefix} is {expected}", matches)
    except AssertionError as error:
        raise AssertionError(f"{error}, but it is {found}") from None


def create_topic(cluster, name, replicas, partitions=1):
    with cluster[2].connect() as client:
        assert client.create_topic(name, partitions, replicas)["ErrorCode"] == 0
    cluster.in_sync(name)


def produce(node, topic, records, partition=0, **fields):
    with node.connect() as client:
        until(f"{topic} accepts records", lambda: client.produce(topic, records, partition, **fields)["ErrorCode"] == 0)


def find_coordinator(cluster, key, key_type=0):
    def node_id():
        with cluster[2].connect() as client:
            found = client.send("FindCoordinator", 4, KeyType=key_type, CoordinatorKeys=[key])["Coordinators"][0]
        return found["ErrorCode"] == 0 and found["NodeId"]
    return cluster[until(f"{key} has a coordinator", node_id)]


def commit(coordinator, group, topic, offsets):
    """Commits an offset for each of the first partitions of a topic."""
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": index, "CommittedOffset": offset} for index, offset in enumerate(offsets)]}]
    with coordinator.connect() as client:
        def is_committed():
            return not any(one["ErrorCode"] for one in client.send("OffsetCommit", 8, GroupId=group, Topics=topics)["Topics"][0]["Partitions"])
        until(f"{group} has committed", is_committed)


class Transaction:
    """An open transaction with two records in partition 0 of a topic. Their timestamps are `age_s` old."""

    def __init__(self, cluster, leader, topic, age_s=0):
        self.coordinator = find_coordinator(cluster, "writer", key_type=1)
        with self.coordinator.connect() as client:
            def initialized():
                response = client.send("InitProducerId", 1, TransactionalId="writer", TransactionTimeoutMs=900_000)
                return response["ErrorCode"] == 0 and response
            producer = until("the producer has an id", initialized)
            self.fields = {"TransactionalId": "writer", "ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"]}
            fields = self.fields | {"Topics": [{"Name": topic, "Partitions": [0]}]}
            response = client.send("AddPartitionsToTxn", 3, **{f"V3AndBelow{name}": value for name, value in fields.items()})
            assert response["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"][0]["PartitionErrorCode"] == 0
        header = {"producer_id": producer["ProducerId"], "producer_epoch": producer["ProducerEpoch"], "sequence": 0}
        produce(leader, topic, batch(b"a", b"b", attributes=TRANSACTIONAL, age_s=age_s, **header), TransactionalId="writer")

    def commit(self):
        with self.coordinator.connect() as client:
            assert client.send("EndTxn", 3, **self.fields, Committed=True)["ErrorCode"] == 0
