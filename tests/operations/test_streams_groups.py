"""What operators do with streams groups: metrics, keys, quotas and `kraftig streams-groups`."""

import json

import pytest

from tests.harness.cluster import Cluster, new_id
from tests.harness.metrics import scrape
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import batch
from tests.harness.shares import LEAVE
from tests.harness.streams import ASSIGNMENT_DELAYED, MISSING_INTERNAL, NO_DELAYS, Member, internal, session_timeout, subtopology
from tests.harness.waiting import LIMIT_S, until

BROKER_RESOURCE, THROTTLING_QUOTA_EXCEEDED = 4, 89
BOTH_TASKS = {("0", 0), ("0", 1)}
KEYS: dict = (
    NO_DELAYS
    | session_timeout(LIMIT_S * 1000)
    | {
        "group.streams.heartbeat.interval.ms": 100,  # a failed creation is repeated after two intervals
        "group.streams.min.heartbeat.interval.ms": 100,
        "group.streams.max.assignment.interval.ms": LIMIT_S * 1000,
        "group.streams.num.standby.replicas": 1,
    }
)


@pytest.fixture
def node(tmp_path):
    node = Node("kraftig", tmp_path / "node", **KEYS, kraftig_metrics_listener=f"127.0.0.1:{free_ports(1)[0]}")
    node.format()
    yield node.start()
    node.stop()


def create_input(node):
    with node.connect() as client:
        assert client.create_topic("input", 2)["ErrorCode"] == 0


def member_of(node, *changelogs, group="app"):
    return Member(node, group, [subtopology("0", ["input"], changelogs=changelogs)])


def tool(node, flags, **how):
    return run(KRAFTIG, "streams-groups", "--bootstrap-server", node.bootstrap, "--group", "app", *flags.split(), **how)


def test_metrics_follow_a_group_through_its_states(node):
    def check(state, rebalances):
        prefix = "kafka_server_group_coordinator_metrics_"
        page = {name.removeprefix(prefix): value for name, value in scrape(node, prefix).items() if "streams" in name and value}
        assert page == {'group_count{protocol="streams"}': 1, f'streams_group_count{{state="{state}"}}': 1, "streams_group_rebalance_count": rebalances}

    first, second = member_of(node), member_of(node)
    first.statuses()
    check("NotReady", 1)
    create_input(node)
    first.await_tasks(BOTH_TASKS)
    check("Stable", 2)
    second.statuses()
    check("Reconciling", 3)
    second.statuses(MemberEpoch=LEAVE)
    check("Assigning", 4)
    first.statuses(MemberEpoch=LEAVE)
    check("Empty", 5)


def test_the_assignment_interval_of_the_brokers_changes_without_a_restart(node):
    create_input(node)
    member = member_of(node)
    member.await_tasks(BOTH_TASKS)
    with node.connect() as client:
        configs = [{"Name": "group.streams.assignment.interval.ms", "Value": str(LIMIT_S * 1000)}]
        altered = client.send("IncrementalAlterConfigs", 1, Resources=[{"ResourceType": BROKER_RESOURCE, "ResourceName": "", "Configs": configs}])
        assert altered["Responses"][0]["ErrorCode"] == 0
    # Each new rack begins an epoch.
    until("an assignment waits", lambda: ASSIGNMENT_DELAYED in member.statuses(RackId=new_id()), 60)


def test_a_separate_controller_creates_internal_topics_when_it_can_and_within_the_quota_of_the_client(tmp_path):
    cluster = Cluster(tmp_path, controllers="k", brokers="kk", **KEYS)
    cluster.start(1, 2)
    broker = cluster[2]
    create_input(broker)

    def failure(member):
        """Returns the first status that shows the result of a creation. It is empty if that has succeeded."""

        def ended():
            detail = member.statuses().get(MISSING_INTERNAL, "")
            return [detail] if "Creation failed" in detail or member.tasks() else None

        return until("the creation has ended", ended)[0]

    member = member_of(broker, internal("app-changelog", ReplicationFactor=2))
    assert "app-changelog (Unable to replicate the partition 2 time(s)" in failure(member)
    cluster.start(3)
    member.await_tasks(BOTH_TASKS)
    assert [sorted(partition.replicas) for partition in broker.topics()["app-changelog"]] == [[2, 3], [2, 3]]

    def is_throttled():
        with broker.connect() as client:
            return client.create_topic(new_id())["ErrorCode"] == THROTTLING_QUOTA_EXCEEDED

    with broker.connect() as client:
        quota = {"Entity": [{"EntityType": "client-id", "EntityName": client.client_id}], "Ops": [{"Key": "controller_mutation_rate", "Value": 0.001}]}
        assert client.send("AlterClientQuotas", 1, Entries=[quota])["Entries"][0]["ErrorCode"] == 0
    until("the client has used up its quota", is_throttled)
    assert "late-changelog (The throttling quota has been exceeded" in failure(member_of(broker, internal("late-changelog"), group="late"))


def test_the_tool_shows_standbys_targets_and_the_lag_without_a_commit(node):
    create_input(node)
    first, second = (member_of(node, internal("app-changelog")) for _ in range(2))
    first.await_tasks(BOTH_TASKS)
    second.statuses()
    [group] = json.loads(tool(node, "--describe --members --json").stdout)
    shown = {member["memberId"]: [member["assignment"], member["targetAssignment"]] for member in group["members"]}
    assert shown[first.id] == [{"active": {"0": [0, 1]}, "standby": {}, "warmup": {}}, {"active": {"0": [0]}, "standby": {"0": [1]}, "warmup": {}}]

    with node.connect() as client:
        assert client.produce("input", batch(b"a", b"b", b"c"))["ErrorCode"] == 0
        client.send("DeleteRecords", 2, Topics=[{"Name": "input", "Partitions": [{"PartitionIndex": 0, "Offset": 1}]}])
    [group] = json.loads(tool(node, "--describe --json").stdout)
    assert [partition["lag"] for partition in group["partitions"]] == [2, 0]


def test_the_tool_keeps_a_changelog_whose_name_is_not_of_the_application(node):
    create_input(node)
    member = member_of(node, internal("app-changelog"), internal("shared-changelog"))
    member.await_tasks(BOTH_TASKS)
    member.statuses(MemberEpoch=LEAVE)
    result = tool(node, "--delete --delete-all-internal-topics", ok=False)
    assert (result.returncode, "'shared-changelog' is not inferred as internal" in result.stdout) == (1, True), result
    with node.connect() as client:
        until("the application's changelog is deleted", lambda: client.metadata("app-changelog")[1][0][0])
        assert not client.metadata("shared-changelog")[1][0][0]
