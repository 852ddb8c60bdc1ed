"""The notes and the advice of `kraftig status`, and what it concludes from responses. tests/operations/failures compares it with clients."""

import itertools
import json
import time

import pytest

from tests.harness.cluster import Cluster
from tests.harness.connection import send
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, output_when_ready, run
from tests.harness.records import batch
from tests.harness.waiting import until
from tests.operations.test_status import causes, counts, create, follow, kinds, mock_broker, reports, screen, states, write
from tests.security.acls import AUTHORIZER

DAY_MS = 86_400_000
STORAGE_ERROR = 56


def note(survey, kind):
    return next((it for it in survey["notes"] if it["kind"] == kind), None)


def test_the_controllers_show_brokers_that_are_down(tmp_path):
    with Cluster(tmp_path, controllers="k", brokers="k") as cluster:
        create(cluster[2], "orders", "--partitions", 2)
        at = f"127.0.0.1:{cluster[1].controller_port}"
        reports(at, [], through="--bootstrap-controller", where=lambda it: counts(it) == {"total": 2} and not it["unchecked"])
        cluster.stop(2)
        survey = reports(at, ["broker-down", "partitions-offline"], through="--bootstrap-controller")
        assert (states(survey["brokers"]), counts(survey), causes(survey)) == ({2: "down"}, {"total": 2, "offline": 2}, ["broker-down"])
        assert {"disks", "groups"} <= {it["subject"] for it in survey["unchecked"]}
        sentence = reports(cluster[2].bootstrap, ["no-broker"])["problems"][0]["sentence"]
        assert "--bootstrap-controller" in sentence and "quickstart" not in sentence


def test_single_replicas_leaders_and_a_drained_broker(tmp_path):
    with Cluster(tmp_path, combined="k", brokers="kk") as cluster:
        at = cluster[1].bootstrap
        create(cluster[1], "orders", "--replica-assignment", ",".join(["1:2:3"] * 7 + ["2:3:1"] * 3))
        survey = reports(at, [], where=lambda it: note(it, "imbalance"))
        assert note(survey, "imbalance")["sentence"] == "Broker 1 leads 7 partitions, and broker 3 leads 0."
        assert not note(survey, "single-replicas")

        run(KRAFTIG, "topics", "-b", at, "--delete", "--topic", "orders")
        create(cluster[1], "single", "--replica-assignment", "1,1,1,2,2,2")
        survey = reports(at, [], where=lambda it: counts(it) == {"total": 6} and note(it, "imbalance"))
        assert note(survey, "single-replicas")["sentence"].startswith("Topic single has only one replica")
        assert "single-0" in follow(note(survey, "single-replicas"))
        assert "drained, stop and unregister it" in note(survey, "imbalance")["sentence"]

        cluster.stop(3)
        follow(reports(at, ["broker-down"], where=lambda it: "cluster unregister" in it["problems"][0]["command"])["problems"][0])
        reports(at, [])


def test_deleted_records_are_missed_and_not_unread(node, tmp_path):
    create(node, "orders")
    write(node, "orders", batch(*[b"a"] * 10))
    output_when_ready(KRAFTIG, "consumer-groups", "-b", node.bootstrap, "--reset-offsets", "--group", "g", "--topic", "orders", "--to-offset", 2, "--execute")
    for offset, expected in [(2, ["group-without-members"]), (6, ["group-outside-log", "group-without-members"]), (10, ["group-outside-log"])]:
        (tmp_path / "offsets.json").write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": offset}]}))
        run(KRAFTIG, "delete-records", "-b", node.bootstrap, "--offset-json-file", tmp_path / "offsets.json")
        survey = reports(node.bootstrap, [], where=lambda it, expected=expected: [kind for kind in kinds(it["notes"]) if "group" in kind] == expected)
        assert survey["groups"][0]["offsets"][0]["missed"] == offset - 2
    assert note(survey, "group-outside-log")["sentence"].startswith("Group g has missed records")
    assert not note(survey, "single-replicas"), "there is only one broker"


@pytest.mark.parametrize(("days", "problems", "notes"), [(31, [], []), (29, [], ["certificate-expiring"]), (-1, ["certificate-expired"], [])])
def test_a_certificate_is_named_before_it_expires(days, problems, notes):
    end_ms = int(time.time() * 1000) + days * DAY_MS
    certificate = {"Listener": "INTERNAL", "Subject": "CN=a", "NotBeforeMs": end_ms - 365 * DAY_MS, "NotAfterMs": end_ms}
    at = mock_broker(responses={"DescribeNode": (0, {"NodeId": 1, "Certificates": [certificate]})})
    survey = reports(at, problems, where=lambda it: it["certificates"])
    assert kinds(survey["notes"]) == notes
    for finding in survey["problems"] + survey["notes"]:
        assert "CN=a of node 1 (listener INTERNAL)" in finding["sentence"] and time.strftime("%Y-%m-%d", time.gmtime(end_ms / 1000)) in finding["sentence"]


def leader_of_one_partition(errors=(), **obstacles):
    """Starts a mock whose first responses to ListOffsets have `errors`."""
    codes = itertools.chain(errors, itertools.repeat(0))
    return mock_broker(responses={
        "Metadata": (12, {"Topics": [{"Name": "t", "Partitions": [{"LeaderId": 1, "ReplicaNodes": [1], "IsrNodes": [1]}]}]}),
        "ListOffsets": (7, lambda: {"Topics": [{"Name": "t", "Partitions": [{"ErrorCode": next(codes), "Offset": 0}]}]}),
        "DescribeObstacles": (0, obstacles),
    })


