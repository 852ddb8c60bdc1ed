"""What Kafka 4.3 and 4.4 added, with Kafka's tools and a cluster of each kind at `metadata.version` 33."""

import os
from functools import partial
from typing import Any

import pytest
from confluent_kafka import Producer

from tests.harness.cluster import Cluster
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.compare import configs
from tests.kafka.compare.comparison import Comparison, for_each
from tests.kafka.compare.sides import Side, running
from tests.kafka.compare.table import Case, Difference, Table

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
CREATED = "Created topic"


# ---------- functions of a side
def cordoned(*names: str) -> Case:
    """Waits until the broker reports these directories as cordoned, and the controller accepts new topics unless they are all."""

    def action(side: Side) -> None:
        with side.target[1].connect() as client:
            def reported() -> set[str]:
                return {os.path.basename(one["LogDir"]) for one in client.send("DescribeLogDirs", 5, Topics=[])["Results"] if one["IsCordoned"]}

            def is_refused() -> bool:
                topic = {"Name": "never", "NumPartitions": 1, "ReplicationFactor": 1}
                return bool(client.send("CreateTopics", 4, Topics=[topic], validateOnly=True)["Topics"][0]["ErrorCode"])

            until(f"{names} are cordoned", lambda: reported() == set(names) and is_refused() == (len(names) == 2))

    return Case(action, name=f"cordoned: {names}")


def produce(size: int, codec: str, side: Side) -> Any:
    """Returns the result of writing a record that can be compressed well."""
    results: list[str] = []
    producer = Producer({"bootstrap.servers": side.target[1].bootstrap, "compression.type": codec, "log_level": 0})
    producer.produce("limited", b"x" * size, partition=0, on_delivery=lambda error, _: results.append(error.name() if error else "written"))
    producer.flush(LIMIT_S)
    return results


def produces(size: int, codec: str, result: str) -> Case:
    return Case(partial(produce, size, codec), result, name=f"produce {size} bytes with {codec}")


def second_controller_stops(side: Side) -> None:
    side.target[2].stop()


# ---------- commands
CORDON = "configs --alter --entity-type brokers --entity-name 1 --add-config cordoned.log.dirs="
LIMIT = "max.decompressed.message.bytes"


def deny(topic: str, host: str, action: str = "--add") -> str:
    """Other addresses may use the topic."""
    return f"acls {action} --topic {topic} --operation All --allow-principal User:* --deny-principal User:* --deny-host {host}"


TABLES = (
    Table(
        "the size of a decompressed record is limited",
        [
            (f"topics --create --topic limited --config {LIMIT}=1000", CREATED),
            ("configs --describe --topic limited", f"{LIMIT}=1000"),
            produces(900, "gzip", "written"),
            *(produces(2000, codec, "INVALID_RECORD") for codec in ("gzip", "snappy", "lz4", "zstd")),
            produces(2000, "none", "written"),
            (f"alter-configs TOPIC limited SET:{LIMIT}=0", "Invalid value 0"),
            (f"alter-configs TOPIC limited SET:{LIMIT}=2147483647", "Invalid value 2147483647"),
            f"configs --alter --entity-type brokers --entity-default --add-config {LIMIT}=5000",
            ("configs --describe --topic limited", f"DYNAMIC_DEFAULT_BROKER_CONFIG:{LIMIT}=5000"),
        ],
    ),
    Table(
        "hosts of ACLs are address ranges",
        [
            *((f"topics --create --topic {topic}", CREATED) for topic in ("near", "far")),
            (deny("far", "192.0.2.0/24"), "status 0"),
            (deny("far", "2001:db8::/32"), "status 0"),
            (deny("near", "127.0.0.0/8"), "status 0"),
            ("acls --list", "host=127.0.0.0/8"),
            ("topics --describe --topic near", "does not exist"),
            ("topics --describe --topic far", "PartitionCount: 1"),
            *((deny("wrong", host), "Invalid CIDR notation") for host in ("127.0.0.0/33", "::1/129", "127.0.0.0/x")),
            deny("near", "127.0.0.0/8", "--remove --force"),
            ("topics --describe --topic near", "PartitionCount: 1"),
        ],
        allowed=[
            Difference("the first entry follows a space, and Kafka prints entries in the order of a hash table", r"^ (?= ?\(principal=)"),
            Difference("Kafka's reasons are those of its libraries", r"(Invalid CIDR notation '.*': ).*", r"\1"),
        ],
    ),
    Table(
        "log directories are cordoned",
        [
            (f"{CORDON}$DIR/1/data", "Completed updating"),
            cordoned("data"),
            ("topics --create --topic placed --partitions 3", CREATED),
            ("log-dirs --describe --topic-list placed", "placed-2"),
            (f"{CORDON}$DIR/nowhere", "status 1"),
            ("alter-configs BROKER '' SET:cordoned.log.dirs=*", "status 1"),
            (f"{CORDON}*", "Completed updating"),
            cordoned("data", "more"),
            ("topics --create --topic refused", "cordoned"),
            ("topics --create --topic refused --replica-assignment 1", "cordoned"),
            ("topics --alter --topic placed --partitions 4", "cordoned"),
            ("configs --alter --entity-type brokers --entity-name 1 --delete-config cordoned.log.dirs", "Completed updating"),
            cordoned(),
            ("topics --alter --topic placed --partitions 4", "status 0"),
        ],
    ),
    Table(
        "a controller is unregistered",
        [
            ("controller cluster list-endpoints", "$CONTROLLER_PORT2"),
            second_controller_stops,
            ("cluster unregister-controller --id 1", "status 1"),
            ("cluster unregister-controller --id 9", "status 1"),
            ("cluster unregister-controller --id 2", "Controller 2 is no longer registered."),
            ("controller cluster list-endpoints", "$CONTROLLER_PORT1"),
            ("controller cluster unregister-controller --id 2", "status 1"),
        ],
    ),
)

ALLOWED = (
    *configs.ALLOWED,
    Difference("random ids", r"TopicId: \S+", "TopicId: ID"),
    Difference("the widths of columns depend on ports and directories", r"[ \t]+", " "),
)


@pytest.fixture(scope="class")
def clusters(base, server):
    """A combined node with two log directories, and a controller that is not a voter."""
    acls: dict = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow_everyone_if_no_acl_found": "true"}
    kinds = {"kafka": "a", "ours": "a" if server == "kafka" else "k"}
    both = [Cluster(base / name, combined=kind, controllers=kind, voters=[1], release="4.4", **acls) for name, kind in kinds.items()]
    for node in (cluster[1] for cluster in both):
        node.dirs.append(node.base / "more")
        node.configure(log_dirs=",".join(map(str, node.dirs)))
    with running(*both) as sides:
        yield Comparison(sides, ALLOWED, patience_s=5)


class TestTwoClusters:
    @for_each(TABLES)
    def test_same_results(self, clusters, table):
        clusters.check(table)
