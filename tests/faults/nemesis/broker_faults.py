"""Faults of brokers, and of their links to each other, to the controllers and to clients."""
import re
from collections.abc import Iterable

from tests.faults.nemesis.faults import Faults
from tests.harness.cluster import Member
from tests.harness.links import CLIENTS
from tests.harness.records import parse_batches


class BrokerFaults(Faults):
    """Faults of brokers. They need a proxy in front of each broker (`Links.front`), as the three kinds of links are cut independently."""

    def broker(self) -> Member:
        """Returns a broker, usually the leader of a partition."""
        brokers = list(self.cluster.brokers.values())
        running = next((node for node in self.rng.sample(brokers, len(brokers)) if node.alive() and not node.paused and node not in self.stopping), None)
        leaders = sorted({one.leader for found in running.topics().values() for one in found if one.leader >= 0}) if running else []
        return self.cluster[self.rng.choice(leaders)] if leaders and self.rng.random() < 0.7 else self.rng.choice(brokers)

    # ---------- links
    def cut_broker(self) -> None:
        self.cut(self.broker(), [CLIENTS, *self.cluster.nodes])

    def cut_broker_from_controllers(self) -> None:
        self.cut(self.broker(), self.cluster.controllers)

    def cut_broker_from_brokers(self) -> None:
        self.cut(self.broker(), self.cluster.brokers)

    def cut_broker_one_way(self) -> None:
        inward = self.rng.random() < 0.5
        others: list[Iterable[int]] = [self.cluster.controllers, self.cluster.brokers, self.cluster.nodes]
        self.cut(self.broker(), self.rng.choice(others), inward, not inward)

    def cut_responses_to_clients(self) -> None:
        """Records are appended, but the responses are lost."""
        self.cut(self.broker(), [CLIENTS], inward=False)

    # ---------- processes
    def kill_two_brokers(self) -> None:
        self.cluster.kill(*self.rng.sample(list(self.cluster.brokers), 2))

    def kill_all_brokers(self) -> None:
        self.cluster.kill(*self.cluster.brokers)

    def pause_broker(self) -> None:
        self.broker().pause()

    def terminate_broker(self) -> None:
        self.terminate(self.broker())

    # ---------- disks
    def fill_disk_of_broker(self) -> None:
        self.fill(next(node for node in self.cluster.brokers.values() if node.disk))

    def lose_power(self) -> None:
        """Kills a broker and removes a part of its unflushed data: the last segment of each partition ends at a random point after its recovery
        point."""
        node = self.broker()
        if node.alive():
            node.kill()
            self.lose_tails(node)

    def lose_tails(self, node: Member) -> None:
        directory = node.dirs[0]
        if (directory / ".kafka_cleanshutdown").exists():
            return  # it had ended before, or had not started yet
        checkpoint = directory / "recovery-point-offset-checkpoint"
        flushed = dict(re.findall(r"^(\S+ \d+) (\d+)$", checkpoint.read_text(), re.M)) if checkpoint.exists() else {}
        for partition in sorted(directory.glob("*-*/")):
            segments = sorted(partition.glob("*.log"))
            if partition.name.startswith("__cluster_metadata") or not segments:
                continue
            data = segments[-1].read_bytes()
            topic, _, index = partition.name.rpartition("-")
            flushed_bytes = sum(len(batch.data) for batch in parse_batches(data) if batch.base_offset < int(flushed.get(f"{topic} {index}", 0)))
            with segments[-1].open("r+b") as file:
                file.truncate(self.rng.randint(flushed_bytes, len(data)))

    LINKS = [
        cut_broker, cut_broker_from_controllers, cut_broker_from_brokers, cut_broker_one_way, cut_responses_to_clients,
        Faults.slow_links, Faults.reset_connections,
    ]  # fmt: skip
    QUORUM = [Faults.cut_leader_both_ways, Faults.cut_leader_inbound, Faults.kill_leader, Faults.pause_leader, Faults.terminate_follower, Faults.kill_all]
    PAUSES_AND_STOPS = [pause_broker, pause_broker, terminate_broker]
    # The guarantee also permits these: any number of processes may be killed, or one broker at a time may lose records.
    KILLS = [Faults.kill_broker, Faults.kill_broker, kill_two_brokers, kill_all_brokers]
    POWER = [lose_power, lose_power, lose_power, Faults.kill_broker]
