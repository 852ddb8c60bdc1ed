"""Measures how long partitions are without leaders after all nodes were killed, when the controller has to compare their logs.

    python -m benches.outage [--partitions 10000] [--require] [--json FILE]

Three brokers have a replica of each partition (min.insync.replicas=2), with one record. They are killed one after the other by SIGKILL, and then
their controller. All start again, the last known leader after the others: each election needs its log. The times begin at its registration, according
to the timestamp in the metadata log. The mark applies to the first Metadata response in which all partitions have a leader.
"""

import struct
import time
from collections.abc import Callable, Iterator
from itertools import takewhile

from benches.measuring import Result, raise_file_limit
from benches.partitions import PARTITIONS_PER_TOPIC, SLOW_S
from benches.report import Mark, attempt, check_built, command_line, finish, print_table, save, show
from tests.harness.assertions import eq
from tests.harness.cleanup import temp_dir
from tests.harness.cluster import Cluster, Member
from tests.harness.codec import encode_request
from tests.harness.node_client import Partition
from tests.harness.programs import KRAFTIG
from tests.harness.records import CONTROL, batch, parse_batches
from tests.harness.waiting import until

MARK = Mark(bound=2)
ROWS = {"unfenced_s": "the broker is unfenced", "leaders_s": "all partitions have leaders", "in_sync_s": "all replicas are in sync"}
REGISTER_BROKER, BROKER_REGISTRATION_CHANGE = 0, 17  # types of metadata records


def partitions_in(frame: bytes) -> Iterator[Partition]:
    """Decodes a Metadata response of version 4. With the general decoder, half a second would pass between two requests for all partitions."""
    at = 8  # after the correlation id and the throttle time

    def read(layout: str) -> tuple[int, ...]:
        nonlocal at
        values = struct.unpack_from(layout, frame, at)
        at += struct.calcsize(layout)
        return values

    def skip_string() -> None:
        read(f"{max(0, *read('>h'))}x")

    def node_ids() -> list[int]:
        return list(read(f">{read('>i')[0]}i"))

    for _ in range(*read(">i")):  # brokers: id, host, port, rack
        for _ in range(2):
            read("4x")
            skip_string()
    skip_string()  # the cluster id
    for _ in range(*read(">4xi")):  # the controller id, and topics: error, name, whether it is internal, partitions
        read("2x")
        skip_string()
        for _ in range(*read(">xi")):
            error, index, leader = read(">hii")
            yield Partition(error, index, leader, node_ids(), node_ids())


def await_partitions(broker: Member, topics: list[str], what: str, condition: Callable[[Partition], bool]) -> float:
    """Returns the time of the first Metadata response in which all partitions meet the condition. It polls with one topic first, to save CPU time."""
    def probe(names: list[str]) -> float | None:
        frame = client.exchange(encode_request("Metadata", 4, Topics=[{"Name": name} for name in names], AllowAutoTopicCreation=False))
        received_s = time.time()
        met = sum(1 for _ in takewhile(condition, partitions_in(frame)))
        return received_s if met == len(names) * PARTITIONS_PER_TOPIC else None

    with broker.connect(limit_s=SLOW_S) as client:
        until(what, lambda: probe(topics[-1:]), SLOW_S)
        return until(what, lambda: probe(topics), SLOW_S)


def is_in_sync(partition: Partition) -> bool:
    return len(partition.in_sync) == len(partition.replicas)


def fill(cluster: Cluster, topics: list[str]) -> None:
    """Creates the topics, and writes a record to each partition."""
    first, record = next(iter(cluster.brokers.values())), batch(b"x")
    with first.connect(limit_s=SLOW_S) as client:
        for name in topics:
            response = client.send("CreateTopics", 7, Topics=[{"Name": name, "NumPartitions": PARTITIONS_PER_TOPIC, "ReplicationFactor": 3}])
            eq(response["Topics"][0]["ErrorCode"], 0, f"the error of creating {name}")
    cluster.in_sync(*topics)
    for name, partitions in first.topics().items():
        for i, broker in cluster.brokers.items():
            data = [{"Index": partition.id, "Records": record} for partition in partitions if partition.leader == i]
            with broker.connect(limit_s=SLOW_S) as client:
                response = client.send("Produce", 7, Acks=-1, TopicData=[{"Name": name, "PartitionData": data}])
            eq({one["ErrorCode"] for one in response["Responses"][0]["PartitionResponses"]}, {0}, f"the errors of writing to {name}")


def last_record_s(controller: Member, record_type: int) -> float:
    """Returns the timestamp of the last metadata record of a type, which is the second byte of its value."""
    batches = [one for file in controller.segments() for one in parse_batches(file.read_bytes()) if not one.attributes & CONTROL]
    return next(one.max_timestamp for one in reversed(batches) if any(value[1] == record_type for _, _, value in one.records())) / 1000


def measure(size: int) -> Result:
    cluster = Cluster(temp_dir(), controllers="k", brokers="kkk", min_insync_replicas=2)
    controller, first, second, last = cluster.nodes.values()
    topics = [f"t-{i}" for i in range(size // PARTITIONS_PER_TOPIC)]
    cluster.start()
    fill(cluster, topics)
    for broker in (first, second):
        broker.kill()
        await_partitions(last, topics, "the broker has left all ISRs", lambda partition: broker.node_id not in partition.in_sync)
    last.kill()
    until("the last broker is fenced", lambda: f"Fenced brokers: {last.node_id}" in controller.output())
    controller.kill()
    cluster.start(controller.node_id, first.node_id, second.node_id)
    await_partitions(first, topics, "no partition has a leader", lambda partition: partition.leader < 0)
    last.spawn()
    times = {"leaders_s": await_partitions(first, topics, ROWS["leaders_s"], lambda partition: partition.leader >= 0)}
    times["in_sync_s"] = await_partitions(first, topics, ROWS["in_sync_s"], is_in_sync)
    assert "Compared the logs" in controller.output(), "the leaders were elected without a comparison"
    times["unfenced_s"] = last_record_s(controller, BROKER_REGISTRATION_CHANGE)
    registered_s = last_record_s(controller, REGISTER_BROKER)
    return {"partitions": size} | {name: at_s - registered_s for name, at_s in times.items()}


def main() -> None:
    parser = command_line(__doc__)
    parser.add_argument("--partitions", type=int, default=10_000, help=f"a multiple of {PARTITIONS_PER_TOPIC}")
    parser.add_argument("--require", action="store_true", help=f"exit with 1 unless the time until all partitions have leaders is {MARK} s")
    args = parser.parse_args()
    if args.partitions <= 0 or args.partitions % PARTITIONS_PER_TOPIC:
        parser.error(f"--partitions takes a multiple of {PARTITIONS_PER_TOPIC}")
    check_built(KRAFTIG)
    raise_file_limit()
    failures, marks = [], []
    with attempt(f"{args.partitions:,} partitions", failures):
        result = measure(args.partitions)
        save(args.json, result)
        print_table(["from the last registration until", "unit", f"{args.partitions:,} partitions"], [[what, "s", show(result[name])] for name, what in ROWS.items()])
        marks = [MARK.is_met(result["leaders_s"], None)] * args.require
    finish(failures, marks)


if __name__ == "__main__":
    main()
