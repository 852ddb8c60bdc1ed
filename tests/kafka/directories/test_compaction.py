"""Compares compaction with Kafka's: both compact a copy of the same log directory, and consumers must read the same data.

Kafka, with its cleaner disabled, writes topics with few keys, tombstones, every codec and transactions. Then each node compacts its copy, gets the same new
records, and compacts again, which deletes tombstones. After each compaction both must return the same records, and their segments must contain the same
batches. Finally Kafka reads the directory of the node under test, and continues to use it.
"""

import shutil
import time

import pytest

from tests.harness.assertions import eq, in_time
from tests.harness.node import Node
from tests.harness.programs import kafka_tool
from tests.harness.records import parse_batches
from tests.harness.waiting import LIMIT_S
from tests.kafka.directories import files
from tests.kafka.directories.aging import COMPACT, Workload
from tests.kafka.directories.reads import Reader, same_topic

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
TOPICS = {
    "keys": (2, COMPACT),
    "transactions": (1, {**COMPACT, "segment.ms": "50"}),
    "both": (1, {**COMPACT, "cleanup.policy": "compact,delete"}),
}
OFF = ("--override", "log.cleaner.enable=false")
ON = ("--override", "log.cleaner.backoff.ms=100")


def write(node, seed, first):
    """Writes the same records to each node: the random numbers start with the same seed."""
    workload = Workload(node, seed + first)
    for topic in ("keys", "both"):
        for p in range(TOPICS[topic][0]):
            workload.fill(topic, p, 150, keys=12, first=first)
    return workload


def clean(node):
    """Waits until the logs are compacted up to the active segments. Returns the data that consumers read then, and the duration."""
    began = time.monotonic()
    node.start(*ON)
    workload = Workload(node, 0)
    for topic, (partitions, _) in TOPICS.items():
        workload.wait_for_cleaner(topic, partitions)
    read = Reader(node).read()
    node.stop()
    return read, time.monotonic() - began


def partition_dirs(node):
    return [d for topic in TOPICS for d in files.partition_dirs(node, f"{topic}-[0-9]")]


def batches(node):
    """Returns {segment: [(first offset, offsets, attributes, whether it has a producer, sequence, records)]}, and the offsets of optional empty
    batches: one may be the last batch of its producer, one may be the last one of the compaction, and one may begin its leader epoch."""
    found, needless = {}, []
    for d in partition_dirs(node):
        producers, epoch = {-1}, -1
        logs = sorted(d.glob("*.log"))
        for log in logs:
            data, rows = log.read_bytes(), []
            parsed = list(parse_batches(data))
            eq(sum(len(batch.data) for batch in parsed), len(data), f"bytes of complete batches in {log}")
            for batch in parsed:
                begins_epoch, epoch = batch.leader_epoch != epoch, batch.leader_epoch
                if batch.record_count:
                    rows.append((batch.base_offset, batch.last_offset_delta, batch.attributes, batch.producer_id >= 0, batch.base_sequence, batch.record_count))
                elif batch.last_offset + 1 != int(logs[-1].stem) and not begins_epoch:
                    needless += [f"{d.name}: {batch.base_offset}"] * (batch.producer_id in producers)
                    producers.add(batch.producer_id)
            found[f"{d.name}/{log.name}"] = rows
    return found, needless


def compare_compaction(step, ours, kafka):
    """Both nodes compact their logs. Returns the data that consumers read from Kafka."""
    (read, ours_s), (want, kafka_s) = clean(ours), clean(kafka)
    for topic in TOPICS:
        step(f"it reads {topic} as Kafka does", same_topic, read.get(topic), want[topic], topic)
    (got, needless), (segments, _) = batches(ours), batches(kafka)
    step("the segments are the same", eq, sorted(got), sorted(segments), "segments")
    for name, rows in segments.items():
        if got.get(name) != rows:
            step(f"{name} holds the same batches", eq, got.get(name), rows, "batches")
    step("no empty batch is needless", eq, needless, [], "empty batches")
    step("it cleans in time", in_time, ours_s, kafka_s)
    return want


def indexes_are_right(node):
    """Checks the indexes with kafka-dump-log, which looks up each entry."""
    for d in partition_dirs(node):
        names = [str(f) for f in sorted(d.iterdir()) if f.suffix in (".log", ".index", ".timeindex", ".txnindex") and f.stat().st_size]
        text = kafka_tool("dump-log", "--index-sanity-check", "--files", ",".join(f for f in names if f.endswith("index"))).stdout if names else ""
        text += kafka_tool("dump-log", "--deep-iteration", "--files", ",".join(f for f in names if not f.endswith("timeindex"))).stdout
        for bad in ("isvalid: false", "Mismatches in", "Found timestamp mismatch", "Found out of order timestamp", "invalid bytes at the end", "failed"):
            assert bad not in text, next(line for line in text.splitlines() if bad in line)[:200]


def write_transactions(workload, is_second_run):
    """Some transactions commit, some abort, always with the same producers. One producer first aborts, and deletes a key in its next transaction."""
    # kraftig keeps the first batch of a leader epoch. If that is in a transaction, it also keeps the marker, and Kafka does not.
    workload.batch(workload.producer(), "transactions", 0, [("first", "value", 0)])
    workload.transactions("transactions", 1, 80, 100, "compacted")
    if not is_second_run:
        workload.batch(workload.producer(), "transactions", 0, [("deleted", "value", 90_000)])
    producer = workload.transactional_producer("aborts-first")
    producer.begin_transaction()
    workload.batch(producer, "transactions", 0, [("deleted", None if is_second_run else "aborted", 91_000)])
    (producer.commit_transaction if is_second_run else producer.abort_transaction)(LIMIT_S)
    workload.roll("transactions", 0, "last", 300_000 * is_second_run)


def copy_transactions(node, first):
    """Appends the new records of the first node to the compacted log of this one, as not every server supports transactions."""
    target, source = (files.partition_dir(n, "transactions-0") for n in (node, first))
    active = files.bases(node, "transactions-0")[-1]
    for directory in (target, source):
        for f in directory.glob("0*"):
            if int(f.name.split(".")[0]) >= active:
                f.unlink() if directory == target else shutil.copy2(f, target)
    shutil.copy2(source / "leader-epoch-checkpoint", target)


def count_batches(node):
    return sum(map(len, batches(node)[0].values()))


@pytest.mark.seeds(1)
def test_compaction_equals_that_of_kafka(step, server, seed, tmp_path):
    first = Node("kafka", tmp_path / "first", transaction_max_timeout_ms=86_400_000, transaction_state_log_num_partitions=2)
    first.format()
    first.start(*OFF)
    Workload(first, seed).create(TOPICS)
    write_transactions(write(first, seed, 0), is_second_run=False)
    first.stop()
    before = count_batches(first)
    ours, kafka = Node(server, tmp_path / "ours"), Node("kafka", tmp_path / "kafka")
    for node in (ours, kafka):
        files.copy(first.dirs[0], node.dirs[0])
    compare_compaction(step, ours, kafka)

    first.start(*OFF)
    write_transactions(Workload(first, seed + 1), is_second_run=True)
    first.stop()
    for node in (ours, kafka):
        copy_transactions(node, first)
        node.start(*OFF)
        write(node, seed, 150)
        node.stop()
    want = compare_compaction(step, ours, kafka)
    step("most batches are gone", eq, count_batches(ours) < before, True, "fewer batches")
    step("the indexes are right", indexes_are_right, ours)

    ours.kind = "kafka"
    read, _ = clean(ours)
    for topic in TOPICS:
        step(f"Kafka reads {topic} there", same_topic, read.get(topic), want[topic], topic)
