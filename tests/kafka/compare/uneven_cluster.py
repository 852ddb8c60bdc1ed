"""Clusters in which every node has a different configuration, to detect values that are taken from the wrong node.

A controller and three brokers have different defaults for topics, limits, listeners, racks and log directories. The responses of each broker, and the
configuration of each topic, must be the same as in a cluster of Kafka with the same files, which are recorded in uneven_cluster.json.
"""

import socket
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from tests.harness.assertions import eq, one_line
from tests.harness.cluster import Cluster
from tests.harness.ports import free_ports
from tests.harness.node_client import Client
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.compare.sides import Side, kafka_tools
from tests.kafka.compare.table import Case, Table

RECORDED = Path(__file__).with_suffix(".json")
TOPIC_RESOURCE, BROKER_RESOURCE = 2, 4
COORDINATOR_LOAD_IN_PROGRESS = 14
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
RACKS: dict[int, str | None] = {11: "near", 12: "far", 13: None}
DIRS = {11: ("a",), 12: ("b", "c"), 13: ("d", "e", "f")}
LISTENERS = {11: ("CLIENTS", "INTERNAL"), 12: ("INTERNAL", "EXTRA", "CLIENTS"), 13: ("CLIENTS", "INTERNAL")}
# Without a host: the machine's canonical name.
ADVERTISED = {11: "localhost", 12: "127.0.0.1", 13: ""}
SIZES = (1000, 10000, 100000)


