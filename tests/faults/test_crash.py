"""kill -9 at random times under load: no acknowledged data is lost, and the node refines the model.

Clients write records (acks=all) and create topics on a node with log.flush.interval.messages=1. The node is killed under load or during its start, and
restarted; each time every acknowledged topic and record must exist exactly once, at its offset. At the end the node is stopped cleanly. Then
`kraftig-check replay` must accept the trace of all runs together with the final directory, and reject either of them with a planted change. Kafka writes no
trace, so only the first half applies to it.
"""

import itertools
import json
import random
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from tests.faults.consumers import read_partition
from tests.harness.assertions import eq, one_line
from tests.harness.cleanup import temp_dir
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG_CHECK, run
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until

TOPIC, PARTITIONS = "load", 3
MAX_PENDING = 50
SEGMENT = "00000000000000000000.log"


class CrashingNode:
    """A node, and the data that it has acknowledged."""

    def __init__(self, kind, base):
        self.node = Node(kind, base / "node", log_flush_interval_messages=1, broker_heartbeat_interval_ms=500, broker_session_timeout_ms=3000)
        self.node.traced = True
        self.sent, self.topics = set(), set()
        self.acknowledged = {}  # (partition, offset) -> value
        self.numbers = itertools.count()

    def first_start(self):
        self.node.format()
        client = admin(self.node.start())
        client.create_topics([NewTopic(TOPIC, PARTITIONS, 1)])[TOPIC].result(LIMIT_S)
        partitions = lambda: client.list_topics(TOPIC, timeout=LIMIT_S).topics[TOPIC].partitions.values()
        until("all partitions have a leader", lambda: [p.leader for p in partitions()] == [1] * PARTITIONS)

    def produce(self, killed):
        def on_delivery(error, record):
            if error is None:
                self.acknowledged[record.partition(), record.offset()] = record.value()
        config = {"acks": "all", "enable.idempotence": True, "linger.ms": 1, "batch.num.messages": 10, "log_level": 0}
        producer = Producer({"bootstrap.servers": self.node.bootstrap, **config})
        while not killed.is_set():
            if len(producer) < MAX_PENDING:
                value = b"%d" % len(self.sent)
                self.sent.add(value)
                producer.produce(TOPIC, value, partition=len(self.sent) % PARTITIONS, on_delivery=on_delivery)
            producer.poll(0 if len(producer) < MAX_PENDING else 0.01)
        producer.purge()
        producer.flush(10)

    def create_topics(self, killed):
        client = admin(self.node)
        while not killed.is_set():
            name = f"created-{next(self.numbers)}"
            future = client.create_topics([NewTopic(name, 1, 1)], request_timeout=3)[name]
            while not future.done() and not killed.wait(0.005):
                pass
            if future.done() and not future.exception():
                self.topics.add(name)
            else:
                killed.wait(0.05)  # the node is fenced, starting or down

    def crash_and_restart(self):
        """Kills the node at a random time under load, and possibly during its next starts."""
        before, killed = len(self.acknowledged), threading.Event()
        with ThreadPoolExecutor() as threads:
            clients = [threads.submit(client, killed) for client in (self.produce, self.create_topics)]
            try:
                until("records are acknowledged", lambda: len(self.acknowledged) >= before + 10)
                time.sleep(random.uniform(0, 1))
                assert self.node.alive(), f"the node stopped unexpectedly: {one_line(self.node.output())}"
                self.node.kill()
            finally:
                killed.set()
        for client in clients:
            client.result()
        for _ in range(random.choice((0, 0, 1, 2))):
            self.node.spawn()
            time.sleep(random.uniform(0, 3 if self.node.kind == "kafka" else 0.2))
            self.node.kill()
        self.node.start()
        self.has_acknowledged_data()

    def has_acknowledged_data(self):
        topics = set(admin(self.node).list_topics(timeout=LIMIT_S).topics)
        eq(sorted(self.topics - topics)[:5], [], "acknowledged topics that are missing")
        found = {(p, offset): value for p in range(PARTITIONS) for offset, value in enumerate(read_partition(self.node.bootstrap, TOPIC, p))}
        wrong = [(at, value, found.get(at)) for at, value in self.acknowledged.items() if found.get(at) != value]
        eq(wrong[:3], [], f"{len(wrong)} of {len(self.acknowledged)} acknowledged records that are missing or changed (where, what, found)")
        eq(len(set(found.values())), len(found), "distinct records")
        assert set(found.values()) <= self.sent, "records that were never sent"


