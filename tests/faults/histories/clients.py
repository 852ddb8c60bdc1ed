"""Clients that record their operations: producers, readers of all partitions, and members of a group that commits offsets.

The operations are described in anomalies.py; each is one line of JSON."""
import itertools
import json
import random
import threading
import time
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.cleanup import defer
from tests.harness.waiting import LIMIT_S

TOPIC, GROUP = "numbers", "members"
PARTITIONS = range(3)
MAX_RECORD_BYTES = 20_000
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
# Only these errors mean that a record was not appended, also not by an earlier attempt.
NEVER_APPENDED = {KafkaError.MSG_SIZE_TOO_LARGE}
# The coordinator returns these errors to clients that are not members (any more, or yet), and while it loads its log: the commit was rejected.
REFUSED = {KafkaError.ILLEGAL_GENERATION, KafkaError.UNKNOWN_MEMBER_ID, KafkaError.REBALANCE_IN_PROGRESS, KafkaError.STALE_MEMBER_EPOCH,
           KafkaError.COORDINATOR_LOAD_IN_PROGRESS}

LOST_S = 10  # after this time without a known broker, the library will not find one any more


class History:
    def __init__(self, file: Path):
        self.operations: list[dict] = []
        self.file = file.open("w", buffering=1 << 16)
        self.lock = threading.Lock()
        self.started = time.monotonic()
        defer(self.file.flush)

    def now(self) -> float:
        return round(time.monotonic() - self.started, 6)

    def add(self, op: str, **what: Any) -> None:
        with self.lock:
            entry = {"op": op, "at": self.now(), **what}
            self.operations.append(entry)
            self.file.write(json.dumps(entry) + "\n")

    def count(self, op: str, **wanted: Any) -> int:
        with self.lock:
            return sum(one["op"] == op and all(one.get(key) == value for key, value in wanted.items()) for one in self.operations)


class Client:
    """A client that runs in its own thread until it is stopped.

    While all brokers are fenced, their metadata contains no broker. librdkafka may then drop all of them and never connect again (its issue 5301): `lost`
    detects that, and the client is recreated."""

    def __init__(self, history: History, name: str, servers: str, **config: Any):
        self.history, self.name = history, name
        self.failure: Exception | None = None
        self.config = {"bootstrap.servers": servers, "client.id": name, "log_level": 0, "reconnect.backoff.ms": 50, "reconnect.backoff.max.ms": 500,
                       "topic.metadata.refresh.interval.ms": 2000, "error_cb": self.on_error, "statistics.interval.ms": 1000, "stats_cb": self.on_statistics, **config}
        self.none_since: float | None = None  # since when the library has had no broker
        self.incarnation = 0
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run_and_catch, daemon=True)

    def on_error(self, error: KafkaError) -> None:
        """Callback for errors of the library; only fatal errors matter."""
        if error.fatal():
            self.history.add("reset", client=self.name, why=str(error))

    def on_statistics(self, statistics: str) -> None:
        self.none_since = None if json.loads(statistics)["brokers"] else self.none_since or time.monotonic()

    def lost(self) -> bool:
        return self.none_since is not None and time.monotonic() > self.none_since + LOST_S

    def new_incarnation(self) -> None:
        self.none_since = None
        self.incarnation += 1

    def start(self) -> Any:
        self.thread.start()
        defer(self.stopping.set)
        return self

    def run_and_catch(self) -> None:
        try:
            self.run()
        except Exception as error:  # reported when the client ends
            self.failure = error

    def run(self) -> None:
        raise NotImplementedError

    def end(self) -> None:
        self.stopping.set()
        self.thread.join(LIMIT_S)
        assert not self.thread.is_alive(), f"{self.name} does not end"
        if self.failure:
            raise self.failure


