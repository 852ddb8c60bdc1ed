#!/usr/bin/env python3
"""Members of a group copy a topic in transactions, exactly once, while members and nodes are killed.

    exactly_once.py [--kills 20] [--seed 1] [--clients confluent,kafka-python,java,franz]

The cluster has three combined nodes, with three replicas of every partition and min.insync.replicas=2. Producers write numbers; members read them, write them
to another topic and commit the group's offsets in one transaction, which they sometimes abort. Nodes are killed with SIGKILL and restarted, leaders move,
members are killed and replaced, with the same transactional id or a new one. In the end read_committed consumers must get every number of the copy exactly
once and in order, and the group's offsets must match. The history of all clients is checked by histories_judge.py and histories_transactions.py; then
anomalies are planted, which the judge must find. With --keep the histories are stored in numbers.jsonl and copies.jsonl.

Needs confluent-kafka; kafka-python, stock Kafka's jars or Go for the other clients.
"""
import itertools
import json
import random
import shutil
import struct
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, IsolationLevel, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.faults.histories import anomalies as judge
from tests.faults.histories import transaction_anomalies as transactions
from tests.harness.cluster import Cluster, batches
from tests.harness.end_offsets import end_offsets
from tests.faults.histories.copier import GROUP, IN, OUT, PARTITIONS
from tests.faults.histories.clients import MAX_RECORD_BYTES, TOPIC, Client, History, Reader, Writer, wait
from tests.faults.histories.transactions_planted import PLANTED, different_orders
from tests.harness.assertions import eq, one_line
from tests.harness.node import Checks, arguments
from tests.harness.programs import KAFKA, run
from tests.harness.waiting import LIMIT_S, until

HERE = Path(__file__).parent
CLIENTS = ("confluent", "kafka-python", "java", "franz")
INTERNAL = ("__consumer_offsets", "__transaction_state")
PROPERTIES: dict[str, Any] = {
    "broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 300, "min_insync_replicas": 2, "default_replication_factor": 3,
    "offsets_topic_replication_factor": 3, "offsets_topic_num_partitions": 3, "transaction_state_log_replication_factor": 3,
    "transaction_state_log_min_isr": 2, "transaction_state_log_num_partitions": 3,
    "leader_imbalance_check_interval_seconds": 10, "group_consumer_session_timeout_ms": 6000, "group_consumer_min_session_timeout_ms": 6000,
}  # fmt: skip
CONTROL = 0x20  # attribute of control batches

a = arguments(
    __doc__,
    kills={"type": int, "default": 20, "help": "how often a node is killed (20)"},
    seed={"type": int, "default": 1},
    clients={"default": "confluent", "help": f"what the members are: up to {PARTITIONS} of {','.join(CLIENTS)} (confluent)"},
    protocol={"choices": ["classic", "consumer"], "default": "classic", "help": "group.protocol of the members that know both (classic)"},
)
kinds = a.clients.split(",")
if set(kinds) - set(CLIENTS) or len(kinds) > PARTITIONS:
    sys.exit(f"--clients {a.clients}: choose up to {PARTITIONS} of {','.join(CLIENTS)}")
check = Checks()
rng = random.Random(a.seed)
assert IN == TOPIC


class Member:
    """A process that copies records, and its output so far."""

    def __init__(self, kind: str, number: int, transactional_id: str):
        self.kind, self.name, self.transactional_id, self.committed = kind, f"member-{number}", transactional_id, 0
        self.said, self.errors, self.at = a.dir / f"{self.name}.jsonl", a.dir / f"{self.name}.log", 0
        with self.said.open("wb") as out, self.errors.open("wb") as errors:
            command = [*self.program(), bootstrap, self.name, transactional_id, a.protocol]
            self.process = subprocess.Popen([str(c) for c in command], stdin=subprocess.PIPE, stdout=out, stderr=errors)

    def program(self) -> list:
        if self.kind == "java":
            return [KAFKA, "run", HERE / "Transform.java"]
        return [a.dir / "transform"] if self.kind == "franz" else [sys.executable, HERE / "exactly_once_member.py", self.kind]

    def hear(self) -> int:
        """Adds the new output to the history. Returns the number of transactions that it committed meanwhile."""
        with self.said.open("rb") as file:
            file.seek(self.at)
            lines = file.read()
        lines = lines[:lines.rfind(b"\n") + 1]  # the last line may be incomplete
        self.at += len(lines)
        committed = 0
        for line in lines.splitlines():
            op = json.loads(line)
            copies.add(op.pop("op"), client=self.name, **op)
            committed += op.get("outcome") == "committed"
        self.committed += committed
        return committed

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Group:
    """One member for each partition."""

    def __init__(self) -> None:
        self.numbers = itertools.count()
        self.members = [Member(kinds[i % len(kinds)], next(self.numbers), f"copier-{i}") for i in range(PARTITIONS)]
        self.committed = self.ended = 0

    def replace(self, i: int, transactional_id: str) -> None:
        self.committed += self.members[i].hear()
        self.members[i] = Member(self.members[i].kind, next(self.numbers), transactional_id)

    def one_dies(self) -> None:
        """Kills a member. Its transaction is ended by its replacement, or by the coordinator after the timeout."""
        i = rng.randrange(len(self.members))
        self.members[i].kill()
        self.replace(i, rng.choice([self.members[i].transactional_id, f"copier-of-{next(self.numbers)}"]))

    def count(self) -> int:
        """Returns the number of committed transactions. Restarts members that exited with an error."""
        for i, member in enumerate(self.members):
            ended = member.process.poll() is not None
            self.committed += member.hear()
            if ended:
                self.ended += 1
                print(f"    {member.name} ({member.kind}) ended: {one_line(member.errors.read_text(errors='replace'), 200)}", flush=True)
                assert self.ended <= 5 * (a.kills + 1), "members end all the time"
                self.replace(i, member.transactional_id)
        return self.committed

    def all_commit(self) -> None:
        until("all members commit", lambda: self.count() and all(member.committed for member in self.members), every_s=0.1)

    def goes_on(self) -> None:
        more = self.count() + 5
        until("the group commits more", lambda: self.count() >= more, every_s=0.1)

    def end(self) -> None:
        for member in self.members:
            member.process.stdin.close()
        for member in self.members:
            member.process.wait(LIMIT_S)
            self.committed += member.hear()

    def clear(self) -> None:
        for member in self.members:
            member.kill()


