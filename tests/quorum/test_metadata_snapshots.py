"""Metadata snapshots (KIP-630): nodes take, load, download and delete them, and Kafka reads them.

First with a single node: Kafka decodes its snapshots, starts from them and has the same metadata, and then kraftig again. Then with quorums of three static
voters: the last voter is killed while the other two take snapshots and clean their logs, until the records that it lacks are deleted (Kafka checks every
60 s); after its restart it must download a snapshot from the leader. The same applies to an observer that was paused meanwhile, which must then update its
metadata, and to a new one. In the end all logs must be equal at common offsets, and everything acknowledged must exist, also after a kill -9 of all nodes.

If all nodes of a quorum are kraftig, their traces are replayed with the model.
"""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import ConfigResource, NewTopic

from tests.harness.assertions import eq, has, in_time
from tests.harness.cluster import HARMLESS, KINDS, Cluster, Member
from tests.harness.programs import KRAFTIG, run
from tests.harness.topic_creations import admin, create
from tests.harness.waiting import LIMIT_S, until
from tests.quorum.tools import dump

SMALL: dict = {
    "metadata_log_max_record_bytes_between_snapshots": 5000,
    "metadata_max_retention_bytes": 20000,
    # Kafka has this key for tests. When a broker is fenced, Kafka changes all its partitions in one batch, and a batch cannot be split between
    # segments.
    "internal_metadata_log_segment_bytes": 32768,
}


def content(file):
    """Returns the content of a snapshot, or nothing if it was deleted: old snapshots may be deleted at any time."""
    try:
        return file.read_bytes()
    except FileNotFoundError:
        return None


# ---------- one node
def metadata(client):
    """Returns the metadata that clients see: partitions, leaders, topic configurations."""
    def retention(name):
        (future,) = client.describe_configs([ConfigResource(ConfigResource.Type.TOPIC, name)]).values()
        return future.result(LIMIT_S)["retention.ms"].value
    topics = client.list_topics(timeout=LIMIT_S).topics
    return {name: (retention(name), {p.id: (p.leader, p.replicas, p.isrs) for p in topic.partitions.values()}) for name, topic in topics.items()}


def fill(node):
    """Starts a node, changes its metadata, and stops it. Returns the metadata."""
    client = admin(node.start())
    for i in range(60):
        client.create_topics([NewTopic(f"t{i}", 1 + i % 7, 1, config={"retention.ms": str(1000000 + i)})])[f"t{i}"].result(LIMIT_S)
    for i in range(0, 60, 3):
        client.delete_topics([f"t{i}"])[f"t{i}"].result(LIMIT_S)
    producer = Producer({"bootstrap.servers": node.bootstrap, "enable.idempotence": True, "log_level": 0})
    producer.produce("t1", b"x")
    assert producer.flush(LIMIT_S) == 0
    found = metadata(client)
    node.stop()
    return found


def starts_with(node, kind, expected):
    """Runs a node of this kind on the directory until it has the expected metadata. Returns the seconds from start to stop."""
    node.kind, started = kind, time.monotonic()
    client = admin(node.start())
    while (found := metadata(client)) != expected and time.monotonic() - started < LIMIT_S:
        time.sleep(0.1)
    node.stop()
    assert found == expected
    return time.monotonic() - started


def decoded(node):
    """Decodes the latest snapshot with Kafka's tool."""
    *_, (latest, file) = node.snapshots().items()
    eq(oct(file.stat().st_mode)[-3:], "400", "mode")
    output = dump(file)
    assert "isvalid: false" not in output, output[-500:]
    has(output, f"Snapshot end offset: {latest[0]}, epoch: {latest[1]}", "SnapshotHeader", "SnapshotFooter")
    records = [json.loads(r) for r in re.findall(r" payload: (\{.*\})$", output, re.M)]
    eq(records[0]["data"]["name"], "metadata.version", "the first record")
    topics = [r["data"]["name"] for r in records if r["type"] == "TOPIC_RECORD"]
    assert len(topics) > 20, topics


