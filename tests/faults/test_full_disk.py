"""Full disks: of the leader, of all nodes, without any free space, and of a single node.

The cluster has three nodes, each a broker and a controller whose metadata log is on a separate file system (a tmpfs, so the tests must run as root),
and a client that creates topics continuously. A ballast file fills a disk. Then another node must become leader, creations must still be acknowledged,
and the full node must continue to run and respond, but fetch no metadata; when the ballast is removed, it must catch up automatically, and be able to
lead again. With all disks full there is no leader, but reads still work. A node whose partitions are also on the full disk must reject produced records
with KAFKA_STORAGE_ERROR and continue to run. No acknowledged topic may be lost.
"""

import time

import pytest
from confluent_kafka import Producer, TopicPartition

from tests.faults.consumers import consumer
from tests.harness.assertions import eq, has, one_line
from tests.harness.cleanup import defer
from tests.harness.cluster import Cluster
from tests.harness.connection import send
from tests.harness.node_client import Client
from tests.harness.topic_creations import Creations, admin, create
from tests.harness.waiting import LIMIT_S, until

NOT_LEADER_OR_FOLLOWER = 6
MIB = 1 << 20
NEVER_S = 20  # waiting time for an event that must not occur, as a fault was planted


def start_cluster(base, kinds, *on_disk):
    """Starts a cluster. Each node has its own disk, for all data or only for the metadata."""
    cluster = Cluster(base, combined=kinds)
    for node in cluster.nodes.values():
        node.on_disk(*on_disk)
    cluster.start()
    return cluster


def start_creations(cluster):
    creations = Creations(*cluster.nodes.values(), retries_all=True)
    defer(creations.stop)
    creations.more(10)
    return creations


def responds(node):
    """Checks that the node responds to clients and other nodes: ApiVersions, DescribeQuorum, Metadata."""
    assert node.alive(), f"node {node.node_id} ended: {one_line(node.output())}"
    for port in (node.port, node.controller_port):
        eq(send(port, "ApiVersions", 0)["ErrorCode"], 0, f"ApiVersions of node {node.node_id}")
    # Sent to its own controller, which responds with an error if it is not the leader.
    with Client(node.controller_port) as client:
        try:
            client.quorum()
        except LookupError as error:
            has(str(error), f"error {NOT_LEADER_OR_FOLLOWER}")
    until(f"Metadata of node {node.node_id} names a broker", node.names_a_broker)


def is_full(node):
    until(f"node {node.node_id} logs that its disk is full", lambda: node.output().count(" is full: ") == 1)
    has([line for line in node.output().splitlines() if " is full: " in line][-1], "ERROR", str(node.disk.path / "metadata"), "bytes are free")


def catches_up(cluster, node, creations, limit_s=LIMIT_S):
    until(f"node {node.node_id} logs that it has disk space", lambda: "has space again" in node.output())
    acknowledged = set(creations.acknowledged)

    def has_all():
        found = cluster.quorum()
        return found and found.ends.get(node.node_id, -1) >= found.high_watermark and acknowledged <= set(node.topics())
    until(f"node {node.node_id} has what the others have", has_all, limit_s)


def next_leader_after(cluster, node, limit_s=LIMIT_S):
    return until("one of the others leads", lambda: (found := cluster.quorum()) and found.leader != node.node_id and cluster[found.leader], limit_s)


@pytest.fixture
def cluster(replayed, tmp_path):
    return start_cluster(tmp_path, "kkk", "metadata")


@pytest.mark.parametrize("leave", [8 * MIB, 0], ids=["nearly full", "full to the last byte"])
def test_the_leaders_disk_is_full(cluster, leave):
    creations = start_creations(cluster)
    full, _ = cluster.leader()
    others = [node for node in cluster.nodes.values() if node is not full]
    full.disk.fill(leave)
    next_leader = next_leader_after(cluster, full)
    is_full(full)
    creations.more(50)
    responds(full)
    # A node that cannot write does not fetch either.
    _, epoch, high_watermark, ends = cluster.until("led")
    assert ends[full.node_id] < high_watermark, (ends, high_watermark)
    # It still votes for another node, however: if one node is down, its vote is needed.
    (third,) = {*others} - {next_leader}
    next_leader.kill()
    cluster.leader(third.node_id, after=epoch)
    next_leader.start()
    creations.more(10)
    responds(full)

    full.disk.free()
    catches_up(cluster, full, creations)
    # If the other nodes cannot lead, it becomes leader with their votes; it commits once one of them has disk space.
    for node in others:
        node.disk.fill(leave)
    cluster.leader(full.node_id)
    others[0].disk.free()
    creations.more(10)
    others[1].disk.free()
    creations.stop()
    for node in others:
        catches_up(cluster, node, creations)
    eq(full.output().count(" is full: "), 1, "how often the node logged that its disk is full")
    cluster.stop()


