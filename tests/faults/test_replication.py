#!/usr/bin/env python3
"""Replication with three replicas: no acknowledged record is lost when brokers are killed.

    replication.py [--quick] [--nodes kkk|kks|...] [--rounds N]

Starts three combined nodes, each ours (k) or stock Kafka's (s), produces with acks=all, and kills the leader, the follower and the coordinator with SIGKILL.
Each new leader must have all acknowledged records exactly once and in order, and restarted brokers must be in sync again. At the end the logs of all three
nodes must be identical, and `kraftig-check replay` must accept the traces of our nodes together, and reject them with a planted change.

Environment: KRAFTIG and KRAFTIG_CHECK as in crash.py.
"""

import json
import re
import socket
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

from tests.harness.cluster import Cluster
from tests.harness.assertions import eq, has, one_line
from tests.harness.node import Checks, arguments
from tests.harness.waiting import LIMIT_S, until

PARTITIONS = 4
HOUR_MS = 3_600_000

a = arguments(
    __doc__,
    quick={"action": "store_true", "help": "the short form: one death of each kind"},
    nodes={"default": "kkk", "help": "what the nodes are (kkk)"},
    rounds={"type": int, "default": 5, "help": "how often the leaders are killed while records come (5)"},
)
check = Checks()


class Copies(Cluster):
    """Nodes 1, 2 and 3, each both broker and controller."""

    def __init__(self, kinds):
        super().__init__(
            a.dir,
            kinds,
            traced=True,
            # A kraftig controller fences a killed broker immediately. With Kafka controllers the session has to expire.
            broker_session_timeout_ms=3000 if "s" in kinds else HOUR_MS,
            broker_heartbeat_interval_ms=300,
            default_replication_factor=3,
            min_insync_replicas=2,
            offsets_topic_replication_factor=3,
            replica_selector_class="org.apache.kafka.common.replica.RackAwareReplicaSelector",
        )
        for i, node in self.nodes.items():
            node.configure(broker_rack=f"rack-{i}")
        self.bootstrap = ",".join(node.bootstrap for node in self.nodes.values())
        self.start()
        self.admin = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})

    def create(self, topic, partitions=PARTITIONS, replicas=3, **config):
        new = NewTopic(topic, partitions, replicas, config={k.replace("_", "."): str(v) for k, v in config.items()})
        self.admin.create_topics([new], operation_timeout=LIMIT_S)[topic].result()
        self.shows([topic])
        self.have(topic, replicas)

    def partitions(self, topic):
        """(leader, sorted ISR) of each partition."""
        def metadata():
            # librdkafka repeats a request to a broker that has died until its timeout ends.
            try:
                return self.admin.list_topics(topic, timeout=5)
            except KafkaException:
                return None
        found = until("a broker responds", metadata).topics[topic].partitions
        return {i: (p.leader, sorted(p.isrs)) for i, p in found.items()}

    def have(self, topic, count):
        """Waits until each partition has a leader and the given number of in-sync replicas."""
        def look():
            found = self.partitions(topic)
            return found and all(leader > 0 and len(isr) == count for leader, isr in found.values())
        until(f"{count} replicas of each partition of {topic} are in sync", look)

    def leads(self, topic, partition=0):
        return self.nodes[until("there is a leader", lambda: max(self.partitions(topic)[partition][0], 0))]

    def revive(self, node):
        self.spawn(node.node_id)
        until(f"{node.node_id} serves again", node.names_a_broker)


class Writer:
    """Produces numbers to a topic until it is stopped, and stores the acknowledged ones in order."""

    def __init__(self, topic, every=0.001):
        self.topic, self.every = topic, every
        self.acknowledged = [[] for _ in range(PARTITIONS)]
        self.failed = []
        self.ends = False
        self.producer = Producer(
            {
                "bootstrap.servers": cluster.bootstrap, "acks": "all", "enable.idempotence": True, "log_level": 0, "linger.ms": 1,
                "message.timeout.ms": LIMIT_S * 1000, "retry.backoff.ms": 50, "reconnect.backoff.max.ms": 200, "topic.metadata.refresh.interval.ms": 1000,
            }
        )
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        number = 0
        while not self.ends:
            self.producer.produce(self.topic, str(number).encode(), partition=number % PARTITIONS, on_delivery=self.told)
            self.producer.poll(self.every)
            number += 1
        self.producer.flush(LIMIT_S)

    def told(self, error, record):
        if error:
            self.failed.append(error)
        else:
            self.acknowledged[record.partition()].append((record.offset(), record.value()))

    def stop(self):
        self.ends = True
        self.thread.join(LIMIT_S)
        assert not self.thread.is_alive(), "not all records are acknowledged"
        eq(self.failed, [], "records that were not taken")
        return self.acknowledged

    def count(self):
        return sum(map(len, self.acknowledged))

    def more(self, count=200):
        """Waits until the given number of further records is acknowledged."""
        wanted = self.count() + count
        until("more records are acknowledged", lambda: self.count() >= wanted)


