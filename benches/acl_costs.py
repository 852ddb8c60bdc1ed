"""Measures what ACLs cost a node: CPU time for each record with 10,000 of them, and the start with 1,000,000.

Combined nodes on loopback. Only for kraftig: the marks are not relative to Kafka.

The speed of a machine varies by more than the cost of ACLs. So a node with ACLs and one without an authorizer run at the same time, and receive the
same requests in short alternating rounds. Two processes differ a little by themselves, so both are restarted several times. The result is the median
of the ratios of all rounds.
"""

import os
import socket
import statistics
import struct
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from tests.harness import wire
from tests.harness.node import Node
from tests.harness.waiting import LIMIT_S, until
from tests.harness.wire import connect, receive, request, string

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
CREATE_ACLS = 30
TOPIC, GROUP, CLUSTER = 2, 3, 4
ALL, READ = 2, 3
PER_REQUEST = 5000
RECORDS = 148  # of 100 bytes: they fill a batch of the default `batch.size`
STARTS, ROUNDS, ROUND_REQUESTS = 10, 60, 40


def creations(acls: list[tuple[int, str, str, int]]) -> bytes:
    """Returns the body of CreateAcls version 1, for literal resources and any host."""
    entries = (
        struct.pack(">b", kind) + string(name) + b"\3" + string(principal) + string("*") + struct.pack(">bb", operation, 3)
        for kind, name, principal, operation in acls
    )
    return struct.pack(">i", len(acls)) + b"".join(entries)


def create(port: int, acls: Iterator[tuple[int, str, str, int]]) -> None:
    """Creates ACLs in requests of some thousand."""
    with connect(port, LIMIT_S) as s:
        while batch := [acl for acl, _ in zip(acls, range(PER_REQUEST))]:
            answer = exchange(s, request(CREATE_ACLS, 1, creations(batch)))
            # Correlation id, throttle time, number of results; then an error and a null message for each.
            assert answer[12:] == b"\0\0\xff\xff" * len(batch), answer[:200]


def of_others(count: int) -> Iterator[tuple[int, str, str, int]]:
    """Returns ACLs of other users: ten for each topic."""
    return ((TOPIC, f"topic-{i // 10}", f"User:user-{i % 1000}", READ) for i in range(count))


def full_batch() -> bytes:
    """Returns a full batch of records without keys. Its timestamp is old, so the nodes have no retention time."""
    bodies = (b"\0\0" + wire.varint(delta) + wire.varint(-1) + wire.varint(100) + bytes(100) + b"\0" for delta in range(RECORDS))
    return wire.batch(b"".join(wire.varint(len(body)) + body for body in bodies), records=RECORDS)


def cpu_ns(node: Node) -> int:
    """Returns the CPU time of the node's process (CPUCLOCK_SCHED of clock_gettime(2))."""
    return time.clock_gettime_ns(~node.process.pid << 3 | 2)


@contextmanager
def pinned(*nodes: Node) -> Iterator[None]:
    """Runs the nodes on one processor, and this client on another. Otherwise a node's CPU time depends on where its threads happen to run."""
    processors = os.sched_getaffinity(0)
    for node in nodes:
        for thread in Path(f"/proc/{node.process.pid}/task").iterdir():
            with suppress(ProcessLookupError):  # the thread has ended
                os.sched_setaffinity(int(thread.name), {max(processors)})
    os.sched_setaffinity(0, {min(processors)})
    try:
        yield
    finally:
        os.sched_setaffinity(0, processors)


def exchange(connection: socket.socket, frame: bytes) -> bytes:
    """Sends a request, and returns its response."""
    connection.sendall(frame)
    response = receive(connection)
    assert response is not None, "the node has closed the connection"
    return response


def alternate(with_acls: Node, without: Node, send: Callable[[socket.socket, int], None]) -> list[float]:
    """Returns the first node's CPU time divided by that of the second, for each round. `send` sends the request with a number."""
    ratios = []
    with pinned(with_acls, without), connect(with_acls.port) as first, connect(without.port) as second:
        sides = [(with_acls, first), (without, second)]
        for start in range(0, ROUNDS * ROUND_REQUESTS, ROUND_REQUESTS):
            used = {}
            for node, connection in sides:
                before = cpu_ns(node)
                for number in range(start, start + ROUND_REQUESTS):
                    send(connection, number)
                used[node] = cpu_ns(node) - before
            ratios.append(used[with_acls] / used[without])
            sides.reverse()
    return ratios


def produce(topic: str, batch: bytes, connection: socket.socket, number: int) -> None:
    """Produces a batch."""
    # The error and the base offset follow the name of the topic and the index of the partition.
    result = struct.unpack_from(">hq", exchange(connection, wire.produce(topic, batch)), 18 + len(topic))
    assert result == (0, number * RECORDS), result


def fetch(topic: str, batch: bytes, connection: socket.socket, number: int) -> None:
    """Fetches one batch."""
    response = exchange(connection, wire.fetch_topic(topic, number * RECORDS, max_bytes=len(batch)))
    assert response.endswith(batch[16:]), response[:100]


def cpu_ratios(with_acls: Node, without: Node) -> dict[str, float]:
    """Returns the ratios for producing and fetching."""
    batch = full_batch()
    ratios: dict[str, list[float]] = {"produce_ratio": [], "fetch_ratio": []}
    for start in range(STARTS):
        topic = f"topic-{start}"  # ACLs of other users name it, too
        for node in (with_acls, without):
            node.stop()
            node.start()
            wire.ask(node.port, wire.create_topic(topic))
        ratios["produce_ratio"] += alternate(with_acls, without, partial(produce, topic, batch))
        ratios["fetch_ratio"] += alternate(with_acls, without, partial(fetch, topic, batch))
    return {name: round(statistics.median(rounds), 3) for name, rounds in ratios.items()}


def start_with_acls(base: Path) -> Node:
    """Starts a node with 10,000 ACLs, whose clients are no super users."""
    node = Node("kraftig", base, log_retention_ms=-1, authorizer_class_name=AUTHORIZER, super_users="User:ANONYMOUS")
    node.format()
    node.start()
    create(node.port, iter([(kind, name, "User:ANONYMOUS", ALL) for kind, name in ((TOPIC, "*"), (GROUP, "*"), (CLUSTER, "kafka-cluster"))]))
    create(node.port, of_others(10_000))
    node.stop()
    # All clients are ANONYMOUS. A node without other nodes needs no super user, but CLUSTER_ACTION, which ALL includes.
    node.configure(super_users="User:outsider")
    node.start()
    return node


def start_s(node: Node) -> float:
    """Restarts a node, and returns the time until it serves clients."""
    node.stop()
    began = time.monotonic()
    node.spawn()
    until("the node serves clients", node.names_a_broker, every_s=0.005)
    return time.monotonic() - began


def measure(base: Path) -> list[dict]:
    """Returns results in the format of bench.py."""
    with_acls = start_with_acls(base / "with")
    without = Node("kraftig", base / "without", log_retention_ms=-1)
    without.format()
    without.start()
    ratios = cpu_ratios(with_acls, without)
    without.stop()
    create(with_acls.port, of_others(1_000_000))
    load_s = statistics.median(start_s(with_acls) for _ in range(3))
    with_acls.stop()
    return [{"test": "acls", **ratios, "load_s": round(load_s, 2)}]
