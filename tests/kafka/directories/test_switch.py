#!/usr/bin/env python3
"""Switches a node's directory between Kafka and kraftig: each can use a directory that the other one formatted or wrote.

    interop_dirs.py [--server kraftig|stock]

  stock formats -> ours runs and is loaded -> stock's kafka-dump-log reads every file -> stock runs on it -> ours runs on it again
  ours formats  -> stock runs and is loaded -> ours runs on it
  stock makes every kind of metadata record -> see metadata_records.py

"Runs on it" means: all topics exist with their ids and settings, except for deleted ones, every record has its offset, key and value, and new topics and
records can be written.
"""
import re
import time

from tests.kafka.directories import test_metadata_records as metadata_records
from tests.harness.contents import Contents
from tests.harness.assertions import eq
from tests.harness.node import Checks, Node, arguments
from tests.harness.programs import kafka_tool

a = arguments(__doc__)
check = Checks()
seconds = {"kafka": [], a.server: []}  # duration of each complete check


def dump(*args):
    """Runs kafka-dump-log, which must find no errors."""
    text = kafka_tool("dump-log", *args).stdout
    for bad in ("isvalid: false", "Mismatches in", "Found timestamp mismatch", "Found out of order timestamp", "Non-consecutive offsets", "Found 0 bytes", "invalid bytes at the end"):
        if bad in text:
            raise AssertionError(f"kafka-dump-log {' '.join(map(str, args))} says: " + next(x for x in text.splitlines() if bad in x)[:200])
    return text


def dump_metadata(node):
    text = dump("--cluster-metadata-decoder", "--files", node.metadata_log)
    for kind in ("LeaderChange", "FEATURE_LEVEL_RECORD", "REGISTER_CONTROLLER_RECORD", "REGISTER_BROKER_RECORD", "TOPIC_RECORD", "PARTITION_RECORD", "CONFIG_RECORD",
                 "REMOVE_TOPIC_RECORD", "PRODUCER_IDS_RECORD"):
        assert kind in text, f"no {kind} in the metadata log"


def dump_data(node, contents):
    seen = 0
    for (topic, partition), want in contents.records.items():
        directory = node.dirs[0] / f"{topic}-{partition}"
        logs = sorted(directory.glob("*.log"))
        assert len(logs) > 1, f"{directory.name} has {len(logs)} segments: segment.bytes was not honoured"
        text = dump("--deep-iteration", "--files", ",".join(map(str, logs)))
        offsets = [int(o) for o in re.findall(r"^\| offset: (\d+) ", text, re.M)]
        eq(offsets, list(range(len(want))), f"offsets of {directory.name}")
        seen += len(offsets)
    assert seen == 1500, f"{seen} records"


def dump_indexes(node, contents):
    for topic, partition in contents.records:
        directory = node.dirs[0] / f"{topic}-{partition}"
        offset_indexes, files = list(directory.glob("*.index")), sorted(directory.glob("*index"))
        eq(len(files), 2 * len(list(directory.glob("*.log"))), f"index files in {directory.name}")
        assert any(x.stat().st_size for x in offset_indexes), f"every offset index of {directory.name} is empty"
        names = ",".join(map(str, files))
        eq(dump("--index-sanity-check", "--files", names).count("passed sanity check"), len(files), f"sane indexes in {directory.name}")
        dump("--verify-index-only", "--files", names)


def runs_on(node, contents, kind):
    node.kind = kind
    node.start()
    contents.connect()
    if contents.records:
        began = time.monotonic()
        contents.verify()
        seconds[kind].append(time.monotonic() - began)


def from_stock_format():
    node = Node("kafka", a.dir / "stock-formatted")
    contents = Contents(node)
    if not check("stock formats", node.format):
        return
    if not check("it runs on what stock formatted", runs_on, node, contents, a.server):
        return
    ok = check("it takes topics and records", contents.write)
    if not (check("it stops", node.stop) and ok):
        return
    check("kafka-dump-log reads its metadata log", dump_metadata, node)
    check("kafka-dump-log reads its segments", dump_data, node, contents)
    check("kafka-dump-log trusts its indexes", dump_indexes, node, contents)
    for kind, name in (("kafka", "kafka"), (a.server, "it")):
        if not check(f"{name} runs on it and finds all", runs_on, node, contents, kind):
            return
        ok = check(f"{name} adds to it", contents.write)
        if not (check(f"{name} stops again", node.stop) and ok):
            return


def from_our_format():
    node = Node(a.server, a.dir / "our-formatted")
    contents = Contents(node)
    if not (check("it formats", node.format) and check("stock runs on what it formatted", runs_on, node, contents, "kafka")):
        return
    ok = check("stock takes topics and records there", contents.write)
    if not (check("stock stops", node.stop) and ok):
        return
    if check("it runs on what stock ran on and finds all", runs_on, node, contents, a.server):
        check("it adds to what stock wrote", contents.write)
        check("it finds the new and the old", contents.verify)
        check("it stops after all", node.stop)


from_stock_format()
from_our_format()
for case in metadata_records.CASES.values():
    case(a, check)
if all(seconds.values()):
    check.in_time("it finds all in time", max(seconds[a.server]), max(seconds["kafka"]))
check.finish()
