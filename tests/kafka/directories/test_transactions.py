"""Switches directories with unfinished transactions between Kafka and kraftig: both must end them in the same way.

Two brokers share the partitions of a topic. Whenever they stop or are killed, transactions of every kind remain (KINDS): open ones, completed ones, and
decided ones whose markers the second broker has not received. Kafka takes them over from Kafka, then kraftig from Kafka, and Kafka from kraftig.
Consumers must get exactly the committed records, and the state of each transactional id and group must be the same as after the takeover by Kafka from
Kafka.
"""

import os
import time
from pathlib import Path
from typing import NamedTuple

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec

from tests.harness.assertions import eq
from tests.harness.cluster import Cluster, Member
from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.directories.aging import wait_all
from tests.kafka.directories.reads import Reader
from tests.kafka.directories.transactional_producers import LONG_MS, TOPIC, Producers, group_at, idempotent_id, stable_offset

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
STATE, OFFSETS = "__transaction_state", "__consumer_offsets"
SHORT_S = 10


class Kind(NamedTuple):
    """A kind of transaction that remains when the brokers end."""
    commits: bool | None  # how its producer ended it, if at all
    has_markers: bool  # whether the second broker received the outcome
    producer_continues: bool  # whether the same producer continues; otherwise a new one with the same transactional id
    is_read: bool  # whether its records must be read in the end


KINDS = {
    "committed": Kind(True, True, False, True),
    "aborted": Kind(False, True, False, False),
    "commits": Kind(True, False, True, True),
    "aborts": Kind(False, False, True, False),
    "open": Kind(None, False, True, True),
    "fenced": Kind(None, False, False, False),
}


class Owners:
    """Records which producer has which producer id: no id may be assigned twice."""

    def __init__(self) -> None:
        self.of: dict[int, object] = {}

    def add(self, producer_id: int, owner: object) -> None:
        eq(self.of.setdefault(producer_id, owner), owner, f"the owner of producer id {producer_id}")


