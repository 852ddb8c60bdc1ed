"""Measures consumer groups: the cost of commits, the memory of idle groups, the time to load offsets, and the overhead of reading through a group.

Uses one combined node of one kind. The commits are those of clients that assign partitions manually, over CONNECTIONS connections with PENDING requests
each. So that the client is not the bottleneck, each request is encoded once, and each distinct response is decoded once.
"""

import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import lru_cache
from pathlib import Path
from statistics import median
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition

from benches.measuring import NOT_READY, Result, allocated_mib, create_topics, new_node, seconds_of, working_s
from tests.harness.codec import decode_response, encode_request
from tests.harness.node import Node
from tests.harness.node_client import Client
from tests.harness.waiting import LIMIT_S

TOPIC, PARTITIONS = "committed", 1000
CONNECTIONS, PENDING = 8, 16
COMMITS = 20_000  # per connection
IDLE_GROUPS = 10_000  # with one offset each
LOADED_GROUPS = 1000  # with an offset of each partition
RECORDS, RECORD_BYTES, READINGS = 100_000, 1000, 5


def for_groups(api: str, version: int, prefix: str, count: int, **fields: Any) -> list[bytes]:
    """Returns the same request for several groups, whose names have the same length."""
    request = encode_request(api, version, GroupId=f"{prefix}-####", **fields)
    return [request.replace(b"####", b"%04d" % i, 1) for i in range(count)]


def commit_requests(prefix: str, groups: int, partitions: int = 1) -> list[bytes]:
    offsets = [{"PartitionIndex": p, "CommittedOffset": 7} for p in range(partitions)]
    return for_groups("OffsetCommit", 7, prefix, groups, Topics=[{"Name": TOPIC, "Partitions": offsets}])


@lru_cache
def commit_errors(response: bytes) -> set[int]:
    return {p["ErrorCode"] for p in decode_response("OffsetCommit", 7, response)["Topics"][0]["Partitions"]} - {0}


@lru_cache
def count_offsets(response: bytes) -> int | None:
    """Returns the number of offsets in a response to OffsetFetch, or None if they are not available yet."""
    message = decode_response("OffsetFetch", 5, response)
    assert message["ErrorCode"] in {0, *NOT_READY}, f"OffsetFetch: error {message['ErrorCode']}"
    return None if message["ErrorCode"] else sum(len(topic["Partitions"]) for topic in message["Topics"])


def commit_all(node: Node, requests: list[bytes]) -> None:
    """Retries while the coordinator is not ready."""
    end = time.monotonic() + LIMIT_S
    with Client(node.port) as client:
        for request in requests:
            while errors := commit_errors(client.exchange(request)):
                assert errors <= NOT_READY and time.monotonic() < end, f"OffsetCommit: errors {errors}"
                client.send("FindCoordinator", 1, Key="any")
                time.sleep(0.05)


def commit_rates(node: Node) -> Iterator[Result]:
    def repeat(request: bytes) -> None:
        with Client(node.port) as client, client.socket.makefile("rb") as responses:
            for i in range(COMMITS + PENDING):
                if i < COMMITS:
                    client.socket.sendall(request)
                if i >= PENDING:
                    errors = commit_errors(responses.read(int.from_bytes(responses.read(4))))
                    assert not errors, f"OffsetCommit: errors {errors}"

    requests, count = commit_requests("busy", CONNECTIONS), COMMITS * CONNECTIONS
    commit_all(node, requests)
    for _ in range(3):  # a JVM is slow at first
        with ThreadPoolExecutor(CONNECTIONS) as threads:
            cpu = working_s(node.process.pid)
            seconds = seconds_of(lambda: list(threads.map(repeat, requests)))
        yield {"commits_per_s": count / seconds, "cpu_s_per_m_commits": (working_s(node.process.pid) - cpu) / count * 1e6}


def idle_groups(node: Node) -> Iterator[Result]:
    before = allocated_mib(node.process.pid)
    commit_all(node, commit_requests("idle", IDLE_GROUPS))
    yield {"resting_mib": allocated_mib(node.process.pid) - before}


def loading(node: Node) -> Iterator[Result]:
    """Measures the time from the moment when a restarted node serves clients until the last offset of each group is available."""
    commit_all(node, commit_requests("loaded", LOADED_GROUPS, PARTITIONS))
    last_offsets = for_groups("OffsetFetch", 5, "loaded", LOADED_GROUPS, Topics=[{"Name": TOPIC, "PartitionIndexes": [PARTITIONS - 1]}])
    node.stop()
    with Client(node.start().port) as client:
        started = time.monotonic()
        for request in last_offsets:
            while count_offsets(client.exchange(request)) is None:
                assert time.monotonic() < started + LIMIT_S, "the groups are not loaded"
                time.sleep(0.005)
        seconds = time.monotonic() - started
        found = sum(count_offsets(client.exchange(request)) for request in for_groups("OffsetFetch", 5, "loaded", LOADED_GROUPS, Topics=None))
    yield {"load_s": seconds, "expected": LOADED_GROUPS * PARTITIONS, "got": found}


def consuming(node: Node) -> Iterator[Result]:
    """Measures the node's CPU time for a consumer in a group, divided by that for a consumer that uses `assign`: the median of three pairs."""
    starts = [TopicPartition("read", p, 0) for p in range(4)]
    producer = Producer({"bootstrap.servers": node.bootstrap, "linger.ms": 20, "queue.buffering.max.messages": RECORDS})
    for i in range(RECORDS):
        producer.produce("read", b"x" * RECORD_BYTES, partition=i % len(starts))
        if not i % 10_000:
            producer.poll(0)
    assert not producer.flush(LIMIT_S), "records that were not acknowledged"

    def read(in_group: bool) -> float:
        """Reads everything several times, so that joining and clock ticks do not matter."""
        config = {"group.id": uuid.uuid4().hex, "auto.offset.reset": "earliest", "enable.auto.commit": in_group, "fetch.queue.backoff.ms": 10}
        cpu, end = working_s(node.process.pid), time.monotonic() + LIMIT_S
        with closing(Consumer({"bootstrap.servers": node.bootstrap, **config})) as consumer:
            consumer.subscribe(["read"]) if in_group else consumer.assign(starts)
            for i in range(READINGS):
                for start in starts if i else ():
                    consumer.seek(start)
                left = RECORDS
                while left:
                    assert time.monotonic() < end, f"{left} records cannot be read"
                    left -= len(consumer.consume(min(left, 10_000), 1))
        return working_s(node.process.pid) - cpu

    yield {"group_cpu_ratio": median(read(True) / max(read(False), 0.01) for _ in range(3))}


def measure(kind: str, base: Path, _messages: int) -> Iterator[Result]:
    node = new_node(kind, base, offsets_topic_num_partitions=50)
    create_topics(node, {TOPIC: PARTITIONS, "read": 4})
    with Client(node.port) as client:
        client.send("FindCoordinator", 1, Key="any")  # creates the topic of the offsets
    for test in (idle_groups, commit_rates, consuming, loading):
        yield from ({"test": "group_offsets", **result} for result in test(node))
