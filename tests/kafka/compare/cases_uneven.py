"""Clusters in which every node has a different configuration, to detect values that are taken from the wrong node.

A controller and three brokers have different defaults for topics, limits, listeners, racks and log directories. The responses of each broker, and the
configuration of each topic, must be the same as in a cluster of Kafka with the same files, which are recorded in uneven.json.
"""

import socket
import struct
import time
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from tests.harness.cluster import Cluster
from tests.harness.assertions import eq, one_line
from tests.harness.ports import free_ports
from tests.harness.waiting import LIMIT_S
from tests.harness.raw_client import Client, Partition, text, texts
from tests.kafka.compare.recorded import Recorded
from tests.kafka.compare.sides import Side, stock_tools
from tests.kafka.compare.table import Case, Group

CONTROLLER, BROKERS = 1, (11, 12, 13)

# The differences. The size limits are between the sizes of the produced records.
COMMON = (
    "num.partitions",
    "default.replication.factor",
    "log.retention.ms",
    "message.max.bytes",
    "log.segment.bytes",
    "compression.type",
    "offsets.topic.num.partitions",
    "offsets.topic.replication.factor",
    "offsets.topic.segment.bytes",
    "transaction.state.log.num.partitions",
    "transaction.state.log.replication.factor",
    "transaction.state.log.segment.bytes",
    "share.coordinator.state.topic.num.partitions",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.segment.bytes",
)
VALUES = {
    1: (7, 1, 100001, 500, 10000001, "gzip", 9, 1, 1400001, 8, 3, 1400002, 7, 3, 1400003),
    11: (2, 1, 110001, 1500, 11000001, "producer", 3, 2, 1100001, 4, 3, 1100002, 5, 1, 1100003),
    12: (3, 2, 120001, 15000, 12000001, "lz4", 4, 1, 1200001, 5, 2, 1200002, 6, 3, 1200003),
    13: (4, 3, 130001, 150000, 13000001, "snappy", 5, 3, 1300001, 6, 1, 1300002, 3, 2, 1300003),
}
# Each topic is created by the first broker that receives a request for it.
INTERNAL = {11: "__consumer_offsets", 12: "__transaction_state", 13: "__share_group_state"}
RACKS = {11: "near", 12: "far", 13: None}
DIRS = {11: ("a",), 12: ("b", "c"), 13: ("d", "e", "f")}
LISTENERS = {11: ("CLIENTS", "INTERNAL"), 12: ("INTERNAL", "EXTRA", "CLIENTS"), 13: ("CLIENTS", "INTERNAL")}
# Without a host: the machine's canonical name.
ADVERTISED = {11: "localhost", 12: "127.0.0.1", 13: ""}
SIZES = (1000, 10000, 100000)


class BrokerClient(Client):
    def topic(self, name: str, create: bool = False) -> Any:
        """Returns the partitions of a topic once it exists."""
        end = time.monotonic() + LIMIT_S
        while True:
            _, [(error, _, _, partitions)] = self.metadata(name, create=create)
            if not error and partitions and all(one.leader >= 0 for one in partitions):
                return partitions
            assert time.monotonic() < end, f"{name}: error {error}, {partitions}"
            time.sleep(0.02)

    def create(self, name: str, replicas: Sequence[int] = ()) -> None:
        """Creates a topic with the defaults, or with one partition on the given brokers."""
        assignment = struct.pack(">iii", 1, 0, len(replicas)) + b"".join(struct.pack(">i", id) for id in replicas) if replicas else struct.pack(">i", 0)
        body = struct.pack(">i", 1) + text(name) + struct.pack(">ih", -1, -1) + assignment + struct.pack(">ii?", 0, LIMIT_S * 1000, False)
        answer = self.ask(19, 4, body)
        answer.take("i")
        [(_, error, why)] = answer.list(lambda: (answer.text(), answer.take("h"), answer.text()))
        eq(error, 0, f"creating {name}: {why}")

    def configs(self, kind: int, name: str, keys: Iterable[str]) -> dict[str, Any]:
        """Returns values and their sources."""
        answer = self.ask(32, 1, struct.pack(">ib", 1, kind) + text(name) + texts(keys) + b"\0")
        answer.take("i")

        def config() -> tuple[str | None, list[Any]]:
            name, value = answer.text(), answer.text()
            _, source, _ = answer.take("?b?")
            answer.list(lambda: (answer.text(), answer.text(), answer.take("b")))
            return name, [value, source]

        [(error, _, _, _, configs)] = answer.list(lambda: (answer.take("h"), answer.text(), answer.take("b"), answer.text(), answer.list(config)))
        eq(error, 0, f"the configuration of {name or 'the broker'}")
        return dict(sorted(configs))

    def producer_id(self) -> int:
        """Kafka rejects requests until it has a block of ids; they are repeated."""
        end = time.monotonic() + LIMIT_S
        while True:
            _, error, id, _ = self.ask(22, 0, text(None) + struct.pack(">i", 60000)).take("ihqh")
            if not error:
                return int(id)
            assert error == 14 and time.monotonic() < end, f"error {error}"
            time.sleep(0.02)


