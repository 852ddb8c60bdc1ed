"""Measures replication with three replicas: its cost, the latency of acknowledgements, and the time without a leader after a broker is killed or stopped.

Three combined nodes of one kind on loopback, `min.insync.replicas=2`, `acks=all`. The load driver is the same as for one node. CPU time is the sum of all three.
"""

import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from benches.compare.load import Load
from benches.measuring import LETTERS, Result, seconds_of, start_s
from tests.harness.cluster import Cluster, Member
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until

KILLED_TOPICS, STOPPED_TOPICS = 1, 10  # led by the broker that is killed, and by the one that is stopped
PARTITIONS = 1000  # per topic
PROPERTIES: dict = {"broker_session_timeout_ms": 3000, "default_replication_factor": 3, "min_insync_replicas": 2, "offsets_topic_replication_factor": 3}


def replicas(client: AdminClient, topics: list[str]) -> list[tuple[int, int]]:
    """Returns the leader and the number of in-sync replicas of all partitions. A broker may not have a new topic yet."""
    found = client.list_topics(*topics if len(topics) == 1 else (), timeout=LIMIT_S).topics
    return [(p.leader, len(p.isrs)) for topic in topics if topic in found for p in found[topic].partitions.values()] or [(-1, 0)]


def create_led_by(cluster: Cluster, node: Member, count: int) -> list[str]:
    """Creates topics whose partitions are all led by that node, with two followers."""
    client, topics = admin(cluster[1]), [f"led-by-{node.node_id}-{i}" for i in range(count)]
    assignment = [[node.node_id, *(i for i in cluster.nodes if i != node.node_id)]] * PARTITIONS
    for topic in topics:
        client.create_topics([NewTopic(topic, PARTITIONS, replica_assignment=assignment)], operation_timeout=LIMIT_S, request_timeout=LIMIT_S)[topic].result()
    until("all partitions have that leader and are in sync", lambda: replicas(client, topics) == [(node.node_id, 3)] * (count * PARTITIONS))
    return topics


def move_leaders(cluster: Cluster, topics: list[str], node: Member, end_node: Callable[[], None]) -> tuple[float, float]:
    """Ends a node. Returns the milliseconds from the first partition with a new leader to the last one, and those of `end_node`."""
    client = admin(next(other for other in cluster.nodes.values() if other is not node))
    times, limit = [], time.monotonic() + LIMIT_S
    with ThreadPoolExecutor() as threads:
        ending = threads.submit(seconds_of, end_node)
        # One topic at a time: checking 10,000 partitions would use CPU time that the nodes need.
        left = deque(topics)
        while left:
            assert time.monotonic() < limit, "there are partitions without a leader"
            moved = [leader not in (-1, node.node_id) for leader, _ in replicas(client, [left[0]])]
            if any(moved):
                times.append(time.monotonic())
            if all(moved):
                left.popleft()
            left.rotate(-1)
    return (times[-1] - times[0]) * 1000, ending.result() * 1000


def produce_until(stopping: threading.Event, cluster: Cluster, topic: str, errors: list) -> None:
    """Produces a record every millisecond, and collects the error of each, or None."""
    servers = ",".join(node.bootstrap for node in cluster.nodes.values())
    producer = Producer({"bootstrap.servers": servers, "acks": "all", "enable.idempotence": True, "linger.ms": 1, "log_level": 0})
    while not stopping.wait(0.001):
        producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error))
        producer.poll(0)
    producer.flush(LIMIT_S)


def failovers(cluster: Cluster) -> Iterator[Result]:
    """Kills and restarts a broker, and shuts another one down."""
    # Not the quorum leader: otherwise the election of its successor would be included.
    controller, _ = cluster.leader()
    killed, stopped = (node for node in cluster.nodes.values() if node is not controller)
    no_leader_ms, _ = move_leaders(cluster, create_led_by(cluster, killed, KILLED_TOPICS), killed, killed.kill)
    yield {"test": "copies_failover", "no_leader_ms": no_leader_ms, "again_ms": start_s(killed) * 1000}
    topics, stopping, errors = create_led_by(cluster, stopped, STOPPED_TOPICS), threading.Event(), []
    with ThreadPoolExecutor() as threads:
        threads.submit(produce_until, stopping, cluster, topics[0], errors)
        try:
            until("records are acknowledged", lambda: None in errors)
            moved_ms, stop_ms = move_leaders(cluster, topics, stopped, stopped.stop)
        finally:
            stopping.set()
    yield {"test": "copies_failover", "moved_ms": moved_ms, "stop_ms": stop_ms, "errors": [str(error) for error in errors if error][:3]}


def measure(kind: str, base: Path, messages: int) -> Iterator[Result]:
    with Cluster(base, LETTERS[kind] * 3, **PROPERTIES) as cluster:
        load = Load(cluster[1].bootstrap, [node.process.pid for node in cluster.nodes.values()], messages, replicas=3)
        yield from load.run(["warmup", "produce", "produce:1024", "acklat"], prefix="copies_")
        if kind == "kraftig":  # these marks are not relative to Kafka
            yield from failovers(cluster)
