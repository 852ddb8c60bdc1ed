#!/usr/bin/env python3
"""Switches directories with unfinished transactions between Kafka and kraftig: both must end them in the same way.

    transactions_dirs.py [--server kraftig|stock] [--only CASE ...] [--break]

Two brokers share the partitions of a topic. Whenever they stop or are killed, transactions of every kind remain (KINDS): open ones, completed ones, and
decided ones whose markers the second broker has not received. Kafka takes them over from Kafka, then kraftig from Kafka, and Kafka from kraftig.
Consumers must get exactly the committed records, and the state of each transactional id and group must be the same as after the takeover by Kafka from
Kafka. A case consists of a `transaction.version` and the way in which the brokers end; `expired` tests ids that have expired on the previous node.

  --break   shows that the check can fail: the last decisions are missing in the log of transactions
"""
import os
import time
from functools import partial
from typing import NamedTuple

from confluent_kafka.admin import AdminClient, NewTopic

from tests.kafka.directories.reads import OffsetSpec, Reader
from tests.harness.cluster import Cluster
from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.directories.transactional_producers import LONG_MS, TOPIC, Producers, group_at, idempotent_id, stable_offset

STATE, OFFSETS = "__transaction_state", "__consumer_offsets"
SHORT_S = 10


class Kind(NamedTuple):
    """A kind of transaction that remains when the brokers end."""
    commits: bool | None  # how its producer ended it, if at all
    is_heard: bool  # whether the second broker received the outcome
    same_goes_on: bool  # whether the same producer continues; otherwise a new one with the same transactional id
    counts: bool  # whether its records must be read in the end


KINDS = {
    "committed": Kind(True, True, False, True),
    "aborted": Kind(False, True, False, False),
    "commits": Kind(True, False, True, True),
    "aborts": Kind(False, False, True, False),
    "open": Kind(None, False, True, True),
    "fenced": Kind(None, False, False, False),
}
CASES = {"2-killed": (2, "killed"), "2-stopped": (2, "stopped"), "1-killed": (1, "killed"), "0-stopped": (0, "stopped")}

a = arguments(__doc__, only={"nargs": "+", "choices": [*CASES, "expired"], "default": [*CASES, "expired"]}, **{"break": {"action": "store_true"}})
breaks = getattr(a, "break")
check = Checks()


class Owners:
    """Records which producer has which producer id: no id may be assigned twice."""

    def __init__(self) -> None:
        self.of: dict[int, object] = {}

    def add(self, producer_id: int, owner: object) -> None:
        eq(self.of.setdefault(producer_id, owner), owner, f"the owner of producer id {producer_id}")


