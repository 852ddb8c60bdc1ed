"""A cluster with aged topics. Each function with `@history` writes the topic of its name."""

import random
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from tests.clients.aged.topic import (
    LOCAL_START,
    MIB,
    TRANSACTION_TIMEOUT_MS,
    UNCOMMITTED,
    IdempotentProducer,
    Topic,
    TransactionalProducer,
    coordinator,
    data_of,
    send,
    succeed,
)
from tests.harness import damage
from tests.harness.cluster import Cluster
from tests.harness.records import keyed_batch
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.apache.plugin import plugin_keys
from tests.tiering.topic import broker_keys

DAMAGED_BROKER, RESTARTED_BROKER = 2, 3
HOUR_S = 3600
# A segment ends at 1 MiB, or before a batch that is more than an hour younger than its first one.
FULL_SEGMENTS = {"segment_bytes": MIB, "segment_ms": HOUR_S * 1000}
TIERED = {"remote_storage_enable": "true", "local_retention_bytes": 1}
LARGE_BATCHES = {"max_message_bytes": 2 * MIB}
LARGE_VALUE = bytes(MIB + 100_000)  # more than clients fetch from a partition by default
DAMAGED_VALUE = b"a bit of this value is flipped"

HISTORIES: dict[str, tuple[Callable[[Topic], None], dict[str, Any]]] = {}


def history(**arguments: Any) -> Callable:
    """Registers a history with the arguments of its `Topic`."""
    def register(function: Callable[[Topic], None]) -> Callable[[Topic], None]:
        HISTORIES[function.__name__] = function, arguments
        return function
    return register


def values(*keys: str, size: int = 20) -> dict[bytes | None, bytes | None]:
    return {key.encode(): key.encode().ljust(size, b".") for key in keys}


def numbered(prefix: str, count: int, size: int = 20) -> dict[bytes | None, bytes | None]:
    return values(*(f"{prefix} {number}" for number in range(count)), size=size)


def finish_and_compact(topic: Topic) -> None:
    """Appends two segments that stay: the last one of the compaction, and the active one."""
    topic.write(values("last but one"))
    topic.write(values("last"))
    topic.compact()


# ---------- compaction
@history(**FULL_SEGMENTS)
def replaced_segment_ends(topic: Topic) -> None:
    """Each segment begins with records that stay, and ends with batches that are replaced. The second one is replaced entirely."""
    for segment in range(4):
        age_s = 2 * HOUR_S * (4 - segment)
        often = keyed_batch(numbered("often", 10, size=10_000), age_s=age_s)
        if segment != 1:
            topic.write(numbered(f"segment {segment}", 20, size=2000), age_s=age_s)
        for _ in range(10):
            topic.append(often)
    topic.write(values("last"))
    topic.compact()


