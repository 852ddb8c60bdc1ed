"""Measures the command line tools of kraftig or of Kafka, both against one combined node of kraftig: a short call, the perf tools, and the program's size."""

import re
import resource
import statistics
import time
from collections.abc import Iterator
from pathlib import Path

from benches.measuring import Result, new_node
from tests.harness.node import Node
from tests.harness.programs import KAFKA, KRAFTIG, run

CALLS = 5  # of `topics --list`
PARTITIONS = 4
RECORD_BYTES = 100
RECORDS_PER_MESSAGE = 10  # so many more records than in other tests, because a JVM needs some seconds before it is fast
# Kafka's own scripts use the optimizing compiler and this collector.
JVM = {"KAFKA_OPTS": "-XX:TieredStopAtLevel=4 -XX:-UseSerialGC -XX:+UseG1GC", "KAFKA_HEAP_OPTS": "-Xmx512M"}


def cpu_of_children_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def call(kind: str, node: Node, tool: str, *args: object) -> tuple[str, float, float]:
    """Returns the output of a tool, its seconds and its CPU seconds."""
    began, cpu_before = time.monotonic(), cpu_of_children_s()
    variables = [f"{name}={value}" for name, value in JVM.items()]
    program = ["env", *variables, KAFKA] if kind == "kafka" else [KRAFTIG]
    out = run(*program, tool, "--bootstrap-server", node.bootstrap, *args).stdout
    return out, time.monotonic() - began, cpu_of_children_s() - cpu_before


def stripped_mb(base: Path) -> float:
    run("strip", "-o", base / "stripped", KRAFTIG)
    return (base / "stripped").stat().st_size / 1e6


def measure(kind: str, base: Path, messages: int) -> Iterator[Result]:
    """The rates are those that the tools print."""
    node = new_node("kraftig", base)
    records = messages * RECORDS_PER_MESSAGE
    call(kind, node, "topics", "--create", "--topic", "t", "--partitions", PARTITIONS)
    list_s = statistics.median(call(kind, node, "topics", "--list")[1] for _ in range(CALLS))
    written, _, write_cpu_s = call(kind, node, "producer-perf-test", "--topic", "t", "--num-records", records, "--record-size", RECORD_BYTES, "--throughput", -1)
    read, _, read_cpu_s = call(kind, node, "consumer-perf-test", "--topic", "t", "--num-records", records)
    sent, write_rate = re.findall(r"^(\d+) records sent, ([\d.]+) records/sec", written, re.M)[-1]
    header, row = (line.split(", ") for line in read.splitlines()[-2:])
    columns = dict(zip(header, row))
    assert int(sent) == int(columns["data.consumed.in.nMsg"]) == records, (written, read)
    yield {
        "test": "tools",
        "list_ms": list_s * 1000,
        "produce_per_s": float(write_rate),
        "produce_cpu_s_per_m": write_cpu_s / records * 1e6,
        "consume_per_s": float(columns["fetch.nMsg.sec"]),
        "consume_cpu_s_per_m": read_cpu_s / records * 1e6,
        "size_mb": stripped_mb(base) if kind == "kraftig" else None,
    }