class Directories:
    """The directories of two brokers, and their remaining transactions."""

    def __init__(self, base: Path, version: int, how: str, loses_decisions: bool = False):
        self.how, self.round, self.loses_decisions = how, 0, loses_decisions
        self.cluster = Cluster(
            base, combined="a", brokers="a", offsets_topic_num_partitions=2, transaction_state_log_num_partitions=1,
            transaction_abort_timed_out_transaction_cleanup_interval_ms=500)
        self.first, self.second = self.cluster[1], self.cluster[2]
        self.first.format(self.cluster.id, "--feature", f"transaction.version={version}")
        self.java = Producers("java", self.first.bootstrap)
        self.clients = {"java": self.java}
        self.owners = Owners()
        self.committed: list[str] = []  # expected records of each partition
        self.left_s = SHORT_S  # timeout of transactions that are never ended

    def start(self, kind: str) -> None:
        for node in self.cluster.nodes.values():
            node.kind = kind
        self.cluster.start()

    def create(self) -> None:
        self.start("kafka")
        places = {TOPIC: [[1], [2]], OFFSETS: [[1], [2]], STATE: [[1]]}
        new = [NewTopic(topic, len(at), replica_assignment=at, config={} if topic == TOPIC else {"cleanup.policy": "compact"}) for topic, at in places.items()]
        admin = AdminClient({"bootstrap.servers": self.first.bootstrap})
        wait_all(admin.create_topics(new))
        self.cluster.await_topics(places)

    # ---------- remaining transactions
    def left(self) -> list[tuple[str, Kind, Producers, str, str]]:
        """Returns (name, kind, producers, transactional id, group) for each kind. The coordinator of the groups is the second broker."""
        # A librdkafka producer caches the state of an unavailable group coordinator, and waits for it forever. Therefore none of them continues.
        kinds = [(client, name, kind) for client in self.clients for name, kind in KINDS.items() if client == "java" or name != "open"]
        found = [(f"{name}-{client}", kind if client == "java" else kind._replace(producer_continues=False), self.clients[client]) for client, name, kind in kinds]
        return [(name, kind, producers, f"{name}-{self.round}", group_at(1, f"{name}-{self.round}")) for name, kind, producers in found]

    def abandoned(self) -> list[tuple[str, Producers, str, str]]:
        """Returns (name, producers, transactional id, group) for transactions that are never ended. The coordinator of the groups is the first
        broker."""
        ids = [(f"abandoned-{name}", client, f"abandoned-{name}-{self.round}-{self.left_s}") for name, client in self.clients.items()]
        return [] if self.loses_decisions else [(name, client, id, group_at(0, id)) for name, client, id in ids]

    def leave(self) -> None:
        """Leaves transactions of every kind, while one broker ends before the other."""
        self.round += 1
        self.clients["librdkafka"] = Producers("librdkafka", self.first.bootstrap)
        for _, kind, client, id, group in self.left():
            client.init(id, SHORT_S * 1000 if self.loses_decisions and kind.commits is not None else LONG_MS)
            client.begin(id)
            client.write(id, id, group, 1)
            if kind.has_markers:
                client.end(id, kind.commits)
            self.committed += [id] * kind.is_read
        for node in self.cluster.nodes.values():
            for _ in range(2):
                self.owners.add(idempotent_id(node.port), object())
        log = self.first.dirs[0] / f"{STATE}-0" / f"{0:020}.log"
        undecided = log.stat().st_size
        self.second.end(self.how)
        for _, kind, client, id, _ in self.left():
            if kind.commits is not None and not kind.has_markers:
                client.end(id, kind.commits)
        self.abandon()
        self.clients["librdkafka"].kill()
        if self.loses_decisions:
            os.truncate(log, undecided)

    def abandon(self) -> None:
        """Leaves open transactions on the first broker, which ends before their timeout."""
        while True:
            began = time.monotonic()
            for _, client, id, group in self.abandoned():
                client.init(id, self.left_s * 1000)
                client.begin(id)
                client.write(id, id, group, 1, partitions=(0,))
            self.first.end(self.how)
            if time.monotonic() - began < self.left_s:
                return
            self.left_s *= 2
            self.cluster.start(1)

    # ---------- takeover
    def ended(self, id: str) -> tuple[str, int]:
        """Returns state and epoch of a transactional id as soon as its transaction has ended."""
        state, producer_id, epoch = until(f"the transaction of {id} has ended", lambda: (found := self.java.describe(id))[0].startswith("Complete") and found)
        self.owners.add(producer_id, id)
        return state, epoch

    def end(self, by: str) -> dict[str, tuple]:
        """Starts other nodes on the directories, and waits until all transactions have ended. Returns the state of each id and group, at first and in
        the end."""
        self.start(by)
        self.clients["librdkafka"] = Producers("librdkafka", self.first.bootstrap)
        states: dict[str, tuple] = {}
        for name, kind, client, id, group in self.left():
            at_first = self.java.describe(id)[::2] if kind.commits is None else self.ended(id)
            states[name] = at_first, stable_offset(self.second.port, group)
            if not kind.producer_continues:
                client.init(id)
            if kind.commits is not None or not kind.producer_continues:
                client.begin(id)
            client.write(id, f"{id}+", group, 2)
            client.end(id, True)
            self.committed.append(f"{id}+")
            states[name] += self.ended(id), stable_offset(self.second.port, group)
        for name, _, id, group in self.abandoned():
            states[name] = self.ended(id), stable_offset(self.first.port, group)
        self.clients["librdkafka"].kill()
        return states

    def read(self) -> None:
        """Checks that read_committed consumers reach the end of each partition, and get each committed record exactly once."""
        partitions = [(TOPIC, 0), (TOPIC, 1)]
        reader = Reader(self.first)

        def ends(isolation: str) -> dict:
            return reader.offsets(partitions, OffsetSpec.latest(), isolation)
        until("all is stable", lambda: ends("read_committed") == ends("read_uncommitted"))
        for at, rows in reader.records(dict.fromkeys(partitions, 0), "read_committed").items():
            values = sorted(row if isinstance(row, str) else row[3].decode() for row in rows)
            wrong = set(values) ^ set(self.committed)
            eq(sorted(wrong), [], f"{at}: missing and unexpected records")
            eq(values, sorted(self.committed), f"{at}: records")


