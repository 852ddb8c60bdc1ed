"""Consumers of the Python libraries. Each has its default settings, but starts at the log start offset."""

import asyncio
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import closing

import aiokafka
import confluent_kafka
import kafka

from tests.clients.aged.topic import Record, Records, Topic
from tests.harness.waiting import LIMIT_S

POLL_MS = 50


def polls() -> Iterator[None]:
    deadline = time.monotonic() + LIMIT_S
    while time.monotonic() < deadline:
        yield
    raise TimeoutError(f"the consumer has not reached the end in {LIMIT_S} s")


def read_with_librdkafka(topic: Topic, level: str, end: int) -> Records:
    consumer = confluent_kafka.Consumer({"bootstrap.servers": topic.bootstrap, "group.id": str(uuid.uuid4()), "isolation.level": level})
    try:
        # Without a known leader, it would look up the first offset only after 500 ms.
        consumer.list_topics(topic.name, LIMIT_S)
        consumer.assign([confluent_kafka.TopicPartition(topic.name, 0, confluent_kafka.OFFSET_BEGINNING)])
        for _ in polls():
            if (message := consumer.poll(POLL_MS / 1000)) is None:
                continue
            if message.error():
                raise confluent_kafka.KafkaException(message.error())
            yield Record.of(message.offset(), message.key(), message.value())
            if message.offset() + 1 >= end:
                return
    finally:
        # It lasts until the pending fetch has timed out.
        threading.Thread(target=consumer.close).start()


def read_with_kafka_python(topic: Topic, level: str, end: int) -> Records:
    partition = kafka.TopicPartition(topic.name, 0)
    with closing(kafka.KafkaConsumer(bootstrap_servers=topic.bootstrap, auto_offset_reset="earliest", isolation_level=level)) as consumer:
        consumer.assign([partition])
        for _ in polls():
            for message in consumer.poll(POLL_MS).get(partition, []):
                yield Record.of(message.offset, message.key, message.value)
            if (consumer.position(partition, POLL_MS) or 0) >= end:
                return


def read_with_aiokafka(topic: Topic, level: str, end: int) -> Records:
    partition = aiokafka.TopicPartition(topic.name, 0)

    async def create() -> aiokafka.AIOKafkaConsumer:
        return aiokafka.AIOKafkaConsumer(bootstrap_servers=topic.bootstrap, auto_offset_reset="earliest", isolation_level=level)

    async def start() -> None:
        await consumer.start()
        consumer.assign([partition])

    with asyncio.Runner() as runner:
        consumer = runner.run(create())
        try:
            runner.run(start())
            for _ in polls():
                for message in runner.run(consumer.getmany(timeout_ms=POLL_MS)).get(partition, []):
                    yield Record.of(message.offset, message.key, message.value)
                if runner.run(asyncio.wait_for(consumer.position(partition), LIMIT_S)) >= end:
                    return
        finally:
            runner.run(consumer.stop())
