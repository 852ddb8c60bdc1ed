"""Offsets of partitions, and committed offsets of groups."""

from confluent_kafka import OFFSET_END, OFFSET_INVALID, ConsumerGroupTopicPartitions, TopicPartition
from confluent_kafka.admin import OffsetSpec

from tests.clients.smoke.clients import TIMEOUT_S, numbered, poll, produce, result, unique_name

START_MS = 1_700_000_000_000


def offset_for_time(clients, topic, timestamp_ms):
    (found,) = clients.consumer().offsets_for_times([TopicPartition(topic, 0, timestamp_ms)], timeout=TIMEOUT_S)
    assert found.error is None
    return found.offset


def write_batches(clients, topic, delays_ms):
    producer = clients.producer()
    for delay_ms in delays_ms:
        produce(producer, topic, [b"x"], timestamp=START_MS + delay_ms)


def test_watermarks(clients, topic):
    clients.write(topic, numbered(7))
    assert clients.watermarks(topic) == (0, 7)


def test_offset_out_of_range_is_reset(clients, topic):
    clients.write(topic, numbered(3))
    assert clients.values(topic, 3, start=1000) == numbered(3)


def test_offset_for_a_timestamp(clients, topic):
    write_batches(clients, topic, range(0, 10_000, 1000))
    offsets = {1_600_000_000_000: 0, START_MS: 0, START_MS + 3500: 4, START_MS + 9000: 9, 1_800_000_000_000: OFFSET_END}
    assert {timestamp_ms: offset_for_time(clients, topic, timestamp_ms) for timestamp_ms in offsets} == offsets


def test_offset_for_a_timestamp_within_a_batch(clients, topic):
    producer = clients.producer(linger_ms=300)
    for delay_ms in range(0, 10_000, 1000):
        producer.produce(topic, b"x", partition=0, timestamp=START_MS + delay_ms)
    assert producer.flush(TIMEOUT_S) == 0
    assert offset_for_time(clients, topic, START_MS + 3500) == 4


def test_offset_of_the_largest_timestamp(clients, topic):
    write_batches(clients, topic, [5000, 9000, 7000])
    found = result(clients.admin.list_offsets({TopicPartition(topic, 0): OffsetSpec.max_timestamp()}))
    assert (found.offset, found.timestamp) == (1, START_MS + 9000)


def test_delete_records(clients, topic):
    clients.write(topic, numbered(10))
    assert result(clients.admin.delete_records([TopicPartition(topic, 0, 4)], operation_timeout=TIMEOUT_S)).low_watermark == 4
    assert clients.watermarks(topic) == (4, 10)
    assert [record.offset() for record in clients.read(topic, 6)] == list(range(4, 10))


def test_group_resumes_at_its_committed_offset(clients, topic):
    group, values = unique_name(), numbered(10)
    clients.write(topic, values)
    first = clients.member(group, topic)
    records = poll(first, 6)
    assert [record.value() for record in records] == values[:6]
    first.commit(message=records[-1], asynchronous=False)
    assert first.committed([TopicPartition(topic, 0)], timeout=TIMEOUT_S)[0].offset == 6
    first.close()
    assert [record.value() for record in poll(clients.member(group, topic), 4)] == values[6:]


def test_commit_with_metadata(clients):
    topic, consumer = clients.create_topic(2), clients.consumer()
    consumer.commit(offsets=[TopicPartition(topic, 0, 42, "note")], asynchronous=False)
    committed, other = consumer.committed([TopicPartition(topic, 0), TopicPartition(topic, 1)], timeout=TIMEOUT_S)
    assert (committed.offset, committed.metadata, other.offset) == (42, "note", OFFSET_INVALID)


def test_admin_alters_and_lists_group_offsets(clients):
    topic, group = clients.create_topic(2), unique_name()
    result(clients.admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, 5), TopicPartition(topic, 1, 6)])]))
    listed = result(clients.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))
    assert sorted((one.partition, one.offset) for one in listed.topic_partitions) == [(0, 5), (1, 6)]
