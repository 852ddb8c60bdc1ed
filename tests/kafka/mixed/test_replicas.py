#!/usr/bin/env python3
"""Replication between two brokers with a kraftig controller: ISR, leaders and placement of replicas.

    stock_replicas.py [--brokers KINDS]     (default: ss; s is of stock Kafka, k is ours)

One broker is killed, stopped and restarted while records are written with acks=all; all of them must exist at the end. Needs kcat,
Java and Maven. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line.
"""
import json

from tests.harness.cluster import HARMLESS, Cluster
from tests.harness.assertions import eq
from tests.harness.node import Checks, arguments
from tests.harness.waiting import until

TOPIC, FIRST, SECOND = "t", 2, 3
# A killed broker registers again well before this time.
SESSION_MS = 60_000

# The error that a broker logs when it gets a replica of an existing topic.
ASSIGNED = r"Expected partition \S+ with topic id \S+ to exist, but it was missing\. Creating"

a = arguments(__doc__, brokers={"default": "ss", "choices": ["ss", "sk", "ks", "kk"], "help": "the kinds of the two brokers"})
check = Checks()
cluster = Cluster(a.dir, controllers="k", brokers=a.brokers, broker_session_timeout_ms=SESSION_MS, offsets_topic_replication_factor=1,
                  leader_imbalance_check_interval_seconds=1, replica_lag_time_max_ms=3000)
written = []


def partition():
    """Returns the partition from the metadata of a running broker."""
    running = next(node for node in cluster.brokers.values() if node.alive())
    return running.topics()[TOPIC][0]


def write(broker, count=100):
    values = [f"{len(written) + i}" for i in range(count)]
    cluster[broker].kcat("-P", "-t", TOPIC, "-p", 0, "-X", "acks=all", stdin="\n".join(values) + "\n")
    written.extend(values)


def is_led(by, in_sync):
    until(f"broker {by} leads and {in_sync} are in sync", lambda: (partition().leader, set(partition().in_sync)) == (by, set(in_sync)))


def create():
    cluster[FIRST].kafka("topics", "--create", "--topic", TOPIC, "--replica-assignment", f"{FIRST}:{SECOND}")
    is_led(FIRST, [FIRST, SECOND])
    write(FIRST)


def kill():
    """The other broker waits for its follower for at most `replica.lag.time.max.ms`, and then writes alone."""
    cluster[SECOND].kill()
    write(FIRST)
    is_led(FIRST, [FIRST])


def come_back():
    cluster.start(SECOND)
    is_led(FIRST, [FIRST, SECOND])


def stop():
    cluster[FIRST].stop()
    is_led(SECOND, [SECOND])
    write(SECOND)


def lead_again():
    """The preferred leader is elected again automatically."""
    cluster.start(FIRST)
    is_led(FIRST, [FIRST, SECOND])


def reassign(*replicas):
    file = a.dir / "reassignment.json"
    file.write_text(json.dumps({"version": 1, "partitions": [{"topic": TOPIC, "partition": 0, "replicas": replicas}]}))
    cluster[FIRST].kafka("reassign-partitions", "--reassignment-json-file", file, "--execute")
    until(f"the replicas are {replicas}", lambda: partition().replicas == list(replicas))
    is_led(replicas[0], replicas)


def read():
    found = cluster[SECOND].kcat("-C", "-t", TOPIC, "-p", 0, "-e", "-q").stdout.split()
    eq(found, written, "records")


with cluster:
    check("both are in sync", create)
    check("a follower that was killed leaves", kill)
    check("it joins again", come_back)
    check("a leader that stops hands over", stop)
    check("it leads again", lead_again)
    check("the leader's replica goes", reassign, SECOND)
    check("it comes back", reassign, FIRST, SECOND)
    check("all records are there", read)
    check("no node complains", lambda: eq(cluster.complaints(f"{HARMLESS}|{ASSIGNED}"), [], "errors"))
check.finish()
