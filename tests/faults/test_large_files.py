"""How a node writes back, reads and removes large segments on Linux."""

import ctypes
import os
import shutil
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from tests.faults.test_system import tool
from tests.faults.test_topic_case import when_led
from tests.harness.cleanup import defer
from tests.harness.node import Node
from tests.harness.node_client import fetch_fields
from tests.harness.programs import run
from tests.harness.records import keyed_batch
from tests.harness.waiting import LIMIT_S, until

pytestmark = pytest.mark.skipif(sys.platform != "linux" or os.environ.get("KRAFTIG_PORTABLE") == "1", reason="needs the functions for Linux")

MB = 1_000_000
SEGMENT_MB = 20
FIRST_SEGMENT = "t-0/00000000000000000000.log"
PROMPT = {"log_initial_task_delay_ms": 0, "log_retention_check_interval_ms": 100, "log_cleaner_backoff_ms": 100, "log_segment_delete_delay_ms": 0}
CONFIGURE = ("configs", "--alter", "--topic", "t", "--add-config")
DELETIONS = {"retention": (*CONFIGURE, "retention.bytes=1"), "compaction": (*CONFIGURE, "cleanup.policy=compact"), "topic": ("topics", "--delete", "--topic", "t")}


def filled_node(base, megabytes=SEGMENT_MB + 1, record_bytes=MB, **properties):
    """Returns a running node, and the first segment of its topic."""
    node = Node("kraftig", base, log_segment_bytes=SEGMENT_MB * MB + MB // 2, log_retention_ms=-1, **PROMPT, **properties)
    node.format()
    tool(node.start(), "topics", "--create", "--topic", "t")
    records = keyed_batch({b"key": b"x" * record_bytes})
    for _ in range(megabytes * MB // record_bytes):
        assert when_led(node, lambda client: client.produce("t", records))["ErrorCode"] == 0
    return node, node.dirs[0] / FIRST_SEGMENT


def require_disk(path):
    if run("stat", "-f", "-c", "%T", path).stdout.strip() not in ("ext2/ext3", "xfs", "btrfs") or shutil.disk_usage(path).free < 5 << 30:
        pytest.skip("needs ext4, XFS or Btrfs with 5 GiB free")


def watch(path):
    """Returns a function for the status of a file, which also works after its removal. That does not count as a reader."""
    descriptor = os.open(path, os.O_PATH)
    defer(lambda: os.close(descriptor))
    return lambda: os.fstat(descriptor)


def has_open(node, status):
    for descriptor in Path(f"/proc/{node.process.pid}/fd").iterdir():
        with suppress(FileNotFoundError):  # it was closed
            if os.path.samestat(descriptor.stat(), status()):
                return True
    return False


@pytest.mark.parametrize("deletion", DELETIONS)
def test_the_scrub_closes_a_deleted_segment(tmp_path, deletion):
    node, segment = filled_node(tmp_path, record_bytes=MB // 10)
    node.stop()
    node.configure(kraftig_log_scrub_interval_ms=1, kraftig_log_scrub_bytes_per_second=SEGMENT_MB * MB // (LIMIT_S + 60))  # too slow to finish
    status = watch(segment)
    node.start()
    until("the scrub reads the segment", lambda: has_open(node, status))
    tool(node, *DELETIONS[deletion])
    until("the segment is removed and closed", lambda: status().st_nlink == 0 and not has_open(node, status))


@pytest.mark.parametrize("deletion", DELETIONS)
def test_a_segment_is_shortened_before_its_removal(tmp_path, deletion):
    require_disk(tmp_path)
    node, segment = filled_node(tmp_path)
    status = watch(segment)
    until("the segment is closed", lambda: not has_open(node, status))
    tool(node, *DELETIONS[deletion])
    until("the segment is removed", lambda: status().st_nlink == 0)
    assert status().st_size <= 2048 * os.sysconf("SC_PAGE_SIZE")


def test_a_backup_gets_all_of_a_deleted_segment(tmp_path):
    node, segment = filled_node(tmp_path, 2 * SEGMENT_MB + 1)
    second, link = segment.with_name(f"{SEGMENT_MB:020}.log"), tmp_path / "link"
    sizes = [segment.stat().st_size, second.stat().st_size]
    link.hardlink_to(second)
    with segment.open("rb") as reader:
        tool(node, *DELETIONS["topic"])
        until("the replica is removed", lambda: not any(node.dirs[0].glob("t-0*")))
        assert [len(reader.read()), len(link.read_bytes())] == sizes


def test_a_socket_keeps_the_records_of_a_shortened_segment(tmp_path):
    node, segment = filled_node(tmp_path)
    status, stored = watch(segment), segment.read_bytes()
    size, across_a_step = len(stored) // SEGMENT_MB, 8
    with node.connect() as client:
        client.write("Fetch", 11, **fetch_fields("t", across_a_step, size))
        client.socket.recv(1, socket.MSG_PEEK)
        tool(node, *DELETIONS["retention"])
        until("the segment is removed", lambda: status().st_nlink == 0)
        is_intact = client.read()["Responses"][0]["Partitions"][0]["Records"] == stored[across_a_step * size :][:size]
    assert is_intact


def test_a_segment_with_old_records_stays_open_until_the_fetches_end(tmp_path):
    node, segment = filled_node(tmp_path, 140)
    status = watch(segment)
    until("the segment is closed", lambda: not has_open(node, status))
    with node.connect() as client:
        def stays_open():
            client.send("Fetch", 11, **fetch_fields("t", 0, 1))
            client.metadata()  # the node has then dropped the previous response
            return has_open(node, status)
        until("the segment stays open after a fetch", stays_open)
        until("the idle segment is closed", lambda: not has_open(node, status))


def cached_and_dirty_bytes(path):
    cachestat, whole, pages = 451, (ctypes.c_uint64 * 2)(), (ctypes.c_uint64 * 5)()
    with path.open("r+b") as file:
        if ctypes.CDLL(None).syscall(cachestat, file.fileno(), whole, pages, 0) != 0:
            pytest.skip("needs Linux 6.5")
    return [count * os.sysconf("SC_PAGE_SIZE") for count in pages[:2]]


def test_the_write_back_works_on_overlayfs_and_leaves_the_records_cached(tmp_path):
    require_disk(tmp_path)
    lower, upper, work, merged = layers = [tmp_path / name for name in ("lower", "upper", "work", "merged")]
    for layer in layers:
        layer.mkdir()
    if subprocess.run(["mount", "-t", "overlay", "overlay", "-o", f"lowerdir={lower},upperdir={upper},workdir={work}", merged], check=False).returncode:
        pytest.skip("needs the right to mount")
    defer(lambda: run("umount", "--lazy", merged))
    node, _ = filled_node(tmp_path, 1, dirs=("merged/data",), kraftig_log_writeback_bytes=1 << 16)
    segment, records = upper / "data" / FIRST_SEGMENT, keyed_batch({b"key": b"x" * MB})

    def is_full():
        """Appends whenever the previous records are written. The system's own write-back is too rare to fill the segment."""
        if cached_and_dirty_bytes(segment)[1] < MB // 2:
            when_led(node, lambda client: client.produce("t", records))
        return segment.stat().st_size >= SEGMENT_MB * MB
    until("all records are written back", is_full)
    assert cached_and_dirty_bytes(segment)[0] >= SEGMENT_MB * MB