def replay(*args, status=0):
    """Replays a trace with the model. The status is 1 for a violation."""
    result = run(KRAFTIG_CHECK, "replay", *args, ok=False, limit=300)
    eq(result.returncode, status, f"status of kraftig-check replay ({one_line(result.stdout + result.stderr)})")


def replay_text(text, status=0):
    file = temp_dir() / "trace.jsonl"
    file.write_text(text)
    replay(file, status=status)


def changed_trace_is_refused(trace, kind, change):
    """Changes the middle record of a kind, or removes it if `change` is None. The last records before a kill are not used, as they may be missing anyway."""
    rows = [json.loads(line) for line in trace.read_text().splitlines()]
    starts = [i for i, row in enumerate(rows) if row["record"] == "start"] + [len(rows)]
    candidates = [i for i, row in enumerate(rows) if kind == (row["record"], row.get(row["record"])) and min(start for start in starts if start > i) - i > 10]
    assert candidates, f"no {kind} in the trace"
    at = candidates[len(candidates) // 2]
    if change:
        change(rows[at])
    else:
        del rows[at]
    replay_text("".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows), status=1)


def changed_directory_is_refused(trace, directory, name, change):
    """Replays the trace with a copy of the metadata directory, in which one file is changed."""
    copy = shutil.copytree(directory, temp_dir() / "changed")
    file = copy / name
    file.write_bytes(change(file.read_bytes()))
    replay(trace, "--dir", copy, status=1)


def increment(row, key):
    row[key] += 1
    return row


def flip_bit(data):
    middle = len(data) // 2
    return data[:middle] + bytes([data[middle] ^ 1]) + data[middle + 1:]


TRACE_CHANGES = {
    "an epoch": (("effect", "append"), lambda row: increment(row["batches"][0], "epoch")),
    "an offset": (("effect", "append"), lambda row: increment(row["batches"][0], "baseOffset")),
    "a high watermark": (("effect", "advanceHighWatermark"), lambda row: increment(row, "to")),
    "a missing flush": (("effect", "flush"), None),
    "a missing completion of a flush": (("event", "flushed"), None),
    "a missing write of the election state": (("effect", "writeElectionState"), None),
    "a missing start": (("start", None), None),
}
DIRECTORY_CHANGES = {
    "a later epoch in quorum-state": ("quorum-state", lambda data: json.dumps(increment(json.loads(data), "leaderEpoch")).encode()),
    "a log without its last byte": (SEGMENT, lambda data: data[:-1]),
    "a flipped bit in the log": (SEGMENT, flip_bit),
}


@pytest.mark.parametrize("kills", [2, pytest.param(6, marks=pytest.mark.slow)])
def test_a_crashing_node_keeps_its_data_and_refines_the_model(server, tmp_path, step, kills):
    crashing = CrashingNode(server, tmp_path)
    assert step("first start", crashing.first_start)
    for i in range(kills):
        assert step(f"kill {i + 1}", crashing.crash_and_restart)
    assert step("clean stop", crashing.node.stop)
    if server == "kraftig":
        (trace,), directory = crashing.node.traces(), crashing.node.metadata_log.parent
        step("the traces refine the model", replay, trace.parent, "--dir", directory)
        step("a torn last line is legal", replay_text, trace.read_text().rstrip("\n")[:-5])
        for name, change in TRACE_CHANGES.items():
            step(f"refused: {name}", changed_trace_is_refused, trace, *change)
        for name, file_change in DIRECTORY_CHANGES.items():
            step(f"refused: {name}", changed_directory_is_refused, trace, directory, *file_change)
