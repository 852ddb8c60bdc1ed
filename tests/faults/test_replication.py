"""Replication with three replicas: no acknowledged record is lost when brokers are killed, and the nodes refine the model.

Starts three combined nodes, each kraftig (k) or Apache Kafka (a), produces with acks=all, and kills the leader, the follower and the coordinator with SIGKILL.
Each new leader must have all acknowledged records exactly once and in order, and restarted brokers must be in sync again. At the end the logs of all three
nodes must be identical, and `kraftig-check replay` must accept the traces of the kraftig nodes together, and reject them with a planted change.
"""

import itertools
import json
import re
import socket
import threading
import time
from contextlib import suppress

import pytest
from confluent_kafka import KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from tests.faults.consumers import committed_offsets, consumer, read_partition
from tests.harness.assertions import eq
from tests.harness.cleanup import defer
from tests.harness.cluster import Cluster
from tests.harness.waiting import LIMIT_S, until

PARTITIONS = 4
HOUR_MS = 3_600_000


class ThreeBrokers(Cluster):
    """Nodes 1, 2 and 3, each both broker and controller."""

    def __init__(self, base, kinds):
        super().__init__(
            base,
            kinds,
            traced=True,
            # A kraftig controller fences a killed broker immediately. With Kafka controllers the session has to expire.
            broker_session_timeout_ms=3000 if "a" in kinds else HOUR_MS,
            broker_heartbeat_interval_ms=300,
            default_replication_factor=3,
            min_insync_replicas=2,
            offsets_topic_replication_factor=3,
            replica_selector_class="org.apache.kafka.common.replica.RackAwareReplicaSelector",
        )
        for i, node in self.nodes.items():
            node.configure(broker_rack=f"rack-{i}")
        self.servers = ",".join(node.bootstrap for node in self.nodes.values())
        self.client = AdminClient({"bootstrap.servers": self.servers, "log_level": 0})

    def create(self, topic, partitions=PARTITIONS, replicas=3, **config):
        new = NewTopic(topic, partitions, replicas, config={k.replace("_", "."): str(v) for k, v in config.items()})
        self.client.create_topics([new], operation_timeout=LIMIT_S)[topic].result()
        self.await_topics([topic])
        self.await_isr(topic, replicas)

    def producer(self, **config):
        return Producer({"bootstrap.servers": self.servers, "acks": "all", "log_level": 0, **config})

    def partitions(self, topic):
        def metadata():
            with suppress(KafkaException):  # librdkafka repeats a request to a killed broker until its timeout ends
                return self.client.list_topics(topic, timeout=5)
        return until("a broker responds", metadata).topics[topic].partitions

    def await_isr(self, topic, size):
        """Waits until each partition has a leader and the given number of in-sync replicas."""
        def is_reached():
            partitions = self.partitions(topic).values()
            return partitions and all(p.leader > 0 and len(p.isrs) == size for p in partitions)
        until(f"{size} replicas of each partition of {topic} are in sync", is_reached)

    def leader_of(self, topic):
        return self[until("there is a leader", lambda: max(self.partitions(topic)[0].leader, 0))]

    def follower_of(self, topic):
        partition = self.partitions(topic)[0]
        return self[min(set(partition.isrs) - {partition.leader})]

    def restart(self, node):
        self.spawn(node.node_id)
        until(f"{node.node_id} serves again", node.names_a_broker)


