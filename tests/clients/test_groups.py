#!/usr/bin/env python3
"""Consumer groups with common clients: Kafka's tools, Java, Streams and Connect, kcat, franz-go; with both protocols.

    groups.py [--server kraftig|stock]

Needs kcat, Java, Maven and Go. Prints "ok NAME" or "FAILED NAME why" for each check, and the totals in the last line. smoke.py tests confluent-kafka and kafka-python.
"""

import json
import shutil
import subprocess
from pathlib import Path

from tests.harness.assertions import eq, has, one_line
from tests.harness.node import Checks, Node, arguments
from tests.harness.programs import KAFKA, kafka_tool, run
from tests.harness.waiting import LIMIT_S, until

a = arguments(__doc__)
check = Checks()
node = Node(a.server, a.dir / "node", num_partitions=2)
BS = ("--bootstrap-server", node.bootstrap)
LINES = [f"line {i}" for i in range(20)]


def produce(topic, lines, partition=None):
    where = () if partition is None else ("-p", partition)
    run("kcat", "-m", LIMIT_S, "-b", node.bootstrap, "-P", "-t", topic, *where, stdin="".join(f"{x}\n" for x in lines))


def start():
    node.format()
    node.start()
    fill("lines")


def fill(topic):
    kafka_tool("topics", *BS, "--create", "--topic", topic, "--partitions", "2")
    produce(topic, LINES[:10], 0)
    produce(topic, LINES[10:], 1)


# ---------- consumers
def console_consumer(protocol):
    """Reads all records, restarts, and continues from its committed offsets."""
    topic = f"lines-{protocol}"
    fill(topic)

    def read(count):
        r = kafka_tool(
            "console-consumer",
            *BS,
            "--topic",
            topic,
            "--group",
            f"console-{protocol}",
            "--from-beginning",
            "--max-messages",
            count,
            "--command-property",
            f"group.protocol={protocol}",
        )
        return sorted(r.stdout.splitlines())

    eq(read(20), sorted(LINES), "what it reads first")
    produce(topic, ["one more"], 0)
    eq(read(1), ["one more"], "what it reads next")


def kcat():
    """-G does not end by itself at the end of the topics; -c limits the number of records."""
    r = run("kcat", "-b", node.bootstrap, "-q", "-G", "kcat", "-X", "auto.offset.reset=earliest", "-c", 20, "lines")
    eq(sorted(r.stdout.splitlines()), sorted(LINES), "records")


def franz():
    assert shutil.which("go"), "go is not installed"
    program = a.dir / "consume"
    run("go", "-C", Path(__file__).parent / "franz", "build", "-o", program, ".", limit=LIMIT_S * 3)
    eq(sorted(run(program, node.bootstrap, "franz", "lines", 20).stdout.splitlines()), sorted(LINES), "records")


def verifiable(protocol):
    """Two Java consumers, of which one starts later: both get a partition, and the remaining one gets all when the other one has stopped."""
    group = f"java-{protocol}"

    def consumer(name):
        log = a.dir / f"{group}-{name}.log"
        with log.open("w") as out:
            process = subprocess.Popen(
                [KAFKA, "verifiable-consumer", *BS, "--topic", "lines", "--group-id", group, "--group-protocol", protocol, "--reset-policy", "earliest"],
                stdout=out,
                stderr=subprocess.STDOUT,
            )

        def owned():
            """Returns the current assignment of a consumer."""
            found = set()
            for line in log.read_text().splitlines():
                event = json.loads(line) if line.startswith("{") else {}
                partitions = {p["partition"] for p in event.get("partitions", []) if "partition" in p}
                if event.get("name") == "partitions_assigned":
                    found |= partitions
                elif event.get("name") == "partitions_revoked":
                    found -= partitions
            return found

        return process, owned

    one, owned_by_one = consumer("one")
    try:
        until("the first one reads both", lambda: owned_by_one() == {0, 1})
        two, owned_by_two = consumer("two")
        try:
            until("each reads one", lambda: sorted([*owned_by_one(), "|", *owned_by_two()], key=str) == [0, 1, "|"] and len(owned_by_one()) == 1)
        finally:
            two.terminate()
            two.wait(LIMIT_S)
        until("the first one reads both again", lambda: owned_by_one() == {0, 1})
    finally:
        one.terminate()
        one.wait(LIMIT_S)


