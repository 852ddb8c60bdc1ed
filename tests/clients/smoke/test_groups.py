"""Membership in consumer groups."""

import subprocess

import pytest
from confluent_kafka import KafkaError, TopicPartition

from tests.clients.smoke.clients import TIMEOUT_S, error_of, result, stable_assignment, unique_name
from tests.harness.cleanup import kill, kill_at_end
from tests.harness.waiting import until

PROTOCOLS = {
    "range": {"partition_assignment_strategy": "range"},
    "cooperative": {"partition_assignment_strategy": "cooperative-sticky"},
    "KIP-848": {"group_protocol": "consumer", "session_timeout_ms": None, "heartbeat_interval_ms": None},
}


def describe(clients, group):
    return result(clients.admin.describe_consumer_groups([group]))


def groups(clients):
    return [listing.group_id for listing in clients.admin.list_consumer_groups().result(TIMEOUT_S).valid]


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_rebalance(clients, protocol):
    topic, group = clients.create_topic(4), unique_name()
    first = clients.member(group, topic, **PROTOCOLS[protocol])
    stable_assignment([first], 4)
    second = clients.member(group, topic, **PROTOCOLS[protocol])
    assert list(map(len, stable_assignment([first, second], 4))) == [2, 2]
    second.close()
    stable_assignment([first], 4)


def test_killed_member_loses_its_partitions(clients):
    topic, group = clients.create_topic(2), unique_name()
    other = subprocess.Popen(["kcat", "-b", clients.bootstrap, "-G", group, "-X", "session.timeout.ms=6000", "-X", "heartbeat.interval.ms=1000", topic])
    kill_at_end(other)
    consumer = clients.member(group, topic)
    until("each member has one partition", lambda: consumer.poll(0.1) or len(consumer.assignment()) == 1)
    kill(other)
    stable_assignment([consumer], 2)


def test_static_member_rejoins_without_a_rebalance(clients):
    topic, group, assignments = clients.create_topic(4), unique_name(), []
    staying = clients.consumer(group, group_instance_id="A", session_timeout_ms=20_000)
    staying.subscribe([topic], on_assign=lambda _, partitions: assignments.append(partitions))
    leaving = clients.member(group, topic, group_instance_id="B", session_timeout_ms=20_000)
    before = stable_assignment([staying, leaving], 4)
    assignments.clear()
    leaving.close()
    returning = clients.member(group, topic, group_instance_id="B", session_timeout_ms=20_000)
    assert stable_assignment([staying, returning], 4) == before
    assert assignments == []


def test_list_describe_and_delete(clients, topic):
    group = unique_name()
    consumer = clients.member(group, topic)
    stable_assignment([consumer], 1)
    consumer.commit(offsets=[TopicPartition(topic, 0, 0)], asynchronous=False)
    assert group in groups(clients)
    described = describe(clients, group)
    assert described.state.name == "STABLE"
    assert [member.assignment.topic_partitions for member in described.members] == [[TopicPartition(topic, 0)]]
    assert error_of(result, clients.admin.delete_consumer_groups([group])).code() == KafkaError.NON_EMPTY_GROUP
    consumer.close()
    until("the member has left", lambda: not describe(clients, group).members, limit=TIMEOUT_S)
    result(clients.admin.delete_consumer_groups([group]))
    assert group not in groups(clients)
