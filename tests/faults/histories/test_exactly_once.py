"""Members of a group copy a topic in transactions, exactly once, while members and nodes are killed.

The cluster has three combined nodes, with three replicas of every partition and min.insync.replicas=2. Producers write numbers; members read them, write them
to another topic and commit the group's offsets in one transaction, which they sometimes abort. Nodes are killed with SIGKILL and restarted, leaders move,
members are killed and replaced, with the same transactional id or a new one. In the end read_committed consumers must get every number of the copy exactly
once and in order, and the group's offsets must match. The histories (numbers.jsonl and copies.jsonl) are checked by anomalies.py and
transaction_anomalies.py; then anomalies are planted, and must be found.

With GROUP_PROTOCOL=consumer, the members that support KIP-848 use it.
"""

import itertools
import json
import os
import random
import subprocess
import sys
import time

import pytest
from confluent_kafka import IsolationLevel
from confluent_kafka.admin import NewTopic

from tests.faults.consumers import committed_offsets
from tests.faults.histories import anomalies
from tests.faults.histories import transaction_anomalies as transactions
from tests.faults.histories.anomalies import FINAL, assert_none, by_kind, find_anomalies
from tests.faults.histories.brokers import THREE_REPLICAS, no_errors_are_logged, record_log, replica_log, start_with_topics
from tests.faults.histories.clients import MAX_RECORD_BYTES, History, Reader, Writer, wait
from tests.faults.histories.copier import GROUP, IN, OUT, PARTITIONS
from tests.faults.histories.transactions_planted import PLANTED, different_orders
from tests.harness.assertions import eq, one_line
from tests.harness.cleanup import kill, kill_at_end
from tests.harness.cluster import Cluster
from tests.harness.end_offsets import end_offsets
from tests.harness.programs import KAFKA, PROGRAMS, ROOT, run
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until

pytestmark = pytest.mark.slow

PARTITIONS_OF = {IN: range(PARTITIONS), OUT: range(PARTITIONS + 1)}
ALL_TOPICS = (IN, OUT, "__consumer_offsets", "__transaction_state")
PROPERTIES: dict = THREE_REPLICAS | {"leader_imbalance_check_interval_seconds": 10, "group_consumer_session_timeout_ms": 6000, "group_consumer_min_session_timeout_ms": 6000}
COPIER = [sys.executable, "-m", "tests.faults.histories.copier"]
CONFLUENT = [*COPIER, "confluent"]


class Member:
    """A process that copies records, and its output so far."""

    def __init__(self, copy, program, transactional_id):
        self.history, self.program, self.transactional_id = copy.copies, program, transactional_id
        self.name, self.committed, self.position = f"member-{next(copy.ids)}", 0, 0
        self.output, self.errors = (copy.cluster.base / f"{self.name}.{suffix}" for suffix in ("jsonl", "log"))
        command = [*program, copy.servers, self.name, transactional_id, os.environ.get("GROUP_PROTOCOL", "classic")]
        with self.output.open("wb") as output, self.errors.open("wb") as errors:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=errors, cwd=ROOT)
        kill_at_end(self.process)

    def collect(self):
        """Adds the new output to the history. Returns the number of committed transactions in it."""
        with self.output.open("rb") as file:
            file.seek(self.position)
            lines = [line for line in file if line.endswith(b"\n")]
        self.position += sum(map(len, lines))
        before = self.committed
        for op in map(json.loads, lines):
            self.history.add(op.pop("op"), client=self.name, **op)
            self.committed += op.get("outcome") == "committed"
        return self.committed - before


