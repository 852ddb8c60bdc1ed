"""Makes the replicas of a topic differ, or keeps compaction busy, and runs `kraftig replica-verification` on them."""

import itertools
import json
import random
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Producer

from tests.harness.assertions import eq
from tests.harness.cleanup import kill_at_end
from tests.harness.cluster import Cluster
from tests.harness.damage import MANIFEST, SCRUB_INTERVAL
from tests.harness.node_client import fetch_fields
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import keyed_batch, parse_batches
from tests.harness.waiting import LIMIT_S, until

LEADER, FOLLOWER, EDITED = BROKERS = 2, 3, 4
LIMIT_MS = LIMIT_S * 1000
# On a busy machine, no broker is fenced or leaves the in-sync replicas.
PROPERTIES: dict = {"broker_session_timeout_ms": LIMIT_MS, "replica_lag_time_max_ms": LIMIT_MS, "log_cleaner_backoff_ms": 20}
PROPERTIES[SCRUB_INTERVAL] = -1
# With `write`, each batch has a segment of its own.
SMALL_SEGMENTS = "segment.ms=1000"
NEVER_COMPACTED = ("cleanup.policy=compact", f"min.compaction.lag.ms={10 * LIMIT_MS}")
RECORDS: list[dict] = [{b"a": b"1"}, {b"b\n": b"2"}, {b"b\n": None}, {b"c": b"4"}, {b"d": b"5"}]


def cluster_of(base, brokers):
    cluster = Cluster(base, controllers="k", brokers=brokers, transaction_state_log_num_partitions=1, **PROPERTIES)
    cluster.start()
    return cluster


def create(cluster, topic, *configs):
    flags = [word for config in configs for word in ("--config", config)]
    run(KRAFTIG, "topics", "-b", cluster[LEADER].bootstrap, "--create", "--topic", topic, "--replica-assignment", ":".join(map(str, BROKERS)), *flags)
    cluster.in_sync(topic)
    until(f"{topic} is served", lambda: fetch(cluster[LEADER], topic)["ErrorCode"] == 0)


def fetch(node, topic):
    with node.connect() as client:
        return client.send("Fetch", 12, **fetch_fields(topic))["Responses"][0]["Partitions"][0]


def write(cluster, topic, *configs, batches=RECORDS):
    """Creates a topic with these records, each in a batch whose timestamp is 10 s after the previous one."""
    create(cluster, topic, SMALL_SEGMENTS, *configs)
    with cluster[LEADER].connect() as client:
        for index, records in enumerate(batches):
            eq(client.produce(topic, keyed_batch(records, age_s=10 * (len(batches) - index)))["ErrorCode"], 0, f"the error of writing to {topic}")


def transactional_producer(cluster, name):
    producer = Producer({"bootstrap.servers": cluster[LEADER].bootstrap, "transactional.id": name, "transaction.timeout.ms": LIMIT_MS, "log_level": 0})
    producer.init_transactions(LIMIT_S)
    return producer


def transaction(producer, topic, records, commits):
    producer.begin_transaction()
    for key, value in records.items():
        producer.produce(topic, value, key, 0)
    eq(producer.flush(LIMIT_S), 0, "records that are not sent")
    (producer.commit_transaction if commits else producer.abort_transaction)(LIMIT_S)


def files(cluster, topic, pattern):
    """Returns files of the replica that the tests edit."""
    found = sorted((cluster[EDITED].dirs[0] / f"{topic}-0").glob(pattern))
    assert found, f"{topic} has no {pattern}"
    return found


def abort(cluster, topic):
    """Creates a topic with an aborted record at offset 0, and its marker."""
    create(cluster, topic)
    transaction(transactional_producer(cluster, topic), topic, {b"a": b"aborted"}, commits=False)
    until("the marker is replicated", lambda: fetch(cluster[EDITED], topic)["LastStableOffset"] == 2)


