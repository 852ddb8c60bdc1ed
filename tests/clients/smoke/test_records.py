"""Producing and fetching."""

import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import TIMESTAMP_CREATE_TIME, TIMESTAMP_LOG_APPEND_TIME, KafkaError, TopicPartition

from tests.clients.smoke.clients import TIMEOUT_S, error_of, numbered, produce
from tests.harness.contents import CODECS
from tests.harness.waiting import LIMIT_S


@pytest.mark.parametrize("codec", CODECS)
def test_compression(clients, topic, codec):
    values = numbered(200, size=300)
    assert clients.write(topic, values, compression_type=codec) == list(range(200))
    assert clients.values(topic, 200) == values


@pytest.mark.parametrize("acks", ["0", "1", "all"])
def test_acks(clients, topic, acks):
    clients.write(topic, numbered(20), acks=acks)
    assert clients.values(topic, 20) == numbered(20)


def test_headers_keys_and_nulls(clients, topic):
    producer, headers = clients.producer(), [("a", b"1"), ("a", b"2"), ("empty", b""), ("null", None)]
    producer.produce(topic, None, key=b"k", headers=headers, partition=0)
    produce(producer, topic, [b""])
    records = clients.read(topic, 2)
    assert records[0].headers() == headers
    assert [(record.key(), record.value()) for record in records] == [(b"k", None), (None, b"")]


def test_create_time(clients, topic):
    produce(clients.producer(), topic, [b"x"], timestamp=1_500_000_000_123)
    assert clients.read(topic, 1)[0].timestamp() == (TIMESTAMP_CREATE_TIME, 1_500_000_000_123)


def test_log_append_time(clients):
    topic = clients.create_topic(config={"message.timestamp.type": "LogAppendTime"})
    produce(clients.producer(), topic, [b"x"], timestamp=1_500_000_000_123)
    kind, timestamp_ms = clients.read(topic, 1)[0].timestamp()
    assert kind == TIMESTAMP_LOG_APPEND_TIME and abs(timestamp_ms / 1000 - time.time()) < LIMIT_S


def test_records_above_the_partition_fetch_limit(clients, topic):
    clients.write(topic, [os.urandom(900_000) for _ in range(8)])
    values = clients.values(topic, 8, fetch_max_bytes=1_000_000, max_partition_fetch_bytes=1000, message_max_bytes=1_000_000)
    assert [len(value) for value in values] == [900_000] * 8


def test_record_above_the_topic_limit_is_rejected(clients):
    topic = clients.create_topic(config={"max.message.bytes": "10000"})
    assert error_of(clients.write, topic, [os.urandom(50_000)]).code() == KafkaError.MSG_SIZE_TOO_LARGE


def test_keyed_records_keep_their_order(clients):
    topic, producer, delivered = clients.create_topic(12), clients.producer(), {}

    def on_delivery(error, record):
        assert not error
        delivered.setdefault(record.partition(), []).append(record.value())

    for i, value in enumerate(numbered(600)):
        producer.produce(topic, value, key=str(i % 37), on_delivery=on_delivery)
    assert producer.flush(TIMEOUT_S) == 0
    assert len([value for values in delivered.values() for value in values]) == 600
    for partition, values in delivered.items():
        assert clients.values(topic, len(values), partition) == values


def test_produce_completes_a_waiting_fetch(clients, topic):
    max_wait_s = 80
    consumer = clients.consumer(fetch_wait_max_ms=max_wait_s * 1000, socket_timeout_ms=max_wait_s * 2000)
    consumer.assign([TopicPartition(topic, 0, 0)])
    consumer.poll(2)
    started = time.monotonic()
    clients.write(topic, [b"x"])
    assert consumer.poll(max_wait_s).error() is None
    assert time.monotonic() - started < max_wait_s / 2


def test_idempotent_producer(clients, topic):
    assert clients.write(topic, numbered(500), enable_idempotence=True) == list(range(500))
    assert clients.values(topic, 500) == numbered(500)


def test_concurrent_producers_lose_nothing(clients, topic):
    written = [numbered(300, f"{producer}-") for producer in range(6)]
    with ThreadPoolExecutor(len(written)) as pool:
        list(pool.map(lambda values: clients.write(topic, values, enable_idempotence=True), written))
    values = clients.values(topic, 1800)
    assert [[value for value in values if value.startswith(b"%d-" % producer)] for producer in range(6)] == written
