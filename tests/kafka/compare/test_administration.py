"""Kafka's tools for administrators, with a cluster of Kafka and one of kraftig."""

import json

import pytest

from tests.harness.assertions import eq
from tests.harness.cluster import Cluster
from tests.harness.waiting import LIMIT_S
from tests.kafka.compare import configs
from tests.kafka.compare.admin_tools import ELECT, delete_records
from tests.kafka.compare.comparison import Comparison, for_each
from tests.kafka.compare.sides import Side, running, two_clusters
from tests.kafka.compare.table import Difference, Table

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
CREATED = "Created topic"


# ---------- functions of a side
def produce(side: Side) -> None:
    """The tool produces idempotently."""
    _, err, status = side.run(f"console-producer --topic records --request-timeout-ms {LIMIT_S * 1000}", stdin="".join(f"line {i}\n" for i in range(10)))
    eq(status, 0, f"status ({err})")


def killed_and_stopped(side: Side) -> None:
    """Restarts kraftig, whose state must still be that of Kafka."""
    node = side.target[1]
    if node.kind == "kraftig":
        node.kill()
        node.start()
        starts = side.run("get-offsets --topic records --time -2")
        node.stop()
        node.start()
        eq(side.run("get-offsets --topic records --time -2"), starts, "first offsets after a stop")


def second_broker_stops(side: Side) -> None:
    side.target[2].stop()


# ---------- commands
def token(action: str) -> tuple[str, str]:
    return f"delegation-tokens --command-config $CLIENT {action}", "Delegation Token requests are not allowed on PLAINTEXT"


ACL = "--allow-principal User:a --operation read --topic t"
NO_ACLS = "No Authorizer is configured"
REASSIGNMENT = {"partitions": [{"topic": "pair", "partition": 0, "replicas": [1]}, {"topic": "pair", "partition": 1, "replicas": [2, 1]}], "version": 1}
REASSIGN = f"reassign-partitions --reassignment-json-file '{json.dumps(REASSIGNMENT)}'"

TABLES = (
    Table(
        "administration: partitions are added",
        [
            ("topics --create --topic t --replica-assignment 1", CREATED),
            ("topics --alter --topic t --partitions 3 --replica-assignment 1,1,1", "status 0"),
            ("topics --describe --topic t", "PartitionCount: 3"),
            ("topics --alter --topic t --partitions 3", "Topic already has 3 partition(s)."),
            ("topics --alter --topic t --partitions 2", "The topic t currently has 3 partition(s); 2 would not be an increase."),
            ("topics --alter --topic t --partitions 4 --replica-assignment 1,1,1,9", "no such broker is registered"),
        ],
        planted="topics --create --topic t --partitions 2",
    ),
    Table(
        "administration: records are deleted",
        [
            ("topics --create --topic records --replica-assignment 1", CREATED),
            produce,
            ("get-offsets --topic records", "records:0:10"),
            (delete_records("records", 4), "partition: records-0 low_watermark: 4"),
            ("get-offsets --topic records --time -2", "records:0:4"),
            (delete_records("records", 11), "partition: records-0 error: "),
            (delete_records("records", 2), "partition: records-0 low_watermark: 4"),
            ("topics --create --topic compacted --replica-assignment 1 --config cleanup.policy=compact", CREATED),
            (delete_records("compacted", 0), "partition: compacted-0 error: "),
            ("transactions describe-producers --topic records --partition 0", "ProducerId"),
            killed_and_stopped,
            ("get-offsets --topic records --time -2", "records:0:4"),
        ],
        # Producers repeat a rejected request for an id with any broker.
        allowed=[Difference("a broker of Kafka rejects producers until it has a block of ids, so the block of an id is random", r"^\d+ (?=\d+ -1 \d+ TIME)", "ID ")],
    ),
    Table(
        "administration: replicas are reassigned, and leaders elected",
        [
            ("topics --create --topic pair --replica-assignment 1:2,1:2", CREATED),
            ("topics --describe --topic pair", "Leader: 1"),
            (f"{REASSIGN} --execute", "Successfully started partition reassignments for pair-0,pair-1"),
            ("reassign-partitions --list", "No partition reassignments found."),
            ("topics --describe --topic pair", "Partition: 1 Leader: 1 Replicas: 2,1 Isr: 1,2"),
            (f"{REASSIGN} --cancel --preserve-throttles", "None of the specified partition reassignments are active."),
            (f"{ELECT} --topic pair --partition 1", "Successfully completed leader election (PREFERRED) for partitions pair-1"),
            ("topics --describe --topic pair", "Partition: 1 Leader: 2 Replicas: 2,1 Isr: 1,2"),
            (f"{ELECT} --topic pair --partition 1", "Valid replica already elected for partitions pair-1"),
            (f"{ELECT} --all-topic-partitions", "status 0"),
            ("leader-election --election-type unclean --topic pair --partition 0", "Valid replica already elected"),
            (f"{ELECT} --topic pair --partition 9", "No such partition as pair-9"),
        ],
    ),
    Table(
        "administration: there are no ACLs",
        [("acls --list", NO_ACLS), (f"acls --add {ACL}", NO_ACLS), (f"acls --remove --force {ACL}", NO_ACLS)],
    ),
    Table(
        "administration: there are no delegation tokens",
        [
            token("--create --max-life-time-period -1"),
            token("--describe"),
            token("--renew --hmac AAAA --renew-time-period -1"),
            token("--expire --hmac AAAA --expiry-time-period -1"),
        ],
    ),
)

# The last table, as a broker is stopped.
UNREGISTERED = Table(
    "administration: a broker is unregistered",
    [
        ("topics --create --topic left --replica-assignment 2:1", CREATED),
        second_broker_stops,
        ("cluster list-endpoints --include-fenced-brokers", "fenced"),
        ("cluster unregister --id 2", "Broker 2 is no longer registered."),
        ("cluster list-endpoints --include-fenced-brokers", "$PORT1"),
        ("cluster unregister --id 2", "Broker ID 2 is not currently registered"),
        ("topics --describe --topic left", "Leader: 1 Replicas: 2,1 Isr: 1"),
    ],
)

ALLOWED = (
    Difference("random ids", r"TopicId: \S+", "TopicId: ID"),
    Difference("times", r"\b\d{13}\b", "TIME"),
    Difference("the widths of columns depend on ports and directories", r"[ \t]+", " "),
)


@pytest.fixture(scope="class")
def clusters(base, server):
    """A combined node and a broker of each kind."""
    with running(*two_clusters(base, server, brokers=1)) as sides:
        for side in sides:
            side.run("topics --create --topic orders --partitions 1")
        yield Comparison(sides, ALLOWED)


class TestTwoClusters:
    @for_each([*TABLES, *configs.TABLES, UNREGISTERED])
    def test_same_results(self, clusters, table):
        clusters.check(table)


class TestPlantedChanges:
    @for_each(table for table in (*TABLES, *configs.TABLES) if table.planted)
    def test_detects_difference(self, clusters, table):
        clusters.check_detects(table)


def test_configs_with_controller_and_broker_of_different_kinds(tmp_path):
    with running(*(Cluster(tmp_path / kinds, controllers=kinds[0], brokers=kinds[1]) for kinds in ("ka", "ak")), broker=2) as sides:
        for side in sides:
            side.run("topics --create --topic orders")
        Comparison(sides).check(configs.FORWARDED)
