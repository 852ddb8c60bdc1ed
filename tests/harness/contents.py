"""Writes data to a node's directory with any server, and verifies it later."""
import random
import time

from confluent_kafka import Consumer, Producer, TopicCollection, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewTopic
from tests.harness.assertions import eq
from tests.harness.waiting import LIMIT_S

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


class Contents:
    """Topics and their records, written in rounds and verified."""

    def __init__(self, node):
        self.node = node
        self.ids = {}
        self.records = {}  # (topic, partition) -> [(key, value)] by offset
        self.rounds = 0
        self.random = random.Random(1)

    def connect(self):
        self.admin = AdminClient({"bootstrap.servers": self.node.bootstrap, "log_level": 0})

    def write(self):
        """Writes a topic of three partitions for each round, with small segments, and every codec with and without idempotence; deletes one topic."""
        self.rounds += 1
        name, gone = f"round-{self.rounds}", f"gone-{self.rounds}"
        for f in self.admin.create_topics([NewTopic(name, 3, 1, config={"segment.bytes": "1048576", "retention.ms": "777000000"}), NewTopic(gone, 1, 1)]).values():
            f.result(LIMIT_S)
        kept = sorted({*self.ids, name})
        self.await_topics({*kept, gone})
        for topic in kept:
            for i, codec in enumerate(CODECS):
                self.produce(topic, i % 3, codec, idempotent=i % 2 == 0)
        self.admin.delete_topics([gone])[gone].result(LIMIT_S)
        self.await_topics(kept)
        self.ids = {t: d.topic_id for t, d in self.described(kept).items()}

    def await_topics(self, topics):
        """Waits until the broker's metadata contains exactly these topics: a Kafka broker replays changes shortly after its controller has
        acknowledged them."""
        end = time.monotonic() + LIMIT_S
        while (shown := self.topics()) != sorted(topics) and time.monotonic() < end:
            time.sleep(0.01)
        eq(shown, sorted(topics), "topics")

    def topics(self):
        return sorted(t for t in self.admin.list_topics(timeout=LIMIT_S).topics if not t.startswith("__"))

    def described(self, topics):
        return {t: f.result(LIMIT_S) for t, f in self.admin.describe_topics(TopicCollection(topics)).items()}

    def await_leaders(self, topics):
        """Waits until the three partitions of each topic have a leader."""
        end = time.monotonic() + LIMIT_S
        while True:
            described = self.described(topics)
            found = {t: [(p.id, p.leader and p.leader.id) for p in d.partitions] for t, d in described.items()}
            if all(f == [(0, 1), (1, 1), (2, 1)] for f in found.values()):
                return described
            assert time.monotonic() < end, f"partitions and leaders: {found}"
            time.sleep(0.1)

    def produce(self, topic, partition, codec, idempotent):
        rows = self.records.setdefault((topic, partition), [])
        p = Producer({"bootstrap.servers": self.node.bootstrap, "compression.type": codec, "enable.idempotence": idempotent, "linger.ms": 5,
                      "batch.size": 20000, "message.timeout.ms": LIMIT_S * 1000, "request.timeout.ms": LIMIT_S * 1000, "log_level": 0, "max.in.flight": 1})
        errors = []
        first = len(rows)
        for i in range(300):
            value = f"{codec} {i} ".encode() + self.random.randbytes(5000)
            rows.append((str(i).encode(), value))
            p.produce(topic, value, key=str(i), partition=partition,
                      on_delivery=lambda e, m, want=first + i: errors.append(f"{e or m.offset()} for {want}") if e or m.offset() != want else None)
            p.poll(0)
        eq(p.flush(LIMIT_S), 0, "undelivered")
        eq(errors[:3], [], "delivery errors, unexpected offsets")

    def verify(self):
        self.await_topics(self.ids)
        described = self.await_leaders(list(self.ids))
        for topic, d in described.items():
            eq(str(d.topic_id), str(self.ids[topic]), f"id of {topic}")
            r = ConfigResource(ConfigResource.Type.TOPIC, topic)
            configs = self.admin.describe_configs([r])[r].result(LIMIT_S)
            eq([configs[k].value for k in ("segment.bytes", "retention.ms")], ["1048576", "777000000"], f"settings of {topic}")
        for (topic, partition), want in self.records.items():
            eq(self.read(topic, partition, len(want)), want, f"records of {topic}-{partition}")
            self.verify_middle(topic, partition, want)

    def consumer(self, topic, partition, offset):
        c = Consumer({"bootstrap.servers": self.node.bootstrap, "group.id": "interop", "enable.auto.commit": False, "log_level": 0, "check.crcs": True})
        c.assign([TopicPartition(topic, partition, offset)])
        return c

    def read(self, topic, partition, n):
        c = self.consumer(topic, partition, 0)
        rows = []
        while len(rows) < n:
            got = c.consume(n - len(rows), LIMIT_S)
            if not got:
                break
            for m in got:
                assert m.error() is None, f"{topic}-{partition}: {m.error()}"
                eq(m.offset(), len(rows), f"offset in {topic}-{partition}")
                rows.append((m.key(), m.value()))
        _, end = c.get_watermark_offsets(TopicPartition(topic, partition), timeout=LIMIT_S)
        c.close()
        eq(end, n, f"high watermark of {topic}-{partition}")
        return rows

    def verify_middle(self, topic, partition, want):
        """Reads from the middle, which requires the offset index."""
        at = len(want) // 2
        c = self.consumer(topic, partition, at)
        m = c.poll(LIMIT_S)
        c.close()
        assert m is not None and m.error() is None, f"nothing from offset {at} of {topic}-{partition}: {m and m.error()}"
        eq((m.offset(), m.key(), m.value()), (at, *want[at]), f"record {at} of {topic}-{partition}")
