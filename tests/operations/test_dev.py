"""Clusters of `kraftig dev`, as docs/in-tests.md describes them."""

import json
import os
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from tests.harness.cleanup import kill_at_end
from tests.harness.node_client import Client
from tests.harness.programs import KRAFTIG, ROOT
from tests.harness.records import batch
from tests.harness.waiting import LIMIT_S, until


@pytest.fixture(autouse=True)
def place(tmp_path, monkeypatch):
    """The directory in which the clusters of a test have their data."""
    path = tmp_path / "place"
    path.mkdir()
    monkeypatch.setenv("TMPDIR", str(path))
    return path


class Dev:
    def __init__(self, flags, launcher=()):
        self.process = subprocess.Popen([*launcher, KRAFTIG, "dev", *flags.split()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        kill_at_end(self.process)
        self.first = json.loads(self.process.stdout.readline())

    def send(self, command):
        print(command, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def run(self, *commands):
        """Returns the nodes after the last command, by their ids."""
        for command in commands:
            response = self.send(command)
            assert response["ok"], (command, response["error"])
        return {node["id"]: node for node in response["nodes"]}

    def connect(self, node_id):
        address = next(node["address"] for node in self.first["nodes"] if node["id"] == node_id)
        return Client(int(address.rpartition(":")[2]))

    def partitions(self, broker, topic="orders"):
        with self.connect(broker) as client:
            return client.metadata(topic)[1][0][3]

    def in_sync(self, broker):
        return {tuple(sorted(partition.in_sync)) for partition in self.partitions(broker)}

    def write(self):
        """Writes a record to each partition with acks=all, without retries. Returns the offsets."""
        offsets = set()
        for partition in self.partitions(1):
            with self.connect(partition.leader) as client:
                response = client.produce("orders", batch(b"x"), partition.id)
            assert response["ErrorCode"] == 0
            offsets.add(response["BaseOffset"])
        return offsets


def has_ended(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].startswith("Z")
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_the_examples_of_the_page_run(monkeypatch, tmp_path):
    (tmp_path / "kraftig").symlink_to(KRAFTIG)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    examples = re.findall(r"^    import json.*\n(?:    .*\n|\n)+", (ROOT / "docs/in-tests.md").read_text(), re.M)
    assert len(examples) == 2
    for example in examples:
        # The nodes inherit the pipe of standard error, so this also waits for their end.
        result = subprocess.run([sys.executable, "-c", textwrap.dedent(example)], stderr=subprocess.PIPE, text=True, timeout=LIMIT_S, check=False)
        assert result.returncode == 0, result.stderr


def test_nodes_keep_their_ports_and_records(place):
    dev = Dev("--brokers 3 --topic orders:6 --topic single:2:1")
    assert [(node["id"], node["role"]) for node in dev.first["nodes"]] == [(1, "broker"), (2, "broker"), (3, "broker"), (101, "controller")]
    assert [dev.in_sync(broker) for broker in (1, 2, 3)] == [{(1, 2, 3)}] * 3
    assert [len(partition.replicas) for partition in dev.partitions(3, "single")] == [1, 1]
    assert dev.write() == {0}

    killed = dev.run("kill 2", "wait")[2]
    assert (killed["state"], killed["pid"], dev.in_sync(1)) == ("ended", None, {(1, 3)})
    assert dev.write() == {1}
    dev.run("restart 2", "wait", "stop 3", "wait")
    assert dev.in_sync(2) == {(1, 2)}
    assert dev.write() == {2}

    assert dev.run("pause 1")[1]["state"] == "paused"
    assert dev.run("resume 1")[1]["state"] == "running"
    dev.process.terminate()
    assert dev.process.wait(LIMIT_S) == 143
    assert not list(place.iterdir())


def test_a_wrong_command_changes_nothing():
    dev = Dev("--topic orders:1")
    for command, words in [("kill 7", "The ids are [1, 101]"), ("kill", "is no command"), ("kill 1 101", "is no command"), ("", "is no command")]:
        response = dev.send(command)
        assert not response["ok"] and words in response["error"]
        assert response["nodes"] == dev.first["nodes"]
    dev.run("kill 101", "restart 1")
    assert "No majority" in dev.send("wait")["error"]


@pytest.mark.parametrize(("flags", "words"), [
    ("--brokers 2 --topic orders:1:3", "Cannot create the topic orders"),
    ("--topic a/b:1", "Cannot create the topic a/b"),
    ("--brokers 2 --override node.id=5", "--override node.id"),
])
def test_a_failed_start_leaves_nothing(flags, words, place):
    dev = Dev(flags)
    assert not dev.first["ok"] and words in dev.first["error"]
    assert dev.process.wait(LIMIT_S) == 1
    assert not list(place.iterdir())


@pytest.mark.parametrize("launcher", [(), ("sh", "-c", '"$@"; exit', "sh")], ids=["supervisor", "parent"])
def test_paused_nodes_end_after_sigkill_of(launcher, place):
    dev = Dev("--brokers 2", launcher)
    nodes = dev.run("pause 1", "pause 2", "pause 101")
    dev.process.kill()
    for pid in [dev.first["pid"], *(node["pid"] for node in nodes.values())]:
        until(f"process {pid} has ended", lambda: has_ended(pid))
    assert not list(place.iterdir())


@pytest.mark.slow
def test_a_cluster_adapts_to_a_paused_broker_and_to_killed_controllers():
    dev = Dev("--brokers 3 --controllers 3 --topic orders:6")
    dev.run("pause 2", "wait")
    assert dev.in_sync(1) == {(1, 3)}
    assert dev.write() == {0}
    dev.run("resume 2", "wait")
    for controller in (101, 102, 103):
        dev.run(f"kill {controller}", "wait", f"restart {controller}", "wait")
    assert dev.in_sync(2) == {(1, 2, 3)}
    assert dev.write() == {1}
