"""Measures how a node scales with its number of partitions, compared with Apache Kafka at the largest size that it reaches.

    python -m benches.partitions [--sizes 10000,100000,1000000] [--kafka-minutes 10] [--json FILE] [--dir DIR]

For each size, topics of 500 empty partitions with one replica are created on a node that is broker and controller. It is stopped by SIGTERM
and started again: the table shows the time until a Metadata response contains a broker, the size of the records that the start appends to the
metadata log, and the memory. Then it takes a snapshot of the metadata. The memory of each role is measured with a controller and a broker as two
processes, minus that of the same nodes without partitions. With three replicas, there are a controller and three brokers, one of which leads all
partitions. These are at most 100,000, because they require three times the memory.

Kafka has as many partitions as it can create in --kafka-minutes, and is then measured in the same way. It keeps a file of each partition open, so the
hard limit of open files applies. KAFKA_HEAP_OPTS sets its memory (-Xmx4G).
"""

import os
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from benches.measuring import Result, allocated_mib, cpu_s, new_node, raise_file_limit, start_s
from benches.report import KINDS, attempt, check_built, command_line, finish, print_table, save
from tests.harness.assertions import eq, one_line
from tests.harness.cluster import Cluster
from tests.harness.connection import Connection
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, run
from tests.harness.waiting import until

PARTITIONS_PER_TOPIC = 500
TOPICS_PER_REQUEST = 10  # a request may create 10,000 partitions
MAX_REPLICATED = 100_000
SLOW_S = 600  # timeout for operations that take long with many partitions
OTHER_FILES = 1000  # files that a node has open in addition to those of partitions

ROWS = [  # name, unit, field, decimal places
    ("creating the partitions", "s", "create_s", 1),
    ("creating the partitions, CPU", "s", "create_cpu_s", 1),
    ("clean stop", "s", "stop_s", 2),
    ("restart, until clients are served", "s", "start_s", 2),
    ("restart, CPU", "s", "start_cpu_s", 2),
    ("restart, records appended to the metadata log", "bytes", "start_log_bytes", 0),
    ("memory per partition: controller", "bytes", "controller_created_bytes", 0),
    ("memory per partition: controller, after a restart", "bytes", "controller_started_bytes", 0),
    ("memory per partition: broker", "bytes", "broker_created_bytes", 0),
    ("memory per partition: broker, after a restart", "bytes", "broker_started_bytes", 0),
    ("memory per partition: combined node", "bytes", "created_bytes", 0),
    ("memory per partition: combined node, after a restart", "bytes", "started_bytes", 0),
    ("memory per partition with three replicas: leader", "bytes", "copied_leader_bytes", 0),
    ("memory per partition with three replicas: follower", "bytes", "copied_follower_bytes", 0),
    ("metadata snapshot, time to write it", "s", "snapshot_s", 2),
    ("metadata snapshot, size", "MB", "snapshot_mb", 1),
]


