"""Faults of a cluster: links are cut, slowed and reset; nodes killed, paused and stopped; disks filled and lost; clocks set.

Each fault starts when its function is called, and `repair` ends all faults. The cluster must have `links`."""
import random
import signal
import subprocess
import warnings
from collections.abc import Iterable

from tests.harness import clocks
from tests.harness.assertions import one_line
from tests.harness.cluster import Cluster, Member
from tests.harness.node import STOPPED_BY_SIGTERM
from tests.harness.waiting import LIMIT_S, until

HOUR_S = 3600


class Faults:
    def __init__(self, cluster: Cluster, rng: random.Random):
        self.cluster, self.rng, self.links = cluster, rng, cluster.links
        self.controllers = list(cluster.controllers.values())
        self.last_leader = self.controllers[0]
        self.offline: Member | None = None  # the node that is kept offline
        self.stopping: list[Member] = []  # stopping nodes that are paused or isolated; they may need more time to exit than the fault lasts

    def add_disks_and_clocks(self, *with_disk: Member) -> None:
        """Gives some nodes a disk that can be filled, and all nodes a clock that can be set, where the machine permits it."""
        try:
            for node in with_disk:
                node.on_disk()
        except OSError as error:
            warnings.warn(f"left out: filling a disk: {error}", stacklevel=1)
        if clocks.MISSING:
            warnings.warn(f"left out: setting clocks: {clocks.MISSING}", stacklevel=1)
        else:
            for node in self.cluster.nodes.values():
                node.clock = clocks.Clock(node.base / "clock")

    def leader(self) -> Member:
        """Returns the current or the last leader."""
        for node in self.rng.sample(self.controllers, len(self.controllers)):
            if found := node.quorum(0.3):
                self.last_leader = self.cluster[found.leader]
        return self.last_leader

    def follower(self) -> Member:
        leader = self.leader()
        return self.rng.choice([node for node in self.controllers if node not in (leader, self.offline)])

    def broker(self) -> Member:
        return self.rng.choice(list(self.cluster.brokers.values()))

    # ---------- links
    def cut(self, node: Member, others: Iterable[int], inward: bool = True, outward: bool = True) -> None:
        i = node.node_id
        others = [j for j in others if j != i]
        self.links.set([(j, i) for j in others if inward] + [(i, j) for j in others if outward], opened=False)

    def cut_leader_both_ways(self) -> None:
        self.cut(self.leader(), self.cluster.nodes if self.rng.random() < 0.5 else self.cluster.controllers)

    def cut_leader_inbound(self) -> None:
        self.cut(self.leader(), self.cluster.controllers, outward=False)

    def cut_leader_outbound(self) -> None:
        self.cut(self.leader(), self.cluster.controllers, inward=False)

    def cut_follower(self) -> None:
        self.cut(self.follower(), self.cluster.nodes)

    def cut_link_both_ways(self) -> None:
        one, other = self.rng.sample(list(self.cluster.controllers), 2)
        self.links.set([(one, other), (other, one)], opened=False)

    def cut_link_one_way(self) -> None:
        one, other = self.rng.sample(list(self.cluster.controllers), 2)
        self.links.set([(one, other)], opened=False)

    def cut_all(self) -> None:
        self.links.set(list(self.links.flows), opened=False)

    def slow_links(self) -> None:
        for way in self.links.flows:
            self.links.set([way], delay_s=self.rng.choice([0, 0.01, 0.1, 0.2]))

    def reset_connections(self) -> None:
        self.links.reset()

    # ---------- processes
    def terminate(self, node: Member) -> None:
        if node.alive():
            self.stopping.append(node)
            node.terminate()

    def kill_leader(self) -> None:
        self.leader().kill()

    def kill_follower(self) -> None:
        self.follower().kill()

    def kill_all(self) -> None:
        self.cluster.kill(*self.cluster.controllers)

    def kill_broker(self) -> None:
        self.broker().kill()

    def pause_leader(self) -> None:
        self.leader().pause()

    def pause_follower(self) -> None:
        self.follower().pause()

    def terminate_leader(self) -> None:
        self.terminate(self.leader())

    def terminate_follower(self) -> None:
        self.terminate(self.follower())

    # ---------- disks
    def fill_disk(self) -> None:
        """Fills the disk of the controller that has a limited one, whether it leads or not."""
        self.fill(next(node for node in self.controllers if node.disk))

    def fill(self, node: Member) -> None:
        node.disk.fill(self.rng.choice([0, 8 << 20]))
        full = lambda: (output := node.output()).rfind(" is full: ") > output.rfind("has space again")
        until(f"node {node.node_id} logs that its disk is full", lambda: not node.alive() or node.paused or full())

    def wipe(self, node: Member) -> None:
        node.kill()
        self.cluster.lose_disk(node)
        self.cluster.spawn(node.node_id)

    def wipe_broker(self) -> None:
        """Deletes the disk of an observer. A static voter must not lose its disk, as it could vote twice."""
        self.wipe(self.broker())

    # ---------- clocks
    def set_clock(self, *nodes: Member) -> None:
        for node in nodes:
            node.clock.set(self.rng.choice([-HOUR_S, HOUR_S]))

    def set_clock_of_leader(self) -> None:
        self.set_clock(self.leader())

    def set_clock_of_follower(self) -> None:
        self.set_clock(self.follower())

    def set_clock_of_broker(self) -> None:
        self.set_clock(self.broker())

    def set_clocks_of_all(self) -> None:
        self.set_clock(*self.cluster.nodes.values())

    KINDS = [
        cut_leader_both_ways, cut_leader_inbound, cut_leader_outbound, cut_follower, cut_link_both_ways, cut_link_one_way, cut_all,
        slow_links, reset_connections, kill_leader, kill_follower, kill_all, kill_broker, pause_leader, pause_follower, terminate_leader, terminate_follower,
    ]  # fmt: skip
    CLOCKS = [set_clock_of_leader, set_clock_of_follower, set_clock_of_broker, set_clocks_of_all]

    def repair(self) -> None:
        """Ends all faults, except for the node that is kept offline. No node may have exited by itself."""
        nodes = [node for node in self.cluster.nodes.values() if node is not self.offline]
        for node in nodes:
            node.resume()
            if node.disk:
                node.disk.free()
            if node.clock:
                node.clock.set(0)
        self.links.restore()
        for node in self.stopping:
            try:
                node.process.wait(LIMIT_S)
            except subprocess.TimeoutExpired:
                raise AssertionError(f"node {node.node_id} did not stop within {LIMIT_S} s of SIGTERM: {one_line(node.output())}") from None
        self.stopping.clear()
        for node in nodes:
            status = node.process.poll()
            assert status in (None, -signal.SIGKILL, STOPPED_BY_SIGTERM), f"node {node.node_id} stopped unexpectedly with {status}: {one_line(node.output())}"
        self.cluster.spawn(*(node.node_id for node in nodes))
