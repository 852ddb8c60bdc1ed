"""Captures what nodes and tools of Kafka send each other, as input for `generate`.

    python -m tests.kafka.golden.capture FILE

Three controllers and a broker run with proxies in front of the controllers. Voters are added and removed, a snapshot is loaded, a topic is created through
the broker, the leader is stopped and another one killed. Of each message and version, the shortest one is kept, and the longest one unless it is very long.
Each run captures other bytes: it is for a new version of Kafka, not for CI.
"""

import socket
import struct
import sys
import threading
from contextlib import suppress
from pathlib import Path

from tests.harness.cleanup import temp_dir
from tests.harness.cluster import Cluster
from tests.harness.programs import kafka_tool
from tests.harness.waiting import until

NAMES = {1: "Fetch", 18: "ApiVersions", 52: "Vote", 53: "BeginQuorumEpoch", 54: "EndQuorumEpoch", 55: "DescribeQuorum", 58: "Envelope", 59: "FetchSnapshot",
         62: "BrokerRegistration", 63: "BrokerHeartbeat", 70: "ControllerRegistration", 80: "AddRaftVoter", 81: "RemoveRaftVoter", 82: "UpdateRaftVoter"}
MAX_BYTES = 2500
captured, lock = {}, threading.Lock()  # (name, version) -> bodies


def keep(name, version, body):
    if len(body) <= MAX_BYTES:
        with lock:
            captured.setdefault((name, version), set()).add(body)


def after_tags(body, at):
    """Returns the position after the tagged fields of a header, which has none."""
    assert body[at] == 0
    return at + 1


def request(body, pending):
    key, version, correlation, size = struct.unpack_from(">hhih", body)
    pending[correlation] = key, version
    if key in NAMES:
        keep(NAMES[key] + "Request", version, body[after_tags(body, 10 + max(size, 0)):])


def response(body, pending):
    key, version = pending.pop(struct.unpack_from(">i", body)[0])
    if key in NAMES:
        keep(NAMES[key] + "Response", version, body[4 if key == 18 else after_tags(body, 4):])


def pump(source, to, parse, pending):
    buffer = b""
    with suppress(OSError):
        while chunk := source.recv(1 << 16):
            buffer += chunk
            while len(buffer) >= 4 and len(buffer) >= 4 + (size := struct.unpack_from(">i", buffer)[0]):
                parse(buffer[4:4 + size], pending)
                buffer = buffer[4 + size:]
            to.sendall(chunk)
    for one in (source, to):
        with suppress(OSError):
            one.shutdown(socket.SHUT_RDWR)


def proxy(port):
    """Returns a port whose connections are forwarded to another one."""
    server = socket.create_server(("127.0.0.1", 0))

    def accept():
        while True:
            client, _ = server.accept()
            try:
                node = socket.create_connection(("127.0.0.1", port))
            except OSError:
                client.close()
                continue
            pending = {}
            for source, to, parse in ((client, node, request), (node, client, response)):
                threading.Thread(target=pump, args=(source, to, parse, pending), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return server.getsockname()[1]


def is_captured(name):
    with lock:
        return any(one == name for one, _ in captured)


def advertise_proxy(node):
    address = f"127.0.0.1:{proxy(node.controller_port)}"
    node.configure(advertised_listeners=f"CONTROLLER://{address}")
    return address


def exercise(nodes):
    bootstrap = ",".join(map(advertise_proxy, nodes.controllers.values()))
    for node in nodes.nodes.values():
        node.configure(controller_quorum_bootstrap_servers=bootstrap)
    quorum = ("metadata-quorum", "--bootstrap-controller", bootstrap)

    def voters(count):
        text = kafka_tool(*quorum, "describe", "--status", ok=False).stdout
        return sum(line.count('"id"') for line in text.splitlines() if line.startswith("CurrentVoters")) == count

    nodes.spawn(1)
    until("there is a snapshot", nodes[1].snapshots)
    nodes.spawn(2, 3)
    until("a snapshot is fetched", lambda: is_captured("FetchSnapshotResponse"))
    nodes.start(4)
    nodes[4].kafka("topics", "--create", "--topic", "t")
    for i in (2, 3):
        kafka_tool(*quorum, "--command-config", nodes[i].file, "add-controller")
        until(f"{i} voters", lambda: voters(i))
    kafka_tool(*quorum, "--command-config", nodes[3].file, "add-controller", ok=False)
    for _ in range(2):
        kafka_tool(*quorum, "remove-controller", "-i", 3, "-d", nodes[3].directory, ok=False)
    until("2 voters", lambda: voters(2))
    kafka_tool(*quorum, "--command-config", nodes[3].file, "add-controller")
    until("3 voters", lambda: voters(3))
    for how in ("stopped", "killed"):
        leader, _ = nodes.leader()
        leader.end(how)
        until("there is another leader", lambda: voters(3))
        nodes.start(leader.node_id)
        kafka_tool(*quorum, "describe", "--replication")
    # A voter with a new address reports it to the leader.
    nodes[2].kill()
    advertise_proxy(nodes[2])
    nodes[2].spawn()
    until("the voter is updated", lambda: is_captured("UpdateRaftVoterResponse"))


def main():
    nodes = Cluster(temp_dir(), controllers="aaa", brokers="a", voters=[1], metadata_log_max_snapshot_interval_ms=3000)
    exercise(nodes)
    nodes.kill()
    lines = []
    for (name, version), bodies in sorted(captured.items()):
        bodies = sorted(bodies, key=lambda body: (len(body), body))
        for body in dict.fromkeys((bodies[0], bodies[-1] if len(bodies[-1]) <= 600 else bodies[0])):
            lines.append(f"{name} {version} {body.hex()}\n")
    Path(sys.argv[1]).write_text("".join(lines))
    missing = [name + way for name in NAMES.values() for way in ("Request", "Response") if not is_captured(name + way)]
    print(f"{len(lines)} messages; not seen: {', '.join(missing) or 'none'}")


if __name__ == "__main__":
    main()
