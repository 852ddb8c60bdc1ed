"""Clusters with topics and groups, for the calls of `cases_tools.py`: both tools with the same cluster, and Kafka's tools with two clusters."""

import json
import shutil
import time
from dataclasses import replace
from pathlib import Path

from tests.kafka.compare.cases_more_tools import ON_FILLED_CLUSTER, ON_SECURED_NODE
from tests.kafka.compare.cases_servers import cluster_side
from tests.kafka.compare.cases_tools import TOOLS
from tests.harness.cluster import Cluster
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.compare.sides import OwnTools, Setup, Side, stock_tools
from tests.kafka.compare.table import Case, Difference, Group

ALLOWED = (
    Difference("each tool creates its own topics and groups", r"\$MY|my-[ab]", "my"),
    Difference("random ids", r"(Topic: my(?:\.moved)?\tTopicId: )\S+", r"\1ID"),
    Difference("Kafka's tool writes these warnings to its log, which is off", r"^(New offset \(|.* Waiting\.$).*"),
    Difference("Kafka's tool writes the causes of delays to its log", r"^Warning: .*(Trying again( for up to \d+ s)?|Still waiting|Skipping it|advertised\.listeners)\.$"),
    Difference("kraftig warns of what it ignores", r"^Warning: (Ignoring |--\S+ takes no value|--\S+ is given more than once|No ACL of ).*"),
    Difference("replicas are placed from a random broker on", r"(Topic: (?:my.sized|__consumer_offsets)\s+)(TopicId: \S+|Partition: \d+\s.*)", r"\1"),
    Difference("Kafka's tool also lists a release that is not published yet", ", 4.3-IV0"),
)
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule"


def impatient(base: Path) -> str:
    """Returns the configuration of a client with short timeouts."""
    file = base / "impatient.properties"
    file.write_text("default.api.timeout.ms=2000\nrequest.timeout.ms=2000\n")
    return str(file)


def commit(consumer: Consumer, *offsets: TopicPartition) -> None:
    """Commits offsets as soon as there is a coordinator: the first commit creates its topic."""

    def committed() -> bool:
        try:
            consumer.commit(offsets=list(offsets), asynchronous=False)
            return True
        except KafkaException:
            return False

    until("offsets are committed", committed)


class Filled:
    """A cluster with topics and groups. Brokers 1 and 2 run. Broker 3 is down, and with it the topic `lost`."""

    def __init__(self, cluster: Cluster, base: Path):
        self.cluster, self.side = cluster, cluster_side("Kafka's tool", cluster)
        self.side.values |= {"$IMPATIENT": impatient(base), "$MY": "my-a"}
        self.create_topics()
        self.produce()
        self.create_groups()
        cluster[3].stop()
        until("broker 3 is fenced", lambda: "lost" in self.side.run("topics --describe --unavailable-partitions")[0])

    def must(self, command: str) -> None:
        out, err, status = self.side.run(command)
        assert status == 0, f"{command}: {out} {err}"

    def create_topics(self) -> None:
        for topic in ("orders --replica-assignment 1:2,2:1 --config retention.ms=777000", "old --replica-assignment 1", "lost --replica-assignment 3"):
            self.must(f"topics --create --topic {topic}")
        # The preferred leader of these is not their leader.
        reassignments = []
        for name in ("my-a", "my-b"):
            self.must(f"topics --create --topic elect-{name} --replica-assignment 1:2")
            reassignments.append({"topic": f"elect-{name}", "partition": 0, "replicas": [2, 1]})
        self.must(f"reassign-partitions --execute --reassignment-json-file '{json.dumps({'partitions': reassignments, 'version': 1})}'")

    def produce(self) -> None:
        """Each record is a second later than the previous one."""
        began_ms = int(time.time() * 1000) - 60_000
        producer = Producer({"bootstrap.servers": self.cluster[1].bootstrap, "log_level": 0})
        for topic, partition, count in (("orders", 0, 10), ("orders", 1, 5), ("old", 0, 10)):
            for i in range(count):
                producer.produce(topic, f"record {i}", partition=partition, timestamp=began_ms + i * 1000)
        assert producer.flush(LIMIT_S) == 0, "produce"

    def create_groups(self) -> None:
        """`readers` has offsets and no members, `live` has a member."""
        config = {"bootstrap.servers": self.cluster[1].bootstrap, "log_level": 0, "enable.auto.commit": False, "max.poll.interval.ms": 86_400_000}
        readers = Consumer({**config, "group.id": "readers"})
        commit(readers, TopicPartition("orders", 0, 4), TopicPartition("orders", 1, 5))
        readers.close()
        self.consumer = Consumer({**config, "group.id": "live", "client.id": "app", "auto.offset.reset": "earliest"})
        self.consumer.subscribe(["orders"])
        until("the consumer has records", lambda: self.consumer.poll(0.1))
        commit(self.consumer, TopicPartition("orders", 0, 3))