def test_only_a_lasting_error_makes_a_partition_offline():
    assert "all in sync" in screen(leader_of_one_partition([STORAGE_ERROR] * 2))
    assert "1 partition is offline: t-0." in screen(leader_of_one_partition(itertools.repeat(STORAGE_ERROR)))


@pytest.mark.parametrize(("flag", "directories", "problems", "writable", "readable"), [
    ("IsDiskStalled", "StalledLogDirs", ["disk-stalled", "partitions-offline"], False, False),
    ("IsDiskFull", "FullLogDirs", ["disk-full", "partitions-unwritable"], False, True),
    ("LacksRemoteRecords", None, ["partitions-unreadable"], True, False),
])
def test_an_obstacle_decides_what_works(flag, directories, problems, writable, readable):
    at = leader_of_one_partition(Replicas=[{"TopicName": "t", flag: True}], **{directories: ["/data\x1b[2J"]} if directories else {})
    survey = reports(at, problems)
    (partition,) = survey["topics"][0]["partitions"]
    assert (partition["writable"], partition["readable"], causes(survey)) == (writable, readable, problems[:1])
    text = screen(at)
    section = survey["problems"][0]["help"].split("#")[1]
    assert "has 1 problem." in text and f"kraftig troubleshoot {section}\n" in text and text.count("\n  → ") == len(problems) - 1
    assert "\x1b" not in text


def mock_cluster(*own_responses):
    """Starts a mock for each of the brokers 1, 2 and so on. Returns the address of the first."""
    brokers: list = []
    for i, responses in enumerate(own_responses, 1):
        host, port = mock_broker(responses={"DescribeCluster": (2, {"ClusterId": "mock", "Brokers": brokers})} | responses).split(":")
        brokers.append({"BrokerId": i, "Host": host, "Port": int(port)})
    return f"127.0.0.1:{brokers[0]['Port']}"


def test_the_newest_metadata_counts():
    def until_offset(offset):
        return {"DescribeMetadata": (0, {"ClusterId": "mock", "EndOffset": offset}), "Metadata": (12, {"Topics": [{"Name": f"at-{offset}"}]})}
    reports(mock_cluster(*map(until_offset, (5, 4, 9, 7))), [], where=lambda it: [topic["name"] for topic in it["topics"]] == ["at-9"])


def test_clients_notice_neither_a_damaged_follower_nor_a_minimum_above_the_replicas():
    partitions = [{"PartitionIndex": index, "LeaderId": 1, "ReplicaNodes": replicas, "IsrNodes": [1]} for index, replicas in enumerate(([1], [1, 2]))]
    leader = {"Metadata": (12, {"Topics": [{"Name": "t", "Partitions": partitions}]}), "ListOffsets": (7, {}),
              "DescribeConfigs": (4, {"Results": [{"ResourceName": "t", "Configs": [{"Name": "min.insync.replicas", "Value": "2"}]}]})}
    follower = {"DescribeDamage": (0, {"Partitions": [{"TopicName": "t", "PartitionIndex": 1, "Holes": [{"StartOffset": 0, "EndOffset": 5}]}]})}
    survey = reports(mock_cluster(leader, follower), ["replicas-damaged", "partitions-under-min-isr"])
    assert [(it["writable"], it["readable"]) for it in survey["topics"][0]["partitions"]] == [(True, True), (False, True)]


def test_a_follower_leads_to_the_active_controller(tmp_path):
    with Cluster(tmp_path, controllers="kk") as cluster:
        for node in cluster.controllers.values():
            reports(node.controller, [], through="--bootstrap-controller", where=lambda it: it["quorum"]["leaderId"])


def test_a_controller_lists_only_the_topics_that_the_user_may_describe(tmp_path):
    node = Node("kraftig", tmp_path, authorizer_class_name=AUTHORIZER, allow_everyone_if_no_acl_found="true")
    node.format()
    node.start()
    for topic in ("open", "secret"):
        create(node, topic)
    run(KRAFTIG, "acls", "-b", node.bootstrap, "--add", "--allow-principal", "User:other", "--operation", "Describe", "--topic", "secret")
    until("the topic is hidden", lambda: [it["Name"] for it in send(node.controller_port, "DescribeMetadata", 0)["Topics"]] == ["open"])


@pytest.mark.parametrize(("is_shared", "kind"), [(True, "broker-unreachable"), (False, "broker-down")])
def test_one_wrong_advertised_address(is_shared, kind):
    brokers: list = []
    at = mock_broker(responses={"DescribeCluster": (2, {"ClusterId": "mock", "Brokers": brokers})})
    port = int(at.split(":")[1])
    brokers += [{"BrokerId": 1, "Host": "127.0.0.1", "Port": port}, {"BrokerId": 2, "Host": "127.0.0.1", "Port": port if is_shared else free_ports(1)[0]}]
    assert "advertised.listeners" in reports(at, [kind])["problems"][0]["sentence"]


def test_a_voter_with_a_new_disk_has_to_be_replaced():
    def quorum():
        fetched = dict.fromkeys(("LastFetchTimestamp", "LastCaughtUpTimestamp"), int(time.time() * 1000))
        voters = [{"ReplicaId": 1} | fetched, {"ReplicaId": 2} | fetched, {"ReplicaId": 3, "LastFetchTimestamp": 1}]
        observers = [{"ReplicaId": 3, "ReplicaDirectoryId": bytes(range(16))} | fetched]
        return {"Topics": [{"Partitions": [{"LeaderId": 1, "CurrentVoters": voters, "Observers": observers}]}]}
    (problem,) = reports(mock_broker(responses={"DescribeQuorum": (2, quorum)}), ["controller-down"])["problems"]
    assert "Controller 3 has a new disk" in problem["sentence"]
