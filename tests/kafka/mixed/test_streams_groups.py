"""The coordinator of a streams group moves between Kafka and kraftig and back, while an application with exactly_once_v2 runs."""

import pytest

from tests.faults.histories.application import stop_and_read_stores
from tests.faults.streams.application import KEYS, Windows
from tests.harness.cluster import Cluster
from tests.harness.streams import ROLES, session_timeout, tasks_of
from tests.harness.waiting import LIMIT_S, until
from tests.kafka.mixed.test_migration import SMALL_JVM

OFFSETS = "__consumer_offsets"
TIMEOUT_MS = LIMIT_S * 1000  # no member, transaction or broker times out, so only the test causes rebalances


def move_coordinator(cluster, to):
    replicas = [to.node_id, *(i for i in cluster.nodes if i != to.node_id)]

    def has_moved():
        with to.connect() as client:
            client.send("AlterPartitionReassignments", 0, Topics=[{"Name": OFFSETS, "Partitions": [{"PartitionIndex": 0, "Replicas": replicas}]}])
            client.send("ElectLeaders", 2, TopicPartitions=[{"Topic": OFFSETS, "Partitions": [0]}])
        return all(node.topics()[OFFSETS][0].leader == to.node_id for node in cluster.nodes.values())
    until(f"node {to.node_id} leads {OFFSETS}", has_moved, every_s=0.2)


def stored(group):
    """Returns what the records of a group determine."""
    members = {member["MemberId"]: (member["MemberEpoch"], member["ProcessId"], member["UserEndpoint"], [tasks_of(member["Assignment"][role]) for role in ROLES])
               for member in group["Members"]}
    return group["GroupEpoch"], group["AssignmentEpoch"], members


@pytest.mark.slow
@pytest.mark.kafka
@pytest.mark.parametrize("kinds", ["akk", "kak"], ids=["created by Kafka", "created by kraftig"])
def test_each_record_is_counted_once_and_a_move_causes_no_rebalance(tmp_path, kinds):
    keys: dict = KEYS | {"offsets_topic_num_partitions": 1, "broker_session_timeout_ms": TIMEOUT_MS, "log.cleaner.dedupe.buffer.size": 8_000_000}
    cluster = Cluster(tmp_path, kinds, **keys, **session_timeout(TIMEOUT_MS))
    for node in cluster.nodes.values():
        node.env = SMALL_JVM
    app = Windows(cluster, TIMEOUT_MS)
    with cluster[1].connect() as client:
        client.create_topic(OFFSETS, replicas=list(cluster.nodes))
    cluster.in_sync(OFFSETS)
    move_coordinator(cluster, cluster[1])
    app.start()
    for node in (cluster[2], cluster[1]):
        _, before = app.await_stable()
        move_coordinator(cluster, node)
        app.await_progress()
        coordinator, after = app.await_stable()
        assert (coordinator, stored(after)) == (node, stored(before))

        # This coordinator moves tasks, and compares the topology of new members with the stored one.
        leaving = app.instances.pop(0)
        stop_and_read_stores(leaving)
        app.await_progress()
        app.instances.append(app.new_instance(leaving.directory.name))
        app.await_progress()
    app.check()
