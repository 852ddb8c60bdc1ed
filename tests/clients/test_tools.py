"""Kafka's tools with a new node: create, describe, produce, consume, delete, and error messages."""

import json
import re

import pytest

from tests.harness.assertions import eq, has
from tests.harness.cluster import long_timeouts_file
from tests.harness.waiting import LIMIT_S


def refused(node, *args):
    """Runs a tool that must end with status 1. Returns its output."""
    r = node.kafka(*args, ok=False)
    assert r.returncode == 1
    return r.stdout + r.stderr


# ---------- topics
def api_versions(node):
    """By default the tool gives up after 5 s, without a retry."""
    r = node.kafka("broker-api-versions", "--command-config", long_timeouts_file(node.base)).stdout
    has(r, f"{node.bootstrap} (id: 1 rack: null isFenced: false) -> (", "Produce(0): ", "Fetch(1): ", "ApiVersions(18): ", "CreateTopics(19): ", "InitProducerId(22): ")


def topic_create(node):
    has(node.kafka("topics", "--create", "--topic", "a", "--partitions", "3", "--config", "retention.ms=777000").stdout, "Created topic a.")
    has(node.kafka("topics", "--create", "--topic", "b").stdout, "Created topic b.")


def topic_list(node):
    eq(node.kafka("topics", "--list").stdout.split(), ["a", "b"], "topics")


def topic_describe(node):
    head, *rows = node.kafka("topics", "--describe", "--topic", "a").stdout.splitlines()
    assert re.fullmatch(r"Topic: a\tTopicId: [\w-]{22}\tPartitionCount: 3\tReplicationFactor: 1\tConfigs: (.*)", head), head
    eq(sorted(head.split("Configs: ")[1].split(",")), ["min.insync.replicas=1", "retention.ms=777000"], "configs")
    eq([r.split("\t")[1:] for r in rows],
       [["Topic: a", f"Partition: {p}", "Leader: 1", "Replicas: 1", "Isr: 1", "Elr: ", "LastKnownElr: "] for p in range(3)], "partitions")
    head, *rows = node.kafka("topics", "--describe", "--topic", "b").stdout.splitlines()
    has(head, "PartitionCount: 2\tReplicationFactor: 1")  # num.partitions of the file


def topic_create_again(node):
    has(refused(node, "topics", "--create", "--topic", "a"), "Topic 'a' already exists.")
    node.kafka("topics", "--create", "--topic", "a", "--if-not-exists")


def topic_create_refusals(node):
    has(refused(node, "topics", "--create", "--topic", "c", "--replication-factor", "3"),
        "Unable to replicate the partition 3 time(s): The target replication factor of 3 cannot be reached because only 1 broker(s) are registered")
    has(refused(node, "topics", "--create", "--topic", "c", "--config", "retention.ms=pear"), "Invalid value pear for configuration retention.ms")
    has(refused(node, "topics", "--create", "--topic", "c", "--config", "no.such=1"), "no.such")
    eq(node.kafka("topics", "--list").stdout.split(), ["a", "b"], "topics after the rejected requests")


def topic_collision(node):
    node.kafka("topics", "--create", "--topic", "x.y")
    has(refused(node, "topics", "--create", "--topic", "x_y"), "Topic 'x_y' collides with existing topic: x.y")
    node.kafka("topics", "--delete", "--topic", "x.y")


def topic_missing(node):
    has(refused(node, "topics", "--describe", "--topic", "nope"), "Topic 'nope' does not exist as expected")
    has(refused(node, "topics", "--delete", "--topic", "nope"), "Topic 'nope' does not exist as expected")


def topic_delete(node):
    node.kafka("topics", "--delete", "--topic", "b")
    eq(node.kafka("topics", "--list").stdout.split(), ["a"], "topics")


def configs_describe(node):
    r = node.kafka("configs", "--describe", "--entity-type", "topics", "--entity-name", "a").stdout
    has(r, "Dynamic configs for topic a are:", "retention.ms=777000")
    has(node.kafka("configs", "--describe", "--entity-type", "topics", "--entity-name", "a", "--all").stdout,
        "cleanup.policy=delete", "max.message.bytes=1048588", "segment.bytes=1073741824")


