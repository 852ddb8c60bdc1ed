"""Measures what the nodes and the machine use during a period."""

import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from benches.measuring import Result, compiling_s, cpu_s
from benches.tail.disk import MB, memory_bytes
from benches.tail.nodes import Nodes

STEP_MS = 100  # of all series over time


def machine_cpu_s() -> float:
    """Returns the time for which the processors were not idle. It includes the kernel's threads, which write back, and the time that a hypervisor took.

    Many kernels only sample it at their ticks. It is then wrong for the steady load, which is in step with them.
    """
    user, nice, system, _idle, _waiting, interrupts, soft_interrupts, stolen = map(int, Path("/proc/stat").read_text().split()[1:9])
    return (user + nice + system + interrupts + soft_interrupts + stolen) / os.sysconf("SC_CLK_TCK")


@contextmanager
def usage(nodes: Nodes) -> Iterator[Result]:
    """Fills the result at the end. The CPU time of the nodes excludes a JVM's compiler threads."""
    def counters() -> Result:
        traffic = {f"{name}_mb": size / MB for name, size in nodes.disk.traffic()._asdict().items()}
        return {"seconds": time.monotonic(), "cpu_s": cpu_s(*nodes.pids), "machine_cpu_s": machine_cpu_s(), **traffic}

    def sample() -> None:
        while not ended.wait(before["seconds"] + len(dirty_mb) * STEP_MS / 1000 - time.monotonic()):
            dirty_mb.append(round(memory_bytes("Dirty") / MB))

    ended, dirty_mb = threading.Event(), [round(memory_bytes("Dirty") / MB)]
    compiling_before = compiling_s(*nodes.pids)  # takes milliseconds, so it is outside of the period
    figures: Result = {"started_s": time.time()}
    before = counters()
    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        yield figures
    finally:
        ended.set()
        sampler.join()
    figures |= {name: value - before[name] for name, value in counters().items()}
    compiling = compiling_s(*nodes.pids) - compiling_before
    figures |= {"cpu_s": figures["cpu_s"] - compiling, "compiling_s": compiling, "peak_dirty_mb": max(dirty_mb), "dirty_mb": dirty_mb}
