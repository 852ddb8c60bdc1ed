#!/usr/bin/env python3
"""Metadata snapshots (KIP-630): nodes take, load, download and delete them, and Kafka reads them.

    metadata_snapshots.py [--quorums VOTERS ...]     (default: kkk kks ssk; s is a stock voter, k is ours)

First with a single node: Kafka decodes its snapshots, starts from them and has the same metadata, and then kraftig again. Then with quorums of three static
voters: the last voter is killed while the other two take snapshots and clean their logs, until the records that it lacks are deleted (Kafka checks every
60 s); after its restart it must download a snapshot from the leader. The same applies to an observer that was paused meanwhile, which must then update its
metadata, and to a new one. In the end all logs must be equal at common offsets, and everything acknowledged must exist, also after a kill -9 of all nodes.

If all nodes of a quorum are kraftig, their traces are replayed with the model.

Environment: KRAFTIG_CHECK (default target/release/kraftig-check), and KRAFTIG as in node.py. Needs confluent-kafka, Java and Maven. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""

import json
import re
import threading
import time

from tests.harness.cluster import HARMLESS, KINDS, Cluster, Member
from confluent_kafka import Producer
from confluent_kafka.admin import ConfigResource, NewTopic
from tests.harness.topic_creations import admin, create
from tests.harness.assertions import eq, has
from tests.harness.node import Checks, arguments
from tests.harness.programs import kafka_tool
from tests.harness.waiting import LIMIT_S, until

a = arguments(__doc__, quorums={"nargs": "+", "default": ["kkk", "kks", "ssk"], "metavar": "VOTERS"})
check = Checks()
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


# One node


def cluster(client):
    """Returns the metadata that clients see: partitions, leaders, topic configurations."""
    topics = client.list_topics(timeout=LIMIT_S).topics
    configs = {}
    for t in topics:
        for f in client.describe_configs([ConfigResource(ConfigResource.Type.TOPIC, t)]).values():
            configs[t] = f.result(LIMIT_S)["retention.ms"].value
    return {name: (configs[name], {p.id: (p.leader, p.replicas, p.isrs) for p in t.partitions.values()}) for name, t in topics.items()}


def live(node, write=False, want=None):
    """Starts and stops a node. Returns what clients saw, which in the end must match `want`."""
    node.start()
    client = admin(node)
    if write:
        for i in range(60):
            for f in client.create_topics([NewTopic(f"t{i}", 1 + i % 7, 1, config={"retention.ms": str(1000000 + i)})]).values():
                f.result(LIMIT_S)
        for i in range(0, 60, 3):
            for f in client.delete_topics([f"t{i}"]).values():
                f.result(LIMIT_S)
        p = Producer({"bootstrap.servers": node.bootstrap, "enable.idempotence": True, "log_level": 0})
        p.produce("t1", b"x")
        eq(p.flush(LIMIT_S), 0, "records that are not acknowledged")
    end = time.monotonic() + LIMIT_S
    while (seen := cluster(client)) != want and want and time.monotonic() < end:
        time.sleep(0.1)
    node.stop()
    return seen


def decoded(node):
    """Decodes the latest snapshot with Kafka's tool."""
    *_, (latest, file) = node.snapshots().items()
    eq(oct(file.stat().st_mode)[-3:], "400", "mode")
    said = kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", file).stdout
    assert "isvalid: false" not in said, said[-500:]
    has(said, f"Snapshot end offset: {latest[0]}, epoch: {latest[1]}", "SnapshotHeader", "SnapshotFooter")
    records = [json.loads(r) for r in re.findall(r" payload: (\{.*\})$", said, re.M)]
    eq(records[0]["data"]["name"], "metadata.version", "the first record")
    topics = [r["data"]["name"] for r in records if r["type"] == "TOPIC_RECORD"]
    assert len(topics) > 20, topics


def without_the_log(node, want):
    """Deletes everything except for the latest snapshot, so that a start must load it."""
    *old, (latest, _) = node.snapshots().items()
    directory = node.metadata_log.parent
    for file in [*directory.glob("*.log"), *directory.glob("*.index"), *directory.glob("*.timeindex"), *(file for _, file in old)]:
        file.unlink()
    seen = live(node, want=want)
    eq(min(node.batches()), latest[0], "the first offset of the log")
    return seen