def fill(node: Node, size: int, limit_s: float = SLOW_S, replicas: Sequence[int] = ()) -> int:
    """Creates partitions until `size` is reached, the time is over, or the node fails. Returns their number. The first of `replicas` leads all."""
    end, created, wanted = time.monotonic() + limit_s, 0, size // PARTITIONS_PER_TOPIC
    layout: dict = {"NumPartitions": PARTITIONS_PER_TOPIC, "ReplicationFactor": 1}
    if replicas:
        layout = {"NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"PartitionIndex": p, "BrokerIds": replicas} for p in range(PARTITIONS_PER_TOPIC)]}
    try:
        with Connection(node.port, limit_s=limit_s) as connection:
            while created < wanted and time.monotonic() < end:
                topics = [{"Name": f"t-{i}", **layout} for i in range(created, min(created + TOPICS_PER_REQUEST, wanted))]
                for result in connection.send("CreateTopics", 4, Topics=topics)["Topics"]:
                    assert not result["ErrorCode"], result
                created += len(topics)
    except (OSError, AssertionError) as error:
        print(f"{node.kind} fails after {created * PARTITIONS_PER_TOPIC:,} partitions: {error}", file=sys.stderr)
    size = created * PARTITIONS_PER_TOPIC
    if node.kind == "kafka":  # its controller responds before its broker has created them
        until("all directories exist", lambda: not node.alive() or sum(name.startswith("t-") for name in os.listdir(node.dirs[0])) >= size, SLOW_S, 0.1)
        assert node.alive(), one_line(node.output())
    return size


def allocated_bytes(node: Node) -> float:
    return allocated_mib(node.process.pid) * 2**20


def log_bytes(node: Node) -> int:
    return sum(path.stat().st_size for path in node.metadata_log.parent.glob("*.log"))


def stop_s(node: Node) -> float:
    started = time.monotonic()
    node.terminate()
    node.process.wait(SLOW_S)
    return time.monotonic() - started


def snapshot(node: Node) -> Result:
    """Triggers a snapshot. Its time is that from the creation of its file until it was renamed."""
    before = set(node.metadata_log.parent.glob("*.checkpoint"))
    node.configure(metadata_log_max_record_bytes_between_snapshots=1)
    start_s(node, limit_s=SLOW_S)
    file = max(until("there is a snapshot", lambda: set(node.metadata_log.parent.glob("*.checkpoint")) - before, SLOW_S))
    stop_s(node)
    created, renamed = map(float, run("stat", "--printf=%.W %.Z", file).stdout.split())
    return {"snapshot_bytes": file.stat().st_size, "snapshot_mb": file.stat().st_size / 1e6, "snapshot_s": renamed - created}


def combined(kind: str, base: Path, size: int, limit_s: float = SLOW_S) -> Result:
    """Measures a node that is broker and controller."""
    node = new_node(kind, base)
    empty, cpu, started = allocated_bytes(node), cpu_s(node.process.pid), time.monotonic()
    size = fill(node, size, limit_s)
    assert size, "no partition was created"
    result = {"kind": kind, "partitions": size, "create_s": time.monotonic() - started, "create_cpu_s": cpu_s(node.process.pid) - cpu}
    result |= {"created_bytes": (allocated_bytes(node) - empty) / size, "stop_s": stop_s(node)}
    written = log_bytes(node)
    result |= {"start_s": start_s(node, limit_s=SLOW_S), "start_cpu_s": cpu_s(node.process.pid), "start_log_bytes": log_bytes(node) - written}
    time.sleep(1)
    result["started_bytes"] = (allocated_bytes(node) - empty) / size
    stop_s(node)
    return result | snapshot(node)


def separate(base: Path, size: int) -> Result:
    """Measures a controller and a broker: the bytes per partition on each, after creation and after a restart."""
    def memory() -> dict[str, float]:
        time.sleep(1)
        return {"controller": allocated_bytes(controller), "broker": allocated_bytes(broker)}

    with Cluster(base, controllers="k", brokers="k") as cluster:
        controller, broker = cluster.nodes.values()
        empty = memory()
        eq(fill(broker, size), size, "partitions")
        created = memory()
        cluster.stop()
        controller.spawn()
        start_s(broker, limit_s=SLOW_S)  # Cluster.start would request the metadata of all partitions, which takes memory
        return {f"{role}_{when}_bytes": (now[role] - empty[role]) / size for when, now in (("created", created), ("started", memory())) for role in empty}


def replicated(base: Path, size: int) -> Result:
    """Measures three brokers that all have a replica of each partition: the bytes per replica on the leader and on the followers."""
    def stable_mib() -> list[int]:
        """The leader allocates some memory for each follower, so it grows for a while."""
        last, now = [], [0] * len(brokers)
        while not last or any(more > before for more, before in zip(now, last)):
            time.sleep(2)
            last, now = now, [round(allocated_mib(node.process.pid)) for node in brokers]
        return now

    with Cluster(base, controllers="k", brokers="kkk") as cluster:
        brokers = list(cluster.brokers.values())
        empty = stable_mib()
        eq(fill(brokers[0], size, replicas=list(cluster.brokers)), size, "partitions")
        leader, *followers = [(now - before) * 2**20 / size for now, before in zip(stable_mib(), empty)]
        return {"copied_leader_bytes": leader, "copied_follower_bytes": max(followers)}


def main() -> None:
    parser = command_line(__doc__)
    parser.add_argument("--sizes", default="10000,100000,1000000", help=f"numbers of partitions, multiples of {PARTITIONS_PER_TOPIC}")
    parser.add_argument("--kafka-minutes", type=float, default=10, help="how long Kafka creates partitions; 0 leaves it out")
    parser.add_argument("--dir", type=Path, help="for the nodes' directories (default: the system's temporary directory)")
    args = parser.parse_args()
    sizes = {int(size) for size in args.sizes.split(",") if size}
    if any(size <= 0 or size % PARTITIONS_PER_TOPIC for size in sizes):
        parser.error(f"--sizes takes multiples of {PARTITIONS_PER_TOPIC}")
    check_built(KRAFTIG)
    max_files = raise_file_limit()
    os.environ.setdefault("KAFKA_HEAP_OPTS", "-Xmx4G")
    results, failures = [], []
    with TemporaryDirectory(prefix="kraftig-partitions-", dir=args.dir) as directory:
        base = Path(directory)
        if args.kafka_minutes:
            with attempt("kafka", failures):
                results.append(combined("kafka", base / "kafka", min(max(sizes, default=1_000_000), max_files - OTHER_FILES), args.kafka_minutes * 60))
                sizes.add(results[0]["partitions"])
        for size in sorted(sizes):
            with attempt(f"kraftig, {size:,} partitions", failures):
                results.append(combined("kraftig", base / f"{size}", size))
                results[-1] |= separate(base / f"{size}-separate", size)
                results[-1] |= replicated(base / f"{size}-replicated", size) if size <= MAX_REPLICATED else {}
            save(args.json, results)
        results.sort(key=lambda result: result["kind"] == "kafka")
        rows = [[what, unit, *(f"{result[field]:,.{places}f}" if field in result else "" for result in results)] for what, unit, field, places in ROWS]
        print_table(["what", "unit", *(f"{KINDS[result['kind']]}, {result['partitions']:,}" for result in results)], rows)
    finish(failures)


if __name__ == "__main__":
    main()