# ---------- records
def produce(node, topic, *args, **kw):
    """By default the tool gives up after 1.5 s."""
    node.kafka("console-producer", "--request-timeout-ms", LIMIT_S * 1000, "--topic", topic, *args, **kw)


def console_produce(node):
    produce(node, "a", "--reader-property", "parse.key=true", "--reader-property", "key.separator=:", stdin="".join(f"k:line {i}\n" for i in range(100)))
    produce(node, "p", stdin="first use makes the topic\n")
    has(node.kafka("topics", "--describe", "--topic", "p").stdout, "PartitionCount: 2")


def get_offsets(node):
    def ends(time):
        r = node.kafka("get-offsets", "--topic", "a", "--time", time).stdout.split()
        return [(int(p), int(o)) for _, p, o in (x.split(":") for x in r)]
    latest, earliest = ends("-1"), ends("-2")
    eq(sorted(o for _, o in latest), [0, 0, 100], "latest offsets: one key, one partition")
    eq(earliest, [(p, 0) for p in range(3)], "earliest offsets")
    return next(p for p, o in latest if o)


def console_consume(node):
    partition = get_offsets(node)
    r = node.kafka("console-consumer", "--topic", "a", "--partition", partition, "--from-beginning", "--max-messages", "100",
                   "--formatter-property", "print.key=true", "--formatter-property", "print.offset=true")
    eq(r.stdout.splitlines(), [f"Offset:{i}\tk\tline {i}" for i in range(100)], "records")
    r = node.kafka("console-consumer", "--topic", "a", "--partition", partition, "--offset", "97", "--max-messages", "3")
    eq(r.stdout.splitlines(), [f"line {i}" for i in range(97, 100)], "records from an offset on")


def log_dirs(node):
    """Every partition of all topics, or of one, is listed; sizes are those of the files."""
    def described(*args):
        r = node.kafka("log-dirs", "--describe", *args).stdout
        (broker,) = json.loads(r[r.index("{"):])["brokers"]
        (log_dir,) = broker["logDirs"]
        eq((broker["broker"], log_dir["error"], log_dir["logDir"]), (1, None, str(node.dirs[0])), "the log directory")
        return {p["partition"]: (p["size"], p["offsetLag"], p["isFuture"]) for p in log_dir["partitions"]}

    def files(topic, partitions):
        sizes = {f"{topic}-{i}": sum(log.stat().st_size for log in (node.dirs[0] / f"{topic}-{i}").glob("*.log")) for i in range(partitions)}
        assert any(sizes.values()), f"{topic} has no records"
        return {name: (size, 0, False) for name, size in sizes.items()}

    a = files("a", 3)
    eq(described("--topic-list", "a"), a, "partitions of a")
    eq(described(), a | files("p", 2), "partitions")


# ---------- kcat
def kcat_metadata(node):
    r = node.kcat("-L").stdout
    has(r, f"broker 1 at {node.bootstrap} (controller)", 'topic "a" with 3 partitions:', "partition 0, leader 1, replicas: 1, isrs: 1")


def clients_mixed(node):
    """Each client reads the records of the others."""
    node.kcat("-P", "-t", "mixed", "-p", "0", "-z", "lz4", stdin="by kcat\n")
    produce(node, "mixed2", "--compression-codec", "zstd", stdin="by java\n")
    eq(node.kafka("console-consumer", "--topic", "mixed", "--partition", "0", "--from-beginning", "--max-messages", "1").stdout, "by kcat\n", "Java reads")
    eq(node.kcat("-C", "-q", "-t", "mixed2", "-o", "beginning", "-e").stdout, "by java\n", "kcat reads")


@pytest.mark.kafka
@pytest.mark.long
def test_tools(node, step):
    for check in (api_versions, topic_create, topic_list, topic_describe, topic_create_again, topic_create_refusals, topic_collision, topic_missing,
                  topic_delete, configs_describe, console_produce, console_consume, log_dirs, kcat_metadata, clients_mixed):
        step(check.__name__, check, node)
