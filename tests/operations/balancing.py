"""Scenarios of `kraftig cluster balance`, `drain` and `replicate`, for brokers of either kind. Node 1 is the controller."""

import itertools
import json
import os
import signal
import subprocess
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from confluent_kafka import Consumer, Producer, TopicPartition

from tests.harness.assertions import eq
from tests.harness.cleanup import kill_at_end
from tests.harness.cluster import Cluster
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until

CONTACT = 2
LIMIT_MS = LIMIT_S * 1000
# On a busy machine, no broker is fenced or leaves the in-sync replicas. A throttled follower receives one batch at a time.
PROPERTIES: dict = {"broker_session_timeout_ms": LIMIT_MS, "replica_lag_time_max_ms": LIMIT_MS, "replica_fetch_backoff_ms": 50, "replica_fetch_wait_max_ms": 50,
                    "broker_heartbeat_interval_ms": 200, "replica_fetch_max_bytes": 1024}
TOPIC, BROKER = 2, 4  # resource types
OWN_SOURCE = {TOPIC: 1, BROKER: 2}


def cluster_of(base, brokers, controllers="k", release=None):
    return Cluster(base, controllers=controllers, brokers=brokers, release=release, **PROPERTIES)


def tool(cluster, *arguments, **options):
    return run(KRAFTIG, *arguments, "-b", cluster[CONTACT].bootstrap, env=environment(cluster), **options)


def environment(cluster):
    return {"XDG_STATE_HOME": str(cluster.base / "state")}


def plan(cluster, *arguments):
    return json.loads(tool(cluster, "cluster", *arguments, "--json").stdout)


def create(cluster, topic, *flags):
    tool(cluster, "topics", "--create", "--topic", topic, *flags)
    cluster.in_sync(topic)


def replicas(cluster, topic):
    return [partition.replicas for partition in sorted(cluster[CONTACT].topics()[topic], key=lambda it: it.id)]


def counts(cluster, topic):
    """Returns the number of replicas of each broker, and the sorted numbers of their leaders."""
    partitions = cluster[CONTACT].topics()[topic]
    return Counter(i for it in partitions for i in it.replicas), sorted(Counter(it.leader for it in partitions).values())


def notes(cluster):
    return {note["kind"]: note for note in json.loads(tool(cluster, "status", "--json", "--timeout-ms", LIMIT_MS, ok=False).stdout)["notes"]}


@contextmanager
def writes_without_loss(cluster, topic, partitions):
    """Writes with acks=all meanwhile. Then checks that no write has failed, and that each record is stored once."""
    producer = Producer({"bootstrap.servers": cluster[CONTACT].bootstrap, "acks": "all", "enable.idempotence": True, "message.timeout.ms": LIMIT_MS})
    errors: list = []
    ended = threading.Event()

    def write():
        for number in itertools.count():
            producer.produce(topic, str(number), partition=number % partitions, on_delivery=lambda error, _: errors.append(error))
            producer.poll(0)
            if ended.wait(0.005) or number == 200_000:
                return number + 1

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            until("records are acknowledged", lambda: len(errors) >= partitions)
            yield
        finally:
            ended.set()
    eq((producer.flush(LIMIT_S), errors), (0, [None] * writer.result()), "unfinished writes, and the errors of the others")
    consumer = Consumer({"bootstrap.servers": cluster[CONTACT].bootstrap, "group.id": "check", "enable.auto.commit": False, "enable.partition.eof": True})
    consumer.assign([TopicPartition(topic, index, 0) for index in range(partitions)])
    values: list[int] = []
    ends: set = set()

    def has_read_all():
        for message in consumer.consume(1000, 0.05):
            if message.error():
                ends.add(message.partition())
            else:
                values.append(int(message.value() or b""))
        return len(ends) == partitions

    until("all partitions are read", has_read_all)
    consumer.close()
    eq(sorted(values), list(range(writer.result())), "the stored records")


def grow_and_shrink(cluster):
    """The cluster has the brokers 2 to 5, and is not started yet."""
    cluster.start(1, 2, 3, 4)
    create(cluster, "orders", "--partitions", 16, "--replication-factor", 3, "--config", "min.insync.replicas=2")
    with writes_without_loss(cluster, "orders", 16):
        cluster.start(5)
        until("status notes the empty broker", lambda: "imbalance" in notes(cluster))
        before = replicas(cluster, "orders")
        assert "The plan has 12 moves" in tool(cluster, "cluster", "balance").stdout
        eq(replicas(cluster, "orders"), before, "the replicas without --execute")

        eq(plan(cluster, "balance", "--execute")["moves"], 12, "moves to the new broker")
        eq(counts(cluster, "orders"), ({2: 12, 3: 12, 4: 12, 5: 12}, [4, 4, 4, 4]), "replicas and leaders of four brokers")
        grown = replicas(cluster, "orders")
        eq(sum(len(set(new) - set(old)) for old, new in zip(before, grown)), 12, "new replicas")
        again = plan(cluster, "balance")
        eq((again["partitions"], again["elections"]), ([], 0), "a second plan")
        assert "imbalance" not in notes(cluster)

        eq(plan(cluster, "drain", 5, "--execute")["moves"], 12, "moves off the broker")
        eq(counts(cluster, "orders"), ({2: 16, 3: 16, 4: 16}, [5, 5, 6]), "replicas and leaders of three brokers")
        assert "Broker 5 is drained" in tool(cluster, "cluster", "drain", 5).stdout


