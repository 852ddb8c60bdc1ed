#!/usr/bin/env python3
"""Compares compaction with Kafka's: both compact a copy of the same log directory, and consumers must read the same data.

    compacted.py [--server kraftig|stock] [--seed N]

Kafka, with its cleaner disabled, writes topics with few keys, tombstones, every codec and transactions. Then each node compacts its copy, gets the same new
records, and compacts again, which deletes tombstones. After each compaction both must return the same records, and their segments must contain the same
batches. Finally Kafka reads the directory of the node under test, and continues to use it.
"""

import shutil
import struct

from tests.kafka.directories import files as aged_files
from tests.kafka.directories.aging import COMPACT, Life
from tests.kafka.directories.reads import Reader, same_topic
from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments
from tests.harness.programs import kafka_tool
from tests.harness.waiting import LIMIT_S

TOPICS = {
    "keys": (2, COMPACT),
    "transactions": (1, {**COMPACT, "segment.ms": "50"}),
    "both": (1, {**COMPACT, "cleanup.policy": "compact,delete"}),
}
OFF = ("--override", "log.cleaner.enable=false")
ON = ("--override", "log.cleaner.backoff.ms=100")

a = arguments(__doc__, seed={"type": int, "default": 1})
check = Checks()


def write(node, first):
    """Writes the same records to each node: the random numbers start with the same seed."""
    life = Life(node, a.seed + first)
    for topic in ("keys", "both"):
        for p in range(TOPICS[topic][0]):
            life.fill(topic, p, 150, keys=12, first=first)
    return life


def clean(node):
    """Waits until the logs are compacted up to the active segments."""
    node.start(*ON)
    life = Life(node, 0)
    for topic, (partitions, _) in TOPICS.items():
        life.wait_for_cleaner(topic, partitions)
    read = Reader(node).read()
    node.stop()
    return read


def batches(node):
    """Returns {segment: [(first offset, offsets, attributes, whether it has a producer, sequence, records)]}, and the offsets of optional empty
    batches: one may be the last batch of its producer, and one may mark the end of its segment."""
    found, needless = {}, []
    for d in (d for topic in TOPICS for d in aged_files.partition_dirs(node, f"{topic}-[0-9]")):
        producers = {-1}
        for log in sorted(d.glob("*.log")):
            data, at, rows = log.read_bytes(), 0, []
            while at < len(data):
                base, size, _, _, _, attributes, last, _, _, producer, _, sequence, count = struct.unpack_from(">qiibIhiqqqhii", data, at)
                at += 12 + size
                if count:
                    rows.append((base, last, attributes, producer >= 0, sequence, count))
                elif at < len(data):
                    needless += [f"{d.name}: {base}"] * (producer in producers)
                    producers.add(producer)
            found[f"{d.name}/{log.name}"] = rows
    return found, needless


def same(ours, stock, read, want):
    for topic in TOPICS:
        check(f"{a.server} reads {topic} as stock does", same_topic, read.get(topic), want[topic], topic)
    (got, needless), (batches_, _) = batches(ours), batches(stock)
    check("the segments are the same", eq, sorted(got), sorted(batches_), "segments")
    for name, rows in batches_.items():
        if got.get(name) != rows:
            check(f"{name} holds the same batches", eq, got.get(name), rows, "batches")
    check("no empty batch is needless", eq, needless, [], "empty batches")


def indexes_are_right(node):
    """Checks the indexes with kafka-dump-log, which looks up each entry."""
    for d in (d for topic in TOPICS for d in aged_files.partition_dirs(node, f"{topic}-[0-9]")):
        files = [str(f) for f in sorted(d.iterdir()) if f.suffix in (".log", ".index", ".timeindex", ".txnindex") and f.stat().st_size]
        text = kafka_tool("dump-log", "--index-sanity-check", "--files", ",".join(f for f in files if f.endswith("index"))).stdout if files else ""
        text += kafka_tool("dump-log", "--deep-iteration", "--files", ",".join(f for f in files if not f.endswith("timeindex"))).stdout
        for bad in ("isvalid: false", "Mismatches in", "Found timestamp mismatch", "Found out of order timestamp", "invalid bytes at the end", "failed"):
            assert bad not in text, next(line for line in text.splitlines() if bad in line)[:200]


def first_life():
    node = Node("kafka", a.dir / "first", transaction_max_timeout_ms=86_400_000, transaction_state_log_num_partitions=2)
    node.format()
    node.start(*OFF)
    Life(node, a.seed).create(TOPICS)
    write_transactions(write(node, 0), False)
    node.stop()
    return node


def write_transactions(life, goes_on):
    """Some transactions commit, some abort, always with the same producers. One producer first aborts, and deletes a key in its next transaction."""
    life.transactions("transactions", 1, 80, 100, "compacted")
    if not goes_on:
        life.batch(life.producer(), "transactions", 0, [("deleted", "value", 90_000)])
    producer = life.producer(transactional_id="aborts-first", transaction_timeout_ms=86_400_000)
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    life.batch(producer, "transactions", 0, [("deleted", None if goes_on else "aborted", 91_000)])
    (producer.commit_transaction if goes_on else producer.abort_transaction)(LIMIT_S)
    life.roll("transactions", 0, "last", 300_000 * goes_on)


def second_life(node):
    """More transactions."""
    node.start(*OFF)
    write_transactions(Life(node, a.seed + 1), True)
    node.stop()


def take_transactions(node, first):
    """Appends the new records of the first node to the compacted log of this one, as not every server supports transactions."""
    target, source = (aged_files.partition_dir(n, "transactions-0") for n in (node, first))
    active = aged_files.bases(node, "transactions-0")[-1]
    for directory in (target, source):
        for f in directory.glob("0*"):
            if int(f.name.split(".")[0]) >= active:
                f.unlink() if directory == target else shutil.copy2(f, target)
    shutil.copy2(source / "leader-epoch-checkpoint", target)


def main():
    first = check("stock writes", first_life)
    if not first:
        check.finish()
    nodes = []
    for kind in (a.server, "kafka"):
        nodes.append(Node(kind, a.dir / f"{len(nodes)}-{kind}"))
        aged_files.copy(first.dirs[0], nodes[-1].dirs[0])
    before = batches(first)[0]
    for first_offset in (0, 150):
        if first_offset:
            check("stock goes on with the transactions", second_life, first)
            for node in nodes:
                take_transactions(node, first)
                node.start(*OFF)
                write(node, first_offset)
                node.stop()
        read = [check(f"{node.kind} cleans", clean, node) for node in nodes]
        if not all(read):
            check.finish()
        same(*nodes, *read)
        check.in_time(f"{a.server} cleans in time", check.seconds[f"{a.server} cleans"], check.seconds["stock cleans"])
    check("most batches are gone", lambda: eq(sum(map(len, batches(nodes[0])[0].values())) < sum(map(len, before.values())), True, "fewer batches"))
    check("the indexes are right", indexes_are_right, nodes[0])
    nodes[0].kind = "kafka"
    again = check("stock goes on with the directory", clean, nodes[0])
    for topic in TOPICS:
        check(f"stock reads {topic} there", same_topic, again and again.get(topic), read[1][topic], topic)
    check.finish()


main()
