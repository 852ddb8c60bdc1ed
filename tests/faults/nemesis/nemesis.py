"""Schedules the faults of a cluster of controllers and a broker, and checks that topics can be created during and after them."""

import random
import time

from tests.faults.nemesis.faults import Faults
from tests.faults.nemesis.metadata import check_metadata, log_start
from tests.faults.nemesis.voters import Operator
from tests.harness import links
from tests.harness.assertions import one_line
from tests.harness.cluster import Cluster
from tests.harness.creation_load import CreationLoad
from tests.harness.waiting import LIMIT_S, until

# Small values, so that snapshots are taken constantly and each cleaning, once a minute, deletes part of the log.
SMALL_LOG: dict = {
    "metadata_log_max_record_bytes_between_snapshots": 100_000,
    "metadata_max_retention_bytes": 100_000,
    "internal_metadata_log_segment_bytes": 524_288,
}
LONG_CONFIG = {"leader.replication.throttled.replicas": ",".join(["0:100"] * 80)}  # so that logs grow faster than the number of topics
HOLD_S = (0.1, 3.5)  # duration of a fault: shorter and longer than the timeouts of elections, fetches and check-quorum
CLEAN_S = 400  # until a log is cleaned: Kafka checks once a minute, and on a busy machine there is less to clean
TRIES = 6  # a leadership may end by chance on a busy machine; if a clock change ends it, every try fails