class Writer(Client):
    """An idempotent producer that sends records without waiting for acknowledgements. With `alone`, it waits for the result of each record, has a short
    timeout, and occasionally sends a record that is too large."""

    def __init__(self, history: History, name: str, servers: str, every_s: float, alone: bool = False, rng: random.Random | None = None):
        super().__init__(history, name, servers, acks="all", **{
            "enable.idempotence": True, "linger.ms": 2, "compression.type": CODECS[sum(name.encode()) % len(CODECS)], "retry.backoff.ms": 50,
            "retry.backoff.max.ms": 500, "request.timeout.ms": 3000, "socket.timeout.ms": 4000, "message.timeout.ms": 3000 if alone else 2 * LIMIT_S * 1000,
        })
        self.every_s, self.alone, self.rng = every_s, alone, rng or random.Random(name)
        self.numbers = itertools.count()
        self.pending = 0
        self.last: dict[int, int] = {}  # offset of the last acknowledged record of each partition
        self.acknowledged_at = 0.0  # when the last acknowledged record was sent
        self.begin()

    def begin(self) -> None:
        self.new_incarnation()
        self.producer = Producer(self.config)

    def run(self) -> None:
        while not self.stopping.is_set():
            self.send(self.rng.choice(PARTITIONS))
            self.producer.poll(self.every_s)
            while self.alone and self.pending:
                self.producer.poll(0.1)
            self.recreate_if_lost()
        end = time.monotonic() + LIMIT_S
        while self.producer.flush(1):
            assert time.monotonic() < end, f"{self.name}: {self.pending} records without an outcome"
            self.recreate_if_lost()

    def recreate_if_lost(self) -> None:
        if self.lost():
            self.producer.purge()
            self.producer.flush(LIMIT_S)
            self.begin()

    def send(self, partition: int) -> None:
        value = f"{self.name}/{self.incarnation}.{next(self.numbers)}"
        size = MAX_RECORD_BYTES * 2 if self.alone and self.rng.random() < 0.03 else self.rng.randrange(200)
        sent = self.history.now()

        def on_delivery(error: KafkaError | None, message: Message) -> None:
            self.pending -= 1
            if error is None:
                self.acknowledged_at = max(self.acknowledged_at, sent)
                if (offset := message.offset()) is not None and offset >= 0:
                    self.last[partition] = offset
                else:
                    offset = None
                self.history.add("sent", client=self.name, partition=partition, value=value, outcome="acknowledged", offset=offset)
            else:
                outcome = "failed" if error.code() in NEVER_APPENDED else "unknown"
                self.history.add("sent", client=self.name, partition=partition, value=value, outcome=outcome, offset=None, error=error.name())

        self.history.add("send", client=self.name, partition=partition, value=value)
        self.pending += 1
        self.producer.produce(TOPIC, f"{value} {self.rng.randbytes(size // 2).hex()}", partition=partition, on_delivery=on_delivery)


assignments = itertools.count(1)


def value_of(message: Message) -> str:
    return message.value().partition(b" ")[0].decode(errors="replace")


class Reader(Client):
    """Reads all partitions from the beginning. With `hops`, it seeks to a random earlier offset every few seconds. With enable.partition.eof it also
    reports the position at the end, which may follow control records."""

    def __init__(self, history: History, name: str, servers: str, hops: bool = False, topic: str = TOPIC, partitions: range = PARTITIONS, **config: Any):
        super().__init__(history, name, servers, **{
            "group.id": "none", "enable.auto.commit": False, "auto.offset.reset": "error", "fetch.wait.max.ms": 200, "socket.timeout.ms": 5000,
            "fetch.error.backoff.ms": 50, **config,
        })
        self.hops, self.rng, self.topic = hops, random.Random(name), topic
        self.following = dict.fromkeys(partitions, 0)
        self.assignment: dict[int, int] = {}

    def run(self) -> None:
        while not self.stopping.is_set():
            self.new_incarnation()
            self.read_until_lost()

    def read_until_lost(self) -> None:
        consumer = Consumer(self.config)
        self.assign(consumer)
        hop_at = time.monotonic() + 5
        while not self.stopping.is_set() and not self.lost():
            self.read(consumer)
            if self.hops and time.monotonic() > hop_at:
                self.following = {p: max(0, offset - self.rng.randint(0, 500)) for p, offset in self.following.items()}
                self.assign(consumer)
                hop_at = time.monotonic() + self.rng.uniform(1, 8)
        consumer.close()

    def assign(self, consumer: Consumer) -> None:
        for p, offset in self.following.items():
            self.assignment[p] = next(assignments)
            self.history.add("assign", assignment=self.assignment[p], client=self.name, partition=p, offset=offset)
        consumer.assign([TopicPartition(self.topic, p, offset) for p, offset in self.following.items()])

    def read(self, consumer: Consumer) -> None:
        records: dict[int, list] = defaultdict(list)
        ends = {}
        for message in consumer.consume(500, 0.1):
            if message.error() is None:
                records[message.partition()].append([message.offset(), value_of(message)])
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ends[message.partition()] = message.offset()
            elif message.error().code() == KafkaError._AUTO_OFFSET_RESET:
                self.history.add("reset", client=self.name, why=f"partition {message.partition()} at {self.following}: {message.error()}")
        for p, found in records.items():
            self.history.add("poll", assignment=self.assignment[p], client=self.name, partition=p, records=found)
            self.following[p] = found[-1][0] + 1
        for p, end in ends.items():
            self.following[p] = max(self.following[p], end)