class Tools(OwnTools):
    name = "a cluster of kraftig for both tools"
    patience_s = 3.0
    groups = [*(Group(f"kraftig {tool}", rows) for tool, rows in TOOLS.items()), *ON_FILLED_CLUSTER]
    nodes = "k"
    allowed = ALLOWED

    def start(self) -> list[Side]:
        cluster = Cluster(self.base / "cluster", combined=self.nodes, brokers=self.nodes * 2, offsets_topic_replication_factor=3, auto_create_topics_enable="false")
        self.running.append(cluster)
        cluster.start()
        self.filled = Filled(cluster, self.base)
        side = self.filled.side
        return [side, Side("kraftig", self.own_tool(), self.base / "own", side.values | {"$MY": "my-b"}, cluster)]

    def stop(self) -> None:
        self.filled.consumer.close()
        super().stop()


class ToolsWithKafka(Tools):
    name = "a cluster of Kafka for both tools"
    groups = [replace(group, name=group.name.replace("kraftig ", "our tools with Kafka: ")) for group in Tools.groups]
    nodes = "s"


class SecuredTools(OwnTools):
    name = "a node of kraftig with users, for both tools"
    patience_s = 3.0
    groups = ON_SECURED_NODE
    allowed = ALLOWED

    def start(self) -> list[Side]:
        node = Node("kraftig", self.base / "node")
        sasl_port, closed_port = free_ports(2)
        node.configure(
            listeners=f"{node.properties['listeners']},USERS://127.0.0.1:{sasl_port}",
            advertised_listeners=f"{node.properties['advertised.listeners']},USERS://127.0.0.1:{sasl_port}",
            listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
            sasl_enabled_mechanisms="PLAIN",
            listener_name_users_plain_sasl_jaas_config=f'{PLAIN} required user_admin="admin" user_guest="guest";',
            authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            super_users="User:ANONYMOUS;User:admin",
            delegation_token_secret_key="secret",
            metadata_log_max_record_bytes_between_snapshots=1,
        )
        self.running.append(node)
        node.format()
        node.start()
        values = {"$BROKER": f"127.0.0.1:{sasl_port}", "$PORT3": str(closed_port), "$IMPATIENT": impatient(self.base), "$SNAPSHOT": self.snapshot(node)}
        for user in ("admin", "guest"):
            file = self.base / f"{user}.properties"
            file.write_text(f'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN} required username="{user}" password="{user}";\n')
            values[f"${user.upper()}"] = str(file)
        return [Side("Kafka's tool", stock_tools, self.base, values | {"$MY": "my-a"}), Side("kraftig", self.own_tool(), self.base, values | {"$MY": "my-b"})]

    def snapshot(self, node: Node) -> str:
        """Returns the copy of a snapshot with a topic. Kafka's tool does not read the directory of a running node."""
        run(KRAFTIG, "topics", "--bootstrap-server", node.bootstrap, "--create", "--topic", "orders", "--config", "retention.ms=777000")
        files = node.dirs[0] / "__cluster_metadata-0"
        found = until("a snapshot has the topic", lambda: next((file for file in files.glob("*.checkpoint") if b"orders" in file.read_bytes()), None))
        copies = self.base / "copy" / files.name
        copies.mkdir(parents=True)
        return str(shutil.copy(found, copies))


class Servers(Setup):
    """The same calls of Kafka's tools, with a cluster of Kafka and one of kraftig."""

    name = "clusters with topics and groups"
    patience_s = 5.0
    groups = [Group(f"kafka-{tool}", [row for row in rows if not (isinstance(row, Case) and row.own_message)]) for tool, rows in TOOLS.items() if tool != "features"]
    allowed = (
        *ALLOWED,
        Difference("random ids", r"(TopicId: |Cluster ID: |\b[\w.]+-(?=\w{8}(-\w{4}){3}-\w{12}))[\w-]+", r"\1ID"),
        Difference("times", r"\b\d{13}\b", "TIME"),
        Difference("the log of groups has another size; the reason is not known yet", r'("partition":"__consumer_offsets-\d","size":)\d+', r"\g<1>0"),
        Difference(
            "kraftig has no share groups, no groups with the protocol `streams`, and moves no replicas between directories",
            r"^(\s*(?:\w*Share\w*|Streams\w+|AlterReplicaLogDirs)\(\d+\): )[^,]*",
            r"\1?",
        ),
        Difference("the coordinator of a group depends on the placement of replicas", r"(\$BROKER|127.0.0.1:\$PORT2)[ \t]+\(\d\)", "COORDINATOR"),
        Difference("the widths of columns depend on ports and directories", r"[ \t]+", " "),
    )

    def start(self) -> list[Side]:
        stock, ours = (Cluster(self.base / name, combined=kind, brokers=kind * 2, offsets_topic_replication_factor=3) for name, kind in (("kafka", "s"), ("ours", self.ours)))
        self.running += [stock, ours]
        stock.spawn()
        ours.start()
        stock.start()
        self.filled = [Filled(cluster, cluster.base) for cluster in (stock, ours)]
        for filled, name in zip(self.filled, ("kafka", "ours")):
            filled.side.name = name
        return [filled.side for filled in self.filled]

    def stop(self) -> None:
        for filled in self.filled:
            filled.consumer.close()
        super().stop()


SETUPS = (Tools, ToolsWithKafka, SecuredTools, Servers)
