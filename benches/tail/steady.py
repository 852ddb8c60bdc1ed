"""Runs the open loop of benches/load/src/steady.rs, and computes the latencies of its records."""

import json
import select
import subprocess
import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from typing import NamedTuple

from benches.measuring import Result, cpu_s, percentile
from benches.requests.cases import LARGE
from benches.requests.generator import load_generator
from benches.requests.preparing import PRODUCE_VERSION, TIMEOUT_MS, encoded, produce_pattern
from benches.tail.nodes import LIMIT_S, Nodes
from benches.tail.usage import STEP_MS, usage
from tests.harness.cleanup import kill
from tests.harness.codec import encode_request, framed

TICKS_PER_S, TICK_US = 1000, 1000
MAX_REQUEST_TICKS = 24  # nearly 1 MB at the default rate
LEAD_IN_S = 2  # of load before each window
PERCENTILES = {"p50_us": 50, "p99_us": 99, "p999_us": 99.9, "max_us": 100}


class SteadyLoad:
    """The running load generator."""

    def __init__(self, nodes: Nodes, topic: str, process: subprocess.Popen):
        self.nodes, self.topic, self.process = nodes, topic, process
        self.started_s = int(self.read_line()) / 1e6

    def read_line(self) -> bytes:
        line = self.process.stdout.readline()
        assert line, self.process.stderr.read().decode()
        return line

    def run_for(self, seconds: float) -> None:
        """Sleeps, but fails as soon as the generator or a node does."""
        end = time.monotonic() + seconds
        while (remaining_s := end - time.monotonic()) > 0:
            if select.select([self.process.stderr], [], [], min(1, remaining_s))[0]:
                raise AssertionError(self.process.stderr.read().decode() or "the load has ended early")
            self.nodes.check()

    def stop(self) -> Result:
        self.process.stdin.close()
        return json.loads(self.read_line())


class Window(NamedTuple):
    """A measured period of the steady load."""

    run: Callable[[SteadyLoad], str]  # returns at its end, with a description of what it has verified
    configs: dict[str, int] | None = None  # of the load's topic
    period_ms: int = 1  # only the first millisecond of each period has records


def batch_with(records: int) -> bytes:
    return encoded(replace(LARGE, records=records))


def produce_request(topic: str, batches: dict[int, bytes]) -> bytes:
    partitions = [{"Index": index, "Records": records} for index, records in batches.items()]
    return encode_request("Produce", PRODUCE_VERSION, Acks=-1, TimeoutMs=TIMEOUT_MS, TopicData=[{"Name": topic, "PartitionData": partitions}])


@contextmanager
def steady_load(nodes: Nodes, topic: str, max_s: float, period_ms: int = 1) -> Iterator[SteadyLoad]:
    """Writes one record to each partition, which creates the logs and waits until the followers fetch from them. Then starts the load on a quiet disk."""
    leaders, records = nodes.leaders(topic), nodes.sizes.rate // TICKS_PER_S
    for node in set(leaders):
        first = {index: batch_with(1) for index, leader in enumerate(leaders) if leader is node}
        with node.connect() as client:
            produce_pattern(client.exchange(produce_request(topic, first)), len(first))
    batches = [batch_with(ticks * records) for ticks in range(1, 1 + min(MAX_REQUEST_TICKS, LARGE.records // records))]
    max_ticks = round(max_s * TICKS_PER_S / period_ms)
    command = [str(word) for word in (load_generator(), "steady", max_ticks, period_ms, len(batches), *(node.port for node in leaders))]
    nodes.settle()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            with suppress(BrokenPipeError):  # its output has the reason
                process.stdin.write(produce_request(topic, {}) + b"".join(map(framed, batches)))
                process.stdin.flush()
            yield SteadyLoad(nodes, topic, process)
        finally:
            kill(process)


def record_percentiles(latencies_us: Sequence[int], records: int) -> Result:
    """Returns percentiles of all records, given the latency of the first record of each tick. The others were due later, at even intervals."""
    ordered, delays_us = sorted(latencies_us), [index * TICK_US // records for index in range(records)]

    def share_within(limit_us: int) -> float:
        return sum(bisect_right(ordered, limit_us + delay_us) for delay_us in delays_us) / (len(ordered) * records)
    return {name: bisect_left(range(ordered[-1] + 1), percent / 100, key=share_within) for name, percent in PERCENTILES.items()}


def maxima(of_ticks: Sequence[int]) -> list[int]:
    return [max(of_ticks[at : at + STEP_MS]) for at in range(0, len(of_ticks), STEP_MS)]


def measure_window(nodes: Nodes, partitions: int, window: Window) -> Result:
    """Runs the steady load on a new topic. The figures are those of the records that were due in the window."""
    records, lead_in_ticks = nodes.sizes.rate // TICKS_PER_S, STEP_MS * max(2, round(LEAD_IN_S * nodes.sizes.scale * TICKS_PER_S / STEP_MS))
    with nodes.temporary("steady", partitions, window.configs) as topic:
        with steady_load(nodes, topic, nodes.sizes.seconds + 3 * LIMIT_S, window.period_ms) as load:
            load.run_for(lead_in_ticks / TICKS_PER_S)
            generator_before_s = cpu_s(load.process.pid)
            with usage(nodes) as figures:
                figures["verified"] = window.run(load)
            figures["generator_cpu_s"] = cpu_s(load.process.pid) - generator_before_s
            output = load.stop()
        nodes.check_replicated(topic, [1 + ticks * records for ticks in output["ticks"]])
    start = int((figures["started_s"] - load.started_s) * TICKS_PER_S)
    end = start + int(figures["seconds"] * TICKS_PER_S)
    # With a value for each millisecond, an index is a time. Repeating all values equally often changes no percentile.
    latencies_us, overslept_us = ([value for value in output[name] for _ in range(window.period_ms)] for name in ("latencies_us", "overslept_us"))
    assert len(latencies_us) >= end, "the load has ended before the window"
    return figures | record_percentiles(latencies_us[start:end], records) | {
        "p50_before_us": record_percentiles(latencies_us[start // 2 : start], records)["p50_us"],
        "max_at_s": max(range(end - start), key=lambda tick: latencies_us[start + tick]) / TICKS_PER_S,
        "overslept_p99_us": percentile(overslept_us[start:end], 99),
        "lead_in_s": lead_in_ticks / TICKS_PER_S,
        "maxima_us": maxima(latencies_us[start - lead_in_ticks : end]),
        "overslept_maxima_us": maxima(overslept_us[start - lead_in_ticks : end]),
    }


def undisturbed(seconds: float, period_ms: int = 1) -> Window:
    def run(load: SteadyLoad) -> str:
        load.run_for(seconds)
        return ""
    return Window(run, period_ms=period_ms)
