"""Replication between two brokers with a kraftig controller: ISR, leaders and placement of replicas.

One broker is killed, stopped and restarted while records are written with acks=all; all of them must exist at the end.
"""

import json

import pytest

from tests.harness.assertions import eq
from tests.harness.cluster import HARMLESS, Cluster
from tests.harness.waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
TOPIC, FIRST, SECOND = "t", 2, 3
# A killed broker registers again well before this time.
SESSION_MS = 60_000

# The error that a broker logs when it gets a replica of an existing topic.
ASSIGNED = r"Expected partition \S+ with topic id \S+ to exist, but it was missing\. Creating"


class Scenario:
    def __init__(self, cluster):
        self.cluster = cluster
        self.written = []

    def partition(self):
        """Returns the partition from the metadata of a running broker."""
        running = next(node for node in self.cluster.brokers.values() if node.alive())
        return running.topics()[TOPIC][0]

    def write(self, broker, count=100):
        values = [f"{len(self.written) + i}" for i in range(count)]
        self.cluster[broker].kcat("-P", "-t", TOPIC, "-p", 0, "-X", "acks=all", stdin="\n".join(values) + "\n")
        self.written.extend(values)

    def is_led(self, by, in_sync):
        until(f"broker {by} leads and {in_sync} are in sync", lambda: (self.partition().leader, set(self.partition().in_sync)) == (by, set(in_sync)))

    def create(self):
        self.cluster[FIRST].kafka("topics", "--create", "--topic", TOPIC, "--replica-assignment", f"{FIRST}:{SECOND}")
        self.is_led(FIRST, [FIRST, SECOND])
        self.write(FIRST)

    def kill(self):
        """The other broker waits for its follower for at most `replica.lag.time.max.ms`, and then writes alone."""
        self.cluster[SECOND].kill()
        self.write(FIRST)
        self.is_led(FIRST, [FIRST])

    def come_back(self):
        self.cluster.start(SECOND)
        self.is_led(FIRST, [FIRST, SECOND])

    def stop(self):
        self.cluster[FIRST].stop()
        self.is_led(SECOND, [SECOND])
        self.write(SECOND)

    def lead_again(self):
        """The preferred leader is elected again automatically."""
        self.cluster.start(FIRST)
        self.is_led(FIRST, [FIRST, SECOND])

    def reassign(self, *replicas):
        file = self.cluster.base / "reassignment.json"
        file.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "replicas": replicas}]}))
        self.cluster[FIRST].kafka("reassign-partitions", "--reassignment-json-file", file, "--execute")
        until(f"the replicas are {replicas}", lambda: self.partition().replicas == list(replicas))
        self.is_led(replicas[0], replicas)

    def read(self):
        found = self.cluster[SECOND].kcat("-C", "-t", TOPIC, "-p", 0, "-e", "-q").stdout.split()
        eq(found, self.written, "records")


@pytest.mark.parametrize("brokers", ["aa", "ka"])
@pytest.mark.usefixtures("replayed")
def test_brokers_replicate(step, tmp_path, brokers):
    with Cluster(tmp_path, controllers="k", brokers=brokers, broker_session_timeout_ms=SESSION_MS, leader_imbalance_check_interval_seconds=1,
                 replica_lag_time_max_ms=3000) as cluster:
        scenario = Scenario(cluster)
        step("both are in sync", scenario.create)
        step("a follower that was killed leaves", scenario.kill)
        step("it joins again", scenario.come_back)
        step("a leader that stops hands over", scenario.stop)
        step("it leads again", scenario.lead_again)
        step("the leader's replica is removed", scenario.reassign, SECOND)
        step("it is added again", scenario.reassign, FIRST, SECOND)
        step("all records are there", scenario.read)
        step("no node logs an error", eq, cluster.logged_errors(f"{HARMLESS}|{ASSIGNED}"), [], "errors")