# ---------- kafka-consumer-groups
def groups(*args, **kw):
    return kafka_tool("consumer-groups", *BS, "--timeout", LIMIT_S * 1000, *args, **kw).stdout


def rows(text):
    """Returns a table of the tool as dictionaries."""
    lines = [line for line in text.splitlines() if line.strip()]
    while lines and not lines[0].isupper():  # messages of the tool before the table
        lines.pop(0)
    return [dict(zip(lines[0].split(), line.split(), strict=False)) for line in lines[1:]]


def listed():
    assert {"console-classic", "console-consumer", "kcat", "franz"} <= set(groups("--list").split()), "a group is missing"
    states = {r["GROUP"]: (r["TYPE"], r["STATE"]) for r in rows(groups("--list", "--state", "--type"))}
    eq((states["console-classic"], states["console-consumer"]), (("Classic", "Empty"), ("Consumer", "Empty")), "type and state")


def described():
    offsets = {(r["TOPIC"], r["PARTITION"]): (r["CURRENT-OFFSET"], r["LOG-END-OFFSET"], r["LAG"]) for r in rows(groups("--describe", "--group", "console-classic"))}
    eq(offsets, {("lines-classic", "0"): ("11", "11", "0"), ("lines-classic", "1"): ("10", "10", "0")}, "offsets")


