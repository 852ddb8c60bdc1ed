"""Quotas."""

import time
import uuid
from functools import partial
from itertools import count

import pytest

from tests.harness.cleanup import defer
from tests.harness.node_client import fetch_fields, produce_fields
from tests.harness.records import batch
from tests.harness.shares import Member, Queue
from tests.harness.waiting import until
from tests.security.acls import Op, cluster, group, topic
from tests.security.checks import INVALID_REQUEST, becomes, errors

THROTTLING_QUOTA_EXCEEDED = 89


def alter_quota(node, entity, key, value):
    """Sets a quota, or removes it with None. The default entity has the name None. Returns the error code."""
    entry = {"Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity.items()], "Ops": [{"Key": key, "Value": value or 0, "Remove": value is None}]}
    [result] = node.admin.send("AlterClientQuotas", 1, Entries=[entry])["Entries"]
    return result["ErrorCode"]


def set_quota(node, entity, key, value):
    assert alter_quota(node, entity, key, value) == 0


def produce(client, size):
    """Returns the throttle time and the duration of the request, both in seconds."""
    start = time.monotonic()
    response = client.send("Produce", 12, **produce_fields("open", batch(b"x" * size)) | {"Acks": 1})
    assert errors(response) == []
    return response["ThrottleTimeMs"] / 1000, time.monotonic() - start


def test_throttled_producer_gets_its_response_at_once_and_is_then_muted(node):
    limited, unlimited = node.new_user(topic(Op.WRITE, "open")), node.new_user(topic(Op.WRITE, "open"))
    set_quota(node, {"user": limited}, "producer_byte_rate", 20000)
    with node.login(limited) as client:
        throttle_s, duration_s = until("the producer is throttled", lambda: (times := produce(client, 60000))[0] and times, 48, every_s=0)
        assert duration_s < throttle_s / 2
        assert 0.8 * throttle_s < produce(client, 1000)[1] < 2 * throttle_s + 30
    with node.login(unlimited) as client:
        assert [produce(client, 60000)[0] for _ in range(2)] == [0, 0]


def test_throttled_consumer_gets_an_empty_response(node):
    with node.login("alice") as client:
        for _ in range(4):
            produce(client, 60000)
    user = node.new_user()
    set_quota(node, {"user": user}, "consumer_byte_rate", 10000)
    with node.login(user) as client:
        def throttled_response():
            response = client.send("Fetch", 12, **fetch_fields("open", max_bytes=1 << 20))
            return response["ThrottleTimeMs"] > 0 and response

        assert until("the consumer is throttled", throttled_response, 48, every_s=0)["Responses"] == []


def test_throttled_consumer_keeps_its_session(node):
    with node.login("alice") as client:
        produce(client, 60000)
    user = node.new_user()
    with node.login(user) as client:
        fields = fetch_fields("open", max_bytes=1 << 20)
        session, epochs = client.send("Fetch", 12, SessionEpoch=0, **fields)["SessionId"], count(1)
        set_quota(node, {"user": user}, "consumer_byte_rate", 10000)

        def is_throttled():
            response = client.send("Fetch", 12, SessionId=session, SessionEpoch=next(epochs), **fields)
            assert response["ErrorCode"] == 0 and response["SessionId"] == session != 0
            return response["ThrottleTimeMs"] > 0 and response["Responses"] == []

        until("the consumer is throttled", is_throttled, 48, every_s=0)


def test_share_fetch_counts_against_the_quota_of_consumers(node):
    queue = Queue(node)
    queue.produce(1, batches=20, size=60000)
    user = node.new_user(topic(Op.READ, queue.name), group(Op.READ, queue.name))
    set_quota(node, {"user": user}, "consumer_byte_rate", 10000)
    member = Member(queue, node.login(user))
    until("the share consumer is throttled", lambda: member.send("ShareFetch", MaxRecords=1)["ThrottleTimeMs"] > 0, 48)


def test_partition_mutations_get_an_error_and_a_throttle_time(node):
    def create_topic(client, version, partitions):
        response = client.send("CreateTopics", version, Topics=[{"Name": f"quota-{uuid.uuid4().hex[:8]}", "NumPartitions": partitions, "ReplicationFactor": 1}])
        return errors(response), response["ThrottleTimeMs"]

    user = node.new_user()
    set_quota(node, {"user": user}, "controller_mutation_rate", 1)
    node.allow(user, cluster(Op.CREATE))
    with node.login(user) as client:
        assert create_topic(client, 7, 30)[0] == []
        codes, throttle_ms = create_topic(client, 7, 1)
        assert codes == [THROTTLING_QUOTA_EXCEEDED] and 5000 < throttle_ms < 40000
    with node.login(user) as client:  # older clients get their topic, and the throttle time
        codes, throttle_ms = create_topic(client, 5, 1)
        assert codes == [] and throttle_ms > 5000


def test_most_specific_entity_takes_precedence(node):
    user = node.new_user(topic(Op.WRITE, "open"))
    client_ids: list[dict] = [{"client-id": None}, {"client-id": "app"}]
    ascending = client_ids + [{"user": name, **client_id} for name in (None, user) for client_id in ({}, *client_ids)]

    def is_throttled():
        with node.open(client_id="app").login(user) as client:
            return any(produce(client, 30000)[0] for _ in range(3))

    for entity, is_low in zip(ascending, [False, True] * 4, strict=True):
        defer(partial(set_quota, node, entity, "producer_byte_rate", None))
        set_quota(node, entity, "producer_byte_rate", 1000 if is_low else 1e9)
        becomes(is_throttled, is_low)


@pytest.mark.parametrize(("entity", "key", "value"), [
    ({"user": "x"}, "producer_byte_rate", 0),
    ({"user": "x"}, "producer_byte_rate", 1.5),
    ({"user": "x"}, "nope", 1),
    ({"user": "x"}, "connection_creation_rate", 1),
    ({"ip": "1.2.3.4"}, "producer_byte_rate", 1),
    ({"ip": "1.2.3.4", "user": "x"}, "connection_creation_rate", 1),
    ({"user": ""}, "producer_byte_rate", 1),
    ({"host": "x"}, "producer_byte_rate", 1),
], ids=str)
def test_invalid_value_or_entity_is_rejected(node, entity, key, value):
    assert alter_quota(node, entity, key, value) == INVALID_REQUEST
