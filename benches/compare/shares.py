"""Measures the CPU time of one node for the records of a share group, with Kafka's `share-consumer-perf-test` as the client of both kinds.

One consumer reads one partition, whose records of 100 B are in batches of 16 KiB. Each round has a new group. The first round of each acquire mode warms a
JVM up and is not counted, nor is the time of a JVM's compiler threads.
"""

from collections.abc import Iterator
from pathlib import Path

from benches.measuring import Result, create_topics, working_s
from tests.harness.node import Node
from tests.harness.programs import KRAFTIG, kafka_tool, run
from tests.harness.shares import EARLIEST, ONE_NODE, configure_group
from tests.harness.waiting import LIMIT_S

TOPIC = "jobs"
ROUNDS = 3
# The records of a round for each of --messages, and the consumer's keys.
MODES = {
    "batch_optimized": (2, ["share.acquire.mode=batch_optimized"]),
    "record_limit": (0.04, ["share.acquire.mode=record_limit", "max.poll.records=10"]),
}


def consume(node: Node, group: str, records: int, keys: list[str]) -> Result:
    configure_group(node, group, EARLIEST)
    flags = [word for key in keys for word in ("--command-property", key)]
    pid = node.process.pid
    before_s = working_s(pid)
    # The tool's timeout limits the whole run.
    out = kafka_tool("share-consumer-perf-test", "--bootstrap-server", node.bootstrap, "--topic", TOPIC, "--group", group, "--num-records", records,
                     "--timeout", LIMIT_S * 1000, *flags, limit=3 * LIMIT_S).stdout
    spent_s = working_s(pid) - before_s
    header, *_, row = (line.split(", ") for line in out.splitlines())
    columns = dict(zip(header, row))
    consumed = int(columns["data.consumed.in.nMsg"])
    assert consumed >= records, out
    return {"broker_cpu_s_per_m_msgs": spent_s / consumed * 1e6, "msgs_per_s": float(columns["nMsg.sec"])}


def measure(kind: str, base: Path, messages: int) -> Iterator[Result]:
    node = Node(kind, base, **ONE_NODE)
    node.format()
    create_topics(node.start(), {TOPIC: 1})
    records = {mode: max(1, int(messages * factor)) for mode, (factor, _) in MODES.items()}
    run(KRAFTIG, "producer-perf-test", "--bootstrap-server", node.bootstrap, "--topic", TOPIC, "--num-records", max(records.values()), "--record-size", 100,
        "--throughput", -1)
    for mode, (_, keys) in MODES.items():
        for i in range(ROUNDS):
            result = consume(node, f"{mode}-{i}", records[mode], keys)
            if i:
                yield {"test": f"shares_{mode}", **result}
