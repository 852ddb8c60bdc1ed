"""Kernels, file systems and resolvers that do what their manuals allow."""

import json
import os
import signal
import socket
import stat
import struct
import subprocess
import time
from pathlib import Path

import pytest

from tests.faults.test_topic_case import read, stored, write
from tests.harness import namespaces
from tests.harness.cleanup import defer, kill_at_end
from tests.harness.cluster import Cluster
from tests.harness.connection import Closed
from tests.harness.node import Node
from tests.harness.node_client import produce_fields
from tests.harness.ports import free_ports
from tests.harness.programs import KRAFTIG, PROGRAMS, run
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until

FLUSHED = ("--topic", "faulty", "--config", "flush.messages=1")


class Faults:
    """The faults of `faulty_system.c` for a node, from its next start on."""

    def __init__(self, node):
        self.directory = node.base / "faults"
        self.directory.mkdir()
        library = self.directory / "library.so"
        run("cc", "-std=gnu23", "-shared", "-fPIC", "-o", library, PROGRAMS / "faulty_system.c", "-ldl")
        node.env.update(LD_PRELOAD=str(library), FAULTS=str(self.directory))

    def begin(self, *faults):
        for fault in faults:
            (self.directory / fault).touch()

    def end(self, fault):
        (self.directory / fault).unlink()

    def held_calls(self):
        calls = self.directory / "calls"
        return calls.stat().st_size if calls.exists() else 0

    def write_backs(self):
        """The position, length and flags of each call of `sync_file_range`."""
        calls = self.directory / "write-backs"
        return [tuple(map(int, line.split())) for line in calls.read_text().splitlines()] if calls.exists() else []


def tool(node, name, *flags, **options):
    return run(KRAFTIG, name, "-b", node.bootstrap, *flags, **options)


def test_a_concurrent_flush_does_not_hide_a_failed_one(tmp_path):
    node = Node("kraftig", tmp_path, dirs=("a", "b"), metadata_log_dir=tmp_path / "metadata")
    faults = Faults(node)
    node.format()
    tool(node.start(), "topics", "--create", *FLUSHED)
    assert write(node, "faulty", b"flushed") == 0
    faults.begin("slow-flush", "failed-flush")
    with node.connect() as first, node.connect() as second:
        first.write("Produce", 7, **produce_fields("faulty", batch(b"first")))
        until("the first flush has begun", faults.held_calls)
        second.write("Produce", 7, **produce_fields("faulty", batch(b"second")))
        until("the second record is appended", lambda: len(stored(next(tmp_path.glob("?/faulty-0")))) == 3)
        time.sleep(0.5)  # gives a second flush the time to succeed
        faults.end("slow-flush")
        for client in (first, second):
            try:
                assert client.read()["Responses"][0]["PartitionResponses"][0]["ErrorCode"] != 0
            except Closed:
                pass


def test_the_late_flush_of_a_removed_replica_does_not_stop_its_successor(tmp_path):
    cluster = Cluster(tmp_path, combined="k", brokers="k")
    leader, faults = cluster[1], Faults(cluster[2])

    def assign(*replicas):
        plan = tmp_path / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "faulty", "partition": 0, "replicas": replicas}]}))
        tool(leader, "reassign-partitions", "--execute", "--reassignment-json-file", plan)

    with cluster:
        tool(leader, "topics", "--create", *FLUSHED, "--replica-assignment", "1:2")
        assert write(leader, "faulty", b"one") == 0
        faults.begin("slow-flush")
        assert write(leader, "faulty", b"two", acks=1) == 0
        until("the follower flushes", faults.held_calls)
        assign(1)
        until("the replica is removed", lambda: not (cluster[2].dirs[0] / "faulty-0").exists())
        assign(1, 2)
        until("the new replica has the records", lambda: len(stored(cluster[2].dirs[0] / "faulty-0")) == 2)
        faults.end("slow-flush")
        for count in range(3, 9):
            time.sleep(0.1)  # the end of the old flush has no visible effect
            assert write(leader, "faulty", b"more", acks=1) == 0
            until("the new replica follows", lambda count=count: len(stored(cluster[2].dirs[0] / "faulty-0")) == count)


def test_a_name_is_looked_up_once_while_its_server_is_silent(tmp_path):
    node = Node("kraftig", tmp_path, roles="controller")
    node.configure(controller_quorum_voters=f"1@127.0.0.1:{node.controller_port},2@absent.invalid:9093", controller_quorum_request_timeout_ms=100)
    faults = Faults(node)
    faults.begin("silent-name-server")
    node.format()
    node.spawn()
    until("the lookup hangs", faults.held_calls)
    time.sleep(2)  # many attempts time out
    assert faults.held_calls() == 1


def test_a_topic_is_deleted_although_its_directory_cannot_be_renamed(tmp_path):
    node = Node("kraftig", tmp_path)
    Faults(node).begin("overlay")
    node.format()
    tool(node.start(), "topics", "--create", "--topic", "t")
    assert write(node, "t", b"old") == 0
    tool(node, "topics", "--delete", "--topic", "t")
    tool(node, "topics", "--create", "--topic", "t")
    assert (write(node, "t", b"new"), read(node, "t")) == (0, [b"new"])


def test_a_directory_without_a_topic_id_does_not_join_a_new_topic(tmp_path):
    with Cluster(tmp_path, combined="k", brokers="k") as cluster:
        leader, directory = cluster[1], cluster[2].dirs[0] / "t-0"
        create = ("topics", "--create", "--topic", "t", "--replica-assignment", "1:2")
        tool(leader, *create)
        assert write(leader, "t", b"old") == 0
        cluster.stop(2)
        (directory / "partition.metadata").unlink()
        tool(leader, "topics", "--delete", "--topic", "t")
        tool(leader, *create)
        assert [write(leader, "t", b"new") for _ in range(2)] == [0, 0]
        cluster.start(2)
        cluster.in_sync("t")
        assert stored(directory) == [b"new"] * 2
        assert [stored(stray) for stray in directory.parent.glob("t-0.*-stray")] == [[b"old"]]


