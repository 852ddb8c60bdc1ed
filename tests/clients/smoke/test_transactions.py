"""Transactions on one node."""

from confluent_kafka import OFFSET_INVALID, KafkaError, TopicPartition

from tests.clients.smoke.clients import TIMEOUT_S, error_of, numbered, produce, stable_assignment, unique_name


def transactional(clients, name=None, **config):
    producer = clients.producer(transactional_id=name or unique_name(), **config)
    producer.init_transactions(TIMEOUT_S)
    return producer


def begin(producer, topic, values):
    """Begins a transaction with these records. Returns the producer."""
    producer.begin_transaction()
    produce(producer, topic, values)
    return producer


def test_commit(clients, topic):
    begin(transactional(clients), topic, numbered(5)).commit_transaction(TIMEOUT_S)
    assert clients.values(topic, 5, isolation_level="read_committed") == numbered(5)


def test_aborted_records_are_hidden(clients, topic):
    producer, aborted, committed = transactional(clients), numbered(5, "aborted"), numbered(5, "committed")
    begin(producer, topic, aborted).abort_transaction(TIMEOUT_S)
    begin(producer, topic, committed).commit_transaction(TIMEOUT_S)
    assert clients.values(topic, 5, extra_s=1.5, isolation_level="read_committed") == committed
    assert clients.values(topic, 10, extra_s=0.5, isolation_level="read_uncommitted") == aborted + committed


def test_open_transaction_hides_all_later_records(clients, topic):
    producer = begin(transactional(clients), topic, numbered(3, "open"))
    clients.write(topic, numbered(2, "plain"))
    assert clients.values(topic, 0, extra_s=12, isolation_level="read_committed") == []
    assert len(clients.values(topic, 5, isolation_level="read_uncommitted")) == 5
    producer.commit_transaction(TIMEOUT_S)
    assert len(clients.values(topic, 5, isolation_level="read_committed")) == 5


def test_offsets_are_committed_with_the_transaction(clients):
    source, sink = clients.create_topic(), clients.create_topic()
    clients.write(source, numbered(5))
    consumer, producer = clients.member(unique_name(), source), transactional(clients)
    stable_assignment([consumer], 1)
    for end, offset in [(producer.abort_transaction, OFFSET_INVALID), (producer.commit_transaction, 5)]:
        begin(producer, sink, [b"x"]).send_offsets_to_transaction([TopicPartition(source, 0, 5)], consumer.consumer_group_metadata(), TIMEOUT_S)
        end(TIMEOUT_S)
        assert consumer.committed([TopicPartition(source, 0)], timeout=TIMEOUT_S)[0].offset == offset


def test_new_producer_fences_the_old_one(clients, topic):
    old = begin(transactional(clients, "fenced"), topic, [b"old"])
    new = transactional(clients, "fenced")
    error = error_of(old.commit_transaction, TIMEOUT_S)
    assert error.fatal() or error.code() in (KafkaError._FENCED, KafkaError.INVALID_PRODUCER_EPOCH, KafkaError.PRODUCER_FENCED)
    begin(new, topic, [b"new"]).commit_transaction(TIMEOUT_S)
    assert clients.values(topic, 1, extra_s=1.5, isolation_level="read_committed") == [b"new"]


def test_coordinator_aborts_after_the_transaction_timeout(clients, topic):
    producer = transactional(clients, transaction_timeout_ms=4000, message_timeout_ms=3500)
    begin(producer, topic, [b"stale"])
    clients.write(topic, [b"plain"])
    assert clients.values(topic, 1, isolation_level="read_committed") == [b"plain"]
