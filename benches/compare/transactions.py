"""Measures transactions: commits per second of one client, the latency of a commit, and a node's cost of serving readers of committed records.

One combined node of one kind. A producer of librdkafka runs transactions sequentially and aborts every tenth. A client that only counts records then reads them
with both isolation levels. librdkafka waits for internal timers between the requests of a transaction, so the same requests are also sent as prepared bytes.
Kafka's own producer commits all of its transactions (Transactions.java).
"""

import time
import uuid
from collections.abc import Iterator, Set
from functools import lru_cache
from pathlib import Path
from statistics import median
from typing import Any

from confluent_kafka import Producer

from benches.compare.raw_reader import RawReader
from benches.measuring import NOT_READY, Result, create_topics, latencies, new_node, working_s
from tests.harness.codec import decode_response, encode_request
from tests.harness.connection import Connection
from tests.harness.node import Node
from tests.harness.programs import KAFKA, run
from tests.harness.node_client import produce_fields
from tests.harness.records import TRANSACTIONAL, batch
from tests.harness.waiting import LIMIT_S

VERSIONS = {"FindCoordinator": 1, "InitProducerId": 1, "AddPartitionsToTxn": 0, "Produce": 7, "EndTxn": 1}
CONCURRENT_TRANSACTIONS = 51  # the previous transaction is not complete yet
RETRY_S = 0.02  # retry backoff of clients
TRANSACTIONS = 500  # per round
MAX_PREPARED_S = 3  # of a round. With Kafka, the client spends most of it in its backoff.
RECORDS = 10
ROUNDS = 5  # a JVM is slow at first
JAVA_ROUNDS = 10  # the client also runs in a JVM
READINGS = 5  # of the whole topic per figure
PAIRS = 96


def with_librdkafka(node: Node, topic: str) -> Result:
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
        commits.append(ended - commit)
    return {"commits_per_s": len(commits) / seconds, **latencies(commits)}


@lru_cache
def error_of(api: str, response: bytes) -> int:
    """Decodes each distinct response only once."""
    message = decode_response(api, VERSIONS[api], response)
    if api == "AddPartitionsToTxn":
        return message["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"][0]["PartitionErrorCode"]
    return (message["Responses"][0]["PartitionResponses"][0] if api == "Produce" else message)["ErrorCode"]


def with_prepared_requests(node: Node, topic: str) -> Result:
    """Runs a round of committed transactions with a client of minimal overhead, which sends the same sequence of requests as librdkafka."""
    connection, name = Connection(node.port), uuid.uuid4().hex

    def encode(api: str, **fields: Any) -> tuple[str, bytes]:
        return api, encode_request(api, VERSIONS[api], **fields)

    def call(api: str, request: bytes, retriable: Set[int] = frozenset()) -> bytes:
        end = time.monotonic() + LIMIT_S
        while error := error_of(api, response := connection.exchange(request)):
            assert error in retriable and time.monotonic() < end, f"{api}: error {error}"
            time.sleep(RETRY_S)
        return response

    call(*encode("FindCoordinator", Key=name, KeyType=1), NOT_READY)
    response = call(*encode("InitProducerId", TransactionalId=name, TransactionTimeoutMs=60_000), NOT_READY | {CONCURRENT_TRANSACTIONS})
    producer = decode_response("InitProducerId", VERSIONS["InitProducerId"], response)
    id, epoch = producer["ProducerId"], producer["ProducerEpoch"]
    topics = [{"Name": topic, "Partitions": [0]}]
    add = encode("AddPartitionsToTxn", V3AndBelowTransactionalId=name, V3AndBelowProducerId=id, V3AndBelowProducerEpoch=epoch, V3AndBelowTopics=topics)
    commit = encode("EndTxn", TransactionalId=name, ProducerId=id, ProducerEpoch=epoch, Committed=True)
    batches = [batch(*[b"x" * 100] * RECORDS, attributes=TRANSACTIONAL, producer_id=id, producer_epoch=epoch, sequence=i * RECORDS) for i in range(TRANSACTIONS)]
    seconds, responses = [], []
    for _, produce in [encode("Produce", TransactionalId=name, TimeoutMs=30_000, **produce_fields(topic, records)) for records in batches]:
        began = time.perf_counter()
        call(*add, {CONCURRENT_TRANSACTIONS})
        responses.append(connection.exchange(produce))  # each is different, so it is decoded later
        call(*commit)
        seconds.append(time.perf_counter() - began)
        if sum(seconds) > MAX_PREPARED_S:
            break
    assert not (errors := {error_of("Produce", response) for response in responses} - {0}), f"Produce: errors {errors}"
    return {"raw_commits_per_s": len(seconds) / sum(seconds), **latencies(seconds, "raw_")}


def with_java(node: Node, topic: str) -> Iterator[Result]:
    """Runs rounds of committed transactions with Kafka's producer, in a JVM with default settings."""
    command = (KAFKA, "run", Path(__file__).parent / "Transactions.java", node.bootstrap, topic, JAVA_ROUNDS * TRANSACTIONS, RECORDS)
    output = run(*command, limit=10 * LIMIT_S, env={"KAFKA_OPTS": "-XX:TieredStopAtLevel=4"}).stdout
    seconds = [[int(ns) / 1e9 for ns in line.split()] for line in output.splitlines()]
    for i in range(0, len(seconds), TRANSACTIONS):
        whole, commits = zip(*seconds[i:i + TRANSACTIONS])
        yield {"java_commits_per_s": len(whole) / sum(whole), **latencies(commits, "java_")}


def reading_committed(node: Node, topic: str) -> Result:
    def read(committed: bool) -> float:
        cpu = working_s(node.process.pid)
        for _ in range(READINGS):
            reader.read_until(ROUNDS * TRANSACTIONS * (RECORDS + 1), committed)  # each transaction has a marker after its records
        return working_s(node.process.pid) - cpu

    with RawReader(node.port, topic) as reader:
        pairs = [(read(True), read(False)) for _ in range(PAIRS)]  # alternating, so that other load on the machine affects both
    committed, uncommitted = (median(cpu) for cpu in zip(*pairs[PAIRS // 4:]))
    return {"committed_cpu_ratio": committed / uncommitted}


def measure(kind: str, base: Path, _messages: int) -> Iterator[Result]:
    node = new_node(kind, base)
    create_topics(node, {"librdkafka": 1, "prepared": 1, "java": 1})
    for write, topic in ((with_librdkafka, "librdkafka"), (with_prepared_requests, "prepared")):
        yield from ({"test": "transactions", **write(node, topic)} for _ in range(ROUNDS))
    yield from ({"test": "transactions", **result} for result in with_java(node, "java"))
    yield {"test": "transactions", **reading_committed(node, "librdkafka")}
