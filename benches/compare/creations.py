"""Measures the creation of topics on a quorum of three: topics per second, and the CPU time per topic on all nodes.

Three controllers and a broker of one kind run as processes on loopback with default timeouts. The controllers have separate directories on one
disk, and a majority flushes each commit. Each request creates one topic with one partition, so that only the cluster can batch them. PENDING
requests are always pending.
"""

import itertools
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from confluent_kafka.admin import AdminClient, NewTopic

from benches.measuring import LETTERS, Result, allocated_mib, latencies, working_s
from tests.harness.cleanup import defer
from tests.harness.cluster import Cluster
from tests.harness.waiting import LIMIT_S, until

CLIENTS = 4  # a broker processes the requests of a connection in order
PENDING = 64
WARM_UP_S = 10  # a JVM is slow before
MEASURED_S = 5


class Creations:
    """Sends a new creation for each response, until `stopping` is set."""

    def __init__(self, bootstrap: str):
        self.clients = [AdminClient({"bootstrap.servers": bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 100}) for _ in range(CLIENTS)]
        self.numbers, self.stopping, self.stopped = itertools.count(), threading.Event(), threading.Semaphore(0)
        self.acknowledged: list[tuple[float, float]] = []  # when each was sent and acknowledged
        self.errors: list[str] = []
        defer(self.stopping.set)
        for i in range(PENDING):
            self.send(self.clients[i % CLIENTS])

    def send(self, client: AdminClient) -> None:
        name, sent = f"c-{next(self.numbers)}", time.monotonic()
        future = client.create_topics([NewTopic(name, 1, 1)], operation_timeout=LIMIT_S, request_timeout=LIMIT_S)[name]
        future.add_done_callback(lambda future: self.on_response(client, sent, future.exception()))

    def on_response(self, client: AdminClient, sent: float, error: Exception | None) -> None:
        if error:
            self.errors.append(str(error))
        else:
            self.acknowledged.append((sent, time.monotonic()))
        if self.stopping.is_set():
            self.stopped.release()
        else:
            self.send(client)

    def stop(self) -> None:
        self.stopping.set()
        assert all(self.stopped.acquire(timeout=LIMIT_S + 10) for _ in range(PENDING)), "creations without a response"


def measure(kind: str, base: Path, _messages: int) -> Iterator[Result]:
    with Cluster(base, controllers=LETTERS[kind] * 3, brokers=LETTERS[kind], request_timeout_ms=LIMIT_S * 1000) as cluster:
        pids = [node.process.pid for node in cluster.nodes.values()]
        controller_mib = max(allocated_mib(node.process.pid) for node in cluster.controllers.values())
        creations = Creations(cluster[4].bootstrap)
        time.sleep(WARM_UP_S)
        started, cpu = time.monotonic(), working_s(*pids)
        time.sleep(MEASURED_S)
        cpu, ended = working_s(*pids) - cpu, time.monotonic()
        creations.stop()
        # The controller acknowledges committed records. The broker may receive them slightly later.
        topics = lambda: len(creations.clients[0].list_topics(timeout=LIMIT_S).topics)
        until("the broker has all acknowledged topics", lambda: topics() >= len(creations.acknowledged), every_s=0.05)
        seconds = [acknowledged - sent for sent, acknowledged in creations.acknowledged if started < acknowledged < ended]
        yield {
            "test": "creations", "expected": len(creations.acknowledged), "got": topics(), "errors": creations.errors[:3], "controller_mib": controller_mib,
            "per_s": len(seconds) / (ended - started), "cpu_ms": cpu / max(1, len(seconds)) * 1000, **latencies(seconds),
        }  # fmt: skip
