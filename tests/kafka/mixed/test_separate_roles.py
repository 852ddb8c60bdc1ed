"""A controller and a broker as two processes, each of kraftig or Apache Kafka, tested with Kafka's tools and kcat."""

import re

import pytest

from tests.harness.assertions import eq, has, one_line
from tests.harness.cluster import LONG_REQUEST_TIMEOUT, Cluster, long_timeouts_file
from tests.harness.programs import KAFKA, output_when_ready
from tests.harness.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.kafka]


class Pair:
    def __init__(self, cluster):
        self.cluster = cluster
        self.controller, self.broker = self.cluster.nodes.values()
        self.patient = long_timeouts_file(self.cluster.base)

    def topics(self):
        has(self.create("a", "--partitions", "3", "--config", "retention.ms=777000").stdout, "Created topic a.")
        self.lists("a")
        r = self.create("a", ok=False)
        has(r.stdout + r.stderr, "Topic 'a' already exists.")
        has(self.broker.kafka("topics", "--describe", "--topic", "a").stdout, "PartitionCount: 3", "retention.ms=777000", "Leader: 2\tReplicas: 2\tIsr: 2")
        self.create("b")
        # The tool queries the broker for the topics to delete.
        self.lists("a", "b")
        self.broker.kafka("topics", "--delete", "--topic", "b")
        self.lists("a")

    def create(self, topic, *args, ok=True):
        return self.broker.kafka("topics", "--command-config", self.patient, "--create", "--topic", topic, *args, ok=ok)

    def lists(self, *topics):
        """Waits until the topic is in the broker's metadata: the broker fetches the record shortly after the controller has responded."""
        until(f"the topics are {topics}", lambda: [name for name in self.broker.kafka("topics", "--list").stdout.split() if name[:2] != "__"] == [*topics])

    def records(self):
        self.produce("one\ntwo\n", "acks=all")
        eq(self.read(), "one\ntwo\n", "what was produced")

    def produce(self, lines, setting):
        self.broker.kcat("-P", "-t", "a", "-p", "1", "-X", setting, stdin=lines)

    def read(self):
        return self.broker.kcat("-C", "-t", "a", "-p", "1", "-o", "beginning", "-e", "-q").stdout

    def producer_ids(self):
        self.produce("three\n", "enable.idempotence=true")
        eq(self.read(), "one\ntwo\nthree\n", "what was produced")

    def quorum(self):
        output = output_when_ready(KAFKA, "metadata-quorum", "--bootstrap-server", self.broker.bootstrap, "describe", "--status")
        has(output, "LeaderId:               1", "CurrentObservers:       [{\"id\": 2,")

    def broker_restarts(self):
        self.broker.stop()
        self.broker.start()
        eq(self.read(), "one\ntwo\nthree\n", "what was produced")
        self.create("c")
        self.lists("a", "c")

    def controller_restarts(self):
        self.controller.stop()
        self.produce("four\n", "acks=all")
        self.controller.spawn()
        # The broker forwards the request as soon as possible, and again if the response is lost: then the topic of the first attempt may exist.
        r = self.create("d", ok=False)
        assert re.search(r"Created topic d\.|Topic 'd' already exists\.", r.stdout + r.stderr), one_line(r.stdout + r.stderr)
        self.lists("a", "c", "d")
        eq(self.read(), "one\ntwo\nthree\nfour\n", "what was produced")

    def stop(self):
        before = len(self.broker.output())
        self.cluster.stop()
        # The nodes must have stopped cleanly, not after a timeout.
        output = self.broker.output()[before:]
        assert "The controlled shutdown" not in output, one_line(output)


@pytest.mark.parametrize(("controller", "broker"), [("k", "k"), ("k", "a"), ("a", "k")])
def test_controller_and_broker_as_two_processes(step, tmp_path, controller, broker):
    with Cluster(tmp_path, controllers=controller, brokers=broker, num_partitions=2, **LONG_REQUEST_TIMEOUT) as cluster:
        pair = Pair(cluster)
        for check in (pair.topics, pair.records, pair.producer_ids, pair.quorum, pair.broker_restarts, pair.controller_restarts, pair.stop):
            step(check.__name__.replace("_", " "), check)
