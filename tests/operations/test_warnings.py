"""The log names what a coordinator refuses or overrides, and `status` notes only the gaps that exist."""

import struct

from tests.harness import shares, streams
from tests.harness.cluster import new_id
from tests.harness.waiting import LIMIT_S, until
from tests.operations.test_status import kinds, reports
from tests.operations.test_truth import logs, produce, started, tool

UNKNOWN_SERVER_ERROR, INVALID_TXN_STATE, GROUP_ID_NOT_FOUND = -1, 48, 69
GROUP, TRANSACTION = 0, 1  # types of coordinators
SUBSCRIPTION = struct.pack(">hih1si", 0, 1, 1, b"t", -1)  # to the topic t, without user data


def send(node, kind, api, version, **fields):
    """Returns the first response of a coordinator that is ready."""
    def attempt():
        with node.connect() as client:
            client.send("FindCoordinator", 4, KeyType=kind, CoordinatorKeys=["g"])
            response = client.send(api, version, **fields)
            return response["ErrorCode"] not in shares.NOT_READY and response
    return until(f"the coordinator responds to {api}", attempt)


def join_classic(node):
    joined = send(node, GROUP, "JoinGroup", 3, GroupId="g", SessionTimeoutMs=300_000, RebalanceTimeoutMs=LIMIT_S * 1000, ProtocolType="consumer",
                  Protocols=[{"Name": "range", "Metadata": SUBSCRIPTION}])
    assert joined["ErrorCode"] == 0
    return joined


def join_consumer(node, member, topics=("t",)):
    return send(node, GROUP, "ConsumerGroupHeartbeat", 1, GroupId="g", MemberId=member, MemberEpoch=0, RebalanceTimeoutMs=LIMIT_S * 1000,
                SubscribedTopicNames=list(topics), TopicPartitions=[])["ErrorCode"]


def init_producer(node, transactional_id):
    producer = send(node, TRANSACTION, "InitProducerId", 4, TransactionalId=transactional_id, TransactionTimeoutMs=60_000, ProducerId=-1, ProducerEpoch=-1)
    return {"ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"]}


def test_a_change_of_a_group_that_is_too_large(tmp_path):
    node = started(tmp_path, offsets_topic_segment_bytes=1 << 20)
    assert join_consumer(node, new_id(), [f"{number:0200}" for number in range(6000)]) == UNKNOWN_SERVER_ERROR
    logs(node, "WARN", "Group g: cannot store a change of")


def test_a_transaction_that_is_too_large(tmp_path):
    node = started(tmp_path, message_max_bytes=400)
    topics = [{"Name": letter * 200, "Partitions": [0]} for letter in "ab"]
    for topic in topics:
        tool(node, "topics", "--create", "--topic", topic["Name"])
    producer = {f"V3AndBelow{key}": value for key, value in init_producer(node, "tx").items()}

    def is_refused():
        with node.connect() as client:
            response = client.send("AddPartitionsToTxn", 3, V3AndBelowTransactionalId="tx", V3AndBelowTopics=topics, **producer)
        return response["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"][0]["PartitionErrorCode"] == UNKNOWN_SERVER_ERROR
    until("the partitions are refused", is_refused)
    logs(node, "WARN", "Transactional id tx: cannot add partitions")


def test_a_commit_without_a_transaction(tmp_path):
    node = started(tmp_path)
    ended = send(node, TRANSACTION, "EndTxn", 3, TransactionalId="a\nb", Committed=True, **init_producer(node, "a\nb"))
    assert ended["ErrorCode"] == INVALID_TXN_STATE
    logs(node, "WARN", r"Transactional id a\nb: refused to commit")


def test_a_missing_source_topic(tmp_path):
    node = started(tmp_path, **streams.NO_DELAYS)
    assert streams.Member(node, "app", [streams.subtopology("0", sources=["words"])]).heartbeat()["ErrorCode"] == 0
    logs(node, "WARN", "Streams group app gets no tasks: Source topics words are missing")


def test_a_refused_upgrade(tmp_path):
    node = started(tmp_path, group_consumer_migration_policy="downgrade")
    join_classic(node)
    assert join_consumer(node, new_id()) == GROUP_ID_NOT_FOUND
    logs(node, "WARN", "the classic group cannot be upgraded")


def test_a_refused_downgrade(tmp_path):
    node, member = started(tmp_path, group_consumer_migration_policy="upgrade"), new_id()
    assert join_consumer(node, member) == 0
    join_classic(node)
    assert send(node, GROUP, "ConsumerGroupHeartbeat", 1, GroupId="g", MemberId=member, MemberEpoch=shares.LEAVE)["ErrorCode"] == 0
    logs(node, "WARN", "Group g has only classic members")


def test_a_member_that_its_leader_has_omitted(tmp_path):
    node = started(tmp_path)
    joined = join_classic(node)
    assert send(node, GROUP, "SyncGroup", 3, GroupId="g", GenerationId=joined["GenerationId"], MemberId=joined["MemberId"], Assignments=[])["ErrorCode"] == 0
    logs(node, "WARN", f"Group g: the leader has sent no assignment for member {joined['MemberId']}")


def test_a_key_of_a_group_outside_of_narrowed_bounds(tmp_path):
    node = started(tmp_path)
    shares.configure_group(node, "g", {"share.session.timeout.ms": 60_000, "streams.session.timeout.ms": 60_000})
    node.stop()
    node.configure(group_share_max_session_timeout_ms=50_000)
    logs(node.start(), "WARN", "Group g: share.session.timeout.ms=60000 is outside of the bounds of this broker, which uses 50000")
    assert "streams.session.timeout.ms=60000 is outside" not in node.output()


def test_a_lag_does_not_lack_a_partition_whose_records_are_deleted(tmp_path):
    node = started(tmp_path)
    tool(node, "topics", "--create", "--topic", "t", "--partitions", 2)
    for partition in (0, 1):
        produce(node, "t", 10, partition=partition)
    tool(node, "consumer-groups", "--group", "g", "--topic", "t:0", "--reset-offsets", "--to-latest", "--execute")
    for start, notes in [(9, ["group-lag-incomplete"]), (10, [])]:
        with node.connect() as client:
            deleted = client.send("DeleteRecords", 2, Topics=[{"Name": "t", "Partitions": [{"PartitionIndex": 1, "Offset": start}]}], TimeoutMs=LIMIT_S * 1000)
        assert deleted["Topics"][0]["Partitions"][0]["LowWatermark"] == start
        reports(node.bootstrap, [], where=lambda survey, notes=notes: survey["groups"] and [kind for kind in kinds(survey["notes"]) if "group" in kind] == notes)
