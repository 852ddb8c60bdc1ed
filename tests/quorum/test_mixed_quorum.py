#!/usr/bin/env python3
"""Quorums with controllers of both Kafka and kraftig, with static voters: elections, acknowledged topics, and logs.

    mixed_quorum.py [--quorums VOTERS+BROKER ...]     (default: ssk+kraftig skk+stock; s is a stock voter, k is ours)

Topics are created through the broker continuously. The leadership moves between Kafka and kraftig, by kill -9 and by SIGTERM; the tools of each describe
the other; a controller's directory is switched between them and back. At the end every acknowledged topic must exist, and the metadata logs of all voters
must be identical up to the high watermark.

To make a specific node the leader, the third voter is ended first, so that it lacks the following records. When the leader is ended, too, and the third
voter has restarted, only the remaining node can be elected.

Needs confluent-kafka, Java and Maven. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""
import re
import time

from tests.harness.cluster import HARMLESS, PATIENT, Cluster
from tests.harness.topic_creations import Creations
from tests.harness.assertions import eq, has
from tests.harness.node import Checks, arguments
from tests.harness.programs import KAFKA, KRAFTIG, kafka_tool, output_when_ready
from tests.harness.waiting import LIMIT_S, unless_changed

check = Checks()
HOWS = ("killed", "stopped")
TRIES = 3
# If the tool runs too early, while a node starts, or too late, when the metrics of a stopping node are gone.
STARTS_OR_STOPS = r"because the return value of \"kafka\.server\.ControllerServer|RequestMetrics\$ErrorMeter"


class Quorum(Cluster):
    """A quorum with a broker, through which topics are created continuously."""

    def __init__(self, name, base, **properties):
        *controllers, broker = name.split("+")
        super().__init__(base / name, controllers="".join(controllers), brokers=broker[0], **properties, **PATIENT)
        self.name = name
        (self.broker,) = self.brokers.values()

    def step(self, text, function, *args):
        return check(f"{self.name}: {text}", function, *args)

    def check(self):
        step = self.step
        if not step("start", self.begin):
            return
        first = self.leader()[0].kind
        kinds = ["kraftig", "kafka"] if first == "kafka" else ["kafka", "kraftig"]
        for how in HOWS:
            for kind in kinds:
                step(f"the leader is {how}, and {kind} leads", self.to_kind, kind, how)
                step(f"the tools with a leader that is {kind}", self.tools)
        for how in HOWS:
            step(f"the leader is {how}, and a new one is elected", self.elect, how)
        odd = next(node for node in self.voters.values() if [n.kind for n in self.voters.values()].count(node.kind) == 1)
        was = odd.kind
        for kind in ("kafka" if was == "kraftig" else "kraftig", was):
            step(f"node {odd.node_id}'s directory is used by {kind}", self.goes_to, odd, kind)
            step(f"it leads as {kind}", self.lead, odd, "stopped")
        step("every acknowledged topic is there", self.topics)
        step("the metadata logs are the same", self.logs)
        step("stock Kafka logs no errors", self.stock_errors)

    def begin(self):
        self.start()
        self.load = Creations(self.broker)
        self.load.more()
        self.caught_up()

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
        """Returns the new leader after the leader and the third voter were ended, and the third one restarted."""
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
        begun = time.monotonic()
        leader.process.kill() if how == "killed" else leader.terminate()
        found, _ = self.leader(after=epoch)
        self.load.more()
        print(f"   {leader.kind} was {how}: {found.kind} leads, topics are created again after {time.monotonic() - begun:.2f} s", flush=True)
        leader.process.wait(LIMIT_S)
        leader.spawn()
        self.caught_up()

    def tools(self):
        """Both tools print the same through the broker, the leader, and a follower of the other kind."""
        for where in ("the broker", "the leader", "another"):
            def same(ours, where=where):
                eq(self.told_by(KAFKA, where), ours, f"the output of stock's tool through {where}")
                leader, lines = ours
                has("\n".join(lines), *(("Follower", "Observer") if where == "the broker" else (f"LeaderId: {leader}\n", "MaxFollowerLag:")))
            unless_changed(lambda where=where: self.told_by(KRAFTIG, where), same)

    def told_by(self, tool, where):
        """Returns the leader, and the output of a tool."""
        leader = self.leader()[0]
        other = next(n for n in self.voters.values() if n.kind != leader.kind)
        server, at, what = {
            "the broker": ("server", self.broker.port, "--replication"), "the leader": ("controller", leader.controller_port, "--status"),
            "another": ("controller", other.controller_port, "--status"),
        }[where]  # fmt: skip
        return leader.node_id, masked(output_when_ready(tool, "metadata-quorum", f"--bootstrap-{server}", f"127.0.0.1:{at}", "describe", what))

    def goes_to(self, node, kind):
        node.stop()
        node.kind = kind
        self.load.more()
        node.spawn()
        self.caught_up()

    def topics(self):
        self.load.stop()
        eq(self.load.failures, [], "creations that failed")
        # A Kafka broker has a topic in its metadata some time after its creation was acknowledged.
        self.shows(self.load.acknowledged)
        print(f"   {len(self.load.acknowledged)} topics" + (f", {self.load.late} long times without a leader" if self.load.late else ""), flush=True)

    def logs(self, spoil=None):
        committed = self.caught_up()
        self.stop()
        if spoil:
            spoil(committed)
        found = self.same_logs(committed)
        files = ",".join(str(file) for node in self.voters.values() for file in node.segments())
        has(kafka_tool("dump-log", "--cluster-metadata-decoder", "--files", files).stdout, "TOPIC_RECORD")
        print(f"   {len(found)} batches from offset {min(found)} on, {committed} records", flush=True)

    def stock_errors(self):
        """Checks the errors in Kafka's logs, except for harmless ones. If a leader resigned and had no successor within its 5 s, that is printed."""
        found = self.complaints(f"{HARMLESS}|{STARTS_OR_STOPS}", r"\] (ERROR|FATAL) ")
        in_vain = [line for line in found if "Graceful shutdown of RaftClient failed" in line and "TimeoutException" in line]
        eq([line for line in found if line not in in_vain], [], "errors")
        if in_vain:
            print(f"   stopped stock leaders without a successor after 5 s: {len(in_vain)}", flush=True)


def masked(text):
    """Removes values that change while topics are created; cells keep their positions."""
    text = re.sub(r"((?:HighWatermark|MaxFollowerLag|MaxFollowerLagTimeMs): +)-?\d+", r"\1N", text)
    rows = [re.sub(r" +$", "", line) for line in text.splitlines()]
    return [re.sub(r"^(\d+\s+\S+)\s+\d+\s+\d+\s+-?\d+\s+-?\d+\s+", r"\1 ... ", row) if re.match(r"\d", row) else re.sub(r"\s+", " ", row) for row in rows]


def main():
    a = arguments(__doc__, quorums={"nargs": "+", "default": ["ssk+kraftig", "skk+stock"], "metavar": "VOTERS+BROKER"})
    for name in a.quorums:
        Quorum(name, a.dir).check()
    check.finish()


if __name__ == "__main__":
    main()