class Copy:
    """The cluster, the producers of the input, and a group with one member for each partition."""

    def __init__(self, base, seed, max_exits):
        self.cluster, self.rng = Cluster(base, "kkk", **PROPERTIES), random.Random(seed)
        self.servers = ",".join(node.bootstrap for node in self.cluster.nodes.values())
        self.admin = admin(*self.cluster.nodes.values())
        self.numbers, self.copies = History(base / "numbers.jsonl"), History(base / "copies.jsonl")
        self.ids, self.committed, self.exits_left = itertools.count(), 0, max_exits

    def start(self, programs):
        start_with_topics(self.cluster, NewTopic(IN, PARTITIONS, 3, config={"max.message.bytes": str(MAX_RECORD_BYTES)}), NewTopic(OUT, PARTITIONS + 1, 3))
        self.writers = [Writer(self.numbers, f"writer-{name}", self.servers, 0.02, alone=name == "alone").start() for name in (1, 2, "alone")]
        self.members = [Member(self, program, f"copier-{i}") for i, program in enumerate(programs)]
        self.reader = self.start_reader(self.copies, "reader", OUT)

    def start_reader(self, history, name, topic, isolation="read_committed", **config):
        return Reader(history, name, self.servers, topic=topic, partitions=PARTITIONS_OF[topic], **{"isolation.level": isolation, **config}).start()

    def replace_member(self, i, transactional_id):
        self.committed += self.members[i].collect()
        self.members[i] = Member(self, self.members[i].program, transactional_id)

    def kill_member(self):
        """Its transaction is ended by its replacement, or by the coordinator after the timeout."""
        i = self.rng.randrange(len(self.members))
        kill(self.members[i].process)
        self.replace_member(i, self.rng.choice([self.members[i].transactional_id, f"copier-of-{next(self.ids)}"]))

    def count_commits(self):
        """Returns the number of committed transactions. Restarts members that exited with an error."""
        for i, member in enumerate(self.members):
            has_exited = member.process.poll() is not None
            self.committed += member.collect()
            if has_exited:
                print(f"{member.name} exited: {one_line(member.errors.read_text(errors='replace'), 200)}")
                self.exits_left -= 1
                assert self.exits_left >= 0, "members exit all the time"
                self.replace_member(i, member.transactional_id)
        return self.committed

    def all_members_commit(self):
        until("all members commit", lambda: self.count_commits() and all(member.committed for member in self.members), every_s=0.1)

    def kill_node(self):
        """Kills a node while the group commits; every second time also a member, before or after the node."""
        wanted = self.count_commits() + 5
        until("the group commits more", lambda: self.count_commits() >= wanted, every_s=0.1)
        node = self.rng.choice([*self.cluster.nodes.values()])
        kills = self.rng.choice([[node.kill], [node.kill], [self.kill_member, node.kill], [node.kill, self.kill_member]])
        time.sleep(self.rng.uniform(0, 1))
        for action in kills:
            action()
        time.sleep(self.rng.uniform(0, 5))
        self.cluster.start(node.node_id)
        self.cluster.in_sync(*ALL_TOPICS)

    def ends(self, topic, isolation=IsolationLevel.READ_UNCOMMITTED):
        return end_offsets(self.admin, topic, PARTITIONS_OF[topic], isolation)

    def finish(self):
        """Waits until all records are copied. If some are not, the check of the history reports them."""
        self.numbers.add("repaired")
        since = self.numbers.now()
        for writer in self.writers:
            wait(f"{writer.name} continues", lambda: writer.acknowledged_at > since)
            writer.end()
        ends, group_offsets = self.ends(IN), lambda: committed_offsets(self.servers, GROUP, IN, PARTITIONS_OF[IN])
        wait("the group has copied everything", lambda: self.count_commits() and group_offsets() == ends)
        for member in self.members:
            member.process.stdin.close()
        for member in self.members:
            member.process.wait(LIMIT_S)
            member.collect()
        wait("all transactions have ended", lambda: self.ends(OUT, IsolationLevel.READ_COMMITTED) == self.ends(OUT))
        for p, offset in group_offsets().items():
            self.numbers.add("end", partition=p, offset=ends[p])
            for history in (self.numbers, self.copies):
                history.add("committed", partition=p, offset=offset, begun=history.now())
        self.read_all(self.numbers, FINAL, IN, ends)
        self.read_all(self.copies, FINAL, OUT, self.ends(OUT))
        self.read_all(self.copies, transactions.RAW, OUT, self.ends(OUT), "read_uncommitted")
        self.reader.end()
        self.cluster.in_sync(*ALL_TOPICS)
        self.cluster.stop()
        self.record_logs()

    def read_all(self, history, name, topic, ends, isolation="read_committed"):
        reader = self.start_reader(history, name, topic, isolation, **{"enable.partition.eof": True})
        wait(f"{name} has everything", lambda: reader.failure or all(reader.following[p] >= end for p, end in ends.items()))
        reader.end()

    def record_logs(self):
        """Adds the logs, which must be the same on all nodes, to the histories, and the input to that of the copy."""
        for history, topic in ((self.numbers, IN), (self.copies, OUT)):
            for p in PARTITIONS_OF[topic]:
                replicas = {i: replica_log(node, topic, p) for i, node in self.cluster.nodes.items()}
                assert_none(anomalies.compare_replicas(replicas))
                record_log(history, p, replicas[1])
        for op, offset, value in anomalies.polled(by_kind(self.numbers.operations)):
            if op["client"] == FINAL:
                self.copies.add("input", partition=op["partition"], offset=offset, value=value)