def delete_the_log(node):
    """Deletes everything except for the latest snapshot, so that a start must load it. Returns the snapshot's end offset. If that loses flushed records,
    kraftig must not start before the loss is accepted."""
    *old, (latest, _) = node.snapshots().items()
    loses_records = any(offset >= latest[0] for offset in node.batches())
    directory = node.metadata_log.parent
    for file in [*directory.glob("*.log"), *directory.glob("*.index"), *directory.glob("*.timeindex"), *(file for _, file in old)]:
        file.unlink()
    if node.kind == "kraftig" and loses_records:
        status, output = node.refused()
        eq(status, 1, "status")
        has(output, f"ends at offset {latest[0]}, but it was flushed up to offset ", "--accept-loss")
        run(KRAFTIG, "quorum", "reset", "--config", node.file, "--accept-loss")
    return latest[0]


def without_the_log(node, kind, expected):
    end = delete_the_log(node)
    starts_with(node, kind, expected)
    eq(min(node.batches()), end, "the first offset of the log")


def test_a_single_voter_starts_from_its_snapshot_alone(tmp_path):
    node = Member("kraftig", tmp_path, **SMALL)
    node.format()
    client = admin(node.start())
    # The records of this topic exceed the limit between snapshots, and are one batch.
    client.create_topics([NewTopic("large", 200, 1)])["large"].result(LIMIT_S)
    until("a snapshot is taken", node.snapshots)
    node.stop()
    end = delete_the_log(node)
    eq(len(admin(node.start()).list_topics(timeout=LIMIT_S).topics["large"].partitions), 200, "partitions")
    node.stop()
    eq(min(node.batches()), end, "the first offset of the log")


@pytest.mark.slow
@pytest.mark.kafka
def test_one_node(server, tmp_path, step):
    node = Member(server, tmp_path, **SMALL)
    node.format()
    expected = step(f"{server}: a run with snapshots", fill, node)
    assert expected
    step("Kafka decodes the latest snapshot", decoded, node)
    kafka_s, ours_s = (step(f"{kind} starts on the directory", starts_with, node, kind, expected) for kind in ("kafka", server))
    if kafka_s and ours_s:
        step(f"{server} starts in time", in_time, ours_s, kafka_s)
    step(f"{server} starts from the snapshot alone", without_the_log, node, server, expected)
    for kind in ("kafka", server):
        step(f"{kind} starts on that directory", starts_with, node, kind, expected)


