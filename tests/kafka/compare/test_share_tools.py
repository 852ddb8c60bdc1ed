"""The tools of kraftig and of Kafka for share groups, with the same node."""

import subprocess

import pytest

from tests.harness.cleanup import kill
from tests.harness.cluster import Cluster
from tests.harness.programs import KRAFTIG, kafka_release
from tests.harness.shares import ONE_NODE
from tests.harness.waiting import until
from tests.kafka.compare.admin_tools import unnoticed, wrong
from tests.kafka.compare.client_tools import CONSUMER_EVENTS
from tests.kafka.compare.comparison import Comparison, for_each
from tests.kafka.compare.sides import Runner, Side, faulty_tools, kraftig_tools, running
from tests.kafka.compare.table import Case, Difference, Table

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
ALLOWED = (
    Difference("each tool creates its own groups", r"\$MY|my-[ab]", "my"),
    Difference("Kafka's tool writes these warnings to its log, which is off", r"^New offset \(.*\n"),
)
DESCRIBE = "share-groups --describe"
RESET = "share-groups --reset-offsets --group $MY.reset"


def at_start(group: str) -> tuple[str, str]:
    return f"share-groups --reset-offsets --group {group} --topic jobs --to-earliest --execute", "NEW-OFFSET"


def failed(command: str, reason: str) -> Case:
    """A failure with the same standard output. Kafka's tool also prints an exception to its standard error, and exits with 0."""
    return unnoticed(Case(command, reason, own_stderr=True))


TABLES = (
    Table(
        "list and describe",
        [
            ("share-groups --list --state stable", "live"),
            ("share-groups --list --state dead", "STATE"),
            (f"{DESCRIBE} --group workers", "START-OFFSET"),
            (f"{DESCRIBE} --group workers --group live --offsets --verbose", "LEADER-EPOCH"),
            (f"{DESCRIBE} --all-groups --members", "idle:0,1"),
            (f"{DESCRIBE} --group live --members --verbose", "MEMBER-EPOCH"),
            (f"{DESCRIBE} --all-groups --state", "has no active members"),
            (f"{DESCRIBE} --group live --state --verbose", "ASSIGNMENT-EPOCH"),
            failed(f"{DESCRIBE} --group nope", "not found"),
            failed(f"{DESCRIBE} --group readers --state", "not a share group"),
            wrong("share-groups", "--list"),
            wrong(DESCRIBE, "group"),
            wrong(f"{DESCRIBE} --group live --members --state", "members"),
            wrong(f"{DESCRIBE} --group live --state stable", "does not take a value"),
            wrong("share-groups --list --state reconciling", "reconciling"),
            wrong("share-groups --list --verbose", "verbose"),
        ],
        ordered=True,
    ),
    Table("unsorted lists", [("share-groups --list", "workers"), ("share-groups --list --state", "Empty"), ("groups --list --share", "Share")]),
    Table(
        "reset and delete",
        [
            (f"{RESET} --topic jobs --to-latest --dry-run", "NEW-OFFSET"),
            f"{RESET} --topic jobs --topic idle:1 --to-earliest --execute",
            f"{RESET} --topic jobs:0 --to-offset 2 --execute",
            f"{RESET} --topic jobs --to-offset 99 --dry-run",
            f"{RESET} --topic jobs --topic idle --to-current --dry-run",
            f"{RESET} --topic jobs --to-datetime 2020-01-01T00:00:00.000 --dry-run",
            (f"{RESET} --all-topics --to-datetime 2200-01-01T00:00:00.000 --dry-run", "is empty"),
            (f"{RESET} --all-topics --to-current --dry-run --export", "jobs,0,2"),
            f"{RESET} --from-file $PLAN --execute",
            f"{DESCRIBE} --group $MY.reset",
            unnoticed(wrong(f"{RESET} --topic nope --to-latest --execute", "nope|does not host")),
            unnoticed(wrong(f"{RESET} --topic jobs:7 --to-latest --execute", "jobs-7")),
            unnoticed(wrong("share-groups --reset-offsets --group readers --topic jobs --to-latest --execute", "not a share group")),
            ("share-groups --reset-offsets --group live --all-topics --to-latest --execute", "is not empty"),
            wrong(f"{RESET} --topic jobs --to-latest", "execute"),
            wrong(f"{RESET} --topic jobs --execute", "to-earliest"),
            wrong(f"{RESET} --to-latest --execute", "all-topics"),
            unnoticed(("share-groups --delete-offsets --group $MY.reset --topic idle --topic nope", "Successful")),
            unnoticed(("share-groups --delete-offsets --group $MY.reset --topic idle", "Error")),
            unnoticed(("share-groups --delete-offsets --group live --topic idle", "not empty")),
            unnoticed(("share-groups --delete-offsets --group nope --topic idle", "not found")),
            ("share-groups --delete-offsets --group $MY.reset --topic jobs", "Successful"),
            (f"{DESCRIBE} --group $MY.reset", "no offset information"),
            wrong("share-groups --delete --group $MY.reset --all-topics", "all-topics"),
            unnoticed(("share-groups --delete --group $MY.reset --group live --group readers", "deleted successfully")),
            at_start("$MY.deleted"),
            ("share-groups --delete --group $MY.deleted", "was successful"),
        ],
    ),
    Table(
        "consumers",
        [
            at_start("$MY.console"),
            ("console-share-consumer --topic jobs --group $MY.console --max-messages 2 --reject --property print.offset=true", "Offset:1\tb"),
            ("console-share-consumer --topic jobs --group $MY.console --max-messages 2 --formatter-property print.delivery=true", "Delivery:2\td"),
            f"{DESCRIBE} --group $MY.console",
            at_start("$MY.events"),
            (
                "verifiable-share-consumer --topic jobs --group-id $MY.events --max-messages 6 --verbose --acknowledgement-mode sync --ack-pattern 'renew, accept,REJECT'",
                "RENEW",
            ),
            at_start("$MY.perf"),
            ("share-consumer-perf-test --topic jobs --group $MY.perf --messages 4 --show-consumer-stats", "consumption metrics"),
        ],
        allowed=[*CONSUMER_EVENTS, Difference("times and rates vary", r"\d{4}-[\d :-]+, [\d :-]+, ([\d.]+), \S+, \S+, (\d+), \d+$", r"TIMES, \1, RATES, \2")],
    ),
    Table(
        "records of coordinators",
        [
            ("dump-log --share-group-state-decoder --files $LOGS/__share_group_state-*/*.log", "stateBatches"),
            ("dump-log --offsets-decoder --files $LOGS/__consumer_offsets-*/*.log", "initializedTopics"),
            (
                "console-consumer --topic __share_group_state --partition 0 --offset 0 --max-messages 4"
                " --formatter org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter",
                "stateBatches",
            ),
        ],
        ordered=True,
    ),
)


