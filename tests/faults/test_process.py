"""The ports, directories and resource limits of a node's process."""

import resource
import socket
import struct

import pytest

from tests.faults.test_system import has_ipv6
from tests.faults.test_topic_case import write
from tests.harness.assertions import has
from tests.harness.connection import Connection
from tests.harness.node import Node
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, run
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until

KAFKA_STORAGE_ERROR = 56


@pytest.mark.skipif(not has_ipv6(), reason="needs IPv6")
def test_the_wildcard_of_ipv4_shares_its_port_with_a_later_listener_of_ipv6(tmp_path):
    node = Node("kraftig", tmp_path)
    node.configure(listeners=f"PLAINTEXT://0.0.0.0:{node.port},SIX://[::1]:{node.port},CONTROLLER://127.0.0.1:{node.controller_port}",
                   advertised_listeners=f"PLAINTEXT://{node.bootstrap},SIX://[::1]:{node.port}",
                   listener_security_protocol_map="PLAINTEXT:PLAINTEXT,SIX:PLAINTEXT,CONTROLLER:PLAINTEXT")
    node.format()
    node.start()
    for host in ("127.0.0.1", "::1"):
        with Connection(node.port, host) as client:
            assert [broker["Host"] for broker in client.send("Metadata", 1, Topics=[])["Brokers"]] == [host]


@pytest.mark.skipif(not has_ipv6(), reason="needs IPv6")
def test_a_java_option_restricts_listeners_to_ipv4(tmp_path):
    node, (metrics,) = Node("kraftig", tmp_path), free_ports(1)
    node.env["KAFKA_OPTS"] = "-Djava.net.preferIPv4Stack=true"
    node.configure(listeners=f"PLAINTEXT://[::]:{node.port},CONTROLLER://:{node.controller_port}")
    node.format()
    has(node.refused()[1], "java.net.preferIPv4Stack")
    node.configure(listeners=f"PLAINTEXT://0.0.0.0:{node.port},CONTROLLER://:{node.controller_port}", kraftig_metrics_listener=f":{metrics}")
    node.start()
    for port in (node.port, node.controller_port, metrics):
        socket.create_connection(("127.0.0.1", port), LIMIT_S).close()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("::1", port), LIMIT_S)


def test_a_tiered_replica_in_a_later_directory_stops_the_start(tmp_path):
    node = Node("kraftig", tmp_path, dirs=("first", "second"))
    node.format()
    run(KRAFTIG, "topics", "-b", node.start().bootstrap, "--create", "--topic", "t")
    assert write(node, "t", b"local") == 0
    node.stop()
    next(tmp_path.glob("*/t-0")).rename(node.dirs[1] / "t-0")
    # Only Kafka accepts the key, so its ConfigRecord is appended here, after the last batch and in its epoch.
    log, at = node.metadata_log.read_bytes(), 0
    while at < len(log):
        offset, size, epoch, last_delta = struct.unpack_from(">qii7xi", log, at)
        at += 12 + size
    record = batch(b"\x01\x04\x00\x02\x02t\x16remote.storage.enable\x05true\x00")
    node.metadata_log.write_bytes(log + struct.pack(">qii", offset + last_delta + 1, len(record) - 12, epoch) + record[16:])
    has(node.refused()[1], "replicas of tiered topics")


def test_a_write_beyond_the_limit_of_file_sizes_fails_its_directory(tmp_path):
    node = Node("kraftig", tmp_path, dirs=("first", "second"), metadata_log_dir=tmp_path / "metadata")
    node.format()
    node.start()
    run(KRAFTIG, "topics", "-b", node.bootstrap, "--create", "--topic", "t")
    assert write(node, "t", b"record") == 0
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (500_000, 500_000))
    with node.connect() as client:
        assert client.produce("t", batch(bytes(600_000)))["ErrorCode"] == KAFKA_STORAGE_ERROR
    until("the error is logged", lambda: "File too large" in node.output())
    assert node.names_a_broker()