def throttles(cluster, topic):
    """Returns the throttles of a topic and of the brokers 2 and 3."""
    found: dict = {}
    for node, kind, name in [(CONTACT, TOPIC, topic), (2, BROKER, "2"), (3, BROKER, "3")]:
        with cluster[node].connect() as client:
            response = client.send("DescribeConfigs", 4, Resources=[{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}])
        own = [it for it in response["Results"][0]["Configs"] if it["ConfigSource"] == OWN_SOURCE[kind] and "throttled" in it["Name"]]
        found |= {(name, it["Name"]): it["Value"] for it in own}
    return found


def is_moving(cluster):
    return bool(json.loads(tool(cluster, "reassign-partitions", "--list", "--json").stdout))


def prepare_slow_move(cluster):
    """Creates the topic "large" on broker 2, with throttles of an operator. Returns them."""
    create(cluster, "large", "--replica-assignment", 2, "--config", "leader.replication.throttled.replicas=7:2")
    records = batch(bytes(1024))
    with cluster[2].connect() as client:
        for _ in range(200):
            until("a batch is accepted", lambda: client.produce("large", records)["ErrorCode"] == 0)
    tool(cluster, "configs", "--alter", "--broker", 2, "--add-config", "leader.replication.throttled.rate=777777777")
    earlier = {("large", "leader.replication.throttled.replicas"): "7:2", ("2", "leader.replication.throttled.rate"): "777777777"}
    until("the throttles are set", lambda: throttles(cluster, "large") == earlier)
    return earlier


def interrupt_kill_and_repeat(cluster):
    """The brokers 2 and 3 run."""
    earlier = prepare_slow_move(cluster)
    replicate = ["replicate", "--topic", "large", "--replication-factor", "2", "--execute"]

    def start():
        command = [str(KRAFTIG), "cluster", *replicate, "--throttle", "1", "-b", cluster[CONTACT].bootstrap]
        process = subprocess.Popen(command, env=os.environ | environment(cluster), stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        kill_at_end(process)
        until("the partition is moving", lambda: process.poll() is not None or is_moving(cluster))
        return process

    process = start()
    process.send_signal(signal.SIGINT)
    assert "the others are cancelled" in process.communicate(timeout=LIMIT_S)[1]
    eq((process.returncode, is_moving(cluster)), (1, False), "the status after Ctrl-C, and whether a move is left")
    until("the earlier state is back", lambda: (throttles(cluster, "large"), replicas(cluster, "large")) == (earlier, [[2]]))

    process = start()
    assert any(line.startswith("Copied ") and "KiB, and finished 0 of 1 partition" in line for line in process.stderr or [])
    process.kill()
    process.communicate()
    rates = {(name, f"{side}.replication.throttled.rate"): "1" for name in "23" for side in ("leader", "follower")}
    lists = {("large", "leader.replication.throttled.replicas"): "0:2,7:2", ("large", "follower.replication.throttled.replicas"): "0:3"}
    until("the throttle of the killed command is visible", lambda: throttles(cluster, "large") == rates | lists)

    process = start()
    assert any(line.startswith("Copied ") for line in process.stderr or [])
    process.send_signal(signal.SIGINT)
    assert any("Not cancelled: large-0." in line for line in process.stderr or [])
    process.communicate(timeout=LIMIT_S)
    eq((is_moving(cluster), throttles(cluster, "large")), (True, rates | lists), "an earlier move and its throttle after Ctrl-C")

    repeated = plan(cluster, *replicate, "--throttle", 1 << 30)
    eq((repeated["alreadyMoving"], repeated["moves"], replicas(cluster, "large")), (1, 0, [[2, 3]]), "the repeated command")
    eq([it["bytes"][0] // (200 * 1024) for it in repeated["brokers"]], [1, 1], "whole partitions by size, although the new replica was lagging")
    until("the earlier throttles are back", lambda: throttles(cluster, "large") == earlier)
    eq(list((cluster.base / "state" / "kraftig").iterdir()), [], "files with earlier throttles")

    note = until("status notes the operator's throttle", lambda: notes(cluster).get("throttle-forgotten"))
    run(KRAFTIG, *note["command"].split()[1:])
    until("its command has removed the throttle", lambda: "throttle-forgotten" not in notes(cluster))