def fill(side: Side) -> None:
    """Creates the topics `jobs` with four records and `idle`, the share group `workers` that has accepted a record, and the consumer group `readers`."""
    for command in (
        "topics --create --topic jobs --partitions 1",
        "topics --create --topic idle --partitions 2",
        "console-producer --topic jobs --timeout 60000",
        at_start("workers")[0],
        "console-share-consumer --topic jobs --group workers --max-messages 1",
        "consumer-groups --reset-offsets --group readers --topic jobs --to-earliest --execute",
    ):
        out, err, status = side.run(command, stdin="a\nb\nc\nd\n")
        assert status == 0, f"{command}: {out} {err}"


@pytest.fixture(scope="class")
def node(request, base):
    """Kafka's tools with a filled node of the kind that the class names. The share group `live` has a member."""
    properties: dict = ONE_NODE | {"share.coordinator.state.topic.num.partitions": 1, "auto.create.topics.enable": "false"}
    cluster = Cluster(base / "kafka-tool", combined=request.cls.kind, release=kafka_release(), **properties)
    plan = base / "plan.csv"
    plan.write_text("jobs,0,3\n")
    with running(cluster) as [side]:
        side.values |= {"$MY": "my-a", "$PLAN": str(plan), "$LOGS": str(cluster[1].dirs[0])}
        own = Side("setup", kraftig_tools, base, side.values)
        fill(own)
        member = subprocess.Popen([KRAFTIG, "console-share-consumer", "--bootstrap-server", cluster[1].bootstrap, "--topic", "idle", "--group", "live"])
        try:
            until("the member has its partitions", lambda: "idle:0,1" in own.run(f"{DESCRIBE} --group live --members")[0])
            yield side
        finally:
            kill(member)


def with_kafkas_tools(tools: Runner, side: Side) -> Comparison:
    return Comparison([side, Side("kraftig's tool", tools, side.base / "own", side.values | {"$MY": "my-b"})], ALLOWED, patience_s=3)


class TestWithKraftig:
    kind = "k"

    @for_each(TABLES)
    def test_same_results(self, own_tools, node, table):
        with_kafkas_tools(own_tools, node).check(table)

    def test_detects_another_line(self, node):
        with_kafkas_tools(faulty_tools, node).check_detects(TABLES[1])


class TestWithKafka:
    kind = "a"

    @for_each(TABLES)
    def test_same_results(self, own_tools, node, table):
        with_kafkas_tools(own_tools, node).check(table)
