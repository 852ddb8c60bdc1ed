"""Clients of confluent-kafka for the smoke tests. In configuration keys, `_` stands for `.`, and the value None selects the library's default."""

import time
import uuid

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.assertions import eq
from tests.harness.cleanup import defer
from tests.harness.waiting import until

TIMEOUT_S = 60  # for one operation of a client


class Clients:
    def __init__(self, node):
        self.bootstrap = node.bootstrap
        self.admin = AdminClient(self.config())

    def config(self, **config):
        return {"bootstrap.servers": self.bootstrap, "log_level": 0} | {key.replace("_", "."): value for key, value in config.items() if value is not None}

    def producer(self, **config):
        return Producer(self.config(**{"message_timeout_ms": 48_000, "linger_ms": 5} | config))

    def consumer(self, group=None, **config):
        """Creates a consumer, which is closed at the end of the test."""
        defaults = {"auto_offset_reset": "earliest", "enable_auto_commit": False, "session_timeout_ms": 6000, "heartbeat_interval_ms": 1000}
        consumer = Consumer(self.config(group_id=group or unique_name(), **defaults | config))
        defer(consumer.close)
        return consumer

    def member(self, group, topic, **config):
        consumer = self.consumer(group, **config)
        consumer.subscribe([topic])
        return consumer

    def topics(self):
        return self.admin.list_topics(timeout=TIMEOUT_S).topics

    def create_topic(self, partitions=1, config=None, name=None):
        name = name or unique_name()
        result(self.admin.create_topics([NewTopic(name, partitions, 1, config=config or {})], operation_timeout=TIMEOUT_S))
        self.wait_for_leaders(name, partitions)
        return name

    def wait_for_leaders(self, name, partitions):
        def has_leaders():
            topic = self.topics().get(name)
            return topic and not topic.error and [partition.leader >= 0 for partition in topic.partitions.values()] == [True] * partitions
        until(f"{name} has {partitions} partitions with leaders", has_leaders)

    def delete_topic(self, name):
        result(self.admin.delete_topics([name], operation_timeout=TIMEOUT_S))
        until(f"{name} is no longer listed", lambda: name not in self.topics())

    def write(self, topic, values, partition=0, **config):
        """Produces records with a new producer. Returns their offsets."""
        return produce(self.producer(**config), topic, values, partition=partition)

    def read(self, topic, count, partition=0, start=0, extra_s=0.0, **config):
        """Reads `count` records of one partition with a new consumer, and any others that arrive within `extra_s` after them."""
        consumer = self.consumer(**config)
        consumer.assign([TopicPartition(topic, partition, start)])
        return poll(consumer, count, extra_s)

    def values(self, *args, **kw):
        return [record.value() for record in self.read(*args, **kw)]

    def watermarks(self, topic):
        return self.consumer().get_watermark_offsets(TopicPartition(topic, 0), timeout=TIMEOUT_S)


def unique_name():
    return f"smoke-{uuid.uuid4().hex[:10]}"


def numbered(count, prefix="v", size=0):
    """Returns different values of at least `size` bytes."""
    return [f"{prefix}{i}".encode().ljust(size, b".") for i in range(count)]


def result(futures):
    """Returns the result of an admin request for one resource."""
    (future,) = futures.values()
    return future.result(TIMEOUT_S)


def error_of(function, *args):
    """Returns the error of a call that must fail."""
    with pytest.raises(KafkaException) as raised:
        function(*args)
    return raised.value.args[0]


def produce(producer, topic, values, partition=0, **fields):
    """Produces records and waits until all are acknowledged. Returns their offsets."""
    deliveries = []
    for value in values:
        producer.produce(topic, value, partition=partition, on_delivery=lambda *delivery: deliveries.append(delivery), **fields)
    eq((producer.flush(TIMEOUT_S), len(deliveries)), (0, len(values)), "pending and delivered records")
    for error, _ in deliveries:
        if error:
            raise KafkaException(error)
    return [record.offset() for _, record in deliveries]


def poll(consumer, count, extra_s=0.0):
    records = []

    def fetch():
        if (record := consumer.poll(0.1)) is not None:
            eq(record.error(), None, "fetch error")
            records.append(record)
        return len(records) >= count

    until(f"{count} records arrive", fetch, every_s=0)
    end = time.monotonic() + extra_s
    while time.monotonic() < end:
        fetch()
    return records


def stable_assignment(consumers, partitions):
    """Polls until each consumer has a partition and each partition has one consumer. Returns the partitions of each."""
    def assignment():
        for consumer in consumers:
            consumer.poll(0.1)
        assigned = [sorted(one.partition for one in consumer.assignment()) for consumer in consumers]
        return all(assigned) and sorted(sum(assigned, [])) == list(range(partitions)) and assigned
    return until(f"{len(consumers)} consumers share {partitions} partitions", assignment, limit=2 * TIMEOUT_S)
