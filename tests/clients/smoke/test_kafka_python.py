"""kafka-python, which shares no code with librdkafka."""

from contextlib import closing
from itertools import islice

import pytest
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

from tests.clients.smoke.clients import TIMEOUT_S, numbered, unique_name
from tests.harness.contents import CODECS


def producer_of(node, **config):
    return closing(KafkaProducer(bootstrap_servers=node.bootstrap, acks="all", **config))


def consumer_of(node, *topics, **config):
    return closing(KafkaConsumer(*topics, bootstrap_servers=node.bootstrap, auto_offset_reset="earliest", consumer_timeout_ms=TIMEOUT_S * 1000, **config))


def produce(producer, topic, values):
    """Returns the offsets of the records."""
    futures = [producer.send(topic, value, partition=0) for value in values]
    return [future.get(timeout=TIMEOUT_S).offset for future in futures]


@pytest.mark.parametrize("codec", CODECS)
def test_compression(node, topic, codec):
    values = numbered(50, size=300)
    with producer_of(node, compression_type=None if codec == "none" else codec) as producer:
        assert produce(producer, topic, values) == list(range(50))
    with consumer_of(node) as consumer:
        consumer.assign([TopicPartition(topic, 0)])
        assert [record.value for record in islice(consumer, 50)] == values


def test_idempotent_producer(node, topic):
    with producer_of(node, enable_idempotence=True) as producer:
        assert produce(producer, topic, numbered(50)) == list(range(50))


def test_group(node, clients):
    topic = clients.create_topic(2)
    for partition in (0, 1):
        clients.write(topic, numbered(10), partition)
    with consumer_of(node, topic, group_id=unique_name(), enable_auto_commit=False) as consumer:
        assert len(list(islice(consumer, 20))) == 20
        consumer.commit()
        assert [consumer.committed(partition) for partition in consumer.assignment()] == [10, 10]


def test_transactions(node, clients, topic):
    with producer_of(node, transactional_id=unique_name()) as producer:
        producer.init_transactions()
        for value, end in [(b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction)]:
            producer.begin_transaction()
            produce(producer, topic, [value])
            end()
    assert clients.values(topic, 1, extra_s=1.5, isolation_level="read_committed") == [b"committed"]
