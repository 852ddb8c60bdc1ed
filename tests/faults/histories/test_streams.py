#!/usr/bin/env python3
"""Kafka Streams adds up numbers exactly once, while its instances and the nodes are killed.

    streams.py [--kills 3] [--guarantee at_least_once]

The cluster has three combined nodes, with three replicas of every partition and min.insync.replicas=2. Two instances of Streams.java write a running total for
each number. They are killed alternately, each together with a node; both are restarted, and leaders move to that node. In the end every number must be in
the committed totals exactly once, and each total must be correct, as must the store: in the two instances, and in a new one that only has the changelog.

With --guarantee at_least_once the check must fail. Needs confluent-kafka, Java and Maven.
"""
import itertools
import subprocess
from collections import Counter
from pathlib import Path
from typing import Any

from confluent_kafka import ElectionType
from confluent_kafka.admin import AdminClient, NewTopic

from tests.faults.histories import anomalies as judge
from tests.harness.cluster import Cluster
from tests.harness.end_offsets import end_offsets
from tests.faults.histories.clients import PARTITIONS, TOPIC, History, Reader, Writer
from tests.harness.assertions import eq, one_line
from tests.harness.node import Checks, arguments
from tests.harness.programs import KAFKA, run
from tests.harness.waiting import LIMIT_S, until

OUT = "totals"
PROPERTIES: dict[str, Any] = {
    "broker_session_timeout_ms": 3000, "broker_heartbeat_interval_ms": 300, "min_insync_replicas": 2, "default_replication_factor": 3,
    "offsets_topic_replication_factor": 3, "offsets_topic_num_partitions": 3, "transaction_state_log_replication_factor": 3,
    "transaction_state_log_min_isr": 2, "transaction_state_log_num_partitions": 3, "auto_leader_rebalance_enable": "false",
}  # fmt: skip

READS: dict[str, Any] = {"isolation.level": "read_committed", "enable.partition.eof": True}

a = arguments(
    __doc__,
    kills={"type": int, "default": 3, "help": "how often an instance and a node are killed (3)"},
    guarantee={"choices": ["exactly_once_v2", "at_least_once"], "default": "exactly_once_v2", "help": "processing.guarantee (exactly_once_v2)"},
)
check = Checks()


