"""Starts the nodes of one side of the comparison, and manages their topics."""

import itertools
import os
import re
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from benches.measuring import KAFKA_JVM, LETTERS, add_listener, add_tls_listener
from benches.requests.cases import Setup
from benches.requests.generator import load_generator
from tests.harness.assertions import eq
from tests.harness.cleanup import kill_at_end
from tests.harness.cluster import Cluster, Member
from tests.harness.ports import free_ports
from tests.harness.programs import run
from tests.harness.records import batch
from tests.harness.waiting import until

LATEST = -1  # the timestamp with which ListOffsets returns the end offset
NOT_SERVED = {3, 6}  # error codes of a broker that has not created a partition yet
IDLE_TOPIC_PARTITIONS = 2000
# The files of a round's topic are removed before the next round, so that this work is not measured and the logs fit into memory.
PROPERTIES: dict = {"log_segment_delete_delay_ms": 200, "log_initial_task_delay_ms": 0}


class Side(NamedTuple):
    name: str  # in tables
    program: Path | None = None  # a binary of kraftig, or None for Kafka


class Servers:
    """The running nodes of a side. Node 1 leads the measured partitions. With `counts_instructions`, they run in Callgrind. `properties` are further keys of all nodes."""

    def __init__(self, side: Side, setup: Setup, base: Path, counts_instructions: bool, properties: dict | None = None):
        self.side, self.counts_instructions = side, counts_instructions
        self.cluster = Cluster(base, LETTERS["kraftig" if side.program else "kafka"] * setup.nodes, min_insync_replicas=min(2, setup.nodes), **PROPERTIES)
        self.nodes, self.leader = list(self.cluster.nodes.values()), self.cluster[1]
        self.port, self.tls = self.leader.port, None  # for the measured requests
        self.topic_numbers = itertools.count()
        self.idle: dict[str, int] = {}  # the number of partitions of each idle topic
        if setup.has_tls:
            self.port, certificate = add_tls_listener(self.leader)
            self.tls = ssl.create_default_context(cafile=certificate)
        for node in self.nodes:
            node.configure(**properties or {})
            if side.program:
                node.program = side.program
            else:
                node.env = KAFKA_JVM
            if setup.delay_ms:
                delay_other_brokers(node, setup.delay_ms)
            if counts_instructions:
                node.prefix = ("valgrind", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={node.base}/callgrind")
        self.cluster.start()
        self.pids = [node.process.pid for node in self.nodes]
        if counts_instructions:
            self.control_callgrind("instrumentation", "on")

    def create_led_by(self, topic: str, leaders: list[int], compression: str = "producer") -> None:
        """Creates a topic with a partition for each leader, and waits until it is in the metadata of all nodes."""
        assignments = [{"PartitionIndex": index, "BrokerIds": [leader, *self.cluster.nodes.keys() - {leader}]} for index, leader in enumerate(leaders)]
        configs = [{"Name": "compression.type", "Value": compression}]
        fields = {"Name": topic, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": assignments, "Configs": configs}
        with self.leader.connect() as client:
            eq(client.send("CreateTopics", 7, Topics=[fields])["Topics"][0]["ErrorCode"], 0, f"the error of creating {topic}")
        for node in self.nodes:
            until(f"all replicas of {topic} are in sync", lambda: self.count_in_sync(node, topic) == len(leaders))

    def count_in_sync(self, node: Member, *topics: str) -> int:
        """Returns the number of partitions that have all nodes in their ISR."""
        with node.connect() as client:
            return sum(len(one.in_sync) == len(self.nodes) for *_, partitions in client.metadata(*topics)[1] for one in partitions)

    def write_to_each(self, topic: str, leaders: list[int]) -> None:
        """Writes one record to each partition of a new topic."""
        def is_written(node: Member) -> bool:
            data = [{"Index": index, "Records": record} for index in pending]
            with node.connect() as client:
                responses = client.send("Produce", 7, Acks=-1, TopicData=[{"Name": topic, "PartitionData": data}])["Responses"][0]["PartitionResponses"]
            eq({one["ErrorCode"] for one in responses} - {0, *NOT_SERVED}, set(), f"the errors of writing to {topic}")
            pending[:] = [one["Index"] for one in responses if one["ErrorCode"]]
            return not pending

        record = batch(b"first")
        for node_id in set(leaders):
            pending = [index for index, leader in enumerate(leaders) if leader == node_id]
            until(f"{topic} has its records", lambda: is_written(self.cluster[node_id]), every_s=0.2)

    def grow_idle(self, partitions: int) -> None:
        """Adds idle topics until they have this number of partitions. Their leaders are on all nodes."""
        while (count := min(IDLE_TOPIC_PARTITIONS, partitions - sum(self.idle.values()))) > 0:
            topic, leaders = f"idle-{next(self.topic_numbers):04}", list(itertools.islice(itertools.cycle(self.cluster.nodes), count))
            self.create_led_by(topic, leaders)
            self.write_to_each(topic, leaders)
            self.idle[topic] = count

    def check_idle(self) -> None:
        eq(self.count_in_sync(self.leader, *self.idle), sum(self.idle.values()), f"{self.side.name}: the idle partitions that are in sync")

    @contextmanager
    def topic(self, partitions: int, compression: str = "producer") -> Iterator[str]:
        """Creates a topic, and waits until it is served. At the end, deletes it and waits until its files are removed."""
        name = f"round-{next(self.topic_numbers):04}"
        self.create_led_by(name, [self.leader.node_id] * partitions, compression)
        until(f"{name} is served", lambda: min(self.end_offsets(name, partitions)) == 0)
        yield name
        with self.leader.connect() as client:
            eq(client.send("DeleteTopics", 5, TopicNames=[name])["Responses"][0]["ErrorCode"], 0, f"the error of deleting {name}")
        until(f"{name} is removed", lambda: not any(entry.startswith(name) for node in self.nodes for entry in os.listdir(node.dirs[0])))

    def end_offsets(self, topic: str, partitions: int) -> list[int]:
        """Returns the high watermark of each partition, or -1 after an error."""
        latest = [{"PartitionIndex": index, "Timestamp": LATEST} for index in range(partitions)]
        with self.leader.connect() as client:
            response = client.send("ListOffsets", 5, ReplicaId=-1, Topics=[{"Name": topic, "Partitions": latest}])
        offsets = {one["PartitionIndex"]: -1 if one["ErrorCode"] else one["Offset"] for one in response["Topics"][0]["Partitions"]}
        return [offsets[index] for index in range(partitions)]

    def new_producer_id(self) -> int:
        with self.leader.connect() as client:
            def init() -> dict | None:
                response = client.send("InitProducerId", 1, TransactionalId=None)
                return None if response["ErrorCode"] else response
            return until("the broker has producer ids", init)["ProducerId"]

    def control_callgrind(self, *command: str) -> None:
        for pid in self.pids:
            run("vgdb", f"--pid={pid}", *command)

    def take_profiles(self) -> list[str]:
        """Returns Callgrind's profile of each node since the command `zero`."""
        self.control_callgrind("dump")
        files = [max(node.base.glob("callgrind.*"), key=lambda file: int(file.suffix[1:])) for node in self.nodes]
        return [file.read_text() for file in files]


def instructions_of(profile: str) -> int:
    return int(re.search(r"^totals: (\d+)", profile, re.M)[1])


def delay_other_brokers(node: Member, delay_ms: int) -> None:
    """Gives a node a listener for other brokers, and advertises a proxy in its place. Clients and controllers still connect directly."""
    port, proxy_port = free_ports(2)
    add_listener(node, "BROKERS", "PLAINTEXT", port, advertised_port=proxy_port)
    node.configure(inter_broker_listener_name="BROKERS")
    kill_at_end(subprocess.Popen([load_generator(), "delay", str(proxy_port), str(port), str(delay_ms)]))
