"""Measures transactions: commits per second of one client, the latency of a commit, and a node's cost of serving readers of committed records.

One combined node of one kind. A producer of librdkafka runs transactions sequentially and aborts every tenth. A client that only counts records then reads them
with both isolation levels. librdkafka waits for internal timers between the requests of a transaction, so the same requests are also sent as prepared bytes.
Kafka's own producer commits all of its transactions (Transactions.java).
"""

import struct
import time
import uuid
from pathlib import Path
from statistics import median
from typing import Any

from confluent_kafka import Producer
from kafka.record.default_records import DefaultRecordBatchBuilder

from benches.load import Proc, lat
from benches.group_costs import FIND_COORDINATOR, NOT_YET, Connection, create, string
from tests.harness.node import Node
from tests.harness.programs import KAFKA, run
from tests.harness.waiting import LIMIT_S
from benches.raw_reader import RawReader

PRODUCE, INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, END_TXN = 0, 22, 24, 26
CONCURRENT_TRANSACTIONS = 51  # the previous transaction is not complete yet
RETRY_S = 0.02  # retry backoff of clients
TRANSACTIONS = 500  # per round
RECORDS = 10
ROUNDS = 3  # a JVM is slow at first
JAVA_ROUNDS = 10  # the client also runs in a JVM
READINGS = 5  # of the whole topic per figure
PAIRS = 96


def write(node: Node, topic: str) -> dict[str, Any]:
    """Runs a round of transactions. Aborted ones only create records to filter: their time is not counted."""
    conf = {"bootstrap.servers": node.bootstrap, "transactional.id": uuid.uuid4().hex, "linger.ms": 0, "socket.nagle.disable": True}
    producer = Producer({**conf, "log_level": 3})
    producer.init_transactions(LIMIT_S)
    seconds, commits = 0.0, []
    for i in range(TRANSACTIONS):
        began = time.perf_counter()
        producer.begin_transaction()
        for _ in range(RECORDS):
            producer.produce(topic, b"x" * 100)
        if i % 10 == 9:
            producer.flush(LIMIT_S)  # an abort drops what was not sent
            producer.abort_transaction(LIMIT_S)
            continue
        commit = time.perf_counter()
        producer.commit_transaction(LIMIT_S)
        ended = time.perf_counter()
        seconds += ended - began
        commits.append((ended - commit) * 1000)
    return {"test": "transactions", "commits_per_s": round(len(commits) / seconds, 1), **lat(commits)}


def batch(producer: tuple[int, int], sequence: int) -> bytes:
    """Returns the records of a transaction."""
    builder = DefaultRecordBatchBuilder(2, 0, True, *producer, sequence, 1 << 20)
    for i in range(RECORDS):
        builder.append(i, int(time.time() * 1000), None, b"x" * 100, [])
    return bytes(builder.build())


def write_bytes(node: Node, topic: str) -> dict[str, Any]:
    """Runs a round of committed transactions with a client of minimal overhead, which sends the same sequence of requests as librdkafka."""
    connection, name = Connection(node.port), string(uuid.uuid4().hex)

    def ask(key: int, version: int, body: bytes, at: int, wait: set[int]) -> bytes:
        """Returns the response. Retries while the error code at position `at` is one of `wait`."""
        end = time.monotonic() + LIMIT_S
        while error := struct.unpack_from(">h", answer := connection.ask(key, version, body), at)[0]:
            assert error in wait and time.monotonic() < end, f"API {key}: error {error}"
            time.sleep(RETRY_S)
        return answer

    ask(FIND_COORDINATOR, 1, name + b"\1", 4, NOT_YET)
    answer = ask(INIT_PRODUCER_ID, 1, name + struct.pack(">i", 60_000), 4, NOT_YET | {CONCURRENT_TRANSACTIONS})
    producer = struct.unpack_from(">qh", answer, 6)
    who, where = name + struct.pack(">qh", *producer), struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0)
    batches = [batch(producer, i * RECORDS) for i in range(TRANSACTIONS)]
    took = []
    for records in batches:
        began = time.perf_counter()
        ask(ADD_PARTITIONS_TO_TXN, 0, who + where, 4 + 4 + 2 + len(topic) + 4 + 4, {CONCURRENT_TRANSACTIONS})
        ask(PRODUCE, 7, name + struct.pack(">hi", -1, 30_000) + where + struct.pack(">i", len(records)) + records, 4 + 2 + len(topic) + 4 + 4, set())
        ask(END_TXN, 1, who + b"\1", 4, set())
        took.append((time.perf_counter() - began) * 1000)
    return {"test": "transactions", "raw_commits_per_s": round(len(took) / sum(took) * 1000, 1), **{"raw_" + k: v for k, v in lat(took).items()}}


def write_java(node: Node, topic: str) -> list[dict[str, Any]]:
    """Runs rounds of committed transactions with Kafka's producer, in a JVM with default settings."""
    command = (KAFKA, "run", Path(__file__).parent / "Transactions.java", node.bootstrap, topic, JAVA_ROUNDS * TRANSACTIONS, RECORDS)
    said = run(*command, limit=10 * LIMIT_S, env={"KAFKA_OPTS": "-XX:TieredStopAtLevel=4"}).stdout
    took = [[int(ns) / 1e6 for ns in line.split()] for line in said.splitlines()]
    rounds = []
    for i in range(0, len(took), TRANSACTIONS):
        whole, commits = zip(*took[i:i + TRANSACTIONS])
        rate = round(len(whole) / sum(whole) * 1000, 1)
        rounds.append({"test": "transactions", "java_commits_per_s": rate, **{"java_" + k: v for k, v in lat(commits).items()}})
    return rounds


def read(reader: RawReader, process: Proc, committed: bool) -> float:
    """Returns the node's CPU seconds for reading all records READINGS times."""
    # Each transaction has a marker after its records.
    reader.committed, end, limit = committed, ROUNDS * TRANSACTIONS * (RECORDS + 1), time.monotonic() + LIMIT_S
    cpu = process.cpu()
    for _ in range(READINGS):
        reader.offsets = [0]
        while reader.offsets[0] < end:
            reader.fetch()
            assert time.monotonic() < limit, f"{reader.offsets[0]} of {end} offsets can be read"
    return process.cpu() - cpu


def measure(kind: str, base: Path) -> list[dict[str, Any]]:
    """Returns results in bench.py's format."""
    node = Node(kind, base)
    node.format()
    node.start()
    for topic in ("written", "bytes", "java"):
        create(node, topic, 1)
    rounds = [f(node, topic) for f, topic in ((write, "written"), (write_bytes, "bytes")) for _ in range(ROUNDS)]
    rounds += write_java(node, "java")
    reader, process = RawReader(node.bootstrap, "written", 1), Proc(node.process.pid)
    # Alternating, so that other load on the machine affects both.
    pairs = [(read(reader, process, True), read(reader, process, False)) for _ in range(PAIRS)]
    reader.close()
    node.stop()
    committed, uncommitted = (median(cpu) for cpu in zip(*pairs[PAIRS // 4:]))
    return [*rounds, {"test": "transactions", "committed_cpu_ratio": round(committed / uncommitted, 3), "cpu_ms": [committed * 1000, uncommitted * 1000]}]