def described_live(protocol):
    """Describes a running group, with members and state."""
    group = f"live-{protocol}"
    consumer = subprocess.Popen(
        [KAFKA, "console-consumer", *BS, "--topic", "lines", "--group", group, "--command-property", f"group.protocol={protocol}"],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    try:

        def members():
            text = kafka_tool("consumer-groups", *BS, "--describe", "--group", group, "--members", "--verbose", ok=False).stdout
            return [r for r in rows(text or "-") if "lines:0,1" in r.values() or "lines(0,1)" in r.values()]

        (member,) = until("a member that reads both partitions", members)
        has(member["CONSUMER-ID"], "" if protocol == "consumer" else "console-consumer")
        eq(member["#PARTITIONS"], "2", "partitions")
        (state,) = rows(groups("--describe", "--group", group, "--state"))
        eq((state["STATE"], state["#MEMBERS"]), ("Stable", "1"), "state and members")
        refused = kafka_tool("consumer-groups", *BS, "--delete", "--group", group, ok=False)
        has(refused.stdout + refused.stderr, "The group is not empty")
    finally:
        consumer.terminate()
        consumer.wait(LIMIT_S)


def reset():
    """Resets offsets in each way that the tool supports."""

    def to(*how, topic="lines-classic"):
        found = rows(groups("--reset-offsets", "--group", "console-classic", "--topic", topic, "--execute", *how))
        return {r["PARTITION"]: int(r["NEW-OFFSET"]) for r in found}

    eq(to("--to-earliest"), {"0": 0, "1": 0}, "to the earliest")
    eq(to("--to-latest"), {"0": 11, "1": 10}, "to the latest")
    eq(to("--shift-by", "-3"), {"0": 8, "1": 7}, "by -3")
    eq(to("--to-offset", "5"), {"0": 5, "1": 5}, "to 5")
    eq(to("--to-current"), {"0": 5, "1": 5}, "to where it is")
    eq(to("--to-datetime", "2000-01-01T00:00:00.000"), {"0": 0, "1": 0}, "to a time")
    eq(to("--by-duration", "PT0S"), {"0": 11, "1": 10}, "to now")
    eq(to("--to-offset", "4", topic="lines-classic:1"), {"1": 4}, "of one partition")
    plan = a.dir / "plan.csv"
    plan.write_text("lines-classic,0,2\nlines-classic,1,3\n")
    found = rows(groups("--reset-offsets", "--group", "console-classic", "--execute", "--from-file", plan))
    eq({r["PARTITION"]: r["NEW-OFFSET"] for r in found}, {"0": "2", "1": "3"}, "from a file")
    r = kafka_tool("console-consumer", *BS, "--topic", "lines-classic", "--group", "console-classic", "--max-messages", "16")
    eq(len(r.stdout.splitlines()), 16, "records from there on")


def deleted():
    has(groups("--delete-offsets", "--group", "console-classic", "--topic", "lines-classic:0"), "Successful")
    eq([r["PARTITION"] for r in rows(groups("--describe", "--group", "console-classic")) if r["CURRENT-OFFSET"] != "-"], ["1"], "offsets that are left")
    has(groups("--delete", "--group", "console-classic", "--group", "kcat"), "Deletion of requested consumer groups ('console-classic', 'kcat') was successful.")
    assert not {"console-classic", "kcat"} & set(groups("--list").split()), "a deleted group is listed"


# ---------- applications
def streams():
    """The application is killed while it counts, and continues: every word is counted, some possibly twice."""
    kafka_tool("topics", *BS, "--create", "--topic", "words", "--partitions", "2")
    kafka_tool("topics", *BS, "--create", "--topic", "counts", "--partitions", "2")

    def counted():
        # Java discovers the address by itself, so kcat reads without a group.
        r = run("kcat", "-b", node.bootstrap, "-C", "-q", "-t", "counts", "-o", "beginning", "-e", "-K", "=")
        return {word: int(count) for word, _, count in (line.partition("=") for line in r.stdout.splitlines())}

    def application():
        with (a.dir / "streams.log").open("a") as out:
            return subprocess.Popen([KAFKA, "run-streams", Path(__file__).parent / "Count.java", node.bootstrap, a.dir / "streams"], stdout=out, stderr=subprocess.STDOUT)

    def goes_on(process, words):
        assert process.poll() is None, f"it ended: {one_line((a.dir / 'streams.log').read_text())}"
        return all(counted().get(word, 0) >= count for word, count in words.items())

    produce("words", ["a", "b"] * 50)
    first = application()
    try:
        until("the first words are counted", lambda: goes_on(first, {"a": 50, "b": 50}))
    finally:
        first.kill()
        first.wait()
    produce("words", ["a", "c"] * 50)
    second = application()
    try:
        until("all words are counted", lambda: goes_on(second, {"a": 100, "b": 50, "c": 50}))
    finally:
        second.terminate()
        second.wait(LIMIT_S)


def connect():
    """A file sink that consumes as a group; after a restart it continues from its committed offsets."""
    worker, sink, out = a.dir / "worker.properties", a.dir / "sink.properties", a.dir / "sink.txt"
    converter = "org.apache.kafka.connect.storage.StringConverter"
    worker.write_text(
        f"bootstrap.servers={node.bootstrap}\nkey.converter={converter}\nvalue.converter={converter}\n"
        f"offset.storage.file.filename={a.dir / 'connect.offsets'}\noffset.flush.interval.ms=200\nlisteners=http://127.0.0.1:0\n"
        f"consumer.auto.offset.reset=earliest\n"
    )
    sink.write_text(f"name=sink\nconnector.class=org.apache.kafka.connect.file.FileStreamSinkConnector\ntasks.max=1\ntopics=sunk\nfile={out}\n")
    kafka_tool("topics", *BS, "--create", "--topic", "sunk", "--partitions", "2")

    def sunk(lines):
        log = a.dir / "connect.log"
        with log.open("a") as said:
            process = subprocess.Popen([KAFKA, "connect-standalone", worker, sink], stdout=said, stderr=subprocess.STDOUT)
        try:

            def whole():
                assert process.poll() is None, f"it ended: {one_line(log.read_text())}"
                return out.exists() and len(out.read_text().splitlines()) >= len(lines)

            until(f"{len(lines)} lines in the file", whole)
        finally:
            process.terminate()
            process.wait(LIMIT_S)
        eq(sorted(out.read_text().splitlines()), sorted(lines), "the file")

    produce("sunk", LINES[:10])
    sunk(LINES[:10])
    produce("sunk", LINES[10:])
    sunk(LINES)


if check("start", start):
    for protocol in ("classic", "consumer"):
        check(f"console consumer, {protocol}", console_consumer, protocol)
    check("kcat -G", kcat)
    check("franz-go", franz)
    for protocol in ("classic", "consumer"):
        check(f"Java consumers that come and go, {protocol}", verifiable, protocol)
        check(f"describe a live group, {protocol}", described_live, protocol)
    for f in (listed, described, reset, deleted, streams, connect):
        check(f.__name__, f)
    check("stop", node.stop)
check.finish()