class Group(Client):
    """A group member that commits the offsets of the records that it has read; it is recreated from time to time."""

    def __init__(self, history: History, name: str, servers: str, protocol: str):
        own = {"session.timeout.ms": 6000, "heartbeat.interval.ms": 500} if protocol == "classic" else {}
        # Otherwise a repeated commit could be followed by a late copy of it, after the next commit.
        super().__init__(history, name, servers, **{
            "group.id": GROUP, "group.protocol": protocol, "enable.auto.commit": False, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 200,
            "socket.timeout.ms": 60_000, "fetch.error.backoff.ms": 50, **own,
        })
        self.rng = random.Random(name)
        self.assignment: dict[int, int] = {}

    def run(self) -> None:
        while not self.stopping.is_set():
            self.new_incarnation()
            consumer = Consumer(self.config)
            consumer.subscribe([TOPIC], on_assign=self.assigned, on_revoke=self.revoked, on_lost=self.revoked)
            end = time.monotonic() + self.rng.uniform(10, 60)
            while time.monotonic() < end and not self.stopping.is_set() and not self.lost() and self.read_and_commit(consumer):
                pass
            consumer.close()

    def assigned(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            self.assignment[p.partition] = next(assignments)
            self.history.add("assign", assignment=self.assignment[p.partition], client=self.name, partition=p.partition, offset=None)

    def revoked(self, _: Consumer, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            self.assignment.pop(p.partition, None)

    def read_and_commit(self, consumer: Consumer) -> bool:
        """Reads and commits some records. Returns whether the member can continue. If the result of a commit is unknown, the member is recreated, so
        that a late copy of the commit cannot follow the next one."""
        following = {}
        end = time.monotonic() + 0.5
        while time.monotonic() < end:
            message = consumer.poll(0.1)
            if message is not None and message.error() is None:
                p, offset = message.partition(), message.offset()
                self.history.add("poll", assignment=self.assignment[p], client=self.name, partition=p, records=[[offset, value_of(message)]])
                following[p] = (offset + 1, self.assignment[p])
        # The partitions that were revoked meanwhile belong to another member.
        mine = {p: offset for p, (offset, assignment) in following.items() if self.assignment.get(p) == assignment}
        if not mine:
            return True
        begun = self.history.now()
        try:
            errors = {p.partition: p.error for p in consumer.commit(offsets=[TopicPartition(TOPIC, p, offset) for p, offset in mine.items()], asynchronous=False)}
        except KafkaException as error:
            errors = dict.fromkeys(mine, error.args[0])
        known = True
        for p, offset in mine.items():
            why = errors.get(p)
            outcome = "acknowledged" if why is None else "failed" if why.code() in REFUSED else "unknown"
            known &= outcome != "unknown"
            self.history.add("commit", assignment=self.assignment.get(p), client=self.name, partition=p, offset=offset, begun=begun, outcome=outcome,
                             error=why and why.name())
        return known


class Churn(Client):
    """Creates topics, writes to them and deletes them, so that faults also occur while nodes create and delete partitions."""

    def run(self) -> None:
        for n in itertools.count():
            if self.stopping.wait(0.5):
                return
            name, admin = f"gone-{n}", AdminClient({key: self.config[key] for key in ("bootstrap.servers", "log_level")})
            try:
                admin.create_topics([NewTopic(name, 2, 3)], operation_timeout=5, request_timeout=6)[name].result()
                producer = Producer({**self.config, "message.timeout.ms": 3000})
                for i in range(20):
                    producer.produce(name, b"gone", partition=i % 2)
                producer.flush(1)
                admin.delete_topics([name], operation_timeout=5, request_timeout=6)[name].result()
            except KafkaException as error:  # requests may fail during faults
                self.history.add("churn", client=self.name, topic=name, error=error.args[0].name())
            else:
                self.history.add("churn", client=self.name, topic=name)


def wait(what: str, condition: Callable[[], Any]) -> bool:
    """Waits for a condition, and returns whether it holds. A timeout is no failure here, as the check of the history reports its consequences."""
    end = time.monotonic() + LIMIT_S
    while not (holds := condition()) and time.monotonic() < end:
        time.sleep(0.1)
    if not holds:
        print(f"timed out waiting until {what}")
    return bool(holds)
