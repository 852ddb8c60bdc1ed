"""Measures the uploads and the remote reads of one node. Both kinds have the same keys: Aiven's plugin with a directory, without compression or a cache of
chunks.

Each round writes records of 1 KiB to a new topic with one partition, and enables tiering afterwards, so that the CPU time of the uploads contains no Produce
requests. When the local segments are deleted, a client that only counts records reads the remote ones once. The first round warms a JVM up and is not
counted, nor is the time of a JVM's compiler threads.
"""

import os
from collections.abc import Iterator
from pathlib import Path

from benches.compare.raw_reader import RawReader
from benches.measuring import Result, create_topics, seconds_of, working_s
from tests.harness.node import Node
from tests.harness.node_client import Client
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import until
from tests.kafka.apache.plugin import plugin_keys
from tests.tiering.topic import broker_keys

ROUNDS = 3
RECORD_BYTES = 1024
SEGMENTS = 8  # of a round
MIN_SEGMENT_BYTES = 1 << 20
LAST_TIERED = -5  # a timestamp of ListOffsets


def configure(node: Node, topic: str, setting: str) -> None:
    run(KRAFTIG, "configs", "--bootstrap-server", node.bootstrap, "--alter", "--entity-type", "topics", "--entity-name", topic, "--add-config", setting)


def last_tiered(client: Client, topic: str) -> int:
    topics = [{"Name": topic, "Partitions": [{"PartitionIndex": 0, "Timestamp": LAST_TIERED}]}]
    return int(client.send("ListOffsets", 9, ReplicaId=-1, Topics=topics)["Topics"][0]["Partitions"][0]["Offset"])


def cache(store: Path) -> None:
    """Reads all objects into the page cache. Kafka leaves them there, and kraftig does not."""
    for path in filter(Path.is_file, store.rglob("*")):
        with open(path, "rb") as file:
            while file.read(1 << 20):
                pass


def one_round(node: Node, topic: str, records: int) -> Result:
    create_topics(node, {topic: 1})
    configure(node, topic, f"segment.bytes={max(MIN_SEGMENT_BYTES, records * RECORD_BYTES // SEGMENTS)}")
    run(KRAFTIG, "producer-perf-test", "--bootstrap-server", node.bootstrap, "--topic", topic, "--num-records", records, "--record-size", RECORD_BYTES,
        "--throughput", -1)
    os.sync()
    directory = node.dirs[0] / f"{topic}-0"
    *complete, active = sorted(directory.glob("*.log"))
    size, end = sum(file.stat().st_size for file in complete), int(active.stem)
    with Client(node.port) as client:
        before_s = working_s(node.process.pid)
        configure(node, topic, "remote.storage.enable=true")
        until("the complete segments are uploaded", lambda: last_tiered(client, topic) >= end - 1, every_s=0.1)
        upload_s = working_s(node.process.pid) - before_s
    configure(node, topic, "local.retention.bytes=1")
    until("their local files are removed", lambda: not any(file.stem[:20] < active.stem for file in directory.glob("*.log*")), every_s=0.1)
    os.sync()
    cache(node.base / "remote")
    with RawReader(node.port, topic) as reader:
        before_s = working_s(node.process.pid)
        took_s = seconds_of(lambda: reader.read_until(end))
        read_s = working_s(node.process.pid) - before_s
    return {"upload_cpu_s_per_gb": upload_s / size * 1e9, "read_mb_per_s": size / took_s / 1e6, "read_cpu_s_per_gb": read_s / size * 1e9}


def measure(kind: str, base: Path, messages: int) -> Iterator[Result]:
    (root := base / "remote").mkdir(parents=True)
    node = Node(kind, base, **plugin_keys(root) | broker_keys(1))
    node.format()
    node.start()
    records = max(messages // 2, SEGMENTS * MIN_SEGMENT_BYTES // RECORD_BYTES)
    for i in range(ROUNDS):
        result = one_round(node, f"tiered-{i}", records)
        if i:
            yield {"test": "tiering", **result}
