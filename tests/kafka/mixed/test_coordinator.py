#!/usr/bin/env python3
"""Transactions with a Kafka broker as coordinator, and a kraftig broker as leader of the partition.

Producers of both versions (librdkafka adds partitions itself, for Kafka's producer the broker adds them) commit and abort, the kraftig broker is killed during
a transaction, and a Kafka broker becomes leader. Needs kcat, confluent-kafka, Java and Maven. Prints "ok NAME" or "FAILED NAME why" for each check, and the
totals in the last line.
"""
from tests.harness.cluster import HARMLESS, Cluster
from confluent_kafka import KafkaException, Producer
from tests.harness.assertions import eq
from tests.harness.node import Checks, arguments
from tests.harness.waiting import until

TOPIC, STATE, STOCK, OURS = "t", "__transaction_state", 2, 3
COUNT = 500

a = arguments(__doc__)
check = Checks()
cluster = Cluster(a.dir, controllers="k", brokers="sk", offsets_topic_replication_factor=1, transaction_state_log_replication_factor=1,
                  transaction_state_log_min_isr=1, transaction_state_log_num_partitions=1, replica_lag_time_max_ms=3000)
committed: list[str] = []


def leads(broker):
    until(f"broker {broker} leads", lambda: cluster[STOCK].topics()[TOPIC][0].leader == broker)


def producer(transactional_id):
    made = Producer({"bootstrap.servers": cluster[STOCK].bootstrap, "transactional.id": transactional_id, "linger.ms": 0})
    made.init_transactions()
    return made


def write(to, *values):
    for value in values:
        to.produce(TOPIC, value, partition=0)
    assert to.flush(60) == 0, "records are left"


def read(broker=OURS):
    """Returns the records that a read_committed consumer gets, without those of Kafka's own tool."""
    found = cluster[broker].kcat("-C", "-t", TOPIC, "-p", 0, "-e", "-q", "-X", "isolation.level=read_committed").stdout.split()
    return [value for value in found if len(value) < 20], len([value for value in found if len(value) >= 20])


def create():
    cluster[STOCK].kafka("topics", "--create", "--topic", STATE, "--replica-assignment", STOCK, "--config", "cleanup.policy=compact")
    cluster[STOCK].kafka("topics", "--create", "--topic", TOPIC, "--replica-assignment", f"{OURS}:{STOCK}")
    leads(OURS)


def commit_and_abort():
    one = producer("one")
    for number in range(6):
        one.begin_transaction()
        values = [f"{number}-{i}" for i in range(3)]
        write(one, *values)
        if number % 2:
            one.abort_transaction()
        else:
            one.commit_transaction()
            committed.extend(values)
    eq(read()[0], committed, "records")


def fence():
    former = producer("fenced")
    former.begin_transaction()
    write(former, "late")
    producer("fenced")
    try:
        write(former, "later")
        former.commit_transaction()
    except KafkaException:
        eq(read()[0], committed, "records")
        return
    raise AssertionError("the former producer commits")


def kafkas_own():
    """Its producer uses `transaction.version` 2, with an epoch for each transaction."""
    cluster[STOCK].kafka("producer-perf-test", "--topic", TOPIC, "--num-records", COUNT, "--record-size", 20, "--throughput", -1, "--producer-props",
                         f"bootstrap.servers={cluster[STOCK].bootstrap}", "--transactional-id", "own", "--transaction-duration-ms", 20)
    eq(read(), (committed, COUNT), "records")


def kill():
    one = producer("killed")
    one.begin_transaction()
    write(one, "before")
    cluster[OURS].kill()
    cluster.start(OURS)
    write(one, "after")
    one.commit_transaction()
    committed.extend(["before", "after"])
    eq(read()[0], committed, "records")


def follow():
    """The Kafka broker can use the records that it copied from ours."""
    cluster[OURS].stop()
    leads(STOCK)
    eq(read(STOCK), (committed, COUNT), "records")


with cluster:
    check("our broker leads", create)
    check("transactions are committed and aborted", commit_and_abort)
    check("a former producer is fenced", fence)
    check("Kafka's own producer writes in transactions", kafkas_own)
    check("a transaction outlives a kill", kill)
    check("a stock broker goes on", follow)
    check("no node complains", lambda: eq(cluster.complaints(HARMLESS), [], "errors"))
check.finish()