class UnevenCluster(Cluster):
    def __init__(
        self,
        kinds: str,
        base: Path,
        values: Mapping[int, tuple[object, ...]] = VALUES,
        racks: Mapping[int, str | None] = RACKS,
        advertised: Mapping[int, str] = ADVERTISED,
        limit: int = 1,
    ):
        protocols = ",".join(f"{name}:PLAINTEXT" for name in ("CLIENTS", "INTERNAL", "EXTRA", "CONTROLLER"))
        super().__init__(base, controllers=kinds[0], brokers=kinds[1:], ids=values, listener_security_protocol_map=protocols)
        self.ports = {(id, name): self[id].port if name == "CLIENTS" else free_ports(1)[0] for id in BROKERS for name in LISTENERS[id]}
        for id, node in self.nodes.items():
            node.configure(**dict(zip(COMMON, values[id])))
        for id, node in self.brokers.items():
            told = {name: "127.0.0.1" if name == "EXTRA" else advertised[id] for name in LISTENERS[id]}
            node.dirs = [node.base / directory for directory in DIRS[id]]
            node.configure(
                log_dirs=",".join(map(str, node.dirs)),
                listeners=",".join(f"{name}://127.0.0.1:{self.ports[id, name]}" for name in told),
                advertised_listeners=",".join(f"{name}://{host}:{self.ports[id, name]}" for name, host in told.items()),
                inter_broker_listener_name="INTERNAL",
                broker_rack=racks[id],
                **{"listener.name.extra.max.connections": limit},
            )

    def client(self, id: int, listener: str = "CLIENTS") -> BrokerClient:
        return BrokerClient(self.ports[id, listener])

    # Each function returns data per broker that does not depend on ports or random values.
    def see_brokers(self, id: int) -> Any:
        """Names, addresses and racks of all brokers, on each listener."""
        names = {port: name for (_, name), port in self.ports.items()}
        mine = socket.gethostbyaddr(socket.gethostbyname(socket.gethostname()))[0]
        told = {name: self.client(id, name).metadata()[0] for name in sorted(LISTENERS[id])}
        # Replaces the name of this machine, where no other one is configured.
        return {
            name: sorted([id, "the machine" if id == 13 and host == mine else host, names[port], rack] for id, host, port, rack in brokers)
            for name, brokers in told.items()
        }

    def see_broker_configs(self, id: int) -> Any:
        return self.client(id).configs(4, str(id), COMMON)

    def see_asked_topic(self, id: int) -> Any:
        """A topic that this broker creates because a client requests it."""
        return self.shape(self.client(id).topic(f"asked-{id}", create=True))

    def see_created_topic(self, id: int) -> Any:
        """A topic that is created explicitly through this broker, with the defaults."""
        client = self.client(id)
        client.create(f"created-{id}")
        shape = self.shape(client.topic(f"created-{id}"))
        return shape, client.configs(2, f"created-{id}", ["retention.ms", "max.message.bytes", "segment.bytes", "compression.type"])

    def see_record_sizes(self, id: int) -> Any:
        """The records that the leader accepts, and the log directory in which it stores them."""
        name = f"led-by-{id}"
        self.client(id).create(name, [id])
        self.client(id).topic(name)
        taken = []
        for size in SIZES:
            r = self[id].kcat("-P", "-t", name, "-p", 0, "-X", "acks=1", "-X", f"message.timeout.ms={LIMIT_S * 1000}", stdin="x" * size, ok=False)
            assert r.returncode == 0 or "size too large" in r.stderr.lower(), one_line(r.stderr)
            taken.append(r.returncode == 0)
        holders = [node.node_id for node in self.nodes.values() if any((directory / f"{name}-0").exists() for directory in node.dirs)]
        return taken, holders

    def see_internal_topic(self, id: int) -> Any:
        """An internal topic that this broker creates because a client requests it."""
        client = self.client(id)
        shape = self.shape(client.topic(INTERNAL[id], create=True))
        keys = ["segment.bytes", "cleanup.policy", "compression.type", "min.insync.replicas", "retention.ms", "unclean.leader.election.enable"]
        return shape, client.configs(2, INTERNAL[id], keys)

    def see_connections(self, id: int) -> Any:
        """The number of connections that a listener with its own limit accepts while the first one stays open; other listeners are not affected."""
        if "EXTRA" not in LISTENERS[id]:
            return None
        clients = [self.client(id, "EXTRA") for _ in range(2)]
        clients[0].metadata()
        clients[1].socket.settimeout(0.5)
        try:
            clients[1].metadata()
            answered = 2
        except TimeoutError:
            answered = 1
        self.client(id).metadata()
        for client in clients:
            client.socket.close()
        return answered

    def see_producer_ids(self, id: int) -> Any:
        """Each broker assigns producer ids from its own blocks."""
        blocks = {broker: self.client(broker).producer_id() // 1000 for broker in BROKERS}
        return len(set(blocks.values())), self.client(id).producer_id() // 1000 == blocks[id]

    @staticmethod
    def shape(partitions: Sequence[Partition]) -> tuple[int, int]:
        return len(partitions), len(partitions[0].replicas)


LOOKS = ("brokers", "broker_configs", "asked_topic", "created_topic", "record_sizes", "internal_topic", "connections", "producer_ids")


def response(look: str, id: int, side: Side) -> Any:
    return getattr(side.target, f"see_{look}")(id)


class Uneven(Recorded):
    name = "uneven clusters"
    groups = [Group(f"uneven cluster: {look.replace('_', ' ')}", [Case(partial(response, look, id), name=f"{look} {id}") for id in BROKERS]) for look in LOOKS]
    file = Path(__file__).with_name("uneven.json")

    def server(self, kind: str) -> Side:
        cluster = Uneven.misconfigured(self.base / kind) if self.broken else UnevenCluster(kind, self.base / kind)
        self.running.append(cluster)
        cluster.start()
        return Side(kind, stock_tools, self.base, {}, cluster)

    @staticmethod
    def misconfigured(base: Path) -> "UnevenCluster":
        """Brokers have the values of other nodes."""
        values = {CONTROLLER: VALUES[13], 11: VALUES[1], 12: VALUES[11], 13: VALUES[12]}
        return UnevenCluster("kkkk", base, values, {11: "far", 12: "near", 13: "far"}, {11: "127.0.0.1", 12: "localhost", 13: "127.0.0.1"}, limit=2)

    def plant(self, group: Group, sides: list[Side]) -> bool:
        return "producer ids" not in group.name


# The kinds of the nodes, the controller first: k is kraftig, s is Kafka.
class OnlyStock(Uneven):
    variant = reference = "ssss"
    servers = ("ssss",)


class StockController(Uneven):
    variant = "skkk"
    servers = ("skkk",)


class StockBroker(Uneven):
    variant = "kksk"
    servers = ("kksk",)


class OnlyOurs(Uneven):
    variant = "kkkk"
    servers = servers_without_stock = ("kkkk",)


SETUPS = (OnlyStock, StockController, StockBroker, OnlyOurs)