@pytest.mark.slow
def test_detects_a_leader_that_does_not_resign(cluster):
    """The disk is not filled."""
    start_creations(cluster)
    with pytest.raises(AssertionError, match="one of the others leads"):
        next_leader_after(cluster, cluster.leader()[0], NEVER_S)


@pytest.mark.slow
def test_detects_a_lost_topic(cluster):
    """A topic that was never created is recorded as acknowledged."""
    creations = start_creations(cluster)
    full, _ = cluster.leader()
    full.disk.fill(8 * MIB)
    is_full(full)
    full.disk.free()
    catches_up(cluster, full, creations)
    creations.acknowledged.append("never-created")
    with pytest.raises(AssertionError, match="has what the others have"):
        catches_up(cluster, full, creations, NEVER_S)


def has_no_leader(cluster, seconds):
    """Whether there is no leader for this time. Checks that all nodes respond."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if cluster.quorum() is not None:
            return False
        for node in cluster.nodes.values():
            responds(node)
        time.sleep(0.1)
    return True


def test_all_disks_are_full(cluster):
    nodes = cluster.nodes.values()
    creations = start_creations(cluster)
    for node in nodes:
        node.disk.fill(0)
    for node in nodes:
        is_full(node)
    # Longer than any timeout of the quorum. Initially a node may still be about to resign, or to win an election.
    until("there is no leader for 8 s", lambda: has_no_leader(cluster, 8))
    known = set(creations.acknowledged)
    until("a node has all acknowledged topics", lambda: any(known <= set(node.topics()) for node in nodes))
    for node in nodes:
        node.disk.free()
    creations.more(10)
    creations.stop()
    for node in nodes:
        catches_up(cluster, node, creations)
    cluster.stop()


@pytest.mark.usefixtures("replayed")
def test_a_single_node_with_its_partitions_on_the_full_disk(tmp_path):
    """A single node with all data on one disk, which is filled with produced records."""
    cluster = start_cluster(tmp_path, "k")
    node = cluster[1]
    disk, client = node.disk, admin(node)
    create(client, "t")
    producer = Producer({"bootstrap.servers": node.bootstrap, "retries": 0, "log_level": 0, "linger.ms": 0})
    deliveries = []

    def produce():
        producer.produce("t", bytes(200_000), on_delivery=lambda error, message: deliveries.append((error, message)))
        producer.flush()
        return deliveries[-1]
    disk.fill(12 * MIB)
    until("the node resigns", lambda: cluster.quorum() is None)
    refusal = until("a record is refused", lambda: (found := produce())[0] and found)[0]
    eq(refusal.name(), "KAFKA_STORAGE_ERROR", "the error of a record without disk space")
    eq(produce()[0].name(), "KAFKA_STORAGE_ERROR", "the error of the next one")
    responds(node)
    acknowledged = [m.offset() for error, m in deliveries if not error]
    eq(read(node, len(acknowledged)), acknowledged, "what can be consumed while the disk is full")
    disk.free()
    cluster.leader()
    create(client, "u")
    error, message = produce()
    eq((error, message.offset()), (None, len(acknowledged)), "the next record")
    node.kill()
    node.start()
    eq(read(node, len(acknowledged) + 1), [*acknowledged, len(acknowledged)], "what can be consumed after a kill")
    starts_full(node, len(acknowledged) + 1)
    cluster.stop()


def starts_full(node, count):
    """The node is killed and restarted on a full disk: it waits, and becomes ready when there is disk space."""
    for leave in (0, 8 * MIB):
        node.kill()
        node.disk.fill(leave)
        node.spawn()
        until("the node logs that it lacks disk space", lambda: " is full: " in node.output() or "as soon as there is space" in node.output())
        time.sleep(2)
        assert node.alive(), f"it ended: {one_line(node.output())}"
        # The node can be stopped while it waits.
        node.stop()
        node.spawn()
        node.disk.free()
        until("the node serves", node.names_a_broker)
        eq(read(node, count), list(range(count)), "what can be consumed then")


def read(node, count):
    with consumer(node.bootstrap) as reader:
        reader.assign([TopicPartition("t", 0, 0)])
        return [record.offset() for record in reader.consume(count, LIMIT_S)]