class Writer:
    """Produces numbers to a topic until it is stopped, and stores the acknowledged ones in order."""

    def __init__(self, cluster, topic):
        self.cluster, self.topic = cluster, topic
        self.acknowledged, self.failed, self.stopping = [], [], threading.Event()
        self.producer = cluster.producer(**{
            "enable.idempotence": True, "linger.ms": 1, "message.timeout.ms": LIMIT_S * 1000, "retry.backoff.ms": 50, "reconnect.backoff.max.ms": 200,
            "topic.metadata.refresh.interval.ms": 1000,
        })
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        defer(self.stopping.set)

    def run(self):
        numbers = itertools.count()
        while not self.stopping.is_set():
            number = next(numbers)
            self.producer.produce(self.topic, str(number), partition=number % PARTITIONS, on_delivery=self.on_delivery)
            self.producer.poll(0.001)
        self.producer.flush(LIMIT_S)

    def on_delivery(self, error, record):
        if error:
            self.failed.append(error)
        else:
            self.acknowledged.append((record.partition(), record.offset(), record.value()))

    def await_more(self, count=200):
        wanted = len(self.acknowledged) + count
        until("more records are acknowledged", lambda: len(self.acknowledged) >= wanted)

    def stop(self):
        self.stopping.set()
        self.thread.join(LIMIT_S)
        assert not self.thread.is_alive(), "not all records are acknowledged"
        eq(self.failed, [], "rejected records")

    def check_topic(self):
        """The topic contains exactly the acknowledged records, at their offsets."""
        for partition in range(PARTITIONS):
            found = read_partition(self.cluster.servers, self.topic, partition, allow_errors=True)
            acknowledged = [(offset, value) for p, offset, value in self.acknowledged if p == partition]
            eq(len(found), len(acknowledged), f"{self.topic}-{partition}: number of records")
            for at, (offset, value) in enumerate(acknowledged):
                # If a record was repeated after its leader had failed, the response of the next leader may only confirm that it exists, without its offset.
                assert offset in (at, None) and found[at] == value, f"{self.topic}-{partition}: {found[at]!r} is at {at}, and {value} was acknowledged at {offset}"


def delivery_error(producer, topic):
    """Produces one record and waits for the result."""
    errors = []
    producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error))
    producer.flush(LIMIT_S)
    return errors[0]


def next_leader_has_everything(cluster):
    """All acknowledged records are available while the previous leader is down."""
    cluster.create("next")
    writer = Writer(cluster, "next")
    writer.await_more(1000)
    writer.stop()
    leader = cluster.leader_of("next")
    leader.kill()
    cluster.await_isr("next", 2)
    writer.check_topic()
    cluster.restart(leader)
    cluster.await_isr("next", 3)


def leaders_are_killed(cluster, kills):
    cluster.create("leaders")
    writer = Writer(cluster, "leaders")
    for _ in range(kills):
        writer.await_more()
        leader = cluster.leader_of("leaders")
        leader.kill()
        cluster.await_isr("leaders", 2)
        cluster.restart(leader)
        writer.await_more()
        cluster.await_isr("leaders", 3)
    writer.stop()
    writer.check_topic()


def restart_before_the_probe(cluster):
    """A new process has bound the address of the killed one before the controller probes it. It must not wait for the old session."""
    active, _ = cluster.leader()
    node = next(node for node in cluster.nodes.values() if node is not active)

    def is_bound():
        with socket.socket() as probe:
            return probe.connect_ex((node.host, node.port)) == 0
    active.pause()
    try:
        node.kill()
        cluster.spawn(node.node_id)
        until("the new process listens", lambda: is_bound() or "DUPLICATE_BROKER_REGISTRATION" in node.output())
    finally:
        active.resume()
    until(f"{node.node_id} serves again", node.names_a_broker)
    cluster.await_isr("next", 3)


def groups_survive(cluster):
    """After its coordinator is killed, a group continues from its committed offsets."""
    writer = Writer(cluster, "next")
    writer.await_more()
    writer.stop()
    with consumer(cluster.servers, "readers", **{"auto.offset.reset": "earliest"}) as member:
        member.subscribe(["next"])
        until("records are read", lambda: member.consume(500, 1))
        committed = {p.partition: max(p.offset, 0) for p in member.commit(asynchronous=False)}
    assert committed
    cluster.await_isr("__consumer_offsets", 3)
    coordinator = cluster[cluster.client.describe_consumer_groups(["readers"])["readers"].result().coordinator.id]
    coordinator.kill()
    with consumer(cluster.servers, "readers", **{"auto.offset.reset": "earliest"}) as member:
        member.subscribe(["next"])
        eq(committed_offsets(cluster.servers, "readers", "next", committed), committed, "committed offsets")
        until("records are read", lambda: member.consume(1, 1))
    cluster.restart(coordinator)
    cluster.await_isr("__consumer_offsets", 3)


