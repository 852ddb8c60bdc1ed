"""A quorum of both kraftig and Kafka, with a broker through which topics are created continuously."""

import re
import time

from tests.harness.assertions import eq, has
from tests.harness.cleanup import defer
from tests.harness.cluster import HARMLESS, LONG_REQUEST_TIMEOUT, Cluster
from tests.harness.programs import KAFKA, KRAFTIG, output_when_ready
from tests.harness.topic_creations import Creations
from tests.harness.waiting import LIMIT_S, unless_changed
from tests.quorum.tools import dump

HOWS = ("killed", "stopped")
TRIES = 3
# If the tool runs too early, while a node starts, or too late, when the metrics of a stopping node are gone.
STARTS_OR_STOPS = r"because the return value of \"kafka\.server\.ControllerServer|RequestMetrics\$ErrorMeter"


class MixedQuorum(Cluster):
    def __init__(self, base, controllers, broker, **properties):
        super().__init__(base, controllers=controllers, brokers=broker, **properties, **LONG_REQUEST_TIMEOUT)
        (self.broker,) = self.brokers.values()

    def begin(self):
        self.start()
        self.load = Creations(self.broker)
        defer(self.load.stop)
        self.load.more()
        self.caught_up()

    def move_leadership(self, step):
        """Moves the leadership between kraftig and Kafka, and then one directory to the other program and back."""
        kinds = ["kraftig", "kafka"] if self.leader()[0].kind == "kafka" else ["kafka", "kraftig"]
        for how in HOWS:
            for kind in kinds:
                step(f"the leader is {how}, and {kind} leads", self.to_kind, kind, how)
                step(f"the tools with a leader that is {kind}", self.tools)
        for how in HOWS:
            step(f"the leader is {how}, and a new one is elected", self.elect, how)
        odd = next(node for node in self.voters.values() if [n.kind for n in self.voters.values()].count(node.kind) == 1)
        for kind in sorted(kinds, key=lambda kind: kind == odd.kind):
            step(f"node {odd.node_id}'s directory is used by {kind}", self.switch, odd, kind)
            step(f"it leads as {kind}", self.lead, odd, "stopped")

    def finish(self, step):
        step("every acknowledged topic is there", self.topics)
        step("the metadata logs are the same", self.logs)
        step("Kafka logs no errors", self.kafka_errors)

    def to_kind(self, kind, how):
        leader = self.leader()[0]
        self.lead(next(n for n in self.voters.values() if n.kind == kind and n is not leader), how)

    def lead(self, node, how):
        """Ends the leader, so that this node becomes leader. On a busy machine it may lead only for a short time."""
        for _ in range(TRIES):
            leader, epoch = self.leader()
            if leader is not node:
                leader = self.led_after(leader, epoch, node, how)
            if leader is node:
                return
        raise AssertionError(f"{TRIES} times node {leader.node_id} was elected instead of node {node.node_id}")

    def led_after(self, leader, epoch, node, how):
        """Ends the third voter first, so that it lacks the following records. After the leader has ended, too, and the third voter has restarted, only
        `node` can be elected. Returns the new leader."""
        third = next(n for n in self.voters.values() if n not in (leader, node))
        third.end(how)
        self.load.more()
        leader.end(how)
        third.spawn()
        found, _ = self.leader(after=epoch)
        leader.spawn()
        self.load.more()
        self.caught_up()
        return found

    def elect(self, how):
        leader, epoch = self.leader()
        started = time.monotonic()
        leader.process.kill() if how == "killed" else leader.terminate()
        found, _ = self.leader(after=epoch)
        self.load.more()
        print(f"{leader.kind} was {how}: {found.kind} leads, topics are created again after {time.monotonic() - started:.2f} s")
        leader.process.wait(LIMIT_S)
        leader.spawn()
        self.caught_up()

    def tools(self):
        """Both tools print the same through the broker, the leader, and a follower of the other kind."""
        for where in ("the broker", "the leader", "a follower"):
            def same(ours):
                eq(self.describe(KAFKA, where), ours, f"the output of Kafka's tool through {where}")
                leader, lines = ours
                has("\n".join(lines), *(("Follower", "Observer") if where == "the broker" else (f"LeaderId: {leader}\n", "MaxFollowerLag:")))
            unless_changed(lambda: self.describe(KRAFTIG, where), same)

    def describe(self, tool, where):
        """Returns the leader, and the output of a tool."""
        leader = self.leader()[0]
        node = leader if where == "the leader" else next(n for n in self.voters.values() if n.kind != leader.kind)
        args = ("--bootstrap-controller", node.controller, "describe", "--status")
        if where == "the broker":
            args = ("--bootstrap-server", self.broker.bootstrap, "describe", "--replication")
        return leader.node_id, masked(output_when_ready(tool, "metadata-quorum", *args))

    def switch(self, node, kind):
        node.stop()
        node.kind = kind
        self.load.more()
        node.spawn()
        self.caught_up()

    def topics(self):
        self.load.stop()
        eq(self.load.failures, [], "creations that failed")
        # A Kafka broker has a topic in its metadata some time after its creation was acknowledged.
        self.await_topics(self.load.acknowledged)
        print(f"{len(self.load.acknowledged)} topics" + (f", {self.load.late} long times without a leader" if self.load.late else ""))

    def logs(self, damage=None):
        committed = self.caught_up()
        self.stop()
        if damage:
            damage(committed)
        found = self.same_logs(committed)
        has(dump(*(file for node in self.voters.values() for file in node.segments())), "TOPIC_RECORD")
        print(f"{len(found)} batches from offset {min(found)} on, {committed} records")

    def kafka_errors(self):
        """Checks the errors in Kafka's logs, except for harmless ones. If a leader resigned and had no successor within its 5 s, that is printed."""
        found = self.logged_errors(f"{HARMLESS}|{STARTS_OR_STOPS}", r"\] (ERROR|FATAL) ")
        no_successor = [line for line in found if "Graceful shutdown of RaftClient failed" in line and "TimeoutException" in line]
        eq([line for line in found if line not in no_successor], [], "errors")
        if no_successor:
            print(f"stopped Kafka leaders without a successor after 5 s: {len(no_successor)}")


def masked(text):
    """Removes values that change while topics are created; cells keep their positions."""
    text = re.sub(r"((?:HighWatermark|MaxFollowerLag|MaxFollowerLagTimeMs): +)-?\d+", r"\1N", text)
    rows = [re.sub(r" +$", "", line) for line in text.splitlines()]
    return [re.sub(r"^(\d+\s+\S+)\s+\d+\s+\d+\s+-?\d+\s+-?\d+\s+", r"\1 ... ", row) if re.match(r"\d", row) else re.sub(r"\s+", " ", row) for row in rows]
