"""Topics whose names differ only in case never erase or mix their records, even if the file system ignores case."""

import pytest

from tests.harness.cluster import Cluster
from tests.harness.node import Node
from tests.harness.node_client import fetch_fields
from tests.harness.programs import PROGRAMS, run
from tests.harness.records import batch, parse_batches
from tests.harness.waiting import until

NONE, UNKNOWN_SERVER_ERROR, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR = 0, -1, 3, 6, 56
CONFLICT = "Orders-0 cannot be created, because its file system ignores case and already has orders-0"
FAST_RESTARTS = {"broker.heartbeat.interval.ms": 200, "broker.session.timeout.ms": 2000}


@pytest.fixture(scope="module")
def ignore_case(tmp_path_factory):
    """A function that makes the log directories of a node ignore case from its next start on."""
    library = tmp_path_factory.mktemp("library") / "ignore_case.so"
    run("cc", "-std=gnu23", "-shared", "-fPIC", "-o", library, PROGRAMS / "ignore_case.c", "-ldl")
    return lambda node: node.env.update(LD_PRELOAD=str(library), IGNORE_CASE_IN=str(node.base))


def when_led(node, request):
    """Returns the partition's part of the response, once the node leads the partition."""
    def response():
        with node.connect() as client:
            partition = request(client)
        return partition["ErrorCode"] not in (UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER) and partition
    return until("the node leads the partition", response)


def write(node, topic, value, acks=-1):
    """Returns the error code."""
    return when_led(node, lambda client: client.produce(topic, batch(value), Acks=acks))["ErrorCode"]


def values(data):
    return [value for one in parse_batches(data) for _, _, value in one.records()]


def read(node, topic):
    partition = when_led(node, lambda client: client.send("Fetch", 11, **fetch_fields(topic))["Responses"][0]["Partitions"][0])
    assert partition["ErrorCode"] == NONE
    return values(partition["Records"] or b"")


def stored(directory):
    """Returns the values in the segments of a replica."""
    return [value for segment in sorted(directory.glob("*.log")) for value in values(segment.read_bytes())]


def create(node, topic, replicas=()):
    with node.connect() as client:
        assert client.create_topic(topic, replicas=replicas)["ErrorCode"] == NONE


def delete(node, topic):
    with node.connect() as client:
        assert client.send("DeleteTopics", 5, TopicNames=[topic])["Responses"][0]["ErrorCode"] == NONE
        until(f"{topic} is deleted", lambda: client.metadata(topic)[1][0][0] == UNKNOWN_TOPIC_OR_PARTITION)


def move(node, topic, directory):
    """Requests the move of partition 0. Returns the error code."""
    directories = [{"Path": str(directory), "Topics": [{"Name": topic, "Partitions": [0]}]}]
    with node.connect() as client:
        return client.send("AlterReplicaLogDirs", 2, Dirs=directories)["Results"][0]["Partitions"][0]["ErrorCode"]


def test_both_topics_work_if_the_file_system_respects_case(node):
    for topic in ("orders", "Orders"):
        create(node, topic)
        assert write(node, topic, topic.encode()) == NONE
    node.stop()
    node.start()
    delete(node, "orders")
    assert read(node, "Orders") == [b"Orders"]


def test_the_first_topic_with_records_owns_the_directory(tmp_path, ignore_case):
    node = Node("kraftig", tmp_path / "node", **FAST_RESTARTS)
    ignore_case(node)
    node.format()
    node.start()
    for topic in ("orders", "Orders"):  # both logs are in use before either has a directory
        create(node, topic)
        assert read(node, topic) == []
    assert write(node, "orders", b"first") == NONE

    def check_second_topic_is_refused():
        assert write(node, "Orders", b"refused") == UNKNOWN_SERVER_ERROR
        assert (read(node, "orders"), read(node, "Orders")) == ([b"first"], [])
        assert stored(node.dirs[0] / "orders-0") == [b"first"]

    check_second_topic_is_refused()
    assert CONFLICT in node.output()
    for end in (node.stop, node.kill):
        end()
        node.start()
        check_second_topic_is_refused()
    delete(node, "Orders")
    create(node, "Orders")
    check_second_topic_is_refused()

    delete(node, "orders")
    until("the name is free", lambda: write(node, "Orders", b"second") == NONE)
    node.stop()
    node.start()
    assert read(node, "Orders") == [b"second"]


def test_a_name_with_capitals_can_own_the_directory(tmp_path, ignore_case):
    node = Node("kraftig", tmp_path / "node")
    ignore_case(node)
    node.format()
    node.start()
    for topic in ("Orders", "orders"):
        create(node, topic)
    assert write(node, "Orders", b"first") == NONE
    assert write(node, "orders", b"refused") == UNKNOWN_SERVER_ERROR
    assert "orders-0 cannot be created, because its file system ignores case and already has Orders-0" in node.output()
    delete(node, "orders")
    node.stop()
    node.start()
    assert read(node, "Orders") == [b"first"]


def test_a_topic_cannot_take_the_directory_of_the_metadata_log(tmp_path, ignore_case):
    node = Node("kraftig", tmp_path / "node")
    ignore_case(node)
    node.format()
    node.start()
    create(node, "__CLUSTER_METADATA")
    create(node, "orders")
    assert write(node, "__CLUSTER_METADATA", b"refused") == UNKNOWN_SERVER_ERROR
    delete(node, "__CLUSTER_METADATA")
    node.stop()
    node.start()
    assert read(node, "orders") == []


def test_a_follower_does_not_copy_into_the_directory_of_the_other_topic(tmp_path, ignore_case):
    cluster = Cluster(tmp_path, combined="k", brokers="k")
    leader, follower = cluster[1], cluster[2]
    ignore_case(follower)
    cluster.start()
    for topic in ("orders", "Orders"):
        create(leader, topic, replicas=[1, 2])
    assert write(leader, "orders", b"first") == NONE
    assert write(leader, "Orders", b"second", acks=1) == NONE
    until("the follower reports the conflict", lambda: CONFLICT in follower.output())
    assert stored(follower.dirs[0] / "orders-0") == [b"first"]

    delete(leader, "orders")
    until("the follower catches up", lambda: stored(follower.dirs[0] / "Orders-0") == [b"second"])


def test_a_move_neither_takes_nor_replaces_the_directory_of_the_other_topic(tmp_path, ignore_case):
    node = Node("kraftig", tmp_path / "node", dirs=("a", "b"))
    ignore_case(node)
    node.format()
    node.start()
    shared, other = node.dirs
    for topic in ("orders", "Orders"):
        assert move(node, topic, shared) == UNKNOWN_TOPIC_OR_PARTITION  # the topic will be created there
        create(node, topic)
    assert write(node, "orders", b"first") == NONE
    assert write(node, "Orders", b"refused") == UNKNOWN_SERVER_ERROR

    assert move(node, "Orders", other) == NONE
    until("the replica has moved", lambda: write(node, "Orders", b"second") == NONE)
    assert move(node, "Orders", shared) == KAFKA_STORAGE_ERROR
    node.stop()
    node.start()
    assert (read(node, "orders"), read(node, "Orders")) == ([b"first"], [b"second"])
    assert (stored(shared / "orders-0"), stored(other / "Orders-0")) == ([b"first"], [b"second"])