def read(topic, partition):
    """Returns (offset, value) of all records of a partition."""
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "none", "enable.auto.commit": False, "log_level": 0, "reconnect.backoff.max.ms": 200})
    at = TopicPartition(topic, partition, 0)

    def end():
        try:
            return consumer.get_watermark_offsets(at, timeout=5) or None
        except KafkaException:
            return None
    _, last = until(f"{topic}-{partition} returns its end offset", end)
    consumer.assign([at])
    found, limit = [], time.monotonic() + LIMIT_S
    while len(found) < last and time.monotonic() < limit:
        records = consumer.consume(10_000, 0.5)
        found += [(r.offset(), r.value()) for r in records if not r.error()]
    consumer.close()
    return found


def all_there(topic, acknowledged):
    for partition, wanted in enumerate(acknowledged):
        found = read(topic, partition)
        eq(len(found), len(wanted), f"{topic}-{partition}: number of records")
        # If a record was repeated after its leader had failed, the response of the next leader may only confirm that it exists, without its offset.
        pairs = zip(found, [(i if offset is None else offset, value) for i, (offset, value) in enumerate(wanted)])
        first = next((pair for pair in pairs if pair[0] != pair[1]), None)
        assert not first, f"{topic}-{partition}: {first[0]} is there, and {first[1]} was acknowledged"


def dies_and_returns(node):
    """Kills a node, and restarts it after other nodes have taken over."""
    node.kill()
    cluster.have("leaders", 2)
    cluster.revive(node)


def leaders_die():
    cluster.create("leaders")
    writer = Writer("leaders")
    for _ in range(1 if a.quick else a.rounds):
        writer.more()
        dies_and_returns(cluster.leads("leaders"))
        writer.more()
        cluster.have("leaders", 3)
    all_there("leaders", writer.stop())


def from_the_next_leader():
    """All acknowledged records are available while the previous leader is down."""
    cluster.create("next")
    writer = Writer("next")
    writer.more(1000)
    acknowledged = writer.stop()
    former = cluster.leads("next")
    former.kill()
    cluster.have("next", 2)
    all_there("next", acknowledged)
    cluster.revive(former)
    cluster.have("next", 3)


def restarts_before_it_is_probed():
    """A new process has bound the address of the killed one before the controller probes it. It must not wait for the old session."""
    active, _ = cluster.leader()
    node = next(node for node in cluster.nodes.values() if node is not active)
    host, port = node.bootstrap.split(":")

    def is_bound():
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0
    active.pause()
    try:
        node.kill()
        cluster.spawn(node.node_id)
        until("the new process listens", lambda: is_bound() or "DUPLICATE_BROKER_REGISTRATION" in node.output())
    finally:
        active.resume()
    until(f"{node.node_id} serves again", node.names_a_broker)
    cluster.have("next", 3)


def groups_survive():
    """After its coordinator is killed, a group continues from its committed offsets."""
    writer = Writer("next")
    writer.more()
    writer.stop()

    def member():
        it = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "readers", "auto.offset.reset": "earliest", "enable.auto.commit": False, "log_level": 0})
        it.subscribe(["next"])
        return it
    consumer = member()
    seen = until("records are read", lambda: consumer.consume(500, 1))
    committed = {p.partition: p.offset for p in consumer.commit(asynchronous=False)}
    assert committed and seen
    consumer.close()
    cluster.have("__consumer_offsets", 3)
    groups = cluster.admin.describe_consumer_groups(["readers"])["readers"].result()
    coordinator = cluster.nodes[groups.coordinator.id]
    coordinator.kill()
    consumer = member()
    wanted = [TopicPartition("next", p) for p in committed]

    def look():
        try:
            return {p.partition: p.offset for p in consumer.committed(wanted, timeout=5)}
        except KafkaException:
            return None
    eq(until("the next coordinator answers", look), committed, "committed offsets")
    until("records are read", lambda: consumer.consume(1, 1))
    consumer.close()
    cluster.revive(coordinator)
    cluster.have("__consumer_offsets", 3)


