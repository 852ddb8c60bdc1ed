#!/usr/bin/env python3
"""Switches a directory with consumer groups and compacted topics between Kafka and kraftig: kafka-consumer-groups must have the same output.

    groups_dirs.py [--server kraftig|stock]

Kafka fills the directory, then kraftig, Kafka and kraftig again run on it one after the other. Each must have the groups of its predecessor; then the groups
continue to read, and keys get new values. Needs kcat, Java and Maven.
"""

import time

from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments
from tests.harness.programs import kafka_tool, run
from tests.harness.waiting import LIMIT_S

a = arguments(__doc__)
check = Checks()
# Both compact as often as possible.
CLEANING = {"log_cleaner_backoff_ms": 200, "log_cleaner_min_cleanable_ratio": 0.01}
node = Node("kafka", a.dir / "node", **CLEANING)
BS = ("--bootstrap-server", node.bootstrap)
KCAT = ("kcat", "-m", LIMIT_S, "-b", node.bootstrap)
PROTOCOLS = {"with-classic": "classic", "with-consumer": "consumer"}
lives = []  # the values of the keys in each life


def describe():
    """Returns each group's offsets and state from the tool's output, without the column of the consumer's id, which is empty."""
    found = []
    for what in ("--offsets", "--state"):
        text = kafka_tool("consumer-groups", *BS, "--timeout", LIMIT_S * 1000, "--describe", "--all-groups", what).stdout
        found += sorted(" ".join(line.split()) for line in text.splitlines() if line.strip())
    return found


def read_on(count):
    """Both groups consume the new records."""
    for group, protocol in PROTOCOLS.items():
        r = kafka_tool(
            "console-consumer", *BS, "--topic", "lines", "--group", group, "--from-beginning", "--max-messages", count, "--command-property", f"group.protocol={protocol}"
        )
        eq(len(r.stdout.splitlines()), count, f"lines that {group} reads")


def write(life):
    run(*KCAT, "-P", "-t", "lines", stdin="".join(f"{life} {i}\n" for i in range(30)))
    keys = "".join(f"key{i % 100}={life}-{i} {'x' * 100}\n" for i in range(1000))
    run(*KCAT, "-P", "-t", "compacted", "-p", 0, "-K", "=", stdin=keys)
    time.sleep(1.1)
    run(*KCAT, "-P", "-t", "compacted", "-p", 0, "-K", "=", stdin=f"last={life}\n")  # in a separate segment, so that the previous one can be compacted
    lives.append(life)


def last_values():
    """Returns the last value of each key."""
    text = run(*KCAT, "-C", "-q", "-t", "compacted", "-p", 0, "-o", "beginning", "-e", "-K", "=").stdout
    return len(text.splitlines()), {k: v.split()[0] for k, _, v in (line.partition("=") for line in text.splitlines())}


def compacts():
    """After compaction, there is one value for each key."""
    end = time.monotonic() + LIMIT_S
    while (found := last_values())[0] > 102:
        assert time.monotonic() < end, f"{found[0]} records are left of 100 keys"
        time.sleep(0.5)
    eq(found[1], {"last": lives[-1], **{f"key{i % 100}": f"{lives[-1]}-{i}" for i in range(900, 1000)}}, "the last values")


def first_life():
    node.format()
    node.start()
    kafka_tool("topics", *BS, "--create", "--topic", "lines", "--partitions", "3")
    kafka_tool("topics", *BS, "--create", "--topic", "compacted", "--partitions", "1", "--config", "cleanup.policy=compact", "--config", "segment.ms=1000")
    write("first")
    read_on(30)
    kafka_tool("consumer-groups", *BS, "--reset-offsets", "--group", "without-members", "--topic", "lines", "--to-offset", "3", "--execute")
    compacts()


def take_over(kind, name, before):
    """Starts another node on the directory. Returns the state of the groups at the end."""
    node.kind = kind
    if not check(f"{name} starts", node.start):
        return None
    check(f"{name} describes the groups in the same way", lambda: eq(describe(), before, "kafka-consumer-groups --describe"))
    write(name.replace(" ", "-"))
    check(f"{name}: both groups read on", read_on, 30)
    check(f"{name} compacts", compacts)
    after = check(f"{name} describes the groups", describe)
    check(f"{name} stops", node.stop)
    return after


said = check("run of stock", first_life) and check("stock describes the groups", describe)
if said and check("stock stops", node.stop):
    for who, how in ((a.server, "it"), ("kafka", "stock again"), (a.server, "it again")):
        said = said and take_over(who, how, said)
check.finish()
