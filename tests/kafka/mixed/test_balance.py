"""`kraftig cluster balance`, `drain` and `replicate` with brokers and a controller of Kafka."""

import pytest

from tests.operations import balancing

pytestmark = [pytest.mark.slow, pytest.mark.kafka]


def test_brokers_of_both_kinds_grow_and_shrink_under_load(tmp_path):
    balancing.grow_and_shrink(balancing.cluster_of(tmp_path, "akka", controllers="a"))


def test_throttles_of_kafka_are_restored(tmp_path):
    with balancing.cluster_of(tmp_path, "aa", controllers="a") as cluster:
        balancing.interrupt_kill_and_repeat(cluster)