def begin(history: History, kind: type, name: str, *args: object, **how: object) -> Any:
    clients.append(kind(history, name, bootstrap, *args, **how).start())
    return clients[-1]


def start() -> None:
    if "java" in kinds:
        run(KAFKA, "install", limit=3 * LIMIT_S)
    if "franz" in kinds:
        assert shutil.which("go"), "go is not installed"
        run("go", "-C", HERE / "franz", "build", "-o", a.dir / "transform", "./transform", limit=3 * LIMIT_S)
    cluster.start()
    new = [NewTopic(IN, PARTITIONS, 3, config={"max.message.bytes": str(MAX_RECORD_BYTES)}), NewTopic(OUT, PARTITIONS + 1, 3)]
    for created in admin.create_topics(new, operation_timeout=LIMIT_S).values():
        created.result()
    cluster.in_sync(IN, OUT)
    for name, alone in (("writer-1", False), ("writer-2", False), ("writer-alone", True)):
        begin(numbers, Writer, name, 0.02, alone=alone)


def kill_one(group: Group) -> None:
    """Kills a node while the group commits; every second time also a member, before or after the node."""
    group.goes_on()
    node = cluster[rng.choice([*cluster.nodes])]
    dies = rng.choice(["", "", "before", "after"])
    time.sleep(rng.uniform(0, 1))
    if dies == "before":
        group.one_dies()
    node.kill()
    if dies == "after":
        group.one_dies()
    time.sleep(rng.uniform(0, 5))
    cluster.start(node.node_id)
    cluster.in_sync(IN, OUT, *INTERNAL)


def ends(topic: str, count: int, isolation: IsolationLevel = IsolationLevel.READ_UNCOMMITTED) -> dict[int, int]:
    return end_offsets(admin, topic, range(count), isolation)