class Instance:
    """A process of the application, with its own state directory."""

    def __init__(self, directory: str):
        self.directory, self.log = directory, a.dir / f"{directory}-{next(numbered)}.log"
        command = [KAFKA, "run-streams", Path(__file__).parent / "Streams.java", bootstrap, a.dir / directory, a.guarantee]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([str(c) for c in command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def output(self) -> str:
        said = self.log.read_text(errors="replace")
        assert self.process.poll() is None, f"an instance ended: {one_line(said)}"
        return said

    def runs(self) -> None:
        """Whether it has its share of the tasks, including their state."""
        until("an instance runs", lambda: "RUNNING" in self.output().splitlines(), every_s=0.1)


def stored(*asked: Instance) -> dict[str, str]:
    """Returns the last total of each digit from the stores of these instances, and stops them."""
    lines = "".join(instance.process.communicate(timeout=LIMIT_S)[0] for instance in asked).splitlines()
    return dict(line.split() for line in lines)


def start() -> None:
    run(KAFKA, "install", "applications", limit=3 * LIMIT_S)
    cluster.start()
    for created in admin.create_topics([NewTopic(topic, len(PARTITIONS), 3) for topic in (TOPIC, OUT)], operation_timeout=LIMIT_S).values():
        created.result()
    cluster.in_sync(TOPIC, OUT)


def polled(reader: Reader) -> list[dict]:
    return [op for op in reader.history.operations if op["op"] == "poll"]


def values(reader: Reader) -> list[str]:
    return [value for op in polled(reader) for _, value in op["records"]]


def goes_on() -> None:
    """Waits until all output partitions have new records."""
    before = len(polled(totals))

    def more() -> bool:
        for instance in instances:
            instance.output()
        found = Counter(op["partition"] for op in polled(totals)[before:] for _ in op["records"])
        return all(found[p] >= 20 for p in PARTITIONS)
    until("all partitions have more totals", more, every_s=0.1)


def begin() -> None:
    for directory in ("one", "two"):
        instances.append(Instance(directory))
    for instance in instances:
        instance.runs()
    goes_on()


def both_die(i: int) -> None:
    instance, node = instances.pop(0), cluster[i % 3 + 1]
    instance.kill()
    if i % 2:
        goes_on()  # otherwise the other instance takes over while the node is down
    node.kill()
    goes_on()
    cluster.start(node.node_id)
    instances.append(Instance(instance.directory))
    instances[-1].runs()
    cluster.in_sync(*cluster[1].topics())
    moved = admin.elect_leaders(ElectionType.PREFERRED).result()
    assert None in moved.values(), f"no leader moves: {moved}"
    goes_on()


def everything(reader: Reader) -> list[str]:
    """Returns all committed records, once all transactions have ended."""
    ends = end_offsets(admin, reader.topic, PARTITIONS)
    until(f"all of {reader.topic} is read", lambda: reader.following == ends)
    return values(reader)


def settle() -> tuple[list[str], list[str], dict[str, str]]:
    """Waits until processing is complete. Returns the numbers, their totals, and the content of the stores."""
    writer.end()
    found = [value.rpartition(".")[2] for value in everything(numbers)]
    until("there is a total for each number", lambda: len(values(totals)) >= len(found))
    store = stored(*instances)
    print(f"    {len(found)} numbers were added", flush=True)
    return found, everything(totals), store


def added_once(numbers: list[str], totals: list[str], store: dict[str, str]) -> None:
    """Each number has exactly one total, which is the previous total of its digit plus the number; the store contains the latest totals."""
    latest: dict[str, str] = {}
    added = Counter(total.partition(":")[0] for total in totals)
    eq([*(added - Counter(numbers)).elements()], [], "numbers that were added too often")
    eq([*(Counter(numbers) - added).elements()], [], "numbers that were not added")
    for total in totals:
        number, digit = total.partition(":")[0], total.partition(":")[0][-1]
        eq(total, f"{number}:{int(number) + int(latest.get(digit, ':0').partition(':')[2])}", f"the total after {latest.get(digit)}")
        latest[digit] = total
    eq(store, latest, "the store")


def changes_are_found(numbers: list[str], totals: list[str], store: dict[str, str]) -> None:
    """The check must detect a number that is added twice or never, or that is missing in the store."""
    digit = next(iter(store))
    for name, changed in {
        "twice": (numbers[1:], totals, store),
        "never": ([*numbers, "0"], totals, store),
        "not stored": (numbers, totals, {**store, digit: f"{digit}:0"}),
    }.items():
        try:
            added_once(*changed)
        except AssertionError:
            continue
        raise AssertionError(f"nothing is found where a number is added {name}")


def restored(store: dict[str, str]) -> None:
    instances.append(Instance("three"))
    eq(stored(instances[-1]), store, "the store")


def logs() -> None:
    for i, node in cluster.nodes.items():
        judge.expect_nothing(judge.judge_log(i, node.output(), "^$"))


cluster = Cluster(a.dir, "kkk" if a.server == "kraftig" else "sss", **PROPERTIES)
bootstrap = ",".join(node.bootstrap for node in cluster.nodes.values())
admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
instances: list[Instance] = []
numbered = itertools.count(1)
if check("start", start):
    written, added = History(a.dir / "numbers.jsonl"), History(a.dir / "totals.jsonl")
    writer = Writer(written, "writer", bootstrap, 0.01).start()
    numbers, totals = (Reader(history, "reader", bootstrap, topic=topic, **READS).start() for history, topic in ((written, TOPIC), (added, OUT)))
    if check("two instances add numbers", begin) and all(check(f"an instance and a node die, {i + 1}", both_die, i) for i in range(a.kills)):
        if found := check("all come to the end", settle):
            if check("every number is added once", added_once, *found):
                check("changes are found", changes_are_found, *found)
            check("a new instance has the store", restored, found[2])
    if a.server == "kraftig":
        check("logs of the nodes", logs)
    for instance in instances:
        instance.kill()
    for client in (writer, numbers, totals):
        client.over.set()
    for history in (written, added):
        history.flush()
cluster.kill()
check.finish()
