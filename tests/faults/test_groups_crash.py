"""Kills a node repeatedly while the members of a group join, leave, read and commit.

No acknowledged offset may decrease, and every record must be read. Records may be read more than once: a member that is killed or loses a partition has
read records without committing them.
"""

import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from tests.faults.consumers import committed_offsets
from tests.faults.group_member import GROUP, TOPIC
from tests.harness.assertions import eq
from tests.harness.cleanup import kill, kill_at_end
from tests.harness.node import Node
from tests.harness.programs import ROOT
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until

ROUNDS = 20
MEMBERS = 8
PARTITIONS = range(8)
RECORDS = 1000  # per partition and round
# Limits the time until the sessions and members of a killed broker expire.
SHORT_SESSIONS: dict = {
    "broker_session_timeout_ms": 2000, "broker_heartbeat_interval_ms": 200, "group_min_session_timeout_ms": 1000,
    "group_consumer_session_timeout_ms": 6000, "group_consumer_min_session_timeout_ms": 6000,
}  # fmt: skip


class Group:
    """The member processes and their output."""

    def __init__(self, node, protocol):
        self.node, self.protocol, self.logs = node, protocol, []
        self.processes = [self.new_member() for _ in range(MEMBERS)]

    def new_member(self):
        self.logs.append(self.node.base / f"member-{len(self.logs)}")
        command = [sys.executable, "-m", "tests.faults.group_member", self.node.bootstrap, self.protocol, str(len(self.logs))]
        with self.logs[-1].open("w") as log:
            process = subprocess.Popen(command, stdout=log, cwd=ROOT)
        kill_at_end(process)
        return process

    def replace_oldest_member(self):
        kill(self.processes.pop(0))
        self.processes.append(self.new_member())

    def offsets(self, kind):
        """Returns the offsets in the complete lines of a kind, by partition."""
        offsets = {p: set() for p in PARTITIONS}
        for log in self.logs:
            for line in log.read_text().splitlines(keepends=True):
                if line.startswith(kind) and line.endswith("\n"):
                    partition, *found = map(int, line.split()[1:])
                    offsets[partition].update(found)
        return offsets

    def acknowledged(self):
        return {p: max(offsets, default=0) for p, offsets in self.offsets("committed").items()}

    def stored(self):
        return committed_offsets(self.node.bootstrap, GROUP, TOPIC, PARTITIONS)


def produce_round(producer):
    """Produces a record to each partition every 2 ms, so that members are reading and committing whenever the node is killed."""
    for i in range(RECORDS):
        for partition in PARTITIONS:
            producer.produce(TOPIC, str(i), partition=partition)
        producer.poll(0.002)


def offsets_survive_a_kill(group, before):
    """Kills the node some time after the group has started to read the new records."""
    until("the group commits", lambda: group.acknowledged() != before, every_s=0.05)
    time.sleep(random.uniform(0, 1))
    group.node.kill()
    acknowledged = group.acknowledged()
    group.replace_oldest_member()
    group.node.start()
    stored = group.stored()
    assert all(stored[p] >= acknowledged[p] for p in PARTITIONS), f"committed offsets decreased: {acknowledged} were acknowledged, {stored} were found"


def all_records_are_read(group):
    end = RECORDS * ROUNDS
    until(f"the group has committed offset {end}", lambda: group.stored() == dict.fromkeys(PARTITIONS, end), every_s=0.2)
    for process in group.processes:
        kill(process)
    unread = {p: min(missing) for p, read in group.offsets("read").items() if (missing := set(range(end)) - read)}
    eq(unread, {}, "the first unread record of each partition")


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.usefixtures("replayed")
def test_committed_offsets_survive_crashes(server, tmp_path, step, protocol):
    node = Node(server, tmp_path, **SHORT_SESSIONS)
    node.format()
    client = admin(node.start())
    client.create_topics([NewTopic(TOPIC, len(PARTITIONS), 1)])[TOPIC].result(LIMIT_S)
    group = Group(node, protocol)
    config = {"enable.idempotence": True, "linger.ms": 0, "delivery.timeout.ms": LIMIT_S * 1000, "reconnect.backoff.max.ms": 200, "log_level": 0}
    producer = Producer({"bootstrap.servers": node.bootstrap, **config})
    with ThreadPoolExecutor(1) as writer:
        for i in range(ROUNDS):
            before = group.acknowledged()
            writer.submit(produce_round, producer)
            step(f"round {i + 1}", offsets_survive_a_kill, group, before)
    step("end", all_records_are_read, group)
    step("stop", node.stop)