def too_few_in_sync(cluster):
    """While its other replica is down, a partition rejects records with acks=all; it accepts them again when the replica is back."""
    cluster.create("two", 1, 2)
    follower = cluster.follower_of("two")
    follower.kill()
    cluster.await_isr("two", 1)
    assert delivery_error(cluster.producer(**{"message.timeout.ms": 8000}), "two"), "a record is acknowledged that one replica has"
    cluster.restart(follower)
    cluster.await_isr("two", 2)
    eq(delivery_error(cluster.producer(**{"message.timeout.ms": LIMIT_S * 1000}), "two"), None, "the error of a record that two replicas have")


def nearest_replica(cluster):
    """A consumer reads from the replica in its rack (KIP-392)."""
    cluster.create("near", 1)
    producer = cluster.producer()
    for i in range(100):
        producer.produce("near", str(i))
    eq(producer.flush(LIMIT_S), 0, "records that are not acknowledged")
    follower = cluster.follower_of("near").node_id
    sources, records = set(), []

    def on_statistics(statistics):
        partitions = json.loads(statistics)["topics"].get("near", {}).get("partitions", {})
        sources.add(partitions.get("0", {}).get("broker"))
    with consumer(cluster.servers, "none", **{"client.rack": f"rack-{follower}", "statistics.interval.ms": 100, "stats_cb": on_statistics}) as reader:
        reader.assign([TopicPartition("near", 0, 0)])
        until("all records are read", lambda: records.extend(reader.consume(100, 0.2)) or len(records) >= 100)
        until(f"broker {follower} is read from", lambda: reader.poll(0.1) or follower in sources)
        # Records that are committed later also come from that replica.
        producer.produce("near", b"last")
        producer.flush(LIMIT_S)
        last = until("the last record is read", lambda: reader.poll(1))
        eq((last.value(), last.offset()), (b"last", 100), "last record")


def leader_continues_alone(cluster):
    """Records that wait for a failed follower are acknowledged once the follower is fenced, even without further requests."""
    cluster.create("alone", 1, 2, min_insync_replicas=1)
    producer = cluster.producer(**{"message.timeout.ms": 60_000, "request.timeout.ms": 60_000})
    eq(delivery_error(producer, "alone"), None, "the error of the first record")
    follower = cluster.follower_of("alone")
    follower.kill()
    eq(delivery_error(producer, "alone"), None, "the error of the record after the kill")
    cluster.restart(follower)
    cluster.await_isr("alone", 2)


def throttled_replica(cluster):
    """A replica that was offline is copied no faster than the topic's throttle allows (KIP-73)."""
    cluster.create("slow", 1, 2, min_insync_replicas=1, follower_replication_throttled_replicas="*")
    follower = cluster.follower_of("slow")
    rate = ConfigEntry("follower.replication.throttled.rate", "1000000", incremental_operation=AlterConfigOpType.SET)
    broker = ConfigResource(ConfigResource.Type.BROKER, str(follower.node_id), incremental_configs=[rate])
    cluster.client.incremental_alter_configs([broker])[broker].result()
    follower.kill()
    cluster.await_isr("slow", 1)
    producer = cluster.producer(acks=1)
    for _ in range(40):
        producer.produce("slow", b"x" * 100_000)
    eq(producer.flush(LIMIT_S), 0, "records that are not acknowledged")
    begun = time.monotonic()
    cluster.restart(follower)
    cluster.await_isr("slow", 2)
    # A fetch returns at most 1 MiB, and the first one is not delayed.
    took = time.monotonic() - begun
    assert took > 2.5, f"4 MB are copied within {took:.1f} s, at 1 MB/s"