# ---------- three voters
class Quorum(Cluster):
    def __init__(self, base, name):
        super().__init__(base / name, controllers=name, brokers="kkk", traced=True, **SMALL)
        self.name, self.late = name, self[3]
        self.broker, self.fresh, self.paused = self.brokers.values()
        self.created, self.tried = [], 0
        self.seconds = None  # total duration of all steps

    def scenario(self, step):
        started = time.monotonic()
        leader, late = KINDS[self.name[0]], KINDS[self.name[2]]
        if step("start, and load", self.begin) and step(f"a {leader} leader deletes records that a {late} voter lacks", self.clean):
            step(f"the {late} voter fetches a snapshot from the {leader} leader", self.late_voter_returns)
            step("a new observer starts with a snapshot", self.new_observer_starts)
            step("a paused observer continues with a snapshot", self.paused_observer_continues)
            step("the logs and the snapshots are the same", self.same)
            step("everything exists after a kill -9 of all nodes", self.after_kill)
            step("no errors are logged", self.errors)
            self.seconds = time.monotonic() - started
        self.kill()
        if set(self.name) == {"k"}:
            step("the traces replay", self.replay)

    def load(self, n):
        client = admin(self.broker)
        for _ in range(n):
            self.tried += 1
            name = f"t-{self.tried}"
            create(client, name, config={"retention.ms": str(1000000 + self.tried)})
            self.created.append(name)
            if len(self.created) > 40:
                client.delete_topics([gone := self.created.pop(10)], operation_timeout=LIMIT_S, request_timeout=LIMIT_S)[gone].result()

    def begin(self):
        self.start(1, 2, 3, 4, 6)
        self.load(5)
        self.caught_up()
        self.late.kill()
        self.await_topics(self.created, exactly=True)
        self.paused.pause()
        self.end = max(*self.late.batches(), *self.paused.batches())

    def clean(self):
        """Continues until the logs of the other nodes, for any leader, start after the end of the late node's log."""
        started = time.monotonic()

        def gone(node):
            ends = [end for end, _ in node.snapshots()]
            return ends and ends[0] > self.end + 1 and min(node.batches(), default=0) > self.end + 1

        others = [node for node in self.voters.values() if node is not self.late]
        while not all(map(gone, others)):
            assert time.monotonic() - started < 2 * LIMIT_S, f"not cleaned: {[([*n.snapshots()], min(n.batches())) for n in others]}"
            self.load(5)
            time.sleep(0.1)

    def late_voter_returns(self):
        leader, _ = self.leader()
        assert leader is not self.late
        self.spawn(3)
        # Checked immediately, before it takes its own snapshot or deletes the loaded one.
        name, own = until(
            "a snapshot there",
            lambda: next(((name, own) for name, file in self.late.snapshots().items() if name[0] > self.end and (own := content(file))), None),
        )
        # If the leader still has this snapshot, both files must be identical.
        files = [node.snapshots().get(name) for node in self.voters.values() if node is not self.late]
        theirs = [found for file in files if file and (found := content(file))]
        if theirs:
            assert own in theirs, f"the snapshot {name} is not the one of node {leader.node_id}, nor of another"
        self.caught_up()
        self.begins_later(self.late)
        self.load(2)

    def begins_later(self, node):
        """Waits until its log starts after the end of the late node's log. Just before that, its files may be in the middle of a replacement."""
        until(f"a log of node {node.node_id} that begins after {self.end}", lambda: min(node.batches(), default=0) > self.end + 1)

    def new_observer_starts(self):
        self.start(5)
        self.await_topics(self.created, exactly=True)
        self.begins_later(self.fresh)

    def paused_observer_continues(self):
        self.paused.resume()
        self.await_topics(self.created, exactly=True)
        self.begins_later(self.paused)
        self.load(1)
        self.await_topics(self.created, exactly=True)

    def same(self):
        """All logs have the same content at common offsets. One may have just been recreated, so that there are few common offsets."""
        until("anything in common", self.compared)
        for node in self.voters.values():
            has(dump(self.copied(node)), "SnapshotFooter")

    def copied(self, node):
        """Copies the latest snapshot, as it may be deleted when there are newer ones."""

        def copy():
            *_, file = node.snapshots().values()
            return (found := content(file)) and (node.base / file.name, found)

        file, found = until("a snapshot", copy)
        file.write_bytes(found)
        return file

    def compared(self):
        self.load(3)
        return len(self.same_logs(self.caught_up())) > 3

    def after_kill(self):
        self.kill()
        self.start()
        self.await_topics(self.created, exactly=True)
        self.load(2)
        self.caught_up()

    def errors(self):
        eq(self.logged_errors(f"{HARMLESS}|only supported for testing"), [], "errors")


@pytest.mark.slow
@pytest.mark.kafka
def test_three_voters(tmp_path, step):
    """The quorums run in parallel, as they mostly wait for Kafka's interval of 60 s. Only the main thread can report steps, so it does that afterwards."""
    quorums, outcomes = [Quorum(tmp_path, name) for name in ("kkk", "kka", "aak")], []

    def run_scenario(quorum):
        def record(name, function):
            outcomes.append((f"{quorum.name}: {name}", future := pool.submit(function)))
            return not future.exception()
        quorum.scenario(record)

    with ThreadPoolExecutor(2 * len(quorums)) as pool:
        list(pool.map(run_scenario, quorums))
    for name, future in outcomes:
        step(name, future.result)
    *led_by_kraftig, led_by_kafka = quorums
    for quorum in led_by_kraftig:
        if quorum.seconds and led_by_kafka.seconds:
            step(f"{quorum.name}: in time", in_time, quorum.seconds, led_by_kafka.seconds)
