#!/usr/bin/env python3
"""Catches what nodes and tools of stock Kafka send each other: `catch FILE && make FILE`.

Three controllers and a broker run with proxies in front of the controllers. Voters are added and removed, a snapshot is loaded, a topic is
created through the broker, the leader is stopped and another one killed. Of each message, version and direction the shortest and the
longest that is not long are kept. Each run catches other bytes: it is for a new version of Kafka, not for CI.
"""
import socket
import struct
import sys
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
from tests.harness.cleanup import temp_dir
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import kafka_tool
from tests.harness.waiting import LIMIT_S

NAMES = {1: "Fetch", 18: "ApiVersions", 52: "Vote", 53: "BeginQuorumEpoch", 54: "EndQuorumEpoch", 55: "DescribeQuorum", 58: "Envelope", 59: "FetchSnapshot",
         62: "BrokerRegistration", 63: "BrokerHeartbeat", 70: "ControllerRegistration", 80: "AddRaftVoter", 81: "RemoveRaftVoter", 82: "UpdateRaftVoter"}
MOST_BYTES = 2500
caught, lock = {}, threading.Lock()  # (name, version) -> bodies


def keep(name, version, body):
    if len(body) <= MOST_BYTES:
        with lock:
            caught.setdefault((name, version), set()).add(body)


def tagged(body, at):
    """Where tagged fields end that begin here; there are none."""
    assert body[at] == 0
    return at + 1


def request(body, asked):
    key, version, correlation, size = struct.unpack_from(">hhih", body)
    asked[correlation] = key, version
    if key in NAMES:
        keep(NAMES[key] + "Request", version, body[tagged(body, 10 + max(size, 0)):])


def response(body, asked):
    key, version = asked.pop(struct.unpack_from(">i", body)[0])
    if key in NAMES:
        keep(NAMES[key] + "Response", version, body[4 if key == 18 else tagged(body, 4):])


def pump(source, to, look, asked):
    buffer = b""
    try:
        while chunk := source.recv(1 << 16):
            buffer += chunk
            while len(buffer) >= 4 and len(buffer) >= 4 + (size := struct.unpack_from(">i", buffer)[0]):
                look(buffer[4:4 + size], asked)
                buffer = buffer[4 + size:]
            to.sendall(chunk)
    except OSError:
        pass
    for one in (source, to):
        try:
            one.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass


def proxy(port):
    """A port in front of another."""
    server = socket.create_server(("127.0.0.1", 0))

    def accept():
        while True:
            client, _ = server.accept()
            try:
                node = socket.create_connection(("127.0.0.1", port))
            except OSError:
                client.close()
                continue
            asked = {}
            for source, to, look in ((client, node, request), (node, client, response)):
                threading.Thread(target=pump, args=(source, to, look, asked), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return server.getsockname()[1]


def until(what, test):
    end = time.monotonic() + LIMIT_S
    while not test():
        if time.monotonic() > end:
            sys.exit(f"not within {LIMIT_S} s: {what}")
        time.sleep(0.2)


def listens(port):
    try:
        socket.create_connection(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True


def main():
    base = temp_dir()
    real = dict(enumerate(free_ports(3), 1))
    seen = {i: proxy(port) for i, port in real.items()}
    bootstrap = ",".join(f"127.0.0.1:{port}" for port in seen.values())
    common = {"controller_quorum_bootstrap_servers": bootstrap, "metadata_log_max_snapshot_interval_ms": 3000}

    def node(i, **properties):
        one = Node("kafka", base / str(i), i, ports=(real.get(i, 0), real.get(i, 0)), **common, **properties)
        del one.properties["controller.quorum.voters"]
        one.configure()
        return one

    nodes = {i: node(i, process_roles="controller", listeners=f"CONTROLLER://127.0.0.1:{real[i]}", advertised_listeners=f"CONTROLLER://127.0.0.1:{seen[i]}") for i in real}
    cluster = nodes[1].random_uuid()
    quorum = ("metadata-quorum", "--bootstrap-controller", bootstrap)

    def has(name):
        return lambda: any(one == name for one, _ in caught)

    def voters(count):
        text = kafka_tool(*quorum, "describe", "--status", ok=False).stdout
        return sum(line.count('"id"') for line in text.splitlines() if line.startswith("CurrentVoters")) == count

    for i, one in nodes.items():
        one.storage("format", "-t", cluster, "-c", one.file, "--standalone" if i == 1 else "--no-initial-controllers")
    nodes[1].spawn()
    until("a snapshot", lambda: [f for f in nodes[1].metadata_log.parent.glob("*.checkpoint") if not f.name.startswith("0" * 20)] if nodes[1].metadata_log.exists() else False)
    for i in (2, 3):
        nodes[i].spawn()
    until("FetchSnapshot", has("FetchSnapshotResponse"))
    port = free_ports(1)[0]
    broker = node(4, process_roles="broker", listeners=f"PLAINTEXT://127.0.0.1:{port}", advertised_listeners=f"PLAINTEXT://127.0.0.1:{port}")
    broker.port, broker.bootstrap = port, f"127.0.0.1:{port}"
    broker.format(cluster)
    broker.start()
    kafka_tool("topics", "--bootstrap-server", broker.bootstrap, "--create", "--topic", "t")
    for i in (2, 3):
        kafka_tool(*quorum, "--command-config", nodes[i].file, "add-controller")
        until(f"{i} voters", lambda i=i: voters(i))
    kafka_tool(*quorum, "--command-config", nodes[3].file, "add-controller", ok=False)
    directory = nodes[3].meta_properties()["directory.id"]
    for _ in range(2):
        kafka_tool(*quorum, "remove-controller", "-i", 3, "-d", directory, ok=False)
    until("2 voters", lambda: voters(2))
    kafka_tool(*quorum, "--command-config", nodes[3].file, "add-controller")
    until("3 voters", lambda: voters(3))
    for end in ("stop", "kill"):
        leader = next(line.split()[1] for line in kafka_tool(*quorum, "describe", "--status").stdout.splitlines() if line.startswith("LeaderId"))
        one = nodes[int(leader)]
        getattr(one, end)()
        until("another leader", lambda: voters(3))
        one.spawn()
        until("the node is back", lambda port=one.controller_port: listens(port))
        kafka_tool(*quorum, "describe", "--replication")
    # A voter that listens elsewhere than the quorum knows says so.
    nodes[2].kill()
    nodes[2].configure(advertised_listeners=f"CONTROLLER://127.0.0.1:{proxy(real[2])}")
    nodes[2].spawn()
    until("UpdateRaftVoter", has("UpdateRaftVoterResponse"))
    lines = []
    for (name, version), bodies in sorted(caught.items()):
        bodies = sorted(bodies, key=lambda body: (len(body), body))
        for body in dict.fromkeys((bodies[0], bodies[-1] if len(bodies[-1]) <= 600 else bodies[0])):
            lines.append(f"{name} {version} {body.hex()}\n")
    Path(sys.argv[1]).write_text("".join(lines))
    missing = [name + way for name in NAMES.values() for way in ("Request", "Response") if not has(name + way)()]
    print(f"{len(lines)} messages; not seen: {', '.join(missing) or 'none'}")
    for one in (*nodes.values(), broker):
        one.kill()


if __name__ == "__main__":
    main()
