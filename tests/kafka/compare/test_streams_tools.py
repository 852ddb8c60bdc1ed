"""The tools of kraftig and of Kafka for streams groups, with the same node."""

import pytest

from tests.harness.cluster import Cluster
from tests.harness.node import Node
from tests.harness.programs import kafka_release
from tests.harness.streams import NO_DELAYS, Member, internal, session_timeout, subtopology
from tests.harness.waiting import until
from tests.kafka.compare.admin_tools import refused, unnoticed, wrong
from tests.kafka.compare.comparison import Comparison, for_each
from tests.kafka.compare.sides import Runner, Side, kraftig_tools, running
from tests.kafka.compare.table import Difference, Table

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
ALLOWED = (
    Difference("each tool changes its own groups", r"\$MY|my-[ab]", "my"),
    Difference("Kafka's tool writes these warnings to its log, which is off", r"^New offset \(.*\n"),
    Difference("Kafka's tool prints nothing for the offsets and members of an empty group", r"^Streams group '.*' has no active members.\n"),
    Difference("Kafka's tool wraps some exceptions", r"java\.util\.concurrent\.ExecutionException: (?=\S+GroupIdNotFoundException: Group)"),
)
DESCRIBE = "streams-groups --describe"
RESET = "streams-groups --reset-offsets --group $MY.reset"
DELETE_OFFSETS = "streams-groups --delete-offsets --group"
LEAVE = -1

TABLES = (
    Table(
        "members and states",
        [
            ("streams-groups --list --state stable", "live"),
            ("streams-groups --list --state notready,dead", "STATE"),
            (f"{DESCRIBE} --group live --members", "STANDBY: 1:["),
            (f"{DESCRIBE} --group live --members --verbose", "TARGET-ACTIVE"),
            (f"{DESCRIBE} --group waiting --members", "ASSIGNMENTS"),
            (f"{DESCRIBE} --group waiting", "OFFSET-LAG"),
            (f"{DESCRIBE} --group idle --group live --state", "has no active members"),
            (f"{DESCRIBE} --group live --group waiting --state --verbose", "TARGET-ASSIGNMENT-EPOCH"),
            f"{DESCRIBE} --group idle",
            f"{DESCRIBE} --group idle --members",
            (f"{DESCRIBE} --group live --topology", "No topology description is stored"),
            refused(f"{DESCRIBE} --group nope", "not found"),
            refused(f"{DESCRIBE} --group readers --state", "not a streams group"),
            wrong("streams-groups", "--list"),
            wrong(DESCRIBE, "group"),
            wrong(f"{DESCRIBE} --group live --members --topology", "members"),
            wrong(f"{DESCRIBE} --group live --state stable", "does not take a value"),
            wrong("streams-groups --list --state PreparingRebalance", "PreparingRebalance"),
            wrong("streams-groups --list --verbose", "verbose"),
        ],
        ordered=True,
    ),
    Table(
        "unsorted lists",
        [
            ("streams-groups --list", "idle"),
            ("streams-groups --list --state", "Empty"),
            ("groups --list --streams", "Streams"),
            (f"{DESCRIBE} --all-groups", "live-words-repartition"),
            (f"{DESCRIBE} --group live --offsets --verbose", "LEADER-EPOCH"),
        ],
    ),
    Table(
        "reset",
        [
            (f"{RESET} --input-topic words --to-latest --dry-run", "NEW-OFFSET"),
            f"{RESET} --all-input-topics --to-earliest --execute",
            f"{RESET} --input-topic words:0 --to-offset 2 --execute",
            f"{RESET} --input-topic words --to-offset 99 --dry-run",
            f"{RESET} --input-topic words:0 --shift-by -1 --dry-run",
            f"{RESET} --input-topic words --by-duration P1D --dry-run",
            (f"{RESET} --all-input-topics --to-datetime 2200-01-01T00:00:00.000 --dry-run", "is empty"),
            (f"{RESET} --all-input-topics --to-current --dry-run --export", "words,0,2"),
            (f"{RESET} --group idle --all-input-topics --to-latest --dry-run --export", "idle,words,0"),
            f"{RESET} --from-file $PLAN --execute",
            ("streams-groups --reset-offsets --group readers --input-topic words --to-latest --dry-run", "readers"),
            unnoticed((f"{RESET} --input-topic other --to-latest --dry-run", "not part of the group")),
            unnoticed(("streams-groups --reset-offsets --group live --all-input-topics --to-latest --execute", "is inactive")),
            refused("streams-groups --reset-offsets --group nope --all-input-topics --to-latest --execute", "not found"),
            wrong(f"{RESET} --input-topic nope --to-latest --execute", "nope|does not host"),
            wrong(f"{RESET} --input-topic words:7 --to-latest --execute", "words-7"),
            wrong(f"{RESET} --input-topic words --to-latest", "execute"),
            wrong(f"{RESET} --input-topic words --execute", "to-earliest"),
            wrong(f"{RESET} --to-latest --execute", "all-input-topics"),
            wrong(f"{RESET} --all-input-topics --to-latest --dry-run --delete-all-internal-topics", "delete-all-internal-topics"),
            f"{RESET} --all-input-topics --to-earliest --execute --delete-internal-topic $MY.reset-counts-changelog",
            unnoticed((f"{RESET} --all-input-topics --to-earliest --execute --delete-all-internal-topics", "do not exist")),
            "topics --list --topic $MY.reset-.*",
        ],
    ),
    Table(
        "delete",
        [
            unnoticed((f"{DELETE_OFFSETS} $MY.deleted --input-topic words:1 --input-topic words:7", "partition-level")),
            (f"{DELETE_OFFSETS} $MY.deleted --all-input-topics", "Successful"),
            unnoticed((f"{DELETE_OFFSETS} live --input-topic words", "Error")),
            unnoticed((f"{DELETE_OFFSETS} nope --input-topic words", "does not exist")),
            wrong(f"{DELETE_OFFSETS} idle --group live --all-input-topics", "only one"),
            wrong("streams-groups --delete --group $MY.deleted --all-input-topics", "all-input-topics|topic-specific"),
            wrong("streams-groups --delete --group $MY.deleted --dry-run", "dry-run"),
            ("streams-groups --delete --group $MY.deleted --delete-all-internal-topics", "internal topics of the streams groups"),
            "topics --list --topic $MY.deleted-.*",
            unnoticed(("streams-groups --delete --group $MY.kept --group live --group readers", "deleted successfully")),
            ("topics --list --topic $MY.kept-.*", "changelog"),
        ],
    ),
    Table("records of the coordinator", [("dump-log --offsets-decoder --files $LOGS/__consumer_offsets-*/*.log", "stateChangelogTopics")], ordered=True),
)


