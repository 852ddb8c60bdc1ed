"""The load of one user stays that user's."""

import json
import os
from pathlib import Path

from tests.faults.test_topic_case import write
from tests.harness import shares
from tests.harness.cluster import Cluster
from tests.harness.node import Node
from tests.harness.node_client import produce_fields
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import batch
from tests.harness.waiting import until


def tool(node, name, *flags):
    return run(KRAFTIG, name, "-b", node.bootstrap, *flags)


def started(base, **properties):
    node = Node("kraftig", base, **properties)
    node.format()
    return node.start()


def test_dead_letters_that_cannot_be_written_wait_at_the_same_time(tmp_path):
    """One after the other, the 50 ranges would take 13 minutes."""
    cluster = Cluster(tmp_path, combined="k", brokers="k", **shares.ONE_NODE)
    node = cluster[1]
    cluster.start(1)
    queue = shares.Queue(node, shares.EARLIEST | {"errors.deadletterqueue.topic.name": "dlq.jobs"})
    run(KRAFTIG, "features", "--bootstrap-server", node.bootstrap, "upgrade", "--release-version", "4.4")
    cluster.start(2)
    tool(node, "topics", "--create", "--topic", "dlq.jobs", "--replica-assignment", 2, "--config", "errors.deadletterqueue.group.enable=true")
    cluster.stop(2)
    queue.produce(100)
    member = shares.Member(queue)
    assert member.acquire() == [(0, 99, 1)]
    assert member.acknowledge((0, 99, *[shares.REJECT, shares.ACCEPT] * 50)) == 0
    until("the dead letters are given up", lambda: "without dead letters" in node.output())
    queue.await_offsets(start=100)


def test_share_groups_share_the_descriptor_of_a_segment(tmp_path):
    node = started(tmp_path, **shares.ONE_NODE, log_segment_bytes=1 << 20)
    queue = shares.Queue(node)
    queue.produce(1, batches=120, size=10_000)
    node.stop()
    node.start()
    topic = queue.name
    for group in range(4):
        shares.configure_group(node, f"group-{group}", shares.EARLIEST)
        tool(node, "console-share-consumer", "--topic", topic, "--group", f"group-{group}", "--max-messages", 1, "--release")
        shares.Member(queue).acquire(GroupId=f"group-{group}", MaxRecords=1, BatchSize=1)  # the group keeps its position in the segment
    opened = [os.path.realpath(link) for link in Path(f"/proc/{node.process.pid}/fd").iterdir()]
    assert opened.count(str(node.dirs[0] / f"{topic}-0" / f"{0:020}.log")) == 1


def test_throttled_moves_copy_one_after_the_other(tmp_path):
    node = started(tmp_path, dirs=("a", "b"))
    for topic in "tuv":
        tool(node, "topics", "--create", "--topic", topic)
        assert [write(node, topic, bytes(100_000)) for _ in range(10)] == [0] * 10
    other = {"a": tmp_path / "b", "b": tmp_path / "a"}
    moves = [{"topic": path.name[0], "partition": 0, "replicas": [1], "log_dirs": [str(other[path.parent.name])]} for path in tmp_path.glob("?/?-0")]
    (tmp_path / "plan.json").write_text(json.dumps({"version": 1, "partitions": moves}))
    tool(node, "reassign-partitions", "--execute", "--reassignment-json-file", tmp_path / "plan.json", "--replica-alter-log-dirs-throttle", 10_000)

    def sizes():
        return sorted(sum(segment.stat().st_size for segment in copy.glob("*.log")) for copy in tmp_path.glob("?/*-future"))
    until("a copy has taken several steps", lambda: max(sizes(), default=0) > 30_000)
    assert sizes()[0] == 0


def test_request_percentage_does_not_throttle_acks_0(node):
    tool(node, "topics", "--create", "--topic", "t")
    assert write(node, "t", b"first") == 0
    tool(node, "configs", "--alter", "--client-defaults", "--add-config", "request_percentage=0.000001")
    with node.connect() as client:
        # Each throttled request would pause the connection for a second.
        for _ in range(1000):
            client.write("Produce", 7, **produce_fields("t", batch(b"value")) | {"Acks": 0})
        until("all are appended", lambda: (node.dirs[0] / "t-0" / f"{0:020}.log").read_bytes().count(b"value") == 1000)