def remove_manifest(cluster, topic):
    """Leaves the replica as Kafka does. With its manifest, a broker of kraftig would notice the edits, and repair them."""
    (cluster[EDITED].dirs[0] / f"{topic}-0" / MANIFEST).unlink(missing_ok=True)


def remove_segment(cluster, topic, offset):
    remove_manifest(cluster, topic)
    for file in files(cluster, topic, f"{offset:020}.*"):
        file.unlink()


def replace_value(cluster, topic):
    """Gives the record at offset 3 another value, and a valid checksum."""
    remove_manifest(cluster, topic)
    (file,) = files(cluster, topic, f"{3:020}.log")
    (old,) = parse_batches(file.read_bytes())
    new = keyed_batch({b"c": b"X"}, age_s=20)
    file.write_bytes(old.data[:16] + new[16:])  # offset, length and leader epoch stay


def verify(cluster, *flags):
    return run(KRAFTIG, "replica-verification", "-b", cluster[LEADER].bootstrap, "--once", *flags, ok=False)


def compared(cluster, topic, *flags, timeout_ms=LIMIT_MS):
    """Returns the result for the only partition of a topic."""
    result = verify(cluster, "--topics-include", topic, "--timeout-ms", timeout_ms, "--json", *flags)
    assert result.stdout, result.stderr
    (partition,) = json.loads(result.stdout)
    eq(result.returncode, int(partition["result"] != "equal"), f"the exit status for {partition}")
    return partition


def findings(partition):
    return [(finding["kind"], finding["offset"], finding["replicas"]) for finding in partition["findings"]]


def followed(cluster, topic, program=(KRAFTIG,)):
    """Runs the tool in Kafka's mode, until it has no lag or exits. Returns its lines without their times, and without those of a lag."""
    flags = ["--broker-list", cluster[LEADER].bootstrap, "--topics-include", topic, "--time", "-2", "--max-wait-ms", "50", "--report-interval-ms", "1"]
    process = subprocess.Popen([*program, "replica-verification", *flags], stdout=subprocess.PIPE, text=True)
    kill_at_end(process)
    timer = threading.Timer(LIMIT_S, process.kill)
    timer.start()
    lines = []
    for line in process.stdout:
        text = line.rstrip().partition(": ")[2]
        if line[0].isdigit() and not text.startswith("max lag is "):
            lines.append(text)
        elif text == f"max lag is 0 for partition {topic}-0 at offset {len(RECORDS)} among 1 partitions":
            lines.append("no lag")
            process.kill()
            break
    timer.cancel()
    return lines, process.wait()


def check_equal_under_load(cluster):
    """Compares a topic while keys are overwritten, deleted and aborted, and while tombstones and markers are removed almost at once."""
    def keep_writing():
        producer, chance = transactional_producer(cluster, topic), random.Random(1)
        while not ended.is_set():
            keys = (b"%d" % chance.randrange(3000) for _ in range(200))
            transaction(producer, topic, {key: chance.choice([None, b"a", b"b", b"c"]) for key in keys}, commits=chance.random() < 0.7)

    def compacted_to(node):
        file = node.dirs[0] / "cleaner-offset-checkpoint"
        rows = [line.split() for line in file.read_text().splitlines()] if file.exists() else []
        return next((int(row[2]) for row in rows if row[0] == topic), 0)

    def is_long_enough():
        assert not writer.done(), writer.exception()
        # Small responses make a read last, and little memory makes it take several rounds.
        partition = compared(cluster, topic, "--fetch-size", 4096, "--max-memory-bytes", 65536)
        eq((partition["result"], partition["comparedBy"]), ("equal", "key"), f"the result {partition}")
        return next(comparisons) >= 10 and min(map(compacted_to, cluster.brokers.values())) >= 10_000

    topic, ended, comparisons = "busy", threading.Event(), itertools.count(1)
    create(cluster, topic, "cleanup.policy=compact", "segment.ms=20", "delete.retention.ms=0", "min.cleanable.dirty.ratio=0.01")
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(keep_writing)
        try:
            until("all replicas are compacted", is_long_enough)
        finally:
            ended.set()
        writer.result()
