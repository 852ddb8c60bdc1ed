"""`kraftig cluster balance`, `drain` and `replicate` on running brokers. The planner has its own tests, in Rust."""

import pytest

from tests.harness.waiting import until
from tests.operations import balancing
from tests.operations.balancing import cluster_of, create, plan, replicas, tool


def refusal(cluster, *arguments):
    result = tool(cluster, "cluster", *arguments, "--execute", ok=False)
    assert (result.returncode, result.stdout) == (1, "")
    return result.stderr


def test_three_brokers_grow_to_four_and_shrink_under_load(tmp_path):
    balancing.grow_and_shrink(cluster_of(tmp_path, "kkkk"))


def test_a_throttle_ends_after_an_interruption_and_after_a_kill(tmp_path):
    with cluster_of(tmp_path, "kk") as cluster:
        balancing.interrupt_kill_and_repeat(cluster)


def test_racks_and_cordons_hold_and_impossible_plans_say_why(tmp_path):
    cluster = cluster_of(tmp_path, "kkk", release="4.4")
    for i, rack in {2: "a", 3: "a", 4: "b"}.items():
        cluster[i].configure(broker_rack=rack)
    cluster.start()
    create(cluster, "orders", "--replica-assignment", "2,2")
    replicate = ["replicate", "--topic", "orders", "--replication-factor"]
    assert "orders-0 needs 4 brokers" in refusal(cluster, *replicate, 4)
    assert "Topic other does not exist" in refusal(cluster, "replicate", "--topic", "other", "--replication-factor", 2)
    assert "No broker has the id 9" in refusal(cluster, "drain", 9)
    assert replicas(cluster, "orders") == [[2], [2]]

    assert plan(cluster, *replicate, 2, "--execute")["moves"] == 2
    assert sorted(replicas(cluster, "orders")) == [[2, 4], [4, 2]]
    assert "orders-0 needs 2 racks" in refusal(cluster, "drain", 4)
    assert plan(cluster, "drain", 4, "--allow-fewer-racks")["moves"] == 2
    assert plan(cluster, "balance")["moves"] == 1

    tool(cluster, "configs", "--alter", "--broker", 3, "--add-config", "cordoned.log.dirs=*")
    until("the plan spares the cordoned broker", lambda: plan(cluster, "balance")["moves"] == 0)
    assert "orders-0 needs 2 brokers" in refusal(cluster, "drain", 4, "--allow-fewer-racks")
    tool(cluster, "configs", "--alter", "--topic", "orders", "--add-config", "min.insync.replicas=2")
    until("the plan warns", lambda: "orders has min.insync.replicas=2, but will have 1 replica" in tool(cluster, "cluster", *replicate, 1).stderr)
    assert plan(cluster, *replicate, 1, "--execute")["moves"] == 0
    assert sorted(replicas(cluster, "orders")) == [[2], [4]]


@pytest.mark.slow
def test_a_dead_broker_is_drained(tmp_path):
    with cluster_of(tmp_path, "kkk") as cluster:
        create(cluster, "orders", "--replica-assignment", "2:4,4:3")
        create(cluster, "single", "--replica-assignment", "4")
        cluster.stop(4)
        until("broker 4 is fenced", lambda: len(cluster[2].metadata()[0]) == 2)
        assert "Broker 4 has replicas, but is not running" in refusal(cluster, "balance")
        assert "single-0 has no leader" in refusal(cluster, "drain", 4)
        tool(cluster, "topics", "--delete", "--topic", "single")
        cluster.await_topics(["orders"], exactly=True)
        assert plan(cluster, "drain", 4, "--execute")["moves"] == 2
        assert replicas(cluster, "orders") == [[2, 3], [3, 2]]
