"""The fields and error codes of the requests of streams groups."""

import pytest

from tests.harness.node import Node
from tests.harness.shares import LEAVE, configure_group
from tests.harness.streams import INCORRECTLY_PARTITIONED, INVALID_REQUEST, MISSING_TAGS, NO_DELAYS, Member, describe, internal, session_timeout, subtopology, tasks_of
from tests.harness.waiting import LIMIT_S, until

UNKNOWN_MEMBER, FENCED_INSTANCE, FENCED_EPOCH, UNRELEASED_INSTANCE = 25, 82, 110, 111
READS_ONE = [subtopology("0", ["one"])]


@pytest.fixture(scope="module")
def node(server, tmp_path_factory):
    node = Node(server, tmp_path_factory.mktemp("node"), **NO_DELAYS, **session_timeout(LIMIT_S * 1000))
    node.format()
    with node.start().connect() as client:
        client.create_topic("one", 1)
        client.create_topic("two", 2)
    Member(node, "first", [subtopology("0", ["two"])]).await_tasks({("0", 0), ("0", 1)})  # the coordinator has the topics
    yield node
    node.stop()


def test_each_refusal_has_its_code(node):
    member = Member(node, "refusals", READS_ONE, InstanceId="i")
    for fields in ({"GroupId": " "}, {"RebalanceTimeoutMs": -1}, {"WarmupTasks": None}):
        assert member.heartbeat(**fields)["ErrorCode"] == INVALID_REQUEST, fields
    member.await_tasks({("0", 0)})
    assert Member(node, "refusals", READS_ONE, InstanceId="i").heartbeat()["ErrorCode"] == UNRELEASED_INSTANCE
    assert member.heartbeat(MemberEpoch=member.epoch + 1)["ErrorCode"] == FENCED_EPOCH
    assert member.heartbeat(MemberId="other")["ErrorCode"] == UNKNOWN_MEMBER
    assert member.heartbeat(InstanceId="other")["ErrorCode"] == UNKNOWN_MEMBER
    assert member.heartbeat(MemberId="other", InstanceId="i")["ErrorCode"] == FENCED_INSTANCE


def test_joined_topics_of_different_sizes_have_their_status(node):
    joined = subtopology("0", ["one", "two"], CopartitionGroups=[{"SourceTopics": [0, 1]}])
    assert Member(node, "joined", [joined]).statuses().keys() == {INCORRECTLY_PARTITIONED}


def test_only_version_1_has_the_keys_for_offsets_and_tags(node, server):
    if server == "kafka":
        pytest.skip("version 0 gets the response of Kafka 4.2")
    keys = {"streams.task.offset.interval.ms": 20_000, "streams.acceptable.recovery.lag": 7, "streams.rack.aware.assignment.tags": "zone"}
    configure_group(node, "keys", keys)
    member = Member(node, "keys", READS_ONE)
    until("the coordinator has the keys", lambda: MISSING_TAGS in member.statuses(version=1), 60)
    new, old = member.heartbeat(version=1), member.heartbeat(version=0)
    assert (new["TaskOffsetIntervalMs"], new["AcceptableRecoveryLag"]) == (20_000, 7)
    assert (old["TaskOffsetIntervalMs"], old["Status"]) == (0, [])


def test_a_description_has_what_a_member_has_sent(node):
    sent = {
        "InstanceId": "instance",
        "RackId": "rack",
        "ProcessId": "process",
        "UserEndpoint": {"Host": "host", "Port": 65_535},
        "ClientTags": [{"Key": "zone", "Value": "a"}],
        "TaskOffsets": [{"SubtopologyId": "0", "Partition": 0, "Offset": 3}],
        "TaskEndOffsets": [{"SubtopologyId": "0", "Partition": 0, "Offset": 5}],
    }
    Member(node, "sent", READS_ONE, **sent).statuses(version=1)
    with node.connect() as client:
        [group] = client.send("StreamsGroupDescribe", 1, GroupIds=["sent", "sent"])["Groups"]
    assert {field: group["Members"][0][field] for field in sent} == sent


def test_a_description_shows_how_far_a_rebalance_is(node):
    parts, both = [subtopology("0", ["two"], changelogs=[internal("moving-changelog")])], {("0", 0), ("0", 1)}
    first, second = Member(node, "moving", parts), Member(node, "moving", parts)
    first.await_tasks(both)
    second.statuses()
    [described] = (member for member in describe(node, "moving")["Members"] if member["MemberId"] == first.id)
    assert [len(tasks_of(described[field]["ActiveTasks"])) for field in ("Assignment", "TargetAssignment")] == [2, 1]
    second.statuses(MemberEpoch=LEAVE)
    group = describe(node, "moving")
    assert (group["GroupState"], group["GroupEpoch"] - group["AssignmentEpoch"]) == ("Assigning", 1)
    assert group["Topology"]["Subtopologies"][0]["StateChangelogTopics"][0]["Partitions"] == 2


def test_an_endpoint_has_its_standbys_apart_from_its_active_tasks(node):
    configure_group(node, "queried", {"streams.num.standby.replicas": 1})
    parts = [subtopology("0", ["one"], changelogs=[internal("queried-changelog")])]
    first, second = (Member(node, "queried", parts, UserEndpoint={"Host": host, "Port": 80}) for host in "ab")
    first.await_tasks({("0", 0)})
    second.await_tasks((), {("0", 0)})
    table = second.heartbeat(EndpointInformationEpoch=-1)["PartitionsByUserEndpoint"]
    partition = [{"Topic": "one", "Partitions": [0]}]
    assert {it["UserEndpoint"]["Host"]: (it["ActivePartitions"], it["StandbyPartitions"]) for it in table} == {"a": (partition, []), "b": ([], partition)}