class Nemesis(Faults):
    """With `dynamic`, the voters change, and there is one more controller."""

    def __init__(self, base, seed, voters=3, network=links.Links, dynamic=False):
        first_voters = range(1, voters + 1) if dynamic else None
        cluster = Cluster(base, controllers="k" * (voters + dynamic), brokers="k", voters=first_voters, links=network, traced=True, **SMALL_LOG)
        super().__init__(cluster, random.Random(seed))
        (self.only_broker,) = cluster.brokers.values()
        self.add_disks_and_clocks(self.rng.choice(self.controllers))

    def start(self):
        self.cluster.spawn()
        self.operator = Operator(self.cluster, self.rng) if self.cluster.dynamic else None
        self.load = CreationLoad(self.only_broker.bootstrap, every_s=0.02, max_pending=64, topic_config=LONG_CONFIG)
        self.await_progress(time.monotonic(), "at the start")
        # The node that loses its disk later must have a snapshot to load from any leader.
        until("all controllers have a snapshot", lambda: all(node.snapshots() for node in self.controllers))

    def wipe_voter(self):
        node = self.rng.choice([node for node in self.controllers if node.node_id in self.operator.voters])
        self.wipe(node)
        self.operator.replace(node)

    def change_voters(self):
        self.operator.change()

    FATAL = {Faults.cut_all, Faults.kill_all, Faults.kill_broker, Faults.wipe_broker}  # no topic can be created during these
    OF_VOTERS = [change_voters, change_voters, change_voters, change_voters, wipe_voter]

    def repair(self):
        super().repair()
        if self.operator:
            self.operator.end()

    def inject_all(self):
        """Injects each kind of fault, one or two at a time."""
        kinds = self.KINDS + [Faults.fill_disk] * any(node.disk for node in self.controllers) + self.OF_VOTERS * self.cluster.dynamic
        self.rng.shuffle(kinds)
        leave_behind_at = self.rng.randrange(len(kinds))
        while kinds:
            together = [kinds.pop() for _ in range(min(len(kinds), self.rng.choice([1, 1, 2])))]
            if all(kind in self.OF_VOTERS for kind in together):
                kinds += together[1:]
                del together[1:]
            self.inject(*together)
            if len(kinds) <= leave_behind_at:
                leave_behind_at = -1
                self.leave_behind()

    def inject(self, *together):
        names = " + ".join(kind.__name__ for kind in together)
        print(names)
        for kind in together:
            kind(self)
            begun = time.monotonic()
            time.sleep(self.rng.uniform(*HOLD_S) / len(together))
        if len(together) == 1 and together[0] not in self.FATAL:
            self.await_progress(begun, "during " + names)
        self.repair()
        self.await_progress(time.monotonic(), "after " + names)

    def leave_behind(self):
        """Keeps a node offline until all others have deleted the next records that it needs."""
        node = self.offline = self.follower()
        self.rng.choice([node.kill, node.pause])()
        end = self.quorum().high_watermark
        kinds = [Faults.wipe_broker, *(self.CLOCKS if node.clock else [])]
        self.rng.shuffle(kinds)
        for kind in kinds:
            (self.inject_without_effect if kind in self.CLOCKS else self.inject)(kind)
        others = [other for other in self.controllers if other is not node]
        self.wait(f"the other logs start after {end}", lambda: min(map(log_start, others)) > end, CLEAN_S)
        self.offline = None
        self.repair()
        repaired = time.monotonic()
        self.wait(f"node {node.node_id} has loaded a snapshot after {end}", lambda: log_start(node) > end)
        self.await_progress(repaired, "after leave_behind")

    def inject_without_effect(self, kind):
        """Injects a fault that must neither end a leadership nor fail a creation."""
        for _ in range(TRIES):
            before, begun = self.quorum(), time.monotonic()
            kind(self)
            time.sleep(self.rng.uniform(*HOLD_S))
            self.await_progress(begun, "during " + kind.__name__)
            self.repair()
            repaired = time.monotonic()
            self.await_progress(repaired, "after " + kind.__name__)
            after, failures = self.quorum(), self.load.failures(begun, repaired)
            if (after.leader, after.epoch) == (before.leader, before.epoch) and not failures:
                return
        raise AssertionError(f"{kind.__name__}, {TRIES} times: {before} became {after}, failed: {failures}")

    def quorum(self, max_lag=20, max_uncommitted=float("inf")):
        """Waits until all voters, except for one that is kept offline, have caught up. Returns the leader's state."""
        online = [node for node in self.controllers if node is not self.offline]

        def caught_up():
            found = next(filter(None, (node.quorum(1) for node in online)), None)
            if found and set(found.ends) == set(self.operator.voters if self.operator else self.cluster.controllers):
                ahead = [end - found.high_watermark for i, end in found.ends.items() if self.cluster[i] in online]
                return -max_lag <= min(ahead) and max(ahead) <= max_uncommitted and found
        return self.wait("all voters have caught up", caught_up)

    def await_progress(self, since, when):
        assert self.load.progress(since), f"no creation was acknowledged for {LIMIT_S} s {when}: {self.state()}"

    def wait(self, what, condition, limit_s=LIMIT_S):
        try:
            return until(what, condition, limit_s, every_s=0.05)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.state()}") from None

    def state(self):
        nodes = [f"{i}: {'alive' if n.alive() else n.process.returncode}, {n.quorum(1)}, {one_line(n.output(), 200)}" for i, n in self.cluster.nodes.items()]
        return "; ".join(nodes) + f"; failed {self.load.errors()}"

    def stop(self):
        """Waits until all voters have all records, then stops all nodes."""
        self.load.stop()
        if self.operator and len(self.operator.voters) < len(self.controllers):
            self.operator.change()
            self.operator.end()
        self.cluster.await_topics(self.load.acknowledged)
        self.only_broker.stop()
        self.high_watermark = self.quorum(max_lag=0, max_uncommitted=3).high_watermark
        for node in self.controllers:
            node.stop()

    def check_topics(self, *also_acknowledged):
        check_metadata(self.controllers, self.high_watermark, [*self.load.acknowledged, *also_acknowledged], self.load.sent)

    def check_snapshots_were_loaded(self):
        """At least one voter loaded a snapshot, and each replaced disk did."""
        loads = {i: [file.read_text().count('"effect":"installSnapshot"') for file in node.traces()] for i, node in self.cluster.nodes.items()}
        for i, per_disk in loads.items():
            assert all(per_disk[1:]), f"snapshots that node {i} loaded with each of its disks: {per_disk}"
        assert any(sum(loads[i]) for i in self.cluster.controllers), "no voter loaded a snapshot"