class Directories:
    """The directories of two brokers, and their remaining transactions."""

    def __init__(self, name: str, version: int, how: str):
        self.how, self.life = how, 0
        self.cluster = Cluster(
            a.dir / name, combined="s", brokers="s", offsets_topic_num_partitions=2, transaction_state_log_num_partitions=1,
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
        for created in admin.create_topics(new).values():
            created.result(LIMIT_S)
        self.cluster.shows(places)

    # ---------- remaining transactions
    def left(self) -> list[tuple[str, Kind, Producers, str, str]]:
        """Returns (name, kind, producers, transactional id, group) for each kind. The coordinator of the groups is the second broker."""
        # A librdkafka producer caches the state of an unavailable group coordinator, and waits for it forever. Therefore none of them continues.
        kinds = [(client, name, kind) for client in self.clients for name, kind in KINDS.items() if client == "java" or name != "open"]
        found = [(f"{name}-{client}", kind._replace(same_goes_on=kind.same_goes_on and client == "java"), self.clients[client]) for client, name, kind in kinds]
        return [(name, kind, producers, f"{name}-{self.life}", group_at(1, f"{name}-{self.life}")) for name, kind, producers in found]

    def alone(self) -> list[tuple[str, Producers, str, str]]:
        """Returns (name, producers, transactional id, group) for transactions that are never ended. The coordinator of the groups is the first
        broker."""
        ids = [(f"alone-{name}", client, f"alone-{name}-{self.life}-{self.left_s}") for name, client in self.clients.items()]
        return [] if breaks else [(name, client, id, group_at(0, id)) for name, client, id in ids]

    def leave(self) -> None:
        """Leaves transactions of every kind, while one broker ends before the other."""
        self.life += 1
        self.clients["librdkafka"] = Producers("librdkafka", self.first.bootstrap)
        for _, kind, client, id, group in self.left():
            client.init(id, SHORT_S * 1000 if breaks and kind.commits is not None else LONG_MS)
            client.begin(id)
            client.write(id, id, group, 1)
            if kind.is_heard:
                client.end(id, kind.commits)
            self.committed += [id] * kind.counts
        for node in self.cluster.nodes.values():
            for _ in range(2):
                self.owners.add(idempotent_id(node.port), object())
        log = self.first.dirs[0] / f"{STATE}-0" / f"{0:020}.log"
        undecided = log.stat().st_size
        self.second.end(self.how)
        for _, kind, client, id, _ in self.left():
            if kind.commits is not None and not kind.is_heard:
                client.end(id, kind.commits)
        self.leave_alone()
        self.clients["librdkafka"].kill()
        if breaks:
            os.truncate(log, undecided)

    def leave_alone(self) -> None:
        """Leaves open transactions on the first broker, which ends before their timeout."""
        while True:
            began = time.monotonic()
            for _, client, id, group in self.alone():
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
        said: dict[str, tuple] = {}
        for name, kind, client, id, group in self.left():
            at_first = self.java.describe(id)[::2] if kind.commits is None else self.ended(id)
            said[name] = at_first, stable_offset(self.second.port, group)
            if not kind.same_goes_on:
                client.init(id)
            if kind.commits is not None or not kind.same_goes_on:
                client.begin(id)
            client.write(id, f"{id}+", group, 2)
            client.end(id, True)
            self.committed.append(f"{id}+")
            said[name] += self.ended(id), stable_offset(self.second.port, group)
        for name, _, id, group in self.alone():
            said[name] = self.ended(id), stable_offset(self.first.port, group)
        self.clients["librdkafka"].kill()
        return said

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
            eq(sorted(wrong), [], f"{at}: what is missing or too much")
            eq(values, sorted(self.committed), f"{at}: records")

    def close(self) -> None:
        self.java.kill()
        self.cluster.kill()


def same(said: dict[str, tuple], stock: dict[str, tuple]) -> None:
    eq({name: what for name, what in said.items() if what != stock[name]}, {name: what for name, what in stock.items() if what != said[name]}, "it and stock")


def takes_over(name: str) -> None:
    dirs = Directories(name, *CASES[name])
    said = None
    try:
        if not (check(f"{name}: stock makes the topics", dirs.create) and check(f"{name}: stock leaves transactions", dirs.leave)):
            return
        lives = [(a.server, "it")] if breaks else [("kafka", "kafka"), (a.server, "it"), ("kafka", "stock again")]
        for kind, who in lives:
            found = check(f"{name}: {who} ends them", dirs.end, kind)
            if not found:
                return
            check(f"{name}: readers of {who} get what was committed", dirs.read)
            if said:
                check(f"{name}: {who} says what stock said", same, found, said)
            said = said or found
            if who != lives[-1][1] and not check(f"{name}: {who} leaves transactions", dirs.leave):
                return
    finally:
        dirs.close()


def expired() -> None:
    """A transactional id that has expired on the previous node starts again, with a new producer id."""
    node = Node("kafka", a.dir / "expired", transaction_state_log_num_partitions=1, transaction_remove_expired_transaction_cleanup_interval_ms=200)
    java, owners = Producers("java", node.bootstrap), Owners()

    def begins(life: int) -> None:
        java.init("id")
        state, producer_id, epoch = java.describe("id")
        eq((state, epoch), ("Empty", 0), "state and epoch")
        owners.add(producer_id, life)

    def forgets() -> None:
        def is_forgotten() -> bool:
            try:
                return not java.describe("id")
            except AssertionError as error:
                return "TransactionalIdNotFound" in str(error)
        until("the id is forgotten", is_forgotten)

    node.format()
    for life, kind in enumerate(("kafka", a.server, "kafka", "kafka", a.server)):
        is_forgetful = life % 2
        node.kind = kind
        node.configure(transactional_id_expiration_ms=1 if is_forgetful else None)
        what = ("forgets an id", forgets) if is_forgetful else ("does not know the id", partial(begins, life))
        if not all(check(f"expired: {kind} {name}", step) for name, step in (("starts", node.start), what, ("stops", node.stop))):
            break
    java.kill()


for case in list(CASES)[:1] if breaks else a.only:
    expired() if case == "expired" else takes_over(case)
check.finish()
