#!/usr/bin/env python3
"""Full disks: of the leader, of all nodes, without any free space, and of a single node.

    full_disk.py [--break ballast|promise]

The cluster has three nodes, each a broker and a controller whose metadata log is on a separate file system (a tmpfs, so the script must run as root),
and a client that creates topics continuously. A ballast file fills a disk. Then another node must become leader, creations must still be acknowledged,
and the full node must continue to run and respond, but fetch no metadata; when the ballast is removed, it must catch up automatically, and be able to
lead again. With all disks full there is no leader, but reads still work. A node whose partitions are also on the full disk must reject produced records
with KAFKA_STORAGE_ERROR and continue to run. No acknowledged topic may be lost.

With --break only the first check runs, with a disk that is not filled, or with a topic that is recorded as acknowledged but was never created. It must
fail, with exit status 1.

Needs confluent-kafka. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""
import socket
import struct
import time

from tests.harness.cluster import Cluster
from confluent_kafka import Consumer, Producer, TopicPartition
from tests.harness.topic_creations import Creations, admin, create
from tests.harness.assertions import eq, has, one_line
from tests.harness.node import Checks, arguments
from tests.harness.waiting import LIMIT_S, until
from tests.harness.raw_client import Client

a = arguments(__doc__, **{"break": {"choices": ["ballast", "promise"], "help": "it must be seen, and the status 1"}})
spoiled = getattr(a, "break")
check = Checks()
MIB = 1 << 20
NEVER_S = 20  # waiting time for an event that must not occur, as a fault was planted


def started(name, kinds="kkk", *on_disk):
    """Starts a cluster. Each node has its own disk, for all data or only for the metadata."""
    cluster = Cluster(a.dir / name, combined=kinds)
    for node in cluster.nodes.values():
        node.on_disk(*on_disk)
    cluster.start()
    return cluster


def created(cluster):
    """Topics that are created continuously."""
    creations = Creations(*cluster.nodes.values(), stubborn=True)
    creations.more(10)
    return creations


def answers(node):
    """Checks that the node responds to clients and other nodes: ApiVersions, DescribeQuorum, Metadata."""
    assert node.alive(), f"node {node.node_id} ended: {one_line(node.output())}"
    for port in (node.port, node.controller_port):
        with socket.create_connection(("127.0.0.1", port), LIMIT_S) as s:
            s.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))
            length, _, error = struct.unpack(">iih", s.recv(10, socket.MSG_WAITALL))
            assert length > 6 and error == 0, f"ApiVersions of node {node.node_id}: {error}"
    # Sent to its own controller, which responds with an error if it is not the leader.
    try:
        Client(node.controller_port).quorum()
    except LookupError as error:
        has(str(error), "error 6")
    until(f"Metadata of node {node.node_id} names a broker", node.names_a_broker)


def is_full(node):
    until(f"node {node.node_id} logs that its disk is full", lambda: node.output().count(" is full: ") == 1)
    has([line for line in node.output().splitlines() if " is full: " in line][-1], "ERROR", str(node.disk.path / "metadata"), "bytes are free")


def catches_up(cluster, node, creations):
    until(f"node {node.node_id} logs that it has disk space", lambda: "has space again" in node.output())
    acknowledged = set(creations.acknowledged)

    def has_all():
        found = cluster.quorum()
        return found and found.ends.get(node.node_id, -1) >= found.high_watermark and acknowledged <= set(node.topics())
    until(f"node {node.node_id} has what the others have", has_all, NEVER_S if spoiled == "promise" else LIMIT_S)


def leader_full(leave):
    cluster = started(f"leader-{leave}", "kkk", "metadata")
    creations = created(cluster)
    full, _ = cluster.leader()
    others = [node for node in cluster.nodes.values() if node is not full]
    if spoiled != "ballast":
        full.disk.fill(leave)
    another = lambda: (found := cluster.quorum()) and found.leader != full.node_id and cluster[found.leader]
    next_leader = until("one of the others leads", another, NEVER_S if spoiled == "ballast" else LIMIT_S)
    is_full(full)
    creations.more(50)
    answers(full)
    # A node that cannot write does not fetch either.
    _, epoch, high_watermark, ends = cluster.until("led")
    assert ends[full.node_id] < high_watermark, (ends, high_watermark)
    # It still votes for another node, however: if one node is down, its vote is needed.
    (third,) = {*others} - {next_leader}
    next_leader.kill()
    cluster.leader(third.node_id, after=epoch)
    next_leader.start()
    creations.more(10)
    answers(full)

    full.disk.free()
    if spoiled == "promise":
        creations.acknowledged.append("never-created")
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


def has_no_leader(cluster, seconds):
    """Whether there is no leader for this time. Checks that all nodes respond."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if cluster.quorum() is not None:
            return False
        for node in cluster.nodes.values():
            answers(node)
        time.sleep(0.1)
    return True


def all_full():
    cluster = started("all", "kkk", "metadata")
    nodes = cluster.nodes.values()
    creations = created(cluster)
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


def alone():
    """A single node with all data on one disk, which is filled with produced records."""
    cluster = started("alone", "k")
    node = cluster[1]
    disk, client = node.disk, admin(node)
    create(client, "t")
    producer = Producer({"bootstrap.servers": node.bootstrap, "retries": 0, "log_level": 0, "linger.ms": 0})
    told = []

    def produce():
        producer.produce("t", bytes(200_000), on_delivery=lambda error, message: told.append((error, message)))
        producer.flush()
        return told[-1]
    disk.fill(12 * MIB)
    until("the node resigns", lambda: cluster.quorum() is None)
    end = until("a record is refused", lambda: (found := produce())[0] and found)[0]
    eq(end.name(), "KAFKA_STORAGE_ERROR", "the error of a record without disk space")
    eq(produce()[0].name(), "KAFKA_STORAGE_ERROR", "the error of the next one")
    answers(node)
    kept = [m.offset() for error, m in told if not error]
    eq(read(node, len(kept)), kept, "what can be consumed while the disk is full")
    disk.free()
    cluster.leader()
    create(client, "u")
    error, message = produce()
    eq((error, message.offset()), (None, len(kept)), "the next record")
    node.kill()
    node.start()
    eq(read(node, len(kept) + 1), [*kept, len(kept)], "what can be consumed after a kill")
    starts_full(node, len(kept) + 1)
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
    consumer = Consumer({"bootstrap.servers": node.bootstrap, "group.id": "g", "enable.auto.commit": False, "log_level": 0})
    consumer.assign([TopicPartition("t", 0, 0)])
    messages = consumer.consume(count, LIMIT_S)
    consumer.close()
    return [m.offset() for m in messages]


check("the leader's disk is nearly full", leader_full, 8 * MIB)
if not spoiled:
    check("the leader's disk is full to the last byte", leader_full, 0)
    check("all disks are full", all_full)
    check("a node alone with its partitions on the full disk", alone)
check.finish()
