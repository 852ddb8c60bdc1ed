"""The probe /in-sync, and rolling restarts that follow it."""

import pytest

from tests.harness.assertions import eq
from tests.harness.cluster import Cluster
from tests.harness.ports import free_ports
from tests.harness.probes import await_probe, probe
from tests.harness.programs import KRAFTIG, output_when_ready
from tests.harness.waiting import until
from tests.harness.write_load import WriteLoad

# No broker leaves an ISR because it is paused, or because the machine is slow.
PATIENT: dict = {"broker.session.timeout.ms": 600_000, "replica.lag.time.max.ms": 600_000}


def with_probes(cluster):
    for node, port in zip(cluster.nodes.values(), free_ports(len(cluster.nodes))):
        node.configure(kraftig_metrics_listener=f"127.0.0.1:{port}")
    return cluster


def http(node):
    return node.properties["kraftig.metrics.listener"]


def await_in_sync(*nodes):
    for node in nodes:
        await_probe(http(node), "/in-sync")


def await_refusal(node, reason):
    """The node is ready, and the probe does not pass even once."""
    await_probe(http(node), "/ready")

    def has_reason():
        status, body = probe(http(node), "/in-sync")
        eq(status, 503, f"status ({body})")
        return reason in body
    until(f"the probe reports {reason!r}", has_reason)


def test_a_broker_passes_when_it_has_caught_up_and_then_whatever_its_peers_do(tmp_path):
    with with_probes(Cluster(tmp_path, controllers="k", brokers="kk", **PATIENT)) as cluster:
        controller, leader, follower = cluster.nodes.values()
        with leader.connect() as client:
            client.create_topic("orders", replicas=[2, 3])
        cluster.in_sync("orders")
        follower.stop()
        leader.pause()
        follower.spawn()
        await_refusal(follower, "not in their ISR: 1, such as orders-0")
        leader.resume()
        await_in_sync(follower)
        eq(sorted(leader.topics()["orders"][0].in_sync), [2, 3], "the ISR according to the other broker")

        leader.pause()
        controller.kill()
        eq(probe(http(follower), "/in-sync"), (200, "in sync\n"), "the probe without any other node")


def test_a_node_with_both_roles_also_waits_for_its_replicas(tmp_path):
    with with_probes(Cluster(tmp_path, combined="k", brokers="k", **PATIENT)) as cluster:
        combined, leader = cluster.nodes.values()
        with leader.connect() as client:
            client.create_topic("orders", replicas=[2, 1])
        cluster.in_sync("orders")
        combined.stop()
        leader.pause()
        combined.spawn()
        await_refusal(combined, "not in their ISR: 1, such as orders-0")
        leader.resume()
        await_in_sync(combined)


def test_voters_pass_as_soon_as_a_majority_runs(tmp_path):
    cluster = with_probes(Cluster(tmp_path, controllers="kkk"))
    cluster.spawn(1)
    await_refusal(cluster[1], "The quorum has no leader")
    cluster.spawn(2)
    await_in_sync(cluster[1], cluster[2])
    committed = cluster.until("a high watermark", lambda quorum: quorum.high_watermark > 0).high_watermark
    cluster.spawn(3)
    await_in_sync(cluster[3])
    assert cluster[3].batches(committed) == cluster[1].batches(committed)
    cluster.kill(1, 2)
    eq(probe(http(cluster[3]), "/in-sync")[0], 200, "status without a quorum")


@pytest.mark.slow
def test_a_dynamic_voter_with_a_new_disk_passes_when_it_has_replaced_the_old_one(tmp_path):
    with with_probes(Cluster(tmp_path, controllers="kkk", voters=[1, 2, 3])) as cluster:
        await_in_sync(*cluster.nodes.values())
        node, former = cluster[3], cluster[3].directory
        node.stop()
        cluster.lose_disk(node)
        node.spawn()
        await_refusal(node, f"former directory {former}")
        cluster.remove(3, former)
        cluster.add(3)
        await_in_sync(node)

        # A node that does both by itself pauses between them.
        node.stop()
        node.configure(controller_quorum_auto_join_enable="true")
        cluster.lose_disk(node)
        node.spawn()
        await_in_sync(node)
        eq(sorted(cluster.until("a leader").ends), [1, 2, 3], "the voters")


@pytest.mark.slow
def test_a_broker_passes_after_an_outage_although_a_partition_waits_for_another_one(tmp_path):
    with with_probes(Cluster(tmp_path, controllers="k", brokers="kk")) as cluster:
        with cluster[2].connect() as client:
            client.create_topic("orders", replicas=[2, 3])
        cluster.in_sync("orders")
        # Only broker 3 remains in sync.
        for i in (2, 3, 1):
            cluster.stop(i)
        cluster.spawn(1, 2)
        await_in_sync(cluster[1], cluster[2])
        eq(cluster[2].topics()["orders"][0].leader, -1, "the leader")
        cluster.spawn(3)
        await_in_sync(cluster[3])
        cluster.in_sync("orders")


@pytest.mark.parametrize(("roles", "how"), [
    pytest.param({"combined": "kkk"}, "stopped", id="combined, stopped"),
    pytest.param({"combined": "kkk"}, "killed", id="combined, killed", marks=pytest.mark.slow),
    pytest.param({"controllers": "kkk", "brokers": "kkk"}, "stopped", id="separate, stopped", marks=pytest.mark.slow),
])
def test_a_rolling_restart_fails_and_loses_no_write(tmp_path, roles, how):
    # The successor of a killed broker may have to wait for the end of its session.
    keys = PATIENT if how == "stopped" else {}
    with with_probes(Cluster(tmp_path, **roles, min_insync_replicas=2, **keys)) as cluster:
        bootstrap = ",".join(node.bootstrap for node in cluster.brokers.values())
        output_when_ready(KRAFTIG, "topics", "-b", bootstrap, "--create", "--if-not-exists", "--topic", "orders", "--partitions", 16, "--replication-factor", 3)
        cluster.in_sync("orders")
        load = WriteLoad(bootstrap, "orders", 16)
        load.progresses()
        for i, node in cluster.nodes.items():
            node.end(how)
            # The node has records to catch up with.
            load.progresses()
            node.spawn()
            await_in_sync(node)
            for other in cluster.brokers.values() if i in cluster.brokers and how == "stopped" else ():
                eq([it.id for it in other.topics()["orders"] if i not in it.in_sync], [], f"partitions without {i} according to {other.node_id}")
        load.verify()
