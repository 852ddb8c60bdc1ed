"""Switches a directory with consumer groups and compacted topics between Kafka and kraftig: kafka-consumer-groups must have the same output.

Kafka fills the directory, then kraftig, Kafka and kraftig again run on it one after the other. Each must have the groups of its predecessor; then the groups
continue to read, and keys get new values.
"""

import time

import pytest

from tests.harness.assertions import eq
from tests.harness.cluster import Member
from tests.harness.waiting import LIMIT_S, until

pytestmark = [pytest.mark.slow, pytest.mark.kafka]
PROTOCOLS = {"with-classic": "classic", "with-consumer": "consumer"}
LINES = 30


def describe(node):
    """Returns each group's offsets and state from the tool's output, without the column of the consumer's id, which is empty."""
    found = []
    for what in ("--offsets", "--state"):
        text = node.kafka("consumer-groups", "--timeout", LIMIT_S * 1000, "--describe", "--all-groups", what).stdout
        found += sorted(" ".join(line.split()) for line in text.splitlines() if line.strip())
    return found


def read_on(node):
    """Both groups consume the new records."""
    for group, protocol in PROTOCOLS.items():
        flags = ("--group", group, "--from-beginning", "--max-messages", LINES, "--command-property", f"group.protocol={protocol}")
        eq(len(node.kafka("console-consumer", "--topic", "lines", *flags).stdout.splitlines()), LINES, f"lines that {group} reads")


def write(node, label):
    node.kcat("-P", "-t", "lines", stdin="".join(f"{label} {i}\n" for i in range(LINES)))
    node.kcat("-P", "-t", "compacted", "-p", 0, "-K", "=", stdin="".join(f"key{i % 100}={label}-{i} {'x' * 100}\n" for i in range(1000)))
    time.sleep(1.1)
    node.kcat("-P", "-t", "compacted", "-p", 0, "-K", "=", stdin=f"last={label}\n")  # in a separate segment, so that the previous one can be compacted


def compacts(node, label):
    """After compaction, there is one value for each key."""

    def compacted():
        lines = node.kcat("-C", "-q", "-t", "compacted", "-p", 0, "-o", "beginning", "-e", "-K", "=").stdout.splitlines()
        return len(lines) <= 102 and lines

    values = dict(line.split()[0].split("=") for line in until("at most 102 records are left of 100 keys", compacted, every_s=0.5))
    eq(values, {"last": label, **{f"key{i % 100}": f"{label}-{i}" for i in range(900, 1000)}}, "the last values")


def test_groups_and_compaction_continue(step, server, tmp_path):
    # Both compact as often as possible.
    node = Member("kafka", tmp_path, log_cleaner_backoff_ms=200, log_cleaner_min_cleanable_ratio=0.01)
    node.format()
    node.start()
    node.kafka("topics", "--create", "--topic", "lines", "--partitions", "3")
    node.kafka("topics", "--create", "--topic", "compacted", "--partitions", "1", "--config", "cleanup.policy=compact", "--config", "segment.ms=1000")
    write(node, "first")
    read_on(node)
    node.kafka("consumer-groups", "--reset-offsets", "--group", "without-members", "--topic", "lines", "--to-offset", "3", "--execute")
    compacts(node, "first")
    groups = describe(node)
    assert groups, "Kafka describes no groups"
    node.stop()
    for kind, name in ((server, "it"), ("kafka", "Kafka again"), (server, "it again")):
        node.kind, label = kind, name.replace(" ", "-")
        node.start()
        step(f"{name} describes the groups in the same way", eq, describe(node), groups, "kafka-consumer-groups --describe")
        write(node, label)
        step(f"{name}: both groups read on", read_on, node)
        step(f"{name} compacts", compacts, node, label)
        groups = describe(node)
        step(f"{name} stops", node.stop)
