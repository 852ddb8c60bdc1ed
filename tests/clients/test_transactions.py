"""Transactions on three brokers are atomic, even if brokers are killed.

Producers write a number to every partition in each transaction, and commit or abort it, while nodes are killed with SIGKILL. Consumers of committed records
must get each committed number exactly once from every partition, and no aborted number. Then Kafka's tool lists and describes transactions, and ends
hanging ones.
"""

import threading
import time
from collections import Counter

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from tests.harness.assertions import eq, has
from tests.harness.cleanup import defer
from tests.harness.cluster import Cluster
from tests.harness.programs import kafka_tool
from tests.harness.topic_creations import admin
from tests.harness.waiting import LIMIT_S, until

PARTITIONS = 4
PRODUCERS = 3


def bootstrap(cluster):
    return ",".join(node.bootstrap for node in cluster.nodes.values())


def retry(operation):
    """Repeats an operation of a producer while its error is retriable."""
    end = time.monotonic() + LIMIT_S
    while True:
        try:
            return operation(5)
        except KafkaException as e:
            if not e.args[0].retriable() or time.monotonic() > end:
                raise


class Writer:
    """Writes numbers in transactions until it is stopped, and stores the outcome of each."""

    def __init__(self, cluster, name):
        self.config = {"bootstrap.servers": bootstrap(cluster), "transactional.id": name, "log_level": 0, "linger.ms": 0, "reconnect.backoff.max.ms": 200}
        self.name, self.error, self.stopping = name, None, threading.Event()
        self.committed, self.unknown = set(), set()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        defer(self.stopping.set)

    def producer(self):
        producer = Producer(self.config)
        retry(producer.init_transactions)
        return producer

    def run(self):
        try:
            producer, number = self.producer(), 0
            while not self.stopping.is_set():
                number += 1
                value = f"{self.name}:{number}"
                try:
                    producer.begin_transaction()
                    for partition in range(PARTITIONS):
                        producer.produce("t", value.encode(), partition=partition)
                    if number % 5:
                        self.unknown.add(value)
                        retry(producer.commit_transaction)
                        self.unknown.remove(value)
                        self.committed.add(value)
                    else:
                        producer.flush(LIMIT_S)
                        retry(producer.abort_transaction)
                except KafkaException as e:
                    if e.args[0].txn_requires_abort():
                        # The entire transaction was aborted.
                        self.unknown.discard(value)
                        retry(producer.abort_transaction)
                    else:
                        producer = self.producer()
        except Exception as e:  # reported by the main thread
            self.error = e

    def count(self):
        if self.error:
            raise self.error
        return len(self.committed)

    def stop(self):
        self.stopping.set()
        self.thread.join(2 * LIMIT_S)
        assert not self.thread.is_alive(), f"{self.name} does not end its last transaction"
        self.count()


def create(cluster, topic, partitions):
    new = NewTopic(topic, partitions, 3, config={"min.insync.replicas": "2"})
    client = admin(*cluster.nodes.values())
    client.create_topics([new], operation_timeout=LIMIT_S)[topic].result()
    cluster.await_topics([topic])


def read(cluster, partition):
    """Returns the committed values of a partition."""
    consumer = Consumer({"bootstrap.servers": bootstrap(cluster), "group.id": "none", "isolation.level": "read_committed", "enable.partition.eof": True,
                         "log_level": 0})
    at = TopicPartition("t", partition, 0)
    consumer.assign([at])
    values, end = [], time.monotonic() + LIMIT_S
    while time.monotonic() < end:
        record = consumer.poll(1)
        if record is None:
            continue
        if not record.error():
            values.append(record.value().decode())
        elif record.error().code() == KafkaError._PARTITION_EOF:
            # This is the last stable offset: open transactions may follow it.
            if consumer.get_watermark_offsets(at, timeout=LIMIT_S)[1] <= consumer.position([at])[0].offset:
                break
            time.sleep(0.1)
    consumer.close()
    return values


def nodes_die(cluster, rounds):
    create(cluster, "t", PARTITIONS)
    writers = [Writer(cluster, f"w{i}") for i in range(PRODUCERS)]

    def more():
        wanted = [writer.count() + 20 for writer in writers]
        until("all producers commit more", lambda: all(writer.count() >= n for writer, n in zip(writers, wanted)))
    more()
    for _ in range(rounds):
        for node in cluster.nodes.values():
            node.kill()
            time.sleep(4)
            node.spawn()
            until(f"{node.node_id} serves again", node.names_a_broker)
            more()
    for writer in writers:
        writer.stop()
    committed = set().union(*(writer.committed for writer in writers))
    unknown = set().union(*(writer.unknown for writer in writers))
    found = [Counter(read(cluster, partition)) for partition in range(PARTITIONS)]
    for partition, values in enumerate(found):
        eq([v for v, n in values.items() if n > 1], [], f"t-{partition}: duplicates")
        eq(sorted(committed - set(values)), [], f"t-{partition}: missing committed values")
        eq(sorted(set(values) - committed - unknown), [], f"t-{partition}: visible aborted values")
        eq(set(values), set(found[0]), f"values of t-{partition} and of t-0")


def hang(cluster, name):
    """Leaves a transaction open that starts at the end of "h"."""
    producer = Producer({"bootstrap.servers": bootstrap(cluster), "transactional.id": name, "transaction.timeout.ms": 600_000, "log_level": 0})
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    offsets = []
    producer.produce("h", b"x", on_delivery=lambda _, record: offsets.append(record.offset()))
    producer.flush(LIMIT_S)
    return producer, offsets[0]


def tool_ends_hanging_transactions(cluster):
    def tool(*args):
        return kafka_tool("transactions", "--bootstrap-server", bootstrap(cluster), *args).stdout

    create(cluster, "h", 1)
    first, _ = hang(cluster, "first")
    has(tool("list"), "first", "Ongoing")
    has(tool("describe", "--transactional-id", "first"), "Ongoing", "h-0", "600000")
    tool("forceTerminateTransaction", "--transactionalId", "first")
    has(tool("describe", "--transactional-id", "first"), "Empty")
    second, start = hang(cluster, "second")
    tool("abort", "--topic", "h", "--partition", "0", "--start-offset", str(start))
    at = tool("describe-producers", "--topic", "h", "--partition", "0")
    assert all(line.split()[-1] == "None" for line in at.splitlines()[1:]), at
    del first, second


@pytest.mark.kafka
@pytest.mark.parametrize(("nodes", "rounds"), [("kkk", 1), pytest.param("kkk", 3, marks=pytest.mark.slow), pytest.param("kka", 1, marks=pytest.mark.slow)])
@pytest.mark.usefixtures("replayed")
@pytest.mark.long
def test_transactions(tmp_path, step, nodes, rounds):
    cluster = Cluster(tmp_path, nodes, broker_session_timeout_ms=3000, broker_heartbeat_interval_ms=300, offsets_topic_replication_factor=3,
                      transaction_state_log_replication_factor=3, transaction_state_log_min_isr=2, transaction_state_log_num_partitions=6)
    cluster.start()
    step("nodes die while transactions end", nodes_die, cluster, rounds)
    step("Kafka's tool ends hanging transactions", tool_ends_hanging_transactions, cluster)
    cluster.stop()