@history(**FULL_SEGMENTS)
def random_updates(topic: Topic) -> None:
    """Batches lose their first, middle or last records. Every other one is compressed."""
    generator = random.Random(1)
    for number in range(40):
        keys = [f"key {key}" for key in generator.sample(range(300), generator.randint(1, 20))]
        topic.write(values(*keys, size=100 + number), is_compressed=number % 2 == 1, age_s=2 * HOUR_S * (4 - number // 10))
    topic.write(values("last"))
    topic.compact()


@history(**LARGE_BATCHES)
def large_after_replaced(topic: Topic) -> None:
    topic.write(values("replaced"))
    topic.write({b"large": LARGE_VALUE})
    topic.write(values("replaced"))
    finish_and_compact(topic)


@history()
def leader_changes(topic: Topic) -> None:
    """Four leader epochs in a row lose all their records."""
    topic.write(values("first", "second"))
    for _ in range(5):
        topic.change_leader()
        topic.write(values("a", "b"))
    finish_and_compact(topic)


@history()
def purged_tombstones(topic: Topic) -> None:
    """Tombstones are the first batch of the log and of a leader epoch, and part of a batch that stays."""
    topic.write({b"never written": None})
    topic.write(values("a", "b", "c", "stays"))
    topic.change_leader()
    topic.write({b"a": None})
    topic.write({b"b": None})
    topic.write({b"beside a tombstone": b"value", b"c": None})
    finish_and_compact(topic)


@history()
def purged_markers(topic: Topic) -> None:
    """A commit marker and an abort marker are each the first batch of a leader epoch. The producer's last transaction stays."""
    topic.write(values("first", "second"))
    producer = TransactionalProducer(topic)
    for end in (producer.commit, producer.abort):
        producer.write(values("a", "b"))
        topic.change_leader()
        end(is_purged=True)
    producer.write(values("only aborted"))
    producer.abort(is_purged=True)
    producer.write(values("a", "b"))
    producer.commit()
    finish_and_compact(topic)


@history()
def aborted_epoch_starts(topic: Topic) -> None:
    """Aborted batches begin leader epochs. A consumer that missed the end of such a transaction would drop the committed ones after it."""
    topic.write(values("first", "second"))
    producer = TransactionalProducer(topic)
    for number in range(2):
        topic.change_leader()
        producer.write(values("first", "aborted"))
        producer.abort()
        producer.write(values(f"committed {number}"))
        producer.commit()
    finish_and_compact(topic)


@history(**LARGE_BATCHES)
def idle_producers(topic: Topic) -> None:
    """The last batches of active producers stay as headers: two in a row, and then one before a large batch."""
    topic.write(values("first", "second"))
    for _ in range(2):
        IdempotentProducer(topic).write(values("a", "b"))
    topic.write(values("between"))
    producer = TransactionalProducer(topic)
    producer.write(values("aborted"))
    producer.abort()
    IdempotentProducer(topic).write(values("a"))
    topic.write({b"large": LARGE_VALUE})
    topic.write(values("a", "b"))
    finish_and_compact(topic)


@history()
def fenced_producer(topic: Topic) -> None:
    """A purged marker is the only batch of its producer's epoch, so its header stays."""
    topic.write(values("first", "second"))
    producer = TransactionalProducer(topic)
    producer.write(values("aborted"))
    producer.fence(is_purged=True)
    finish_and_compact(topic)


@history()
def empty_before_open_transaction(topic: Topic) -> None:
    """The last two batches below the last stable offset stay as headers. Compaction removes records without a key."""
    topic.write(values("first", "second", "third"))
    for _ in range(2):
        IdempotentProducer(topic).write({None: b"value"})
    TransactionalProducer(topic).write(values("open"))
    topic.write(values("last"))
    topic.compact()


# ---------- deleted prefixes
@history(**FULL_SEGMENTS)
def deleted_prefix(topic: Topic) -> None:
    """The log starts in the middle of a batch, in the middle of its second segment."""
    for number in range(9):
        topic.write(numbered(f"batch {number}", 10), age_s=2 * HOUR_S * (3 - number // 3))
    topic.delete_before(45)


@history()
def deleted_compacted_prefix(topic: Topic) -> None:
    """The log starts in the middle of a batch that is replaced, and that begins a leader epoch."""
    topic.write(values("deleted"))
    topic.change_leader()
    topic.write(values("a", "b", "c"))
    topic.write(values("a", "b", "c"))
    topic.delete_before(2)
    finish_and_compact(topic)


def interleave_transactions(topic: Topic) -> TransactionalProducer:
    first, second = TransactionalProducer(topic, "first"), TransactionalProducer(topic, "second")
    first.write(numbered("aborted", 3))
    second.write(numbered("committed", 3))
    first.write(numbered("also aborted", 3))
    topic.write(values("plain"))
    first.abort()
    first.write(numbered("committed after an abort", 3))
    second.commit()
    first.commit()
    return second


@history()
def deleted_transaction_start(topic: Topic) -> None:
    """The log starts inside an aborted transaction, and ends with an open one."""
    producer = interleave_transactions(topic)
    producer.write(values("open"))
    topic.write(values("last"))
    topic.delete_before(1)


# ---------- tiered storage
def write_tiered_segments(topic: Topic) -> None:
    for number in range(9):
        topic.write(numbered(f"batch {number}", 10, size=1000), age_s=2 * HOUR_S * (3 - number // 3))
    topic.write(values("last"))


@history(**FULL_SEGMENTS, **TIERED)
def tiered(topic: Topic) -> None:
    """The log starts in the middle of a remote batch."""
    write_tiered_segments(topic)
    topic.delete_before(15)


@history(**TIERED)
def tiered_transactions(topic: Topic) -> None:
    """Transactions span remote segments of two leaders."""
    topic.write(values("first"))
    topic.change_leader()
    interleave_transactions(topic)
    topic.write(values("last"))


# ---------- repairs and restarts
@history()
def repaired(topic: Topic) -> None:
    """A compacted log. With kraftig, its leader has replaced a damaged batch by that of the other replica."""
    topic.write(values("replaced"))
    topic.write(values("before"))
    interleave_transactions(topic)
    topic.write({b"damaged": DAMAGED_VALUE})
    topic.write(values("replaced"))
    finish_and_compact(topic)


@history(replicas=(RESTARTED_BROKER,), segment_ms=24 * HOUR_S * 1000)
def restarted_large_segment(topic: Topic) -> None:
    """One segment of 24 MB."""
    batch = keyed_batch(numbered("key", 10, size=24_000))
    for _ in range(100):
        topic.append(batch)


@history(replicas=(RESTARTED_BROKER,), **FULL_SEGMENTS, **TIERED)
def restarted_tiered(topic: Topic) -> None:
    write_tiered_segments(topic)


RESTARTED = [name for name, (_, arguments) in HISTORIES.items() if RESTARTED_BROKER in arguments.get("replicas", ())]


class AgedCluster(Cluster):
    """Node 1 is the controller, a broker, and the coordinator of all groups and transactions. Broker 2 has the second replicas. Broker 3 has only the
    topics that are read after its restarts."""

    def __init__(self, base: Path, server: str):
        (store := base / "remote").mkdir()
        self.is_kafka = server == "kafka"
        # By default, Kafka responds without records if a remote read takes more than 500 ms.
        tiering = plugin_keys(store) | {"remote.fetch.max.wait.ms": LIMIT_S * 1000} if self.is_kafka else {"kraftig.remote.storage.url": f"file://{store}"}
        kind = "a" if self.is_kafka else "k"
        super().__init__(base, combined=kind, brokers=2 * kind, **tiering | broker_keys(1), log_cleaner_backoff_ms=100, auto_leader_rebalance_enable="false",
                         transaction_state_log_num_partitions=1, transaction_max_timeout_ms=TRANSACTION_TIMEOUT_MS, broker_heartbeat_interval_ms=200,
                         broker_session_timeout_ms=LIMIT_S * 1000, replica_lag_time_max_ms=LIMIT_S * 1000, replica_fetch_backoff_ms=20,
                         replica_fetch_wait_max_ms=100, log_cleaner_dedupe_buffer_size=4 * MIB)
        if not self.is_kafka:
            self[DAMAGED_BROKER].configure(**damage.FREQUENT_SCRUBS)
        self.topics: dict[str, Topic] = {}

    def age(self) -> None:
        self.start(1)
        self._create_internal_topics()
        self.start()
        with ThreadPoolExecutor(4) as pool:
            self.topics = {topic.name: topic for topic in pool.map(self._write, HISTORIES)}
        pending = [topic for topic in self.topics.values() if topic.is_compacted]

        def are_compacted() -> bool:
            pending[:] = [topic for topic in pending if not topic.advance_compaction()]
            return not pending
        try:
            until("the topics are compacted", are_compacted, every_s=0.2)
        except AssertionError as error:
            raise AssertionError(f"{error}: {[topic.name for topic in pending]}") from None
        for name, topic in self.topics.items():
            if HISTORIES[name][1].keys() >= TIERED.keys():
                until(f"only the last batch of {name} is local", lambda: topic.offset(LOCAL_START) >= topic.boundaries[-1], every_s=0.1)
        if not self.is_kafka:
            self._damage_and_repair(self.topics["repaired"])
        for topic in self.topics.values():
            topic.await_leader()

    def restart(self) -> None:
        self.stop(RESTARTED_BROKER)
        if self.is_kafka:
            # Its controller would refuse the new process until the session of the old one has expired.
            succeed("the broker is unregistered", lambda: send(self[1], "UnregisterBroker", 0, BrokerId=RESTARTED_BROKER))
        self.start(RESTARTED_BROKER)
        for name in RESTARTED:
            self.topics[name].await_leader()

    def _create_internal_topics(self) -> None:
        """They are on node 1, because no other broker is registered yet."""
        for key_type in (0, 1):
            coordinator(self, "any", key_type)
        write_tiered_segments(Topic(self, "first_tiered", (1,), **FULL_SEGMENTS, **TIERED))
        self.await_topics(["__remote_log_metadata"])

    def _write(self, name: str) -> Topic:
        write, arguments = HISTORIES[name]
        write(topic := Topic(self, name, **arguments))
        return topic

    def _damage_and_repair(self, topic: Topic) -> None:
        self.stop(DAMAGED_BROKER)
        (file,) = (file for file in topic.segments(DAMAGED_BROKER) if DAMAGED_VALUE in file.read_bytes())
        damage.flip(file, file.read_bytes().index(DAMAGED_VALUE))
        self.start(DAMAGED_BROKER)
        until("the replica is repaired", lambda: data_of(topic.stored(DAMAGED_BROKER)) == topic.expected(UNCOMMITTED), every_s=0.1)
        topic.leader = self[DAMAGED_BROKER]
        # The restart has moved all leaders to node 1.
        for other in self.topics.values():
            if other.leader is self[DAMAGED_BROKER]:
                other.elect(DAMAGED_BROKER)