def one_node():
    node = Member(a.server, a.dir / "node", **SMALL)
    node.format()
    seen = check(f"{a.server}: a run with snapshots", live, node, True)
    if not seen:
        return
    check(f"{a.server}: stock decodes the latest snapshot", decoded, node)
    for kind in ("kafka", a.server):
        node.kind = kind
        check(f"{kind} starts on the directory", lambda: eq(live(node, want=seen), seen, "the cluster"))
    lives = [check.seconds.get(f"{kind} starts on the directory") for kind in (a.server, "kafka")]
    if all(lives):
        check.in_time(f"{a.server} starts in time", *lives)
    check(f"{a.server} starts from the snapshot alone", lambda: eq(without_the_log(node, seen), seen, "the cluster"))
    node.kind = "kafka"
    check("stock starts on that directory", lambda: eq(live(node, want=seen), seen, "the cluster"))
    node.kind = a.server
    check(f"{a.server} starts on that directory", lambda: eq(live(node, want=seen), seen, "the cluster"))


# Three voters


class Quorum(Cluster):
    def __init__(self, name):
        super().__init__(a.dir / name, controllers=name, brokers="kkk", traced=True, **SMALL)
        self.name, self.late = name, self[3]
        self.broker, self.fresh, self.paused = self.brokers.values()
        self.created, self.tried = [], 0
        self.seconds = None  # total duration of all steps

    def check(self):
        began = time.monotonic()

        def step(text, function, *args):
            return check(f"{self.name}: {text}", function, *args)

        leader, late = KINDS[self.name[0]], KINDS[self.name[2]]
        if step("start, and load", self.begin) and step(f"a {leader} leader deletes records that a {late} voter lacks", self.clean):
            step(f"the {late} voter fetches a snapshot from the {leader} leader", self.comes_back)
            step("a new observer starts with a snapshot", self.begins)
            step("a paused observer continues with a snapshot", self.goes_on)
            step("the logs and the snapshots are the same", self.same)
            step("everything exists after a kill -9 of all nodes", self.after_kill)
            step("no errors are logged", self.errors)
            self.seconds = time.monotonic() - began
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
        self.shows(self.created, exactly=True)
        self.paused.pause()
        self.end = max(*self.late.batches(), *self.paused.batches())

    def clean(self):
        """Continues until the logs of the other nodes, for any leader, start after the end of the late node's log."""
        begun = time.monotonic()

        def gone(node):
            ends = [end for end, _ in node.snapshots()]
            return ends and ends[0] > self.end + 1 and min(node.batches(), default=0) > self.end + 1

        others = [node for node in self.voters.values() if node is not self.late]
        while not all(map(gone, others)):
            assert time.monotonic() - begun < 2 * LIMIT_S, f"not cleaned: {[([*n.snapshots()], min(n.batches())) for n in others]}"
            self.load(5)
            time.sleep(0.1)
        print(
            f"   after {time.monotonic() - begun:.0f} s and {self.tried} topics; logs begin at {[min(n.batches()) for n in others]}, snapshots {[len(n.snapshots()) for n in others]}",
            flush=True,
        )

    def comes_back(self):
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
        first = self.begins_later(self.late)
        print(f"   {self.late.kind}: its log ended at {self.end} and begins at {first}", flush=True)
        self.load(2)

    def begins_later(self, node):
        """Whether its log starts after the end of the late node's log. Just before that, its files may be in the middle of a replacement."""
        return until(f"a log of node {node.node_id} that begins after {self.end}", lambda: (first := min(node.batches(), default=0)) > self.end + 1 and first)

    def begins(self):
        self.start(5)
        self.shows(self.created, exactly=True)
        self.begins_later(self.fresh)

    def goes_on(self):
        self.paused.resume()
        self.shows(self.created, exactly=True)
        self.begins_later(self.paused)
        self.load(1)
        self.shows(self.created, exactly=True)

    def same(self):
        """All logs have the same content at common offsets. One may have just been recreated, so that there are few common offsets."""
        until("anything in common", self.compared)
        for node in self.voters.values():
            file = self.copied(node)
            has(kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", file).stdout, "SnapshotFooter")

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
        shared = self.same_logs(self.caught_up())
        if len(shared) > 3:
            print(f"   {len(shared)} batches in common, from offset {min(shared)} on", flush=True)
        return len(shared) > 3

    def after_kill(self):
        self.kill()
        self.start()
        self.shows(self.created, exactly=True)
        self.load(2)
        self.caught_up()

    def errors(self):
        eq(self.complaints(f"{HARMLESS}|only supported for testing"), [], "errors")


one_node()
# Run in parallel, as they mostly wait for Kafka's interval of 60 s.
quorums = [Quorum(name) for name in a.quorums]
threads = [threading.Thread(target=quorum.check) for quorum in quorums]
for thread in threads:
    thread.start()
for thread in threads:
    thread.join()
led_by_stock = [quorum.seconds for quorum in quorums if quorum.name[0] == "s" and quorum.seconds]
for quorum in quorums:
    if quorum.name[0] == "k" and quorum.seconds and led_by_stock:
        check.in_time(f"{quorum.name}: in time", quorum.seconds, max(led_by_stock))
check.finish()