def test_a_node_leaves_the_replicas_of_a_tiered_topic_alone(tmp_path):
    node = Node("kraftig", tmp_path)
    node.format()
    tool(node.start(), "topics", "--create", "--topic", "t")
    assert write(node, "t", b"local") == 0
    node.stop()
    # Only Kafka accepts the key, so its ConfigRecord is appended here, after the last batch and in its epoch.
    log, at = node.metadata_log.read_bytes(), 0
    while at < len(log):
        offset, size, epoch, last_delta = struct.unpack_from(">qii7xi", log, at)
        at += 12 + size
    record = batch(b"\x01\x04\x00\x02\x02t\x16remote.storage.enable\x05true\x00")
    node.metadata_log.write_bytes(log + struct.pack(">qii", offset + last_delta + 1, len(record) - 12, epoch) + record[16:])

    def files():
        return {path: path.read_bytes() for path in node.dirs[0].rglob("*") if path.is_file() and "__cluster_metadata" not in str(path)}
    before = files()
    status, output = node.refused()
    assert status != 0 and "replicas of tiered topics" in output
    assert files() == before


@pytest.mark.parametrize(("umask", "secret", "ordinary"), [(0o022, 0o600, 0o644), (0o002, 0o660, 0o664)])
def test_modes_of_files(tmp_path, umask, secret, ordinary):
    former = os.umask(umask)
    defer(lambda: os.umask(former))
    node = Node("kraftig", tmp_path)
    node.format()
    tool(node.start("--trace-dir", tmp_path / "traces"), "topics", "--create", "--topic", "t")
    assert write(node, "t", b"record") == 0

    def modes(pattern):
        return {stat.S_IMODE(path.stat().st_mode) for path in tmp_path.glob(pattern)}
    assert modes("data/__cluster_metadata-0/*.log") == modes("data/**/bootstrap.checkpoint") == {secret}
    assert (modes("data/t-0/*"), modes("traces/*")) == ({ordinary}, {0o600})


def has_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


@pytest.mark.skipif(not has_ipv6(), reason="needs IPv6")
def test_the_wildcard_of_ipv4_includes_ipv6(tmp_path):
    node, (metrics,) = Node("kraftig", tmp_path), free_ports(1)
    node.configure(listeners=f"PLAINTEXT://0.0.0.0:{node.port},CONTROLLER://127.0.0.1:{node.controller_port}", kraftig_metrics_listener=f"0.0.0.0:{metrics}")
    node.format()
    node.start()
    for port in (node.port, metrics):
        socket.create_connection(("::1", port), LIMIT_S).close()


@pytest.mark.skipif(not namespaces.are_permitted(), reason="needs namespaces")
def test_the_second_address_of_a_name_is_tried(node, tmp_path):
    """A listener whose backlog is full drops packets."""
    silent = socket.create_server(("127.0.0.2", node.port), backlog=0)
    defer(silent.close)
    defer(socket.create_connection(silent.getsockname()).close)
    second = socket.create_server(("127.0.0.3", node.port))
    defer(second.close)
    (tmp_path / "hosts").write_text("127.0.0.2 brokers.test\n127.0.0.3 brokers.test\n")
    (tmp_path / "client").write_text("socket.connection.setup.timeout.ms=2000\n")
    script = 'mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"'
    kill_at_end(subprocess.Popen(["unshare", "--mount", "sh", "-c", script, tmp_path / "hosts", KRAFTIG, "topics", "--list", "-b", f"brokers.test:{node.port}",
                                  "--command-config", tmp_path / "client"], stderr=subprocess.DEVNULL))
    second.settimeout(LIMIT_S)
    second.accept()[0].close()


@pytest.mark.skipif(not namespaces.are_permitted(), reason="needs namespaces")
@pytest.mark.parametrize("is_node", [False, True])
def test_sigterm_ends_the_first_process_of_a_container(tmp_path, is_node):
    node = Node("kraftig", tmp_path)
    node.format()
    command = ("server", "start", node.file) if is_node else ("topics", "--list", "-b", node.bootstrap)
    outer = subprocess.Popen(["unshare", "--pid", "--fork", "--kill-child", KRAFTIG, *command], stderr=subprocess.PIPE, text=True)
    kill_at_end(outer)
    assert any("is ready" in line or "refuses connections" in line for line in outer.stderr)
    os.kill(int(Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()), signal.SIGTERM)
    assert outer.wait(LIMIT_S) == 143
    assert (node.dirs[0] / ".kafka_cleanshutdown").exists() == is_node


@pytest.mark.skipif(os.environ.get("KRAFTIG_PORTABLE") == "1", reason="only the functions for Linux write back")
def test_leader_and_follower_write_back_without_the_flags_that_consume_an_error(tmp_path):
    part, only_start_writing = 1 << 16, 2
    cluster = Cluster(tmp_path, combined="k", brokers="k", kraftig_log_writeback_bytes=part)
    faults = [Faults(cluster[1]), Faults(cluster[2])]
    with cluster:
        tool(cluster[1], "topics", "--create", "--topic", "t", "--replica-assignment", "1:2")
        for count in (1, 2, 3):
            assert write(cluster[1], "t", b"x" * part) == 0
            expected = [(index * part, part, only_start_writing) for index in range(count)]
            until("both replicas have started the write-back", lambda expected=expected: all(one.write_backs() == expected for one in faults))
