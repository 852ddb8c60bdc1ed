"""Measures what ACLs cost a node: CPU time for each record with 10,000 of them, and the start with 1,000,000.

One combined node on loopback. The client needs an ACL for each operation, as it is no super user. Only for kraftig: the marks are not relative to Kafka.
"""

import json
import struct
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "refinement" / "clients"))
from node import LIMIT_S, ROOT, Node, free_ports, until
from wire import connect, receive, request, string

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
CREATE_ACLS = 30
TOPIC, GROUP, CLUSTER = 2, 3, 4
ALL, READ = 2, 3
PER_REQUEST = 5000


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
            s.sendall(request(CREATE_ACLS, 1, creations(batch)))
            answer = receive(s)
            assert answer is not None, "the node has closed the connection"
            # Correlation id, throttle time, number of results; then an error and a null message for each.
            assert answer[12:] == b"\0\0\xff\xff" * len(batch), answer[:200]


def of_others(count: int) -> Iterator[tuple[int, str, str, int]]:
    """Returns ACLs of other users: ten for each topic."""
    return ((TOPIC, f"topic-{i // 10}", f"User:user-{i % 1000}", READ) for i in range(count))


def load(node: Node, port: int, messages: int, out: Path) -> dict[tuple[str, int], float]:
    """Returns the node's CPU seconds for a million messages, by test and size: the best of five."""
    driver = [sys.executable, ROOT / "refinement" / "clients" / "bench.py", "--bootstrap", f"127.0.0.1:{port}", "--pid", node.process.pid]
    how = ["--tests", "produce,consume", "--messages", messages, "--size", 100, "--repeat", 5, "--json", out]
    subprocess.run([*map(str, driver), *map(str, how)], stdout=subprocess.DEVNULL, check=True)
    best: dict[tuple[str, int], float] = {}
    for result in json.loads(out.read_text())["results"]:
        key = (result["test"], result["size"])
        best[key] = min(best.get(key, float("inf")), result["broker_cpu_s_per_m_msgs"])
    return best


def measure(base: Path, messages: int) -> list[dict]:
    """Returns results in the format of bench.py."""
    (port,) = free_ports(1)
    node = Node("kraftig", base)
    node.configure(
        listeners=f"{node.properties['listeners']},CLIENTS://127.0.0.1:{port}",
        advertised_listeners=f"{node.properties['advertised.listeners']},CLIENTS://127.0.0.1:{port}",
        listener_security_protocol_map="CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT",
        inter_broker_listener_name="PLAINTEXT",
    )
    node.format()
    node.start()
    without = load(node, port, messages, base / "without.json")
    node.stop()
    node.configure(authorizer_class_name=AUTHORIZER, super_users="User:ANONYMOUS")
    node.start()
    create(node.port, iter([(kind, name, "User:ANONYMOUS", ALL) for kind, name in ((TOPIC, "*"), (GROUP, "*"), (CLUSTER, "kafka-cluster"))]))
    create(node.port, of_others(10_000))
    node.stop()
    # All clients are ANONYMOUS, so from now on none is a super user. A node without other nodes needs none, but CLUSTER_ACTION, which ALL includes.
    node.configure(super_users="User:outsider")
    node.start()
    with_acls = load(node, port, messages, base / "with.json")
    ratio = max(with_acls[key] / without[key] for key in without)
    create(node.port, of_others(1_000_000))
    node.stop()
    began = time.monotonic()
    node.spawn()
    until("the node serves clients", node.names_a_broker, every_s=0.005)
    ready_s = time.monotonic() - began
    node.stop()
    return [{"test": "acls", "cpu_ratio": round(ratio, 3), "load_s": round(ready_s, 2)}]