def group_offsets() -> dict[int, int]:
    """Returns the committed offsets, or nothing if the coordinator is not available yet."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": GROUP, "isolation.level": "read_committed", "log_level": 0})
    try:
        return {p.partition: max(p.offset, 0) for p in consumer.committed([TopicPartition(IN, p) for p in range(PARTITIONS)], timeout=10)}
    except KafkaException:
        return {}
    finally:
        consumer.close()


def settle(group: Group) -> None:
    """Waits until all records are copied. If some are not, the judge reports them."""
    numbers.add("mended")
    since = numbers.now()
    writers = [client for client in clients if isinstance(client, Writer)]
    for writer in writers:
        wait(f"{writer.name} goes on", lambda: writer.acknowledged_at > since)
        writer.end()
    last = ends(IN, PARTITIONS)

    def copied() -> bool:
        group.count()
        return group_offsets() == last
    wait("the group has copied everything", copied)
    group.end()
    wait("all transactions are over", lambda: ends(OUT, PARTITIONS + 1, IsolationLevel.READ_COMMITTED) == ends(OUT, PARTITIONS + 1))
    found = group_offsets()
    for p, end in last.items():
        numbers.add("end", partition=p, offset=end)
        for history in (numbers, copies):
            history.add("committed", partition=p, offset=found.get(p, 0), begun=history.now())
    read_all(numbers, judge.FINAL, last)
    for name, isolation in ((judge.FINAL, "read_committed"), (transactions.RAW, "read_uncommitted")):
        read_all(copies, name, ends(OUT, PARTITIONS + 1), topic=OUT, **{"isolation.level": isolation})
    for client in clients:
        client.over.set()
    for client in clients:
        if client not in writers:
            client.end()
    cluster.in_sync(IN, OUT, *INTERNAL)
    cluster.stop()
    for history, topic, count in ((numbers, IN, PARTITIONS), (copies, OUT, PARTITIONS + 1)):
        for p in range(count):
            logged(history, topic, p)
    for op in numbers.operations:
        if op["op"] == "poll" and op["client"] == judge.FINAL:
            for offset, value in op["records"]:
                copies.add("input", partition=op["partition"], offset=offset, value=value)


def read_all(history: History, name: str, last: dict[int, int], **how: object) -> None:
    reader = begin(history, Reader, name, partitions=range(len(last)), **{"enable.partition.eof": True, **how})

    def has_all() -> bool:
        if reader.failure:
            raise reader.failure
        return all(reader.following[p] >= end for p, end in last.items())
    wait(f"{name} has everything", has_all)


def logged(history: History, topic: str, p: int) -> None:
    """Returns the batches and markers of a partition, which must be the same on all nodes."""
    replicas = {}
    for i, node in cluster.nodes.items():
        files = sorted((node.dirs[0] / f"{topic}-{p}").glob("*.log"))
        replicas[i] = {offset: batch for file in files for offset, batch in batches(file.read_bytes())}
    judge.expect_nothing(judge.judge_replicas(replicas))
    for offset, batch in replicas[1].items():
        attributes, = struct.unpack_from(">h", batch, 21)
        producer, epoch, sequence, count = struct.unpack_from(">qhii", batch, 43)
        if attributes & CONTROL:
            # The only record starts with its length, attributes, two deltas and the key length, one byte each; then follow version and type, 1 for a
            # commit.
            history.add("marker", partition=p, offset=offset, producer=producer, commit=struct.unpack_from(">hh", batch, 66)[1] == 1)
        else:
            history.add("batch", partition=p, offset=offset, count=count, producer=producer, epoch=epoch, sequence=sequence)


def what_was_written() -> None:
    rules = [rule for rule in judge.RULES if rule is not judge.settings]
    judge.expect_nothing(judge.judge(numbers.operations, rules))


def what_was_copied(group: Group) -> None:
    by = judge.by_kind(copies.operations)
    ended = {outcome: copies.count("ended", outcome=outcome) for outcome in ("committed", "aborted", "refused")}
    print(f"    {len(by['input'])} records were copied by {next(group.numbers)} members; transactions: {ended}, {transactions.interleaved(by)} pairs of them "
          f"wrote to two partitions in different orders, as they may, and {len(by['read'])} read what others had committed", flush=True)
    assert by["read"] or "confluent" not in kinds, "no transaction has read what others wrote"
    judge.expect_nothing(judge.judge(copies.operations, transactions.RULES))


def logs() -> None:
    for i, node in cluster.nodes.items():
        judge.expect_nothing(judge.judge_log(i, node.output(), "^$"))


def planted() -> None:
    for plant, name in PLANTED.items():
        ops = [*copies.operations]
        plant(ops)
        judge.must_find(name, judge.judge(ops, transactions.RULES), plant.__name__)
    ops = [*copies.operations]
    different_orders(ops)
    judge.expect_nothing(judge.judge(ops, transactions.RULES))
    counted = [transactions.interleaved(judge.by_kind(history)) for history in (copies.operations, ops)]
    eq(counted[1], counted[0] + 1, "transactions that wrote in different orders")


def copy_and_judge() -> None:
    """Runs all checks. Fails if the run ends before the histories can be judged."""
    assert check("start", start), "the cluster has not started"
    copiers = Group()
    try:
        begin(copies, Reader, "reader", topic=OUT, partitions=range(PARTITIONS + 1), **{"isolation.level": "read_committed"})
        killed = check("all members commit", copiers.all_commit) and all(check(f"kill {i + 1}", kill_one, copiers) for i in range(a.kills))
        assert killed and check("all go on and come to the end", settle, copiers), "the run has ended early, so its histories are incomplete"
        check("what producers wrote", what_was_written)
        if check("exactly once", what_was_copied, copiers):
            check("planted anomalies are found", planted)
    finally:
        check("logs of the nodes", logs)
        copiers.clear()


cluster = Cluster(a.dir, "kkk", **PROPERTIES)
bootstrap = ",".join(node.bootstrap for node in cluster.nodes.values())
admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
numbers, copies = History(a.dir / "numbers.jsonl"), History(a.dir / "copies.jsonl")
clients: list[Client] = []
check("the copy is judged", copy_and_judge)
for client in clients:
    client.over.set()
cluster.kill()
for history in (numbers, copies):
    history.flush()
check.finish()
