"""Transactions with a Kafka broker as coordinator, and a kraftig broker as leader of the partition.

Producers of both versions (librdkafka adds partitions itself, for Kafka's producer the broker adds them) commit and abort, the kraftig broker is killed during
a transaction, and a Kafka broker becomes leader.
"""

import pytest
from confluent_kafka import KafkaException, Producer

from tests.harness.assertions import eq
from tests.harness.cluster import Cluster
from tests.harness.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
TOPIC, STATE, KAFKA, OURS = "t", "__transaction_state", 2, 3
COUNT = 500


class Scenario:
    def __init__(self, cluster):
        self.cluster = cluster
        self.committed = []

    def leads(self, broker):
        until(f"broker {broker} leads", lambda: self.cluster[KAFKA].topics()[TOPIC][0].leader == broker)

    def producer(self, transactional_id):
        created = Producer({"bootstrap.servers": self.cluster[KAFKA].bootstrap, "transactional.id": transactional_id, "linger.ms": 0})
        created.init_transactions()
        return created

    def write(self, to, *values):
        for value in values:
            to.produce(TOPIC, value, partition=0)
        assert to.flush(60) == 0, "records are left"

    def read(self, broker=OURS):
        """Returns the records that a read_committed consumer gets, without those of Kafka's own tool."""
        found = self.cluster[broker].kcat("-C", "-t", TOPIC, "-p", 0, "-e", "-q", "-X", "isolation.level=read_committed").stdout.split()
        return [value for value in found if len(value) < 20], len([value for value in found if len(value) >= 20])

    def create(self):
        self.cluster[KAFKA].kafka("topics", "--create", "--topic", STATE, "--replica-assignment", KAFKA, "--config", "cleanup.policy=compact")
        self.cluster[KAFKA].kafka("topics", "--create", "--topic", TOPIC, "--replica-assignment", f"{OURS}:{KAFKA}")
        self.leads(OURS)

    def commit_and_abort(self):
        one = self.producer("one")
        for number in range(6):
            one.begin_transaction()
            values = [f"{number}-{i}" for i in range(3)]
            self.write(one, *values)
            if number % 2:
                one.abort_transaction()
            else:
                one.commit_transaction()
                self.committed.extend(values)
        eq(self.read()[0], self.committed, "records")

    def fence(self):
        former = self.producer("fenced")
        former.begin_transaction()
        self.write(former, "late")
        self.producer("fenced")
        try:
            self.write(former, "later")
            former.commit_transaction()
        except KafkaException:
            eq(self.read()[0], self.committed, "records")
            return
        raise AssertionError("the former producer commits")

    def produce_with_java(self):
        """Its producer uses `transaction.version` 2, with an epoch for each transaction."""
        self.cluster[KAFKA].kafka("producer-perf-test", "--topic", TOPIC, "--num-records", COUNT, "--record-size", 20, "--throughput", -1, "--producer-props",
                                  f"bootstrap.servers={self.cluster[KAFKA].bootstrap}", "--transactional-id", "own", "--transaction-duration-ms", 20)
        eq(self.read(), (self.committed, COUNT), "records")

    def kill(self):
        one = self.producer("killed")
        one.begin_transaction()
        self.write(one, "before")
        self.cluster[OURS].kill()
        self.cluster.start(OURS)
        self.write(one, "after")
        one.commit_transaction()
        self.committed.extend(["before", "after"])
        eq(self.read()[0], self.committed, "records")

    def follow(self):
        """The Kafka broker can use the records that it copied from ours."""
        self.cluster[OURS].stop()
        self.leads(KAFKA)
        eq(self.read(KAFKA), (self.committed, COUNT), "records")


@pytest.mark.usefixtures("replayed")
def test_kafka_coordinates_transactions(step, tmp_path):
    with Cluster(tmp_path, controllers="k", brokers="ak", transaction_state_log_num_partitions=1, replica_lag_time_max_ms=3000) as cluster:
        scenario = Scenario(cluster)
        step("our broker leads", scenario.create)
        step("transactions are committed and aborted", scenario.commit_and_abort)
        step("a former producer is fenced", scenario.fence)
        step("Kafka's own producer writes in transactions", scenario.produce_with_java)
        step("a transaction survives a kill", scenario.kill)
        step("a Kafka broker continues", scenario.follow)
        step("no node logs an error", eq, cluster.logged_errors(), [], "errors")