def same(states: dict[str, tuple], kafka: dict[str, tuple]) -> None:
    different = [name for name in states if states[name] != kafka[name]]
    eq({name: states[name] for name in different}, {name: kafka[name] for name in different}, "states, compared with those after Kafka")


@pytest.mark.skipif(os.environ["KAFKA_VERSION"] == "4.4.0", reason="Kafka 4.4.0 drops the markers of partitions without a leader: set KAFKA_VERSION=4.2.0")
@pytest.mark.parametrize(("version", "how"), [(2, "killed"), (2, "stopped"), (1, "killed"), (0, "stopped")])
def test_unfinished_transactions_end_as_with_kafka(step, server, tmp_path, version, how):
    """`version` is the `transaction.version`, and `how` the way in which the brokers end."""
    directories = Directories(tmp_path, version, how)
    directories.create()
    reference = None
    for kind, name in (("kafka", "Kafka"), (server, "it"), ("kafka", "Kafka again")):
        directories.leave()
        states = directories.end(kind)
        step(f"readers of {name} get what was committed", directories.read)
        if reference:
            step(f"{name} reports what Kafka reported", same, states, reference)
        reference = reference or states


def test_detects_lost_decisions(server, tmp_path):
    """The last decisions are missing in the log of transactions."""
    directories = Directories(tmp_path, 2, "killed", loses_decisions=True)
    directories.create()
    directories.leave()
    directories.start(server)  # a failed start must not count as a detection
    with pytest.raises(AssertionError):
        directories.end(server)
        directories.read()


def test_kafka_continues_with_the_new_epoch_of_an_abort(tmp_path):
    """Only kraftig gives librdkafka this epoch, and marks its record with a start time that Kafka never writes."""
    node = Member("kraftig", tmp_path, transaction_state_log_num_partitions=1)
    node.format()
    node.start()
    producer = Producer({"bootstrap.servers": node.bootstrap, "transactional.id": "id", "log_level": 0, "reconnect.backoff.max.ms": 200})
    producer.init_transactions(LIMIT_S)

    def write(value, end):
        producer.begin_transaction()
        producer.produce(TOPIC, value, partition=0)
        eq(producer.flush(LIMIT_S), 0, "unwritten records")
        end(LIMIT_S)

    write("aborted", producer.abort_transaction)
    node.stop()
    node.kind = "kafka"
    node.start()
    eq(Producers("java", node.bootstrap).describe("id")[::2], ("Empty", 1), "state and epoch")
    write("committed", producer.commit_transaction)
    eq(node.kcat("-C", "-q", "-t", TOPIC, "-p", "0", "-o", "beginning", "-c", "1").stdout, "committed\n", "the first committed record")
    node.stop()


def test_expired_id_starts_again(server, tmp_path):
    """A transactional id that has expired on the previous node gets a new producer id."""
    node = Node("kafka", tmp_path, transaction_state_log_num_partitions=1, transaction_remove_expired_transaction_cleanup_interval_ms=200)
    java, owners = Producers("java", node.bootstrap), Owners()

    def has_expired() -> bool:
        try:
            return not java.describe("id")
        except AssertionError as error:
            return "TransactionalIdNotFound" in str(error)

    node.format()
    for run, kind in enumerate(("kafka", server, "kafka", "kafka", server)):
        expires = run % 2
        node.kind = kind
        node.configure(transactional_id_expiration_ms=1 if expires else None)
        node.start()
        if expires:
            until(f"the id has expired on {kind}", has_expired)
        else:
            java.init("id")
            state, producer_id, epoch = java.describe("id")
            eq((state, epoch), ("Empty", 0), f"state and epoch on {kind}")
            owners.add(producer_id, run)
        node.stop()
