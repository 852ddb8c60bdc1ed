"""Measures one node that is broker and controller: its start, the tests of load.py, and the cost of writing a trace."""

import time
from collections.abc import Iterator
from pathlib import Path

from confluent_kafka.admin import AdminClient

from benches.compare.load import LIMIT_S, Load
from benches.measuring import Result, has_errors, start_s
from tests.harness.node import Node

TRACED_TOPICS = 1000


def start(kind: str, base: Path, messages: int, *flags: object) -> tuple[Node, Load, Result]:
    """Starts a new node, and writes a first record to a new topic."""
    node, errors = Node(kind, base), []
    node.format()
    ready_s = start_s(node, *flags)
    ready, load = time.perf_counter(), Load(node.bootstrap, [node.process.pid], messages)
    AdminClient(load.config).list_topics(timeout=LIMIT_S)
    topic, producer = load.topic("start"), load.producer()
    producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error))
    producer.flush(LIMIT_S)
    assert errors == [None], errors
    return node, load, {"test": "start", "ready_ms": ready_s * 1000, "first_record_ms": (ready_s + time.perf_counter() - ready) * 1000}


def measure(tests: list[str], kind: str, base: Path, messages: int) -> Iterator[Result]:
    _, load, result = start(kind, base, messages)
    yield result
    yield from load.run(test for test in tests if test != "start")


def measure_trace(kind: str, base: Path, messages: int) -> Iterator[Result]:
    """Creates topics one by one, so that each has its own commit, on three nodes with a trace and three without."""
    for i in range(6 if kind == "kraftig" else 0):
        trace = base / str(i) / "trace" if i % 2 else None
        node, load, _ = start(kind, base / str(i), messages, *(["--trace", trace] if trace else []))
        result = load.topics(TRACED_TOPICS, partitions=1, per_request=1)
        assert not has_errors(result), result
        node.stop()
        cpu_ms = result["broker_cpu_ms_per_topic"]
        yield {"test": "trace", **({"with_ms": cpu_ms, "bytes": trace.stat().st_size / TRACED_TOPICS} if trace else {"without_ms": cpu_ms})}
