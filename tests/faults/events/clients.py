"""The clients of a topic with one partition, and what they experience after an event."""

import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, Self

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

from tests.harness.cluster import Cluster, Member
from tests.harness.waiting import LIMIT_S

SEGMENT_RECORDS = 10
ROLL_MS = 500
REQUEST_S = 3


class Outcome(NamedTuple):
    """The defaults are the best outcome."""

    starts: bool = True
    missing: int = 0  # records that the event has left intact, and that a consumer from the beginning does not get
    wrong: int = 0  # records that were not written at their offset, or that arrive twice
    reaches_end: bool = True  # before anything new is written
    gets_new_record: bool = True
    has_commit: bool = True
    group_works: bool = True  # a member joins, gets the new record, and commits

    def worse_than(self, other: Outcome) -> list[str]:
        """Returns the names of the fields that are worse."""
        return [name for name, own, theirs in zip(self._fields, self, other) if (own < theirs if isinstance(own, bool) else own > theirs)]


def client_config(cluster: Cluster) -> dict[str, object]:
    servers = ",".join(node.bootstrap for node in cluster.brokers.values())
    return {"bootstrap.servers": servers, "log_level": 0, "reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}


def holds_within(limit_s: float, condition: Callable[[], object]) -> bool:
    """Like `until`, for a condition that may remain false. An error of a client counts as false."""
    end = time.monotonic() + limit_s
    while time.monotonic() < end:
        with suppress(KafkaException):
            if condition():
                return True
        time.sleep(0.02)
    return False


class Reader:
    """A consumer that verifies checksums. Unless it joins its group, it reads partition 0 from the beginning."""

    def __init__(self, cluster: Cluster, topic: str, group: str = "none", joins: bool = False, isolation: str = "read_uncommitted"):
        self.partition = TopicPartition(topic, 0, OFFSET_BEGINNING)
        self.records: list[tuple[int, bytes]] = []  # offset and value
        self.is_at_end = False
        self.consumer = Consumer(client_config(cluster) | {
            "group.id": group, "session.timeout.ms": 6000, "heartbeat.interval.ms": 500, "enable.auto.commit": False, "auto.offset.reset": "earliest",
            "isolation.level": isolation, "enable.partition.eof": True, "check.crcs": True, "fetch.wait.max.ms": 50, "fetch.error.backoff.ms": 100})
        if joins:
            self.consumer.subscribe([topic])
        else:
            self.consumer.assign([self.partition])

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.consumer.close()

    def poll(self) -> Self:
        for message in self.consumer.consume(10_000, 0.02):
            if not message.error():
                self.records.append((message.offset(), message.value()))
                self.is_at_end = False
            elif message.error().code() == KafkaError._PARTITION_EOF:
                self.is_at_end = True
        return self

    def offsets(self) -> set[int]:
        return {offset for offset, _ in self.records}

    def gets(self, value: bytes, limit_s: float = LIMIT_S) -> bool:
        return holds_within(limit_s, lambda: any(found == value for _, found in self.poll().records))

    def committed(self) -> int:
        """Returns the offset of its group, which is negative if there is none."""
        return int(self.consumer.committed([self.partition], REQUEST_S)[0].offset)

    def commits(self, offset: int, limit_s: float = LIMIT_S) -> bool:
        def is_stored() -> bool:
            self.poll().consumer.commit(offsets=[TopicPartition(self.partition.topic, 0, offset)], asynchronous=False)
            return self.committed() == offset
        return holds_within(limit_s, is_stored)


class Topic:
    """A topic with one partition, a group of the same name, and all that was written to them."""

    def __init__(self, cluster: Cluster, name: str):
        self.cluster, self.name = cluster, name
        self.written: dict[int, bytes] = {}  # the acknowledged values, by offset
        self.required: set[int] = set()  # the offsets that a consumer must get
        self.may_repeat = False  # whether a producer without idempotence may have sent a record again to a new leader
        self.min_commit: int | None = None
        self.received = 0  # the number of old records that the consumer of `observe` got
        self.timestamp_ms = int(time.time() - 3600) * 1000

    def directory(self, node: Member) -> Path:
        return node.dirs[0] / f"{self.name}-0"

    def send(self, values: list[bytes], limit_s: float = LIMIT_S) -> dict[int, bytes]:
        """Writes with acks=all, and returns what was acknowledged. Each call begins a segment, if `log.roll.ms` is ROLL_MS."""
        def on_delivery(error: KafkaError | None, message: Message) -> None:
            if not error:
                acknowledged[message.offset()] = message.value()

        acknowledged: dict[int, bytes] = {}
        self.timestamp_ms += 2 * ROLL_MS
        producer = Producer(client_config(self.cluster) | {"enable.idempotence": True, "message.timeout.ms": int(limit_s * 1000)})
        producer.list_topics(self.name, limit_s)  # otherwise it looks the topic up only after a second
        for number, value in enumerate(values):
            producer.produce(self.name, value, b"%d" % (number or self.timestamp_ms), 0, on_delivery=on_delivery, timestamp=self.timestamp_ms)
        producer.flush(limit_s)
        self.written |= acknowledged
        return acknowledged

    def write(self, segments: int, is_required: bool = True) -> None:
        """Writes segments that have the same keys, except in their first records."""
        for _ in range(segments):
            acknowledged = self.send([b"%d of %d" % (number, self.timestamp_ms) for number in range(SEGMENT_RECORDS)])
            assert len(acknowledged) == SEGMENT_RECORDS, f"{self.name} has acknowledged only {acknowledged}"
            if is_required:
                self.required |= set(acknowledged)

    def commit(self, is_required: bool = True) -> None:
        """Commits the middle of the written records."""
        offset = len(self.written) // 2
        with Reader(self.cluster, self.name, self.name) as reader:
            assert reader.commits(offset), f"the group {self.name} cannot commit"
        if is_required:
            self.min_commit = offset

    def count_wrong(self, records: list[tuple[int, bytes]]) -> int:
        def expected(offset: int) -> bytes | None:
            return self.written.get(offset, self.written.get(offset + 1) if self.may_repeat else None)

        previous = [-1, *(offset for offset, _ in records)]
        return sum(offset <= before or expected(offset) != value for before, (offset, value) in zip(previous, records))

    def observe(self, limit_s: float = LIMIT_S) -> Outcome:
        """Reads the topic from its beginning and as a member of its group, and writes a record. Each step may take `limit_s`."""
        with Reader(self.cluster, self.name) as reader, Reader(self.cluster, self.name, self.name, joins=True) as member:
            # The high watermark of a new leader can be below the records at first.
            holds_within(limit_s, lambda: reader.poll().is_at_end and self.required <= reader.offsets())
            reaches_end, self.received, wrong = reader.is_at_end, len(reader.records), self.count_wrong(reader.records)
            has_commit = holds_within(limit_s, lambda: self.min_commit is None or member.committed() >= self.min_commit)
            has_joined = holds_within(limit_s, lambda: member.poll().is_at_end)

            value, acknowledged = b"new at %d" % self.timestamp_ms, {}
            with suppress(KafkaException):
                acknowledged = self.send([value], limit_s)
            gets_new_record = bool(acknowledged) and reader.gets(value, limit_s)
            group_works = has_joined and gets_new_record and member.gets(value, limit_s) and member.commits(max(acknowledged) + 1, limit_s)
            return Outcome(True, len(self.required - reader.offsets()), wrong, reaches_end, gets_new_record, has_commit, group_works)

    def unavailable(self) -> Outcome:
        """Returns the outcome if the nodes do not start."""
        return Outcome(False, len(self.required), 0, False, False, False, False)