def replicas_are_identical(cluster):
    cluster.kill()  # the last node to stop has neither another replica nor a controller to hand over to
    for topic, partition in itertools.product(["leaders", "next"], range(PARTITIONS)):
        directories = [node.dirs[0] / f"{topic}-{partition}" for node in cluster.nodes.values()]
        logs = {b"".join(file.read_bytes() for file in sorted(directory.glob("*.log"))) for directory in directories}
        assert all(logs), f"a replica of {topic}-{partition} is empty"
        eq(len(logs), 1, f"different logs of {topic}-{partition}")


def no_errors(cluster):
    for node in cluster.nodes.values():
        if node.kind == "kraftig":
            eq(re.findall(r"^.*(?:ERROR|panicked).*$", node.output(), re.M), [], f"errors of node {node.node_id}")


def changed_trace_is_refused(cluster, of, selects, change, message):
    """Changes one of the selected lines, in the middle of a trace."""
    for file in (file for node in cluster.nodes.values() for file in node.traces(of)):
        original = file.read_text()
        rows = [json.loads(line) for line in original.splitlines()]
        if candidates := list(filter(selects, rows)):
            break
    assert candidates, "no such line"
    change(candidates[len(candidates) // 2])
    file.write_text("".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows))
    try:
        with pytest.raises(AssertionError, match=message):
            cluster.replay()
    finally:
        file.write_text(original)


def commits(row):
    return [effect for effect in row.get("effects", []) if "highWatermark" in effect]


def commit_more(row):
    commits(row)[0]["highWatermark"] += 1


def appends_fetched_records(row):
    return row.get("record") == "step" and "append" in row.get("effects", [])


def fetch_more(row):
    row["event"]["fetched"]["outcome"]["records"]["end"] += 1_000_000


def changes_an_isr(row):
    decision = row.get("decision", {})
    return decision.get("records") and "alterPartition" in decision.get("asked", {}).get("request", {})


def shrink_the_isr(row):
    row["decision"]["asked"]["request"]["alterPartition"]["topics"][0][1][0]["isr"].pop()


@pytest.mark.parametrize(("kinds", "kills"), [
    ("kkk", 1),
    pytest.param("kkk", 5, marks=pytest.mark.slow),
    pytest.param("kka", 1, marks=[pytest.mark.slow, pytest.mark.kafka]),
    pytest.param("aak", 1, marks=[pytest.mark.slow, pytest.mark.kafka]),
])
def test_replication_loses_no_record_and_refines_the_model(tmp_path, step, kinds, kills):
    cluster = ThreeBrokers(tmp_path, kinds)
    assert step("three nodes", cluster.start)
    step("the next leader has everything", next_leader_has_everything, cluster)
    step("leaders die while records come", leaders_are_killed, cluster, kills)
    if "a" not in kinds:
        step("a restart before the first probe", restart_before_the_probe, cluster)
    step("groups survive their coordinator", groups_survive, cluster)
    step("too few in sync", too_few_in_sync, cluster)
    step("the nearest replica", nearest_replica, cluster)
    step("one continues alone", leader_continues_alone, cluster)
    step("a throttled replica", throttled_replica, cluster)
    step("all replicas are the same", replicas_are_identical, cluster)
    step("no errors are logged", no_errors, cluster)
    assert step("the traces refine the model", cluster.replay)
    step("refused: another effect", changed_trace_is_refused, cluster, "partitions", commits, commit_more, "the model does")
    if "a" not in kinds:  # the replay accepts any message from a node without a trace
        step("refused: records that no replica has", changed_trace_is_refused, cluster, "partitions", appends_fetched_records, fetch_more, "has never ")
        step("refused: another ISR", changed_trace_is_refused, cluster, "controller", changes_an_isr, shrink_the_isr, "and not PartitionChange")
