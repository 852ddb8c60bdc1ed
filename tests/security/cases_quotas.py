"""Quotas."""

import time
import uuid

from tests.security.access import CLUSTER, CREATE
from tests.security.checks import PATIENCE, errors, eventually, same
from tests.harness.messages import batch
from tests.security.registry import case


def quota(m, entity, **values):
    """Sets quotas of an entity; `None` removes one."""
    ops = [{"Key": k, "Value": float(v or 0), "Remove": v is None} for k, v in values.items()]
    entries = [{"Entity": [{"EntityType": t.replace("_", "-"), "EntityName": n} for t, n in entity.items()], "Ops": ops}]
    same([e["ErrorCode"] for e in m.admin.send("AlterClientQuotas", 1, Entries=entries)["Entries"]], [0])


def produce(c, size=1000, name="open"):
    answer = c.send("Produce", 12, Acks=1, TimeoutMs=5000, TopicData=[{"Name": name, "PartitionData": [{"Index": 0, "Records": batch(b"x" * size)}]}])
    same(errors(answer), [])
    return answer["ThrottleTimeMs"]


@case("quota on produced bytes: response at once, then the connection is muted")
def _(m):
    quota(m, {"user": "u060"}, producer_byte_rate=20000)
    with m.login("u060") as c:

        def over():
            start = time.time()
            throttle = produce(c, 60000)
            assert throttle > 0, "not throttled"
            return throttle, time.time() - start

        throttle, took = eventually(over, 8, 0)
        assert took < throttle / 2000, f"the answer took {took:.2f} s, with a pause of {throttle} ms"
        start = time.time()
        produce(c)
        waited = time.time() - start
        assert throttle * 0.8 / 1000 < waited < throttle * 2 / 1000 + 5 * PATIENCE, f"the next answer came after {waited:.2f} s, not {throttle} ms"
    with m.login("u061") as c:
        same([produce(c, 60000), produce(c, 60000)], [0, 0])


@case("quota on fetched bytes: empty response")
def _(m):
    with m.login("alice") as c:
        for _ in range(4):
            produce(c, 60000)
    quota(m, {"user": "u062"}, consumer_byte_rate=10000)
    with m.login("u062") as c:

        def over():
            part = {"Partition": 0, "CurrentLeaderEpoch": -1, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}
            answer = c.send(
                "Fetch", 12, ReplicaId=-1, MaxWaitMs=0, MinBytes=0, MaxBytes=1 << 20, SessionId=0, SessionEpoch=-1, Topics=[{"Topic": "open", "Partitions": [part]}]
            )
            assert answer["ThrottleTimeMs"] > 0, "not throttled"
            return answer

        same(eventually(over, 8, 0)["Responses"], [])


@case("quota on partition mutations: error and throttle time")
def _(m):
    quota(m, {"user": "u064"}, controller_mutation_rate=1)
    m.allow("u064", (CLUSTER, "kafka-cluster", CREATE), settle=True)
    with m.login("u064") as c:

        def create(v, partitions=30):
            name = f"quota-{uuid.uuid4().hex[:8]}"
            answer = c.send("CreateTopics", v, Topics=[{"Name": name, "NumPartitions": partitions, "ReplicationFactor": 1}], validateOnly=False)
            return answer["Topics"][0]["ErrorCode"], answer["ThrottleTimeMs"]

        same(create(7)[0], 0)
        error, throttle = create(7, 1)
        same(error, 89)
        assert 5000 < throttle < 40000, throttle
    with m.login("u064") as c:  # older clients get their topic, and the pause
        error, throttle = create(5, 1)
        same(error, 0)
        assert throttle > 5000, throttle


@case("quota precedence: the most specific entity")
def _(m):
    order = [
        ({"client_id": None}, 8),
        ({"client_id": "app"}, 7),
        ({"user": None}, 6),
        ({"user": None, "client_id": None}, 5),
        ({"user": None, "client_id": "app"}, 4),
        ({"user": "u065"}, 3),
        ({"user": "u065", "client_id": None}, 2),
        ({"user": "u065", "client_id": "app"}, 1),
    ]
    free, tight = 1e9, 1000

    def throttled():
        with m.login("u065", client_id="app") as c:
            return any(produce(c, 30000) for _ in range(3))

    try:
        for entity, rank in order:
            quota(m, entity, producer_byte_rate=tight if rank % 2 else free)
            eventually(lambda: same(throttled(), rank % 2 == 1), 10)
    finally:
        for entity, _ in order:
            quota(m, entity, producer_byte_rate=None)


@case("quota with an invalid value or entity is rejected")
def _(m):
    def error(entity, key, value):
        entries = [{"Entity": [{"EntityType": t, "EntityName": n} for t, n in entity], "Ops": [{"Key": key, "Value": value, "Remove": False}]}]
        return m.admin.send("AlterClientQuotas", 1, Entries=entries)["Entries"][0]["ErrorCode"]

    user = [("user", "x")]
    same(
        [
            error(user, "producer_byte_rate", 0.0),
            error(user, "producer_byte_rate", 1.5),
            error(user, "nope", 1.0),
            error(user, "connection_creation_rate", 1.0),
            error([("ip", "1.2.3.4")], "producer_byte_rate", 1.0),
            error([("ip", "1.2.3.4"), *user], "connection_creation_rate", 1.0),
            error([("user", "")], "producer_byte_rate", 1.0),
            error([("host", "x")], "producer_byte_rate", 1.0),
        ],
        [42] * 8,
    )
