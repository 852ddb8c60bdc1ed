"""Measures processes: CPU time, memory, the time of a start, and percentiles."""

import os
import re
import resource
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from tests.harness.assertions import eq, one_line
from tests.harness.node import Node
from tests.harness.node_client import Client
from tests.harness.ports import free_ports
from tests.harness.programs import run
from tests.harness.schemas import schemas
from tests.harness.waiting import LIMIT_S, until

Result = dict[str, Any]  # figures by name, and under "test" the name of the test
LETTERS = {"kraftig": "k", "kafka": "a"}  # for a Cluster
# The heap of Kafka's own scripts; tests use less. Without the last flag some compiler threads end, and their CPU time is unknown.
KAFKA_JVM = {"KAFKA_HEAP_OPTS": os.environ.get("KAFKA_HEAP_OPTS", "-Xmx1G -Xms1G") + " -XX:-UseDynamicNumberOfCompilerThreads"}
NOT_READY = {14, 15, 16}  # error codes: the coordinator is loading, does not exist yet, or has moved


def cpu_s(*pids: int) -> float:
    """Returns the CPU time of processes. Their clocks (CPUCLOCK_SCHED of clock_gettime(2)) count in ns, /proc/PID/stat only in 10 ms."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def compiling_s(*pids: int) -> float:
    """Returns the CPU time of the compiler threads of JVMs that run with KAFKA_JVM."""
    total_ns = 0
    for thread in (thread for pid in pids for thread in Path(f"/proc/{pid}/task").iterdir()):
        with suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            if "CompilerThre" in (thread / "comm").read_text():
                total_ns += int((thread / "schedstat").read_text().split()[0])
    return total_ns / 1e9


def working_s(*pids: int) -> float:
    """Returns the CPU time of processes without that of a JVM's compiler threads, which become idle in a server that runs for long."""
    return cpu_s(*pids) - compiling_s(*pids)


def allocated_mib(*pids: int) -> float:
    """Returns the memory that processes allocated themselves. Resident memory also contains pages of the program's file, and the kernel maps more or
    fewer of them from run to run."""
    return sum(int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) for pid in pids) / 1024


def raise_file_limit() -> int:
    """Allows this process and its children as many open files as possible. Returns their number."""
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    return max_files


def seconds_of(action: Callable[[], object]) -> float:
    started = time.perf_counter()
    action()
    return time.perf_counter() - started


def start_s(node: Node, *flags: object, limit_s: float = LIMIT_S) -> float:
    """Starts a node. Returns the seconds until a Metadata response contains a broker."""
    schemas()  # loads them before the clock starts
    started = time.perf_counter()
    node.spawn(*flags)
    while not node.names_a_broker():
        assert node.alive() and time.perf_counter() < started + limit_s, f"{node.kind} does not start: {one_line(node.output())}"
        time.sleep(0.001)
    return time.perf_counter() - started


def new_node(kind: str, base: Path, **properties: Any) -> Node:
    """Starts a new node that is broker and controller."""
    node = Node(kind, base, **properties)
    node.format()
    return node.start()


def add_listener(node: Node, name: str, protocol: str, port: int, advertised_port: int | None = None) -> None:
    node.configure(
        listeners=f"{node.properties['listeners']},{name}://{node.host}:{port}",
        advertised_listeners=f"{node.properties['advertised.listeners']},{name}://{node.host}:{advertised_port or port}",
        listener_security_protocol_map=f"{node.properties['listener.security.protocol.map']},{name}:{protocol}",
    )


def add_tls_listener(node: Node) -> tuple[int, Path]:
    """Configures a listener for TLS 1.3 with a self-signed ECDSA certificate. Returns its port, and the file with the certificate."""
    key, certificate, both = (node.base / name for name in ("node.key", "node.crt", "node.pem"))
    subject = ("-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1")
    curve = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
    run("openssl", "req", "-x509", *curve, "-keyout", key, "-out", certificate, "-days", "2", *subject)
    both.write_text(key.read_text() + certificate.read_text())
    (port,) = free_ports(1)
    add_listener(node, "TLS", "SSL", port)
    node.configure(inter_broker_listener_name="PLAINTEXT", ssl_keystore_type="PEM", ssl_keystore_location=both, ssl_enabled_protocols="TLSv1.3")
    return port, certificate


def create_topics(node: Node, partitions: dict[str, int]) -> None:
    """Creates topics with one replica, and waits until the node has them in its metadata."""
    with Client(node.port) as client:
        for topic, count in partitions.items():
            eq(client.create_topic(topic, count)["ErrorCode"], 0, f"the error of creating {topic}")
        until("the topics exist", lambda: not any(error for error, *_ in client.metadata(*partitions)[1]))


def percentile(values: Sequence[float], percent: float) -> float | None:
    return sorted(values)[round(percent / 100 * (len(values) - 1))] if values else None


def latencies(seconds: Sequence[float], prefix: str = "") -> Result:
    milliseconds = [one * 1000 for one in seconds]
    return {f"{prefix}{name}_ms": percentile(milliseconds, percent) for name, percent in {"p50": 50, "p90": 90, "p99": 99, "p999": 99.9, "max": 100}.items()}


def has_errors(result: Result) -> bool:
    return bool(result.get("errors")) or result.get("got") != result.get("expected")
