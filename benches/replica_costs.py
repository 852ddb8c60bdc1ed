"""Measures replication with three replicas: its cost, the latency of acknowledgements, and the time without a leader after a broker is killed or stopped.

Three combined nodes of one kind on loopback, `min.insync.replicas=2`, `acks=all`. The load driver is the same as for one node. CPU time is the sum of all three.
"""

import json
import subprocess
import sys
import threading
import time
from collections import deque

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.cluster import Cluster
from tests.harness.programs import ROOT
from tests.harness.waiting import LIMIT_S, until

LED = 1  # topics led by the broker that is killed
LEFT = 10  # topics led by the broker that is stopped
PARTITIONS = 1000  # per topic
SESSION_MS = 3000  # time until a killed broker is fenced


def load(cluster, out, messages):
    """Returns the results of the load driver, each test with its own name."""
    pids = ",".join(str(node.process.pid) for node in cluster.nodes.values())
    tests = "warmup,produce,produce:1024,acklat"
    driver = [sys.executable, ROOT / "refinement" / "clients" / "bench.py", "--bootstrap", cluster[1].bootstrap, "--pid", pids]
    how = ["--tests", tests, "--messages", messages, "--size", 100, "--repeat", 3, "--rf", 3, "--acks", "all", "--json", out]
    subprocess.run([*map(str, driver), *map(str, how)], stdout=subprocess.DEVNULL, check=True)
    return [{**x, "test": "copies_" + x["test"]} for x in json.loads(out.read_text())["results"]]


def replicas(admin, topics):
    """Returns (leader, number of in-sync replicas) for all partitions. A broker may not know a new topic yet."""
    found = admin.list_topics(*topics if len(topics) == 1 else (), timeout=LIMIT_S).topics
    return [(p.leader, len(p.isrs)) for topic in topics if topic in found for p in found[topic].partitions.values()] or [(-1, 0)]


def led_by(cluster, name, count, node):
    """Creates topics whose partitions are all led by that node, with two followers."""
    admin = AdminClient({"bootstrap.servers": cluster[1].bootstrap, "log_level": 0})
    placed = [[node.node_id, *(i for i in cluster.nodes if i != node.node_id)]] * PARTITIONS
    topics = [f"{name}-{i}" for i in range(count)]
    for topic in topics:
        new = NewTopic(topic, PARTITIONS, replica_assignment=placed)
        admin.create_topics([new], operation_timeout=LIMIT_S, request_timeout=LIMIT_S)[topic].result(LIMIT_S)
    until("all partitions have that leader and are in sync", lambda: replicas(admin, topics) == [(node.node_id, 3)] * (count * PARTITIONS))
    return topics


def without_leader(cluster, topics, node, act):
    """Stops `node` and measures the time from the first partition with a new leader to the last one. Returns the ms, and those of `act`."""
    admin = AdminClient({"bootstrap.servers": next(n for n in cluster.nodes.values() if n is not node).bootstrap, "log_level": 0})
    took = []

    def end():
        begun = time.monotonic()
        act()
        took.append((time.monotonic() - begun) * 1000)
    thread = threading.Thread(target=end)
    thread.start()
    first = last = None
    limit = time.monotonic() + LIMIT_S
    # One topic at a time: checking 10,000 partitions would use CPU time that the nodes need.
    left = deque(topics)
    while left:
        assert time.monotonic() < limit, "there are partitions without a leader"
        moved = [leader not in (-1, node.node_id) for leader, _ in replicas(admin, [left[0]])]
        last = time.monotonic()
        if any(moved) and first is None:
            first = last
        if all(moved):
            left.popleft()
        left.rotate(-1)
    thread.join()
    return round((last - first) * 1000, 1), round(took[0], 1)


class Steady:
    """Produces to a topic with acks=all until it is stopped, and collects errors."""

    def __init__(self, cluster, topic):
        self.failed, self.acked, self.over = [], 0, threading.Event()
        bootstrap = ",".join(node.bootstrap for node in cluster.nodes.values())
        self.producer = Producer({"bootstrap.servers": bootstrap, "acks": "all", "enable.idempotence": True, "linger.ms": 1, "log_level": 0})
        self.topic = topic
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def told(self, error, _):
        if error:
            self.failed.append(str(error))
        else:
            self.acked += 1

    def run(self):
        while not self.over.wait(0.001):
            self.producer.produce(self.topic, b"x", on_delivery=self.told)
            self.producer.poll(0)

    def stop(self):
        self.over.set()
        self.thread.join()
        self.producer.flush(LIMIT_S)
        return self.failed


def failover(cluster):
    """Kills and restarts a broker, and shuts another one down."""
    # Not the quorum leader: otherwise the election of its successor would be included.
    controller = cluster.leader()[0]
    dies, stops = (node for node in cluster.nodes.values() if node is not controller)
    no_leader_ms, _ = without_leader(cluster, led_by(cluster, "led", LED, dies), dies, dies.kill)
    begun = time.monotonic()
    dies.spawn()
    until("the killed broker serves again", dies.names_a_broker, every_s=0.002)
    again_ms = round((time.monotonic() - begun) * 1000, 1)
    topics = led_by(cluster, "left", LEFT, stops)
    steady = Steady(cluster, topics[0])
    until("records are acknowledged", lambda: steady.acked)
    moved_ms, stop_ms = without_leader(cluster, topics, stops, stops.stop)
    return {"test": "copies_failover", "no_leader_ms": no_leader_ms, "again_ms": again_ms, "moved_ms": moved_ms, "stop_ms": stop_ms, "errors": steady.stop()[:3]}


def measure(kind, base, messages):
    """Returns results in bench.py's format. Stock is omitted, because the marks of a failover are not relative to it."""
    nodes = ("k" if kind == "kraftig" else "s") * 3
    with Cluster(
        base, nodes, broker_session_timeout_ms=SESSION_MS, default_replication_factor=3, min_insync_replicas=2, offsets_topic_replication_factor=3
    ) as cluster:
        results = load(cluster, base / "bench.json", messages)
        return [*results, failover(cluster)] if kind == "kraftig" else results