def too_few_in_sync():
    """While its other replica is down, a partition rejects records with acks=all; it accepts them again when the replica is back."""
    cluster.create("two", 1, 2)

    def error(value, limit_s):
        """Returns the error of a record that must be acknowledged within the given time."""
        told = []
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "message.timeout.ms": limit_s * 1000, "log_level": 0})
        producer.produce("two", value, on_delivery=lambda error, _: told.append(error))
        producer.flush(LIMIT_S)
        return told[0]
    leader, isr = cluster.partitions("two")[0]
    other = cluster.nodes[next(i for i in isr if i != leader)]
    other.kill()
    cluster.have("two", 1)
    assert error(b"1", 8), "a record is acknowledged that one replica has"
    cluster.revive(other)
    cluster.have("two", 2)
    eq(error(b"2", LIMIT_S), None, "the error of a record that two replicas have")


def nearest_replica():
    """A consumer reads from the replica in its rack (KIP-392)."""
    cluster.create("near", 1)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "log_level": 0})
    for i in range(100):
        producer.produce("near", str(i).encode())
    eq(producer.flush(LIMIT_S), 0, "records that are not acknowledged")
    leader, isr = cluster.partitions("near")[0]
    follower = next(i for i in isr if i != leader)
    reads_from = set()

    def told(statistics):
        partitions = json.loads(statistics)["topics"].get("near", {}).get("partitions", {})
        reads_from.add(partitions.get("0", {}).get("broker"))
    options = {"bootstrap.servers": cluster.bootstrap, "group.id": "none", "client.rack": f"rack-{follower}", "statistics.interval.ms": 100, "stats_cb": told, "log_level": 0}
    consumer = Consumer(options)
    consumer.assign([TopicPartition("near", 0, 0)])
    found = []
    until("all records are read", lambda: found.extend(consumer.consume(100, 0.2)) or len(found) >= 100)
    until(f"broker {follower} is read from", lambda: consumer.poll(0.1) or follower in reads_from)
    # Records that are committed later also come from that replica.
    producer.produce("near", b"last")
    producer.flush(LIMIT_S)
    last = until("the last record is read", lambda: consumer.poll(1))
    eq((last.value(), last.offset()), (b"last", 100), "last record")
    consumer.close()


def one_goes_on_alone():
    """Records that wait for a failed follower are acknowledged once the follower is fenced, even without further requests."""
    cluster.create("alone", 1, 2, min_insync_replicas=1)
    limits = {"message.timeout.ms": 60_000, "request.timeout.ms": 60_000}
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": "all", "log_level": 0, **limits})
    told = []
    producer.produce("alone", b"1", on_delivery=lambda error, _: told.append(error))
    producer.flush(LIMIT_S)
    leader, isr = cluster.partitions("alone")[0]
    other = cluster.nodes[next(i for i in isr if i != leader)]
    other.kill()
    producer.produce("alone", b"2", on_delivery=lambda error, _: told.append(error))
    producer.flush(LIMIT_S)
    eq(told, [None, None], "errors")
    cluster.revive(other)
    cluster.have("alone", 2)


def throttled():
    """A replica that was offline is copied no faster than the topic's throttle allows (KIP-73)."""
    cluster.create("slow", 1, 2, min_insync_replicas=1, follower_replication_throttled_replicas="*")
    leader, isr = cluster.partitions("slow")[0]
    other = cluster.nodes[next(i for i in isr if i != leader)]
    rate = ConfigEntry("follower.replication.throttled.rate", "1000000", incremental_operation=AlterConfigOpType.SET)
    broker = ConfigResource(ConfigResource.Type.BROKER, str(other.node_id), incremental_configs=[rate])
    cluster.admin.incremental_alter_configs([broker])[broker].result()
    other.kill()
    cluster.have("slow", 1)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "acks": 1, "log_level": 0})
    for _ in range(40):
        producer.produce("slow", b"x" * 100_000)
    eq(producer.flush(LIMIT_S), 0, "records that are not acknowledged")
    begun = time.monotonic()
    cluster.revive(other)
    cluster.have("slow", 2)
    # A fetch returns at most 1 MiB, and the first one is not delayed.
    took = time.monotonic() - begun
    assert took > 2.5, f"4 MB are copied within {took:.1f} s, at 1 MB/s"


