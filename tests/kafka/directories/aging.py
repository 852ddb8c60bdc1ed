"""Workloads that leave in Kafka's log directories what long use would: transactions, compaction, deleted records, retention, groups."""

import random
import time

from confluent_kafka import ConsumerGroupTopicPartitions, Producer, TopicPartition
from confluent_kafka.admin import (AclBinding, AclOperation, AclPermissionType, AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource,
                                   NewTopic, ResourcePatternType, ResourceType, ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion)

from tests.harness.assertions import eq
from tests.harness.contents import CODECS
from tests.harness.programs import kafka_tool
from tests.harness.records import parse_batches
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.directories import files
from tests.kafka.directories.reads import START_MS

# Configuration for Kafka only, so that processes that normally take days complete within seconds.
OVERRIDES = {
    "log.cleaner.backoff.ms": 100,
    "log.initial.task.delay.ms": 0,
    "log.retention.check.interval.ms": 200,
    "log.index.size.max.bytes": 65536,
    "transaction.state.log.num.partitions": 2,
    "transaction.max.timeout.ms": 86_400_000,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
FOREVER = {"retention.ms": "-1"}
SMALL = {**FOREVER, "segment.ms": "60000"}  # based on the timestamps of the records: a new segment every twelve records
COMPACT = {**SMALL, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.001", "delete.retention.ms": "0"}
AT_REST = "1"  # a dirty ratio that no log exceeds: the log is no longer compacted
TOPICS = {
    "transactions": (3, {**FOREVER, "segment.bytes": "1048576"}),
    "compacted": (2, COMPACT),
    "compacted-transactions": (1, {**COMPACT, "segment.ms": "50"}),
    "interrupted": (len(files.INTERRUPTED), {**COMPACT, "min.cleanable.dirty.ratio": AT_REST}),
    "deleted-records": (3, SMALL),
    "segments": (1, SMALL),
    "retained": (1, {**SMALL, "retention.bytes": "4000"}),
    "formats": (len(files.FORMATS), SMALL),
    "appended": (1, {**FOREVER, "message.timestamp.type": "LogAppendTime"}),
    "gone-in-first-run": (2, FOREVER),
    "gone-in-second-run": (2, FOREVER),
}
GROUPS = ("group-a", "group-b")


def wait_all(futures):
    """Waits for the futures of an admin client."""
    for future in futures.values():
        future.result(LIMIT_S)


class Workload:
    """The clients of a running node."""

    def __init__(self, node, seed):
        self.node, self.random = node, random.Random(seed)
        self.admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
        self.left_open = []

    def create(self, topics):
        wait_all(self.admin.create_topics([NewTopic(n, p, 1, config=c) for n, (p, c) in topics.items()]))

    def delete(self, topic):
        self.admin.delete_topics([topic])[topic].result(LIMIT_S)
        until(f"{topic} is deleted", lambda: not files.partition_dirs(self.node, f"{topic}-[0-9]"), every_s=0.05)

    def set(self, topic, **configs):
        entries = [ConfigEntry(k.replace("_", "."), v, incremental_operation=AlterConfigOpType.SET) for k, v in configs.items()]
        wait_all(self.admin.incremental_alter_configs([ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=entries)]))

    def producer(self, codec="none", **config):
        config = {k.replace("_", "."): v for k, v in config.items()}
        return Producer({"bootstrap.servers": self.node.bootstrap, "log_level": 0, "compression.type": codec, "linger.ms": 1000, "enable.idempotence": True, **config})

    def transactional_producer(self, id, codec="none"):
        producer = self.producer(codec, transactional_id=id, transaction_timeout_ms=86_400_000)
        producer.init_transactions(LIMIT_S)
        return producer

    def batch(self, producer, topic, partition, rows):
        """Writes one batch: rows are (key, value, time after the start in ms)."""
        errors = []
        for key, value, ms in rows:
            headers = [("n", str(ms)), ("empty", b""), ("null", None)] if ms % 3 == 0 else []
            producer.produce(topic, value, key, partition, timestamp=START_MS + ms, headers=headers, on_delivery=lambda e, _: e and errors.append(e.str()))
        eq(producer.flush(LIMIT_S), 0, "undelivered")
        eq(errors, [], "delivery errors")

    def fill(self, topic, partition, count, keys=None, first=0):
        """Writes `count` records with intervals of 5 s, in batches of one to nine, with every codec. `keys` is the number of different keys; with
        keys, one value in ten is null."""
        producers = [self.producer(codec, enable_idempotence=i % 2 == 0) for i, codec in enumerate(CODECS)]
        at = first
        while at < first + count:
            n = min(self.random.randint(1, 9), first + count - at)
            rows = []
            for i in range(at, at + n):
                key = f"key {self.random.randrange(keys)}" if keys else self.random.choice((None, b"", f"key {i}"))
                rows.append((key, None if keys and self.random.random() < 0.1 else f"{topic} {i} {self.random.random()}" * 5, i * 5000))
            self.batch(self.random.choice(producers), topic, partition, rows)
            at += n

    def transactions(self, topic, partitions, steps, size, name):
        """Runs several concurrent producers, whose transactions start and end at any time; a producer without transactions writes in between."""
        producers = [self.transactional_producer(f"{name}-{codec}", codec) for codec in CODECS[:4]]
        plain, open_ = self.producer(), set()
        for step in range(steps):
            index = self.random.randrange(len(producers) + 1)
            p = producers[index] if index < len(producers) else plain
            rows = [(f"key {self.random.randrange(9)}", self.random.randbytes(size), step * 1000 + i) for i in range(self.random.randint(1, 4))]
            if p is not plain and index not in open_:
                p.begin_transaction()
                open_.add(index)
            self.batch(p, topic, self.random.randrange(partitions), rows)
            if index in open_ and self.random.random() < 0.25:
                open_.discard(index)
                self.end(p)
        for index in open_:
            self.end(producers[index])

    def end(self, producer):
        if self.random.random() < 0.5:
            producer.commit_transaction(LIMIT_S)
        else:
            producer.abort_transaction(LIMIT_S)

    def leave_open(self, topic, partition, name):
        """Leaves a transaction open; other transactions follow it."""
        p = self.transactional_producer(name)
        p.begin_transaction()
        self.batch(p, topic, partition, [("open", f"{name} {i}", i) for i in range(3)])
        self.left_open.append(p)  # a clean end of the producer would abort it

    def roll(self, topic, partition, value, later=0):
        """Writes two batches that each start a new segment, so that everything before the second one can be compacted. Transaction markers have the
        current time, so these batches must be later."""
        producer, now = self.producer(), int(time.time() * 1000) - START_MS + later
        for i in range(1, 3):
            self.batch(producer, topic, partition, [("last", value, now + i * 120_000)])

    def compact(self, topic, partitions):
        """Waits until the log has been compacted up to the active segment, twice: the first pass marks tombstones, the second removes them."""
        for again in range(2):
            for p in range(partitions):
                self.roll(topic, p, str(again), again * 300_000)
            self.wait_for_cleaner(topic, partitions)

    def wait_for_cleaner(self, topic, partitions):
        until(f"{topic} is compacted", lambda: all(files.cleaned(self.node, topic, p) for p in range(partitions)), every_s=0.05)

    def commit(self, offset):
        def succeeds(group, first):
            at = [TopicPartition("deleted-records", p, first + p) for p in range(3)]
            result = self.admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, at)])[group].result(LIMIT_S)
            return not any(partition.error for partition in result.topic_partitions)

        for i, group in enumerate(GROUPS):
            until(f"the offsets of {group} are committed", lambda: succeeds(group, offset + i), every_s=0.1)

    def committed(self):
        found = {}
        for group in GROUPS:
            response = self.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result(LIMIT_S)
            found[group] = sorted((p.topic, p.partition, p.offset) for p in response.topic_partitions)
        return found

    # ---------- the first run
    def first_run(self):
        self.create(TOPICS)
        for p in range(2):
            self.fill("compacted", p, 100, keys=12)
        self.fill("segments", 0, 500)
        self.fill("retained", 0, 200)
        self.fill("appended", 0, 30)
        for p in range(3):
            self.fill("deleted-records", p, 60)
        for topic in ("gone-in-first-run", "gone-in-second-run"):
            self.fill(topic, 0, 20)
        self.transactions("transactions", 3, 120, 20_000, "first")
        self.leave_open("transactions", 0, "left-open")
        self.transactions("transactions", 3, 30, 20_000, "behind")
        self.transactions("compacted-transactions", 1, 60, 100, "compacted")
        for topic, partitions in (("compacted", 2), ("compacted-transactions", 1)):
            self.compact(topic, partitions)
            self.set(topic, min_cleanable_dirty_ratio=AT_REST)
        self.delete_records()
        until("retention removes segments", lambda: not files.segment(self.node, "retained-0", 0).exists(), every_s=0.05)
        self.set("retained", retention_bytes="-1")
        self.commit(10)
        partitions = len(files.INTERRUPTED)
        for p in range(partitions):
            self.fill("interrupted", p, 60, keys=7)
        self.transactions("interrupted", partitions, 100, 100, "interrupted")
        for p in range(partitions):
            self.roll("interrupted", p, "last")
        self.delete("gone-in-first-run")

    def delete_records(self):
        """Deletes records up to the middle of a batch, up to the end of the log, and up to the start of a segment."""
        bases = files.bases(self.node, "deleted-records-1")
        at = [TopicPartition("deleted-records", p, offset) for p, offset in enumerate((self.inside_a_batch("deleted-records-0"), bases[2], -1))]
        wait_all(self.admin.delete_records(at))

    def inside_a_batch(self, partition):
        """Returns an offset that is the first one neither of a batch nor of a segment."""
        for base in files.bases(self.node, partition)[2:]:
            for batch in parse_batches(files.segment(self.node, partition, base).read_bytes()):
                if base < batch.base_offset < batch.last_offset:
                    return batch.last_offset
        raise AssertionError(f"{partition} has no batch of several records")

    # ---------- the second run
    def second_run(self):
        """Continues with the existing data, and creates topics that are missing in the metadata backup."""
        self.create({"late": (2, SMALL)})
        for p in range(2):
            self.fill("late", p, 40)
        for p in range(TOPICS["formats"][0] - 1):  # the last partition still has an old format at its end
            self.batch(self.producer("gzip" if p % 2 else "none"), "formats", p, [(f"new {i}", "of the newest format", i) for i in range(5)])
        self.transactions("transactions", 3, 40, 20_000, "second")
        self.leave_open("transactions", 1, "left-open-too")
        self.batch(self.producer(), "transactions", 1, [("behind", f"{i}", i) for i in range(4)])
        self.delete("gone-in-second-run")
        self.commit(20)

    def compact_interrupted(self):
        self.set("interrupted", min_cleanable_dirty_ratio=COMPACT["min.cleanable.dirty.ratio"])
        self.wait_for_cleaner("interrupted", len(files.INTERRUPTED))
        self.set("interrupted", min_cleanable_dirty_ratio=AT_REST)

    def write_security_metadata(self):
        """Writes data that exists only in the metadata log: ACLs, SCRAM credentials, quotas, client metrics."""
        acl = AclBinding(ResourceType.TOPIC, "private", ResourcePatternType.LITERAL, "User:alice", "*", AclOperation.READ, AclPermissionType.ALLOW)
        wait_all(self.admin.create_acls([acl]))
        scram = UserScramCredentialUpsertion("alice", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), b"secret")
        self.admin.alter_user_scram_credentials([scram])["alice"].result(LIMIT_S)
        where = ("--bootstrap-server", self.node.bootstrap)
        kafka_tool("configs", *where, "--alter", "--add-config", "consumer_byte_rate=100000000", "--entity-type", "users", "--entity-name", "alice")
        kafka_tool("client-metrics", *where, "--alter", "--name", "all", "--metrics", "org.apache.kafka.", "--interval", "60000")