def member_of(node: Node, group: str, source: str = "words") -> Member:
    """Returns a member of an application that repartitions a topic and counts its records."""
    repartition = f"{group}-words-repartition"
    counting = subtopology("1", repartitions=[internal(repartition)], changelogs=[internal(f"{group}-counts-changelog")])
    return Member(node, group, [subtopology("0", sources=[source], sinks=[repartition]), counting])


def fill(side: Side, node: Node) -> None:
    """Creates streams groups with offsets: `live` with two members, and empty ones. `waiting` lacks its topic, and `readers` is a consumer group."""

    def run(command: str) -> None:
        out, err, status = side.run(command, stdin="a\nb\nc\nd\n")
        assert status == 0, f"{command}: {out} {err}"

    run("topics --create --topic other --partitions 1")
    run("topics --create --topic words --partitions 1")
    run("console-producer --topic words --timeout 60000")
    run("topics --alter --topic words --partitions 2")
    run("consumer-groups --reset-offsets --group readers --topic words --to-earliest --execute")
    for group in ("live", "idle", *(f"my-{tool}.{use}" for tool in "ab" for use in ("reset", "deleted", "kept"))):
        member = member_of(node, group)
        member.await_tasks({(id, partition) for id in "01" for partition in (0, 1)})
        member.heartbeat(MemberEpoch=LEAVE)
        run(f"streams-groups --reset-offsets --group {group} --from-file $PLAN --execute")
    member_of(node, "waiting", source="missing").statuses()
    members = [member_of(node, "live"), member_of(node, "live")]

    def is_stable() -> bool:
        has_status = any([member.statuses() for member in members])
        return not has_status and "live" in side.run("streams-groups --list --state stable")[0]

    until("the members have their tasks", is_stable)


@pytest.fixture(scope="class")
def node(request, base):
    """Kafka's tools with a filled node of the kind that the class names. Its members stay without heartbeats."""
    properties: dict = NO_DELAYS | session_timeout(3_600_000) | {"group.streams.num.standby.replicas": 1, "auto.create.topics.enable": "false"}
    cluster = Cluster(base / "kafka-tool", combined=request.cls.kind, release=kafka_release(), **properties)
    plan = base / "plan.csv"
    plan.write_text("words,0,3\nwords,1,0\n")
    with running(cluster) as [side]:
        side.values |= {"$MY": "my-a", "$PLAN": str(plan), "$LOGS": str(cluster[1].dirs[0])}
        fill(Side("setup", kraftig_tools, base, side.values), cluster[1])
        yield side


def with_kafkas_tools(tools: Runner, side: Side) -> Comparison:
    return Comparison([side, Side("kraftig's tool", tools, side.base / "own", side.values | {"$MY": "my-b"})], ALLOWED, patience_s=3)


class TestWithKraftig:
    kind = "k"

    @for_each(TABLES)
    def test_same_results(self, own_tools, node, table):
        with_kafkas_tools(own_tools, node).check(table)


class TestWithKafka(TestWithKraftig):
    kind = "a"
