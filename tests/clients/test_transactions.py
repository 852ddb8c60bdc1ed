#!/usr/bin/env python3
"""Transactions on three brokers: they are atomic, even if brokers are killed.

    transactions.py [--quick] [--nodes kkk|kks|...] [--rounds N]

Starts three combined nodes, each of kraftig (k) or Kafka (s). Producers write a number to every partition in each transaction, and commit or abort it, while
nodes are killed with SIGKILL. Consumers of committed records must get each committed number exactly once from every partition, and no aborted number. Then
Kafka's tool lists and describes transactions, and ends hanging ones.
"""

import threading
import time
from collections import Counter

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.cluster import Cluster
from tests.harness.assertions import eq, has
from tests.harness.node import Checks, arguments
from tests.harness.programs import kafka_tool
from tests.harness.waiting import LIMIT_S, until

PARTITIONS = 4
PRODUCERS = 3

a = arguments(
    __doc__,
    quick={"action": "store_true", "help": "the short form: each node dies once"},
    nodes={"default": "kkk", "help": "what the nodes are (kkk)"},
    rounds={"type": int, "default": 3, "help": "how often each node is killed (3)"},
)
check = Checks()


class Writer:
    """Writes numbers in transactions until it is stopped, and stores the outcome of each."""

    def __init__(self, name):
        self.name, self.ends, self.error = name, False, None
        self.committed, self.aborted, self.unknown = set(), set(), set()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def producer(self):
        conf = {"bootstrap.servers": bootstrap, "transactional.id": self.name, "log_level": 0, "linger.ms": 0, "reconnect.backoff.max.ms": 200}
        producer = Producer(conf)
        self.insist(producer.init_transactions)
        return producer

    def insist(self, ask):
        """Repeats an operation while its error is retriable."""
        end = time.monotonic() + LIMIT_S
        while True:
            try:
                return ask(5)
            except KafkaException as e:
                if not e.args[0].retriable() or time.monotonic() > end:
                    raise

    def run(self):
        try:
            producer, number = self.producer(), 0
            while not self.ends:
                number += 1
                value = f"{self.name}:{number}"
                try:
                    producer.begin_transaction()
                    for partition in range(PARTITIONS):
                        producer.produce("t", value.encode(), partition=partition)
                    if number % 5:
                        self.unknown.add(value)
                        self.insist(producer.commit_transaction)
                        self.unknown.remove(value)
                        self.committed.add(value)
                    else:
                        producer.flush(LIMIT_S)
                        self.aborted.add(value)
                        self.insist(producer.abort_transaction)
                except KafkaException as e:
                    if e.args[0].txn_requires_abort():
                        # The entire transaction was aborted.
                        self.unknown.discard(value)
                        self.aborted.add(value)
                        self.insist(producer.abort_transaction)
                    else:
                        producer = self.producer()
        except Exception as e:  # reported by the main thread
            self.error = e

    def count(self):
        if self.error:
            raise self.error
        return len(self.committed)

    def stop(self):
        self.ends = True
        self.thread.join(2 * LIMIT_S)
        assert not self.thread.is_alive(), f"{self.name} does not end its last transaction"
        self.count()


def create(topic, partitions):
    new = NewTopic(topic, partitions, 3, config={"min.insync.replicas": "2"})
    admin.create_topics([new], operation_timeout=LIMIT_S)[topic].result()
    cluster.shows([topic])


def read(partition):
    """Returns the committed values of a partition."""
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "none", "isolation.level": "read_committed", "enable.partition.eof": True, "log_level": 0})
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


def nodes_die():
    create("t", PARTITIONS)
    writers = [Writer(f"w{i}") for i in range(PRODUCERS)]

    def more():
        wanted = [writer.count() + 20 for writer in writers]
        until("all producers commit more", lambda: all(writer.count() >= n for writer, n in zip(writers, wanted)))
    more()
    rounds = 1 if a.quick else a.rounds
    for one in range(rounds):
        for node in cluster.nodes.values():
            node.kill()
            time.sleep(4)
            node.spawn()
            until(f"{node.node_id} serves again", node.names_a_broker)
            more()
        # On a busy machine, Kafka may need a minute to start.
        print(f"  each node has died {one + 1} of {rounds} times", flush=True)
    for writer in writers:
        writer.stop()
    committed = set().union(*(writer.committed for writer in writers))
    unknown = set().union(*(writer.unknown for writer in writers))
    found = [Counter(read(partition)) for partition in range(PARTITIONS)]
    for partition, values in enumerate(found):
        eq([v for v, n in values.items() if n > 1], [], f"t-{partition}: what is there more than once")
        eq(sorted(committed - set(values)), [], f"t-{partition}: committed, and not there")
        eq(sorted(set(values) - committed - unknown), [], f"t-{partition}: aborted, and there")
        eq(set(values), set(found[0]), f"t-{partition} and t-0 have the same")
    print(f"  {len(committed)} committed, {len(unknown)} unknown", flush=True)


def tool(*args, **kw):
    return kafka_tool("transactions", "--bootstrap-server", bootstrap, *args, **kw).stdout


def hang(name):
    """Leaves a transaction open that starts at the end of "h"."""
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "transaction.timeout.ms": 600_000, "log_level": 0})
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    offsets = []
    producer.produce("h", b"x", on_delivery=lambda _, record: offsets.append(record.offset()))
    producer.flush(LIMIT_S)
    return producer, offsets[0]


def tools_end_what_hangs():
    create("h", 1)
    first, _ = hang("first")
    has(tool("list"), "first", "Ongoing")
    has(tool("describe", "--transactional-id", "first"), "Ongoing", "h-0", "600000")
    tool("forceTerminateTransaction", "--transactionalId", "first")
    has(tool("describe", "--transactional-id", "first"), "Empty")
    second, start = hang("second")
    tool("abort", "--topic", "h", "--partition", "0", "--start-offset", str(start))
    at = tool("describe-producers", "--topic", "h", "--partition", "0")
    assert all(line.split()[-1] == "None" for line in at.splitlines()[1:]), at
    del first, second


cluster = Cluster(
    a.dir, a.nodes, broker_session_timeout_ms=3000, broker_heartbeat_interval_ms=300, offsets_topic_replication_factor=3,
    transaction_state_log_replication_factor=3, transaction_state_log_min_isr=2, transaction_state_log_num_partitions=6,
)
bootstrap = ",".join(node.bootstrap for node in cluster.nodes.values())
cluster.start()
admin = AdminClient({"bootstrap.servers": bootstrap, "log_level": 0})
check("nodes die while transactions end", nodes_die)
check("Kafka's tool ends what hangs", tools_end_what_hangs)
cluster.stop()
check.finish()
