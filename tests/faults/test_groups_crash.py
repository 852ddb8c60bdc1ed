#!/usr/bin/env python3
"""Kills a node repeatedly while the members of a group join, leave, read and commit.

    groups_crash.py [--rounds N] [--members N] [--protocol classic|consumer] [--server kraftig|stock]

No acknowledged offset may decrease, and every record must be read. The number of records that were read more than once is printed: a member that is
killed or loses a partition has read records without committing them.
"""

import multiprocessing
import random
import time
from collections import Counter

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments
from tests.harness.waiting import LIMIT_S

PARTITIONS = 8
RECORDS = 1000  # records per partition and round
TOPIC, GROUP = "numbers", "readers"
FORK = multiprocessing.get_context("fork")

a = arguments(
    __doc__,
    rounds={"type": int, "default": 20, "help": "how often the node is killed (20)"},
    members={"type": int, "default": 8, "help": "how many read at a time (8)"},
    protocol={"choices": ["classic", "consumer"], "default": "classic", "help": "group.protocol of the members (classic)"},
)
check = Checks()
# Limits the time until the sessions and members of a killed broker expire.
node = Node(
    a.server,
    a.dir / "node",
    broker_session_timeout_ms=2000,
    broker_heartbeat_interval_ms=200,
    group_min_session_timeout_ms=1000,
    group_consumer_session_timeout_ms=6000,
    group_consumer_min_session_timeout_ms=6000,
)
CLIENT = {"bootstrap.servers": node.bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 200}


def member(log, seed):
    """Runs a consumer process, which repeatedly joins the group. It reports the records that it reads (`r` partition, first and last offset) and the
    acknowledged commits (`c` partition, offset)."""
    chance = random.Random(seed)
    own = {"session.timeout.ms": 3000, "heartbeat.interval.ms": 500, "partition.assignment.strategy": "cooperative-sticky"} if a.protocol == "classic" else {}
    with log.open("w", buffering=1) as out:
        while True:
            consumer = Consumer({**CLIENT, **own, "group.id": GROUP, "group.protocol": a.protocol, "auto.offset.reset": "earliest", "enable.auto.commit": False})
            consumer.subscribe([TOPIC])
            end = time.monotonic() + chance.uniform(2, 12)
            while time.monotonic() < end:
                reads(consumer, chance.randint(1, 500), out)
            consumer.close()


def reads(consumer, most, out):
    records = [r for r in consumer.consume(most, 0.1) if not r.error()]
    for partition in {r.partition() for r in records}:
        offsets = [r.offset() for r in records if r.partition() == partition]
        out.write("".join(f"r {partition} {o} {o}\n" for o in offsets) if len(offsets) <= offsets[-1] - offsets[0] else f"r {partition} {offsets[0]} {offsets[-1]}\n")
    if not records:
        return
    try:
        told = consumer.commit(asynchronous=False)
    except KafkaException:  # not acknowledged: the node is down, or the partition belongs to another member
        return
    out.write("".join(f"c {p.partition} {p.offset}\n" for p in told if not p.error))


class Group:
    """The member processes and their output."""

    def __init__(self):
        self.logs = []
        self.processes = [self.one_more() for _ in range(a.members)]

    def one_more(self):
        self.logs.append(a.dir / f"member-{len(self.logs)}")
        process = FORK.Process(target=member, args=(self.logs[-1], len(self.logs)), daemon=True)
        process.start()
        return process

    def one_dies(self):
        self.processes.pop(0).kill()
        self.processes.append(self.one_more())

    def output(self, kind):
        """Returns the complete lines of a kind, as numbers."""
        for log in self.logs:
            for line in log.read_text().splitlines(keepends=True) if log.exists() else ():
                if line.startswith(kind) and line.endswith("\n"):
                    yield [int(x) for x in line.split()[1:]]

    def committed(self):
        """Returns the last acknowledged offset of each partition."""
        last = [0] * PARTITIONS
        for partition, offset in self.output("c"):
            last[partition] = max(last[partition], offset)
        return last

    def end(self):
        for process in self.processes:
            process.kill()
            process.join()


def start():
    node.format()
    node.start()
    admin = AdminClient(CLIENT)
    admin.create_topics([NewTopic(TOPIC, PARTITIONS, 1)])[TOPIC].result(LIMIT_S)


def produce(rounds):
    """Produces RECORDS to each partition in each round, one every 2 ms, so that members read and commit at any time when the node is killed."""
    producer = Producer({**CLIENT, "enable.idempotence": True, "linger.ms": 0, "delivery.timeout.ms": LIMIT_S * 1000})
    for i in range(a.rounds * RECORDS):
        if not i % RECORDS:
            rounds.acquire()
        for partition in range(PARTITIONS):
            producer.produce(TOPIC, str(i), partition=partition)
        producer.poll(0.002)
    producer.flush(LIMIT_S)


def stored():
    """Returns the committed offset of each partition from the node."""
    asking = Consumer({**CLIENT, "group.id": GROUP})
    end = time.monotonic() + LIMIT_S
    while True:
        try:
            return [max(p.offset, 0) for p in asking.committed([TopicPartition(TOPIC, p) for p in range(PARTITIONS)], 10)]
        except KafkaException:  # it is still loading its log
            assert time.monotonic() < end, "the group's offsets cannot be had"
            time.sleep(0.1)


def one_round(group, rounds):
    """Kills the node some time after the group has started to read the new records."""
    before = sum(group.committed())
    rounds.release()
    end = time.monotonic() + LIMIT_S
    while sum(group.committed()) == before:
        assert time.monotonic() < end, "the group reads nothing"
        time.sleep(0.05)
    time.sleep(random.uniform(0, 1))
    node.kill()
    told = group.committed()
    group.one_dies()
    node.start()
    now = stored()
    assert all(there >= before for there, before in zip(now, told, strict=True)), f"committed offsets decreased: {told} were acknowledged, {now} were found"


def end(group):
    """Checks that in the end all records are read and committed."""
    last = RECORDS * a.rounds
    until = time.monotonic() + LIMIT_S
    while (now := stored()) != [last] * PARTITIONS:
        assert time.monotonic() < until, f"the group does not get to {last}: {now}"
        time.sleep(0.2)
    group.end()
    read = [Counter() for _ in range(PARTITIONS)]
    for partition, first, to in group.output("r"):
        read[partition].update(range(first, to + 1))
    missing = [(p, next(o for o in range(last) if o not in offsets)) for p, offsets in enumerate(read) if len(offsets) < last]
    eq(missing, [], "the first unread record of each partition")
    times = sum(sum(offsets.values()) for offsets in read)
    print(f"{PARTITIONS * last} records were read {times} times: {times - PARTITIONS * last} more than once", flush=True)


if check("start", start):
    readers = Group()
    begun = FORK.Semaphore(0)
    writer = FORK.Process(target=produce, args=(begun,), daemon=True)
    writer.start()
    for i in range(a.rounds):
        check(f"round {i + 1}", one_round, readers, begun)
    check("end", end, readers)
    readers.end()
    check("stop", node.stop)
check.finish()