def copied_exactly_once(operations, reads_the_copy):
    assert by_kind(operations)["read"] or not reads_the_copy, "no transaction has read what others wrote"
    assert_none(find_anomalies(operations, transactions.RULES))


def planted_anomalies_are_found(operations):
    anomalies.assert_plants_are_found(operations, PLANTED, transactions.RULES)
    legal = [*operations]
    different_orders(legal)
    assert_none(find_anomalies(legal, transactions.RULES))
    eq(transactions.interleaved(by_kind(legal)), transactions.interleaved(by_kind(operations)) + 1, "transactions that wrote in different orders")


def scenario(base, step, seed, kills, programs):
    copy = Copy(base, seed, max_exits=5 * (kills + 1))
    assert step("start", copy.start, programs)
    survived = step("all members commit", copy.all_members_commit) and all(step(f"kill {i + 1}", copy.kill_node) for i in range(kills))
    if survived and step("all clients continue and reach the end", copy.finish):
        rules = [rule for rule in anomalies.RULES if rule is not anomalies.settings]
        step("what producers wrote", lambda: assert_none(find_anomalies(copy.numbers.operations, rules)))
        if step("exactly once", copied_exactly_once, copy.copies.operations, CONFLUENT in programs):
            step("planted anomalies are found", planted_anomalies_are_found, copy.copies.operations)
    step("logs of the nodes", no_errors_are_logged, copy.cluster)


@pytest.mark.seeds(1)
@pytest.mark.usefixtures("replayed")
def test_three_kills(tmp_path, step, seed):
    scenario(tmp_path, step, seed, 3, [CONFLUENT] * PARTITIONS)


@pytest.mark.seeds(2)
@pytest.mark.usefixtures("replayed")
def test_twenty_kills(tmp_path, step, seed):
    scenario(tmp_path, step, seed, 20, [CONFLUENT] * PARTITIONS)


@pytest.mark.kafka
@pytest.mark.seeds(1)
@pytest.mark.usefixtures("replayed")
def test_kafka_python_java_and_franz(tmp_path, step, seed):
    run(KAFKA, "install", limit=3 * LIMIT_S)
    run("go", "-C", PROGRAMS / "franz", "build", "-o", tmp_path / "transform", "./transform", limit=3 * LIMIT_S)
    scenario(tmp_path, step, seed, 3, [[*COPIER, "kafka-python"], [KAFKA, "run", PROGRAMS / "Transform.java"], [tmp_path / "transform"]])