class BrokerClient(Client):
    def shape(self, name: str, create: bool = False) -> tuple[int, int]:
        """Returns the numbers of partitions and replicas of a topic once it exists."""

        def with_leaders() -> Any:
            _, [(error, _, _, partitions)] = self.metadata(name, create=create)
            return not error and all(one.leader >= 0 for one in partitions) and partitions

        partitions = until(f"{name} has leaders", with_leaders)
        return len(partitions), len(partitions[0].replicas)

    def configs(self, kind: int, name: str, keys: Iterable[str]) -> dict[str, Any]:
        """Returns values and their sources."""
        [result] = self.send("DescribeConfigs", 1, Resources=[{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": list(keys)}])["Results"]
        eq(result["ErrorCode"], 0, f"the configuration of {name}")
        return dict(sorted((config["Name"], [config["Value"], config["ConfigSource"]]) for config in result["Configs"]))

    def producer_id(self) -> int:
        """Kafka rejects requests until it has a block of ids; they are repeated."""
        request = partial(self.send, "InitProducerId", 0, TransactionalId=None, TransactionTimeoutMs=60000)
        response = until("the broker has producer ids", lambda: (found := request())["ErrorCode"] != COORDINATOR_LOAD_IN_PROGRESS and found)
        eq(response["ErrorCode"], 0, "the error of InitProducerId")
        return response["ProducerId"]


class UnevenCluster(Cluster):
    """`kinds` has a letter for each node, the controller first. With `swapped`, brokers have the values of other nodes."""

    def __init__(self, kinds: str, base: Path, swapped: bool = False):
        values, racks, advertised, limit = VALUES, RACKS, ADVERTISED, 1
        if swapped:
            values = {CONTROLLER: VALUES[13], 11: VALUES[1], 12: VALUES[11], 13: VALUES[12]}
            racks, advertised, limit = {11: "far", 12: "near", 13: "far"}, {11: "127.0.0.1", 12: "localhost", 13: "127.0.0.1"}, 2
        protocols = ",".join(f"{name}:PLAINTEXT" for name in ("CLIENTS", "INTERNAL", "EXTRA", "CONTROLLER"))
        super().__init__(base, controllers=kinds[0], brokers=kinds[1:], ids=values, listener_security_protocol_map=protocols)
        self.ports = {(id, name): self[id].port if name == "CLIENTS" else free_ports(1)[0] for id in BROKERS for name in LISTENERS[id]}
        for id, node in self.nodes.items():
            node.configure(**dict(zip(COMMON, values[id])))
        for id, node in self.brokers.items():
            hosts = {name: "127.0.0.1" if name == "EXTRA" else advertised[id] for name in LISTENERS[id]}
            node.dirs = [node.base / directory for directory in DIRS[id]]
            node.configure(
                log_dirs=",".join(map(str, node.dirs)),
                listeners=",".join(f"{name}://127.0.0.1:{self.ports[id, name]}" for name in hosts),
                advertised_listeners=",".join(f"{name}://{host}:{self.ports[id, name]}" for name, host in hosts.items()),
                inter_broker_listener_name="INTERNAL",
                broker_rack=racks[id],
                **{"listener.name.extra.max.connections": limit},
            )

    def client(self, id: int, listener: str = "CLIENTS") -> BrokerClient:
        return BrokerClient(self.ports[id, listener])

    # Each function returns data per broker that does not depend on ports or random values.
    def read_brokers(self, id: int) -> Any:
        """Names, addresses and racks of all brokers, on each listener."""
        names = {port: name for (_, name), port in self.ports.items()}
        own_name = socket.gethostbyaddr(socket.gethostbyname(socket.gethostname()))[0]
        metadata = {name: self.client(id, name).metadata()[0] for name in sorted(LISTENERS[id])}
        # Replaces the name of this machine, where no other one is configured.
        return {
            name: sorted([id, "the machine" if id == 13 and host == own_name else host, names[port], rack] for id, host, port, rack in brokers)
            for name, brokers in metadata.items()
        }

    def read_broker_configs(self, id: int) -> Any:
        return self.client(id).configs(BROKER_RESOURCE, str(id), COMMON)

    def read_auto_created_topic(self, id: int) -> Any:
        """A topic that this broker creates because a client requests it."""
        return self.client(id).shape(f"requested-{id}", create=True)

    def read_created_topic(self, id: int) -> Any:
        """A topic that is created explicitly through this broker, with the defaults."""
        client, name = self.client(id), f"created-{id}"
        [created] = client.send("CreateTopics", 4, Topics=[{"Name": name, "NumPartitions": -1, "ReplicationFactor": -1}])["Topics"]
        eq(created["ErrorCode"], 0, f"creating {name}: {created['ErrorMessage']}")
        return client.shape(name), client.configs(TOPIC_RESOURCE, name, ["retention.ms", "max.message.bytes", "segment.bytes", "compression.type"])

    def read_record_sizes(self, id: int) -> Any:
        """The records that the leader accepts, and the log directory in which it stores them."""
        name = f"led-by-{id}"
        eq(self.client(id).create_topic(name, replicas=[id])["ErrorCode"], 0, f"creating {name}")
        self.client(id).shape(name)
        accepted = []
        for size in SIZES:
            r = self[id].kcat("-P", "-t", name, "-p", 0, "-X", "acks=1", "-X", f"message.timeout.ms={LIMIT_S * 1000}", stdin="x" * size, ok=False)
            assert r.returncode == 0 or "size too large" in r.stderr.lower(), one_line(r.stderr)
            accepted.append(r.returncode == 0)
        holders = [node.node_id for node in self.nodes.values() if any((directory / f"{name}-0").exists() for directory in node.dirs)]
        return accepted, holders

    def read_internal_topic(self, id: int) -> Any:
        """An internal topic that this broker creates because a client requests it."""
        client = self.client(id)
        shape = client.shape(INTERNAL[id], create=True)
        keys = ["segment.bytes", "cleanup.policy", "compression.type", "min.insync.replicas", "retention.ms", "unclean.leader.election.enable"]
        return shape, client.configs(TOPIC_RESOURCE, INTERNAL[id], keys)

    def read_connections(self, id: int) -> Any:
        """The number of connections that a listener with its own limit accepts while the first one stays open; other listeners are not affected."""
        if "EXTRA" not in LISTENERS[id]:
            return None
        clients = [self.client(id, "EXTRA") for _ in range(2)]
        clients[0].metadata()
        clients[1].socket.settimeout(0.5)
        try:
            clients[1].metadata()
            accepted = 2
        except TimeoutError:
            accepted = 1
        self.client(id).metadata()
        for client in clients:
            client.close()
        return accepted

    def read_producer_ids(self, id: int) -> Any:
        """Each broker assigns producer ids from its own blocks."""
        blocks = {broker: self.client(broker).producer_id() // 1000 for broker in BROKERS}
        return len(set(blocks.values())), self.client(id).producer_id() // 1000 == blocks[id]


def response(subject: str, id: int, side: Side) -> Any:
    return getattr(side.target, f"read_{subject}")(id)


SUBJECTS = ("brokers", "broker_configs", "auto_created_topic", "created_topic", "record_sizes", "internal_topic", "connections", "producer_ids")
TABLES = [Table(subject, [Case(partial(response, subject, id), name=f"{subject} {id}") for id in BROKERS]) for subject in SUBJECTS]


@contextmanager
def running(kinds: str, base: Path, swapped: bool = False) -> Iterator[Side]:
    with UnevenCluster(kinds, base / kinds, swapped) as cluster:
        yield Side(kinds, kafka_tools, base, {}, cluster)
        cluster.stop()