def contents(node, topic, partition):
    """Returns the content of a partition's log, regardless of its segments."""
    directory = node.dirs[0] / f"{topic}-{partition}"
    return b"".join(path.read_bytes() for path in sorted(directory.glob("*.log")))


def same_logs():
    for node in cluster.nodes.values():
        # The last node has neither another replica nor a controller to hand over to.
        node.kill()
    first, *others = cluster.nodes.values()
    for topic in ["leaders", "next"]:
        for partition in range(PARTITIONS):
            wanted = contents(first, topic, partition)
            assert wanted, f"{topic}-{partition} is empty"
            for node in others:
                assert contents(node, topic, partition) == wanted, f"{topic}-{partition} differs between nodes 1 and {node.node_id}"


def no_errors():
    for node in cluster.nodes.values():
        if node.kind == "kraftig":
            errors = re.findall(r"^.*(?:ERROR|panicked).*$", node.output(), re.M)
            eq(errors, [], f"errors of node {node.node_id}")


# ---------- the traces
def traces_replay():
    print("    " + one_line(cluster.replay()), flush=True)


def changed(of, kind, change, why):
    """Changes one line of the given kind in the middle of a trace; the replay must fail with the expected message."""
    for file in (file for node in cluster.nodes.values() for file in node.traces(of)):
        text = file.read_text()
        lines = text.splitlines(keepends=True)
        if spots := [i for i, line in enumerate(lines) if kind(json.loads(line))]:
            break
    else:
        raise AssertionError("no such line")
    at = spots[len(spots) // 2]
    row = json.loads(lines[at])
    change(row)
    lines[at] = json.dumps(row) + "\n"
    file.write_text("".join(lines))
    try:
        cluster.replay()
    except AssertionError as error:
        print("    " + one_line(str(error), 250), flush=True)
        has(str(error), why)
    else:
        raise AssertionError("it was not seen")
    finally:
        file.write_text(text)


def commits(row):
    return [effect for effect in row.get("effects", []) if "highWatermark" in effect]


def commits_more(row):
    commits(row)[0]["highWatermark"] += 1


def follows(row):
    """Whether a replica appended records of its leader."""
    return row["record"] == "step" and "append" in row.get("effects", [])


def reports_more(row):
    row["event"]["fetched"]["outcome"]["records"]["end"] += 1_000_000


def alters(row):
    """Whether a controller changed an ISR."""
    taken = row.get("decision", {})
    return bool(taken.get("records")) and "alterPartition" in taken.get("asked", {}).get("request", {})


def alters_less(row):
    row["decision"]["asked"]["request"]["alterPartition"]["topics"][0][1][0]["isr"].pop()


CHANGES = {
    "another effect": ("partitions", commits, commits_more, "the model does"),
}
if "s" not in a.nodes:  # messages of nodes without a trace are accepted
    CHANGES["records that no replica has"] = ("partitions", follows, reports_more, "has never ")
    CHANGES["another ISR"] = ("controller", alters, alters_less, "and not PartitionChange")


cluster = check("three nodes", Copies, a.nodes)
if cluster:
    check("the next leader has everything", from_the_next_leader)
    check("leaders die while records come", leaders_die)
    if "s" not in a.nodes:
        check("a restart before the first probe", restarts_before_it_is_probed)
    check("groups survive their coordinator", groups_survive)
    check("too few in sync", too_few_in_sync)
    check("the nearest replica", nearest_replica)
    check("one continues alone", one_goes_on_alone)
    check("a throttled replica", throttled)
    check("all replicas are the same", same_logs)
    check("no errors are logged", no_errors)
    if check("the traces replay", traces_replay):
        for name, change in CHANGES.items():
            check(f"refused: {name}", changed, *change)
check.finish()
